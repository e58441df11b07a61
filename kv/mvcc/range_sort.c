/* Collects and sorts the keys of a sorted or filtered range read. */
#include "kv/mvcc/range_sort.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "kv/kv_impl.h"

#include <stdlib.h>

#define COMPARISONS_PER_BUDGET 8
#define GROUP_ITEMS 512                 /* this many neighboring records are cheap to read in any order */
#define COPIES_BYTES ((size_t)16 << 20) /* of all sorts together */

/* The layout of a value's rank, as big-endian bytes. It starts with the place of the first difference. */
enum { WINDOW_AT = 4, WINDOW_BYTES = 15, LENGTH_AT = WINDOW_AT + WINDOW_BYTES };

void range_items_add(struct range_items *list, const struct range_item *item)
{
    ARRAY_MAKE_ROOM(list->items, list->count, list->capacity, 64);
    list->items[list->count++] = *item;
}

void range_items_free(struct range_items *list)
{
    free(list->items);
    *list = (struct range_items){0};
}

/* --- ranks -------------------------------------------------------------------------------------------------------- */

static uint64_t directed(const struct range_sort *sort, uint64_t word)
{
    return sort->descending ? ~word : word;
}

void range_sort_rank_number(const struct range_sort *sort, struct range_item *item, int64_t number)
{
    item->rank = (struct range_rank){{directed(sort, (uint64_t)number ^ 1ULL << 63), item->position}};
}

static size_t common_length(struct bytes a, struct bytes b)
{
    enum { BLOCK = 16 };
    size_t n = 0, len = a.len < b.len ? a.len : b.len;
    while (n + BLOCK <= len && memcmp(a.data + n, b.data + n, BLOCK) == 0) {
        n += BLOCK;
    }
    while (n < len && a.data[n] == b.data[n]) {
        n++;
    }
    return n;
}

/* The more bytes a value shares with the reference, the closer to it the value sorts, from below or from above. A value
 * has less than 2 GiB, so the two sides cannot meet. */
static struct range_rank value_rank(const struct range_sort *sort, struct bytes value, uint32_t position)
{
    const struct bytes reference = buffer_bytes(&sort->reference);
    size_t common = common_length(value, reference), rest = value.len - common;
    bool above = rest > 0 && (common == reference.len || value.data[common] > reference.data[common]);
    bool whole = rest <= WINDOW_BYTES;
    struct range_rank rank;
    uint8_t bytes[sizeof rank] = {0};
    put_be32(bytes, above ? UINT32_MAX - (uint32_t)common : (uint32_t)common);
    if (rest > 0) {
        memcpy(bytes + WINDOW_AT, value.data + common, whole ? rest : WINDOW_BYTES);
    }
    bytes[LENGTH_AT] = whole ? (uint8_t)rest : UINT8_MAX; /* tells padding from zero bytes */
    for (size_t i = 0; i < sizeof rank / 8; i++) {
        rank.words[i] = directed(sort, get_be64(bytes + 8 * i));
    }
    if (whole) { /* only an equal value has the same rank so far, so the key order decides */
        rank.words[2] = rank.words[2] >> 32 << 32 | position;
    }
    return rank;
}

static int compare_ranks(const struct range_rank *a, const struct range_rank *b)
{
    for (size_t i = 0; i < sizeof *a / 8; i++) {
        if (a->words[i] != b->words[i]) {
            return a->words[i] < b->words[i] ? -1 : 1;
        }
    }
    return 0;
}

/* --- copies of values --------------------------------------------------------------------------------------------- */

static bool span_is_copied(const struct range_sort *sort)
{
    return sort->span.end <= sort->copied_end;
}

static void drop_copies(struct range_sort *sort)
{
    if (sort->copies != NULL) {
        *sort->kept_bytes -= sort->copies_capacity;
        free(sort->copies);
        sort->copies = NULL;
        sort->copies_len = sort->copies_capacity = sort->copied_end = 0;
    }
}

static void reserve_copies(struct range_sort *sort)
{
    size_t bytes = sort->span.tied_bytes;
    if (span_is_copied(sort)) {
        return;
    }
    drop_copies(sort);
    if (bytes > 0 && *sort->kept_bytes + bytes <= COPIES_BYTES) {
        sort->copies = mem_alloc(bytes);
        sort->copies_capacity = bytes;
        *sort->kept_bytes += bytes;
    }
}

static void copy_value(struct range_sort *sort, struct range_item *item, struct bytes value)
{
    CHECK(value.len <= sort->copies_capacity - sort->copies_len, "a value is longer than its record in the index");
    item->copy.at = (uint32_t)sort->copies_len;
    item->copy.len = (uint32_t)value.len;
    memcpy(sort->copies + sort->copies_len, value.data, value.len);
    sort->copies_len += value.len;
    if (sort->at == sort->span.end) {
        sort->copied_end = sort->span.end;
    }
}

/* --- spans -------------------------------------------------------------------------------------------------------- */

static void swap(struct range_item *a, struct range_item *b)
{
    const struct range_item held = *a;
    *a = *b;
    *b = held;
}

static void push_span(struct range_sort *sort, struct range_span span)
{
    size_t count = span.end - span.start;
    if (sort->grouping ? count <= GROUP_ITEMS || span.unranked : count < 2 || span.start >= sort->limit) {
        return;
    }
    ARRAY_MAKE_ROOM(sort->waiting, sort->waiting_count, sort->waiting_capacity, 16);
    sort->waiting[sort->waiting_count++] = span;
}

/* A random pivot or reference keeps data that is already in some order from taking quadratic time. */
static void begin_span(struct range_sort *sort, struct range_span span)
{
    struct range_item *chosen = &sort->items[span.start + random_below(&sort->random, span.end - span.start)];
    sort->span = span;
    sort->at = sort->less = span.start;
    sort->greater = span.end;
    if (span.unranked) {
        swap(chosen, &sort->items[span.start]);
        sort->grouping = false;
        reserve_copies(sort);
    } else {
        sort->pivot = chosen->rank;
        sort->equal_bytes = 0;
    }
}

static void partition_some(struct range_sort *sort)
{
    struct range_item *items = sort->items;
    for (unsigned i = 0; i < COMPARISONS_PER_BUDGET && sort->at < sort->greater; i++) {
        int order = compare_ranks(&items[sort->at].rank, &sort->pivot);
        if (order > 0) {
            swap(&items[sort->at], &items[--sort->greater]);
        } else if (order < 0) {
            swap(&items[sort->at++], &items[sort->less++]);
        } else {
            sort->equal_bytes += items[sort->at++].len;
        }
    }
    if (sort->at == sort->greater) {
        push_span(sort, (struct range_span){.start = sort->greater, .end = sort->span.end});
        push_span(sort, (struct range_span){sort->less, sort->greater, true, sort->equal_bytes}); /* only values tie */
        push_span(sort, (struct range_span){.start = sort->span.start, .end = sort->less});
        sort->span = (struct range_span){0};
    }
}

void range_sort_begin(struct range_sort *sort, struct range_items *list)
{
    sort->items = list->items;
    drop_copies(sort);
    push_span(sort, (struct range_span){.end = list->count, .unranked = sort->by_value});
    if (sort->by_value && list->count > GROUP_ITEMS) {
        sort->grouping = true;
        push_span(sort, (struct range_span){.end = list->count});
    }
}

enum range_sorted range_sort_step(struct range_sort *sort, size_t *budget)
{
    while (sort->span.end != 0 || sort->waiting_count > 0) {
        if (*budget == 0) {
            return RANGE_SORT_MORE;
        }
        if (sort->span.end == 0) {
            begin_span(sort, sort->waiting[--sort->waiting_count]);
        }
        if (!sort->span.unranked) {
            partition_some(sort);
            --*budget;
        } else if (span_is_copied(sort)) {
            const struct range_item *item = &sort->items[sort->at];
            budget_spend(budget, 1 + item->copy.len / KV_BUDGET_BYTES);
            range_sort_rank_value(sort, bytes_of(sort->copies + item->copy.at, item->copy.len));
        } else {
            return RANGE_SORT_VALUE;
        }
    }
    return RANGE_SORT_DONE;
}

void range_sort_rank_value(struct range_sort *sort, struct bytes value)
{
    if (sort->at == sort->span.start) {
        sort->reference.len = 0;
        buffer_append(&sort->reference, value.data, value.len);
    }
    struct range_item *item = &sort->items[sort->at++];
    item->rank = value_rank(sort, value, item->position);
    if (sort->copies != NULL && !span_is_copied(sort)) {
        copy_value(sort, item, value);
    }
    if (sort->at == sort->span.end) {
        begin_span(sort, (struct range_span){.start = sort->span.start, .end = sort->span.end});
    }
}

void range_sort_free(struct range_sort *sort)
{
    drop_copies(sort);
    free(sort->waiting);
    buffer_free(&sort->reference);
    *sort = (struct range_sort){0};
}
