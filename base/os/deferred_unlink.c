#include "base/os/deferred_unlink.h"

#include "base/bytes.h"
#include "base/mailbox.h"
#include "base/os/clock.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include "base/os/thread.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_BYTES ((off_t)4 << 20)
#define AMPLE_BYTES ((uint64_t)1 << 30)
#define MOST_WAITING 16    /* with this many files queued, further ones are freed at once */
#define OTHERS_NS 20000000 /* wait this long for the caller to close its own descriptor */

struct discarded {
    struct list node;
    int fd;
    char *path;
};

static struct mailbox box;
static atomic_uint waiting;
static bool started;

static bool has_time(int fd, off_t size)
{
    return size > CHUNK_BYTES && atomic_load(&waiting) < MOST_WAITING &&
           dir_free_bytes(fd) > AMPLE_BYTES + (uint64_t)size;
}

/* Returns true if no other descriptor or mapping has the file, since only then does the kernel grant a write lease. A
 * lease break would send a signal, so F_SETSIG selects SIGURG, which is ignored by default. */
static bool is_alone(int fd)
{
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

/* Truncates the file in steps. The directory is synced first, so that a crash cannot bring back a truncated file. */
static void cut_down(int fd, const char *path)
{
    struct stat info;
    clock_rest_ns(OTHERS_NS);
    if (dir_sync_of(path) != 0 || !is_alone(fd) || fstat(fd, &info) != 0) {
        return;
    }
    for (off_t size = info.st_size / CHUNK_BYTES * CHUNK_BYTES; has_time(fd, size); size -= CHUNK_BYTES) {
        uint64_t begun = clock_monotonic_ns();
        if (ftruncate(fd, size) != 0) {
            return;
        }
        clock_rest_ns(clock_monotonic_ns() - begun);
    }
}

static void *run(void *arg)
{
    struct list files, *node;
    list_init(&files);
    while (mailbox_wait(&box, &files)) {
        while ((node = list_pop_front(&files)) != NULL) {
            struct discarded *file = container_of(node, struct discarded, node);
            cut_down(file->fd, file->path);
            close(file->fd);
            free(file->path);
            free(file);
            atomic_fetch_sub(&waiting, 1);
        }
    }
    return arg;
}

/* The thread runs until the process exits. The kernel then frees any remaining files. */
static void start(void)
{
    mailbox_init(&box, NULL, NULL);
    started = thread_try_start(NULL, "discard", run, NULL) == 0;
}

void deferred_unlink_close(int fd, const char *path)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct stat info;
    bool later = fstat(fd, &info) == 0 && info.st_nlink == 0 && has_time(fd, info.st_size) &&
                 pthread_once(&once, start) == 0 && started;
    if (!later) {
        close(fd);
        return;
    }
    struct discarded *file = mem_alloc(sizeof *file);
    *file = (struct discarded){.fd = fd, .path = mem_strdup(path)};
    list_init(&file->node);
    atomic_fetch_add(&waiting, 1);
    mailbox_post(&box, &file->node);
}

/* Unlinks `path`, or renames `from` over it if `from` is not NULL. A large old file is freed gradually. */
static int take_name(const char *path, const char *from)
{
    if (pinned_dir_lost(path)) {
        return -1;
    }
    struct stat info;
    bool large = lstat(path, &info) == 0 && S_ISREG(info.st_mode) && info.st_size > CHUNK_BYTES;
    int fd = large ? open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW) : -1;
    int result = from == NULL ? unlink(path) : rename(from, path), failed = errno;
    if (fd >= 0) {
        deferred_unlink_close(fd, path);
    }
    errno = failed;
    return result;
}

int deferred_unlink(const char *path)
{
    return take_name(path, NULL);
}

int deferred_unlink_rename(const char *from, const char *to)
{
    return take_name(to, from);
}
