/* Terminal output: wraps lines at 80 columns and adds color if the terminal and the user allow it. */
#ifndef BASE_CLI_WRAP_H
#define BASE_CLI_WRAP_H

#include "base/bytes.h"
#include <stdio.h>

#define WRAP_COLUMNS 80

/* Appends the text with word wrap. The first line starts at column `at`, and further lines at `indent`. Adds no final
 * line feed, and never splits a word. Columns are counted in UTF-8 characters. */
void wrap_words(struct buffer *out, const char *text, int at, int indent);
/* Rewraps each paragraph of the text. Lines that start with a space (examples) stay unchanged. The output ends with a
 * line feed. */
void wrap_text(struct buffer *out, const char *text);

/* Returns true if the output may be colored: it is a terminal, NO_COLOR is unset or empty, and TERM is not dumb. */
bool wrap_coloured(FILE *to);
/* Writes a usage text. If color is allowed, its headings (such as "Flags:") are bold. */
void wrap_put(FILE *to, const struct buffer *text);

#endif
