/* Reads a file from the disk, bypassing the page cache (O_DIRECT). If the file system refuses that, the range is
 * dropped from the page cache before it is read. The kernel keeps mapped or dirty pages, so those still come from
 * memory. */
#ifndef BASE_OS_DIRECT_FILE_H
#define BASE_OS_DIRECT_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { DIRECT_FILE_BLOCK = 4096 };

struct direct_file {
    int fd;      /* the caller closes it */
    bool direct; /* false once the file system has refused O_DIRECT */
};

/* 0, or -1 with errno. */
int direct_file_open(struct direct_file *file, const char *path);
/* data, len and offset are multiples of DIRECT_FILE_BLOCK. Returns the number of bytes read, which is less than len
 * only at the end of the file; or -1 with errno. */
ssize_t direct_file_read(struct direct_file *file, void *data, size_t len, uint64_t offset);

#endif
