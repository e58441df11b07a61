/* Tables with borders, as etcdctl prints them: headers are uppercase and centered, and cells are right-aligned. */
#ifndef CMD_COMMON_OUTPUT_TABLE_H
#define CMD_COMMON_OUTPUT_TABLE_H

#include "base/arena.h"
#include "base/bytes.h"

#define TABLE_COLUMNS 16

struct table {
    size_t columns;
    const char *const *headings;
    const char **cells; /* rows x columns, in the arena */
    size_t rows, capacity;
    struct arena *arena;
};

/* Adds a row and returns its cells, to be filled with strings that live as long as the arena. */
const char **table_row(struct table *t);
void table_print(const struct table *t, struct buffer *out);
/* Prints the rows without borders: "a, b, c". */
void table_print_plain(const struct table *t, struct buffer *out);

#endif
