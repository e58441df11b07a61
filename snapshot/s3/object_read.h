/* Reads an object, either as a random-access source with a small block cache or by downloading it to a file. Thread:
 * that of the object store. */
#ifndef SNAPSHOT_S3_OBJECT_READ_H
#define SNAPSHOT_S3_OBJECT_READ_H

#include "snapshot/s3/object_store.h"
#include "snapshot/stream/blocks.h"

enum { OBJECT_BLOCK = 4 << 20 };

struct object_reader {
    struct snapshot_blocks blocks; /* first; its source reads the object */
    struct object_store *store;    /* outlives it; has the reason after an error */
    char *name;
};

/* 0, or object_store_send's errors. name: as object_request has it. */
int object_reader_open(struct object_reader *reader, struct object_store *store, const char *name);
void object_reader_close(struct object_reader *reader);

/* All of an object to a file that is empty, from its beginning. 0, ERR_DISK_FULL, or object_store_send's; *reason (constant, or
 * the store's) says why. */
int object_read_to_file(struct object_store *store, const char *name, int fd, const char **reason);

#endif
