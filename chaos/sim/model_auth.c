#include "chaos/sim/model_auth.h"

#include "base/error.h"
#include "chaos/sim/model.h"
#include <string.h>

#define GRANT_KEYS 3 /* a grant is about so many, or two or three times as many */

static const char *const user_names[] = {"u0", "u1", "u2", "root"}, *const role_names[] = {"r0", "r1", "r2", "root"};

const char *model_user_name(int user)
{
    return user_names[user];
}

const char *model_role_name(int user)
{
    return role_names[user];
}

static int number_of(const char *const names[], const char *name)
{
    int number = MODEL_ROOT;
    while (number >= 0 && strcmp(names[number], name) != 0) {
        number--;
    }
    return number;
}

void model_grant_range(int grant, int *lo, int *hi)
{
    *lo = grant * GRANT_KEYS;
    *hi = *lo + (grant % 3 + 1) * GRANT_KEYS;
    *hi = *hi > MODEL_KEYS ? MODEL_KEYS : *hi;
}

static int grant_of(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    int lo, hi, from, to;
    model_range(key, end, &lo, &hi);
    for (int grant = 0; grant < MODEL_GRANTS; grant++) {
        model_grant_range(grant, &from, &to);
        if (from == lo && to == hi) {
            return grant;
        }
    }
    return 0;
}

/* --- judging ------------------------------------------------------------------------------------------------------ */

static bool allows_key(const struct model_auth *auth, int user, enum model_right right, int key)
{
    for (int grant = 0; grant < MODEL_GRANTS; grant++) {
        int lo, hi;
        model_grant_range(grant, &lo, &hi);
        if (auth->has_role[user] && (auth->grants[user][grant] & right) != 0 && key >= lo && key < hi) {
            return true;
        }
    }
    return false;
}

bool model_auth_allows(const struct model_auth *auth, int user, enum model_right right, int lo, int hi)
{
    bool allowed = !auth->enabled || user == MODEL_ROOT || auth->users[user];
    for (int key = lo; auth->enabled && user != MODEL_ROOT && key < hi; key++) {
        allowed = allowed && allows_key(auth, user, right, key);
    }
    return allowed;
}

struct asking {
    const struct model *model;
    int user; /* -1 = nobody */
    uint64_t revision;
};

static int permit(const struct asking *a, enum model_right right, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    const struct model_auth *auth = &a->model->auth;
    int lo, hi;
    model_range(key, end, &lo, &hi);
    return !auth->enabled                                    ? 0
           : a->revision == 0                                ? ERR_USER_EMPTY
           : a->revision < auth->revision                    ? ERR_AUTH_OLD_REVISION
           : model_auth_allows(auth, a->user, right, lo, hi) ? 0
                                                             : ERR_PERMISSION_DENIED;
}

static int permit_lease(const struct asking *a, int64_t id)
{
    const struct model_lease *l = id == 0 ? NULL : model_lease(a->model, id);
    if (l == NULL || !l->there || a->user == MODEL_ROOT) {
        return 0;
    }
    for (int key = 0; key < MODEL_KEYS; key++) {
        const struct model_change *row = model_at(a->model, key, a->model->revision);
        char name[MODEL_KEY_LEN + 1];
        model_key_name(key, name);
        const ProtobufCBinaryData text = {.len = MODEL_KEY_LEN, .data = (uint8_t *)name};
        int error = row == NULL || row->lease != id ? 0 : permit(a, MODEL_WRITE, text, (ProtobufCBinaryData){0});
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

static int authorize_put(const struct asking *a, const Etcdserverpb__PutRequest *put)
{
    int error = permit(a, MODEL_WRITE, put->key, (ProtobufCBinaryData){0});
    return error != 0 ? error : permit_lease(a, put->lease);
}

static int authorize_txn(const struct asking *a, const Etcdserverpb__TxnRequest *txn);

static int authorize_operation(const struct asking *a, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return authorize_put(a, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return permit(a, MODEL_WRITE, op->request_delete_range->key, op->request_delete_range->range_end);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return permit(a, MODEL_READ, op->request_range->key, op->request_range->range_end);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return authorize_txn(a, op->request_txn);
    default:
        return 0;
    }
}

static int authorize_txn(const struct asking *a, const Etcdserverpb__TxnRequest *txn)
{
    int error = 0;
    for (size_t i = 0; error == 0 && i < txn->n_compare; i++) {
        error = permit(a, MODEL_READ, txn->compare[i]->key, txn->compare[i]->range_end);
    }
    for (size_t i = 0; error == 0 && i < txn->n_success; i++) {
        error = authorize_operation(a, txn->success[i]);
    }
    for (size_t i = 0; error == 0 && i < txn->n_failure; i++) {
        error = authorize_operation(a, txn->failure[i]);
    }
    return error;
}

int model_auth_check(const struct model *m, const Etcdserverpb__InternalRaftRequest *request)
{
    const Etcdserverpb__RequestHeader *header = request->header;
    const struct asking a = {.model = m,
                             .user = header == NULL ? -1 : number_of(user_names, header->username),
                             .revision = header == NULL ? 0 : header->auth_revision};
    return !m->auth.enabled                ? 0
           : request->put != NULL          ? authorize_put(&a, request->put)
           : request->txn != NULL          ? authorize_txn(&a, request->txn)
           : request->lease_revoke != NULL ? permit_lease(&a, request->lease_revoke->id)
           : request->delete_range != NULL
               ? permit(&a, MODEL_WRITE, request->delete_range->key, request->delete_range->range_end)
               : 0;
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

static int add(bool *there, int error)
{
    if (*there) {
        return error;
    }
    *there = true;
    return 0;
}

static int grant_role(struct model_auth *auth, const Etcdserverpb__AuthUserGrantRoleRequest *r)
{
    int user = number_of(user_names, r->user), role = number_of(role_names, r->role);
    if (!auth->users[user] || (role != MODEL_ROOT && !auth->roles[role])) {
        return auth->users[user] ? ERR_ROLE_NOT_FOUND : ERR_USER_NOT_FOUND;
    }
    auth->revision -= auth->has_role[user]; /* nothing changes */
    auth->has_role[user] = true;
    return 0;
}

static int grant(struct model_auth *auth, const Etcdserverpb__AuthRoleGrantPermissionRequest *r)
{
    int role = number_of(role_names, r->name);
    if (!auth->roles[role]) {
        return ERR_ROLE_NOT_FOUND;
    }
    auth->grants[role][grant_of(r->perm->key, r->perm->range_end)] =
        r->perm->permtype == AUTHPB__PERMISSION__TYPE__READ    ? MODEL_READ
        : r->perm->permtype == AUTHPB__PERMISSION__TYPE__WRITE ? MODEL_WRITE
                                                               : MODEL_READ | MODEL_WRITE;
    return 0;
}

static int revoke(struct model_auth *auth, const Etcdserverpb__AuthRoleRevokePermissionRequest *r)
{
    int role = number_of(role_names, r->role);
    uint8_t *granted = &auth->grants[role][grant_of(r->key, r->range_end)];
    if (!auth->roles[role] || *granted == 0) {
        return auth->roles[role] ? ERR_PERMISSION_NOT_GRANTED : ERR_ROLE_NOT_FOUND;
    }
    *granted = 0;
    return 0;
}

static int enable(struct model_auth *auth)
{
    int error = !auth->users[MODEL_ROOT]      ? ERR_ROOT_USER_NOT_EXIST
                : !auth->has_role[MODEL_ROOT] ? ERR_ROOT_ROLE_NOT_EXIST
                                              : 0;
    auth->enabled = auth->enabled || error == 0;
    auth->revision--; /* stays */
    return auth->enabled ? 0 : error;
}

static void disable(struct model_auth *auth)
{
    auth->revision -= !auth->enabled;
    auth->enabled = false;
}

bool model_auth_apply(struct model_auth *auth, const Etcdserverpb__InternalRaftRequest *r, int *error)
{
    bool about = r->auth_user_add != NULL || r->auth_role_add != NULL || r->auth_user_grant_role != NULL ||
                 r->auth_role_grant_permission != NULL || r->auth_role_revoke_permission != NULL ||
                 r->auth_enable != NULL || r->auth_disable != NULL;
    if (about && auth->enabled && number_of(user_names, r->header->username) != MODEL_ROOT) {
        *error = *r->header->username == '\0' ? ERR_USER_EMPTY : ERR_PERMISSION_DENIED;
        return true;
    }
    const struct model_auth before = *auth;
    auth->revision++;
    if (r->auth_user_add != NULL) {
        *error = add(&auth->users[number_of(user_names, r->auth_user_add->name)], ERR_USER_ALREADY_EXIST);
    } else if (r->auth_role_add != NULL) {
        *error = add(&auth->roles[number_of(role_names, r->auth_role_add->name)], ERR_ROLE_ALREADY_EXIST);
    } else if (r->auth_user_grant_role != NULL) {
        *error = grant_role(auth, r->auth_user_grant_role);
    } else if (r->auth_role_grant_permission != NULL) {
        *error = grant(auth, r->auth_role_grant_permission);
    } else if (r->auth_role_revoke_permission != NULL) {
        *error = revoke(auth, r->auth_role_revoke_permission);
    } else if (r->auth_enable != NULL) {
        *error = enable(auth);
    } else if (r->auth_disable != NULL) {
        disable(auth);
    }
    if (!about || *error != 0) {
        *auth = before;
    }
    return about;
}
