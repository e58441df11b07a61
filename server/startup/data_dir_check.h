/* Checks that a member's database and WAL belong together. They can get mixed up when directories are swapped, or
 * when one is restored or copied without the other. Both record their member and their position (the database in the
 * table `kedge`). On a mismatch, the member exits with the cause and the fix, and changes nothing. */
#ifndef SERVER_STARTUP_DATA_DIR_CHECK_H
#define SERVER_STARTUP_DATA_DIR_CHECK_H

#include "server/member.h"

/* A store without a log: did a member ever write to it? A first start that ended between making the store and making
 * the log leaves one that is not used, and the next start goes on from there. One that is used is refused. */
void data_dir_check_unused(struct member *member);
__attribute__((noreturn)) void data_dir_refuse_etcds_store(struct member *member); /* the same of etcd's */

/* The store, or the log, cannot be read or is in use: what can be done without it. error: of base/error.h; NULL: the
 * reason says it all. */
const char *data_dir_advice_without_store(struct member *member, int error);
/* The same of a damaged store whose log is known, with the member's id in it. */
const char *data_dir_advice_corrupt(struct member *member, bool log_is_whole, uint64_t id);
const char *data_dir_advice_without_log(struct member *member, int error);

/* Refuses a store with the ids of another member. One that has none yet passes: a start ended before they were written,
 * or it was imported. */
void data_dir_check_ids(struct member *member);

/* Refuses a store and a log that are not of one history (storage.md "Startup"). With the store's
 * state open, and once more when the log is. */
void data_dir_check_positions(struct member *member);

/* From now on the store is this log's. Before anything is added to the log. */
void data_dir_check_claim(struct member *member);

/* A store that was lost can only be made again from a whole log. Said before an empty one is made in its place. */
__attribute__((noreturn)) void data_dir_refuse_without_store(struct member *member);

#endif
