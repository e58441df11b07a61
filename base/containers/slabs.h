/* A slab allocator for the key index. malloc keeps the free memory between live objects, so a member would not shrink
 * after a compaction. Here each block holds objects of one size, and goes back to the kernel when its last object is
 * freed.
 *
 * Not thread-safe: the slabs pass from thread to thread with their owner. */
#ifndef BASE_CONTAINERS_SLABS_H
#define BASE_CONTAINERS_SLABS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SLABS_LARGEST 2048 /* larger objects come from malloc */
#define SLABS_STEP 8       /* sizes are multiples of this */

struct slabs_block;

struct slabs {
    struct slabs_block *open[SLABS_LARGEST / SLABS_STEP + 1]; /* blocks with free space, by object size */
    struct slabs_block **spare;                               /* unused blocks; the kernel has their memory */
    size_t spare_count, spare_capacity;
    uint8_t **regions;
    size_t region_count, region_capacity;
    size_t region_used; /* blocks taken from the last region */
    bool ending;        /* set by the owner before it frees everything; blocks are then kept until slabs_end */
    bool filling;       /* set by slabs_filling */
    size_t blocks;      /* number in use, of SLABS_BLOCK bytes each */
};

#define SLABS_BLOCK ((size_t)64 * 1024)

/* A zero-initialized struct slabs is valid. Objects are 8-byte aligned and uninitialized. Never returns NULL. */
void *slabs_alloc(struct slabs *slabs, size_t size);
void *slabs_resize(struct slabs *slabs, void *object, size_t size, size_t wanted); /* grows the object only */
void slabs_free(struct slabs *slabs, void *object, size_t size); /* size as allocated; NULL is allowed */
void slabs_end(struct slabs *slabs); /* frees all memory except objects above SLABS_LARGEST */
/* Uses huge pages while the index is loaded, which saves page faults. Afterwards the kernel must not merge partly freed
 * memory into huge pages again. */
void slabs_filling(struct slabs *slabs, bool filling);

#endif
