/* Checkpoints (etcd's .snap file and WAL snapshot record): collects the membership on the thread that may read it,
 * and writes the checkpoint to disk. */
#ifndef CORE_MEMBER_CHECKPOINT_H
#define CORE_MEMBER_CHECKPOINT_H

#include "core/member/log_jobs.h"
#include "raft/wal/snap_file.h"

struct kv;
struct kv_member;

/* The result points into `member`. */
struct snap_file_member checkpoint_member(const struct kv_member *member);
/* Writes the current membership and cluster version as etcd's v2 store JSON. Call it on the core's thread. */
void checkpoint_v2_json(const struct kv *kv, struct buffer *out);
/* Sets checkpoint->data to that JSON. It uses `kv`, unless the checkpoint has its own (a received snapshot's). */
void checkpoint_fill(struct core_checkpoint *checkpoint, const struct kv *kv);

/* Writes the .snap file and then the WAL record, and removes obsolete segments and .snap files. A repair instead
 * replaces the WAL, and sets its segments aside. Call it on the WAL's thread. Returns 0, an error that
 * checkpoint_may_retry accepts, or an error that was reported to log->trouble as fatal. */
int checkpoint_save(struct log_jobs *log, struct core_checkpoint *checkpoint);
/* True if this error leaves the WAL intact, so that the core can try again with a later checkpoint. */
bool checkpoint_may_retry(const struct core_checkpoint *checkpoint, int error);

#endif
