/* A source whose data comes in blocks, each of which is decompressed, decrypted or downloaded as a whole. The last
 * few blocks are cached, because the bbolt reader mostly reads forward but returns to recent branch pages. */
#ifndef SNAPSHOT_STREAM_BLOCKS_H
#define SNAPSHOT_STREAM_BLOCKS_H

#include "snapshot/stream/source.h"

enum { SNAPSHOT_BLOCKS = 4 };

struct snapshot_blocks {
    struct snapshot_source source; /* first; snapshot_blocks_read reads it */

    /* Which block a byte is in, and where that one begins. */
    uint64_t (*find)(const struct snapshot_blocks *blocks, uint64_t offset, uint64_t *begin);
    /* Makes one; out is empty. 0, or an error and *error_number. */
    int (*make)(struct snapshot_blocks *blocks, uint64_t number, struct buffer *out, int *error_number);

    /* private */
    struct snapshot_block {
        struct buffer bytes;
        uint64_t number, used; /* used: when; 0 = it is empty */
    } blocks[SNAPSHOT_BLOCKS];
    uint64_t uses;
};

/* One of them: 0, or the error of `make`. Valid until the next call. */
int snapshot_blocks_get(struct snapshot_blocks *blocks, uint64_t number, struct bytes *out, int *error_number);
/* For source.read. */
int snapshot_blocks_read(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number);
void snapshot_blocks_free(struct snapshot_blocks *blocks);

#endif
