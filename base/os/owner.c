/* Hands files that root created to the owner of a data directory. */
#include "base/os/owner.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int give(int parent, const char *name, const struct stat *owner);

static int give_entries(int fd, const struct stat *owner)
{
    int own = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = own < 0 ? NULL : fdopendir(own);
    if (dir == NULL) {
        int error = errno;
        if (own >= 0) {
            close(own);
        }
        return error;
    }
    int error = 0;
    for (struct dirent *entry; error == 0 && (entry = readdir(dir)) != NULL;) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            error = give(fd, entry->d_name, owner);
        }
    }
    closedir(dir);
    return error;
}

/* Some file systems have no owners, and a root without CAP_CHOWN may not change them. The work still gets done there. */
static bool is_unsupported(int error)
{
    return error == EPERM || error == EINVAL || error == EOPNOTSUPP || error == ENOSYS;
}

/* 0 or an errno. A directory changes its owner last, so that the new owner cannot change it during the walk. O_PATH,
 * because closing an ordinary descriptor of LMDB's lock file would release this process's locks on it. */
static int give(int parent, const char *name, const struct stat *owner)
{
    int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? 0 : errno;
    }
    struct stat st;
    int error = fstat(fd, &st) == 0 ? 0 : errno;
    if (error == 0 && st.st_uid == 0 && (S_ISDIR(st.st_mode) || (S_ISREG(st.st_mode) && st.st_nlink == 1))) {
        error = S_ISDIR(st.st_mode) ? give_entries(fd, owner) : 0;
        if (error == 0 && fchownat(fd, "", owner->st_uid, owner->st_gid, AT_EMPTY_PATH) != 0) {
            error = is_unsupported(errno) ? 0 : errno;
        }
    }
    close(fd);
    return error;
}

int owner_copy(const char *model, const char *path)
{
    struct stat owner;
    if (geteuid() != 0 || stat(model, &owner) != 0 || owner.st_uid == 0) {
        return 0;
    }
    errno = give(AT_FDCWD, path, &owner);
    return errno == 0 ? 0 : -1;
}
