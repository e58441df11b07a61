/* Images for tests: samples unpacked, stores exported, rows compared. */
#ifndef TESTS_SUPPORT_SNAPSHOT_SAMPLE_H
#define TESTS_SUPPORT_SNAPSHOT_SAMPLE_H

#include "snapshot/bbolt/reader.h"
#include "snapshot/status.h"

/* A gzip file's content. */
void sample_unpack(const char *path, struct buffer *out);
/* The tables as an image, in slices of `slice` bytes; with the checksum behind it if wanted. */
void sample_export(struct backend *backend, bool checksum, size_t slice, struct buffer *out);
/* The tables as a member sends them to another (snapshot/bbolt/outline.h). */
void sample_export_outlined(struct backend *backend, struct buffer *out);
/* Reads the image through: 0 or the error, and the reason in *reason (static). What was given out goes into *rows (NULL
 * = not wanted) as: name, newline / key length, value length, key, value. */
int sample_read(struct bytes snapshot, bool verify, struct buffer *rows, const char **reason);
int sample_status(struct bytes snapshot, struct snapshot_status *status, const char **reason);

#endif
