/* Arena allocator. Blocks are chained newest first, and an allocation advances `next` in the newest block. An
 * allocation that is too large for a block gets its own block, linked after the newest one so that the newest
 * block's free space is not wasted. */
#include "base/arena.h"
#include "base/check.h"
#include "base/sanitizer.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    ARENA_ALIGN = 16,
    ARENA_BLOCK_FIRST = 768, /* header included; small, because a stream can hold its arena for days */
    ARENA_BLOCK_MIN = 2048,  /* enough for a small request and its response; arena_reset keeps one such block */
    ARENA_BLOCK_MAX = 64 * 1024,
    /* Under AddressSanitizer a block is twice as long and every offset is doubled, which leaves a redzone after each
     * allocation. Sizes are counted as in other builds, so that limits based on arena.total behave the same. */
    SPREAD = ADDRESS_SANITIZER ? 2 : 1,
};

struct arena_block {
    struct arena_block *older;
    size_t size; /* of content, without redzones */
    uint8_t content[] __attribute__((aligned(ARENA_ALIGN)));
};

static struct arena_block *block_new(struct arena *a, size_t size)
{
    struct arena_block *block = mem_alloc(sizeof *block + size * SPREAD);
    block->older = NULL;
    block->size = size;
    a->total += sizeof *block + size;
    ASAN_POISON_MEMORY_REGION(block->content, size * SPREAD);
    return block;
}

static void block_free(struct arena *a, struct arena_block *block)
{
    a->total -= sizeof *block + block->size;
    free(block);
}

/* The address that the caller gets for `size` bytes at `at`. Under AddressSanitizer an empty allocation points to the end
 * of the block, because at its own offset it would point to the next allocation, which is accessible. */
static inline void *hand_out(struct arena_block *block, uint8_t *at, size_t size)
{
    if (ADDRESS_SANITIZER) {
        at = block->content + (size == 0 ? block->size : (size_t)(at - block->content)) * SPREAD;
        ASAN_UNPOISON_MEMORY_REGION(at, size);
    }
    return at;
}

static __attribute__((noinline)) void *alloc_slow(struct arena *a, size_t size, size_t aligned)
{
    size_t standard = a->blocks == NULL ? ARENA_BLOCK_FIRST : a->total < ARENA_BLOCK_MIN ? ARENA_BLOCK_MIN : a->total;
    if (standard > ARENA_BLOCK_MAX) {
        standard = ARENA_BLOCK_MAX;
    }
    standard -= sizeof(struct arena_block);

    if (a->blocks != NULL && aligned > standard / 2) {
        struct arena_block *own = block_new(a, aligned);
        own->older = a->blocks->older;
        a->blocks->older = own;
        return hand_out(own, own->content, size);
    }
    struct arena_block *block = block_new(a, aligned > standard ? aligned : standard);
    block->older = a->blocks;
    a->blocks = block;
    a->next = block->content + aligned;
    a->end = block->content + block->size;
    return hand_out(block, block->content, size);
}

void *arena_alloc(struct arena *a, size_t size)
{
    CHECK(size <= SIZE_MAX / 4);
    size_t aligned = (size + ARENA_ALIGN - 1) & ~(size_t)(ARENA_ALIGN - 1);
    if (__builtin_expect(aligned > (size_t)(a->end - a->next) || a->next == NULL, 0)) {
        return alloc_slow(a, size, aligned);
    }
    a->next += aligned;
    return hand_out(a->blocks, a->next - aligned, size);
}

void *arena_zalloc(struct arena *a, size_t size)
{
    void *p = arena_alloc(a, size);
    return memset(p, 0, size);
}

struct bytes arena_copy(struct arena *a, struct bytes content)
{
    uint8_t *p = arena_alloc(a, content.len);
    if (content.len > 0) {
        mem_prefault(p, content.len);
        memcpy(p, content.data, content.len);
    }
    return bytes_of(p, content.len);
}

struct bytes arena_prefix_end(struct arena *a, struct bytes prefix)
{
    struct buffer end = {0};
    buffer_prefix_end(&end, prefix);
    struct bytes copy = arena_copy(a, buffer_bytes(&end));
    buffer_free(&end);
    return copy;
}

char *arena_printf(struct arena *a, const char *format, ...)
{
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    char small[256];
    int n = vsnprintf(small, sizeof small, format, args);
    va_end(args);
    CHECK(n >= 0, "bad format: %s", format);
    char *text = arena_alloc(a, (size_t)n + 1);
    if ((size_t)n < sizeof small) {
        memcpy(text, small, (size_t)n + 1);
    } else {
        vsnprintf(text, (size_t)n + 1, format, again);
    }
    va_end(again);
    return text;
}

void arena_reset(struct arena *a)
{
    struct arena_block *kept = NULL;
    struct arena_block *older;
    for (struct arena_block *block = a->blocks; block != NULL; block = older) {
        older = block->older;
        if (kept == NULL && block->size <= ARENA_BLOCK_MIN - sizeof *block) {
            kept = block;
        } else {
            block_free(a, block);
        }
    }
    if (ADDRESS_SANITIZER && kept != NULL) { /* a new address, so that stale pointers stay invalid */
        struct arena_block *old = kept;
        kept = block_new(a, old->size);
        block_free(a, old);
    }
    a->blocks = kept;
    a->next = a->end = NULL;
    if (kept != NULL) {
        kept->older = NULL;
        a->next = kept->content;
        a->end = kept->content + kept->size;
    }
}

void arena_join(struct arena *to, struct arena *from)
{
    if (to->blocks == NULL) {
        *to = *from;
    } else if (from->blocks != NULL) {
        struct arena_block *last = from->blocks;
        while (last->older != NULL) {
            last = last->older;
        }
        last->older = to->blocks->older; /* after the newest block, which has the free space */
        to->blocks->older = from->blocks;
        to->total += from->total;
    }
    *from = (struct arena){0};
}

bool arena_free_some(struct arena *a, size_t blocks)
{
    for (; blocks > 0 && a->blocks != NULL; blocks--) {
        struct arena_block *block = a->blocks;
        a->blocks = block->older;
        block_free(a, block);
    }
    if (a->blocks == NULL) {
        *a = (struct arena){0};
    }
    return a->blocks != NULL;
}

void arena_free(struct arena *a)
{
    arena_free_some(a, SIZE_MAX);
}
