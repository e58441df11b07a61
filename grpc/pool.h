/* The allocator that nghttp2 uses. nghttp2 allocates about seven small blocks per call, for hundreds of calls at a time, which
 * overflows malloc's per-thread cache. The pool keeps a free list for each small size and leaves larger blocks to malloc. A session
 * and its frame buffer share one allocation from grpc/frame_buffers.h.
 *
 * Not thread-safe. A pool must outlive its sessions. */
#ifndef GRPC_POOL_H
#define GRPC_POOL_H

#include "grpc/frame_buffers.h"
#include <nghttp2/nghttp2.h>
#include <stdbool.h>

#define POOL_STEP 64 /* sizes are multiples of it, with the block's head */
#define POOL_SIZES 8
#define POOL_KEPT_BYTES ((size_t)4 << 20)

struct pool_block;

struct pool {
    struct pool_block *free[POOL_SIZES];
    size_t kept_bytes;
    struct frame_buffers rooms;
    void *room;            /* of the session that is being made */
    bool in_front, behind; /* what of it is taken */
    nghttp2_mem mem;
};

/* Around the making of each session. */
void pool_session_begin(struct pool *pool);
void pool_session_made(struct pool *pool);
/* What nghttp2_session_…_new3 takes; NULL under the address sanitizer, which then sees each block by itself. */
nghttp2_mem *pool_mem(struct pool *pool);
void pool_free(struct pool *pool);

#endif
