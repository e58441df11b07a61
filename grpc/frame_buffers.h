/* Memory for things that are large and hardly used: nghttp2 keeps a buffer of 16 KiB for the frames of each session, and
 * writes a few hundred bytes into it, since payload goes elsewhere (pump.h). From malloc that would be memory which
 * something else has used before, a handshake for instance, so all of it would be resident. A room costs the pages that are
 * touched, and none once it is free.
 *
 * One thread. */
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
