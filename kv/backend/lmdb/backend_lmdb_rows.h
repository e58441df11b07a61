/* Passes the records of a backend that is being verified to a consumer (struct backend_rows). Private to
 * kv/backend/lmdb/. */
#ifndef KV_BACKEND_LMDB_BACKEND_LMDB_ROWS_H
#define KV_BACKEND_LMDB_BACKEND_LMDB_ROWS_H

#include "kv/backend/backend.h"

struct lmdb_rows;

/* Runs `work` on a new thread, where to->look is called for each record. Calls to->take on this thread. Returns the
 * result of `work`, after the last call of to->take. */
int lmdb_rows_run(int (*work)(void *arg, struct lmdb_rows *rows), void *work_arg, const struct backend_rows *to);
/* Called by `work`. Key and value must stay valid until lmdb_rows_run returns. Blocks while the consumer lags far. */
void lmdb_rows_give(struct lmdb_rows *rows, struct bytes key, struct bytes value);

#endif
