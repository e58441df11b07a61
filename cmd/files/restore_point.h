/* Finds the point in time that a command asks for, and a file with that state. The source is a snapshot file, a backup
 * destination with its WAL archive (--backup-dir, --backup-log), or the data directory of a stopped member. */
#ifndef CMD_FILES_RESTORE_POINT_H
#define CMD_FILES_RESTORE_POINT_H

#include "cmd/files/destination.h"
#include "cmd/files/scratch.h"
#include "kv/mvcc/row.h"
#include "kv/recovery/validate.h"
#include <signal.h>

/* clang-format off */
/* restore_point_reach reads these. */
#define RESTORE_POINT_CHOICE_FLAGS \
    LINEAGE_FLAG, \
    {"backup", 0, CLI_STRING, "", NULL, false, "the backup in the destination to start from (default: the best one)"}, \
    {"allow-incomplete", 0, CLI_BOOL, "false", NULL, false, \
     "accept an older state if a manifest, a backup or a WAL segment is missing or unreadable"}, \
    {"source-wal-dir", 0, CLI_STRING, "", NULL, false, "the --wal-dir of the member whose data directory is the source"}
#define RESTORE_POINT_TIME_FLAGS \
    {"revision", 0, CLI_INT64, "0", NULL, false, "use the data as of this revision"}, \
    {"at", 0, CLI_STRING, "", NULL, false, "use the data as of this time, such as 2026-11-23T03:14:05Z"}
#define RESTORE_POINT_FLAGS RESTORE_POINT_TIME_FLAGS, RESTORE_POINT_CHOICE_FLAGS
/* clang-format on */

struct restore_point {
    struct backup_restore_goal aim;
    const char *file;    /* a snapshot, or a database built from one and the WAL after it */
    int64_t at_revision; /* ignore later revisions in the file; 0 = use all */
    const struct age_keys *keys;
    const volatile sig_atomic_t *stop;
    const char *wal_dir;     /* of a data directory; set it to give --source-wal-dir a default */
    bool read_only;          /* as in backup_request */
    bool shares_flags;       /* a data directory is compared with backups, so each ignores the other's flags */
    bool beside_destination; /* the source is compared with a destination, to which --lineage applies too */

    /* The manifest of the source backup. NULL for a snapshot file without one. */
    const struct backup_manifest *backup;
    struct backup_point reached; /* index 0 = unknown, or at_revision is set; time 0 = unknown */
    bool is_data_dir;            /* the file was made from a member's database and WAL */
    bool lags;                   /* the file is a member's database, and the user was warned that its WAL has more */
    /* Used if the source is a destination; plan.lineage is NULL for a file. */
    struct destination destination;
    struct backup_plan plan;

    struct scratch scratch; /* holds the temporary database */
    bool may_take_file;     /* that database is compact enough to become a member's (snapshot_restore_config) */
};

/* Reads --revision and --at. Returns CLI_OK, or prints an error and returns an exit status. */
int restore_point_parse_goal(struct cli_call *call, struct backup_restore_goal *aim);
/* The same for --at alone, which must have been given. */
int restore_point_parse_at(struct cli_call *call, int64_t *time_s);
/* Fills in *past, which must be zeroed except for `aim` and optionally `wal_dir`, `read_only`, `shares_flags`,
 * `beside_destination` and `stop` (nonzero interrupts the work). `backend` is the directory for a temporary database;
 * NULL = the default.
 * Returns CLI_OK, or prints an error and returns an exit status. Call restore_point_end in either case. */
int restore_point_reach(struct cli_call *call, const char *where, const char *backend, struct restore_point *past);
/* restore_point_parse_goal and restore_point_reach together, for a command that only reads its first argument. */
int restore_point_find(struct cli_call *call, const char *backend, const volatile sig_atomic_t *stop,
                       struct restore_point *out);
void restore_point_end(struct restore_point *past);

/* True for any directory, and for an s3:// URL that does not seem to name a snapshot. */
bool restore_point_looks_like_destination(struct arena *arena, const char *where);
/* Returns advice for a file that proved unusable, starting with "; ", or "" if there is none. */
const char *restore_point_hint(struct cli_call *call, const struct restore_point *past);
/* Formats "cluster …, lineage …, backup …, revision …, TIME", omitting what is unknown. */
const char *restore_point_describe(struct arena *arena, const struct restore_point *past, int64_t revision);

/* Calls `visit` for each change in a backup, oldest first, up to past->at_revision. The caller checks in *facts that
 * the backup has that revision. Returns CLI_OK, or prints an error and returns an exit status. */
typedef void restore_point_visitor(void *arg, int64_t revision, bool tombstone, const struct row_fields *row);
int restore_point_scan(struct cli_call *call, const struct restore_point *past, restore_point_visitor *visit, void *arg,
                       struct kv_validation_facts *facts);

#endif
