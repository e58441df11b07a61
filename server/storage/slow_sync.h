/* Logs slow WAL syncs with etcd's message, and warns while a sync is hanging. */
#ifndef SERVER_STORAGE_SLOW_SYNC_H
#define SERVER_STORAGE_SLOW_SYNC_H

#include "base/containers/histogram.h"
#include "base/net/loop.h"

struct slow_sync {
    _Atomic uint64_t begun_ns; /* 0 = no sync is running */
    struct loop *loop;
    struct loop_timer patience;
    struct histogram took;
};

/* Called on the WAL thread before and after each sync. */
void slow_sync_begin(struct slow_sync *sync);
void slow_sync_end(struct slow_sync *sync);

/* Called on the event loop. */
void slow_sync_init(struct slow_sync *sync, struct loop *loop);
void slow_sync_expected(struct slow_sync *sync); /* a job was queued for the WAL thread */
void slow_sync_close(struct slow_sync *sync);

#endif
