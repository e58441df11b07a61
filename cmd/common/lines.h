/* Reads lines from standard input for txn and interactive watch. Strips surrounding whitespace, a byte-order mark
 * and carriage returns. The last line needs no newline. The input is UTF-8, or UTF-16 with a byte-order mark, as
 * Windows shells write it. */
#ifndef CMD_COMMON_LINES_H
#define CMD_COMMON_LINES_H

#include <stdbool.h>

struct lines {
    bool typed;        /* the input is a terminal, so the user can correct a mistake */
    long number;       /* of the last line read, starting at 1 */
    const char *wrong; /* why there is no further line; "EOF" at the end of the input */
    int mark;          /* first byte of the UTF-16 byte-order mark; 0 = none */
};

void lines_begin(struct lines *lines);
/* Returns the next line, which the caller frees, or NULL if there is none. */
char *lines_next(struct lines *lines);
/* Call after reporting an invalid line. Prints its number or, on a terminal, asks for the line again. */
void lines_report_position(const struct lines *lines, const char *text);
/* Warns about unread lines, if the input has already ended. */
void lines_warn_unread(struct lines *lines);

#endif
