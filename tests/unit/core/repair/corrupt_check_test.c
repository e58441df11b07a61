/* The leader compares members' data (core/repair/corrupt_check.c), and nobody is accused who holds the same. */
/* Only in make prove with the thread sanitizer: it takes too long in that build. */
#include "tests/support/cluster_fixture.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define CHECK_MS 20000

static unsigned answered;
static struct kv_hash_result before; /* the compaction, if members answer with that */
static uint32_t lie;                 /* added to every hash */

/* A member that has compacted at just this revision answers with what its compaction left. */
static bool hash_page(struct core_fixture *bed, struct core_peer_call *call)
{
    int64_t revision;
    struct kv_hash_result r;
    if (strcmp(call->path, "/members/hashkv") != 0) {
        return false;
    }
    assert_int_equal(sscanf((const char *)call->body.data, "{\"revision\":%" SCNd64, &revision), 1);
    assert_int_equal(kv_hash_cached(bed->kv, revision, &r), 0);
    r = before.hash_revision == revision ? before : r;
    static char text[200];
    snprintf(text, sizeof text,
             "{\"header\":{\"revision\":%" PRId64 "},\"hash\":%u,\"compact_revision\":%" PRId64
             ",\"hash_revision\":%" PRId64 "}",
             r.current_revision, r.hash + lie, r.compact_revision, r.hash_revision);
    call->status = 200;
    call->response = bytes_str(text);
    answered++;
    return true;
}

/* The store is compacted while the leader's question is on its way. True: somebody is accused. */
static bool is_accused(bool empty)
{
    struct cluster_fixture c = {.page = hash_page};
    struct bed_request put, compact, change;
    answered = 0;
    for (size_t i = 0; i < 3; i++) {
        c.beds[i].config.corrupt_check_ms = CHECK_MS;
    }
    cluster_fixture_open(&c, 3);
    uint64_t begun_ms = c.now_ms;
    struct core_fixture *leader = &c.beds[cluster_fixture_ready(&c)];
    core_fixture_put(leader, &put, "a", "1", 0);
    cluster_fixture_advance(&c, 100);
    core_fixture_compact(leader, &compact, kv_revision(leader->kv));
    cluster_fixture_advance(&c, 100);
    if (empty) {
        core_fixture_delete(leader, &change, "a");
    } else {
        core_fixture_put(leader, &change, "b", "2", 0);
    }
    c.call_ms = 1000;
    cluster_fixture_advance(&c, begun_ms + CHECK_MS + 500 - c.now_ms); /* the others are asked and have not answered */
    assert_int_equal(answered, 0);
    core_fixture_compact(leader, &compact, kv_revision(leader->kv));
    cluster_fixture_advance(&c, 1000);
    assert_int_equal(answered, 2);
    bool accused = kv_alarm(leader->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
    cluster_fixture_close(&c);
    return accused;
}

static void test_a_compaction_in_between_accuses_nobody(void **state)
{
    (void)state;
    lie = 0;
    assert_false(is_accused(false));
    assert_false(is_accused(true)); /* where no key lives, a compaction leaves another hash than the scan before it */
}

/* The newest compaction is compared with what members say that have not come to it yet. */
static void test_who_has_not_compacted_yet_is_not_accused(void **state)
{
    (void)state;
    struct cluster_fixture c = {.page = hash_page};
    struct bed_request put, compact, deletion;
    struct bed_hash hash = {0};
    answered = lie = 0;
    for (size_t i = 0; i < 3; i++) {
        c.beds[i].config.compact_hash_check_ms = CHECK_MS;
    }
    cluster_fixture_open(&c, 3);
    struct core_fixture *leader = &c.beds[cluster_fixture_ready(&c)];
    core_fixture_put(leader, &put, "a", "1", 0);
    cluster_fixture_advance(&c, 100);
    core_fixture_compact(leader, &compact, kv_revision(leader->kv));
    cluster_fixture_advance(&c, 100);
    core_fixture_delete(leader, &deletion, "a");
    cluster_fixture_advance(&c, 100);
    core_fixture_hash(leader, &hash, KV_HASH_KV, 0);
    cluster_fixture_advance(&c, 100);
    assert_int_equal(hash.ended, 1);
    before = hash.result;
    core_fixture_compact(leader, &compact, kv_revision(leader->kv));
    cluster_fixture_advance(&c, CHECK_MS + 1000);
    assert_in_range(answered, 2, 4);
    assert_false(kv_alarm(leader->kv, ETCDSERVERPB__ALARM_TYPE__CORRUPT));
    before.hash_revision = 0;
    cluster_fixture_close(&c);
}

static void test_who_holds_something_else_is_accused(void **state)
{
    (void)state;
    lie = 1;
    assert_true(is_accused(false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_compaction_in_between_accuses_nobody),
        cmocka_unit_test(test_who_has_not_compacted_yet_is_not_accused),
        cmocka_unit_test(test_who_holds_something_else_is_accused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
