/* Moves what was built in a buffer into an arena. Both functions free the buffer. */
#ifndef BASE_BUFFER_MOVE_H
#define BASE_BUFFER_MOVE_H

#include "base/arena.h"

static inline struct bytes buffer_move_bytes(struct buffer *b, struct arena *arena)
{
    struct bytes copy = arena_copy(arena, buffer_bytes(b));
    buffer_free(b);
    return copy;
}

static inline char *buffer_move_text(struct buffer *b, struct arena *arena)
{
    buffer_append(b, "", 1);
    return (char *)buffer_move_bytes(b, arena).data;
}

#endif
