/* The allocator that nghttp2 uses. nghttp2 allocates about seven small blocks per call, for hundreds of calls at a time, which
 * overflows malloc's per-thread cache. The pool keeps a free list for each small size and leaves larger blocks to malloc.
 *
 * Not thread-safe. A pool must outlive its sessions. */
#ifndef GRPC_POOL_H
#define GRPC_POOL_H

#include <nghttp2/nghttp2.h>

#define POOL_STEP 64 /* block sizes, header included, are multiples of this */
#define POOL_SIZES 8
#define POOL_KEPT_BYTES ((size_t)4 << 20)

struct pool_block;

struct pool {
    struct pool_block *free[POOL_SIZES];
    size_t kept_bytes;
    nghttp2_mem mem;
};

/* The allocator for nghttp2_session_server_new3. NULL under AddressSanitizer, which must see each block. */
nghttp2_mem *pool_mem(struct pool *pool);
void pool_free(struct pool *pool);

#endif
