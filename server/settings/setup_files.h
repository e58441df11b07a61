/* Describes a member's directory from `kedgeutl init`, without its secrets. A member describes the one on its host, and
 * `init --update` its own copy, so equal files give equal descriptions. Results are in the arena.
 *
 * A value that may be a secret is replaced by an HMAC. Its key is the random initial-cluster-token, which is hidden too,
 * so a client cannot test guesses. With a short token, such values are left empty. */
#ifndef SERVER_SETTINGS_SETUP_FILES_H
#define SERVER_SETTINGS_SETUP_FILES_H

#include "base/arena.h"
#include "grpc/insight.pb-c.h"

#define SETUP_TOKEN "initial-cluster-token"

/* Describes the texts of kedge.yaml and kedge.env. */
Kedgepb__SetupFiles *setup_files_parse(struct arena *arena, struct bytes yaml, const char *environment);
/* Adds the texts of member.crt, member.key and ca.crt to a description. */
void setup_files_add_certificates(struct arena *arena, Kedgepb__SetupFiles *files, const char *certificate,
                                  const char *key, const char *cas);
/* Describes a configuration file, and the files next to it. */
Kedgepb__SetupFiles *setup_files_read(struct arena *arena, const char *config_file);
/* The text of the file `name` in the directory of `path`; "" if it cannot be read. */
const char *setup_files_beside(struct arena *arena, const char *path, const char *name);

struct setup_items {
    Kedgepb__SetupItem **items;
    size_t count;
};

static inline struct setup_items setup_settings(const Kedgepb__SetupFiles *files)
{
    return (struct setup_items){files->settings, files->n_settings};
}

static inline struct setup_items setup_variables(const Kedgepb__SetupFiles *files)
{
    return (struct setup_items){files->variables, files->n_variables};
}

Kedgepb__SetupItem *setup_find(struct setup_items list, const char *name); /* or NULL */
const char *setup_value(struct setup_items list, const char *name);        /* or "" */

/* The SHA-256 of the text, in hexadecimal and in the arena. */
char *setup_files_checksum(struct arena *arena, struct bytes text);

#endif
