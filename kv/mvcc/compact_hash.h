/* The hash that etcd keeps for each compaction (bbolt.md "Compaction hash cache"). In revision order, it covers the
 * records that survive both the previous compaction and this one, and then all records between the two.
 *
 * The surviving records are most of the database, and the next compaction hashes them again. So the CRC and length of
 * each "stretch", a run of adjacent records, are cached. Only new records and stretches that lose a record are read.
 * The first compaction after a start reads everything. */
#ifndef KV_MVCC_COMPACT_HASH_H
#define KV_MVCC_COMPACT_HASH_H

#include "kv/backend/backend.h"
#include "kv/mvcc/compact_deletes.h"

struct stretch {
    int64_t main; /* revision of its first record */
    uint32_t sub;
    uint32_t crc;
    uint64_t bytes; /* keys and values */
    uint32_t rows;
};

struct stretches {
    struct stretch *all; /* by revision */
    size_t count, capacity;
    int64_t revision; /* they cover the survivors of the compaction at this revision; 0 = none */
};

/* The job's view must include the compaction's entry, but none of its deletes. The job also sorts `drops`, for the
 * deletes that follow. It owns `drops` and `stretches` until it is freed. */
struct compact_hash_job {
    int64_t revision, previous;
    bool wanted; /* false: only sort, without a hash */
    struct compact_deletes *drops;
    struct stretches *stretches;
    struct backend_read *view;

    /* private */
    uint8_t pass;
    size_t drop;            /* position of the first drop at or after the current record */
    size_t stretch;         /* the next cached stretch */
    struct revision next;   /* the next record to read */
    struct revision end;    /* the scan stops before this revision */
    struct stretches fresh; /* the stretches of this compaction's survivors */
    bool nothing_stays;
    bool corrupt, more;
    size_t budget; /* in records */
    uint32_t hash; /* out */
};

/* KV_DONE, KV_MORE, ERR_CORRUPT_DATA. Any thread. */
int compact_hash_step(struct compact_hash_job *job, size_t budget);
void compact_hash_end(struct compact_hash_job *job);
void stretches_free(struct stretches *stretches);

#endif
