#include "grpc/service/observe/audit.h"

#include "grpc/service/observe/write_attribution.h"
#include "tests/support/kv_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct bytes metadata(const struct call *call, struct bytes name)
{
    (void)call;
    return bytes_equal(name, bytes_str("user-agent")) ? bytes_str("tester/1") : (struct bytes){0};
}

static const struct call_ops ops = {.metadata = metadata};

static struct bytes certificate; /* of who calls */

/* The line of a call; "" if it has none. */
static const char *line_of(struct audit *audit, const char *path, const ProtobufCMessage *request, enum grpc_code code)
{
    static char text[8192];
    const struct call_route route = {.path = path, .kind = CALL_UNARY};
    struct call call = {.ops = &ops, .route = &route, .peer = "10.0.0.4:5", .request = request, .request_bytes = 7};
    call.stage_ns[CALL_RECEIVED] = 1000000;
    call.stage_ns[CALL_STARTED] = 1500000;
    call.stage_ns[CALL_AGREED] = 9000000;
    call.stage_ns[CALL_FLUSHED] = 9100000;
    call.common_name = certificate;
    audit->lines.len = 0;
    audit_call(audit, &call, code, 1798127012345);
    memcpy(text, audit->lines.len == 0 ? (uint8_t *)"" : audit->lines.data, audit->lines.len);
    text[audit->lines.len] = '\0';
    return text;
}

static ProtobufCBinaryData data(const char *text)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)text, .len = strlen(text)};
}

static const char *put(struct audit *audit, const char *key)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = data(key);
    request.value = data("secret");
    return line_of(audit, "/etcdserverpb.KV/Put", &request.base, GRPC_OK);
}

static void test_a_line_has_everything_but_the_value(void **state)
{
    (void)state;
    struct audit audit = {.level = AUDIT_WRITES, .member = "a"};
    assert_string_equal(put(&audit, "/registry/pods/x"),
                        "{\"member\":\"a\",\"time\":\"2026-12-24T15:43:32.345Z\",\"method\":\"Put\",\"keys\":"
                        "[\"/registry/pods/x\"],\"from\":\"10.0.0.4:5\",\"agent\":\"tester/1\","
                        "\"bytes\":7,\"us\":8100,\"slowest\":\"agree\"}\n");
    assert_non_null(strstr(put(&audit, "a\"\n\xff"), "\"keys\":[\"a\\\"\\n\\ufffd\"]"));
    audit_free(&audit);
}

/* One after the other at the same address. */
static void test_a_line_names_the_certificate_of_its_call(void **state)
{
    (void)state;
    struct audit audit = {.level = AUDIT_WRITES, .member = "a"};
    certificate = bytes_str("ann");
    assert_non_null(strstr(put(&audit, "a"), "\"certificate\":\"ann\""));
    certificate = bytes_str("bob");
    assert_non_null(strstr(put(&audit, "a"), "\"certificate\":\"bob\""));
    certificate = (struct bytes){0};
    assert_null(strstr(put(&audit, "a"), "certificate"));
    audit_free(&audit);
}

static void test_levels(void **state)
{
    (void)state;
    struct audit audit = {.level = AUDIT_WRITES, .member = "a"};
    Etcdserverpb__DeleteRangeRequest del = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__MemberRemoveRequest removal = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    Etcdserverpb__MemberListRequest list = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    static const bool lines[][6] = {
        [AUDIT_DELETES] = {0, 0, 1, 0, 1, 0}, [AUDIT_WRITES] = {1, 0, 1, 0, 1, 0}, [AUDIT_ALL] = {1, 1, 1, 1, 1, 1}};
    removal.id = 0xabc;
    for (int level = AUDIT_DELETES; level <= AUDIT_ALL; level++) {
        audit.level = (enum audit_level)level;
        assert_int_equal(*put(&audit, "a") != '\0', lines[level][0]);
        assert_int_equal(*put(&audit, AUDIT_QUIET "n1") != '\0', lines[level][1]);
        assert_int_equal(*line_of(&audit, "/KV/DeleteRange", &del.base, GRPC_OK) != '\0', lines[level][2]);
        assert_int_equal(*line_of(&audit, "/KV/Range", &range.base, GRPC_OK) != '\0', lines[level][3]);
        const char *line = line_of(&audit, "/Cluster/MemberRemove", &removal.base, GRPC_PERMISSION_DENIED);
        assert_int_equal(*line != '\0', lines[level][4]);
        assert_non_null(strstr(line, "\"id\":\"abc\",\"code\":\"PermissionDenied\""));
        assert_int_equal(*line_of(&audit, "/Cluster/MemberList", &list.base, GRPC_OK) != '\0', lines[level][5]);
    }
    audit_free(&audit);
}

/* More keys than are shown, and long ones. */
static void test_a_line_stays_short(void **state)
{
    (void)state;
    struct audit audit = {.level = AUDIT_WRITES, .member = "a"};
    static Etcdserverpb__PutRequest puts[100];
    static Etcdserverpb__RequestOp ops_of_it[100];
    Etcdserverpb__RequestOp *success[100];
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    char key[5000];
    memset(key, 'k', sizeof key);
    for (size_t i = 0; i < 100; i++) {
        etcdserverpb__put_request__init(&puts[i]);
        etcdserverpb__request_op__init(&ops_of_it[i]);
        puts[i].key = (ProtobufCBinaryData){.data = (uint8_t *)key, .len = i == 0 ? sizeof key : 3};
        ops_of_it[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ops_of_it[i].request_put = &puts[i];
        success[i] = &ops_of_it[i];
    }
    txn.success = success;
    txn.n_success = 100;
    const char *line = line_of(&audit, "/etcdserverpb.KV/Txn", &txn.base, GRPC_OK);
    assert_in_range(strlen(line), 500, 1000);
    assert_non_null(strstr(line, "\"kkk\"],\"key_count\":100,\"operations\":100,"));
    audit_free(&audit);
}

static bool deletion_is_logged(const char *key, ProtobufCBinaryData end)
{
    struct audit audit = {.level = AUDIT_WRITES, .member = "a"};
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = data(key);
    request.range_end = end;
    bool logged = *line_of(&audit, "/KV/DeleteRange", &request.base, GRPC_OK) != '\0';
    audit_free(&audit);
    return logged;
}

static void test_a_range_is_quiet_only_if_all_of_it_is(void **state)
{
    (void)state;
    uint8_t zero = 0;
    assert_false(deletion_is_logged(AUDIT_QUIET "n1", data("")));
    assert_false(deletion_is_logged(AUDIT_QUIET "a", data(AUDIT_QUIET "b")));
    assert_false(deletion_is_logged(AUDIT_QUIET, data("/registry/leases0")));
    assert_true(deletion_is_logged(AUDIT_QUIET, data("/registry/leases00")));
    assert_true(deletion_is_logged(AUDIT_QUIET, (ProtobufCBinaryData){.data = &zero, .len = 1}));
    assert_true(deletion_is_logged("/registry/leases", data("/registry/leases0")));
}

/* Control characters grow sixfold in JSON. */
static char *long_name(void)
{
    static char name[100000];
    memset(name, 1, sizeof name - 1);
    return name;
}

static void test_long_names_are_cut(void **state)
{
    (void)state;
    struct audit audit = {.level = AUDIT_WRITES, .member = long_name()};
    Etcdserverpb__AuthUserGrantRoleRequest request = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    request.user = request.role = long_name();
    certificate = bytes_str(long_name());
    assert_in_range(strlen(line_of(&audit, "/Auth/UserGrantRole", &request.base, GRPC_INVALID_ARGUMENT)), 900, 1400);
    assert_in_range(strlen(put(&audit, long_name())), 900, 1400);
    assert_int_equal(audit.count, 2);
    certificate = (struct bytes){0};
    audit_free(&audit);
}

static void test_all_changed_keys_are_listed_on_bounded_lines(void **state)
{
    (void)state;
    enum { KEYS = 300 };
    struct kv_fixture bed;
    char key[700];
    kv_fixture_open(&bed, &(struct kv_config){0});
    for (int i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "key%03d%0*d", i, 2 * i, 0);
        kv_fixture_put(&bed, key, "", 0);
    }
    assert_int_equal(kv_fixture_delete(&bed, "k", data("l")), KEYS);
    struct audit audit = {.level = AUDIT_DELETES, .member = long_name()};
    const struct author author = {long_name(), long_name(), long_name(), long_name()};
    const struct audit_write write = {bed.apply.request, bed.kv, KEYS + 2, .method = "DeleteRange", .author = &author};
    audit_write(&audit, &write, 0);
    assert_int_equal(audit.longest_record, audit.lines.len);
    buffer_append(&audit.lines, "", 1);
    int listed = 0;
    char *first = (char *)audit.lines.data;
    for (char *line = first, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        *end = '\0';
        assert_in_range(end + 1 - line, 1, AUDIT_LINE_BYTES);
        assert_non_null(strstr(line, line == first ? "\"revision\":302," : "\"continues\":302,\"user\":"));
        assert_string_equal(end - 3, "\"]}");
        for (const char *at = line; (at = strstr(at + 1, "\"key")) != NULL;) {
            snprintf(key, sizeof key, "\"key%03d", listed);
            listed += strncmp(at, key, strlen(key)) == 0;
        }
    }
    assert_int_equal(listed, KEYS);
    audit_free(&audit);
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_line_has_everything_but_the_value),
        cmocka_unit_test(test_a_line_names_the_certificate_of_its_call),
        cmocka_unit_test(test_levels),
        cmocka_unit_test(test_a_line_stays_short),
        cmocka_unit_test(test_a_range_is_quiet_only_if_all_of_it_is),
        cmocka_unit_test(test_long_names_are_cut),
        cmocka_unit_test(test_all_changed_keys_are_listed_on_bounded_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
