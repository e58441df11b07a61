/* Committed entries that only a faulty or hostile peer proposes. */
#include "base/violation.h"
#include "kv/auth/auth.h"
#include "kv/cluster/members.h"
#include "kv/lease/lease.h"
#include "raft/codec.h"
#include "tests/support/core_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define TEXT(literal) ((struct bytes){.data = (const uint8_t *)(literal), .len = sizeof(literal) - 1})
#define PUT "\x22\x06\x0a\x01k\x12\x01v"

static int setup(void **state)
{
    struct core_fixture *bed = *state = mem_zalloc(sizeof *bed);
    core_fixture_open(bed);
    core_fixture_ready(bed);
    return 0;
}

static int teardown(void **state)
{
    core_fixture_close(*state);
    free(*state);
    return 0;
}

static void propose(struct core_fixture *bed, enum raft_entry_type type, struct bytes data)
{
    struct raft_position at;
    struct shared *copy = shared_copy(data);
    assert_int_equal(raft_propose(bed->raft, type, copy, &at), 0);
    shared_unref(copy);
}

static void commit(struct core_fixture *bed, enum raft_entry_type type, struct bytes data)
{
    propose(bed, type, data);
    core_fixture_run(bed);
    assert_int_equal(kv_applied_index(bed->kv), raft_last_index(bed->raft));
}

static void commit_change(struct core_fixture *bed, int type, uint64_t id, const char *context)
{
    struct buffer data = {0};
    raft_conf_change_encode(&data, &(struct raft_conf_change){0, type, id, bytes_str(context)});
    commit(bed, RAFT_ENTRY_CONF_CHANGE, buffer_bytes(&data));
    buffer_free(&data);
}

static void test_entries_that_make_etcd_panic_change_nothing(void **state)
{
    struct core_fixture *bed = *state;
    size_t members;
    commit(bed, RAFT_ENTRY_NORMAL, TEXT("\xff"));
    commit(bed, RAFT_ENTRY_NORMAL, TEXT("\x08\x01\x62\x00")); /* an unknown request */
    commit(bed, RAFT_ENTRY_CONF_CHANGE, TEXT("\xff"));
    commit(bed, RAFT_ENTRY_CONF_CHANGE_V2, TEXT(PUT));
    assert_int_equal(raft_propose(bed->raft, RAFT_ENTRY_CONF_CHANGE, NULL, &(struct raft_position){0}), 0);
    core_fixture_run(bed);
    commit_change(bed, 9, 2, "{\"id\":2}");
    commit_change(bed, RAFT_ADD_NODE, 2, "no JSON");
    commit_change(bed, RAFT_ADD_NODE, 2, "{\"id\":3}");
    commit_change(bed, RAFT_ADD_NODE, 0, "{\"id\":0}");
    assert_int_equal(members_apply_conf_change(bed->kv, RAFT_REMOVE_NODE, bed->config.member_id, bytes_str("")),
                     ERR_NOT_ENOUGH_STARTED_MEMBERS);
    commit_change(bed, RAFT_REMOVE_NODE, bed->config.member_id, "");
    core_fixture_crash(bed);
    core_fixture_ready(bed);
    assert_int_equal(kv_revision(bed->kv), 1);
    assert_int_equal(kv_members(bed->kv, &members)->id, bed->config.member_id);
    assert_int_equal(members, 1);
}

static void test_of_several_requests_in_an_entry_only_etcds_choice_is_applied(void **state)
{
    struct core_fixture *bed = *state;
    commit(bed, RAFT_ENTRY_NORMAL, TEXT(PUT "\x1a\x00")); /* and a range */
    assert_string_equal(core_fixture_value(bed, "k"), "");
    commit(bed, RAFT_ENTRY_NORMAL, TEXT(PUT "\x52\x04\x08\x01\x18\x01")); /* and the NOSPACE alarm */
    assert_string_equal(core_fixture_value(bed, "k"), "v");
    assert_false(kv_alarm(bed->kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE));
}

static void test_a_stored_learner_does_not_vote_whatever_its_entry_says(void **state)
{
    struct core_fixture *bed = *state;
    commit_change(bed, RAFT_ADD_NODE, 2, "{\"id\":2,\"isLearner\":true}");
    assert_true(raft_ids_has(&raft_conf(bed->raft)->learners, 2));
}

static void test_a_checkpoint_of_a_revoked_lease_does_not_affect_the_others(void **state)
{
    struct core_fixture *bed = *state;
    struct bed_request grant;
    struct lease_row before, after;
    assert_int_equal(core_fixture_grant(bed, &grant, 2, 60), 0);
    core_fixture_run(bed);
    assert_true(lease_row(kv_leases(bed->kv), 2, &before));
    commit(bed, RAFT_ENTRY_NORMAL,
           TEXT("\x5a\x0c\x0a\x04\x08\x01\x10\x05\x0a\x04\x08\x02\x10\x05")); /* leases 1 and 2 */
    assert_true(lease_row(kv_leases(bed->kv), 2, &after));
    assert_int_equal(after.value_len, before.value_len + 2);
}

static void test_an_unhashed_password_makes_a_user_who_cannot_log_in(void **state)
{
    struct core_fixture *bed = *state;
    Authpb__User *user;
    commit(bed, RAFT_ENTRY_NORMAL, TEXT("\xe2\x44\x06\x0a\x01u\x12\x01p"));
    assert_int_equal(auth_user(kv_auth(bed->kv), "u", &bed->arena, &user), 0);
    assert_int_equal(user->password.len, 0);
}

static void test_an_entry_with_the_id_of_another_request_does_not_complete_it(void **state)
{
    struct core_fixture *bed = *state;
    struct bed_request put;
    uint8_t forged[16] = {0x1a, 0, 0x08}; /* a range, and an ID */
    const size_t len = 3 + varint_put(forged + 3, core_next_id(bed->core) + 1);
    propose(bed, RAFT_ENTRY_NORMAL, bytes_of(forged, len));
    assert_int_equal(core_fixture_put(bed, &put, "k", "v", 0), 0);
    core_fixture_run(bed);
    assert_int_equal(put.ended, 1);
    assert_int_equal(put.revision, 2);
}

static void test_nothing_is_skipped_after_the_cluster_version_has_become_too_new(void **state)
{
    struct core_fixture *bed = *state;
    const uint64_t before = kv_applied_index(bed->kv);
    propose(bed, RAFT_ENTRY_NORMAL,
            TEXT("\xa2\x51\x07\x0a\x05"
                 "9.9.0"));
    propose(bed, RAFT_ENTRY_NORMAL, TEXT("\x08\x01\x62\x00"));
    core_fixture_run(bed);
    assert_true(kv_cluster_too_new(bed->kv));
    assert_int_equal(kv_applied_index(bed->kv), before + 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_entries_that_make_etcd_panic_change_nothing),
        TEST(test_of_several_requests_in_an_entry_only_etcds_choice_is_applied),
        TEST(test_a_stored_learner_does_not_vote_whatever_its_entry_says),
        TEST(test_a_checkpoint_of_a_revoked_lease_does_not_affect_the_others),
        TEST(test_an_unhashed_password_makes_a_user_who_cannot_log_in),
        TEST(test_an_entry_with_the_id_of_another_request_does_not_complete_it),
        TEST(test_nothing_is_skipped_after_the_cluster_version_has_become_too_new),
    };
    violations_tolerate();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
