/* Creates a member's directories if they are missing, and checks their permissions before any file is opened. An
 * error names the path, its owner and the fix. Every failure exits the process. */
#ifndef SERVER_STARTUP_DATA_DIR_H
#define SERVER_STARTUP_DATA_DIR_H

#include "server/member.h"

/* Sets the member's paths and makes its folders, but for that of the log, which comes with the log. */
void data_dir_prepare(struct member *member);
/* Leftovers of interrupted work (wal.md "Data dir"). Only when the store is locked. */
void data_dir_remove_leftovers(const struct member *member);

#endif
