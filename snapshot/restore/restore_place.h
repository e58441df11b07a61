/* Where a restored data directory is built, and how it is renamed into place. Private to this directory.
 *
 *     DIR.part/member/{snap,wal}          becomes DIR, if DIR does not exist
 *     DIR/restore.part/member/{snap,wal}  becomes DIR/member, if DIR exists and is empty
 *
 * A separate WAL directory is built as WAL_DIR.part and is renamed before the data directory. Until both are in
 * place, the file DIR.part/wal-dir names it, so the next restore can recognize a WAL that an interrupted restore
 * left.
 *
 * A restore that replaces a member's data builds a separate WAL in WAL_DIR/restore.part, because WAL_DIR may be a mount
 * point. It then moves DIR/member to DIR/damaged/ASIDE/member, and the old WAL to WAL_DIR/damaged/ASIDE. A member
 * refuses to start on what a crash between those steps leaves. */
#ifndef SNAPSHOT_RESTORE_RESTORE_PLACE_H
#define SNAPSHOT_RESTORE_RESTORE_PLACE_H

#include "base/bytes.h"

struct restore_place {
    char *data_dir, *wal_dir;      /* the final paths; wal_dir is NULL if the WAL is below DIR/member */
    char *stage, *member, *target; /* `member` is renamed to `target` if `inside`; otherwise `stage` to data_dir */
    char *snap, *wal, *backend;    /* temporary paths of the two directories and the database file */
    const char *aside;             /* NULL = the directories must be unused */
    bool made_data_dir;            /* this restore created data_dir, because wal_dir is inside it */
    bool inside;                   /* data_dir already exists, so the staging directory is inside it */
    bool staged, log_placed, done;
    char reason[700];
};

/* Checks that the directories are unused, and removes the leftovers of an interrupted restore. Returns 0, ERR_INVALID
 * (with etcd's message) or ERR_IO. */
int restore_place_begin(struct restore_place *p, const char *data_dir, const char *wal_dir, const char *aside);
/* Creates the staging directory. Returns 0, ERR_IO or ERR_DISK_FULL. */
int restore_place_make(struct restore_place *p);
/* Syncs the directories and renames them into place. The files must be synced. Returns 0 or ERR_IO. */
int restore_place_end(struct restore_place *p);
/* Frees `p`. Unless the restore finished, it also removes everything that was created. */
void restore_place_free(struct restore_place *p);

#endif
