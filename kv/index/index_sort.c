/* Sorts all keys at startup. A comparison sort would spend most of its time on cache misses, so this is a radix sort
 * on the eight bytes after the keys' common prefix. Keys that are equal in those bytes are sorted in the same way by
 * the next ones. */
#include "base/os/memory.h"
#include "kv/index/index_impl.h"

#include <stdlib.h>

/* A group falls back to qsort if it is small, or at a recursion depth that only crafted keys reach. */
enum { GROUP_LEAST = 48, DEPTH_MOST = 64, FETCH_AHEAD = 12 };

struct sort_item {
    uint64_t head;
    struct index_key *key;
};

static bool keys_ascend(struct index_key *const *keys, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (bytes_compare(index_key_bytes(keys[i - 1]), index_key_bytes(keys[i])) > 0) {
            return false;
        }
    }
    return true;
}

static struct bytes key_ahead(const struct sort_item *items, size_t count, size_t i, size_t known)
{
    if (i + FETCH_AHEAD < count) {
        const struct index_key *ahead = items[i + FETCH_AHEAD].key;
        __builtin_prefetch(ahead);
        __builtin_prefetch(ahead->data + known);
    }
    return index_key_bytes(items[i].key);
}

/* The length of the keys' common prefix, which is at least `known`. */
static size_t shared_prefix(const struct sort_item *items, size_t count, size_t known)
{
    struct bytes first = index_key_bytes(items[0].key);
    size_t n = first.len;
    for (size_t i = 1; i < count && n > known; i++) {
        struct bytes key = key_ahead(items, count, i, known);
        n = n < key.len ? n : key.len;
        while (n > known && memcmp(first.data + known, key.data + known, n - known) != 0) {
            n--;
        }
    }
    return n;
}

static void read_heads(struct sort_item *items, size_t count, size_t skip)
{
    for (size_t i = 0; i < count; i++) {
        struct bytes key = key_ahead(items, count, i, skip);
        uint8_t head[8] = {0};
        size_t n = key.len - skip < 8 ? key.len - skip : 8;
        memcpy(head, key.data + skip, n);
        items[i].head = get_be64(head);
    }
}

/* A stable counting sort by one byte of the heads. Returns false, and does nothing, if that byte is the same in all. */
static bool sort_by_byte(const struct sort_item *from, struct sort_item *to, size_t count, unsigned shift)
{
    size_t places[256] = {0}, place = 0;
    for (size_t i = 0; i < count; i++) {
        places[from[i].head >> shift & 255]++;
    }
    if (places[from[0].head >> shift & 255] == count) {
        return false;
    }
    for (unsigned b = 0; b < 256; b++) {
        size_t n = places[b];
        places[b] = place;
        place += n;
    }
    for (size_t i = 0; i < count; i++) {
        to[places[from[i].head >> shift & 255]++] = from[i];
    }
    return true;
}

static void sort_by_heads(struct sort_item *items, struct sort_item *scratch, size_t count)
{
    struct sort_item *from = items, *to = scratch;
    for (unsigned shift = 0; shift < 64; shift += 8) {
        if (sort_by_byte(from, to, count, shift)) {
            struct sort_item *sorted = to;
            to = from;
            from = sorted;
        }
    }
    if (from != items) {
        memcpy(items, from, count * sizeof items[0]);
    }
}

static int compare_keys(const void *a, const void *b)
{
    const struct sort_item *x = a, *y = b;
    return bytes_compare(index_key_bytes(x->key), index_key_bytes(y->key));
}

/* `scratch` holds `count` items. All keys share at least `known` bytes. */
static void sort_group(struct sort_item *items, struct sort_item *scratch, size_t count, size_t known, unsigned depth)
{
    if (count < GROUP_LEAST || depth == DEPTH_MOST) {
        qsort(items, count, sizeof items[0], compare_keys);
        return;
    }
    size_t skip = shared_prefix(items, count, known);
    read_heads(items, count, skip);
    sort_by_heads(items, scratch, count);
    for (size_t i = 0, end; i < count; i = end) {
        for (end = i + 1; end < count && items[end].head == items[i].head; end++) {
        }
        if (end - i > 1) {
            sort_group(&items[i], &scratch[i], end - i, skip, depth + 1);
        }
    }
}

void index_sort(struct index_key **keys, size_t count)
{
    if (count < 2 || keys_ascend(keys, count)) {
        return;
    }
    size_t size = count * sizeof(struct sort_item);
    struct sort_item *items = memory_map(size), *scratch = memory_map(size);
    for (size_t i = 0; i < count; i++) {
        items[i].key = keys[i];
    }
    sort_group(items, scratch, count, 0, 0);
    for (size_t i = 0; i < count; i++) {
        keys[i] = items[i].key;
    }
    memory_unmap(items, size);
    memory_unmap(scratch, size);
}
