/* Internal declarations shared by the files of kv/auth/. */
#ifndef KV_AUTH_AUTH_IMPL_H
#define KV_AUTH_AUTH_IMPL_H

#include "base/error.h"
#include "base/pb/pb_bytes.h"
#include "kv/auth/auth.h"

/* NULL if there is none. */
struct auth_row *auth_find(const struct auth *auth, enum backend_table table, struct bytes name);
/* The same for a request's user, with a cache, because the same few users send most requests. */
struct auth_row *auth_find_asker(struct auth *auth, struct bytes name);
/* Sets a record in memory only. */
struct auth_row *auth_set(struct auth *auth, enum backend_table table, struct bytes name, struct bytes value);
void auth_rows_free(struct auth_rows *rows);
/* These change both the memory and the backend. */
void auth_put(struct auth *auth, enum backend_table table, struct bytes name, const ProtobufCMessage *row);
void auth_delete(struct auth *auth, enum backend_table table, struct bytes name);

/* Queue a change for auth_take_change. Call begin before the request is applied, and keep (then free) afterwards. */
void auth_change_begin(struct auth *auth, const Etcdserverpb__InternalRaftRequest *r, struct auth_change *change);
void auth_change_keep(struct auth *auth, const Etcdserverpb__InternalRaftRequest *r, struct auth_change *change);

void auth_rights_free(struct auth_rights *rights);

/* [key, end); end of length 0 = to the last key. */
struct auth_range {
    struct bytes key, end;
};

static inline bool auth_ends_before(struct bytes end, struct bytes other)
{
    return end.len != 0 && (other.len == 0 || bytes_compare(end, other) < 0);
}

/* Decides, as etcd does, whether a range with end <= key is permitted (kv/auth/backwards.c). Build it from the ranges
 * in the order of the user's roles; NULL = no ranges. It is valid as long as the arena and the ranges' bytes. */
struct auth_tree;
struct auth_tree *auth_tree_new(const struct auth_range *ranges, size_t count, struct arena *arena);
bool auth_tree_allows(const struct auth_tree *tree, struct bytes key, struct bytes end);

static inline bool auth_has_role(const Authpb__User *user, const char *role)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        if (strcmp(user->roles[i], role) == 0) {
            return true;
        }
    }
    return false;
}

#endif
