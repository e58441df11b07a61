/* A record with a wrong checksum fails the client's read that needs it, and is a fault for everything else. */
#include "base/error.h"
#include "base/pb/pb.h"
#include "tests/support/kv_fixture.h"
#include "tests/support/lmdb_fixture.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define VALUE "the value that goes bad"

static struct kv_fixture bed;
static unsigned faults, corrupt_records;
static bool keeps_serving;

static void fault(const char *text)
{
    (void)text;
    faults++;
}

static bool corrupt_record(const char *text)
{
    assert_non_null(strstr(text, "record checksum mismatch"));
    corrupt_records++;
    return keeps_serving;
}

static void corrupt_value(const char *path)
{
    static char content[1 << 18];
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    const ssize_t len = pread(fd, content, sizeof content, 0);
    assert_true(len > 0);
    const char *at = memmem(content, (size_t)len, VALUE, strlen(VALUE));
    assert_non_null(at);
    assert_int_equal(pwrite(fd, "X", 1, at - content), 1);
    close(fd);
}

/* Keys a and c are intact, and b is corrupt. */
static int setup(void **state)
{
    lmdb_fixture_setup(state);
    const struct lmdb_fixture *files = *state;
    const struct backend_lmdb_config config = {
        .path = files->path, .map_bytes = 1 << 24, .fault = fault, .corrupt_record = corrupt_record};
    kv_fixture_open(&bed, &(struct kv_config){0});
    kv_close(bed.kv);
    backend_close(bed.backend);
    assert_int_equal(backend_open_lmdb(&config, &bed.backend, NULL), 0);
    assert_int_equal(kv_open(&bed.config, bed.backend, &bed.kv, NULL), 0);
    kv_fixture_put(&bed, "a", "1", 0);
    kv_fixture_put(&bed, "b", VALUE, 0);
    kv_fixture_put(&bed, "c", "3", 0);
    kv_fixture_commit(&bed);
    corrupt_value(files->path);
    faults = corrupt_records = 0;
    keeps_serving = true;
    return 0;
}

static int teardown(void **state)
{
    kv_fixture_close(&bed);
    return lmdb_fixture_teardown(state);
}

static Etcdserverpb__RangeRequest *request(const char *key, const char *end)
{
    return kv_fixture_range_request(&bed, key, kv_fixture_bytes(end));
}

static int get(const char *key)
{
    struct bytes row;
    int error;
    assert_true(kv_get(bed.kv, request(key, ""), &bed.arena, 0, &row, &error));
    return error;
}

static int range(const Etcdserverpb__RangeRequest *wanted)
{
    struct kv_range open = {0};
    uint8_t out[1000];
    size_t len;
    assert_int_equal(kv_range_start(bed.kv, wanted, &open), 0);
    int result = kv_range_resolve(&open, KV_BUDGET);
    result = result != KV_DONE ? result : kv_fixture_read(&open, out, sizeof out, &len);
    kv_range_end(&open);
    return result;
}

static Etcdserverpb__TxnRequest *txn_that_reads(const char *key)
{
    static Etcdserverpb__RequestOp op, *ops[] = {&op};
    static Etcdserverpb__TxnRequest txn;
    etcdserverpb__request_op__init(&op);
    etcdserverpb__txn_request__init(&txn);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = request(key, "");
    txn.success = ops;
    txn.n_success = 1;
    return &txn;
}

static int read_only_txn(const char *key)
{
    struct kv_txn_read read = {.request = txn_that_reads(key), .arena = &bed.arena};
    assert_int_equal(kv_txn_read_step(bed.kv, &read, KV_BUDGET), KV_DONE);
    return read.error;
}

static void test_only_the_reads_that_need_the_record_fail(void **state)
{
    (void)state;
    Etcdserverpb__RangeRequest *sorted = request("a", "d");
    sorted->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    assert_int_equal(get("b"), ERR_CORRUPT_RECORD);
    assert_int_equal(range(request("a", "d")), ERR_CORRUPT_RECORD);
    assert_int_equal(range(sorted), ERR_CORRUPT_RECORD);
    assert_int_equal(read_only_txn("b"), ERR_CORRUPT_RECORD);
    assert_int_equal(corrupt_records, 4);

    int error;
    assert_int_equal(get("a"), 0);
    assert_int_equal(range(request("c", "d")), KV_DONE);
    assert_int_equal(read_only_txn("c"), 0);
    assert_non_null(kv_fixture_txn(&bed, txn_that_reads("c"), &error));
    assert_int_equal(faults, 0);
}

static void test_apply_never_goes_on_without_the_record(void **state)
{
    (void)state;
    assert_int_equal(get("b"), ERR_CORRUPT_RECORD);
    Etcdserverpb__InternalRaftRequest entry = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    entry.txn = txn_that_reads("b");
    struct kv_apply apply = {.index = bed.index + 1,
                             .term = bed.term,
                             .type = KV_ENTRY_NORMAL,
                             .data = pb_pack(&entry.base, &bed.arena),
                             .arena = &bed.arena,
                             .wanted = true};
    kv_apply_begin(bed.kv, &apply);
    assert_int_equal(kv_apply_step(bed.kv, &apply, KV_BUDGET), ERR_CORRUPT_DATA);
    assert_int_equal(faults, 1);
    assert_int_equal(corrupt_records, 1);
}

static void test_the_host_may_treat_a_failed_read_as_a_fault(void **state)
{
    (void)state;
    keeps_serving = false;
    assert_int_equal(get("b"), ERR_CORRUPT_RECORD);
    assert_int_equal(faults, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_the_reads_that_need_the_record_fail, setup, teardown),
        cmocka_unit_test_setup_teardown(test_apply_never_goes_on_without_the_record, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_host_may_treat_a_failed_read_as_a_fault, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
