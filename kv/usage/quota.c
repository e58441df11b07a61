/* Parses prefix quotas, keeps them in a table, and counts the keys that requests in flight may create. */
#include "kv/usage/quota_impl.h"

#include "kv/kv_impl.h"
#include <stdlib.h>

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

/* --- the table ---------------------------------------------------------------------------------------------------- */

/* Finds the key's innermost quota, searching outwards from `entry`, the last quota that sorts at or before the key. */
static struct quota_entry *enclosing(struct quota_entry *entry, struct bytes key)
{
    while (entry != NULL && !bytes_has_prefix(key, entry->quota.prefix)) {
        entry = entry->parent;
    }
    return entry;
}

struct quota_entry *quotas_find(const struct quotas *quotas, struct bytes key)
{
    size_t low = 0, high = quotas->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(quotas->entries[middle].quota.prefix, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low == 0 ? NULL : enclosing(&quotas->entries[low - 1], key);
}

static void read_quota(struct kv *kv, struct row_reader *rows, const struct index_key *key)
{
    struct quotas *q = &kv->quotas;
    const struct index_change *change = index_at(kv->index, key, kv_write_revision(kv));
    struct row_fields fields;
    struct bytes row;
    struct quota quota;
    if (change == NULL || row_reader_get(kv, rows, index_change_revision(change), &row) != 0 ||
        row_decode(row, &fields) != 0 || !quota_parse(fields.value, &quota)) {
        return; /* skip a deleted or invalid quota; "quota list" shows an invalid one */
    }
    quota.prefix = arena_copy(&q->arena, bytes_skip(index_key_bytes(key), strlen(QUOTA_KEYS)));
    struct quota_entry *parent = q->count == 0 ? NULL : enclosing(&q->entries[q->count - 1], quota.prefix);
    q->entries[q->count++] = (struct quota_entry){.quota = quota, .parent = parent};
    if (fields.lease != 0) {
        q->leases[q->lease_count++] = fields.lease;
    }
}

static void read_quotas(struct kv *kv)
{
    struct quotas *q = &kv->quotas;
    const struct index_range all = {bytes_str(QUOTA_KEYS), bytes_str(QUOTA_KEYS_END)};
    uint64_t count = index_measure(kv->index, &all).keys;
    struct row_reader rows = {0};
    struct index_walk walk;
    const struct index_key *key;
    arena_free(&q->arena);
    q->count = q->lease_count = 0;
    if (count == 0) {
        return;
    }
    q->entries = arena_alloc(&q->arena, count * sizeof *q->entries);
    q->leases = arena_alloc(&q->arena, count * sizeof *q->leases);
    index_walk_range(&walk, kv->index, &all);
    while ((key = index_walk_next(&walk)) != NULL && q->count < count) {
        read_quota(kv, &rows, key);
    }
    index_walk_end(&walk);
    row_reader_end(&rows);
}

/* --- keys in flight ----------------------------------------------------------------------------------------------- */

static struct bytes name_of(const struct quota_key *key)
{
    return bytes_of(key->name, key->by_name.key_len);
}

/* Adds the key to the reserved amounts of its quotas, or takes it out of them. */
static void set_reserved(struct quotas *q, struct quota_key *key, bool reserved)
{
    if (key->reserved == reserved) {
        return;
    }
    key->reserved = reserved;
    for (struct quota_entry *entry = quotas_find(q, name_of(key)); entry != NULL; entry = entry->parent) {
        entry->reserved.keys = reserved ? entry->reserved.keys + 1 : entry->reserved.keys - 1;
        entry->reserved.bytes = reserved ? entry->reserved.bytes + key->bytes : entry->reserved.bytes - key->bytes;
    }
}

static void reserve_if_absent(struct kv *kv, struct quota_key *key)
{
    const struct index_key *stored = index_find(kv->index, name_of(key));
    set_reserved(&kv->quotas, key, stored == NULL || index_at(kv->index, stored, kv_write_revision(kv)) == NULL);
}

void quotas_recount(struct quotas *quotas, struct bytes key)
{
    struct keymap_node *node = keymap_find(&quotas->keys, key);
    if (node != NULL) {
        reserve_if_absent(container_of(quotas, struct kv, quotas), container_of(node, struct quota_key, by_name));
    }
}

void quotas_load(struct kv *kv)
{
    struct quotas *q = &kv->quotas;
    if (q->holds.next == NULL) {
        list_init(&q->holds);
        list_init(&q->key_list);
        keymap_init(&q->holds_by_id, kv->config.lease.hash_seed);
        keymap_init(&q->keys, kv->config.lease.hash_seed);
    }
    read_quotas(kv);
    q->known = true;
    list_each(node, &q->key_list)
    {
        struct quota_key *key = container_of(node, struct quota_key, node);
        key->reserved = false; /* the new entries start at zero */
        reserve_if_absent(kv, key);
    }
}

struct quota_hold *quota_hold_new(struct quotas *quotas, uint64_t request_id)
{
    struct quota_hold *hold = mem_zalloc(sizeof *hold);
    hold->request_id = request_id;
    keymap_insert(&quotas->holds_by_id, &hold->by_id, bytes_of(&hold->request_id, sizeof hold->request_id));
    list_push_back(&quotas->holds, &hold->node);
    return hold;
}

void quota_hold_add(struct kv *kv, struct quota_hold *hold, struct bytes name, uint64_t bytes)
{
    struct quotas *q = &kv->quotas;
    struct keymap_node *node = keymap_find(&q->keys, name);
    struct quota_key *key = node == NULL ? NULL : container_of(node, struct quota_key, by_name);
    if (key == NULL) {
        key = mem_zalloc(sizeof *key + name.len);
        memcpy(key->name, name.data, name.len);
        keymap_insert(&q->keys, &key->by_name, bytes_of(key->name, name.len));
        list_push_back(&q->key_list, &key->node);
    }
    set_reserved(q, key, false);
    key->bytes = bytes > key->bytes ? bytes : key->bytes;
    key->references++;
    reserve_if_absent(kv, key);
    buffer_append(&hold->keys, &key, sizeof(struct quota_key *));
}

static void release(struct quotas *q, struct quota_hold *hold)
{
    for (size_t i = 0; i < quota_hold_count(hold); i++) {
        struct quota_key *key = quota_hold_key(hold, i);
        if (--key->references == 0) {
            set_reserved(q, key, false);
            keymap_remove(&q->keys, &key->by_name);
            list_remove(&key->node);
            free(key);
        }
    }
    keymap_remove(&q->holds_by_id, &hold->by_id);
    list_remove(&hold->node);
    buffer_free(&hold->keys);
    free(hold);
}

void quota_release(struct kv *kv, uint64_t request_id)
{
    struct quotas *q = &kv->quotas;
    struct keymap_node *node =
        q->holds_by_id.count == 0 ? NULL : keymap_find(&q->holds_by_id, bytes_of(&request_id, sizeof request_id));
    if (node != NULL) {
        release(q, container_of(node, struct quota_hold, by_id));
    }
}

struct quota_hold *quota_oldest_hold(const struct kv *kv)
{
    return kv->quotas.holds_by_id.count == 0 ? NULL : list_first(&kv->quotas.holds, struct quota_hold, node);
}

void quotas_free(struct quotas *quotas)
{
    if (quotas->holds.next != NULL) {
        list_each(node, &quotas->holds)
        {
            release(quotas, container_of(node, struct quota_hold, node));
        }
    }
    keymap_free(&quotas->holds_by_id);
    keymap_free(&quotas->keys);
    arena_free(&quotas->arena);
    *quotas = (struct quotas){0};
}
