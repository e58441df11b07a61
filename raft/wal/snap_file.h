/* The .snap files. Each holds a checkpoint's position and configuration, and the membership as v2 store JSON for etcd
 * 3.6 and older (wal.md ".snap file"). etcd 3.7 writes these files but never reads them. Any thread. */
#ifndef RAFT_WAL_SNAP_FILE_H
#define RAFT_WAL_SNAP_FILE_H

#include "raft/types.h"
#include "raft/wal/wal_fs.h"

/* Encode and decode a whole file. Decoding overwrites *conf, which the caller frees, and makes *data a view into
 * `file`. It returns 0, or ERR_CORRUPT_DATA with a static string in *reason (`reason` may be NULL). */
void snap_file_encode(struct buffer *out, struct raft_position at, const struct raft_conf_state *conf,
                      struct bytes data);
int snap_file_decode(struct bytes file, struct raft_position *at, struct raft_conf_state *conf, struct bytes *data,
                     const char **reason);

/* Atomically and durably writes DIR/%016x-%016x.snap (term, index). Returns 0, ERR_DISK_FULL or ERR_IO. */
int snap_file_write(const struct wal_fs *fs, const char *dir, struct raft_position at,
                    const struct raft_conf_state *conf, struct bytes data, char **reason);

/* Removes all but the newest max_files files (0 = keep all), and the leftovers of interrupted writes. */
int snap_file_purge(const struct wal_fs *fs, const char *dir, size_t max_files, char **reason);

/* A member for the v2 JSON. */
struct snap_file_member {
    uint64_t id;
    const char *const *peer_urls;
    size_t peer_url_count;
    const char *name;               /* NULL: attributes not known yet */
    const char *const *client_urls; /* no attributes node if there are none */
    size_t client_url_count;
    bool learner;
};

/* Builds the v2 store's JSON (wal.md). `members` must be sorted by ID. cluster_version is like "3.7.0", or NULL. */
void snap_file_v2_json(struct buffer *out, const struct snap_file_member *members, size_t member_count,
                       const uint64_t *removed_ids, size_t removed_count, const char *cluster_version);

#endif
