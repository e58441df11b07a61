/* Replaces a stopped member's data with a state from which the cluster starts again (struct snapshot_takeover). */
#ifndef CMD_KEDGEUTL_RESTORE_RECOVER_TAKEOVER_H
#define CMD_KEDGEUTL_RESTORE_RECOVER_TAKEOVER_H

#include "cmd/site/site.h"
#include "snapshot/backup/backup_catalog.h"
#include "snapshot/restore/restore.h"

#define TAKEOVER_ETCD_LEARNERS 1 /* etcd's default for --max-learners; it does not start with more in its data */

struct takeover {
    /* Set by the caller. */
    struct snapshot_restore_config source; /* only the fields that describe the input and its lineage, and dry_run */
    const struct backup_manifest *backup;  /* NULL if the source has no manifest */
    int64_t revision;                      /* of the source, or a lower one; 0 = unknown */
    bool requires_majority;
    bool dismisses; /* it is a recovery */

    /* From takeover_note_backups. */
    int64_t highest_revision;
    int64_t later_revision;      /* of the newest backup that lists this member, if that is newer than its data */
    const char *later_peer_urls; /* of that backup; NULL = there is none */
    bool has_later_archive;      /* the WAL archive continues past that backup and past the source */

    struct snapshot_restore_result result;
    bool corrupt;        /* the error is the source's */
    const char *old_dir; /* where the old data is now; NULL if there was none */
    const char *others;  /* the names of the members that must join; "" if there are none */
    const char *other_urls;
    const char *left_out;       /* the peer URLs of the members that had not finished joining; "" if there are none */
    bool leaves_others_to_rke2; /* the result has no other member */
};

/* NULL, or why the members that responded to the last survey forbid a takeover. */
const char *takeover_obstacle(const struct site *site);
/* NULL, or an error if an interrupted takeover has moved the old data away, but has not put the new data in place. */
const char *takeover_interruption(const struct site *site);
/* For a source that is a member's data. */
void takeover_note_source(struct takeover *takeover, const struct old_data *source);
/* Makes the revisions continue above all those in these backups, and notes their members. */
void takeover_note_backups(const struct site *site, struct takeover *takeover, const struct backup_catalog *catalog);
/* Returns NULL or the error. */
const char *takeover_run(struct site *site, struct takeover *takeover);
/* Where the old WAL is after takeover_run, if the member has a separate WAL directory. Otherwise NULL. */
const char *takeover_old_wal_dir(const struct site *site, const struct takeover *takeover);
/* Appends a printable name to a comma-separated list. */
const char *takeover_append_name(const struct site *site, const char *list, const char *name);

#endif
