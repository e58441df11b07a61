/* Double-buffered direct writes (see direct_writer.h). */
#include "cmd/kedgectl/snapshot/direct_writer.h"

#include "base/check.h"
#include "base/os/memory.h"
#include "base/os/thread.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define CHUNK_BYTES ((size_t)WRITEBACK_BYTES)

struct direct_writer {
    int fd, flags; /* flags: the file's own, without O_DIRECT */
    uint8_t *memory, *filling;
    size_t filled;
    pthread_t thread;
    bool running;

    /* These belong to the thread while it runs. */
    uint8_t *writing;
    off_t offset;
    int error;
};

struct direct_writer *direct_writer_begin(int fd)
{
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) {
        return NULL;
    }
    struct direct_writer *w = mem_alloc(sizeof *w);
    uint8_t *memory = memory_map(2 * CHUNK_BYTES);
    *w = (struct direct_writer){
        .fd = fd, .flags = flags, .memory = memory, .filling = memory, .writing = memory + CHUNK_BYTES};
    return w;
}

static int write_cached(const struct direct_writer *w, struct bytes data)
{
    if (fcntl(w->fd, F_SETFL, w->flags) != 0 || lseek(w->fd, w->offset, SEEK_SET) < 0) {
        return errno;
    }
    return write_all(w->fd, data);
}

static void *write_chunk(void *arg)
{
    struct direct_writer *w = arg;
    w->error = write_all(w->fd, bytes_of(w->writing, CHUNK_BYTES));
    /* Some file systems accept the flag and refuse the write. A file size limit also shows as EINVAL. */
    if (w->error == EINVAL) {
        w->error = write_cached(w, bytes_of(w->writing, CHUNK_BYTES));
    }
    w->offset += (off_t)CHUNK_BYTES;
    return NULL;
}

static int wait_for_chunk(struct direct_writer *w)
{
    if (w->running) {
        CHECK(pthread_join(w->thread, NULL) == 0);
        w->running = false;
    }
    return w->error;
}

static void start_chunk(struct direct_writer *w)
{
    uint8_t *full = w->filling;
    w->filling = w->writing;
    w->filled = 0;
    w->writing = full;
    w->running = thread_try_start(&w->thread, "write", write_chunk, w) == 0;
    if (!w->running) {
        write_chunk(w);
    }
}

int direct_writer_write(struct direct_writer *w, struct bytes data)
{
    while (data.len > 0) {
        size_t len = data.len < CHUNK_BYTES - w->filled ? data.len : CHUNK_BYTES - w->filled;
        memcpy(w->filling + w->filled, data.data, len);
        w->filled += len;
        data = bytes_skip(data, len);
        if (w->filled == CHUNK_BYTES) {
            if (wait_for_chunk(w) != 0) {
                return w->error;
            }
            start_chunk(w);
        }
    }
    return 0;
}

int direct_writer_end(struct direct_writer *w)
{
    int error = wait_for_chunk(w);
    error = error != 0 ? error : write_cached(w, bytes_of(w->filling, w->filled));
    memory_unmap(w->memory, 2 * CHUNK_BYTES);
    free(w);
    return error;
}
