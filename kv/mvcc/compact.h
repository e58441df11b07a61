/* Physical compaction: removes compacted revisions from the index and the backend, in steps (mvcc.md "Compaction",
 * bbolt.md "Compaction hash cache"). The public interface is in kv/kv.h; this header is for kv/ only. */
#ifndef KV_MVCC_COMPACT_H
#define KV_MVCC_COMPACT_H

#include "kv/mvcc/compact_hash.h"

struct kv;
struct interrupted_compaction;

#define COMPACT_HASHES 10

struct compact_hash {
    int64_t revision, compact_revision;
    uint32_t hash;
    bool bare; /* no key lived then */
};

/* One compaction that was decided by the log and is not finished. */
struct compaction {
    int64_t revision;
    int64_t previous; /* compact revision before it */
    uint64_t index;   /* of its entry */
    bool hash_wanted; /* the one before it had finished */
};

/* How far queue[0] is: its rows leave the index and are collected; a job sorts them and makes the hash; they are
 * deleted in the store. */
enum compaction_phase { COMPACTION_MARK, COMPACTION_HASH, COMPACTION_DELETE };

struct compactions {
    struct compaction *queue; /* oldest first */
    size_t count, capacity;
    enum compaction_phase phase;
    struct compact_deletes drops; /* in the phase of the hash its job's */
    struct stretches stretches;   /* the same */
    struct index_digest dropped;  /* by the first one, so far */
    bool hash_ok;
    uint32_t hash;
    uint64_t gone_rows;      /* since the store was repacked, or opened */
    size_t finished_rows;    /* that the last one deleted */
    int64_t finished;        /* finishedCompactRev, also if not stored yet; INT64_MIN = never */
    int64_t finished_stored; /* the same, durable */
    struct compact_hash hashes[COMPACT_HASHES];
    size_t hash_count; /* newest last */
};

/* Fills a job for the one whose hash is due; the view is still to be set. */
void compact_hash_begin(struct kv *kv, struct compact_hash_job *job);
void compact_init(struct kv *kv);
void compact_free(struct kv *kv);
/* The log said so: 0, ERR_COMPACTED, ERR_FUTURE_REV. */
int compact_apply(struct kv *kv, int64_t revision, uint64_t index);
/* At start: this one was decided and not finished. */
void compact_resume(struct kv *kv, int64_t revision, int64_t finished);
/* The same, and the index is without what it drops: takes the drops. */
void compact_go_on(struct kv *kv, struct interrupted_compaction *begun, int64_t finished);

#endif
