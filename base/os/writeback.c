/* Paced writeback of large files. */
#include "base/os/writeback.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LONGEST_REST_NS ((uint64_t)1000000000)
#define WAL_IDLE_NS ((uint64_t)250000000) /* the WAL is in use for this long after a sync */

/* Direct writes need block-aligned addresses and offsets. Below FEW bytes, they are not worth the effort. */
enum { BLOCK = 4096, WINDOW = 1 << 20, FEW = 16 * BLOCK };

static atomic_uint_fast64_t wal_in_use_until_ns;

void writeback_note_wal_sync(void)
{
    atomic_store(&wal_in_use_until_ns, clock_monotonic_ns() + WAL_IDLE_NS);
}

/* Leaves the disk to the WAL after a write that took this long. A sync may have waited behind all of that write. */
static void rest(uint64_t ns)
{
    if (clock_monotonic_ns() - ns < atomic_load(&wal_in_use_until_ns)) {
        clock_rest_ns(ns < LONGEST_REST_NS ? ns : LONGEST_REST_NS);
    }
}

static int writeback_wait(int fd, off_t from, off_t end)
{
    const unsigned wait = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    if (sync_file_range(fd, from, end - from, wait) == 0) {
        return 0;
    }
    bool unknown = errno == EINVAL || errno == ESPIPE || errno == ENOSYS;
    return unknown && fdatasync(fd) == 0 ? 0 : errno;
}

int writeback_file(int fd, off_t from, off_t end)
{
    uint64_t begun = clock_monotonic_ns();
    int error = writeback_wait(fd, from, end);
    if (error == 0) {
        rest(clock_monotonic_ns() - begun);
    }
    return error;
}

int writeback_quickly(int fd, off_t before, off_t from, off_t end)
{
    sync_file_range(fd, from, end - from, SYNC_FILE_RANGE_WRITE);
    return before < from ? writeback_wait(fd, before, from) : 0;
}

/* Writes the whole blocks of the data with O_DIRECT, if the file system supports it. *done is the bytes written. */
static int write_direct(int fd, const uint8_t *data, size_t len, size_t *done)
{
    int flags = fcntl(fd, F_GETFL), error = 0;
    *done = 0;
    if (len < FEW || flags < 0 || fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) {
        return 0;
    }
    uint8_t *window = aligned_alloc(BLOCK, WINDOW);
    CHECK(window != NULL);
    for (size_t whole = len / BLOCK * BLOCK; *done < whole && error == 0;) {
        size_t n = whole - *done < WINDOW ? whole - *done : WINDOW;
        uint64_t begun = clock_monotonic_ns();
        const uint8_t *from = data + *done;
        if ((uintptr_t)from % BLOCK != 0) {
            memcpy(window, from, n);
            from = window;
        }
        error = write_all(fd, bytes_of(from, n));
        *done += error == 0 ? n : 0;
        rest(error == 0 ? clock_monotonic_ns() - begun : 0);
    }
    free(window);
    (void)fcntl(fd, F_SETFL, flags);
    return error == EINVAL && *done == 0 ? 0 : error;
}

int writeback_write(int fd, const void *data, size_t len)
{
    size_t done;
    int error = write_direct(fd, data, len, &done);
    error = error != 0 ? error : write_all(fd, bytes_of((const uint8_t *)data + done, len - done));
    return error != 0 || len - done < (size_t)WRITEBACK_BYTES ? error : writeback_file(fd, (off_t)done, (off_t)len);
}
