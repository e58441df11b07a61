/* The records of users and roles, in memory and in the backend, sorted by name. */
#include "kv/auth/auth_impl.h"

#include "base/check.h"
#include "base/containers/array.h"
#include "base/pb/pb.h"
#include <stdlib.h>

/* --- records in memory -------------------------------------------------------------------------------------------- */

static size_t place(const struct auth_rows *rows, struct bytes name)
{
    size_t low = 0, high = rows->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(shared_bytes(rows->items[middle].name), name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct auth_row *find(const struct auth_rows *rows, struct bytes name)
{
    size_t at = place(rows, name);
    bool there = at < rows->count && bytes_equal(shared_bytes(rows->items[at].name), name);
    return there ? &rows->items[at] : NULL;
}

static const struct auth_rows *rows_of(const struct auth *auth, enum backend_table table)
{
    return table == BACKEND_AUTH_USERS ? &auth->users : &auth->roles;
}

struct auth_row *auth_find(const struct auth *auth, enum backend_table table, struct bytes name)
{
    return find(rows_of(auth, table), name);
}

/* Records move when others are added or removed, so a cached position is verified by name. */
struct auth_row *auth_find_asker(struct auth *auth, struct bytes name)
{
    size_t *at = &auth->askers[name.len == 0 ? 0 : (name.len + name.data[name.len - 1]) % AUTH_ASKERS];
    const struct auth_rows *users = &auth->users;
    if (*at < users->count && bytes_equal(shared_bytes(users->items[*at].name), name)) {
        return &users->items[*at];
    }
    struct auth_row *row = find(users, name);
    *at = row == NULL ? 0 : (size_t)(row - users->items);
    return row;
}

static struct auth_row *insert(struct auth_rows *rows, struct bytes name)
{
    size_t at = place(rows, name);
    ARRAY_MAKE_ROOM(rows->items, rows->count, rows->capacity, 16);
    struct auth_row *row = &rows->items[at];
    memmove(row + 1, row, (rows->count - at) * sizeof *row);
    rows->count++;
    *row = (struct auth_row){.name = shared_copy(name)};
    return row;
}

struct auth_row *auth_set(struct auth *auth, enum backend_table table, struct bytes name, struct bytes value)
{
    struct auth_row *row = auth_find(auth, table, name);
    if (row == NULL) {
        row = insert((struct auth_rows *)(uintptr_t)rows_of(auth, table), name);
    } else {
        shared_unref(row->value);
    }
    row->value = shared_copy(value);
    return row;
}

static void row_free(struct auth_row *row)
{
    shared_unref(row->name);
    shared_unref(row->value);
    auth_rights_free(row->rights);
}

void auth_rows_free(struct auth_rows *rows)
{
    for (size_t i = 0; i < rows->count; i++) {
        row_free(&rows->items[i]);
    }
    free(rows->items);
}

/* --- changing ------------------------------------------------------------------------------------------------------ */

void auth_put(struct auth *auth, enum backend_table table, struct bytes name, const ProtobufCMessage *row)
{
    struct buffer bytes = {0};
    CHECK(name.len <= BACKEND_NAME_MAX, "a name of %zu bytes", name.len);
    pb_append(&bytes, row);
    auth_set(auth, table, name, buffer_bytes(&bytes));
    auth->store(auth->store_arg, table, name, buffer_bytes(&bytes));
    buffer_free(&bytes);
}

void auth_delete(struct auth *auth, enum backend_table table, struct bytes name)
{
    struct auth_rows *rows = (struct auth_rows *)(uintptr_t)rows_of(auth, table);
    struct auth_row *row = find(rows, name);
    CHECK(row != NULL);
    auth->store(auth->store_arg, table, name, (struct bytes){0});
    row_free(row);
    rows->count--;
    memmove(row, row + 1, (size_t)(&rows->items[rows->count] - row) * sizeof *row);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

void auth_names(const struct auth *auth, enum backend_table table, struct arena *arena, char ***names, size_t *count)
{
    const struct auth_rows *rows = rows_of(auth, table);
    *count = rows->count;
    *names = arena_alloc(arena, (rows->count + 1) * sizeof **names);
    for (size_t i = 0; i < rows->count; i++) {
        struct bytes name = shared_bytes(rows->items[i].name);
        (*names)[i] = arena_printf(arena, "%.*s", (int)name.len, (const char *)name.data);
    }
}

static ProtobufCMessage *get(const struct auth *auth, enum backend_table table, const char *name, struct arena *arena,
                             const ProtobufCMessageDescriptor *type)
{
    const struct auth_row *row = auth_find(auth, table, bytes_str(name));
    if (row == NULL) {
        return NULL;
    }
    ProtobufCMessage *message = pb_unpack(type, arena_copy(arena, shared_bytes(row->value)), arena, NULL);
    CHECK(message != NULL, "the record of %s can no longer be parsed", name);
    return message;
}

int auth_user(const struct auth *auth, const char *name, struct arena *arena, Authpb__User **user)
{
    *user = (Authpb__User *)get(auth, BACKEND_AUTH_USERS, name, arena, &authpb__user__descriptor);
    return *user == NULL ? ERR_USER_NOT_FOUND : 0;
}

int auth_role(const struct auth *auth, const char *name, struct arena *arena, Authpb__Role **role)
{
    *role = (Authpb__Role *)get(auth, BACKEND_AUTH_ROLES, name, arena, &authpb__role__descriptor);
    return *role == NULL ? ERR_ROLE_NOT_FOUND : 0;
}
