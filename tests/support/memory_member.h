/* What every host of a member in memory needs: the unit test fixtures, chaos/host/ and chaos/sim/. Each function does its
 * work at once. A host decides when that happens, and which faults come in between. */
#ifndef TESTS_SUPPORT_MEMORY_MEMBER_H
#define TESTS_SUPPORT_MEMORY_MEMBER_H

#include "core/core.h"
#include "kv/watch/watch.h"
#include "raft/wal/wal.h"
#include "snapshot/stream/source.h"

/* Copies the last commit into an empty backend of any kind, and returns that. */
struct backend *memory_backend_copy(struct backend *from, struct backend *into);
/* HashKV of the last commit, at a revision (0 = the latest). Returns 0, or the error of kv_hash_step. */
int memory_backend_hash(struct backend *backend, int64_t revision, struct kv_hash_result *out);
void memory_kv_close(struct kv *kv); /* and its backend */

/* Each replaces the content of `out` with a snapshot without a checksum, as a leader sends it. */
void memory_snapshot_of_view(struct backend_read *view, struct buffer *out);
void memory_snapshot_of(struct backend *backend, struct buffer *out);
/* Builds a backend from a snapshot. A position means that a peer sent it; index 0 keeps the snapshot's own.
 * Returns 0, or an error with a heap string in *reason (`reason` may be NULL). */
int memory_snapshot_install(struct snapshot_source *source, struct raft_position at, struct backend **out,
                            char **reason);
/* The same, with a state machine on that backend. */
int memory_snapshot_open(const struct buffer *snapshot, struct raft_position at, const struct kv_config *config,
                         struct kv **out, char **reason);

/* Checks every segment, as a scrub does. */
int memory_scrub_wal(struct wal *wal, const struct wal_fs *fs, char **reason);

/* The body of the response to a GET on the peer port, for the paths that need no turn of the core. NULL for the others. */
const char *memory_peer_get(struct core *core, const char *path, struct arena *arena);
/* The revision in a request for /members/hashkv. */
int64_t memory_peer_hash_revision(struct bytes body, struct arena *arena);

/* For watch_config.ready, where nothing waits for events. */
void memory_watch_ignore(struct watch_stream *stream, void *arg);

#endif
