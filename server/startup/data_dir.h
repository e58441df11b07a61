/* The folders of a member: made if they are missing, and looked at before anything of them is opened, so that whoever
 * may not use one of them is told which, whose it is and what helps. All ends the process if it fails. */
#ifndef SERVER_STARTUP_DATA_DIR_H
#define SERVER_STARTUP_DATA_DIR_H

#include "server/member.h"

/* Sets the member's paths and makes its folders, but for that of the log, which comes with the log. */
void data_dir_prepare(struct member *member);
/* Leftovers of interrupted work (wal.md "Data dir"). Only when the store is locked. */
void data_dir_remove_leftovers(const struct member *member);

#endif
