/* Compresses snapshots in zstd's seekable format (specified in zstd's contrib directory). Each MiB is a separate
 * frame, and a table of the frames follows in a skippable frame. `zstd -d` decompresses the file. A random-access
 * reader such as snapshot/bbolt/reader.h needs no space for the decompressed whole.
 *
 * The table, little-endian: 5e 2a 4d 18, u32 length of the rest, {u32 compressed size, u32 decompressed size} for
 * each frame, u32 number of frames, u8 0, b1 ea 92 8f. */
#ifndef SNAPSHOT_STREAM_ZSTD_H
#define SNAPSHOT_STREAM_ZSTD_H

#include "snapshot/stream/source.h"

enum { ZSTD_CHUNK = 1 << 20, ZSTD_TABLE_MAX = 1 << 26 };

/* Estimates the compressed size as a percentage of the original, from a sample. */
unsigned zstd_percent(struct bytes content);

/* --- compression -------------------------------------------------------------------------------------------------- */
struct zstd_packer;
struct zstd_packer *zstd_packer_new(void);
void zstd_packer_free(struct zstd_packer *packer); /* NULL is allowed */
/* These functions append their output to `out`. */
void zstd_packer_add(struct zstd_packer *packer, struct bytes part, struct buffer *out);
void zstd_packer_end(struct zstd_packer *packer, struct buffer *out);

/* --- decompression: a source that wraps the compressed source, which must outlive it ------------------------------ */
struct zstd_unpacker;
/* Returns 0, ERR_CORRUPT_DATA if the table of frames is missing or invalid, or the source's error. After an error,
 * *reason is a static string. */
int zstd_unpacker_open(struct snapshot_source *packed, struct zstd_unpacker **out, const char **reason);
struct snapshot_source *zstd_unpacker_source(struct zstd_unpacker *unpacker);
void zstd_unpacker_free(struct zstd_unpacker *unpacker); /* NULL is allowed */
/* After a failed read: a constant text if a frame is corrupt, or NULL for an I/O error. */
const char *zstd_unpacker_corruption(const struct zstd_unpacker *unpacker);

#endif
