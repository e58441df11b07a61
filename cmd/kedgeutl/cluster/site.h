/* What `restore` and `recover` find on a member's host: its configuration, its old data, and the other members that
 * respond. Errors and results are in the arena. */
#ifndef CMD_KEDGEUTL_CLUSTER_SITE_H
#define CMD_KEDGEUTL_CLUSTER_SITE_H

#include "cmd/kedgeutl/cluster/old_data.h"
#include "cmd/kedgeutl/cluster/site_config.h"
#include "cmd/kedgeutl/destination.h"
#include "core/start/survey.h"
#include "server/config/config.h"
#include "snapshot/backup/backup_manifest.h"

struct site {
    struct arena *arena;
    struct config config;
    const char *config_file;   /* a new data directory gets this file's owner */
    const char *config_source; /* names the source of the settings in messages */
    const char *config_flags;  /* select these settings again: shell-quoted, each after a space; may be "" */

    bool running; /* the member runs, so `old` is empty */
    int lock;     /* keeps the member from starting; -1 = none */
    struct old_data old;

    /* From site_survey. */
    struct start_settings settings;
    struct survey_reply *replies; /* of every known peer URL, including this member's */
    size_t reply_count;
    struct survey survey;
    const char *stranger_url; /* of a member that has a leader, but does not list this member; or NULL */
};

/* `call` has SITE_CONFIG_FLAGS. Unless `only_look` is set, the member must be stopped, and cannot start until
 * site_close. Returns NULL or the error. Call site_close in either case. */
const char *site_open(struct site *site, struct cli_call *call, bool only_look);
void site_close(struct site *site);
/* destination_open for the member's backup-dir. It says what it waits for, because the destination may hang. */
const char *site_open_backups(const struct site *site, struct destination *out);

/* Asks every member that the configuration, the old data or another member names. Without old data, it also asks
 * those in the backups. */
void site_survey(struct site *site);
/* The reply from one of the member's peer URLs, preferably a successful one; NULL if none was asked. */
const struct survey_reply *site_reply_of(const struct site *site, const struct kv_member *member);
bool site_is_self(const struct site *site, const struct kv_member *member);
/* Whether the backup, which may be NULL, lists this member's peer URL. */
bool site_is_in_backup(const struct site *site, const struct backup_manifest *backup);
/* The cluster's members according to the old data, or else to a running member or the configuration. */
const struct kv_member *site_members(const struct site *site, size_t *count);

#endif
