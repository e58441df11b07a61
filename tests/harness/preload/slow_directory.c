/* Preloaded into a server: each call on $SLOW_DIRECTORY or a file in it takes 0.5 ms, as on a network file system. A listing
 * makes one call for every 100 names. */
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

enum { CALL_US = 500, NAMES_PER_CALL = 100 };

static void delay_path(const char *path)
{
    const char *directory = getenv("SLOW_DIRECTORY");
    if (directory != NULL && strncmp(path, directory, strlen(directory)) == 0) {
        usleep(CALL_US);
    }
}

static void delay_file(int fd)
{
    char link[64], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t n = readlink(link, path, sizeof path - 1);
    path[n < 0 ? 0 : n] = '\0';
    delay_path(path);
}

int open(const char *file, int oflag, ...)
{
    va_list more;
    va_start(more, oflag);
    const mode_t mode = (oflag & O_CREAT) != 0 || (oflag & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
    va_end(more);
    delay_path(file);
    return NEXT(open)(file, oflag, mode);
}

int fstatat(int fd, const char *file, struct stat *buf, int flag)
{
    delay_file(fd);
    return NEXT(fstatat)(fd, file, buf, flag);
}

ssize_t read(int fd, void *buf, size_t nbytes)
{
    delay_file(fd);
    return NEXT(read)(fd, buf, nbytes);
}

ssize_t write(int fd, const void *buf, size_t n)
{
    delay_file(fd);
    return NEXT(write)(fd, buf, n);
}

int unlink(const char *name)
{
    delay_path(name);
    return NEXT(unlink)(name);
}

struct dirent *readdir(DIR *dirp)
{
    static _Thread_local unsigned names;
    if (names++ % NAMES_PER_CALL == 0) {
        delay_file(dirfd(dirp));
    }
    return NEXT(readdir)(dirp);
}
