/* The list of keys that undelete works on, and what the server knows about them, read in pages. */
#include "base/containers/array.h"
#include "base/os/clock.h"
#include "cmd/kedgectl/undelete/undelete.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PROGRESS_NS UINT64_C(2000000000)

enum {
    PAGE_KEYS = 2000,     /* without values */
    PAGE_VALUES = 256,    /* the maximum; a page of large values has fewer */
    PAGE_BYTES = 4 << 20, /* the size that a page of values aims for */
};

void undelete_add(struct undelete_keys *keys, struct undelete_key key)
{
    ARRAY_MAKE_ROOM(keys->items, keys->count, keys->capacity, 16);
    keys->items[keys->count++] = key;
}

static int by_key(const void *a, const void *b)
{
    return bytes_compare(((const struct undelete_key *)a)->key, ((const struct undelete_key *)b)->key);
}

void undelete_sort(struct undelete_keys *keys)
{
    if (keys->count > 1) {
        qsort(keys->items, keys->count, sizeof *keys->items, by_key);
    }
}

const struct undelete_key *undelete_find(const struct undelete_keys *keys, struct bytes key)
{
    if (keys->count == 0) {
        return NULL;
    }
    const struct undelete_key wanted = {.key = key};
    return bsearch(&wanted, keys->items, keys->count, sizeof *keys->items, by_key);
}

size_t undelete_count(const struct undelete_keys *keys, enum undelete_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < keys->count; i++) {
        count += keys->items[i].state == state;
    }
    return count;
}

struct bytes undelete_successor(struct arena *arena, struct bytes key)
{
    uint8_t *next = arena_zalloc(arena, key.len + 1);
    memcpy(next, key.data, key.len);
    return bytes_of(next, key.len + 1);
}

void undelete_progress(struct undelete *u, const char *format, ...)
{
    uint64_t now_ns = clock_monotonic_ns();
    if (now_ns - u->progress_ns < PROGRESS_NS) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    u->progress_ns = now_ns;
}

/* --- gaps in the history ------------------------------------------------------------------------------------------ */

void undelete_add_gap(struct undelete *u, int64_t first, int64_t last)
{
    if (first > last) {
        return;
    }
    if (u->gap_first == 0 || first < u->gap_first) {
        u->gap_first = first;
    }
    if (last > u->gap_last) {
        u->gap_last = last;
    }
}

void undelete_warn_of_gaps(const struct undelete *u)
{
    if (u->gap_first == 0) {
        return;
    }
    fprintf(stderr,
            "Warning: the history has a gap between revisions %" PRId64 " and %" PRId64 ". If %s was created and "
            "deleted again there, this is the older version\n",
            u->gap_first - 1, u->gap_last + 1, u->range);
}

const char *undelete_searched(const struct undelete *u, int64_t first, int64_t last)
{
    return arena_printf(u->arena, "searched revisions %" PRId64 " to %" PRId64 "%s", first, last,
                        u->gap_first != 0 ? ", with gaps that the backups lack" : "");
}

/* --- reading from the server -------------------------------------------------------------------------------------- */

int undelete_fail_compacted(const struct undelete *u, int64_t revision)
{
    return cli_fail(CLI_ERROR,
                    "the server has compacted revision %" PRId64 ", so it no longer has the old values for %s. Restore "
                    "them from a backup: add --from with a snapshot file, a backup directory or an s3:// destination",
                    revision, u->range);
}

static struct bytes key_of(const Mvccpb__KeyValue *kv)
{
    return bytes_of(kv->key.data, kv->key.len);
}

/* Lowers the request's limit if the response exceeds --max-recv-bytes. */
static int get(struct undelete *u, struct arena *arena, Etcdserverpb__RangeRequest *request,
               Etcdserverpb__RangeResponse **out)
{
    const struct session_call what = {KV_RANGE, true, u->session.timeout_ms};
    for (;; request->limit /= 2) {
        enum grpc_code code;
        const char *error =
            session_unary_code(&u->session, u->session.client, arena, &what, &request->base,
                               &etcdserverpb__range_response__descriptor, (ProtobufCMessage **)out, &code);
        if (error == NULL) {
            return CLI_OK;
        }
        /* OutOfRange also means a future revision, so only etcd's text identifies a compaction. */
        if (strcmp(error, error_text(ERR_COMPACTED)) == 0) {
            return undelete_fail_compacted(u, request->revision);
        }
        if (request->limit <= 1 || !session_message_too_large(code, error)) {
            return cli_fail(CLI_ERROR, "%s", error);
        }
    }
}

int undelete_current_revision(struct undelete *u, int64_t *out)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    request.key = pb_binary(u->start);
    request.count_only = true;
    int status = get(u, u->arena, &request, &response);
    *out = status == CLI_OK ? response->header->revision : 0;
    return status;
}

int undelete_list(struct undelete *u)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = pb_binary(u->start);
    request.range_end = pb_binary(u->end);
    request.revision = u->revision;
    request.keys_only = true;
    request.limit = PAGE_KEYS;
    int status = CLI_OK;
    for (bool more = true; more;) {
        struct arena arena = {0};
        Etcdserverpb__RangeResponse *page;
        status = get(u, &arena, &request, &page);
        for (size_t i = 0; status == CLI_OK && i < page->n_kvs; i++) {
            undelete_add(&u->keys, (struct undelete_key){.key = arena_copy(u->arena, key_of(page->kvs[i])),
                                                         .created = page->kvs[i]->create_revision});
        }
        more = status == CLI_OK && page->more && page->n_kvs > 0;
        if (more) {
            request.key = pb_binary(undelete_successor(u->arena, key_of(page->kvs[page->n_kvs - 1])));
            undelete_progress(u, "Listed %zu keys", u->keys.count);
        }
        arena_free(&arena);
    }
    return status;
}

/* kv is NULL if the server does not have the key at that revision. */
typedef void key_visitor(struct undelete *u, struct undelete_key *key, const Mvccpb__KeyValue *kv);

/* Visits the missing keys from `next` up to `end` that the page covers. Returns the first one that it does not cover. */
static size_t visit_page(struct undelete *u, struct undelete_keys *keys, size_t next, size_t end,
                         const Etcdserverpb__RangeResponse *page, key_visitor *visit)
{
    for (size_t i = 0; next < end; next++) {
        struct undelete_key *key = &keys->items[next];
        while (i < page->n_kvs && bytes_compare(key_of(page->kvs[i]), key->key) < 0) {
            i++;
        }
        if (i == page->n_kvs && page->more) {
            break;
        }
        if (key->state == UNDELETE_MISSING) {
            visit(u, key, i < page->n_kvs && bytes_equal(key_of(page->kvs[i]), key->key) ? page->kvs[i] : NULL);
        }
    }
    return next;
}

static int64_t next_value_limit(const Etcdserverpb__RangeResponse *page)
{
    size_t each = protobuf_c_message_get_packed_size(&page->base) / (page->n_kvs + 1) + 1;
    size_t fit = PAGE_BYTES / each + 1;
    return fit < PAGE_VALUES ? (int64_t)fit : PAGE_VALUES;
}

/* Looks up each missing key: with its value at an old revision, or without it at revision 0 (now). Each page starts at a
 * missing key, so a few keys in a large range cost a few requests. */
static int look_up(struct undelete *u, struct undelete_keys *keys, int64_t revision, key_visitor *visit)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.revision = revision;
    request.keys_only = revision == 0;
    request.limit = request.keys_only ? PAGE_KEYS : 16;
    int status = CLI_OK;
    for (size_t next = 0; next < keys->count && status == CLI_OK;) {
        if (keys->items[next].state != UNDELETE_MISSING) {
            next++;
            continue;
        }
        struct arena arena = {0};
        Etcdserverpb__RangeResponse *page;
        size_t end = keys->count - next < (size_t)request.limit ? keys->count : next + (size_t)request.limit;
        request.key = pb_binary(keys->items[next].key);
        request.range_end =
            pb_binary(end - next == 1 ? (struct bytes){0} : undelete_successor(&arena, keys->items[end - 1].key));
        status = get(u, &arena, &request, &page);
        if (status == CLI_OK) {
            next = visit_page(u, keys, next, end, page, visit);
            request.limit = request.keys_only ? request.limit : next_value_limit(page);
            undelete_progress(u, "%s %zu of %zu keys", request.keys_only ? "Checked" : "Read", next, keys->count);
        }
        arena_free(&arena);
    }
    return status;
}

static void mark(struct undelete *u, struct undelete_key *key, const Mvccpb__KeyValue *kv)
{
    (void)u;
    if (kv != NULL) {
        key->state = kv->create_revision == key->created ? UNDELETE_UNTOUCHED : UNDELETE_EXISTS;
    }
}

int undelete_mark_existing(struct undelete *u, struct undelete_keys *keys)
{
    return look_up(u, keys, 0, mark);
}

static void load(struct undelete *u, struct undelete_key *key, const Mvccpb__KeyValue *kv)
{
    if (kv == NULL) { /* one transaction created and deleted it: there is nothing to undo */
        key->state = UNDELETE_UNTOUCHED;
        return;
    }
    key->value = arena_copy(u->arena, bytes_of(kv->value.data, kv->value.len));
    key->lease = kv->lease;
}

int undelete_load_values(struct undelete *u)
{
    return look_up(u, &u->keys, u->revision, load);
}
