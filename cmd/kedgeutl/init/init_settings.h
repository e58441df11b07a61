/* Server settings, as cluster.yaml and kedge.yaml have them. Functions that can fail return NULL, or an error in the
 * arena that starts with "line N: ". */
#ifndef CMD_KEDGEUTL_INIT_INIT_SETTINGS_H
#define CMD_KEDGEUTL_INIT_INIT_SETTINGS_H

#include "base/text/yaml.h"
#include "cmd/kedgeutl/init/init_text.h"

/* The retention of a new cluster. It is not among the defaults, which an update would also apply to an existing one. */
#define INIT_BACKUP_KEEP "last=7,hourly=24,daily=7,weekly=4,wal=7d"

struct init_setting {
    const char *path;    /* the key, after its sections and dots */
    const char *value;   /* YAML, in the one spelling that etcd and every release read: 8589934592 */
    const char *written; /* YAML, as a person wrote it: "8GiB" */
    const char *text;    /* a scalar without its quotes */
    size_t line;         /* 0 if no file has it */
};

struct init_settings {
    struct init_setting *items;
    size_t count;
};

/* Whether a later line may set this again. Scripts append a backup-keep, because earlier releases wrote none. */
bool init_settings_is_replaceable(const char *path, const char *text);

/* The flag that a key stands for, also under a former name; or NULL. */
const struct flag_info *init_settings_flag(const char *path);

const struct init_setting *init_settings_find(const struct init_settings *settings, const char *path); /* or NULL */
const char *init_settings_text(const struct init_settings *settings, const char *path);                /* or "" */
/* Each replaces the setting with that path, or appends it. */
void init_settings_put(struct arena *arena, struct init_settings *settings, struct init_setting setting);
void init_settings_put_text(struct arena *arena, struct init_settings *settings, const char *path, const char *text);
void init_settings_put_all(struct arena *arena, struct init_settings *settings, const struct init_settings *more);

/* Whether a member with these settings has that value, if only by default. */
bool init_settings_have(struct arena *arena, const struct init_settings *settings, const struct init_setting *setting);
/* What must be put into `from` to get the effect of `to`. A setting that `to` lacks gets the server's default.
 * Derived settings are left out. */
struct init_settings init_settings_changes(struct arena *arena, const struct init_settings *from,
                                           const struct init_settings *to);

/* Adds the keys of a YAML map, also unknown ones. Unless `strict` is set, it accepts repeated keys and missing values,
 * as the server does. */
const char *init_settings_read(struct arena *arena, const struct yaml_value *map, bool strict,
                               struct init_settings *out);

enum init_spelling { INIT_FOR_SERVER, INIT_AS_WRITTEN, INIT_WITHOUT_SECRETS };
/* Returns the lines of a YAML map. */
const char *init_settings_format(struct arena *arena, const struct init_settings *settings, int indent,
                                 enum init_spelling spelling);

/* --- init_settings_check.c ---------------------------------------------------------------------------------------- */

/* Validates all settings of one member, as the server does when it starts. Unknown keys are errors. */
const char *init_settings_check(struct arena *arena, const struct init_settings *settings);
/* Returns NULL, or what is wrong with backup-dir, without a line. */
const char *init_settings_backup_problem(struct arena *arena, const struct init_settings *settings);
/* Whether only init sets it: name, initial-cluster and initial-cluster-state. */
bool init_setting_is_derived(const char *path);
/* Whether it is one of the four lists of URLs that follow from a member's address. */
bool init_setting_is_address(const char *path);

#endif
