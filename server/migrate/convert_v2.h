/* Finds the v2 keys in a data directory of etcd. They are in the latest .snap file and in the WAL, not in the database. */
#ifndef SERVER_MIGRATE_CONVERT_V2_H
#define SERVER_MIGRATE_CONVERT_V2_H

#include "kv/cluster/v2_keys.h"

struct convert_v2 {
    struct v2_keys keys;
    uint64_t member_id; /* from the WAL */
    /* Why the .snap file could not be read, in the arena; NULL if it was. `keys` then has only those of the WAL. */
    const char *incomplete;
};

/* Changes nothing and takes no lock, so etcd may be running. Returns NULL, or why the WAL cannot be read. In both cases
 * the caller frees out->keys. */
const char *convert_v2_find(const char *snap_dir, const char *wal_dir, struct arena *arena, struct convert_v2 *out);

/* If there are v2 keys, saves them as JSON to SNAP_DIR/../v2-keys.INDEX.json and logs a warning. Returns NULL or the
 * error. */
const char *convert_v2_save(const char *snap_dir, const char *wal_dir, uint64_t index, struct arena *arena);

#endif
