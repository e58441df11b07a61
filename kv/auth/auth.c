/* Loads and frees the auth store, and gives access to its tokens. */
#include "kv/auth/auth_impl.h"

#include "base/check.h"
#include "base/pb/pb.h"

/* --- loading and freeing ------------------------------------------------------------------------------------------ */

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
    struct auth_row *row = auth_set(auth, table, key, value);
    row->created_revision = row->password_revision = auth->revision;
    row->estimated = true;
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

static struct bytes password_hash(const struct auth_row *row, struct arena *arena)
{
    const Authpb__User *user =
        (const Authpb__User *)pb_unpack(&authpb__user__descriptor, shared_bytes(row->value), arena, NULL);
    CHECK(user != NULL);
    return pb_bytes(user->password);
}

/* A token from a revision that this member has not reached may belong to a user or password that it does not know yet. */
static bool jwt_is_revoked(struct auth *auth, struct bytes token, const struct auth_who *who)
{
    if (who->revision >= auth->revision) {
        return false;
    }
    const struct auth_row *user = auth_find_asker(auth, bytes_str(who->name));
    if (user == NULL || who->revision >= user->password_revision) {
        return user == NULL;
    }
    struct arena arena = {0};
    bool current = user->estimated && auth->signer->issued_for(auth->signer, token, password_hash(user, &arena));
    arena_free(&arena);
    return !current;
}

int auth_token(struct auth *auth, struct bytes token, uint64_t now_ms, struct auth_who *who)
{
    token = without_bearer(token);
    if (auth->signer != NULL) {
        int error = auth->signer->read(auth->signer, token, who);
        return error == 0 && jwt_is_revoked(auth, token, who) ? ERR_AUTH_OLD_REVISION : error;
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

enum auth_user_change auth_user_change_since(const struct auth *auth, const char *name, uint64_t revision)
{
    const struct auth_row *user = auth_find(auth, BACKEND_AUTH_USERS, bytes_str(name));
    if (user == NULL || user->created_revision > revision) {
        return AUTH_USER_DELETED;
    }
    return user->password_revision > revision ? AUTH_USER_NEW_PASSWORD : AUTH_USER_SAME;
}

static bool same_password(const struct auth_row *a, const struct auth_row *b)
{
    struct arena arena = {0};
    bool same = bytes_equal(password_hash(a, &arena), password_hash(b, &arena));
    arena_free(&arena);
    return same;
}

void auth_take_tokens(struct auth *auth, struct auth *before)
{
    if (before->tokens != NULL) {
        tokens_free(auth->tokens);
        auth->tokens = before->tokens;
        before->tokens = NULL;
    }
    uint64_t all = auth->tokens == NULL ? 0 : tokens_serial(auth->tokens);
    auth->tokens_after = auth->enabled ? before->tokens_after : all;
    for (size_t i = 0; i < auth->users.count; i++) {
        struct auth_row *now = &auth->users.items[i];
        const struct auth_row *then = auth_find(before, BACKEND_AUTH_USERS, shared_bytes(now->name));
        now->tokens_after = all;
        if (then != NULL) {
            now->created_revision = then->created_revision;
        }
        if (then != NULL && same_password(now, then)) {
            now->tokens_after = then->tokens_after;
            now->password_revision = then->password_revision;
            now->estimated = then->estimated;
        }
    }
}
