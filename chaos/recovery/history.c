#include "chaos/recovery/history.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "kv/kv.h"
#include "kv/mvcc/row.h"
#include <stdlib.h>

static void add_state(struct incarnation *i, struct state state)
{
    i->states = mem_realloc(i->states, (i->count + 1) * sizeof *i->states);
    i->states[i->count++] = state;
}

struct incarnation *history_begin(struct oracle *h, enum birth birth, struct incarnation *parent, size_t count)
{
    struct incarnation *i = mem_alloc(sizeof *i);
    *i = (struct incarnation){.number = h->newest != NULL ? h->newest->number + 1 : 1,
                              .birth = birth,
                              .parent = parent,
                              .inherited = count,
                              .older = h->newest};
    h->newest = i;
    if (parent == NULL) {
        add_state(i, (struct state){.revision = 1});
    }
    for (size_t k = 0; parent != NULL && k < count; k++) {
        add_state(i, parent->states[k]);
        i->states[k].index = birth == BIRTH_RESTORE ? 0 : i->states[k].index;
    }
    i->acknowledged = history_last(i)->revision;
    return i;
}

struct incarnation *history_fork(struct oracle *h, enum birth birth, struct incarnation *parent, uint64_t index)
{
    size_t count = parent->count;
    while (parent->states[count - 1].index > index) {
        count--;
    }
    struct incarnation *i = history_begin(h, birth, parent, count);
    i->applied = index;
    if (birth == BIRTH_COPY) {
        i->shares_lineage = true;
        parent->shares_lineage = true;
    }
    return i;
}

void history_free(struct oracle *h)
{
    while (h->newest != NULL) {
        struct incarnation *i = h->newest;
        h->newest = i->older;
        free(i->states);
        free(i);
    }
}

static size_t key_number(struct bytes key)
{
    CHECK(key.len == 1 && key.data[0] >= 'a' && key.data[0] < 'a' + HISTORY_KEYS);
    return (size_t)(key.data[0] - 'a');
}

static int64_t value_number(struct bytes value)
{
    CHECK(value.len == 8);
    return (int64_t)get_be64(value.data);
}

/* False if the request changes no key. */
static bool change(struct state *s, const Etcdserverpb__InternalRaftRequest *request)
{
    if (request->put != NULL) {
        size_t k = key_number(bytes_of(request->put->key.data, request->put->key.len));
        s->content.keys[k].value = value_number(bytes_of(request->put->value.data, request->put->value.len));
        s->content.keys[k].mod_revision = s->revision;
        if (s->content.keys[k].version++ == 0) {
            s->content.keys[k].create_revision = s->revision;
        }
        return true;
    }
    if (request->delete_range == NULL) {
        return false;
    }
    size_t k = key_number(bytes_of(request->delete_range->key.data, request->delete_range->key.len));
    bool existed = s->content.keys[k].version != 0;
    memset(&s->content.keys[k], 0, sizeof s->content.keys[k]);
    return existed;
}

void history_apply(struct incarnation *i, const struct raft_entry *entry, uint64_t now_ms)
{
    struct arena arena = {0};
    struct state next = {history_last(i)->revision + 1, history_last(i)->content, entry->index, now_ms, 0};
    CHECK(entry->index == i->applied + 1);
    i->applied = entry->index;
    if (entry->type != RAFT_ENTRY_CONF_CHANGE && shared_bytes(entry->data).len > 0) {
        const Etcdserverpb__InternalRaftRequest *request = (const void *)pb_unpack(
            &etcdserverpb__internal_raft_request__descriptor, shared_bytes(entry->data), &arena, NULL);
        CHECK(request != NULL);
        if (change(&next, request)) {
            next.sent_ms = strtoull(request->header->username, NULL, 10);
            add_state(i, next);
        }
    }
    arena_free(&arena);
}

void history_bump(struct incarnation *i, int64_t revision, uint64_t now_ms)
{
    add_state(i, (struct state){revision, history_last(i)->content, 0, now_ms, now_ms});
}

void history_note_lineage(struct incarnation *i, uint64_t lineage)
{
    if (lineage != 0 && !history_had_lineage(i, lineage)) {
        CHECK(i->lineage_count < HISTORY_LINEAGES, "the members start lineages without end");
        i->lineages[i->lineage_count++] = lineage;
    }
}

const struct state *history_at(const struct incarnation *i, int64_t revision)
{
    for (size_t k = i->count; k-- > 0;) {
        if (i->states[k].revision == revision) {
            return &i->states[k];
        }
    }
    return NULL;
}

bool history_has(const struct incarnation *i, const struct state *state)
{
    const struct state *own = history_at(i, state->revision);
    return own != NULL && memcmp(&own->content, &state->content, sizeof own->content) == 0;
}

bool history_had_lineage(const struct incarnation *i, uint64_t lineage)
{
    for (size_t k = 0; k < i->lineage_count; k++) {
        if (i->lineages[k] == lineage) {
            return true;
        }
    }
    return false;
}

static bool read_row(void *arg, struct bytes key, struct bytes value)
{
    struct content *content = arg;
    struct row_fields fields;
    CHECK(row_decode(value, &fields) == 0);
    if (fields.key.len == 0) {
        return true; /* the row that --bump-revision adds */
    }
    size_t k = key_number(fields.key);
    memset(&content->keys[k], 0, sizeof content->keys[k]);
    if (key.len != ROW_REVISION_MAX) {
        content->keys[k].value = value_number(fields.value);
        content->keys[k].create_revision = fields.create_revision;
        content->keys[k].mod_revision = fields.mod_revision;
        content->keys[k].version = fields.version;
    }
    return true;
}

struct content history_read_backend(struct backend *backend)
{
    struct content content = {0};
    struct backend_read *read;
    CHECK(backend_read_begin(backend, &read) == 0);
    CHECK(backend_scan(read, BACKEND_KEY, (struct bytes){0}, read_row, &content) == 0);
    backend_read_end(read);
    return content;
}
