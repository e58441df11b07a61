/* Environment files, with the syntax that systemd.exec(5) gives for EnvironmentFile=. */
#ifndef BASE_TEXT_ENV_FILE_H
#define BASE_TEXT_ENV_FILE_H

#include "base/arena.h"

struct env_assignment {
    const char *name; /* whatever precedes the "="; systemd ignores an invalid name, such as "export A" */
    const char *value;
};

/* Reads the next assignment into the arena, and advances *text. Returns false at the end. Comments and lines without "="
 * are skipped, and variables are not expanded. Of several assignments to one name, the last one counts. */
bool env_file_next(struct arena *arena, const char **text, struct env_assignment *out);

/* Returns NULL, or an error in the arena if the file's assignments depend on the version of systemd. env_file_next
 * reads such a file as version 254 does, so call this first. `path` is only for the error, which quotes nothing from
 * the text. */
const char *env_file_check(struct arena *arena, const char *path, const char *text);

#endif
