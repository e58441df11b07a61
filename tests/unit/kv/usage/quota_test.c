/* Prefix quotas: what is admitted, what requests in flight reserve, and who may change a quota or learn of it. */
#include "kv/usage/quota.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define NEW(bed, name) new_message(bed, &etcdserverpb__##name##__descriptor)

typedef Etcdserverpb__InternalRaftRequest Request;

static const char *refusal; /* of the last admission */

static void *new_message(struct kv_fixture *bed, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = arena_alloc(&bed->arena, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

static Request *put(struct kv_fixture *bed, const char *key)
{
    Request *request = NEW(bed, internal_raft_request);
    request->put = NEW(bed, put_request);
    request->put->key = kv_fixture_bytes(key);
    return request;
}

static Request *delete_range(struct kv_fixture *bed, const char *key, const char *end)
{
    Request *request = NEW(bed, internal_raft_request);
    request->delete_range = NEW(bed, delete_range_request);
    request->delete_range->key = kv_fixture_bytes(key);
    request->delete_range->range_end = kv_fixture_bytes(end);
    return request;
}

static Request *txn(struct kv_fixture *bed, Request *const *parts, size_t count)
{
    Request *request = NEW(bed, internal_raft_request);
    request->txn = NEW(bed, txn_request);
    request->txn->success = arena_alloc(&bed->arena, count * sizeof *request->txn->success);
    request->txn->n_success = count;
    for (size_t i = 0; i < count; i++) {
        Etcdserverpb__RequestOp *op = request->txn->success[i] = NEW(bed, request_op);
        if (parts[i]->put != NULL) {
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
            op->request_put = parts[i]->put;
        } else if (parts[i]->txn != NULL) {
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
            op->request_txn = parts[i]->txn;
        } else {
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
            op->request_delete_range = parts[i]->delete_range;
        }
    }
    return request;
}

/* Ten transactions deep, in failure branches. */
static Request *nested(struct kv_fixture *bed, Request *request)
{
    for (int depth = 0; depth < 10; depth++) {
        request = txn(bed, &request, 1);
        request->txn->failure = request->txn->success;
        request->txn->n_failure = 1;
        request->txn->n_success = 0;
    }
    return request;
}

static int hold(struct kv_fixture *bed, const Request *request, uint64_t id)
{
    struct quota_admission admission = {.request = request, .request_id = id, .who = bed->who};
    int error = quota_admit(bed->kv, &admission);
    refusal = admission.refusal;
    return error;
}

static int admit(struct kv_fixture *bed, const Request *request)
{
    int error = hold(bed, request, UINT64_MAX);
    quota_release(bed->kv, UINT64_MAX);
    return error;
}

static const char *over(struct kv_fixture *bed, const char *key)
{
    int error = admit(bed, put(bed, key));
    assert_int_equal(error, refusal == NULL ? 0 : ERR_NO_SPACE);
    return refusal;
}

static const char *over_in_txn(struct kv_fixture *bed, const char *const *keys, size_t count)
{
    Request *puts[4];
    for (size_t i = 0; i < count; i++) {
        puts[i] = put(bed, keys[i]);
    }
    admit(bed, txn(bed, puts, count));
    return refusal;
}

static void apply(struct kv_fixture *bed, Request *request)
{
    int error = 0;
    kv_fixture_apply(bed, request, &error);
    assert_int_equal(error, 0);
}

static void test_only_new_keys_are_refused(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "/r/a", "1", 0);
    kv_fixture_put(&bed, "/r/b", "1", 0);
    assert_null(over(&bed, "/r/c"));
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=3", 0);
    assert_null(over(&bed, "/r/c"));
    kv_fixture_put(&bed, "/r/c", "1", 0);
    assert_string_equal(over(&bed, "/r/d"),
                        "quota of /r/ reached: cannot create keys, 3 of 3 keys are used (see kedgectl quota list)");
    assert_null(over(&bed, "/r/c"));
    assert_null(over(&bed, "/s"));
    kv_fixture_delete(&bed, "/r/a", kv_fixture_bytes(""));
    assert_null(over(&bed, "/r/d"));
    assert_null(over(&bed, "/r/a"));
    kv_fixture_close(&bed);
}

static void test_a_txn_counts_all_that_it_creates(void **state)
{
    (void)state;
    struct kv_fixture bed;
    static const char *const keys[] = {"/r/a", "/r/b", "/r/c"};
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "/r/a", "1", 0);
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=2", 0);
    assert_null(over_in_txn(&bed, keys, 2));
    assert_non_null(over_in_txn(&bed, keys, 3));
    assert_null(over_in_txn(&bed, keys, 1));
    kv_fixture_close(&bed);
}

static void test_quotas_change_and_go(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "/r/a", "a value of some length", 0);
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=1", 0);
    assert_non_null(over(&bed, "/r/b"));
    kv_fixture_put(&bed, "kedge/quota//r/", "bytes=10", 0);
    assert_non_null(strstr(over(&bed, "/r/b"), "of 10 bytes"));
    kv_fixture_put(&bed, "kedge/quota//r/", "rubbish", 0);
    assert_null(over(&bed, "/r/b"));
    kv_fixture_put(&bed, "kedge/quota/", "keys=0", 0);
    assert_non_null(over(&bed, "anything"));
    kv_fixture_delete(&bed, "kedge/quota/", kv_fixture_bytes("kedge/quota0"));
    assert_null(over(&bed, "/r/b"));
    kv_fixture_close(&bed);
}

static void test_values_of_quotas(void **state)
{
    (void)state;
    struct quota quota;
    assert_true(quota_parse(bytes_str("keys=5 bytes=7"), &quota));
    assert_int_equal(quota.keys, 5);
    assert_int_equal(quota.bytes, 7);
    assert_true(quota_parse(bytes_str("bytes=7"), &quota));
    assert_int_equal(quota.keys, UINT64_MAX);
    static const char *const wrong[] = {"",        "keys",           "keys=",   "keys=5 ",
                                        "keys=-1", "keys=5,bytes=7", "keys=5x", "keys=9999999999999999999"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(quota_parse(bytes_str(wrong[i]), &quota));
    }
}

static void test_every_enclosing_quota_applies_at_any_depth(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=1", 0);
    kv_fixture_put(&bed, "kedge/quota//r/a/", "keys=0", 0);
    kv_fixture_put(&bed, "kedge/quota//r/b/", "keys=9", 0);
    kv_fixture_put(&bed, "kedge/quota/\x1b[2J\n\xff", "keys=0", 0);
    assert_non_null(strstr(over(&bed, "/r/a/1"), "quota of /r/a/ reached"));
    assert_null(over(&bed, "/r/b/1"));
    kv_fixture_put(&bed, "/r/b/1", "1", 0);
    assert_non_null(strstr(over(&bed, "/r/b/2"), "quota of /r/ reached"));
    assert_non_null(strstr(over(&bed, "/r/c"), "quota of /r/ reached"));
    assert_int_equal(admit(&bed, nested(&bed, put(&bed, "/r/c"))), ERR_NO_SPACE);
    assert_null(over(&bed, "/s"));
    assert_non_null(strstr(over(&bed, "\x1b[2J\n\xff"), "quota of \\x1b[2J\\n\\xff reached"));
    kv_fixture_close(&bed);
}

static void test_requests_in_flight_count(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=2", 0);
    assert_int_equal(hold(&bed, put(&bed, "/r/a"), 1), 0);
    assert_int_equal(hold(&bed, put(&bed, "/r/a"), 2), 0); /* the same key counts once */
    assert_int_equal(hold(&bed, put(&bed, "/r/b"), 3), 0);
    assert_non_null(strstr(over(&bed, "/r/c"), "0 of 2 keys are used and 3 more are requested"));
    kv_fixture_put(&bed, "kedge/quota//other/", "keys=2", 0); /* the table is read again */
    assert_non_null(over(&bed, "/r/c"));
    quota_release(bed.kv, 3);
    kv_fixture_put(&bed, "/r/a", "1", 0);
    assert_null(over(&bed, "/r/c"));
    kv_fixture_close(&bed);
}

/* Requests are applied in the order of admission, some time later. Deletions turn later updates into creations. */
static void test_random_requests_never_exceed_a_quota(void **state)
{
    (void)state;
    enum { STEPS = 4000, KEYS = 6 };
    static const char *const keys[] = {"/r/a", "/r/b", "/r/c", "/r/d", "/r/e", "/r/f", "/r/g", "/r/h", "/r/i", "/r/j"};
    static Request *queue[STEPS];
    struct kv_fixture bed;
    unsigned seed = 1, refused = 0;
    size_t admitted = 0, applied = 0;
    int64_t most = 0;
    kv_fixture_open(&bed, &(struct kv_config){.bulk_delete_keys = 4});
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=6", 0);
    for (int step = 0; step < STEPS; step++) {
        int kind = rand_r(&seed) % 16, at = rand_r(&seed) % 9, error = 0;
        Request *pair[] = {put(&bed, keys[at]), put(&bed, keys[at + 1])};
        queue[admitted] = kind == 0  ? delete_range(&bed, keys[at], "/s")
                          : kind < 4 ? delete_range(&bed, keys[at], "")
                          : kind < 7 ? txn(&bed, pair, 2)
                                     : pair[0];
        if (hold(&bed, queue[admitted], admitted + 1) == 0) {
            admitted++;
        } else {
            refused++;
        }
        while (applied < admitted && rand_r(&seed) % 2 == 0) {
            apply(&bed, queue[applied]);
            quota_release(bed.kv, ++applied);
            int64_t count =
                kv_fixture_range(&bed, kv_fixture_range_request(&bed, "/r/", kv_fixture_bytes("/s")), &error)->count;
            most = count > most ? count : most;
        }
    }
    assert_int_equal(most, KEYS);
    assert_true(refused > 0);
    kv_fixture_close(&bed);
}

static void test_new_keys_must_fit_into_a_quota_of_bytes(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_fixture_put(&bed, "kedge/quota//r/", "bytes=100", 0);
    Request *puts[] = {put(&bed, "/r/a"), put(&bed, "/r/b")};
    puts[0]->put->value = puts[1]->put->value = kv_fixture_bytes("fifty bytes of value, so that two of them are many");
    assert_int_equal(admit(&bed, txn(&bed, puts, 2)), ERR_NO_SPACE);
    assert_int_equal(hold(&bed, puts[0], 1), 0);
    assert_int_equal(admit(&bed, puts[1]), ERR_NO_SPACE);
    kv_fixture_close(&bed);
}

/* --- with authentication ------------------------------------------------------------------------------------------ */

/* A user with a role of the same name, which has one permission. */
static void add_user(struct kv_fixture *bed, char *name, Authpb__Permission__Type type, const char *key,
                     const char *end)
{
    Request *steps[4];
    for (size_t i = 0; i < 4; i++) {
        steps[i] = NEW(bed, internal_raft_request);
    }
    steps[0]->auth_user_add = NEW(bed, auth_user_add_request);
    steps[0]->auth_user_add->name = name;
    steps[0]->auth_user_add->options = new_message(bed, &authpb__user_add_options__descriptor);
    steps[0]->auth_user_add->options->no_password = true;
    steps[1]->auth_role_add = NEW(bed, auth_role_add_request);
    steps[1]->auth_role_add->name = name;
    steps[2]->auth_user_grant_role = NEW(bed, auth_user_grant_role_request);
    steps[2]->auth_user_grant_role->user = steps[2]->auth_user_grant_role->role = name;
    steps[3]->auth_role_grant_permission = NEW(bed, auth_role_grant_permission_request);
    steps[3]->auth_role_grant_permission->name = name;
    Authpb__Permission *permission = new_message(bed, &authpb__permission__descriptor);
    permission->permtype = type;
    permission->key = kv_fixture_bytes(key);
    permission->range_end = kv_fixture_bytes(end);
    steps[3]->auth_role_grant_permission->perm = permission;
    for (size_t i = 0; i < 4; i++) {
        apply(bed, steps[i]);
    }
}

static void become(struct kv_fixture *bed, const char *name)
{
    bed->who = (struct auth_who){name, name == NULL ? 0 : kv_auth(bed->kv)->revision};
}

static void open_with_users(struct kv_fixture *bed)
{
    kv_fixture_open(bed, &(struct kv_config){0});
    add_user(bed, "root", AUTHPB__PERMISSION__TYPE__READ, "x", "");
    add_user(bed, "app", AUTHPB__PERMISSION__TYPE__READWRITE, "/", "z");
    add_user(bed, "writer", AUTHPB__PERMISSION__TYPE__WRITE, "/r/", "/r0");
    add_user(bed, "reader", AUTHPB__PERMISSION__TYPE__READ, "/r/", "/r0");
    Request *enable = NEW(bed, internal_raft_request);
    enable->auth_enable = NEW(bed, auth_enable_request);
    apply(bed, enable);
    become(bed, "root");
}

static void test_only_root_changes_quotas(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_with_users(&bed);
    Request *grant = NEW(&bed, internal_raft_request), *revoke = NEW(&bed, internal_raft_request);
    grant->lease_grant = NEW(&bed, lease_grant_request);
    revoke->lease_revoke = NEW(&bed, lease_revoke_request);
    grant->lease_grant->id = revoke->lease_revoke->id = grant->lease_grant->ttl = 60;
    apply(&bed, grant);
    Request *changes[] = {put(&bed, "kedge/quota/"),
                          nested(&bed, put(&bed, "kedge/quota/x")),
                          delete_range(&bed, "kedge/quota//r/", ""),
                          delete_range(&bed, "k", "l"),
                          nested(&bed, delete_range(&bed, "a", "kedge/quota//r0")),
                          revoke};
    become(&bed, "app");
    assert_int_equal(admit(&bed, changes[0]), ERR_PERMISSION_DENIED);
    assert_int_equal(admit(&bed, changes[3]), 0); /* there is no quota in the range yet */
    assert_int_equal(admit(&bed, revoke), 0);
    become(&bed, "root");
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=1", 60);
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        become(&bed, "root");
        assert_int_equal(admit(&bed, changes[i]), 0);
        become(&bed, "app");
        assert_int_equal(admit(&bed, changes[i]), ERR_PERMISSION_DENIED);
        become(&bed, NULL);
        assert_int_equal(admit(&bed, changes[i]), ERR_USER_EMPTY);
    }
    become(&bed, "app");
    assert_int_equal(admit(&bed, delete_range(&bed, "a", "kedge/quota//r/")), 0);
    assert_int_equal(admit(&bed, delete_range(&bed, "kedge/quota0", "z")), 0);
    assert_int_equal(admit(&bed, put(&bed, "kedge/quota")), 0);
    kv_fixture_close(&bed);
}

static void test_a_quota_reveals_nothing_without_permission(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_with_users(&bed);
    kv_fixture_put(&bed, "/r/a", "1", 0);
    kv_fixture_put(&bed, "kedge/quota//r/", "keys=1", 0);
    for (int exists = 0; exists < 2; exists++) {
        become(&bed, NULL);
        assert_int_equal(hold(&bed, put(&bed, exists ? "/r/a" : "/r/b"), 1), ERR_USER_EMPTY);
        become(&bed, "reader");
        assert_int_equal(hold(&bed, put(&bed, exists ? "/r/a" : "/r/b"), 1), ERR_PERMISSION_DENIED);
        assert_null(refusal);
        assert_null(quota_oldest_hold(bed.kv));
    }
    become(&bed, "writer");
    assert_string_equal(over(&bed, "/r/b"), "quota of /r/ reached: cannot create keys (see kedgectl quota list)");
    assert_int_equal(admit(&bed, txn(&bed, (Request *[]){put(&bed, "/r/b"), put(&bed, "/s")}, 2)),
                     ERR_PERMISSION_DENIED);
    assert_null(refusal);
    become(&bed, "app");
    assert_non_null(strstr(over(&bed, "/r/b"), "1 of 1 keys"));
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_new_keys_are_refused),
        cmocka_unit_test(test_a_txn_counts_all_that_it_creates),
        cmocka_unit_test(test_quotas_change_and_go),
        cmocka_unit_test(test_values_of_quotas),
        cmocka_unit_test(test_every_enclosing_quota_applies_at_any_depth),
        cmocka_unit_test(test_requests_in_flight_count),
        cmocka_unit_test(test_random_requests_never_exceed_a_quota),
        cmocka_unit_test(test_new_keys_must_fit_into_a_quota_of_bytes),
        cmocka_unit_test(test_only_root_changes_quotas),
        cmocka_unit_test(test_a_quota_reveals_nothing_without_permission),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
