/* Arrays on the heap that grow by doubling. The owner keeps the pointer, the count and the capacity, all zero at first. */
#ifndef BASE_CONTAINERS_ARRAY_H
#define BASE_CONTAINERS_ARRAY_H

#include "base/bytes.h"

/* Makes room for one more item, which may move the items. `first` is the capacity of the first allocation. The arguments
 * are evaluated more than once. */
#define ARRAY_MAKE_ROOM(items, count, capacity, first)                                                                 \
    do {                                                                                                               \
        if ((count) == (capacity)) {                                                                                   \
            (capacity) = (capacity) == 0 ? (first) : 2 * (capacity);                                                   \
            (items) = mem_realloc(items, (capacity) * sizeof *(items));                                                \
        }                                                                                                              \
    } while (0)

#endif
