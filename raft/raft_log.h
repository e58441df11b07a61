/* The in-memory Raft log. It has the terms of all entries since the snapshot, and the data of those that are still
 * needed, up to bytes_max. Evicted data is read back from the WAL when needed.
 *
 *     start    first        hollow_from      hollow_to             durable   saved   last
 *       |        |--- in memory --|---- evicted ---|----- in memory ----|---------|-----|
 *
 * Applied entries are evicted first, from the front. If the unapplied entries alone exceed the limit, the newest
 * durable ones lose their data, because apply needs them last. Entries that are not durable are never evicted. */
#ifndef RAFT_RAFT_LOG_H
#define RAFT_RAFT_LOG_H

#include "raft/terms.h"
#include "raft/types.h"

/* This fraction of bytes_max stays although nobody needs it, so that a new leader need not read the WAL for a follower
 * that is slightly behind. */
enum { RAFT_LOG_TAIL_SHARE = 32 };

struct raft_log {
    struct raft_position start; /* the log starts after this position */
    struct terms terms;
    struct raft_entry *slots; /* entries first..last; evicted ones have NULL data */
    size_t head, capacity;
    uint64_t first, last;
    uint64_t hollow_from, hollow_to; /* the evicted range [from, to); empty if from == to */
    uint64_t saved, durable;
    size_t bytes, bytes_max;
    uint64_t freed_bytes; /* all entry data that has left memory */
};

void raft_log_init(struct raft_log *l, struct raft_position start, size_t bytes_max);
void raft_log_free(struct raft_log *l);

void raft_log_append(struct raft_log *l, const struct raft_entry *e); /* at last + 1; takes a reference */
/* Appends an applied entry without its data, which stays in the WAL. The log must not hold any entry data yet. */
void raft_log_pass_over(struct raft_log *l, const struct raft_entry *e);
void raft_log_truncate(struct raft_log *l, uint64_t from); /* drops from..last */
void raft_log_compact(struct raft_log *l, uint64_t index); /* the log then starts after index */

uint64_t raft_log_term(const struct raft_log *l, uint64_t index); /* 0: unknown */
/* Returns an entry's slot, or NULL outside first..last. *here is false if the entry's data was evicted. */
const struct raft_entry *raft_log_slot(const struct raft_log *l, uint64_t index, bool *here);
/* Returns the longest run of entries from `index` on whose data is in memory, and its length in *count. NULL if that
 * run is empty. Valid until the log changes. */
const struct raft_entry *raft_log_view(const struct raft_log *l, uint64_t index, size_t *count);
/* The highest index at or below `index` whose term is at most `term`, or start.index if there is none. */
uint64_t raft_log_last_of_term(const struct raft_log *l, uint64_t index, uint64_t term);
/* Restores the data of an evicted entry. False if `e` is not the entry that is expected next. */
bool raft_log_fill(struct raft_log *l, const struct raft_entry *e);
/* Evicts at most `count` applied, durable entries up to `index`, until only the tail is left. */
void raft_log_forget(struct raft_log *l, uint64_t index, size_t count);
/* Evicts durable entries until the log fits into bytes_max, or until no more can be evicted. */
void raft_log_trim(struct raft_log *l, uint64_t applied);

#endif
