/* Saves memory on idle connections. nghttp2 keeps a 16 KiB frame buffer per session, but writes only a few hundred bytes into it,
 * because payloads bypass it (pump.h). Memory from malloc would usually be resident already. These buffers are mapped, so each costs
 * only the pages that are touched.
 *
 * Not thread-safe. */
#ifndef GRPC_FRAME_BUFFERS_H
#define GRPC_FRAME_BUFFERS_H

#include <stddef.h>

#define FRAME_BUFFER_BYTES ((size_t)20 * 1024)

struct frame_buffers {
    void **free, **regions; /* a region is what the system gives at once */
    size_t free_count, region_count;
};

/* Zero-initialised is empty and valid. A room has FRAME_BUFFER_BYTES, and begins with a page; never NULL. */
void *frame_buffers_take(struct frame_buffers *rooms);
void frame_buffers_give(struct frame_buffers *rooms, void *room);
void frame_buffers_free(struct frame_buffers *rooms);

#endif
