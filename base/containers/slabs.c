/* Blocks are aligned to their size, so an object's address gives its block's header. Blocks come from large regions,
 * because one mapping per block would exceed the kernel's limit on mappings. */
#include "base/containers/slabs.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "base/os/memory.h"
#include "base/sanitizer.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define REGION_BLOCKS 512
#define REGION_BYTES ((REGION_BLOCKS + 1) * SLABS_BLOCK) /* one extra block leaves space for alignment */

/* Under AddressSanitizer every object comes from malloc, with its exact size. */
#define FROM_MALLOC(size) (ADDRESS_SANITIZER || (size) > SLABS_LARGEST)

struct slabs_object {
    struct slabs_object *next;
};

struct slabs_block {
    struct slabs_block *next, *before; /* in the list of blocks with free space */
    struct slabs_object *free;         /* freed objects */
    uint32_t used;                     /* number of live objects */
    uint32_t fresh;                    /* offset of the space that was never allocated */
};

/* --- regions ------------------------------------------------------------------------------------------------------ */

static uint8_t *region_map(bool huge)
{
    uint8_t *at = mmap(NULL, REGION_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    CHECK(at != MAP_FAILED, "out of memory");
    if (huge) {
        madvise(at, REGION_BYTES, MADV_HUGEPAGE);
    }
    return at;
}

/* Most indexes fit into the first region, which therefore has no huge pages. */
static void region_new(struct slabs *slabs)
{
    uint8_t *at = region_map(slabs->filling && slabs->region_count > 0);
    ARRAY_MAKE_ROOM(slabs->regions, slabs->region_count, slabs->region_capacity, 4);
    slabs->regions[slabs->region_count++] = at;
    slabs->region_used = 0;
}

static uint8_t *first_unused(const struct slabs *slabs)
{
    uintptr_t first =
        ((uintptr_t)slabs->regions[slabs->region_count - 1] + SLABS_BLOCK - 1) & ~(uintptr_t)(SLABS_BLOCK - 1);
    return (uint8_t *)(first + slabs->region_used * SLABS_BLOCK);
}

/* --- blocks ------------------------------------------------------------------------------------------------------- */

static struct slabs_block *block_new(struct slabs *slabs)
{
    slabs->blocks++;
    if (slabs->spare_count > 0) {
        return slabs->spare[--slabs->spare_count];
    }
    if (slabs->region_count == 0 || slabs->region_used == REGION_BLOCKS) {
        region_new(slabs);
    }
    void *block = first_unused(slabs);
    slabs->region_used++;
    return block;
}

static void block_give_back(struct slabs *slabs, struct slabs_block *block)
{
    ARRAY_MAKE_ROOM(slabs->spare, slabs->spare_count, slabs->spare_capacity, 64);
    slabs->spare[slabs->spare_count++] = block;
    slabs->blocks--;
    memory_give_back(block, SLABS_BLOCK);
}

/* --- the lists of blocks with free space -------------------------------------------------------------------------- */

static void open_add(struct slabs_block **open, struct slabs_block *block)
{
    block->before = NULL;
    block->next = *open;
    if (block->next != NULL) {
        block->next->before = block;
    }
    *open = block;
}

static void open_remove(struct slabs_block **open, struct slabs_block *block)
{
    if (block->next != NULL) {
        block->next->before = block->before;
    }
    *(block->before == NULL ? open : &block->before->next) = block->next;
}

static bool has_free_slot(const struct slabs_block *block, size_t size)
{
    return block->free != NULL || block->fresh + size <= SLABS_BLOCK;
}

/* --- objects ------------------------------------------------------------------------------------------------------ */

static size_t rounded(size_t size)
{
    return size == 0 ? SLABS_STEP : (size + SLABS_STEP - 1) & ~(size_t)(SLABS_STEP - 1);
}

void *slabs_alloc(struct slabs *slabs, size_t size)
{
    if (FROM_MALLOC(size)) {
        return mem_alloc(size);
    }
    size = rounded(size);
    struct slabs_block **open = &slabs->open[size / SLABS_STEP], *block = *open;
    if (block == NULL) {
        block = block_new(slabs);
        *block = (struct slabs_block){.fresh = sizeof *block};
        open_add(open, block);
    }
    struct slabs_object *object = block->free;
    if (object != NULL) {
        block->free = object->next;
    } else {
        object = (struct slabs_object *)((uint8_t *)block + block->fresh);
        block->fresh += (uint32_t)size;
    }
    block->used++;
    if (!has_free_slot(block, size)) {
        open_remove(open, block);
    }
    return object;
}

void slabs_free(struct slabs *slabs, void *object, size_t size)
{
    if (FROM_MALLOC(size) || object == NULL) {
        free(object);
        return;
    }
    size = rounded(size);
    if (slabs->ending) {
        return;
    }
    struct slabs_block **open = &slabs->open[size / SLABS_STEP];
    struct slabs_block *block = (struct slabs_block *)((uintptr_t)object & ~(uintptr_t)(SLABS_BLOCK - 1));
    bool had_free_slot = has_free_slot(block, size);
    CHECK(block->used > 0, "an object is given back twice");
    /* Release an empty block, unless it is the only one of its size with free space: it would soon be needed again. */
    if (--block->used == 0 && *open != NULL && !(*open == block && block->next == NULL)) {
        if (had_free_slot) {
            open_remove(open, block);
        }
        block_give_back(slabs, block);
        return;
    }
    *(struct slabs_object *)object = (struct slabs_object){.next = block->free};
    block->free = object;
    if (!had_free_slot) {
        open_add(open, block);
    }
}

void *slabs_resize(struct slabs *slabs, void *object, size_t size, size_t wanted)
{
    if (FROM_MALLOC(size)) {
        return mem_realloc(object, wanted);
    }
    void *larger = slabs_alloc(slabs, wanted);
    memcpy(larger, object, size);
    slabs_free(slabs, object, size);
    return larger;
}

void slabs_filling(struct slabs *slabs, bool filling)
{
    slabs->filling = filling;
    for (size_t i = 1; !filling && i < slabs->region_count; i++) {
        madvise(slabs->regions[i], REGION_BYTES, MADV_NOHUGEPAGE);
    }
    if (!filling && slabs->region_count > 1) {
        memory_give_back(first_unused(slabs), (REGION_BLOCKS - slabs->region_used) * SLABS_BLOCK);
    }
}

void slabs_end(struct slabs *slabs)
{
    for (size_t i = 0; i < slabs->region_count; i++) {
        munmap(slabs->regions[i], REGION_BYTES);
    }
    free(slabs->regions);
    free(slabs->spare);
    *slabs = (struct slabs){0};
}
