/* Loads and frees the auth store, and gives access to its tokens. */
#include "kv/auth/auth_impl.h"

#include "base/pb/pb.h"

/* --- begin and end ------------------------------------------------------------------------------------------------ */

void auth_free(struct auth *auth)
{
    auth_rows_free(&auth->users);
    auth_rows_free(&auth->roles);
    tokens_free(auth->tokens);
    for (struct auth_change change; auth_take_change(auth, &change);) {
        auth_change_free(&change);
    }
    *auth = (struct auth){0};
}

static int load_setting(struct auth *auth, struct bytes key, struct bytes value)
{
    if (bytes_equal(key, bytes_str("authEnabled"))) {
        auth->enabled = value.len == 1 && value.data[0] == 1;
        return 0;
    }
    if (!bytes_equal(key, bytes_str("authRevision"))) {
        return 0;
    }
    if (value.len != 8) {
        return ERR_CORRUPT_DATA;
    }
    auth->revision = get_be64(value.data);
    return 0;
}

int auth_load(struct auth *auth, enum backend_table table, struct bytes key, struct bytes value)
{
    if (table == BACKEND_AUTH) {
        return load_setting(auth, key, value);
    }
    const ProtobufCMessageDescriptor *type =
        table == BACKEND_AUTH_USERS ? &authpb__user__descriptor : &authpb__role__descriptor;
    struct arena arena = {0};
    bool readable = pb_unpack(type, value, &arena, NULL) != NULL;
    arena_free(&arena);
    if (!readable) {
        return ERR_CORRUPT_DATA;
    }
    auth_set(auth, table, key, value);
    return 0;
}

/* --- tokens ------------------------------------------------------------------------------------------------------- */

static struct bytes without_bearer(struct bytes token)
{
    const struct bytes bearer = bytes_str("Bearer ");
    return bytes_has_prefix(token, bearer) ? bytes_skip(token, bearer.len) : token;
}

bool auth_has_token(const struct auth *auth, struct bytes token)
{
    return auth->tokens != NULL && tokens_have(auth->tokens, without_bearer(token));
}

int auth_token(struct auth *auth, struct bytes token, uint64_t now_ms, struct auth_who *who)
{
    token = without_bearer(token);
    if (auth->signer != NULL) {
        return auth->signer->read(auth->signer, token, who);
    }
    uint64_t serial = 0;
    const char *name = auth->tokens == NULL ? NULL : tokens_use(auth->tokens, token, now_ms, &serial);
    const struct auth_row *user = name == NULL ? NULL : auth_find_asker(auth, bytes_str(name));
    if (user == NULL || serial <= user->tokens_after || serial <= auth->tokens_after) {
        return ERR_INVALID_AUTH_TOKEN;
    }
    *who = (struct auth_who){.name = name, .revision = auth->revision};
    return 0;
}

static bool same_password(const struct auth_row *a, const struct auth_row *b)
{
    struct arena arena = {0};
    const Authpb__User *x =
        (const Authpb__User *)pb_unpack(&authpb__user__descriptor, shared_bytes(a->value), &arena, NULL);
    const Authpb__User *y =
        (const Authpb__User *)pb_unpack(&authpb__user__descriptor, shared_bytes(b->value), &arena, NULL);
    bool same = x != NULL && y != NULL && bytes_equal(auth_bytes(x->password), auth_bytes(y->password));
    arena_free(&arena);
    return same;
}

void auth_take_tokens(struct auth *auth, struct auth *before)
{
    if (before->tokens == NULL) {
        return;
    }
    tokens_free(auth->tokens);
    auth->tokens = before->tokens;
    before->tokens = NULL;
    uint64_t all = tokens_serial(auth->tokens);
    auth->tokens_after = auth->enabled ? before->tokens_after : all;
    for (size_t i = 0; i < auth->users.count; i++) {
        struct auth_row *now = &auth->users.items[i];
        const struct auth_row *then = auth_find(before, BACKEND_AUTH_USERS, shared_bytes(now->name));
        now->tokens_after = then != NULL && same_password(now, then) ? then->tokens_after : all;
    }
}
