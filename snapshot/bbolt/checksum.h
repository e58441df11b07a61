/* Verifies a snapshot's trailing SHA-256 on a separate thread while the caller reads the file, because hashing is
 * the slowest part of reading a large snapshot. Do not trust the data until snapshot_checksum_end has succeeded. */
#ifndef SNAPSHOT_BBOLT_CHECKSUM_H
#define SNAPSHOT_BBOLT_CHECKSUM_H

#include "snapshot/stream/source.h"

enum { SNAPSHOT_CHECKSUM_BYTES = 32, SNAPSHOT_CHECKSUM_TEXT = 640 };

struct snapshot_checksum;

/* Starts hashing all but the last 32 bytes of `source`, which must outlive the result. NULL if no thread can be started.
 * shared: the source allows concurrent reads (a file or memory), so the thread reads it too. Otherwise only the caller
 * reads it, and passes on what it has read with snapshot_checksum_offer. */
struct snapshot_checksum *snapshot_checksum_begin(struct snapshot_source *source, bool shared);
/* Takes bytes that the caller has read at `offset`, if they continue what is hashed so far. A caller that mostly reads
 * forward thus decrypts and decompresses the source only once. Waits while the thread is 8 MiB behind. */
void snapshot_checksum_offer(struct snapshot_checksum *c, uint64_t offset, struct bytes bytes);
/* Hashes the rest, waits for the result and frees `c`. Returns 0, or ERR_CORRUPT_DATA or ERR_IO with a message in
 * `reason`. */
int snapshot_checksum_end(struct snapshot_checksum *c, char reason[SNAPSHOT_CHECKSUM_TEXT]);
/* Cancels the verification and frees `c`. NULL is allowed. */
void snapshot_checksum_abandon(struct snapshot_checksum *c);

/* "expected sha256 [1 2 …], got [3 4 …]": etcd's words. */
void snapshot_checksum_text(const uint8_t stored[SNAPSHOT_CHECKSUM_BYTES], const uint8_t is[SNAPSHOT_CHECKSUM_BYTES],
                            char text[SNAPSHOT_CHECKSUM_TEXT]);

#endif
