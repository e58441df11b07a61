/* Creates a member's directories if they are missing, and checks their permissions before any file is opened. An
 * error names the path, its owner and the fix. Every failure exits the process. */
#ifndef SERVER_STARTUP_DATA_DIR_H
#define SERVER_STARTUP_DATA_DIR_H

#include "server/member/member.h"

void data_dir_set_paths(struct member *member);
/* The data directory's own WAL directory, if it has a WAL although --wal-dir is set; otherwise NULL. */
const char *data_dir_unused_wal(struct member *member);
bool data_dir_needs_conversion(const struct member *member); /* the database is still etcd's */
bool data_dir_has_spare(const struct member *member);        /* --etcd-readable has written its copy of the database */

/* Runs the checks of data_dir_prepare without creating anything. Call data_dir_set_paths first. */
void data_dir_inspect(struct member *member);
/* Sets the member's paths and creates its directories. The WAL directory is created later, with the WAL. */
void data_dir_prepare(struct member *member);
/* Removes the temporary files of interrupted work (wal.md "Data dir"). The database must be locked. */
void data_dir_remove_leftovers(const struct member *member);
/* Keeps this process out of any directory that later replaces one of the member's (base/os/pinned_dir.h). */
void data_dir_pin(const struct member *member);

#endif
