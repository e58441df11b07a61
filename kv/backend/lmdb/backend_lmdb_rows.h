/* Passes the records of a backend that is being verified to a consumer (struct backend_rows). Private to
 * kv/backend/lmdb/. */
#ifndef KV_BACKEND_LMDB_BACKEND_LMDB_ROWS_H
#define KV_BACKEND_LMDB_BACKEND_LMDB_ROWS_H

#include "kv/backend/backend.h"

struct lmdb_rows;

/* Runs work on a thread of its own, which looks at the rows that it gives, and takes their notes on this one. Returns
 * what work returned, after the last note was taken. */
int lmdb_rows_run(int (*work)(void *arg, struct lmdb_rows *rows), void *work_arg, const struct backend_rows *to);
/* For work. Both are views that must stay valid until lmdb_rows_run returns. Waits when the other thread is far
 * behind. */
void lmdb_rows_give(struct lmdb_rows *rows, struct bytes key, struct bytes value);

#endif
