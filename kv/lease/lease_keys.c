/* Finds leases by id, and attaches, moves and detaches their keys. The other lease files build on this one. */
#include "base/check.h"
#include "base/containers/array.h"
#include "kv/lease/lease_impl.h"
#include <stdlib.h>

struct lease *lease_find(const struct lease_table *t, int64_t id)
{
    uint8_t key[8];
    put_be64(key, (uint64_t)id);
    struct keymap_node *node = keymap_find(&t->by_id, bytes_of(key, sizeof key));
    return node == NULL ? NULL : container_of(node, struct lease, by_id);
}

static struct lease_key *find_key(const struct lease_table *t, struct bytes key)
{
    struct keymap_node *node = keymap_find(&t->by_key, key);
    return node == NULL ? NULL : container_of(node, struct lease_key, by_key);
}

void lease_key_walk_begin(struct lease_table *t, struct lease_key_walk *walk, int64_t id)
{
    const struct lease *l = lease_find(t, id);
    *walk = (struct lease_key_walk){.id = id, .left = l == NULL ? 0 : l->key_count};
    list_push_back(&t->key_walks, &walk->node);
}

const struct lease_key *lease_key_walk_next(struct lease_key_walk *walk, const struct lease *l)
{
    enum { AHEAD = 8 };
    size_t slot = --walk->left;
    if (slot >= AHEAD) {
        __builtin_prefetch(l->keys[slot - AHEAD]->key);
    }
    return walk->skipped != NULL && walk->skipped[slot] ? NULL : l->keys[slot];
}

void lease_key_walk_end(struct lease_key_walk *walk)
{
    list_remove(&walk->node);
    free(walk->skipped);
    walk->skipped = NULL;
}

/* Tells the lease's walks that its key at `last` replaces the one at `slot`. */
static void update_walks(struct lease_table *t, int64_t id, size_t slot, size_t last)
{
    list_each(node, &t->key_walks)
    {
        struct lease_key_walk *walk = container_of(node, struct lease_key_walk, node);
        if (walk->id != id || slot >= walk->left) {
            continue;
        }
        if (walk->skipped == NULL) {
            walk->skipped = mem_zalloc(walk->left * sizeof walk->skipped[0]);
        }
        walk->skipped[slot] = last >= walk->left || walk->skipped[last];
        walk->left = walk->left < last ? walk->left : last;
    }
}

/* Removes the key from its lease's array. The last key takes its slot. */
static void unbind(struct lease_table *t, struct lease_key *k)
{
    struct lease *l = k->lease;
    CHECK(l->revocation == NULL, "a key of lease %lld was moved while it is revoked", (long long)l->id);
    size_t last = --l->key_count;
    update_walks(t, l->id, k->slot, last);
    if (k->slot != last) {
        l->keys[k->slot] = l->keys[last];
        l->keys[k->slot]->slot = k->slot;
    }
}

static void bind(struct lease *l, struct lease_key *k)
{
    CHECK(l->revocation == NULL, "a key was bound to lease %lld while it is revoked", (long long)l->id);
    ARRAY_MAKE_ROOM(l->keys, l->key_count, l->key_capacity, 4);
    k->lease = l;
    k->slot = l->key_count;
    l->keys[l->key_count++] = k;
}

void lease_key_free(struct lease_table *t, struct lease_key *k)
{
    keymap_remove(&t->by_key, &k->by_key);
    t->keys--;
    free(k);
}

int lease_attach(struct lease_table *t, int64_t id, struct bytes key)
{
    struct lease *l = lease_find(t, id);
    if (l == NULL) {
        return ERR_LEASE_NOT_FOUND;
    }
    struct lease_key *k = find_key(t, key);
    if (k != NULL) {
        if (k->lease != l) {
            unbind(t, k);
            bind(l, k);
        }
        return 0;
    }
    k = mem_alloc(sizeof *k + key.len);
    k->len = key.len;
    memcpy(k->key, key.data, key.len);
    keymap_insert(&t->by_key, &k->by_key, bytes_of(k->key, k->len));
    t->keys++;
    bind(l, k);
    return 0;
}

int64_t lease_detach(struct lease_table *t, struct bytes key)
{
    struct lease_key *k = find_key(t, key);
    if (k == NULL) {
        return 0;
    }
    int64_t id = k->lease->id;
    unbind(t, k);
    lease_key_free(t, k);
    return id;
}

/* Iterates backwards, because a removed key's slot is filled with the last key, which was already visited. */
static bool unbind_some(struct lease_table *t, struct lease *l, size_t *left, bool (*has)(void *arg, struct bytes key),
                        void *arg, size_t *budget)
{
    for (; *left > 0 && *budget > 0; --*left, --*budget) {
        struct lease_key *k = l->keys[*left - 1];
        if (has(arg, bytes_of(k->key, k->len))) {
            unbind(t, k);
            lease_key_free(t, k);
        }
    }
    return *left == 0;
}

bool lease_unbind_some(struct lease_table *t, struct lease_unbinding *at, bool (*has)(void *arg, struct bytes key),
                       void *arg, size_t *budget)
{
    if (at->lease == NULL) {
        *at = (struct lease_unbinding){t->all.next, SIZE_MAX};
    }
    while (at->lease != &t->all && t->keys > 0) {
        struct lease *l = container_of(at->lease, struct lease, all);
        at->left = at->left == SIZE_MAX ? l->key_count : at->left;
        if (*budget == 0 || !unbind_some(t, l, &at->left, has, arg, budget)) {
            return false;
        }
        *budget -= *budget > 0;
        *at = (struct lease_unbinding){at->lease->next, SIZE_MAX};
    }
    return true;
}

/* Iterates backwards, so that a removal between two slices cannot move an unchecked key into the checked part. */
int lease_authorize_keys(const struct lease_table *t, int64_t id, size_t *left, int (*may)(void *arg, struct bytes key),
                         void *arg, size_t *budget)
{
    const struct lease *l = lease_find(t, id);
    if (l == NULL || l->revocation != NULL) {
        return 0; /* a lease that is being revoked counts as having no keys */
    }
    *left = *left < l->key_count ? *left : l->key_count;
    for (; *left > 0; --*left, --*budget) {
        const struct lease_key *k = l->keys[*left - 1];
        int error = *budget == 0 ? 1 : may(arg, bytes_of(k->key, k->len));
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

int64_t lease_of(const struct lease_table *t, struct bytes key)
{
    const struct lease_key *k = find_key(t, key);
    return k == NULL ? 0 : k->lease->id;
}

void lease_expect_keys(const struct lease_table *t, const struct bytes *keys, size_t count)
{
    keymap_expect(&t->by_key, keys, count);
}
