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

#endif
