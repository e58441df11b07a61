/* Colors text, and fits it to a terminal's window. Text from outside must be escaped first (base/text/escape.h). */
#ifndef BASE_TEXT_TERMINAL_H
#define BASE_TEXT_TERMINAL_H

#include "base/arena.h"

/* The values are ECMA-48's. */
enum terminal_color {
    TERMINAL_BOLD = 1,
    TERMINAL_RED = 31,
    TERMINAL_GREEN = 32,
    TERMINAL_YELLOW = 33,
    TERMINAL_CYAN = 36
};

/* True if TERM is "dumb": the terminal cannot move its cursor. */
bool terminal_is_dumb(void);
/* True if fd is a terminal that is not dumb, and NO_COLOR is unset or empty. */
bool terminal_has_color(int fd);
/* Returns the text in this color, or unchanged if `enabled` is false. */
const char *terminal_paint(struct arena *arena, bool enabled, enum terminal_color color, const char *text);

/* The number of columns that the text takes. Colors take none, and East Asian characters and emoji take two. */
size_t terminal_width(const char *text);
/* Replaces the middle of a name with "…" if the name is wider than `columns`. The name has no colors. */
const char *terminal_shorten(struct arena *arena, const char *name, size_t columns);
/* Breaks a line at spaces, so that it fits `columns` unless a single word is wider. */
const char *terminal_wrap(struct arena *arena, const char *line, size_t columns);
/* Appends the first `lines` lines of the text, each cut to `columns`. A color must end on the line where it begins. */
void terminal_clip(struct buffer *out, const char *text, size_t lines, size_t columns);

#endif
