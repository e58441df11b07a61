/* Which etcd can start on a stopped member's data, and the checkpoint that it gets. */
#include "core/member/etcd_version.h"
#include "raft/wal/snap_file.h"
#include "tests/support/member_change.h"
#include "tests/support/memory_fs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct stopped {
    struct kv_fixture kv;
    struct memory_fs *disk;
    struct wal_config config;
    struct wal *wal;
    struct backend_read *read;
};

static void set_version(struct stopped *s, char *version)
{
    int error;
    Membershippb__ClusterVersionSetRequest set = MEMBERSHIPPB__CLUSTER_VERSION_SET_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    set.ver = version;
    request.cluster_version_set = &set;
    kv_fixture_apply(&s->kv, &request, &error);
    assert_int_equal(error, 0);
}

/* The database has what was committed, and the WAL has every entry. */
static void stop(struct stopped *s)
{
    s->disk = memory_fs_new();
    s->config = (struct wal_config){.fs = memory_fs_vtable(s->disk), .dir = "wal", .segment_bytes = 1 << 20};
    assert_int_equal(wal_create(&s->config, (struct wal_metadata){1, 1}, NULL, 0, NULL, &s->wal, NULL), 0);
    for (size_t i = 0; i < s->kv.log_count; i++) {
        const struct raft_entry entry = {
            .index = i + 1, .term = s->kv.log[i].term, .data = shared_copy(s->kv.log[i].data)};
        const struct raft_hard_state state = {.term = entry.term, .commit = entry.index};
        assert_int_equal(wal_save(s->wal, &entry, 1, &state), 0);
        assert_int_equal(wal_sync(s->wal), 0);
        shared_unref(entry.data);
    }
    assert_int_equal(backend_read_begin(s->kv.backend, &s->read), 0);
}

static void release(struct stopped *s)
{
    backend_read_end(s->read);
    wal_close(s->wal);
    memory_fs_free(s->disk);
    kv_fixture_close(&s->kv);
}

static struct etcd_version find(struct stopped *s, uint64_t *checkpoint)
{
    struct etcd_version version;
    struct wal_contents log;
    assert_int_equal(etcd_version_find(s->read, &s->config, &log, &version, NULL), 0);
    *checkpoint = log.snapshot.index;
    wal_contents_free(&log);
    return version;
}

static void test_the_version_is_the_highest_that_etcd_would_meet(void **state)
{
    (void)state;
    static const struct {
        char *earlier, *stored, *unapplied;
        unsigned minor;
    } cases[] = {
        {"3.0.0", "3.0.0", NULL, 7},    {"3.0.0", "3.5.0", NULL, 5}, {"3.5.0", "3.6.0", NULL, 6},
        {"3.6.0", "3.7.0", NULL, 7},    {"3.7.0", "3.6.0", NULL, 6}, {"3.5.0", "3.6.0", "3.7.0", 7},
        {"3.6.0", "3.7.0", "3.6.0", 7},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct stopped s;
        uint64_t checkpoint;
        kv_fixture_open(&s.kv, NULL);
        set_version(&s, cases[i].earlier);
        set_version(&s, cases[i].stored);
        kv_fixture_commit(&s.kv);
        kv_fixture_put(&s.kv, "k", "v", 0);
        if (cases[i].unapplied != NULL) {
            set_version(&s, cases[i].unapplied);
        }
        stop(&s);
        const struct etcd_version found = find(&s, &checkpoint);
        assert_int_equal(found.minor, cases[i].minor);
        assert_int_equal(found.unapplied, cases[i].unapplied != NULL);
        assert_false(found.downgrading);
        release(&s);
    }
}

static bool contains(struct bytes data, const char *text)
{
    return memmem(data.data, data.len, text, strlen(text)) != NULL;
}

static void test_the_checkpoint_has_the_membership_of_the_database(void **state)
{
    (void)state;
    struct stopped s;
    kv_fixture_open(&s.kv, NULL);
    assert_int_equal(member_change(&s.kv, RAFT_ADD_NODE, 1, "{\"id\":1,\"peerURLs\":[\"u1\"]}"), 0);
    assert_int_equal(member_change(&s.kv, RAFT_ADD_NODE, 26, "{\"id\":26,\"peerURLs\":[\"u2\"]}"), 0);
    assert_int_equal(member_change(&s.kv, RAFT_ADD_LEARNER, 3, "{\"id\":3,\"peerURLs\":[\"u3\"],\"isLearner\":true}"),
                     0);
    assert_int_equal(member_change(&s.kv, RAFT_REMOVE_NODE, 26, NULL), 0);
    set_version(&s, "3.5.0");
    kv_fixture_commit(&s.kv);
    const struct raft_position stored = {.index = s.kv.index, .term = s.kv.term};
    assert_int_equal(member_change(&s.kv, RAFT_ADD_NODE, 4, "{\"id\":4,\"peerURLs\":[\"u4\"]}"), 0);
    stop(&s);

    char *reason = NULL, path[64];
    uint64_t checkpoint;
    assert_int_equal(s.config.fs->make_dir(s.config.fs, "snap"), 0);
    assert_int_equal(etcd_version_checkpoint(s.read, s.wal, stored.index + 1, s.config.fs, "snap", &reason), 0);
    find(&s, &checkpoint);
    assert_int_equal(checkpoint, 0);
    assert_int_equal(etcd_version_checkpoint(s.read, s.wal, 0, s.config.fs, "snap", &reason), 0);
    find(&s, &checkpoint);
    assert_int_equal(checkpoint, stored.index);

    struct raft_position at;
    struct raft_conf_state conf;
    struct bytes json;
    snprintf(path, sizeof path, "snap/%016llx-%016llx.snap", (unsigned long long)stored.term,
             (unsigned long long)stored.index);
    assert_int_equal(snap_file_decode(memory_fs_get(s.disk, path), &at, &conf, &json, NULL), 0);
    assert_true(conf.voters.count == 1 && raft_ids_has(&conf.voters, 1));
    assert_true(conf.learners.count == 1 && raft_ids_has(&conf.learners, 3));
    assert_true(contains(json, "/0/members/1/") && contains(json, "/0/members/3/") && !contains(json, "/0/members/4"));
    assert_true(contains(json, "/0/removed_members/1a") && contains(json, "\"Value\":\"3.5.0\""));
    raft_conf_state_free(&conf);
    release(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_version_is_the_highest_that_etcd_would_meet),
        cmocka_unit_test(test_the_checkpoint_has_the_membership_of_the_database),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
