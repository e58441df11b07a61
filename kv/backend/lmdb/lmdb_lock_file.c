/* Creates LMDB's lock file, on disk or in memory. */
#include "kv/backend/lmdb/lmdb_lock_file.h"

#include "base/arena.h"
#include "base/os/owner.h"
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MEMORY "/dev/shm"

/* Returns false on any failure. Without fallocate, the C library reserves the blocks by writing to them. */
static bool reserve(const char *open_as, size_t bytes)
{
    char *path = mem_printf("%s-lock", open_as);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)bytes);
    if (fd >= 0) {
        close(fd);
        (void)owner_copy(open_as, path); /* on failure, a later start reports the file and the remedy */
    }
    free(path);
    return error == 0;
}

/* A mount with nosymfollow or a security module can allow a link to be created, but not to be followed. */
static bool link_to(const char *target, const char *path)
{
    struct stat st;
    return symlink(target, path) == 0 && stat(path, &st) == 0;
}

static bool in_memory(struct lmdb_lock_file *lock, const char *backend, size_t bytes)
{
    char *directory = mem_strdup(MEMORY "/kedge.XXXXXX"), *real = realpath(backend, NULL);
    if (real == NULL || mkdtemp(directory) == NULL) {
        free(real);
        free(directory);
        return false;
    }
    lock->directory = directory;
    lock->open_as = mem_printf("%s/db", directory);
    bool made = link_to(real, lock->open_as) && reserve(lock->open_as, bytes);
    free(real);
    if (!made) {
        lmdb_lock_file_opened(lock);
    }
    return made;
}

void lmdb_lock_file_begin(struct lmdb_lock_file *lock, const char *backend, size_t bytes)
{
    *lock = (struct lmdb_lock_file){.open_as = NULL};
    if (!in_memory(lock, backend, bytes)) {
        (void)reserve(backend, bytes); /* on a full disk, the file may exist from an earlier run */
        lock->open_as = mem_strdup(backend);
    }
}

void lmdb_lock_file_opened(struct lmdb_lock_file *lock)
{
    if (lock->directory != NULL) {
        char *path = mem_printf("%s-lock", lock->open_as);
        unlink(path);
        unlink(lock->open_as);
        rmdir(lock->directory);
        free(path);
    }
    free(lock->directory);
    free(lock->open_as);
    *lock = (struct lmdb_lock_file){.open_as = NULL};
}
