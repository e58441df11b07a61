/* Reads an object, either as a random-access source with a small block cache or by downloading it to a file. Thread:
 * the one that uses the object_store. */
#ifndef SNAPSHOT_S3_OBJECT_READ_H
#define SNAPSHOT_S3_OBJECT_READ_H

#include "snapshot/s3/object_store.h"
#include "snapshot/stream/blocks.h"

enum { OBJECT_BLOCK = 4 << 20 };

struct object_reader {
    struct snapshot_blocks blocks; /* must be the first field; its source reads the object */
    struct object_store *store;    /* must outlive the reader; has the reason after an error */
    char *name;
};

/* Returns 0 or an error of object_store_send. `name` is as in object_request. */
int object_reader_open(struct object_reader *reader, struct object_store *store, const char *name);
void object_reader_close(struct object_reader *reader);

/* Downloads a whole object into an empty file. Returns 0, ERR_DISK_FULL or an error of object_store_send. *reason is
 * then a message that the caller must not free. */
int object_read_to_file(struct object_store *store, const char *name, int fd, const char **reason);

#endif
