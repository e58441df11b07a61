/* Describes a view of the backend (backend_view_open): its log position, and the state that a member opened on it
 * would start with. Reads only the view, on any thread that holds it. */
#ifndef KV_MVCC_VIEW_H
#define KV_MVCC_VIEW_H

#include "kv/kv.h"

struct kv_view_facts {
    uint64_t index, term;        /* of the last entry applied in it */
    int64_t revision;            /* current; 1 = nothing was ever written */
    int64_t compact_revision;    /* -1 = never compacted */
    uint64_t *voters, *learners; /* from table `members`, ascending, in the arena */
    size_t voter_count, learner_count;
    const char *storage_version; /* "3.7.0"; "" if not set yet; in the arena */
};

/* Copies all changes that are applied but not yet committed, for backend_view_overlay. NULL during an entry or a bulk
 * delete. Unlike the other functions here, it runs on the core thread. */
struct backend_overlay *kv_unstored(const struct kv *kv);

/* 0 or ERR_CORRUPT_DATA. */
int kv_view_facts(struct backend_read *view, struct arena *arena, struct kv_view_facts *out);

/* The current revision: that of the last record in table `key`, but at least `floor`. */
int kv_view_revision(struct backend_read *view, int64_t floor, int64_t *revision);
/* The larger of the scheduled and the finished compaction's revision; -1 = none. */
int kv_view_compact(struct backend_read *view, int64_t *revision);

#endif
