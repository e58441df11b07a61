/* A WAL excerpt: consecutive entries as a standalone segment in memory. etcd's tools can read it, from the position
 * that it follows, once it is saved in a directory under the name of a first segment (wal.md "Segments"). Any
 * thread. */
#ifndef RAFT_WAL_WAL_EXCERPT_H
#define RAFT_WAL_WAL_EXCERPT_H

#include "raft/wal/wal.h"

enum { WAL_EXCERPT_SPARE = 64 << 10 };

/* Zeroed is empty. */
struct wal_excerpt {
    struct bytes segment;        /* at a multiple of WAL_FS_BLOCK; WAL_EXCERPT_SPARE bytes behind it are the caller's */
    struct raft_position before; /* what it follows; term 0 = this log does not have that entry */
    struct raft_position last;

    uint8_t *room; /* private; the next excerpt uses it again */
    size_t room_bytes;
};
void wal_excerpt_free(struct wal_excerpt *x); /* leaves it valid */

/* Entries from `from` on, up to `to` or to where about max_bytes are full, to where a segment of the log ends or where
 * replaced entries stand: at least one. They must be committed, and durable in this log, whose bytes are taken as they are
 * once their checksums were compared. Errors are as for wal_read. */
int wal_excerpt_take(struct wal_excerpt *x, struct wal *w, struct wal_metadata metadata, uint64_t from, uint64_t to,
                     size_t max_bytes, char **reason);

/* Hands the entries of a segment on, ascending without a gap; the callee takes a reference if it keeps data. Stops with
 * what `entry` returns if that isn't 0. ERR_CORRUPT_DATA, and a heap text in *reason: "offset N: what is wrong". */
int wal_excerpt_read(struct bytes segment, struct wal_metadata *metadata,
                     int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason);

#endif
