/* The hash that etcd keeps of each compaction (bbolt.md "Compaction hash cache"): over the rows that the compaction
 * before left and this one keeps, and over all rows since, in their order.
 *
 * The rows that stay are most of the store, and the next compaction wants them again. So CRC and length are remembered
 * for each stretch of some neighbours; only stretches that lose a row, and what is new, are read. The first compaction
 * of a process reads everything. */
#ifndef KV_MVCC_COMPACT_HASH_H
#define KV_MVCC_COMPACT_HASH_H

#include "kv/backend/backend.h"
#include "kv/mvcc/compact_deletes.h"

struct stretch {
    int64_t main; /* revision of its first row */
    uint32_t sub;
    uint32_t crc;
    uint64_t bytes; /* keys and values */
    uint32_t rows;
};

struct stretches {
    struct stretch *all; /* by revision */
    size_t count, capacity;
    int64_t revision; /* they hold what the compaction at this one left; 0 = nothing is known */
};

/* A job over a view that has the compaction's entry and none of its deletes. It sorts the drops, which the deletes want
 * as well. Drops and stretches are the job's until it is freed. */
struct compact_hash_job {
    int64_t revision, previous;
    bool wanted; /* otherwise it only sorts */
    struct compact_deletes *drops;
    struct stretches *stretches;
    struct backend_read *view;

    /* private */
    uint8_t pass;
    size_t drop;            /* the first one that is not below the row looked at */
    size_t stretch;         /* the next of the old ones */
    struct revision next;   /* the first row to look at */
    struct revision end;    /* the first row behind those to look at */
    struct stretches fresh; /* what stays */
    bool nothing_stays;
    bool corrupt, more;
    size_t budget; /* in rows */
    uint32_t hash; /* out */
};

/* KV_DONE, KV_MORE, ERR_CORRUPT_DATA. Any thread. */
int compact_hash_step(struct compact_hash_job *job, size_t budget);
void compact_hash_end(struct compact_hash_job *job);
void stretches_free(struct stretches *stretches);

#endif
