/* Follows symbolic links to find what kind of destination a path names (see save_target.h). */
#include "cmd/kedgectl/snapshot/save_target.h"

#include "base/net/address.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MOST_LINKS = 40 }; /* the kernel's limit on symbolic links */

static const char *failed(struct arena *arena, const char *name)
{
    return arena_printf(arena, "could not open %s (%s)", name, address_error(errno));
}

/* Returns N if the directory entry is /proc/self/fd/N, otherwise -1. */
static int own_descriptor(const char *directory, const char *entry)
{
    char own[PATH_MAX], *end;
    long number = strtol(entry, &end, 10);
    bool is_number = *entry >= '0' && *entry <= '9' && *end == '\0' && number <= INT_MAX;
    return is_number && realpath("/proc/self/fd", own) != NULL && strcmp(directory, own) == 0 ? (int)number : -1;
}

/* Follows symbolic links and returns the final path. Sets *descriptor if that is one of this process's, else to -1. */
static const char *follow(struct arena *arena, const char *name, int *descriptor)
{
    const char *path = name;
    *descriptor = -1;
    for (int links = 0; links < MOST_LINKS; links++) {
        char directory[PATH_MAX], link[PATH_MAX];
        const char *slash = strrchr(path, '/'), *entry = slash == NULL ? path : slash + 1;
        const char *above = slash == NULL ? "." : arena_printf(arena, "%.*s", (int)(entry - path), path);
        if (realpath(above, directory) == NULL) {
            return path; /* opening the path will report the error */
        }
        *descriptor = own_descriptor(directory, entry);
        ssize_t len = *descriptor >= 0 ? -1 : readlink(path, link, sizeof link);
        if (len < 0 || (size_t)len >= sizeof link) {
            return path;
        }
        path =
            arena_printf(arena, "%s%s%.*s", link[0] == '/' ? "" : directory, link[0] == '/' ? "" : "/", (int)len, link);
    }
    return path;
}

static bool is_same(const struct stat *a, int descriptor)
{
    struct stat b;
    return fstat(descriptor, &b) == 0 && a->st_dev == b.st_dev && a->st_ino == b.st_ino;
}

static const char *take_descriptor(struct save_target *target, struct arena *arena, const char *name, int descriptor)
{
    struct stat is;
    const char *error = NULL;
    target->fd = fcntl(descriptor, F_DUPFD_CLOEXEC, 3);
    if (target->fd < 0 || fstat(target->fd, &is) != 0) {
        return failed(arena, name);
    }
    if (isatty(target->fd)) {
        error = "refusing to write a snapshot to a terminal: redirect standard output";
    } else if (!S_ISCHR(is.st_mode) && is_same(&is, STDERR_FILENO)) {
        error = "standard error goes to the same destination and would corrupt the snapshot: remove 2>&1";
    }
    if (error != NULL) {
        close(target->fd);
        target->fd = -1;
    }
    target->is_stdout = is_same(&is, STDOUT_FILENO);
    return error;
}

const char *save_target_find(struct save_target *target, struct arena *arena, const char *name)
{
    struct stat is;
    int descriptor;
    *target = (struct save_target){.fd = -1};
    if (strcmp(name, "-") == 0) {
        return take_descriptor(target, arena, "standard output", STDOUT_FILENO);
    }
    /* stat first, so that the kernel can refuse another user's link in a world-writable directory
     * (protected_symlinks). */
    bool there = stat(name, &is) == 0;
    if (!there && errno != ENOENT) {
        return failed(arena, name);
    }
    const char *path = follow(arena, name, &descriptor);
    if (descriptor >= 0) {
        return take_descriptor(target, arena, name, descriptor);
    }
    if (!there || S_ISREG(is.st_mode)) {
        target->file = path;
        return NULL;
    }
    if (S_ISDIR(is.st_mode)) {
        return arena_printf(arena, "%s is not a regular file", name);
    }
    int fd = open(name, O_WRONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0) {
        return failed(arena, name);
    }
    const char *error = take_descriptor(target, arena, name, fd);
    close(fd);
    return error;
}
