/* Headers of encrypted files, and keys as text. The first byte chooses. What opens at all opens to its end or says what
 * is damaged. */
#include "base/check.h"
#include "base/error.h"
#include "snapshot/stream/age.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_file(struct bytes sealed, const struct age_keys *keys)
{
    struct snapshot_memory memory;
    char reason[AGE_REASON_BYTES] = "";
    int number = 0;
    snapshot_memory_init(&memory, sealed);
    struct age_opener *opener;
    if (age_opener_open(&memory.source, keys, &opener, reason) != 0) {
        CHECK(reason[0] != '\0');
        return;
    }
    struct snapshot_source *source = age_opener_source(opener);
    uint8_t *plain = mem_alloc((size_t)source->size + 1);
    CHECK(source->size < sealed.len);
    CHECK(source->read(source, 0, plain, (size_t)source->size, &number) == 0 || *age_opener_corruption(opener) != '\0');
    free(plain);
    age_opener_free(opener);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* Of tests/unit/snapshot/stream/age_test.c. */
    static const char identity[] = "AGE-SECRET-KEY-14HLXU30J9PVPVQ8DND5WQJPE5QA63SDT6FPXRTPTVVNLPTLW5YEQWM5GC8";
    struct arena arena = {0};
    struct age_keys keys;
    struct age_recipients recipients;
    if (size == 0) {
        return 0;
    }
    struct bytes rest = bytes_of(data + 1, size - 1);
    if (data[0] % 3 == 0) {
        age_identities_parse(&arena, rest, &keys);
    } else if (data[0] % 3 == 1) {
        age_recipients_parse(&arena, arena_printf(&arena, "%.*s", (int)rest.len, (const char *)rest.data), &recipients);
    } else {
        CHECK(age_identities_parse(&arena, bytes_str(identity), &keys) == NULL);
        try_file(rest, &keys);
    }
    arena_free(&arena);
    return 0;
}
