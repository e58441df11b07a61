/* Prepares text from a server or from a backup for a terminal. */
#ifndef CMD_COMMON_PRINTABLE_H
#define CMD_COMMON_PRINTABLE_H

#include "base/arena.h"

/* The text as escape_text prints it, cut at a length that no genuine name or message reaches. */
const char *printable(struct arena *arena, const char *text);

#endif
