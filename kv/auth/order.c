/* Pattern-defeating quicksort (pdqsort) with Go's constants, to order permissions exactly as etcd does. */
#include "kv/auth/order.h"

#include "base/bytes.h"

#define INSERTION_MOST 12 /* up to this length, insertion sort is used */
#define SHIFTED_LEAST 50  /* from this length on, Go just shifts a single misplaced element */

/* The slice [from, to) to sort. No element before it is greater than any in it. */
struct part {
    Authpb__Permission **items;
    size_t from, to;
};

static bool less(const struct part *p, size_t a, size_t b)
{
    const ProtobufCBinaryData *x = &p->items[a]->key, *y = &p->items[b]->key;
    return bytes_compare(bytes_of(x->data, x->len), bytes_of(y->data, y->len)) < 0;
}

static void swap(const struct part *p, size_t a, size_t b)
{
    Authpb__Permission *item = p->items[a];
    p->items[a] = p->items[b];
    p->items[b] = item;
}

static void insert_all(const struct part *p)
{
    for (size_t next = p->from + 1; next < p->to; next++) {
        for (size_t at = next; at > p->from && less(p, at, at - 1); at--) {
            swap(p, at, at - 1);
        }
    }
}

static bool is_sorted(const struct part *p)
{
    size_t at = p->from + 1;
    while (at < p->to && !less(p, at, at - 1)) {
        at++;
    }
    return at >= p->to;
}

/* --- fallbacks after bad pivots ----------------------------------------------------------------------------------- */

static void sink(const struct part *p, size_t root, size_t size)
{
    for (size_t child = 2 * root + 1; child < size; child = 2 * root + 1) {
        child += child + 1 < size && less(p, p->from + child, p->from + child + 1);
        if (!less(p, p->from + root, p->from + child)) {
            return;
        }
        swap(p, p->from + root, p->from + child);
        root = child;
    }
}

static void heap_sort(const struct part *p)
{
    size_t size = p->to - p->from;
    for (size_t root = (size - 1) / 2 + 1; root-- > 0;) {
        sink(p, root, size);
    }
    while (size-- > 0) {
        swap(p, p->from, p->from + size);
        sink(p, 0, size);
    }
}

/* Swaps the three middle elements with pseudo-random others. The choice depends only on the length. */
static void scatter(const struct part *p)
{
    size_t len = p->to - p->from, middle = p->from + len / 4 * 2;
    uint64_t random = len, mask = 1;
    while (mask <= len) {
        mask *= 2;
    }
    for (size_t at = middle - 1; at <= middle + 1; at++) {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        size_t other = (size_t)(random & (mask - 1));
        swap(p, at, p->from + (other >= len ? other - len : other));
    }
}

/* --- pivots -------------------------------------------------------------------------------------------------------- */

static bool put_in_order(const struct part *p, size_t *a, size_t *b)
{
    size_t first = *a;
    if (!less(p, *b, *a)) {
        return false;
    }
    *a = *b;
    *b = first;
    return true;
}

/* Picks the median of three elements as the pivot. *rising: the three were already in order. */
static size_t choose(const struct part *p, bool *rising)
{
    size_t quarter = (p->to - p->from) / 4;
    size_t a = p->from + quarter, b = a + quarter, c = b + quarter;
    bool moved = put_in_order(p, &a, &b);
    moved |= put_in_order(p, &b, &c);
    moved |= put_in_order(p, &a, &b);
    *rising = !moved;
    return b;
}

/* Partitions around the pivot, which is the first element. With `equal`, elements equal to it go to the left too.
 * Returns the last index of the left side, and the number of swaps in *moved. */
static size_t divide(const struct part *p, bool equal, size_t *moved)
{
    size_t left = p->from + 1, right = p->to - 1;
    for (*moved = 0;; ++*moved) {
        while (left <= right && (equal ? !less(p, p->from, left) : less(p, left, p->from))) {
            left++;
        }
        while (left <= right && (equal ? less(p, p->from, right) : !less(p, right, p->from))) {
            right--;
        }
        if (left > right) {
            return right;
        }
        swap(p, left++, right--);
    }
}

/* --- sorting ------------------------------------------------------------------------------------------------------ */

static void sort(struct part p, unsigned bad_pivots_left)
{
    bool balanced = true, parted = true, rising;
    while (p.to - p.from > INSERTION_MOST) {
        size_t len = p.to - p.from, moved;
        if (bad_pivots_left == 0) {
            heap_sort(&p);
            return;
        }
        if (!balanced) {
            scatter(&p);
            bad_pivots_left--;
        }
        size_t pivot = choose(&p, &rising);
        if (balanced && parted && rising && is_sorted(&p)) {
            return;
        }
        bool equal = p.from > 0 && !less(&p, p.from - 1, pivot); /* no element of this part is less than the pivot */
        swap(&p, p.from, pivot);
        size_t middle = divide(&p, equal, &moved);
        if (equal) {
            p.from = middle + 1;
            continue;
        }
        swap(&p, p.from, middle);
        parted = moved == 0;
        struct part left = {p.items, p.from, middle}, right = {p.items, middle + 1, p.to};
        bool left_is_less = middle - p.from < p.to - middle;
        balanced = (left_is_less ? middle - p.from : p.to - middle) >= len / 8;
        sort(left_is_less ? left : right, bad_pivots_left);
        p = left_is_less ? right : left;
    }
    insert_all(&p);
}

void auth_order(Authpb__Permission **permissions, size_t count)
{
    const struct part all = {permissions, 0, count};
    unsigned bits = 0;
    while (count >> bits != 0) {
        bits++;
    }
    if (count >= SHIFTED_LEAST) {
        insert_all(&all);
    } else {
        sort(all, bits);
    }
}
