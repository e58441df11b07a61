/* Sets of a run's writes, which are numbered in the order in which they were sent. A zeroed set is empty. */
#ifndef CHAOS_MATRIX_WRITE_SET_H
#define CHAOS_MATRIX_WRITE_SET_H

#include <stdbool.h>
#include <stdint.h>

enum { WRITES_MAX = 1024, WRITE_SET_WORDS = WRITES_MAX / 64 };

struct write_set {
    uint64_t words[WRITE_SET_WORDS];
};

struct write_set_text {
    char text[80];
};

struct write_set write_set_range(unsigned first, unsigned end); /* without `end` */
void write_set_add(struct write_set *set, unsigned number);
bool write_set_has(const struct write_set *set, unsigned number);
bool write_set_is_empty(struct write_set set);

struct write_set write_set_or(struct write_set a, struct write_set b);
struct write_set write_set_and(struct write_set a, struct write_set b);
struct write_set write_set_minus(struct write_set a, struct write_set b);
struct write_set write_set_xor(struct write_set a, struct write_set b);

/* "0-7,12" or "none". A long list ends in "...". */
struct write_set_text write_set_format(struct write_set set);

#endif
