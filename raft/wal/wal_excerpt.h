/* A WAL excerpt: consecutive entries as a standalone segment in memory. If it is saved under the name of a first
 * segment (wal.md "Segments"), etcd's tools can read it, starting at the position `before`. Any thread. */
#ifndef RAFT_WAL_WAL_EXCERPT_H
#define RAFT_WAL_WAL_EXCERPT_H

#include "raft/wal/wal.h"

enum { WAL_EXCERPT_SPARE = 64 << 10 };

/* A zeroed struct is empty. */
struct wal_excerpt {
    struct bytes segment;        /* aligned to WAL_FS_BLOCK; the caller may use WAL_EXCERPT_SPARE bytes after it */
    struct raft_position before; /* the entry before the first; term 0 = the WAL does not have it */
    struct raft_position last;

    uint8_t *buffer; /* private buffer, reused for the next excerpt */
    size_t buffer_capacity;
};
void wal_excerpt_free(struct wal_excerpt *x); /* leaves it empty and valid */

/* Takes at least one entry, from `from` on. It stops at `to`, after about max_bytes, at the end of a WAL segment, or
 * before replaced entries. The entries must be committed, and durable in this WAL. Their frames are verified and then
 * used unchanged. Errors are as for wal_read. */
int wal_excerpt_take(struct wal_excerpt *x, struct wal *w, struct wal_metadata metadata, uint64_t from, uint64_t to,
                     size_t max_bytes, char **reason);

/* Calls `entry` for each entry of an excerpt, in order. The callback must take a reference to keep the data. A nonzero
 * result stops the scan and is returned. With ERR_CORRUPT_DATA, the caller frees *reason ("offset N: what is
 * wrong"). */
int wal_excerpt_read(struct bytes segment, struct wal_metadata *metadata,
                     int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason);

#endif
