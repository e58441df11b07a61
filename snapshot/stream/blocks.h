/* A source whose data comes in blocks, each of which is decompressed, decrypted or downloaded as a whole. The last
 * few blocks are cached, because the bbolt reader mostly reads forward but returns to recent branch pages. */
#ifndef SNAPSHOT_STREAM_BLOCKS_H
#define SNAPSHOT_STREAM_BLOCKS_H

#include "snapshot/stream/source.h"

enum { SNAPSHOT_BLOCKS = 4 };

struct snapshot_blocks {
    struct snapshot_source source; /* must be the first field; its `read` is snapshot_blocks_read */

    /* Returns the number of the block that contains `offset`, and that block's start in *begin. */
    uint64_t (*find)(const struct snapshot_blocks *blocks, uint64_t offset, uint64_t *begin);
    /* Produces a block into `out`, which is empty. Returns 0, or an error with *error_number. */
    int (*make)(struct snapshot_blocks *blocks, uint64_t number, struct buffer *out, int *error_number);

    /* private */
    struct snapshot_block {
        struct buffer bytes;
        uint64_t number, used; /* used: the value of `uses` at its last use; 0 = empty */
    } blocks[SNAPSHOT_BLOCKS];
    uint64_t uses;
};

/* Gets a block, which is valid until the next call. Returns 0 or the error of `make`. */
int snapshot_blocks_get(struct snapshot_blocks *blocks, uint64_t number, struct bytes *out, int *error_number);
/* For source.read. */
int snapshot_blocks_read(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number);
void snapshot_blocks_free(struct snapshot_blocks *blocks);

#endif
