/* Queues auth changes until the server logs them. A user's record before and after a change shows which roles
 * changed. */
#include "kv/auth/auth_impl.h"

#include "base/pb/pb.h"

static struct shared *row_of_user(const struct auth *auth, const Etcdserverpb__InternalRaftRequest *r)
{
    const char *name = r->auth_user_delete != NULL            ? r->auth_user_delete->name
                       : r->auth_user_change_password != NULL ? r->auth_user_change_password->name
                       : r->auth_user_grant_role != NULL      ? r->auth_user_grant_role->user
                       : r->auth_user_revoke_role != NULL     ? r->auth_user_revoke_role->name
                                                              : NULL;
    const struct auth_row *row = name == NULL ? NULL : auth_find(auth, BACKEND_AUTH_USERS, bytes_str(name));
    return row == NULL ? NULL : shared_ref(row->value);
}

void auth_change_begin(struct auth *auth, const Etcdserverpb__InternalRaftRequest *r, struct auth_change *change)
{
    *change = (struct auth_change){.before = row_of_user(auth, r)};
}

void auth_change_keep(struct auth *auth, const Etcdserverpb__InternalRaftRequest *r, struct auth_change *change)
{
    struct auth_change forgotten;
    struct buffer bytes = {0};
    if (auth->change_count == AUTH_CHANGES && auth_take_change(auth, &forgotten)) {
        auth_change_free(&forgotten);
    }
    pb_append(&bytes, &r->base);
    change->request = shared_copy(buffer_bytes(&bytes));
    buffer_free(&bytes);
    change->after = row_of_user(auth, r);
    auth->changes[(auth->change_first + auth->change_count++) % AUTH_CHANGES] = *change;
    *change = (struct auth_change){0};
}

bool auth_take_change(struct auth *auth, struct auth_change *change)
{
    if (auth->change_count == 0) {
        return false;
    }
    *change = auth->changes[auth->change_first];
    auth->change_first = (auth->change_first + 1) % AUTH_CHANGES;
    auth->change_count--;
    return true;
}

void auth_change_free(struct auth_change *change)
{
    shared_unref(change->request);
    shared_unref(change->before);
    shared_unref(change->after);
    *change = (struct auth_change){0};
}
