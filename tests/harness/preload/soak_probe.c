/* Shares two files with the soak test (tests/interop/soak/probe.go).
 *
 * $SOAK_CLOCK holds the seconds by which the wall clock is ahead, so all processes jump at the same instant.
 * $SOAK_HEAP gets the bytes that the program has allocated and not freed. Unlike mallinfo2 and the resident size, that
 * figure leaves out the allocator's caches and fragments. The libraries' bytes are counted apart from the program's,
 * because OpenSSL's vary with every connection. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *block, size_t size);
void *__libc_memalign(size_t alignment, size_t size);
void __libc_free(void *block);

struct heap {
    _Atomic int64_t bytes;
    _Atomic int64_t lowest; /* since the test last raised it */
};

enum owner { PROGRAM, LIBRARIES, OWNERS };

/* Other libraries allocate and read the clock before the constructor has run. */
static struct heap early_heaps[OWNERS], *heaps = early_heaps;
static uintptr_t program_start, program_end;
static _Atomic int64_t no_shift, *ahead_s = &no_shift;
static int (*read_clock)(clockid_t clock, struct timespec *now);

static void *map(const char *path, size_t size)
{
    void *shared = MAP_FAILED;
    int fd = open(path, O_RDWR);
    if (fd >= 0) {
        shared = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        close(fd);
    }
    if (shared == MAP_FAILED) {
        abort();
    }
    return shared;
}

/* The first object is the program. */
static int find_program(struct dl_phdr_info *object, size_t size, void *unused)
{
    for (int i = 0; i < object->dlpi_phnum; i++) {
        if (object->dlpi_phdr[i].p_type == PT_LOAD && (object->dlpi_phdr[i].p_flags & PF_X) != 0) {
            program_start = object->dlpi_addr + object->dlpi_phdr[i].p_vaddr;
            program_end = program_start + object->dlpi_phdr[i].p_memsz;
        }
    }
    return 1;
}

__attribute__((constructor)) static void start(void)
{
    read_clock = dlsym(RTLD_NEXT, "clock_gettime");
    ahead_s = map(getenv("SOAK_CLOCK"), sizeof *ahead_s);
    if (getenv("SOAK_HEAP") != NULL) {
        dl_iterate_phdr(find_program, NULL);
        heaps = map(getenv("SOAK_HEAP"), sizeof early_heaps);
        heaps[PROGRAM].bytes = 0;
        heaps[LIBRARIES].bytes = early_heaps[LIBRARIES].bytes;
    }
}

/* --- the wall clock ----------------------------------------------------------------------------------------------- */

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = read_clock != NULL ? read_clock(clock, now) : (int)syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) {
        now->tv_sec += *ahead_s;
    }
    return result;
}

int gettimeofday(struct timeval *out, void *zone)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    *out = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *out)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (out != NULL) {
        *out = now.tv_sec;
    }
    return now.tv_sec;
}

/* --- the heap ----------------------------------------------------------------------------------------------------- */

static void count(enum owner owner, int64_t change)
{
    struct heap *heap = &heaps[owner];
    int64_t bytes = atomic_fetch_add(&heap->bytes, change) + change, lowest = heap->lowest;
    while (bytes < lowest && !atomic_compare_exchange_weak(&heap->lowest, &lowest, bytes)) {
    }
}

/* Each block has one more byte than was asked for. Its last byte names the owner. */
static size_t tagged(size_t size)
{
    return size == SIZE_MAX ? size : size + 1;
}

static void *counted(uint8_t *block, void *caller)
{
    if (block != NULL) {
        size_t size = malloc_usable_size(block);
        block[size - 1] = (uintptr_t)caller >= program_start && (uintptr_t)caller < program_end ? PROGRAM : LIBRARIES;
        count(block[size - 1], (int64_t)size);
    }
    return block;
}

static void discount(const uint8_t *block)
{
    if (block != NULL) {
        size_t size = malloc_usable_size((void *)block);
        count(block[size - 1] == PROGRAM ? PROGRAM : LIBRARIES, -(int64_t)size);
    }
}

void *malloc(size_t size)
{
    return counted(__libc_malloc(tagged(size)), __builtin_return_address(0));
}

void *calloc(size_t items, size_t size)
{
    size_t bytes;
    if (__builtin_mul_overflow(items, size, &bytes)) {
        bytes = SIZE_MAX;
    }
    return counted(__libc_calloc(1, tagged(bytes)), __builtin_return_address(0));
}

void *aligned_alloc(size_t alignment, size_t size)
{
    return counted(__libc_memalign(alignment, tagged(size)), __builtin_return_address(0));
}

void *memalign(size_t alignment, size_t size)
{
    return counted(__libc_memalign(alignment, tagged(size)), __builtin_return_address(0));
}

int posix_memalign(void **block, size_t alignment, size_t size)
{
    *block = counted(__libc_memalign(alignment, tagged(size)), __builtin_return_address(0));
    return *block == NULL ? ENOMEM : 0;
}

/* Counts the new block before it discounts the old one, so that `lowest` sees no dip. */
void *realloc(void *block, size_t size)
{
    void *moved = counted(__libc_malloc(tagged(size)), __builtin_return_address(0));
    if (moved != NULL && block != NULL) {
        size_t old_size = malloc_usable_size(block) - 1;
        memcpy(moved, block, old_size < size ? old_size : size);
        free(block);
    }
    return moved;
}

void free(void *block)
{
    discount(block);
    __libc_free(block);
}
