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
    bool bare; /* no key existed at that revision */
};

/* A compaction whose entry is applied, but whose deletes are not finished. */
struct compaction {
    int64_t revision;
    int64_t previous; /* compact revision before it */
    uint64_t index;   /* of its Raft entry */
    bool hash_wanted; /* the previous compaction had finished when it was applied */
};

/* The phases of queue[0]. MARK removes its changes from the index and collects them. In HASH, a job sorts them and
 * computes the hash. DELETE deletes their records from the backend. */
enum compaction_phase { COMPACTION_MARK, COMPACTION_HASH, COMPACTION_DELETE };

struct compactions {
    struct compaction *queue; /* oldest first */
    size_t count, capacity;
    enum compaction_phase phase;
    struct compact_deletes drops; /* the hash job owns them during COMPACTION_HASH */
    struct stretches stretches;   /* likewise */
    struct index_digest dropped;  /* what queue[0] has removed from the index so far */
    bool hash_ok;
    uint32_t hash;
    uint64_t gone_rows;      /* records deleted since the last repack, or since kv_open */
    size_t finished_rows;    /* records that the last compaction deleted */
    int64_t finished;        /* finishedCompactRev, also if not stored yet; INT64_MIN = never */
    int64_t finished_stored; /* the same, as committed to the backend */
    struct compact_hash hashes[COMPACT_HASHES];
    size_t hash_count; /* newest last */
};

/* Initializes the hash job of the running compaction. The caller still has to set its view. */
void compact_hash_begin(struct kv *kv, struct compact_hash_job *job);
void compact_init(struct kv *kv);
void compact_free(struct kv *kv);
/* Applies a compaction entry: 0, ERR_COMPACTED or ERR_FUTURE_REV. */
int compact_apply(struct kv *kv, int64_t revision, uint64_t index);
/* At startup: queues a compaction that was scheduled but not finished. */
void compact_resume(struct kv *kv, int64_t revision, int64_t finished);
/* The same if its changes are already removed from the index. Takes ownership of begun->drops. */
void compact_go_on(struct kv *kv, struct interrupted_compaction *begun, int64_t finished);

#endif
