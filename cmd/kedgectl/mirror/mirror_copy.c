/* The initial copy of make-mirror. It also counts or deletes destination keys that the source does not have. */
#include "cmd/kedgectl/mirror/mirror.h"

#include "base/net/loop.h"
#include "cmd/common/ops.h"
#include <stdio.h>

#define PAGE_KEYS 1000
#define PAGE_BYTES ((size_t)4 << 20) /* target size of a page; a single value may exceed it */
#define PUTS_AT_ONCE 64

static const ProtobufCBinaryData zero = {.len = 1, .data = (uint8_t *)(uintptr_t) "\0"};

/* --- keys --------------------------------------------------------------------------------------------------------- */

ProtobufCBinaryData mirror_dest_key(const struct mirror *m, struct arena *arena, ProtobufCBinaryData key)
{
    size_t cut = strlen(m->prefix), put = strlen(m->other_prefix);
    if (key.len < cut || strcmp(m->prefix, m->other_prefix) == 0) {
        return key;
    }
    uint8_t *text = arena_alloc(arena, key.len - cut + put + 1);
    memcpy(text, m->other_prefix, put);
    memcpy(text + put, key.data + cut, key.len - cut);
    return (ProtobufCBinaryData){.data = text, .len = key.len - cut + put};
}

void mirror_range(struct arena *arena, const char *prefix, ProtobufCBinaryData *key, ProtobufCBinaryData *end)
{
    bool all = *prefix == '\0';
    *key = all ? zero : session_bytes(prefix);
    *end = all ? zero : ops_prefix_end(arena, *key);
}

const char *mirror_copy_error(const struct mirror *m, const char *error)
{
    return error == NULL ? NULL : arena_printf(&m->session->call->arena, "%s", error);
}

/* --- copying one page of keys ------------------------------------------------------------------------------------- */

struct page {
    struct mirror *mirror;
    struct arena arena;
    const Etcdserverpb__RangeResponse *keys;
    size_t sent, under_way, bytes_under_way;
    size_t *again, again_count; /* indexes of the puts to retry */
    const char *error;
};

struct put {
    struct page *page;
    size_t place;
};

static size_t weight(const Mvccpb__KeyValue *kv)
{
    return kv->key.len + kv->value.len;
}

static Etcdserverpb__PutRequest put_of(struct page *page, size_t place)
{
    const Mvccpb__KeyValue *kv = page->keys->kvs[place];
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = mirror_dest_key(page->mirror, &page->arena, kv->key);
    request.value = kv->value;
    return request;
}

static void on_put(struct client_call *call, enum grpc_code code, const char *text)
{
    struct put *put = client_call_state(call);
    struct page *page = put->page;
    page->under_way--;
    page->bytes_under_way -= weight(page->keys->kvs[put->place]);
    if (code == GRPC_OK) {
        page->mirror->copied++;
    } else if (code == GRPC_UNAVAILABLE) {
        page->again[page->again_count++] = put->place;
    } else if (page->error == NULL) {
        page->error = session_error(&page->mirror->session->call->arena, code, text, false);
    }
}

static void send_put(struct page *page)
{
    static const struct client_handler handler = {.on_end = on_put};
    struct put *put = arena_alloc(&page->arena, sizeof *put);
    *put = (struct put){page, page->sent++};
    Etcdserverpb__PutRequest request = put_of(page, put->place);
    struct client_call_options options = {.state = put};
    struct client_call *call = client_open(page->mirror->destination, KV_PUT, &handler, &options);
    page->under_way++;
    page->bytes_under_way += weight(page->keys->kvs[put->place]);
    client_send_message(call, &request.base);
    client_half_close(call);
}

static bool has_capacity(const struct page *page)
{
    return page->under_way == 0 || (page->under_way < PUTS_AT_ONCE && page->bytes_under_way < PAGE_BYTES);
}

static const char *put_page(struct page *page)
{
    struct mirror *m = page->mirror;
    page->again = arena_alloc(&page->arena, (page->keys->n_kvs + 1) * sizeof *page->again);
    while (page->under_way > 0 || (page->error == NULL && page->sent < page->keys->n_kvs)) {
        while (page->error == NULL && page->sent < page->keys->n_kvs && has_capacity(page)) {
            send_put(page);
        }
        loop_step(client_loop(m->destination), -1);
    }
    for (size_t i = 0; i < page->again_count && page->error == NULL; i++) {
        Etcdserverpb__PutRequest request = put_of(page, page->again[i]);
        ProtobufCMessage *response;
        page->error = mirror_ask(m, m->destination, &page->arena, KV_PUT, &request.base,
                                 &etcdserverpb__put_response__descriptor, &response);
        m->copied += page->error == NULL;
    }
    return page->error;
}

/* Returns the key limit for the next page, so that its size is about PAGE_BYTES. */
static int64_t next_limit(const Etcdserverpb__RangeResponse *keys)
{
    size_t bytes = 0;
    for (size_t i = 0; i < keys->n_kvs; i++) {
        bytes += weight(keys->kvs[i]);
    }
    size_t each = keys->n_kvs == 0 ? 0 : bytes / keys->n_kvs + 1;
    size_t fit = each == 0 ? PAGE_KEYS : PAGE_BYTES / each;
    return fit < 1 ? 1 : fit > PAGE_KEYS ? PAGE_KEYS : (int64_t)fit;
}

static const char *get_range(struct mirror *m, struct client *client, struct arena *arena,
                             const Etcdserverpb__RangeRequest *request, const Etcdserverpb__RangeResponse **response)
{
    return mirror_ask(m, client, arena, KV_RANGE, &request->base, &etcdserverpb__range_response__descriptor,
                      (ProtobufCMessage **)(uintptr_t)response);
}

/* Returns the smallest key after the page's last key. */
static ProtobufCBinaryData key_after(struct arena *arena, const Etcdserverpb__RangeResponse *keys)
{
    ProtobufCBinaryData last = keys->kvs[keys->n_kvs - 1]->key;
    uint8_t *next = arena_zalloc(arena, last.len + 1);
    memcpy(next, last.data, last.len);
    return (ProtobufCBinaryData){.data = next, .len = last.len + 1};
}

/* --- extra keys in the destination -------------------------------------------------------------------------------- */

/* The destination's key range from a page's first key to the next page's. */
struct stretch {
    ProtobufCBinaryData from, to;
};

static int compare(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    int order = memcmp(a.data, b.data, a.len < b.len ? a.len : b.len);
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* Deletes the keys in `there` that the page lacks. Both lists are sorted, and replacing the prefix keeps the order. */
static const char *delete_others(struct page *page, const Etcdserverpb__RangeResponse *there, size_t *place,
                                 struct arena *arena)
{
    struct mirror_txn txn = {.mirror = page->mirror, .arena = arena};
    const char *error = NULL;
    txn.ops = arena_alloc(arena, (there->n_kvs + 1) * sizeof(Etcdserverpb__RequestOp *));
    for (size_t i = 0; i < there->n_kvs && error == NULL; i++) {
        int order = 1;
        for (; *place < page->keys->n_kvs; (*place)++) {
            order = compare(mirror_dest_key(page->mirror, arena, page->keys->kvs[*place]->key), there->kvs[i]->key);
            if (order >= 0) {
                break;
            }
        }
        if (*place == page->keys->n_kvs || order != 0) {
            error = mirror_txn_delete(&txn, there->kvs[i]->key);
        }
    }
    return error != NULL ? error : mirror_txn_commit(&txn);
}

static const char *delete_stretch(struct page *page, const struct stretch *stretch)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct mirror *m = page->mirror;
    size_t place = 0;
    const char *error = NULL;
    request.key = stretch->from;
    request.range_end = stretch->to;
    request.keys_only = true;
    request.limit = PAGE_KEYS;
    for (bool more = true; more && error == NULL;) {
        const Etcdserverpb__RangeResponse *there;
        struct arena arena = {0};
        error = get_range(m, m->destination, &arena, &request, &there);
        error = error != NULL ? error : delete_others(page, there, &place, &arena);
        more = error == NULL && there->more;
        if (more) {
            request.key = key_after(&page->arena, there);
        }
        error = mirror_copy_error(m, error);
        arena_free(&arena);
    }
    return error;
}

/* All of the page's keys are in the destination now, so a higher count means extra keys. An empty source is probably a
 * mistake, so nothing is deleted then. */
static const char *check_stretch(struct page *page, const struct stretch *stretch, int64_t *others)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *there;
    struct mirror *m = page->mirror;
    request.key = stretch->from;
    request.range_end = stretch->to;
    request.count_only = true;
    const char *error = get_range(m, m->destination, &page->arena, &request, &there);
    if (error != NULL || there->count <= (int64_t)page->keys->n_kvs) {
        return error;
    }
    *others += there->count - (int64_t)page->keys->n_kvs;
    if (m->deletes && page->keys->n_kvs == 0) {
        return arena_printf(&page->arena,
                            "the source has no keys with the prefix \"%s\": check the source and the prefix. The "
                            "destination's %lld keys were not deleted",
                            m->prefix, (long long)there->count);
    }
    return m->deletes ? delete_stretch(page, stretch) : NULL;
}

static void print_extra_keys(const struct mirror *m, int64_t others)
{
    if (others > 0) {
        fprintf(stderr,
                m->deletes ? "Deleted in the destination: %lld keys that the source does not have\n"
                           : "The destination has %lld keys that the source does not have; --delete deletes them\n",
                (long long)others);
    }
}

/* Rejects --delete with nested prefixes in one cluster: source keys would count as extra keys and be deleted. */
static const char *check_apart(struct mirror *m, struct arena *arena)
{
    size_t ours = strlen(m->prefix), theirs = strlen(m->other_prefix);
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *here, *there;
    if (!m->deletes || ours == theirs || memcmp(m->prefix, m->other_prefix, ours < theirs ? ours : theirs) != 0) {
        return NULL;
    }
    request.key = zero;
    request.count_only = true;
    const char *error = get_range(m, m->session->client, arena, &request, &here);
    error = error != NULL ? error : get_range(m, m->destination, arena, &request, &there);
    return error != NULL || here->header->cluster_id != there->header->cluster_id
               ? error
               : "the source and the destination are the same cluster, and --delete would delete the keys to be copied";
}

/* --- all pages ---------------------------------------------------------------------------------------------------- */

static const char *copy_page(struct page *page, const Etcdserverpb__RangeRequest *request, int64_t *others)
{
    struct mirror *m = page->mirror;
    struct stretch stretch;
    const char *error = get_range(m, m->session->client, &page->arena, request, &page->keys);
    error = error != NULL ? error : put_page(page);
    if (error != NULL) {
        return error;
    }
    mirror_range(&page->arena, m->other_prefix, &stretch.from, &stretch.to);
    if (request->revision != 0) { /* not the first page */
        stretch.from = mirror_dest_key(m, &page->arena, request->key);
    }
    if (page->keys->more) {
        stretch.to = mirror_dest_key(m, &page->arena, key_after(&page->arena, page->keys));
    }
    return check_stretch(page, &stretch, others);
}

const char *mirror_copy(struct mirror *m)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct arena key_arena[2] = {{0}, {0}}; /* the next page's start key outlives the current page */
    const char *error = mirror_copy_error(m, check_apart(m, &key_arena[0]));
    int64_t others = 0;
    mirror_range(&m->session->call->arena, m->prefix, &request.key, &request.range_end);
    request.limit = 64;
    for (int turn = 0; request.limit > 0 && error == NULL; turn = !turn) {
        struct page page = {.mirror = m};
        error = copy_page(&page, &request, &others);
        if (error == NULL) {
            request.revision = request.revision != 0 ? request.revision : page.keys->header->revision;
            request.limit = page.keys->more ? next_limit(page.keys) : 0;
            arena_free(&key_arena[turn]);
            if (page.keys->more) {
                request.key = key_after(&key_arena[turn], page.keys);
            }
        }
        error = mirror_copy_error(m, error);
        arena_free(&page.arena);
    }
    arena_free(&key_arena[0]);
    arena_free(&key_arena[1]);
    if (error == NULL) {
        m->next_revision = request.revision + 1;
        print_extra_keys(m, others);
    }
    return error;
}
