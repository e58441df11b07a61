/* The random-access interface through which snapshots are read, backed by a file or by memory (tests, the
 * simulator). */
#ifndef SNAPSHOT_STREAM_SOURCE_H
#define SNAPSHOT_STREAM_SOURCE_H

#include "base/bytes.h"

struct snapshot_source {
    uint64_t size;
    const uint8_t *map; /* the whole content, if it is in memory; or NULL */
    /* Reads exactly len bytes at offset, which must be within the size. 0, or ERR_IO if the file was truncated or
     * the read failed (*error_number). */
    int (*read)(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number);
};

/* Does the source start with this text? 1, 0, or a read error. */
int snapshot_source_starts_with(struct snapshot_source *source, const char *text, int *error_number);

struct snapshot_memory {
    struct snapshot_source source; /* must be the first field */
    struct bytes bytes;
};
void snapshot_memory_init(struct snapshot_memory *memory, struct bytes bytes);

struct snapshot_file {
    struct snapshot_source source; /* must be the first field */
    int fd;
    struct lmdb_guard *guard; /* reports faults in the memory map */
};
/* 0 or a negative errno. */
int snapshot_file_open(struct snapshot_file *file, const char *path);
int snapshot_file_take(struct snapshot_file *file, int fd); /* the same for an open fd, which `file` then owns */
/* Memory-maps the file if possible, to avoid copies. If the file is then truncated or a read fails, the process
 * exits with a message that names the file. For the command-line tools, not for the server. */
void snapshot_file_map(struct snapshot_file *file, const char *path);
void snapshot_file_close(struct snapshot_file *file);

#endif
