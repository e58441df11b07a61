/* What `restore` and `recover` find on a member's host: its configuration, its old data, and the other members that
 * respond. Errors and results are in the arena. */
#ifndef CMD_SITE_SITE_H
#define CMD_SITE_SITE_H

#include "base/os/boot.h"
#include "cmd/files/destination.h"
#include "cmd/site/old_data.h"
#include "cmd/site/site_config.h"
#include "core/start/takeover_command.h"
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
    struct takeover_site found;
    int64_t command_ms; /* when the survey began */
    struct boot boot;
};

/* `call` has SITE_CONFIG_FLAGS. Unless `only_look` is set, the member must be stopped, and cannot start until
 * site_close. Returns NULL or the error. Call site_close in either case. */
const char *site_open(struct site *site, struct cli_call *call, bool only_look);
void site_close(struct site *site);
/* Whether etcd must be able to open the member's data directory. */
bool site_is_etcd_readable(const struct site *site);
/* destination_open for the member's backup-dir. It says what it waits for, because the destination may hang. */
const char *site_open_backups(const struct site *site, struct destination *out);

/* Asks every member that the configuration, the old data or another member names. Without old data, it also asks
 * those in the backups. It gives a leader that has just lost its quorum the time to step down. */
void site_survey(struct site *site);
/* After site_survey: whether a recovery on another host has dismissed this member. */
bool site_is_dismissed(const struct site *site);
/* Whether the backup, which may be NULL, lists this member's peer URL. */
bool site_is_in_backup(const struct site *site, const struct backup_manifest *backup);

#endif
