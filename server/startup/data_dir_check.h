/* Checks that a member's database and WAL belong together. They can get mixed up when directories are swapped, or
 * when one is restored or copied without the other. Both record their member and their position (the database in the
 * table `kedge`). On a mismatch, the member exits with the cause and the fix, and changes nothing. */
#ifndef SERVER_STARTUP_DATA_DIR_CHECK_H
#define SERVER_STARTUP_DATA_DIR_CHECK_H

#include "server/member.h"

/* For a database without a WAL: exits if a member has ever written to it. An unused one is left by a first start
 * that was interrupted before it created the WAL, and startup continues from there. */
void data_dir_check_unused(struct member *member);
__attribute__((noreturn)) void data_dir_refuse_etcds_store(struct member *member); /* the same of etcd's */

/* Advice for a WAL that was not found. */
const char *data_dir_where_log_may_be(struct member *member);
/* The data directory's own WAL directory, if it has a WAL although --wal-dir is set; otherwise NULL. */
const char *data_dir_unused_log(struct member *member);
/* Recovery advice for a database, or a WAL, that is unreadable or in use. error is from base/error.h. Returns NULL
 * if the error needs no advice. */
const char *data_dir_advice_without_store(struct member *member, int error);
/* Recovery advice for a corrupt database whose WAL has been read. id is the member ID in the WAL. */
const char *data_dir_advice_corrupt(struct member *member, bool log_is_whole, uint64_t id);
const char *data_dir_advice_without_log(struct member *member, int error);

/* Exits if the database has another member's IDs. A database without IDs passes: it was imported, or a start was
 * interrupted before they were written. */
void data_dir_check_ids(struct member *member);

/* Exits if the database and the WAL are from different histories. Called after the state machine is opened, and
 * again after the WAL is opened. */
void data_dir_check_positions(struct member *member);

/* Records in the database that it belongs to this WAL. Call before appending to the WAL. */
void data_dir_check_claim(struct member *member);

/* Exits because a lost database can only be rebuilt from a complete WAL. Call before creating an empty database. */
__attribute__((noreturn)) void data_dir_refuse_without_store(struct member *member);

#endif
