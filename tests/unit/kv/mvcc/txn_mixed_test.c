/* Txns that members of etcd 3.5 and 3.6 would not all apply alike are not proposed. */
#include "kv/mvcc/txn_mixed.h"

#include "kv/auth/auth.h"
#include "tests/support/core_fixture.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* The messages live until the end of the enclosing block. */
#define MESSAGE(Type, name, ...)                                                                                       \
    (&(Etcdserverpb__##Type){.base = {.descriptor = &etcdserverpb__##name##__descriptor}, __VA_ARGS__})
#define OP(KIND, ...)                                                                                                  \
    MESSAGE(RequestOp, request_op, .request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_##KIND, __VA_ARGS__)
#define PUT(k) OP(PUT, .request_put = MESSAGE(PutRequest, put_request, .key = kv_fixture_bytes(k)))
#define DEL(k)                                                                                                         \
    OP(DELETE_RANGE,                                                                                                   \
       .request_delete_range = MESSAGE(DeleteRangeRequest, delete_range_request, .key = kv_fixture_bytes(k)))
#define GET(k, at)                                                                                                     \
    OP(RANGE, .request_range = MESSAGE(RangeRequest, range_request, .key = kv_fixture_bytes(k), .revision = (at)))
#define OPS(...) ((Etcdserverpb__RequestOp *[]){__VA_ARGS__})
#define THEN(...) .success = OPS(__VA_ARGS__), .n_success = sizeof OPS(__VA_ARGS__) / sizeof(void *)
#define ELSE(...) .failure = OPS(__VA_ARGS__), .n_failure = sizeof OPS(__VA_ARGS__) / sizeof(void *)
#define TXN(...) MESSAGE(TxnRequest, txn_request, __VA_ARGS__)
#define NESTED(...) OP(TXN, .request_txn = TXN(__VA_ARGS__))
#define ENTRY(...) MESSAGE(InternalRaftRequest, internal_raft_request, __VA_ARGS__)

static void apply(struct kv_fixture *bed, Etcdserverpb__InternalRaftRequest *entry)
{
    int error;
    kv_fixture_apply(bed, entry, &error);
    assert_int_equal(error, 0);
}

static void open_at_version(struct kv_fixture *bed, char *version)
{
    Membershippb__ClusterVersionSetRequest set = MEMBERSHIPPB__CLUSTER_VERSION_SET_REQUEST__INIT;
    set.ver = version;
    kv_fixture_open(bed, NULL);
    apply(bed, ENTRY(.cluster_version_set = &set));
}

static int admit(struct kv_fixture *bed, const Etcdserverpb__TxnRequest *txn)
{
    const char *refusal = NULL;
    int error = txn_mixed_admit(bed->kv, bed->who, txn, &refusal);
    assert_int_equal(refusal != NULL, error == ERR_NOT_CAPABLE);
    return error;
}

static void test_a_write_with_a_read_at_a_revision_is_refused_at_3_5_and_3_6(void **state)
{
    (void)state;
    char *versions[] = {"3.5.0", "3.6.0", "3.7.0", "3.0.0"};
    for (size_t i = 0; i < 4; i++) {
        struct kv_fixture bed;
        open_at_version(&bed, versions[i]);
        int expected = i < 2 ? ERR_NOT_CAPABLE : 0;
        assert_int_equal(admit(&bed, TXN(THEN(PUT("a"), GET("a", 1)))), expected);
        assert_int_equal(admit(&bed, TXN(ELSE(GET("a", -2), DEL("a")))), expected);
        assert_int_equal(admit(&bed, TXN(THEN(GET("a", 9), NESTED(ELSE(PUT("a")))))), expected);
        assert_int_equal(admit(&bed, TXN(THEN(PUT("a"), NESTED(THEN(GET("a", 9)))))), expected);

        assert_int_equal(admit(&bed, TXN(THEN(PUT("a"), GET("a", 0)))), 0);
        assert_int_equal(admit(&bed, TXN(THEN(PUT("a")), ELSE(GET("a", 9)))), 0);
        assert_int_equal(admit(&bed, TXN(THEN(NESTED(THEN(GET("a", 9)))))), 0);
        kv_fixture_close(&bed);
    }
}

/* The user "u" may read and write the key "a". */
static void enable_auth(struct kv_fixture *bed)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    permission.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    permission.key = kv_fixture_bytes("a");
    char *names[] = {"root", "u"};
    for (size_t i = 0; i < 2; i++) {
        apply(bed, ENTRY(.auth_user_add = MESSAGE(AuthUserAddRequest, auth_user_add_request, .name = names[i],
                                                  .hashedpassword = "aGFzaA==")));
        apply(bed, ENTRY(.auth_role_add = MESSAGE(AuthRoleAddRequest, auth_role_add_request, .name = names[i])));
        apply(bed, ENTRY(.auth_user_grant_role = MESSAGE(AuthUserGrantRoleRequest, auth_user_grant_role_request,
                                                         .user = names[i], .role = names[i])));
    }
    apply(bed, ENTRY(.auth_role_grant_permission =
                         MESSAGE(AuthRoleGrantPermissionRequest, auth_role_grant_permission_request, .name = "u",
                                 .perm = &permission)));
    apply(bed, ENTRY(.auth_enable = MESSAGE(AuthEnableRequest, auth_enable_request, )));
}

static void test_a_write_with_a_forbidden_read_is_refused(void **state)
{
    (void)state;
    struct kv_fixture bed;
    open_at_version(&bed, "3.6.0");
    enable_auth(&bed);
    assert_int_equal(admit(&bed, TXN(THEN(PUT("a"), GET("a", 0)))), ERR_USER_EMPTY);
    bed.who = (struct auth_who){"u", kv_auth(bed.kv)->revision};
    assert_int_equal(admit(&bed, TXN(THEN(PUT("a"), GET("a", 0)))), 0);
    assert_int_equal(admit(&bed, TXN(THEN(PUT("a"), GET("b", 0)))), ERR_PERMISSION_DENIED);
    assert_int_equal(admit(&bed, TXN(THEN(PUT("a")), ELSE(GET("b", 0)))), ERR_PERMISSION_DENIED);
    kv_fixture_close(&bed);
}

static void test_the_entry_of_an_old_proposer_is_rejected_as_that_member_rejects_it(void **state)
{
    (void)state;
    struct kv_fixture bed;
    int error;
    open_at_version(&bed, "3.6.0");
    kv_fixture_txn(&bed, TXN(THEN(PUT("a"), GET("a", 9))), &error);
    assert_int_equal(error, ERR_FUTURE_REV);
    kv_fixture_crash(&bed, 0);
    kv_fixture_replay(&bed);
    assert_int_equal(kv_revision(bed.kv), 1);
    kv_fixture_close(&bed);
}

static void test_a_refused_txn_never_reaches_the_log(void **state)
{
    (void)state;
    struct core_fixture bed = {0};
    struct bed_request downgrade = {0}, request = {0};
    Membershippb__DowngradeInfoSetRequest info = MEMBERSHIPPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    info.enabled = true;
    info.ver = "3.6.0";
    core_fixture_open(&bed);
    core_fixture_ready(&bed);
    assert_int_equal(core_fixture_propose(&bed, &downgrade, ENTRY(.downgrade_info_set = &info)), 0);
    core_fixture_advance(&bed, 10000);
    assert_string_equal(kv_cluster_version(bed.kv), "3.6.0");
    assert_int_equal(core_fixture_propose(&bed, &request, ENTRY(.txn = TXN(THEN(PUT("a"), GET("a", 1))))),
                     ERR_NOT_CAPABLE);
    assert_non_null(strstr(request.request.refusal, "send the read as a separate request"));
    core_fixture_run(&bed);
    assert_int_equal(kv_revision(bed.kv), 1);
    core_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_with_a_read_at_a_revision_is_refused_at_3_5_and_3_6),
        cmocka_unit_test(test_a_write_with_a_forbidden_read_is_refused),
        cmocka_unit_test(test_the_entry_of_an_old_proposer_is_rejected_as_that_member_rejects_it),
        cmocka_unit_test(test_a_refused_txn_never_reaches_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
