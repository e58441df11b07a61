/* What users may do, as entries of the log and reads are judged (facts: mvcc.md "Auth"; tests/e2e/auth/auth_test.py asks an
 * official etcd the same). */
#include "base/error.h"
#include "kv/auth/auth.h"
#include "tests/support/kv_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { READ = 0, WRITE = 1, BOTH = 2 };

static int apply(struct kv_fixture *bed, Etcdserverpb__InternalRaftRequest *request)
{
    int error;
    kv_fixture_apply(bed, request, &error);
    return error;
}

static void user(struct kv_fixture *bed, const char *name)
{
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    add.name = (char *)(uintptr_t)name;
    request.auth_user_add = &add;
    assert_int_equal(apply(bed, &request), 0);
}

static void grant(struct kv_fixture *bed, const char *name, const char *role)
{
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    grant.user = (char *)(uintptr_t)name;
    grant.role = (char *)(uintptr_t)role;
    request.auth_user_grant_role = &grant;
    assert_int_equal(apply(bed, &request), 0);
}

static void allow(struct kv_fixture *bed, const char *role, int type, const char *key, const char *end)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    Etcdserverpb__AuthRoleGrantPermissionRequest allow = ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    permission.permtype = (Authpb__Permission__Type)type;
    permission.key = kv_fixture_bytes(key);
    permission.range_end = kv_fixture_bytes(end);
    allow.name = (char *)(uintptr_t)role;
    allow.perm = &permission;
    request.auth_role_grant_permission = &allow;
    assert_int_equal(apply(bed, &request), 0);
}

static void become(struct kv_fixture *bed, const char *name)
{
    bed->who = (struct auth_who){.name = name, .revision = kv_auth(bed->kv)->revision};
}

/* alice reads [a, c) and [c, f), writes [a, b) and x; authentication is on, and she asks. */
static void open_bed(struct kv_fixture *bed)
{
    kv_fixture_open(bed, NULL);
    user(bed, "root");
    user(bed, "alice");
    user(bed, "eve");
    grant(bed, "root", "root");
    Etcdserverpb__AuthRoleAddRequest add = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    request.auth_role_add = &add;
    add.name = "one";
    assert_int_equal(apply(bed, &request), 0);
    add.name = "two";
    assert_int_equal(apply(bed, &request), 0);
    allow(bed, "one", READ, "a", "c");
    allow(bed, "one", WRITE, "x", "");
    allow(bed, "two", READ, "c", "f");
    allow(bed, "two", BOTH, "a", "b");
    allow(bed, "two", 7, "q", ""); /* of a kind that nobody knows */
    grant(bed, "alice", "one");
    grant(bed, "alice", "two");
    Etcdserverpb__AuthEnableRequest enable = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest on = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    on.auth_enable = &enable;
    assert_int_equal(apply(bed, &on), 0);
    become(bed, "alice");
}

static int put(struct kv_fixture *bed, const char *key, int64_t lease, bool prev_kv)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    put.key = kv_fixture_bytes(key);
    put.lease = lease;
    put.prev_kv = prev_kv;
    request.put = &put;
    return apply(bed, &request);
}

static int delete (struct kv_fixture *bed, const char *key, const char *end, bool prev_kv)
{
    Etcdserverpb__DeleteRangeRequest del = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    del.key = kv_fixture_bytes(key);
    del.range_end = kv_fixture_bytes(end);
    del.prev_kv = prev_kv;
    request.delete_range = &del;
    return apply(bed, &request);
}

static int read_permit(struct kv_fixture *bed, const char *key, const char *end, size_t end_len)
{
    const struct bytes range_end = bytes_of((const uint8_t *)end, end_len);
    return auth_permit(kv_auth(bed->kv), &bed->who, AUTH_READ, bytes_str(key), range_end);
}

static void test_ranges_of_several_roles_count_together(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_bed(&bed);
    assert_int_equal(read_permit(&bed, "a", "", 0), 0);
    assert_int_equal(read_permit(&bed, "a", "f", 1), 0);
    assert_int_equal(read_permit(&bed, "b", "e", 1), 0);
    assert_int_equal(read_permit(&bed, "a", "fa", 2), ERR_PERMISSION_DENIED);
    assert_int_equal(read_permit(&bed, "a", "\0", 1), ERR_PERMISSION_DENIED);
    assert_int_equal(read_permit(&bed, "f", "", 0), ERR_PERMISSION_DENIED);
    assert_int_equal(read_permit(&bed, "A", "b", 1), ERR_PERMISSION_DENIED);
    assert_int_equal(read_permit(&bed, "x", "", 0), ERR_PERMISSION_DENIED);
    assert_int_equal(read_permit(&bed, "q", "", 0), ERR_PERMISSION_DENIED);
    become(&bed, "root");
    assert_int_equal(read_permit(&bed, "a", "\0", 1), 0);
    become(&bed, "eve");
    assert_int_equal(read_permit(&bed, "a", "", 0), ERR_PERMISSION_DENIED);
    become(&bed, "nobody");
    assert_int_equal(read_permit(&bed, "a", "", 0), ERR_PERMISSION_DENIED);
    bed.who = (struct auth_who){.name = ""};
    assert_int_equal(read_permit(&bed, "a", "", 0), ERR_USER_EMPTY);
    bed.who = (struct auth_who){.name = "root", .revision = 1};
    assert_int_equal(read_permit(&bed, "a", "", 0), ERR_AUTH_OLD_REVISION);
    kv_fixture_close(&bed);
}

/* "alice" and "abide" are looked for at the same place, and each user who comes or goes moves the others' rows. */
static void test_who_asks_is_told_apart_from_who_asked_before(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_bed(&bed);
    assert_int_equal(read_permit(&bed, "a", "", 0), 0);
    become(&bed, "root");
    user(&bed, "abide");
    for (int i = 0; i < 2; i++) {
        become(&bed, "abide");
        assert_int_equal(read_permit(&bed, "a", "", 0), ERR_PERMISSION_DENIED);
        become(&bed, "alice");
        assert_int_equal(read_permit(&bed, "a", "", 0), 0);
    }
    become(&bed, "root");
    Etcdserverpb__AuthUserDeleteRequest delete = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    delete.name = "alice";
    request.auth_user_delete = &delete;
    assert_int_equal(apply(&bed, &request), 0);
    become(&bed, "alice");
    assert_int_equal(read_permit(&bed, "a", "", 0), ERR_PERMISSION_DENIED);
    kv_fixture_close(&bed);
}

static void take_permission(struct kv_fixture *bed, const char *role, const char *key, const char *end)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest take = ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    take.role = (char *)(uintptr_t)role;
    take.key = kv_fixture_bytes(key);
    take.range_end = kv_fixture_bytes(end);
    request.auth_role_revoke_permission = &take;
    assert_int_equal(apply(bed, &request), 0);
}

static void take_role(struct kv_fixture *bed, const char *name, const char *role)
{
    Etcdserverpb__AuthUserRevokeRoleRequest take = ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    take.name = (char *)(uintptr_t)name;
    take.role = (char *)(uintptr_t)role;
    request.auth_user_revoke_role = &take;
    assert_int_equal(apply(bed, &request), 0);
}

/* Who asks has the permissions of now, though they were merged for an answer before: PR14227. */
static void test_what_was_merged_for_a_user_ends_with_the_next_change(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_bed(&bed);
    assert_int_equal(read_permit(&bed, "d", "", 0), 0);
    become(&bed, "root");
    take_permission(&bed, "two", "c", "f");
    become(&bed, "alice");
    assert_int_equal(read_permit(&bed, "d", "", 0), ERR_PERMISSION_DENIED);
    assert_int_equal(read_permit(&bed, "b", "", 0), 0);
    become(&bed, "root");
    allow(&bed, "two", READ, "c", "f");
    take_role(&bed, "alice", "one");
    become(&bed, "alice");
    assert_int_equal(read_permit(&bed, "d", "", 0), 0);
    assert_int_equal(read_permit(&bed, "b", "", 0), ERR_PERMISSION_DENIED);
    kv_fixture_close(&bed);
}

static void test_changes_are_judged_when_they_are_applied(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_bed(&bed);
    int64_t revision = kv_revision(bed.kv);
    assert_int_equal(put(&bed, "c", 0, false), ERR_PERMISSION_DENIED);
    assert_int_equal(put(&bed, "x", 0, true), ERR_PERMISSION_DENIED); /* she may not read it */
    assert_int_equal(delete (&bed, "a", "c", false), ERR_PERMISSION_DENIED);
    assert_int_equal(delete (&bed, "x", "", true), ERR_PERMISSION_DENIED);
    assert_int_equal(kv_revision(bed.kv), revision);
    assert_int_equal(put(&bed, "x", 0, false), 0);
    assert_int_equal(put(&bed, "a", 0, true), 0);
    assert_int_equal(delete (&bed, "a", "b", true), 0);
    assert_int_equal(kv_revision(bed.kv), revision + 3);
    kv_fixture_close(&bed);
}

static Etcdserverpb__RequestOp *operation(struct kv_fixture *bed)
{
    Etcdserverpb__RequestOp *op = arena_alloc(&bed->arena, sizeof *op);
    etcdserverpb__request_op__init(op);
    return op;
}

static Etcdserverpb__RequestOp *put_op(struct kv_fixture *bed, const char *key)
{
    Etcdserverpb__RequestOp *op = operation(bed);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = arena_alloc(&bed->arena, sizeof *op->request_put);
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = kv_fixture_bytes(key);
    return op;
}

/* A txn that compares `key`, with one operation in the branch that is not taken. */
static int txn(struct kv_fixture *bed, const char *key, Etcdserverpb__RequestOp *failure)
{
    int error;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    compare.key = kv_fixture_bytes(key);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
    txn.compare = compares;
    txn.n_compare = 1;
    txn.failure = &failure;
    txn.n_failure = 1;
    kv_fixture_txn(bed, &txn, &error);
    return error;
}

static Etcdserverpb__RequestOp *nested(struct kv_fixture *bed, Etcdserverpb__RequestOp *inner)
{
    Etcdserverpb__RequestOp *op = operation(bed);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    op->request_txn = arena_alloc(&bed->arena, sizeof *op->request_txn);
    etcdserverpb__txn_request__init(op->request_txn);
    op->request_txn->failure = arena_alloc(&bed->arena, sizeof inner);
    op->request_txn->failure[0] = inner;
    op->request_txn->n_failure = 1;
    return op;
}

/* CVE-2026-33343, PR21681 */
static void test_a_txn_is_judged_with_all_that_is_nested_in_it(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_bed(&bed);
    assert_int_equal(txn(&bed, "a", put_op(&bed, "a")), 0);
    assert_int_equal(txn(&bed, "x", put_op(&bed, "a")), ERR_PERMISSION_DENIED); /* she may not read it */
    assert_int_equal(txn(&bed, "a", put_op(&bed, "c")), ERR_PERMISSION_DENIED);
    Etcdserverpb__RequestOp *shows = put_op(&bed, "x");
    assert_int_equal(txn(&bed, "a", shows), 0);
    shows->request_put->prev_kv = true;
    assert_int_equal(txn(&bed, "a", shows), ERR_PERMISSION_DENIED);
    assert_int_equal(txn(&bed, "a", nested(&bed, put_op(&bed, "a"))), 0);
    assert_int_equal(txn(&bed, "a", nested(&bed, put_op(&bed, "c"))), ERR_PERMISSION_DENIED);
    assert_int_equal(txn(&bed, "a", nested(&bed, nested(&bed, put_op(&bed, "c")))), ERR_PERMISSION_DENIED);
    kv_fixture_close(&bed);
}

static int read_txn(struct kv_fixture *bed, const Etcdserverpb__TxnRequest *request)
{
    struct kv_txn_read read = {.request = request, .arena = &bed->arena, .who = bed->who};
    while (kv_txn_read_step(bed->kv, &read, 1) == KV_MORE) {
    }
    return read.error;
}

static void test_a_txn_without_anything_in_it_is_anybodys(void **state)
{
    (void)state;
    struct kv_fixture bed;
    const Etcdserverpb__TxnRequest empty = ETCDSERVERPB__TXN_REQUEST__INIT;
    open_bed(&bed);
    bed.who = (struct auth_who){.name = ""};
    assert_int_equal(read_txn(&bed, &empty), 0);
    bed.who = (struct auth_who){.name = "alice", .revision = 1};
    assert_int_equal(read_txn(&bed, &empty), ERR_AUTH_OLD_REVISION);
    kv_fixture_close(&bed);
}

static int revoke(struct kv_fixture *bed, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    revoke.id = id;
    request.lease_revoke = &revoke;
    return apply(bed, &request);
}

static void test_who_may_not_write_a_leases_keys_may_not_end_it_nor_tie_others_to_it(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_bed(&bed);
    bed.budget = 1;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    grant.id = 5;
    grant.ttl = 100;
    request.lease_grant = &grant;
    assert_int_equal(apply(&bed, &request), 0);
    assert_int_equal(put(&bed, "a", 5, false), 0);
    assert_int_equal(put(&bed, "aa", 5, true), 0);
    become(&bed, "root");
    assert_int_equal(put(&bed, "c", 5, false), 0);
    become(&bed, "alice");
    assert_int_equal(put(&bed, "a", 5, false), ERR_PERMISSION_DENIED);
    assert_int_equal(revoke(&bed, 5), ERR_PERMISSION_DENIED);
    become(&bed, "root");
    assert_int_equal(delete (&bed, "c", "", false), 0);
    become(&bed, "alice");
    assert_int_equal(revoke(&bed, 5), 0);
    kv_fixture_close(&bed);
}

/* Otherwise a Raft snapshot could free the state machine between two slices. */
static void test_a_txn_that_is_being_authorized_keeps_its_state_machine_in_use(void **state)
{
    (void)state;
    struct kv_fixture bed;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT, *ops[] = {&op, &op, &op, &op};
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &range;
    request.success = ops;
    request.n_success = 4;
    open_bed(&bed);
    kv_fixture_commit(&bed);
    for (int way = 0; way < 3; way++) { /* allowed, canceled, denied */
        range.key = kv_fixture_bytes(way == 2 ? "z" : "a");
        struct kv_txn_read read = {.request = &request, .who = bed.who, .arena = &bed.arena};
        while (kv_txn_read_step(bed.kv, &read, 1) == KV_MORE) {
            assert_false(kv_unused(bed.kv));
            if (way == 1) {
                kv_txn_read_cancel(bed.kv, &read);
                break;
            }
        }
        assert_int_equal(read.error, way == 2 ? ERR_PERMISSION_DENIED : 0);
        assert_true(kv_unused(bed.kv));
    }
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ranges_of_several_roles_count_together),
        cmocka_unit_test(test_who_asks_is_told_apart_from_who_asked_before),
        cmocka_unit_test(test_what_was_merged_for_a_user_ends_with_the_next_change),
        cmocka_unit_test(test_changes_are_judged_when_they_are_applied),
        cmocka_unit_test(test_a_txn_is_judged_with_all_that_is_nested_in_it),
        cmocka_unit_test(test_a_txn_without_anything_in_it_is_anybodys),
        cmocka_unit_test(test_a_txn_that_is_being_authorized_keeps_its_state_machine_in_use),
        cmocka_unit_test(test_who_may_not_write_a_leases_keys_may_not_end_it_nor_tie_others_to_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
