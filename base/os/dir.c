/* Directory operations that survive a crash. */
#include "base/os/dir.h"

#include "base/arena.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

int dir_sync(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    int rc = fsync(fd), failed = errno;
    close(fd);
    errno = failed;
    return rc;
}

int dir_sync_of(const char *file)
{
    char *directory = mem_strdup(file), *slash = strrchr(directory, '/');
    if (slash != NULL) {
        slash[slash == directory] = '\0';
    }
    int rc = dir_sync(slash == NULL ? "." : directory), failed = errno;
    free(directory);
    errno = failed;
    return rc;
}

int dir_make_parents(const char *path)
{
    char *above = mem_strdup(path);
    int rc = 0;
    for (char *slash = strchr(above, '/'); slash != NULL && rc == 0; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (slash != above) {
            rc = mkdir(above, 0700) == 0 ? dir_sync_of(above) : errno == EEXIST ? 0 : -1;
        }
        *slash = '/';
    }
    int failed = errno;
    free(above);
    errno = failed;
    return rc;
}

/* Returns true if this process is the host's root, for which file systems reserve blocks. uid 0 in a container may map
 * to any user. With nested user namespaces, only the innermost mapping is visible. */
static bool is_root(void)
{
    unsigned long me = geteuid(), inside, outside, count;
    FILE *map = fopen("/proc/self/uid_map", "re");
    if (map == NULL) {
        return me == 0;
    }
    bool root = false;
    while (fscanf(map, "%lu %lu %lu", &inside, &outside, &count) == 3) {
        root |= me >= inside && me - inside < count && outside + (me - inside) == 0;
    }
    fclose(map);
    return root;
}

uint64_t dir_free_bytes(int fd)
{
    struct statvfs fs;
    if (fstatvfs(fd, &fs) != 0 || fs.f_blocks == 0) {
        return UINT64_MAX;
    }
    return (uint64_t)(is_root() ? fs.f_bfree : fs.f_bavail) * fs.f_frsize;
}

bool dir_lacks(int fd, const char *path)
{
    struct stat named, own;
    if (stat(path, &named) != 0) {
        return errno == ENOENT || errno == ENOTDIR;
    }
    return fstat(fd, &own) == 0 && (named.st_dev != own.st_dev || named.st_ino != own.st_ino);
}

/* F_OFD_GETLK takes no lock, so it cannot disturb a member that is starting. */
bool dir_has_locked_file(const char *path)
{
    DIR *stream = opendir(path);
    bool locked = false;
    for (const struct dirent *entry; stream != NULL && !locked && (entry = readdir(stream)) != NULL;) {
        struct flock lock = {.l_type = F_WRLCK};
        const int fd = openat(dirfd(stream), entry->d_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd >= 0) {
            locked = fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
            close(fd);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    }
    return locked;
}
