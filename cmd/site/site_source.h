/* Chooses where the settings of the member on this host come from. Results and errors are in the arena. */
#ifndef CMD_SITE_SITE_SOURCE_H
#define CMD_SITE_SITE_SOURCE_H

#include "base/cli/cli.h"

/* The directories of deploy/systemd/kedge.service. */
#define UNIT_CONFIG_DIR "/etc/kedge"
#define UNIT_DATA_DIR "/var/lib/kedge"

enum site_source_kind { SITE_CONFIG_FILE, SITE_ENV_FILE, SITE_MANIFEST, SITE_ENVIRONMENT, SITE_SOURCE_KINDS };

struct site_source {
    enum site_source_kind kind;
    const char *path;         /* "" for SITE_ENVIRONMENT */
    const char *env_files[4]; /* those that exist, up to a NULL; a later one overrides an earlier one */
    bool has_unit_defaults;   /* kedge.service runs the member without a configuration file */
    bool is_detected;         /* no flag or variable named it */
};

/* Takes the source that SITE_CONFIG_FLAGS or ETCD_CONFIG_FILE name, or else the only one on this host. Returns NULL or
 * the error. If `call` is NULL, only the host is searched. If the source is unreadable, *out still names it. */
const char *site_source_choose(struct arena *arena, const struct cli_call *call, struct site_source *out);
/* The shell-quoted flag that selects this source. */
const char *site_source_flag(struct arena *arena, const struct site_source *source);
/* Reads a text file with settings. Returns NULL or the error. */
const char *site_source_read(struct arena *arena, const char *path, const char **text);

#endif
