/* A generation is one instance of a member's database with its state machine. A received snapshot is converted to a
 * new LMDB file next to the one in use. The file is verified while it is built and again when it is opened. The last
 * step renames it over the old file. Startup repeats this for a snapshot that the WAL records as installed but whose
 * file was not yet renamed. */
#ifndef SERVER_STORAGE_GENERATION_H
#define SERVER_STORAGE_GENERATION_H

#include "kv/kv.h"
#include "kv/recovery/store_meta.h"
#include "raft/types.h"
#include <stdatomic.h>

struct generation_config {
    const char *snap_dir;             /* DIR/member/snap: images are here, as %016x.snap.db */
    struct backend_lmdb_config store; /* path: where the store in use is */
    struct kv_config kv;
    uint64_t member_id, cluster_id;
    bool keeps_snapshots; /* those that were taken over stay: server/migrate/etcd_readable.h */
};

struct generation {
    struct backend *backend;
    struct kv *kv;
};

/* The image's file for a position: heap text. */
char *generation_snapshot(const struct generation_config *config, uint64_t index);

/* Builds from the image at this position, under a name that a next start removes. Stops early when *give_up becomes
 * true (NULL = never). 0, or an error with a heap text in *reason; then nothing is left behind. Any thread. */
int generation_build(const struct generation_config *config, struct raft_position at, const atomic_bool *give_up,
                     struct generation *out, char **reason);
/* The store gets its name, durably; the image is removed. The one that had it before stays open where it is. */
int generation_place(const struct generation_config *config, struct generation *generation, uint64_t index);
/* The rows of a store in a file of their own without free space, checked and open, under a name that a next start
 * removes. As generation_build. */
int generation_copy(const struct generation_config *config, struct backend *from, const atomic_bool *give_up,
                    struct backend **out, char **reason);
/* It is not needed after all. NULL is allowed. */
void generation_drop_copy(const struct generation_config *config, struct backend *copy);
/* Closes both. */
void generation_close(struct generation *generation);

/* The image at this position is not needed. */
void generation_drop_snapshot(const struct generation_config *config, uint64_t index);
/* Removes all images up to this position. At a start that may be all: each is taken over, or the leader sends it again. */
void generation_remove_snapshots(const struct generation_config *config, uint64_t index);

#endif
