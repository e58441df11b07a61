/* Replaces a file or directory atomically and durably. */
#include "base/os/atomic_file.h"

#include "base/failpoint.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Renames without replacing, using link(2). A file system without hard links gets a non-atomic check instead.
 * FUSE drivers report that lack with many errors, including EIO. */
static int rename_to_new(const char *from, const char *to)
{
    if (link(from, to) == 0) {
        FAILPOINT(backupTwoNames);
        unlink(from);
        return 0;
    }
    struct stat st;
    if (errno == EEXIST || lstat(to, &st) == 0) {
        errno = EEXIST;
        return -1;
    }
    return errno == ENOENT ? rename(from, to) : -1;
}

int atomic_file_commit(int fd, const char *temporary, const char *path, enum atomic_file_mode mode)
{
    int (*move)(const char *, const char *) = mode == ATOMIC_FILE_NEW             ? rename_to_new
                                              : mode == ATOMIC_FILE_REPLACE_LARGE ? deferred_unlink_rename
                                                                                  : rename;
    if ((fd >= 0 && fsync(fd) != 0) || pinned_dir_lost(path) || move(temporary, path) != 0) {
        return -1;
    }
    FAILPOINT_IF(strstr(path, ".snap.db") != NULL, snapDBRenameBeforeDirSync);
    return dir_sync_of(path) == 0 || errno == EINVAL ? 0 : -1; /* some file systems cannot sync a directory */
}

int atomic_file_flush(int fd)
{
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return copy < 0 ? -1 : close(copy);
}

/* On SMB a lock is mandatory: only the descriptor that holds it can read the file (flock(2), "CIFS details"). On an
 * rclone mount without a cache, only another descriptor can, and only after the upload. */
int atomic_file_read_back(int fd, const char *temporary)
{
    char first;
    posix_fadvise(fd, 0, sysconf(_SC_PAGESIZE), POSIX_FADV_DONTNEED); /* a cached page would be readable anyway */
    if (pread(fd, &first, 1, 0) >= 0) {
        return fcntl(fd, F_DUPFD_CLOEXEC, 0);
    }
    return atomic_file_flush(fd) != 0 ? -1 : open(temporary, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
}
