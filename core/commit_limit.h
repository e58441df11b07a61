/* Learns how much one backend commit may write without stalling the WAL (storage.md "Slow disks").
 *
 * A commit hands all its pages to the disk at once, and the next WAL sync waits behind them. How long that takes depends
 * on the disk and on how scattered the free pages are, and neither is known. So the limit starts low, grows while
 * commits reach it, and drops when one of them stalls a sync. */
#ifndef CORE_COMMIT_LIMIT_H
#define CORE_COMMIT_LIMIT_H

#include <stddef.h>
#include <stdint.h>

#define COMMIT_LIMIT_MIN_BYTES ((size_t)32 << 10)
#define COMMIT_LIMIT_MAX_BYTES ((size_t)4 << 20)

struct commit_limit {
    size_t bytes;

    /* private */
    uint64_t hold_until_ms;      /* the limit does not grow before this */
    size_t last_bytes;           /* of the latest commit */
    uint64_t begun_ms, ended_ms; /* likewise; ended_ms is UINT64_MAX while it runs */
};

void commit_limit_init(struct commit_limit *limit);
/* Starts from the minimum again, unless a stall has just shown what the disk takes. */
void commit_limit_restart(struct commit_limit *limit, uint64_t now_ms);
/* A commit of about this size starts. */
void commit_limit_begin(struct commit_limit *limit, size_t bytes, uint64_t now_ms);
/* No commit is running. Only the first call after commit_limit_begin has an effect. */
void commit_limit_idle(struct commit_limit *limit, uint64_t now_ms);
/* A WAL write that was requested at begun_ms has finished. */
void commit_limit_saved(struct commit_limit *limit, uint64_t begun_ms, uint64_t now_ms);

#endif
