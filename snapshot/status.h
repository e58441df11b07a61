/* The figures that `etcdutl snapshot status` prints (bbolt.md "snapshot status"), collected while a snapshot is
 * read. */
#ifndef SNAPSHOT_STATUS_H
#define SNAPSHOT_STATUS_H

#include "snapshot/bbolt/reader.h"

struct snapshot_status {
    uint32_t hash;    /* over all buckets */
    int64_t revision; /* of the last record in the key bucket; 0 = none */
    uint64_t keys;    /* keys that are not deleted */
    uint64_t size;    /* bytes of the pages in use: filled by snapshot_status_end */
    char version[32]; /* meta/storageVersion; "" = none */
};

struct snapshot_status_visitor {
    struct snapshot_visitor visitor; /* pass this to snapshot_reader_step */
    struct snapshot_status status;
    bool no_keys;       /* may be set after begin: skip counting keys (32 MB per million) */
    const char *reason; /* set with ERR_CORRUPT_DATA for a record that etcd cannot have written */

    /* private */
    enum { STATUS_OTHER, STATUS_KEY, STATUS_META } bucket;
    struct key_revisions *keys;
};

void snapshot_status_begin(struct snapshot_status_visitor *v);
/* Completes `status` after SNAPSHOT_DONE. bytes: the size of the pages in use. */
void snapshot_status_end(struct snapshot_status_visitor *v, uint64_t bytes);
void snapshot_status_free(struct snapshot_status_visitor *v);

#endif
