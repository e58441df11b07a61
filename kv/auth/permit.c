/* Permission checks. The permissions of all of a user's roles are merged into disjoint ranges, so a check is one
 * binary search, even for a range that several permissions cover together. */
#include "kv/auth/auth_impl.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include <stdlib.h>

struct ranges {
    struct auth_range *items;
    size_t count;
};

struct auth_rights {
    bool root;
    struct ranges may[2];          /* indexed by enum auth_right */
    struct auth_tree *as_given[2]; /* the unmerged ranges, for checks of inverted ranges */
    struct arena arena;
};

void auth_rights_free(struct auth_rights *rights)
{
    if (rights != NULL) {
        arena_free(&rights->arena);
        free(rights);
    }
}

/* --- merging the permissions of roles ----------------------------------------------------------------------------- */

static bool to_infinity(struct bytes end)
{
    return end.len == 1 && end.data[0] == 0;
}

/* A single key becomes the range [key, key + "\0"). */
static struct auth_range range_of(const Authpb__Permission *p, struct arena *arena)
{
    struct auth_range range = {pb_bytes(p->key), pb_bytes(p->range_end)};
    if (to_infinity(range.end)) {
        range.end = (struct bytes){0};
    } else if (range.end.len == 0) {
        uint8_t *next = arena_alloc(arena, range.key.len + 1);
        if (range.key.len > 0) {
            memcpy(next, range.key.data, range.key.len);
        }
        next[range.key.len] = 0;
        range.end = bytes_of(next, range.key.len + 1);
    }
    return range;
}

static int by_key(const void *a, const void *b)
{
    return bytes_compare(((const struct auth_range *)a)->key, ((const struct auth_range *)b)->key);
}

static void merge(struct ranges *ranges)
{
    size_t merged = 0;
    if (ranges->count > 1) {
        qsort(ranges->items, ranges->count, sizeof ranges->items[0], by_key);
    }
    for (size_t i = 0; i < ranges->count; i++) {
        struct auth_range *last = merged == 0 ? NULL : &ranges->items[merged - 1], next = ranges->items[i];
        if (last == NULL || (last->end.len != 0 && bytes_compare(last->end, next.key) < 0)) {
            ranges->items[merged++] = next;
        } else if (auth_ends_before(last->end, next.end)) {
            last->end = next.end;
        }
    }
    ranges->count = merged;
}

static void add_role(struct auth_rights *rights, const Authpb__Role *role)
{
    for (size_t i = 0; i < role->n_keypermission; i++) {
        const Authpb__Permission *p = role->keypermission[i];
        struct auth_range range = range_of(p, &rights->arena);
        if (p->permtype == AUTHPB__PERMISSION__TYPE__READ || p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE) {
            rights->may[AUTH_READ].items[rights->may[AUTH_READ].count++] = range;
        }
        if (p->permtype == AUTHPB__PERMISSION__TYPE__WRITE || p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE) {
            rights->may[AUTH_WRITE].items[rights->may[AUTH_WRITE].count++] = range;
        }
    }
}

static struct auth_rights *rights_new(const struct auth *auth, const struct auth_row *row)
{
    struct auth_rights *rights = mem_zalloc(sizeof *rights);
    struct arena *arena = &rights->arena;
    const Authpb__User *user = (const Authpb__User *)pb_unpack(
        &authpb__user__descriptor, arena_copy(arena, shared_bytes(row->value)), arena, NULL);
    CHECK(user != NULL);
    rights->root = auth_has_role(user, "root");
    Authpb__Role **roles = arena_alloc(arena, (user->n_roles + 1) * sizeof *roles);
    size_t count = 0, permissions = 0;
    for (size_t i = 0; i < user->n_roles; i++) {
        if (auth_role(auth, user->roles[i], arena, &roles[count]) == 0) {
            permissions += roles[count++]->n_keypermission;
        }
    }
    for (int right = AUTH_READ; right <= AUTH_WRITE; right++) {
        rights->may[right].items = arena_alloc(arena, (permissions + 1) * sizeof(struct auth_range));
    }
    for (size_t i = 0; i < count; i++) {
        add_role(rights, roles[i]);
    }
    for (int right = AUTH_READ; right <= AUTH_WRITE; right++) {
        rights->as_given[right] = auth_tree_new(rights->may[right].items, rights->may[right].count, arena);
        merge(&rights->may[right]);
    }
    return rights;
}

/* NULL: there is no such user. */
static const struct auth_rights *rights_of(struct auth *auth, const char *name)
{
    struct auth_row *row = auth_find_asker(auth, bytes_str(name));
    if (row != NULL && (row->rights == NULL || row->rights_revision != auth->revision)) {
        auth_rights_free(row->rights);
        row->rights = rights_new(auth, row);
        row->rights_revision = auth->revision;
    }
    return row == NULL ? NULL : row->rights;
}

/* --- checks ------------------------------------------------------------------------------------------------------- */

static bool covers(const struct ranges *ranges, struct bytes key, struct bytes end)
{
    size_t low = 0, high = ranges->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(ranges->items[middle].key, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == 0) {
        return false;
    }
    const struct auth_range *range = &ranges->items[low - 1];
    if (range->end.len == 0) {
        return true;
    }
    bool begins = bytes_compare(key, range->end) < 0;
    return end.len == 0 ? begins : begins && !to_infinity(end) && bytes_compare(end, range->end) <= 0;
}

int auth_permit(struct auth *auth, const struct auth_who *who, enum auth_right right, struct bytes key,
                struct bytes end)
{
    if (!auth->enabled) {
        return 0;
    }
    if (who->revision == 0) {
        return ERR_USER_EMPTY;
    }
    if (who->revision < auth->revision) {
        return ERR_AUTH_OLD_REVISION;
    }
    const struct auth_rights *rights = rights_of(auth, who->name);
    if (rights == NULL) {
        return ERR_PERMISSION_DENIED;
    }
    bool backwards = end.len > 0 && !to_infinity(end) && bytes_compare(end, key) <= 0;
    bool may = rights->root || (backwards ? auth_tree_allows(rights->as_given[right], key, end)
                                          : covers(&rights->may[right], key, end));
    return may ? 0 : ERR_PERMISSION_DENIED;
}

int auth_root(struct auth *auth, const struct auth_who *who)
{
    if (!auth->enabled) {
        return 0;
    }
    if (*who->name == '\0') {
        return ERR_USER_EMPTY;
    }
    const struct auth_rights *rights = rights_of(auth, who->name);
    return rights == NULL ? ERR_USER_NOT_FOUND : rights->root ? 0 : ERR_PERMISSION_DENIED;
}

int auth_permit_user(struct auth *auth, const struct auth_who *who, const char *name)
{
    return strcmp(who->name, name) == 0 ? 0 : auth_root(auth, who);
}

int auth_permit_role(struct auth *auth, const struct auth_who *who, const char *role)
{
    struct arena arena = {0};
    Authpb__User *user;
    bool has = auth_user(auth, who->name, &arena, &user) == 0 && auth_has_role(user, role);
    arena_free(&arena);
    return has ? 0 : auth_root(auth, who);
}
