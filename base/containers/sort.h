/* A stable merge sort that can pause between any two elements, so that a large sort does not block the event loop.
 * No element is ever lost: sort_end returns all of them, even if the sort is unfinished. */
#ifndef BASE_CONTAINERS_SORT_H
#define BASE_CONTAINERS_SORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sort {
    uint8_t *from, *to; /* source and destination of this pass; equally long */
    size_t size, count;
    size_t width;            /* runs of this length are in order */
    size_t left, right, out; /* next index in the left run, in the right run, and in the output */
    size_t left_end, right_end;
    bool done;
    int (*compare)(const void *a, const void *b); /* < 0, 0, > 0 */
};

/* Takes over `items`, a heap array of `count` elements of `size` bytes. sort_end may return a different array. */
void sort_begin(struct sort *sort, void *items, size_t count, size_t size, int (*compare)(const void *, const void *));
/* Returns true once the array is sorted. Subtracts the number of elements moved from *budget. */
bool sort_step(struct sort *sort, size_t *budget);
void *sort_end(struct sort *sort);

#endif
