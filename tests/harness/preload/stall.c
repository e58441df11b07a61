/* Preloaded into a server: its disk hangs while the file $STALL_FILE is there, or is late by the milliseconds that the
 * file names. Whoever writes into the page cache goes on, as on a real disk; whoever wants it durable waits. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void wait_for_disk(void)
{
    const char *path = getenv("STALL_FILE");
    FILE *file;
    while (path != NULL && (file = fopen(path, "r")) != NULL) {
        unsigned late_ms = 0;
        int found = fscanf(file, "%u", &late_ms);
        fclose(file);
        usleep(found == 1 ? late_ms * 1000 : 5000);
        if (found == 1) {
            return;
        }
    }
}

int fdatasync(int fd)
{
    int (*next)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    wait_for_disk();
    return next(fd);
}

int fsync(int fd)
{
    int (*next)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
    wait_for_disk();
    return next(fd);
}
