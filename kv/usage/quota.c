/* Parses prefix quotas and checks requests against them. */
#include "kv/usage/quota.h"

#include "kv/kv_impl.h"
#include "kv/mvcc/op.h"

/* --- the value ---------------------------------------------------------------------------------------------------- */

static bool take_word(struct bytes *text, const char *word)
{
    if (!bytes_has_prefix(*text, bytes_str(word))) {
        return false;
    }
    *text = bytes_of(text->data + strlen(word), text->len - strlen(word));
    return true;
}

static bool take_number(struct bytes *text, uint64_t *out)
{
    uint64_t number = 0;
    size_t digits = 0;
    for (; digits < text->len && text->data[digits] >= '0' && text->data[digits] <= '9'; digits++) {
        if (digits == 18) {
            return false;
        }
        number = number * 10 + (uint64_t)(text->data[digits] - '0');
    }
    *text = bytes_skip(*text, digits);
    *out = number;
    return digits > 0;
}

bool quota_parse(struct bytes value, struct quota *out)
{
    out->keys = out->bytes = UINT64_MAX;
    do {
        bool good = take_word(&value, "keys=")    ? take_number(&value, &out->keys)
                    : take_word(&value, "bytes=") ? take_number(&value, &out->bytes)
                                                  : false;
        if (!good) {
            return false;
        }
    } while (take_word(&value, " "));
    return value.len == 0;
}

void quotas_free(struct quotas *quotas)
{
    arena_free(&quotas->arena);
    *quotas = (struct quotas){0};
}

/* --- those that there are ----------------------------------------------------------------------------------------- */

static struct index_range range_of(struct bytes prefix, struct buffer *end)
{
    buffer_prefix_end(end, prefix);
    return (struct index_range){prefix, buffer_bytes(end)};
}

static void read_quota(struct kv *kv, struct row_reader *rows, const struct index_key *key)
{
    struct quotas *q = &kv->quotas;
    const struct index_change *change = index_at(kv->index, key, kv->revision);
    struct row_fields fields;
    struct bytes row;
    struct quota *quota = &q->list[q->count];
    if (change == NULL || row_reader_get(kv, rows, index_change_revision(change), &row) != 0 ||
        row_decode(row, &fields) != 0 || !quota_parse(fields.value, quota)) {
        return; /* "quota list" shows one that can't be read */
    }
    struct bytes name = index_key_bytes(key);
    size_t skip = sizeof QUOTA_KEYS - 1;
    quota->prefix = arena_copy(&q->arena, bytes_skip(name, skip));
    q->count++;
}

static void know(struct kv *kv)
{
    struct buffer end = {0};
    const struct index_range all = range_of(bytes_str(QUOTA_KEYS), &end);
    struct row_reader rows = {0};
    struct index_walk walk;
    const struct index_key *key;
    quotas_free(&kv->quotas);
    kv->quotas.known = true;
    uint64_t count = index_measure(kv->index, &all).keys;
    if (count > 0) {
        kv->quotas.list = arena_alloc(&kv->quotas.arena, (count + 1) * sizeof *kv->quotas.list);
        index_walk_range(&walk, kv->index, &all);
        while ((key = index_walk_next(&walk)) != NULL && kv->quotas.count < count) {
            read_quota(kv, &rows, key);
        }
        index_walk_end(&walk);
    }
    row_reader_end(&rows);
    buffer_free(&end);
}

/* --- who is refused ----------------------------------------------------------------------------------------------- */

struct creation {
    struct kv *kv;
    struct arena *arena;
    const struct quota *quota;
    uint64_t keys; /* that the request creates below the quota's prefix */
};

static void count_put(struct creation *c, const Etcdserverpb__PutRequest *put)
{
    struct bytes key = op_bytes(put->key), prefix = c->quota->prefix;
    if (!bytes_has_prefix(key, prefix)) {
        return;
    }
    const struct index_key *known = index_find(c->kv->index, key);
    c->keys += known == NULL || index_at(c->kv->index, known, c->kv->revision) == NULL;
}

/* Which branch a txn takes is known when it is applied. What is put on condition that it isn't there stands in the
 * first; the second one reads, or updates. Txns inside of txns are rare, and pass. */
static void count_creations(struct creation *c, const Etcdserverpb__InternalRaftRequest *request)
{
    if (request->put != NULL) {
        count_put(c, request->put);
    }
    for (size_t i = 0; request->txn != NULL && i < request->txn->n_success; i++) {
        const Etcdserverpb__RequestOp *op = request->txn->success[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            count_put(c, op->request_put);
        }
    }
}

static const char *judge(struct creation *c)
{
    const struct quota *q = c->quota;
    struct buffer end = {0};
    const struct index_range range = range_of(q->prefix, &end);
    struct index_sum now = index_measure(c->kv->index, &range);
    buffer_free(&end);
    if (now.keys + c->keys > q->keys) {
        return arena_printf(
            c->arena, "quota of %.*s reached: cannot create keys, %llu of %llu keys are used (see kedgectl quota list)",
            (int)q->prefix.len, (const char *)q->prefix.data, (unsigned long long)now.keys,
            (unsigned long long)q->keys);
    }
    if (now.bytes >= q->bytes) {
        return arena_printf(
            c->arena,
            "quota of %.*s reached: cannot create keys, %llu of %llu bytes are used (see kedgectl quota list)",
            (int)q->prefix.len, (const char *)q->prefix.data, (unsigned long long)now.bytes,
            (unsigned long long)q->bytes);
    }
    return NULL;
}

const char *kv_over_quota(struct kv *kv, const Etcdserverpb__InternalRaftRequest *request, struct arena *arena)
{
    if (!kv->quotas.known && !kv->applying) {
        know(kv);
    }
    const char *refused = NULL;
    for (size_t i = 0; i < kv->quotas.count && refused == NULL; i++) {
        struct creation creation = {.kv = kv, .arena = arena, .quota = &kv->quotas.list[i]};
        count_creations(&creation, request);
        refused = creation.keys > 0 ? judge(&creation) : NULL;
    }
    return refused;
}
