/* An arena: memory that is freed all at once. Each call has one, so a decoded request and its response live exactly
 * as long as the call. Not thread-safe; an arena moves between threads with its call. */
#ifndef BASE_ARENA_H
#define BASE_ARENA_H

#include "base/bytes.h"

struct arena_block;

struct arena {
    struct arena_block *blocks; /* newest first */
    uint8_t *next, *end;        /* free space in the newest block */
    size_t total;               /* bytes allocated from the heap, for memory limits */
};

/* A zero-initialized arena is empty and valid. */
void *arena_alloc(struct arena *a, size_t size);  /* 16-byte aligned, uninitialized, never NULL */
void *arena_zalloc(struct arena *a, size_t size); /* like arena_alloc, but zeroed */
struct bytes arena_copy(struct arena *a, struct bytes content);
struct bytes arena_prefix_end(struct arena *a, struct bytes prefix); /* see buffer_prefix_end */
char *arena_printf(struct arena *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
void arena_reset(struct arena *a); /* frees all but one block of the smallest size, which is reused */
void arena_free(struct arena *a);  /* frees everything; the arena is empty and valid afterwards */
/* Moves all blocks of `from` to `to`, and leaves `from` empty. */
void arena_join(struct arena *to, struct arena *from);
/* Frees a large arena incrementally, at most `blocks` blocks (of up to 64 KiB) per call. Do not allocate from the arena
 * between calls. Returns true if blocks remain. */
bool arena_free_some(struct arena *a, size_t blocks);

#endif
