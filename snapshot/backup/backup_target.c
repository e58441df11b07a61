/* The listing of a backup target: file names and sizes, sorted by name. */
#include "snapshot/backup/backup_target.h"

#include "base/containers/array.h"
#include <stdlib.h>

struct backup_item *backup_listing_add(struct backup_listing *listing, const char *name, uint64_t size)
{
    ARRAY_MAKE_ROOM(listing->items, listing->count, listing->capacity, 16);
    listing->items[listing->count] = (struct backup_item){.name = mem_strdup(name), .size = size};
    return &listing->items[listing->count++];
}

bool backup_range_has(const struct backup_range *range, const char *name)
{
    return strncmp(name, range->prefix, strlen(range->prefix)) == 0 && strcmp(name, range->after) > 0;
}

static int compare(const void *a, const void *b)
{
    return strcmp(((const struct backup_item *)a)->name, ((const struct backup_item *)b)->name);
}

void backup_listing_sort(struct backup_listing *listing)
{
    if (listing->count > 0) {
        qsort(listing->items, listing->count, sizeof *listing->items, compare);
    }
}

const struct backup_item *backup_listing_find(const struct backup_listing *listing, const char *name)
{
    const struct backup_item wanted = {.name = (char *)(uintptr_t)name};
    return listing->count == 0 ? NULL
                               : bsearch(&wanted, listing->items, listing->count, sizeof *listing->items, compare);
}

void backup_listing_free(struct backup_listing *listing)
{
    for (size_t i = 0; i < listing->count; i++) {
        free(listing->items[i].name);
    }
    free(listing->items);
    *listing = (struct backup_listing){0};
}
