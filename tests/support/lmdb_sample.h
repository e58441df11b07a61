/* A small store file with everything in it that damage can strike: branch pages two deep, rows in overflow pages,
 * several tables, a free list of several transactions. The same every time. */
#ifndef TESTS_SUPPORT_LMDB_SAMPLE_H
#define TESTS_SUPPORT_LMDB_SAMPLE_H

#include "kv/backend/backend.h"

/* Writes it to `path`, which must not exist. */
void lmdb_sample_create(const char *path);

/* Makes the newest meta page of an image what a failed write of it leaves there: the records of the commit that failed
 * under the number and last page of the one before the last. */
void lmdb_sample_fail_commit(uint8_t *contents);

/* A number for all rows of all tables, the same for the same content. Read through the backend: 0 and *sum, or the
 * error of the first read that failed. */
int lmdb_sample_sum(struct backend *b, uint64_t *sum);

/* The same number, of an image in memory, by kv/backend/lmdb/lmdb_check.h's walk: 0 and *sum, or ERR_CORRUPT_DATA. */
struct lmdb_check;
int lmdb_sample_walk(struct bytes contents, uint64_t *sum, struct lmdb_check *out);

#endif
