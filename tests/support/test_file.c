#include "tests/support/test_file.h"
#include "base/check.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

struct buffer test_file_read(const char *path)
{
    enum { CHUNK_BYTES = 65536 };
    struct buffer all = {0};
    size_t n;
    FILE *file = fopen(path, "rb");
    CHECK(file != NULL, "%s: not there (tests run at the repository's top)", path);
    while ((n = fread(buffer_reserve(&all, CHUNK_BYTES), 1, CHUNK_BYTES, file)) > 0) {
        all.len += n;
    }
    fclose(file);
    return all;
}

size_t test_file_in_memory(const char *path, size_t from, size_t to)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), len = to - from, pages = (len + page - 1) / page, count = 0;
    uint8_t *in = mem_zalloc(pages);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    void *map = mmap(NULL, len, PROT_READ, MAP_SHARED, fd, (off_t)from);
    CHECK(map != MAP_FAILED && mincore(map, len, in) == 0, "%s", path);
    for (size_t i = 0; i < pages; i++) {
        count += in[i] & 1;
    }
    munmap(map, len);
    close(fd);
    free(in);
    return count * page;
}

bool test_file_cool(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    CHECK(fd >= 0, "%s", path);
    size_t size = (size_t)lseek(fd, 0, SEEK_END);
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
    return test_file_in_memory(path, 0, size) == 0;
}
