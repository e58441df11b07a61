/* A store brought to any moment by the log behind it is what the live one was then. */
#include "base/check.h"
#include "core/member/replay.h"
#include "tests/support/kv_run.h"
#include "tests/support/memory_member.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ENTRIES = 400 };

struct moment_was {
    uint64_t index;
    struct kv_hash_result hash;
};

static void random_entry(struct kv_run *r)
{
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    int error;
    switch (kv_run_below(r, 12)) {
    case 0:
        grant.id = 1 + (int64_t)kv_run_below(r, 6);
        grant.ttl = 100;
        request.lease_grant = &grant;
        break;
    case 1:
        revoke.id = 1 + (int64_t)kv_run_below(r, 6);
        request.lease_revoke = &revoke;
        break;
    case 2:
        if (kv_run_below(r, 3) == 0) {
            kv_fixture_compact(&r->bed, kv_revision(r->bed.kv) - (int64_t)kv_run_below(r, 10));
            return;
        }
        request.delete_range = kv_run_random_delete(r);
        break;
    case 3:
        request.delete_range = kv_run_random_delete(r);
        break;
    case 4:
        request.txn = kv_run_random_txn(r, 1);
        if (kv_check_txn(request.txn, 128) != 0) {
            return;
        }
        break;
    default:
        request.put = kv_run_random_put(r);
        break;
    }
    kv_fixture_apply(&r->bed, &request, &error);
}

static int feed(const struct kv_fixture *bed, struct replay *replay, uint64_t from, uint64_t to)
{
    int error = 0;
    for (uint64_t i = from; i <= to && error == 0; i++) {
        const struct kv_fixture_logged *logged = &bed->log[i - 1];
        struct raft_entry e = {.index = i, .term = logged->term, .data = shared_copy(logged->data)};
        error = replay_entry(replay, &e);
        shared_unref(e.data);
    }
    return error;
}

/* From a backup at one entry to the moment, in one go or in two, with pieces of the log that overlap. */
static void restore(struct kv_run *r, const struct moment_was *moment)
{
    struct backend *backend = backend_open_memory();
    struct replay *replay;
    uint64_t full = 1 + kv_run_below(r, moment->index);
    assert_int_equal(replay_open(backend, &replay, NULL), 0);
    assert_int_equal(feed(&r->bed, replay, 1, full), 0);
    assert_int_equal(replay_end(replay), 0);
    replay_free(replay);
    assert_int_equal(replay_open(backend, &replay, NULL), 0);
    assert_int_equal(replay_at(replay).index, full);
    if (full + 1 < moment->index) {
        assert_int_equal(feed(&r->bed, replay, full + 2, full + 2), ERR_ABSENT);
    }
    assert_int_equal(feed(&r->bed, replay, 1 + kv_run_below(r, full), moment->index), 0);
    assert_int_equal(replay_end(replay), 0);
    assert_int_equal(replay_revision(replay), moment->hash.current_revision);
    struct kv_hash_result hash;
    assert_int_equal(memory_backend_hash(backend, 0, &hash), 0);
    if (hash.hash != moment->hash.hash || hash.compact_revision != moment->hash.compact_revision) {
        fail_msg("seed %llu, entry %llu: expected %u at compact revision %lld, got %u at %lld",
                 (unsigned long long)r->seed, (unsigned long long)moment->index, moment->hash.hash,
                 (long long)moment->hash.compact_revision, hash.hash, (long long)hash.compact_revision);
    }
    replay_free(replay);
    backend_close(backend);
}

static void test_any_moment_has_the_hash_that_the_live_backend_had(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct kv_run r = {.seed = seed};
        struct moment_was moments[40];
        size_t count = 0;
        random_seed(&r.random, seed);
        kv_fixture_open(&r.bed, NULL);
        r.model.revision = 1;
        while (r.bed.index < ENTRIES) {
            random_entry(&r);
            r.model.revision = kv_revision(r.bed.kv);
            if (kv_run_below(&r, 15) == 0 && count < sizeof moments / sizeof moments[0] && r.bed.index > 0) {
                moments[count].index = r.bed.index;
                kv_fixture_commit(&r.bed);
                assert_int_equal(memory_backend_hash(r.bed.backend, 0, &moments[count].hash), 0);
                count++;
            }
            kv_fixture_forget(&r.bed);
        }
        for (size_t i = 0; i < count; i++) {
            restore(&r, &moments[i]);
        }
        kv_fixture_close(&r.bed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_moment_has_the_hash_that_the_live_backend_had),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
