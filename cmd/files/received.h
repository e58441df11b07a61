/* A Raft snapshot that a stopped member had received from its leader, but not yet put in place of its database. */
#ifndef CMD_FILES_RECEIVED_H
#define CMD_FILES_RECEIVED_H

#include "base/arena.h"
#include "raft/types.h"

struct received {
    const char *path; /* of the snapshot that the WAL records, which a start would install; NULL if there is none */
    struct raft_position at;
    /* The newest snapshot, or NULL. Unless the WAL records it, nothing shows that it continues the member's history. */
    const char *newest;
    uint64_t newest_index;
};

/* Finds the snapshots beside the database `db` that are ahead of its `index`. Paths are in the arena. */
struct received received_find(struct arena *arena, const char *db, const char *wal_dir, uint64_t index);

/* Creates the database `path` from a snapshot in etcd's format. Returns NULL, or an error in the arena. */
const char *received_convert(struct arena *arena, const struct received *received, const char *path);

#endif
