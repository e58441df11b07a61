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
/* The v2 store's JSON of the members and the cluster's version as they are now. On the core's thread. */
void checkpoint_v2_json(const struct kv *kv, struct buffer *out);
/* The same as the checkpoint's data. kv: the core's own; an image's checkpoint tells of the image's members. */
void checkpoint_fill(struct core_checkpoint *checkpoint, const struct kv *kv);

/* Writes the .snap file, then the log's record, and lets old segments and files go. On the log's thread. A
 * repair replaces the log instead, and moves its segments aside. Returns 0, an error that checkpoint_may_retry accepts,
 * or what log->trouble was told as fatal. */
int checkpoint_save(struct log_jobs *log, struct core_checkpoint *checkpoint);
/* True if the log is unharmed by this error, and the core will come back with a later checkpoint. */
bool checkpoint_may_retry(const struct core_checkpoint *checkpoint, int error);

#endif
