/* Quotes the words of commands that kedge prints for an operator to run. */
#ifndef BASE_TEXT_SHELL_H
#define BASE_TEXT_SHELL_H

#include "base/arena.h"

/* Returns the word itself if a shell takes it literally, and otherwise a copy in single quotes. */
const char *shell_quote(struct arena *arena, const char *word);

#endif
