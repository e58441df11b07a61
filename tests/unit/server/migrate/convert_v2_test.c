/* v2 keys are found in a data directory, in a leader's snapshot and in its entries, and are never dropped silently. */
#include "base/pb/pb.h"
#include "kv/cluster/apply_v2.h"
#include "kv/v2_request.pb-c.h"
#include "raft/wal/wal.h"
#include "server/migrate/convert_v2.h"
#include "tests/support/captured.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>
#include <stdlib.h>
#include <unistd.h>

#define MEMBERS "\"0\":{\"Path\":\"/0\",\"Children\":{\"version\":{\"Path\":\"/0/version\",\"Children\":null}}}"
#define EMPTY_BACKEND "{\"Root\":{\"Path\":\"/\",\"Children\":{" MEMBERS ",\"1\":{\"Path\":\"/1\",\"Children\":{}}}}}"
#define BACKEND                                                                                                        \
    "{\"Root\":{\"Path\":\"/\",\"Children\":{" MEMBERS ",\"1\":{\"Path\":\"/1\",\"Children\":{\"d\":{\"Path\":"        \
    "\"/1/d\",\"Children\":{\"k\":{\"Path\":\"/1/d/k\",\"Value\":\"v\",\"Children\":null}}}}}}}}"

static struct arena arena;
static struct v2_keys keys;
static char output[4096];

static struct bytes request(const char *method, const char *path, V2pb__Request fields)
{
    fields.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&v2pb__request__descriptor);
    fields.method = arena_printf(&arena, "%s", method);
    fields.path = arena_printf(&arena, "%s", path);
    fields.val = "v";
    return pb_pack(&fields.base, &arena);
}

#define REQUEST(method, path, ...) request(method, path, (V2pb__Request){.has_id = true, .id = 1, __VA_ARGS__})
#define APPLY(...) v2_keys_apply(&keys, 1, REQUEST(__VA_ARGS__))

static int tear_down(void **state)
{
    (void)state;
    v2_keys_free(&keys);
    arena_free(&arena);
    return 0;
}

static void entries_change_the_keys_of_a_snapshot(void **state)
{
    (void)state;
    v2_keys_add_store(&keys, bytes_str(BACKEND));
    APPLY("PUT", "/0/version", .dir = false);
    APPLY("PUT", "/1/empty", .has_dir = true, .dir = true);
    APPLY("PUT", "/1/absent", .has_prev_exist = true, .prev_exist = true);
    APPLY("PUT", "/1/da", .dir = false);
    APPLY("DELETE", "/1/d", .dir = false);
    APPLY("DELETE", "/1/d/k", .prev_value = "other");
    assert_string_equal(v2_keys_summary(&keys, &arena), "2 keys (/d/k, /da)");
    APPLY("DELETE", "/1/d", .has_recursive = true, .recursive = true);
    assert_string_equal(v2_keys_summary(&keys, &arena), "1 key (/da)");
    APPLY("DELETE", "/1/da", .prev_value = "v");
    assert_int_equal(keys.count, 0);
    v2_keys_add_listing(&keys, bytes_str("{\"node\":{\"dir\":true,\"nodes\":[{\"key\":\"/e\",\"dir\":true},"
                                         "{\"key\":\"/k\",\"value\":\"\"}]}}"));
    assert_string_equal(v2_keys_summary(&keys, &arena), "1 key (/k)");
}

static void keys_from_a_leader_cause_a_warning(void **state)
{
    (void)state;
    const Etcdserverpb__InternalRaftRequest *ignored;
    struct captured captured;
    captured_begin(&captured);
    v2_keys_warn_of_snapshot(bytes_str(EMPTY_BACKEND));
    apply_v2_read(REQUEST("PUT", "/0/version", .dir = false), &arena, &ignored);
    captured_end(&captured, output, sizeof output);
    assert_string_equal(output, "");
    captured_begin(&captured);
    v2_keys_warn_of_snapshot(bytes_str(BACKEND));
    apply_v2_read(REQUEST("PUT", "/1/written", .dir = false), &arena, &ignored);
    captured_end(&captured, output, sizeof output);
    assert_non_null(strstr(output, "1 key (/d/k)"));
    assert_non_null(strstr(output, "\"key\":\"/written\""));
}

static void a_conversion_saves_the_keys_in_the_wal(void **state)
{
    (void)state;
    char dir[] = "/tmp/convert_v2_test.XXXXXX", *reason = NULL, saved[64] = "";
    assert_non_null(mkdtemp(dir));
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = dir, .segment_bytes = 65536};
    const struct raft_entry entry = {.index = 1, .term = 1, .data = shared_copy(REQUEST("PUT", "/1/k", .dir = false))};
    const struct raft_hard_state hard = {.term = 1, .commit = 1};
    struct wal *wal;
    struct captured captured;
    assert_int_equal(wal_create(&config, (struct wal_metadata){1, 2}, &entry, 1, &hard, &wal, &reason), 0);
    wal_close(wal);
    shared_unref(entry.data);
    captured_begin(&captured);
    const char *error = convert_v2_save(arena_printf(&arena, "%s/snap", dir), dir, 1, &arena);
    captured_end(&captured, output, sizeof output);
    assert_null(error);
    const char *path = arena_printf(&arena, "%s/v2-keys.0000000000000001.json", dir);
    assert_non_null(strstr(output, path));
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_true(fread(saved, 1, sizeof saved - 1, file) > 0);
    fclose(file);
    assert_string_equal(saved, "{\n  \"/k\": \"v\"\n}\n");
    unlink(path);
    unlink(arena_printf(&arena, "%s/0000000000000000-0000000000000000.wal", dir));
    rmdir(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(entries_change_the_keys_of_a_snapshot, tear_down),
        cmocka_unit_test_teardown(keys_from_a_leader_cause_a_warning, tear_down),
        cmocka_unit_test_teardown(a_conversion_saves_the_keys_in_the_wal, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
