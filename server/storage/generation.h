/* A generation is one instance of a member's database with its state machine. A received snapshot is converted to a
 * new LMDB file next to the one in use, if possible while it arrives (server/storage/incoming.h). The file is verified
 * while it is built and again when it is opened. The last step renames it over the old file. Startup repeats this for a
 * snapshot that the WAL records as installed but whose file was not yet renamed. */
#ifndef SERVER_STORAGE_GENERATION_H
#define SERVER_STORAGE_GENERATION_H

#include "kv/kv.h"
#include "kv/recovery/backend_meta.h"
#include "raft/types.h"
#include "snapshot/install.h"
#include <stdatomic.h>

struct generation_config {
    const char *snap_dir;               /* DIR/member/snap, which holds snapshots as %016x.snap.db */
    struct backend_lmdb_config backend; /* backend.path is that of the live database */
    struct kv_config kv;
    uint64_t member_id, cluster_id;
    bool keeps_snapshots; /* keep installed snapshots: server/migrate/etcd_readable.h */
};

struct generation {
    struct backend *backend;
    struct kv *kv;
};

/* The path of the snapshot at this position, heap-allocated. */
char *generation_snapshot(const struct generation_config *config, uint64_t index);

/* The records that a member adds to a snapshot's. */
struct generation_marks {
    uint8_t member_id[8], cluster_id[8];
    struct backend_op rows[3];
};

/* Prepares the conversion of a snapshot to a database of this member at `path`. Fills in *marks. That and both strings
 * must live until the caller frees the result. */
struct snapshot_install *generation_converter(const struct generation_config *config, struct raft_position at,
                                              const char *snapshot, const char *path, struct generation_marks *marks);

/* Opens the snapshot at this position as a database. A bbolt file is converted first, under a temporary name that the
 * next start removes. Stops early when *give_up becomes true (NULL = never). Returns 0, or an error with a
 * heap-allocated *reason and no new database left behind. Any thread. */
int generation_build(const struct generation_config *config, struct raft_position at, const atomic_bool *give_up,
                     struct generation *out, char **reason);
/* Durably renames the new database into place and removes the snapshot. The old database stays open. */
int generation_install(const struct generation_config *config, struct generation *generation, uint64_t index);
/* Copies a database's records, without free pages, to a temporary file, which is verified and left open. Otherwise
 * like generation_build. */
int generation_copy(const struct generation_config *config, struct backend *from, const atomic_bool *give_up,
                    struct backend **out, char **reason);
/* Discards the copy. NULL is allowed. */
void generation_drop_copy(const struct generation_config *config, struct backend *copy);
/* Closes the state machine and the backend. */
void generation_close(struct generation *generation);

/* Removes a database or snapshot, and any lock file beside it. */
void generation_remove_file(const char *path);
/* Discards the snapshot at this position. */
void generation_drop_snapshot(const struct generation_config *config, uint64_t index);
/* Removes all snapshots up to this position. At startup, all can be removed: each has been installed, or the leader
 * sends it again. */
void generation_remove_snapshots(const struct generation_config *config, uint64_t index);

#endif
