/* A set of writes is a bit map. */
#include "chaos/matrix/write_set.h"

#include <stdio.h>
#include <string.h>

struct write_set write_set_range(unsigned first, unsigned end)
{
    struct write_set set = {0};
    for (unsigned number = first; number < end; number++) {
        write_set_add(&set, number);
    }
    return set;
}

void write_set_add(struct write_set *set, unsigned number)
{
    set->words[number / 64] |= UINT64_C(1) << number % 64;
}

bool write_set_has(const struct write_set *set, unsigned number)
{
    return number < WRITES_MAX && (set->words[number / 64] >> number % 64 & 1) != 0;
}

bool write_set_is_empty(struct write_set set)
{
    return memcmp(&set, &(struct write_set){0}, sizeof set) == 0;
}

struct write_set write_set_or(struct write_set a, struct write_set b)
{
    for (unsigned i = 0; i < WRITE_SET_WORDS; i++) {
        a.words[i] |= b.words[i];
    }
    return a;
}

struct write_set write_set_minus(struct write_set a, struct write_set b)
{
    for (unsigned i = 0; i < WRITE_SET_WORDS; i++) {
        a.words[i] &= ~b.words[i];
    }
    return a;
}

struct write_set write_set_and(struct write_set a, struct write_set b)
{
    return write_set_minus(a, write_set_minus(a, b));
}

struct write_set write_set_xor(struct write_set a, struct write_set b)
{
    return write_set_or(write_set_minus(a, b), write_set_minus(b, a));
}

struct write_set_text write_set_format(struct write_set set)
{
    struct write_set_text out = {"none"};
    size_t len = 0;
    for (unsigned number = 0; number < WRITES_MAX; number++) {
        if (!write_set_has(&set, number)) {
            continue;
        }
        const bool continues = number > 0 && write_set_has(&set, number - 1);
        if (!continues && len + sizeof ",1000-1000,..." > sizeof out.text) {
            snprintf(out.text + len, sizeof out.text - len, ",...");
            break;
        }
        if (!continues || !write_set_has(&set, number + 1)) {
            const char *separator = continues ? "-" : len > 0 ? "," : "";
            len += (size_t)snprintf(out.text + len, sizeof out.text - len, "%s%u", separator, number);
        }
    }
    return out;
}
