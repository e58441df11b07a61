/* The sync of a large commit. LMDB writes all pages of a commit and then asks for one fdatasync, which holds up every other
 * sync on that disk, the log's too, for as long as it takes: a fifth of a second for a million rows. It has no place
 * between the two for anybody else, but it takes fdatasync from the process as any library does; and there the program's
 * own function of that name comes first. So the one below is LMDB's: on a thread that commits much it has the pages
 * written a window after another, and then goes on to the system's. */
#include "base/os/writeback.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <dlfcn.h>
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static _Thread_local bool is_large;

void lmdb_sync_is_large(bool large)
{
    is_large = large;
}

static int settle_windows(int fd)
{
    struct stat st;
    int error = fstat(fd, &st) == 0 ? 0 : errno;
    for (off_t at = 0; error == 0 && at < st.st_size; at += WRITEBACK_BYTES) {
        error = writeback_wait(fd, at, at + WRITEBACK_BYTES);
    }
    return error;
}

/* A program that was linked without libraries has nobody's function behind its own. */
static int ask_kernel(int fd)
{
    return (int)syscall(SYS_fdatasync, fd);
}

int sync_for_lmdb(int fd) __asm__("fdatasync");

int sync_for_lmdb(int fd)
{
    static int (*system_one)(int);
    int (*next)(int) = __atomic_load_n(&system_one, __ATOMIC_RELAXED);
    if (next == NULL) {
        *(void **)&next = dlsym(RTLD_NEXT, "fdatasync");
        next = next != NULL ? next : ask_kernel;
        __atomic_store_n(&system_one, next, __ATOMIC_RELAXED);
    }
    int error = is_large ? settle_windows(fd) : 0;
    if (error != 0) { /* it is told once, and not by the next one */
        errno = error;
        return -1;
    }
    return next(fd);
}
