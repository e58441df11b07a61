/* Compares paths with the directories that were there when they were pinned. */
#include "base/os/pinned_dir.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/os/dir.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>

#define MAX_PINS 4

static struct pin {
    char *path;
    int fd; /* keeps a deleted directory's inode number from being reused */
} pins[MAX_PINS];
static size_t pin_count;
static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;

int pinned_dir_add(const char *path)
{
    const int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    pthread_rwlock_wrlock(&lock);
    CHECK(pin_count < MAX_PINS);
    pins[pin_count++] = (struct pin){mem_strdup(path), fd};
    pthread_rwlock_unlock(&lock);
    return 0;
}

static bool covers(const struct pin *pin, const char *path)
{
    const size_t len = strlen(pin->path);
    return strncmp(path, pin->path, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

bool pinned_dir_lost(const char *path)
{
    bool lost = false;
    pthread_rwlock_rdlock(&lock);
    for (size_t i = 0; i < pin_count && !lost; i++) {
        lost = covers(&pins[i], path) && dir_lacks(pins[i].fd, pins[i].path);
    }
    pthread_rwlock_unlock(&lock);
    if (lost) {
        errno = ENOENT;
    }
    return lost;
}

int pinned_dir_open(const char *path, int flags, mode_t mode)
{
    return pinned_dir_lost(path) ? -1 : open(path, flags, mode);
}
