/* Replaces a file or directory atomically and durably. */
#include "base/os/atomic_file.h"

#include "base/failpoint.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* Renames without replacing, using link(2). A file system without hard links gets a non-atomic check instead. */
static int rename_to_new(const char *from, const char *to)
{
    if (link(from, to) == 0) {
        FAILPOINT(backupTwoNames);
        unlink(from);
        return 0;
    }
    if (errno != EPERM && errno != EOPNOTSUPP && errno != ENOSYS) {
        return -1;
    }
    if (access(to, F_OK) == 0) {
        errno = EEXIST;
        return -1;
    }
    return rename(from, to);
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
