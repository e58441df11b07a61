/* The log of a real etcd through our state machine: what it says at each revision must be what that etcd said
 * (fact tables, samples: data-dir and hashkv.tsv). */
#include "base/check.h"
#include "base/pb/pb.h"
#include "raft/raft.pb-c.h"
#include "raft/wal/record.pb-c.h"
#include "tests/support/kv_fixture.h"
#include "tests/support/test_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define WAL_FILE "tests/data/etcd/data-dir.wal"
#define RECORD_ENTRY 2
#define DENIED_ENTRY                                                                                                   \
    140 /* a put that etcd refused: its user may not. Permissions are not there yet: left out by hand */

typedef void each_entry(struct kv_fixture *bed, const Raftpb__Entry *entry);

static void replay(struct kv_fixture *bed, each_entry *each)
{
    struct buffer file = test_file_read(WAL_FILE);
    for (size_t at = 0; at + 8 <= file.len;) {
        uint64_t word = get_le64(file.data + at);
        size_t len = (size_t)(word & 0xffffffffffffffULL);
        size_t pad = word >> 63 ? word >> 56 & 7 : 0;
        if (word == 0) {
            break;
        }
        struct bytes bytes = bytes_of(file.data + at + 8, len);
        Walpb__Record *record = (Walpb__Record *)pb_unpack(&walpb__record__descriptor, bytes, &bed->arena, NULL);
        assert_non_null(record);
        if (record->type == RECORD_ENTRY) {
            bytes = bytes_of(record->data.data, record->data.len);
            each(bed, (Raftpb__Entry *)pb_unpack(&raftpb__entry__descriptor, bytes, &bed->arena, NULL));
        }
        at += 8 + len + pad;
    }
    buffer_free(&file);
}

static void apply_entry(struct kv_fixture *bed, const Raftpb__Entry *entry)
{
    int error;
    bed->term = entry->term;
    assert_int_equal(entry->index, bed->index + 1);
    kv_fixture_entry(bed, entry->type == RAFTPB__ENTRY_TYPE__EntryConfChange ? KV_ENTRY_CONF_CHANGE : KV_ENTRY_NORMAL,
                     bytes_of(entry->data.data, entry->index == DENIED_ENTRY ? 0 : entry->data.len), &error);
}

static void apply_entry_and_compact(struct kv_fixture *bed, const Raftpb__Entry *entry)
{
    apply_entry(bed, entry);
    kv_fixture_compact_run(bed);
}

static void expect_hash(struct kv_fixture *bed, int64_t revision, uint32_t hash, int64_t compact_revision)
{
    struct kv_hash_result result;
    int error = kv_fixture_hashkv(bed, revision, &result);
    if (error != 0 || result.hash != hash || result.compact_revision != compact_revision) {
        fail_msg("HashKV(%lld): expected %u at compact revision %lld, got %s %u at %lld", (long long)revision, hash,
                 (long long)compact_revision, error_text(error), result.hash, (long long)result.compact_revision);
    }
    assert_int_equal(result.hash_revision, revision == 0 ? kv_revision(bed->kv) : revision);
    assert_int_equal(result.current_revision, kv_revision(bed->kv));
}

static void expect_hashes(struct kv_fixture *bed)
{
    struct kv_hash_result result;
    expect_hash(bed, 100, 1978877086U, 99);
    expect_hash(bed, 110, 707930611U, 99);
    expect_hash(bed, 120, 3776456080U, 99);
    expect_hash(bed, 130, 1281482883U, 99);
    expect_hash(bed, 150, 1003915060U, 99);
    expect_hash(bed, 166, 1446078182U, 99);
    expect_hash(bed, 167, 2571416858U, 99);
    expect_hash(bed, 0, 2571416858U, 99);
    assert_int_equal(kv_fixture_hashkv(bed, 98, &result), ERR_COMPACTED);
    assert_int_equal(kv_fixture_hashkv(bed, 168, &result), ERR_FUTURE_REV);
}

static void test_hashes_after_the_sample_log_are_those_of_etcd(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    replay(&bed, apply_entry_and_compact);
    assert_int_equal(kv_revision(bed.kv), 167);
    assert_int_equal(kv_compact_revision(bed.kv), 99);
    expect_hash(&bed, 99, 631165467U, -1); /* the compaction's own */
    expect_hashes(&bed);
    kv_fixture_crash(&bed, 0);
    expect_hash(&bed, 99, 4025297559U, 99);
    expect_hashes(&bed);
    kv_fixture_close(&bed);
}

static void test_hashes_do_not_depend_on_how_far_the_deletes_are(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    replay(&bed, apply_entry);
    expect_hash(&bed, 99, 4025297559U, 99);
    expect_hashes(&bed);
    for (int i = 0; i < 12; i++) {
        if (kv_compact_state(bed.kv) == KV_COMPACT_HASH) {
            kv_compact_hashed(bed.kv, false, 0);
        }
        kv_compact_step(bed.kv, 5);
        expect_hash(&bed, 99, 4025297559U, 99);
        expect_hashes(&bed);
    }
    kv_fixture_close(&bed);
}

static void test_a_restart_in_the_middle_of_the_log_changes_nothing(void **state)
{
    (void)state;
    struct kv_fixture bed;
    kv_fixture_open(&bed, NULL);
    replay(&bed, apply_entry);
    kv_fixture_commit(&bed);
    kv_fixture_crash(&bed, 0);
    assert_int_equal(kv_revision(bed.kv), 167);
    kv_fixture_compact_run(&bed);
    expect_hashes(&bed);
    kv_fixture_close(&bed);
}

static void expect_row(struct kv_fixture *bed, enum backend_table table, const char *key, const char *value)
{
    struct backend_read *read;
    struct bytes got;
    assert_int_equal(backend_read_begin(bed->backend, &read), 0);
    assert_int_equal(backend_get(read, table, bytes_str(key), &got), 0);
    if (!bytes_equal(got, bytes_str(value))) {
        fail_msg("%s/%s: expected %s, got %.*s", backend_table_name(table), key, value, (int)got.len, got.data);
    }
    backend_read_end(read);
}

static void test_members_and_versions_stand_in_the_backend_as_etcd_writes_them(void **state)
{
    (void)state;
    struct kv_fixture bed;
    size_t count;
    kv_fixture_open(&bed, NULL);
    replay(&bed, apply_entry);
    kv_fixture_commit(&bed);
    expect_row(&bed, BACKEND_MEMBERS, "856d959d1c1723aa",
               "{\"id\":9614505281519559594,\"peerURLs\":[\"http://127.0.0.1:23801\"],\"name\":\"s1\","
               "\"clientURLs\":[\"http://127.0.0.1:23791\"]}");
    expect_row(&bed, BACKEND_CLUSTER, "clusterVersion", "3.7.0");
    expect_row(&bed, BACKEND_META, "storageVersion", "3.7.0");
    expect_row(&bed, BACKEND_META, "confState", "{\"voters\":[9614505281519559594],\"auto_leave\":false}");
    kv_fixture_crash(&bed, 0);
    const struct kv_member *members = kv_members(bed.kv, &count);
    assert_int_equal(count, 1);
    assert_string_equal(members[0].name, "s1");
    assert_string_equal(members[0].client_urls[0], "http://127.0.0.1:23791");
    assert_string_equal(kv_cluster_version(bed.kv), "3.7.0");
    kv_fixture_close(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hashes_after_the_sample_log_are_those_of_etcd),
        cmocka_unit_test(test_hashes_do_not_depend_on_how_far_the_deletes_are),
        cmocka_unit_test(test_a_restart_in_the_middle_of_the_log_changes_nothing),
        cmocka_unit_test(test_members_and_versions_stand_in_the_backend_as_etcd_writes_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
