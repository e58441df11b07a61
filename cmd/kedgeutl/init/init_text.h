/* Paths and YAML words for the files of `kedgeutl init`. Results are in the arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_TEXT_H
#define CMD_KEDGEUTL_INIT_INIT_TEXT_H

#include "base/arena.h"

#define INIT_ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* The text as a YAML string, in quotes if it needs them, as "no" and "010" do. */
const char *init_yaml_word(struct arena *arena, const char *text);
bool init_is_printable(const char *text); /* ASCII */
bool init_path_is_within(const char *path, const char *directory);
const char *init_without_trailing_slashes(struct arena *arena, const char *path);

#endif
