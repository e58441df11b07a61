/* Prepares text from a server or from a backup for a terminal. */
#ifndef CMD_COMMON_PRINTABLE_H
#define CMD_COMMON_PRINTABLE_H

#include "base/arena.h"

/* Escapes the string with escape_text, and truncates it at a length that no genuine name or message reaches. */
const char *printable(struct arena *arena, const char *text);

#endif
