/* A small cache of decoded blocks behind the snapshot source interface. */
#include "snapshot/stream/blocks.h"

#include "base/check.h"
#include "base/error.h"
#include <errno.h>

/* On a miss, the least recently used block is replaced. */
int snapshot_blocks_get(struct snapshot_blocks *b, uint64_t number, struct bytes *out, int *error_number)
{
    struct snapshot_block *chosen = &b->blocks[0];
    for (size_t i = 0; i < SNAPSHOT_BLOCKS; i++) {
        struct snapshot_block *block = &b->blocks[i];
        if (block->used > 0 && block->number == number) {
            chosen = block;
            break;
        }
        chosen = block->used < chosen->used ? block : chosen;
    }
    if (chosen->used == 0 || chosen->number != number) {
        chosen->used = 0;
        chosen->bytes.len = 0;
        int error = b->make(b, number, &chosen->bytes, error_number);
        if (error != 0) {
            return error;
        }
        chosen->number = number;
    }
    chosen->used = ++b->uses;
    *out = buffer_bytes(&chosen->bytes);
    return 0;
}

int snapshot_blocks_read(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number)
{
    struct snapshot_blocks *b = (struct snapshot_blocks *)source;
    CHECK(offset <= source->size && len <= source->size - offset);
    *error_number = EIO; /* for a block that is too short */
    while (len > 0) {
        struct bytes block;
        uint64_t begin, number = b->find(b, offset, &begin);
        if (snapshot_blocks_get(b, number, &block, error_number) != 0 || block.len <= offset - begin) {
            return ERR_IO;
        }
        struct bytes there = bytes_skip(block, (size_t)(offset - begin));
        size_t n = len < there.len ? len : there.len;
        memcpy(to, there.data, n);
        to += n;
        offset += n;
        len -= n;
    }
    return 0;
}

void snapshot_blocks_free(struct snapshot_blocks *b)
{
    for (size_t i = 0; i < SNAPSHOT_BLOCKS; i++) {
        buffer_free(&b->blocks[i].bytes);
    }
}
