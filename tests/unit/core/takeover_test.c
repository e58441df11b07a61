/* The rules of a restore, as a table of what the members say. */
#include "base/pb/pb.h"
#include "core/takeover.h"
#include "kv/cluster/lineage.h"
#include "kv/raft_internal.pb-c.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NOW_MS INT64_C(1800000000000)
enum { COMMAND_AGE_MS = 5000, BEFORE_MS = 6000, AFTER_MS = 4000, RESPONSE_MS = 100 };

static struct arena arena;

static char *urls[] = {"http://m0:2380", "http://m1:2380", "http://m2:2380"};
static char *names[] = {"m0", "m1", "m2"};

static Kedgepb__History *describe(unsigned slot, uint64_t history, bool restored, int64_t write_age_ms)
{
    struct kv_member members[3];
    for (unsigned i = 0; i < 3; i++) {
        members[i] = (struct kv_member){.id = i + 1, .name = names[i], .peer_urls = &urls[i], .peer_url_count = 1};
    }
    Kedgepb__History *description = takeover_describe_members(members, 3, restored, &arena);
    description->id = history;
    description->member_id = slot + 1;
    description->name = names[slot];
    description->standing->address = description->standing->addresses[slot];
    description->standing->has_write_age = true;
    description->standing->write_age_ms = write_age_ms;
    return description;
}

static Kedgepb__History *old(unsigned slot, int64_t write_age_ms)
{
    Kedgepb__History *description = describe(slot, 1, false, write_age_ms);
    description->origin = KV_LINEAGE_BOOTSTRAP;
    return description;
}

static Kedgepb__History *restored(unsigned slot)
{
    Kedgepb__History *description = describe(slot, 10 + slot, true, COMMAND_AGE_MS);
    description->standing->pending = description->standing->has_command_age = true;
    description->standing->command_age_ms = COMMAND_AGE_MS;
    return description;
}

static Kedgepb__History *serving(Kedgepb__History *description)
{
    description->has_leader = description->standing->has_quorum = true;
    return description;
}

static Kedgepb__History *lone(unsigned slot, bool pending)
{
    Kedgepb__History *description = serving(restored(slot));
    description->voters = 1;
    description->origin = KV_LINEAGE_RESTORE;
    description->standing->source = 7;
    description->standing->replaced = 1;
    description->standing->pending = pending;
    description->standing->write_age_ms = pending ? COMMAND_AGE_MS : 0;
    return description;
}

static Kedgepb__History *recovery(unsigned slot, bool pending)
{
    Kedgepb__History *description = lone(slot, pending);
    description->standing->recovered = true;
    description->standing->source = 6;
    return description;
}

static Kedgepb__History *with_history(Kedgepb__History *description, uint64_t id, enum kv_lineage_origin origin)
{
    description->id = id;
    description->origin = origin;
    return description;
}

static struct takeover_verdict decide(bool running, const Kedgepb__History *own, const Kedgepb__History *a,
                                      const Kedgepb__History *b)
{
    static struct takeover_party peers[2];
    const bool is_recovery = own->standing->recovered;
    peers[0] = (struct takeover_party){a, NOW_MS - RESPONSE_MS, NOW_MS, is_recovery, false};
    peers[1] = (struct takeover_party){b, NOW_MS - RESPONSE_MS, NOW_MS, is_recovery, false};
    return takeover_decide(&(struct takeover_facts){.own = takeover_party_of(own, NOW_MS, NOW_MS),
                                                    .running = running,
                                                    .alone = own->voters == 1,
                                                    .peers = peers,
                                                    .peer_count = b != NULL ? 2 : 1});
}

static void test_a_member_joins_only_if_its_last_write_is_certainly_older(void **state)
{
    (void)state;
    Kedgepb__History *undated = old(1, BEFORE_MS), *old_release = restored(0);
    undated->standing->has_write_age = old_release->standing->has_command_age = false;
    assert_int_equal(decide(false, old(1, BEFORE_MS), restored(0), NULL).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(false, old(1, COMMAND_AGE_MS + RESPONSE_MS), restored(0), NULL).outcome, TAKEOVER_UNSURE);
    assert_int_equal(decide(false, old(1, COMMAND_AGE_MS - 1), restored(0), NULL).objection, OBJECTION_LATER_WRITES);
    assert_int_equal(decide(false, undated, restored(0), NULL).objection, OBJECTION_UNKNOWN_AGE);
    assert_int_equal(decide(false, old(1, BEFORE_MS), old_release, NULL).objection, OBJECTION_UNKNOWN_AGE);
}

static void test_a_leader_keeps_its_members(void **state)
{
    (void)state;
    assert_int_equal(decide(true, serving(old(1, BEFORE_MS)), restored(0), NULL).objection, OBJECTION_LEADER);
    assert_int_equal(decide(false, old(1, BEFORE_MS), restored(0), serving(old(2, BEFORE_MS))).objection,
                     OBJECTION_LEADER);
}

static void test_an_empty_host_respects_an_objection_until_the_restore_has_a_quorum(void **state)
{
    (void)state;
    Kedgepb__History *empty = old(1, 0), *established = serving(restored(0));
    empty->standing->empty = true;
    established->standing->pending = false;
    const struct takeover_verdict verdict = decide(false, empty, restored(0), old(2, AFTER_MS));
    assert_string_equal(takeover_explain(&verdict, &arena),
                        "m0 was restored, but m2 has writes from after the restore");
    assert_int_equal(decide(false, empty, restored(0), old(2, BEFORE_MS)).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(false, empty, established, old(2, AFTER_MS)).outcome, TAKEOVER_JOIN);
}

static void test_a_majority_needs_the_same_voters_and_a_higher_revision(void **state)
{
    (void)state;
    Kedgepb__History *grown = old(1, BEFORE_MS), *bumped = old(1, BEFORE_MS);
    grown->members[2] = "m3";
    grown->standing->addresses[2]++;
    bumped->revision = 9;
    assert_int_equal(decide(false, grown, restored(0), NULL).objection, OBJECTION_OTHER_VOTERS);
    assert_string_equal(decide(false, grown, restored(0), NULL).subject, "m3");
    grown->standing->unstarted = grown->standing->addresses[2]; /* it has replaced a voter that the restore lists */
    assert_int_equal(decide(false, grown, restored(0), NULL).objection, OBJECTION_OTHER_VOTERS);
    assert_int_equal(decide(false, bumped, restored(0), NULL).objection, OBJECTION_LOWER_REVISION);
    Kedgepb__History *larger = restored(0);
    larger->voters = 4;
    assert_int_equal(decide(false, old(1, BEFORE_MS), larger, NULL).outcome, TAKEOVER_JOIN);
    larger->voters = 5;
    assert_int_equal(decide(false, old(1, BEFORE_MS), larger, NULL).objection, OBJECTION_MORE_VOTERS);
}

static void test_only_a_leader_overtakes_a_pending_restore(void **state)
{
    (void)state;
    assert_int_equal(decide(true, restored(0), old(1, BEFORE_MS), NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(true, restored(0), old(1, AFTER_MS), NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(true, restored(0), serving(old(1, BEFORE_MS)), NULL).outcome, TAKEOVER_OVERTAKEN);
    assert_int_equal(decide(true, lone(0, true), old(1, AFTER_MS), NULL).outcome, TAKEOVER_HELD);
    assert_int_equal(decide(true, recovery(0, true), serving(old(1, AFTER_MS)), NULL).outcome, TAKEOVER_OVERTAKEN);
}

static void test_a_clock_only_delays(void **state)
{
    (void)state;
    assert_int_equal(decide(false, old(1, -BEFORE_MS), restored(0), NULL).outcome, TAKEOVER_UNSURE);
    assert_int_equal(decide(false, old(1, -BEFORE_MS), restored(0), old(2, AFTER_MS)).outcome, TAKEOVER_DECLINE);
    assert_int_equal(decide(false, old(1, BEFORE_MS), restored(0), old(2, AFTER_MS)).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(true, lone(0, true), old(1, -BEFORE_MS), NULL).outcome, TAKEOVER_NONE);
}

static void test_a_clock_that_was_set_forward_leaves_the_time_of_the_command_open(void **state)
{
    (void)state;
    enum { STEP_MS = 3600000 };
    const struct takeover_state stepped = {.command_ms = NOW_MS - STEP_MS - COMMAND_AGE_MS,
                                           .set_back_ms = takeover_set_back_ms(0, STEP_MS)};
    const Kedgepb__Standing *described = takeover_describe(&stepped, NULL, 1, 1, NOW_MS, &arena)->standing;
    Kedgepb__History *restore = restored(0);
    restore->standing->command_age_ms = described->command_age_ms;
    restore->standing->command_margin_ms = described->command_margin_ms;
    assert_int_equal(decide(false, old(1, STEP_MS + BEFORE_MS), restore, NULL).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(false, old(1, BEFORE_MS), restore, NULL).outcome, TAKEOVER_UNSURE);
    assert_int_equal(decide(false, old(1, AFTER_MS), restore, NULL).objection, OBJECTION_LATER_WRITES);
}

static void test_a_pending_restore_does_not_give_way_to_a_learner_without_a_leader(void **state)
{
    (void)state;
    Kedgepb__History *learner = restored(1);
    learner->standing->pending = false;
    learner->standing->command_age_ms = AFTER_MS;
    learner->standing->learner = true;
    assert_int_equal(decide(false, restored(0), learner, NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(false, old(2, BEFORE_MS), learner, NULL).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(false, restored(0), serving(learner), NULL).outcome, TAKEOVER_JOIN);
}

static void test_an_idle_cluster_that_has_served_since_the_command_does_not_join(void **state)
{
    (void)state;
    Kedgepb__History *served = old(1, BEFORE_MS);
    served->standing->quorum_age_ms = AFTER_MS;
    assert_int_equal(decide(true, served, restored(0), NULL).objection, OBJECTION_LEADER);
    assert_int_equal(decide(false, old(2, BEFORE_MS), restored(0), served).objection, OBJECTION_LEADER);
    served->standing->quorum_age_ms = BEFORE_MS;
    assert_int_equal(decide(true, served, restored(0), NULL).outcome, TAKEOVER_JOIN);
}

static void test_a_recovery_replaces_another_one_only_if_it_has_met_it(void **state)
{
    (void)state;
    Kedgepb__History *earlier = recovery(1, false), *later = recovery(0, false);
    earlier->has_leader = earlier->standing->has_quorum = false;
    earlier->standing->write_age_ms = BEFORE_MS;
    assert_int_equal(decide(false, earlier, later, NULL).objection, OBJECTION_OTHER_RESTORE);
    later->standing->source |= TAKEOVER_SOURCE_OVERRULES;
    assert_int_equal(decide(false, earlier, later, NULL).outcome, TAKEOVER_JOIN);
    later = recovery(0, false);
    later->standing->replaced = earlier->id; /* a former learner of the earlier one has joined it */
    assert_int_equal(decide(false, earlier, later, NULL).objection, OBJECTION_OTHER_RESTORE);
    later->standing->pending = true;
    assert_int_equal(decide(false, earlier, later, NULL).outcome, TAKEOVER_JOIN);
}

static void test_whom_a_recovery_dismisses(void **state)
{
    (void)state;
    const struct {
        const Kedgepb__History *member;
        bool while_pending, once_it_stands;
    } cases[] = {
        {old(1, AFTER_MS), false, true},
        {with_history(old(1, AFTER_MS), 1, KV_LINEAGE_FORCE_NEW), false, true},
        {with_history(old(1, AFTER_MS), 0, KV_LINEAGE_LEGACY), true, true},
        {with_history(old(1, AFTER_MS), 2, KV_LINEAGE_BOOTSTRAP), true, true},
        {serving(with_history(old(1, AFTER_MS), 2, KV_LINEAGE_LEGACY)), true, true},
        {with_history(old(1, AFTER_MS), 2, KV_LINEAGE_FORCE_NEW), false, false},
        {with_history(old(1, AFTER_MS), 2, KV_LINEAGE_RESTORE), false, false},
        {lone(1, false), false, true}, /* its ID is random, so the recovery's data descends from it */
        {lone(0, false), false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(takeover_dismisses(recovery(0, true), cases[i].member, true), cases[i].while_pending);
        assert_int_equal(takeover_dismisses(recovery(0, false), cases[i].member, true), cases[i].once_it_stands);
        assert_false(takeover_dismisses(recovery(0, false), cases[i].member, false));
        assert_false(takeover_dismisses(lone(0, false), cases[i].member, true));
    }
}

static void test_no_member_overtakes_the_recovery_that_stops_it(void **state)
{
    (void)state;
    const Kedgepb__History *second = serving(with_history(old(1, AFTER_MS), 2, KV_LINEAGE_BOOTSTRAP)),
                           *unknown = serving(with_history(old(1, AFTER_MS), 0, KV_LINEAGE_LEGACY));
    assert_int_equal(decide(false, recovery(0, true), second, NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(true, recovery(0, true), unknown, NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(false, recovery(0, true), unknown, NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(false, lone(0, true), unknown, NULL).outcome, TAKEOVER_OVERTAKEN);
}

static void test_an_empty_cluster_does_not_overtake_a_restore(void **state)
{
    (void)state;
    Kedgepb__History *restore = lone(0, true),
                     *second = serving(with_history(old(1, AFTER_MS), 2, KV_LINEAGE_BOOTSTRAP));
    restore->standing->restored_revision = 100;
    second->revision = 99;
    assert_int_equal(decide(false, restore, second, NULL).outcome, TAKEOVER_NONE);
    assert_int_equal(decide(false, restore, serving(old(1, AFTER_MS)), NULL).outcome, TAKEOVER_OVERTAKEN);
    second->revision = 100;
    assert_int_equal(decide(false, restore, second, NULL).outcome, TAKEOVER_OVERTAKEN);
}

static void test_only_a_current_list_proves_that_no_learner_waits(void **state)
{
    (void)state;
    Kedgepb__History *lagging = lone(0, false), *with_learner = lone(0, false);
    lagging->standing->list_may_lag = true;
    with_learner->standing->places[1] = KEDGEPB__STANDING__PLACE__ADDED;
    assert_true(takeover_has_no_learner(lone(0, false), old(1, AFTER_MS)));
    assert_false(takeover_has_no_learner(lagging, old(1, AFTER_MS)));
    assert_false(takeover_has_no_learner(with_learner, old(1, AFTER_MS)));
    assert_false(takeover_has_no_learner(restored(0), old(1, AFTER_MS)));
}

static void test_an_abandoned_restore_does_not_keep_a_later_recovery_from_starting(void **state)
{
    (void)state;
    Kedgepb__History *recovered = restored(1), *waiting = restored(0);
    recovered->voters = 1;
    recovered->standing->source = 7;
    waiting->standing->command_age_ms = waiting->standing->write_age_ms = BEFORE_MS;
    assert_int_equal(decide(false, recovered, waiting, NULL).outcome, TAKEOVER_DECLINE);
    waiting->standing->command_age_ms = waiting->standing->write_age_ms = AFTER_MS;
    assert_int_equal(decide(false, recovered, waiting, NULL).outcome, TAKEOVER_HELD);
}

static void test_nothing_stops_an_only_voter_that_has_writes(void **state)
{
    (void)state;
    for (int running = 0; running < 2; running++) {
        assert_int_equal(decide(running, lone(0, false), old(1, AFTER_MS), NULL).outcome, TAKEOVER_NONE);
        assert_int_equal(decide(running, lone(0, false), restored(1), NULL).outcome, TAKEOVER_DECLINE);
        assert_int_equal(decide(running, lone(0, false), serving(old(1, AFTER_MS)), NULL).outcome, TAKEOVER_NONE);
        assert_int_equal(decide(running, recovery(0, false), recovery(1, false), NULL).outcome, TAKEOVER_DECLINE);
    }
}

static void test_of_two_pending_restores_one_gives_way_only_for_the_same_data(void **state)
{
    (void)state;
    Kedgepb__History *other = restored(0);
    Kedgepb__History *higher = restored(1);
    other->standing->source = 7;
    higher->revision++;
    assert_int_equal(decide(false, higher, restored(0), NULL).outcome, TAKEOVER_DECLINE);
    assert_int_equal(decide(true, restored(0), higher, NULL).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(true, restored(1), restored(0), NULL).outcome, TAKEOVER_JOIN);
    assert_int_equal(decide(true, restored(0), restored(1), NULL).outcome, TAKEOVER_DECLINE);
    assert_string_equal(decide(false, old(2, BEFORE_MS), restored(1), restored(0)).restore->description->name, "m0");
    assert_int_equal(decide(false, restored(1), other, NULL).objection, OBJECTION_OTHER_RESTORE);
    assert_int_equal(decide(false, old(2, BEFORE_MS), restored(1), other).objection, OBJECTION_OTHER_RESTORE);
}

static bool is_write(const ProtobufCFieldDescriptor *field, bool expiry)
{
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    const ProtobufCMessageDescriptor *type = field->descriptor;
    void *message = arena_alloc(&arena, type->sizeof_message);
    protobuf_c_message_init(type, message);
    memcpy((char *)&request + field->offset, &message, sizeof message);
    header.expiry = expiry;
    request.header = &header;
    const struct raft_entry entry = {.data = shared_copy(pb_pack(&request.base, &arena))};
    const bool result = takeover_is_client_write(&entry);
    shared_unref(entry.data);
    return result;
}

static void test_which_entries_are_client_writes(void **state)
{
    (void)state;
    const ProtobufCMessageDescriptor *type = &etcdserverpb__internal_raft_request__descriptor;
    const char *others = "";
    for (const ProtobufCFieldDescriptor *field = type->fields; field < type->fields + type->n_fields; field++) {
        if (field->type == PROTOBUF_C_TYPE_MESSAGE && !is_write(field, false)) {
            others = arena_printf(&arena, "%s %s", others, field->name);
        }
    }
    assert_string_equal(others,
                        " range compaction alarm lease_checkpoint header authenticate auth_status auth_user_get "
                        "auth_user_list auth_role_list auth_role_get cluster_version_set cluster_member_attr_set");
    assert_false(is_write(protobuf_c_message_descriptor_get_field_by_name(type, "lease_revoke"), true));
    assert_false(takeover_is_client_write(&(struct raft_entry){0}));
    assert_true(takeover_is_client_write(&(struct raft_entry){.type = RAFT_ENTRY_CONF_CHANGE}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_member_joins_only_if_its_last_write_is_certainly_older),
        cmocka_unit_test(test_a_leader_keeps_its_members),
        cmocka_unit_test(test_an_empty_host_respects_an_objection_until_the_restore_has_a_quorum),
        cmocka_unit_test(test_a_majority_needs_the_same_voters_and_a_higher_revision),
        cmocka_unit_test(test_only_a_leader_overtakes_a_pending_restore),
        cmocka_unit_test(test_a_clock_only_delays),
        cmocka_unit_test(test_a_clock_that_was_set_forward_leaves_the_time_of_the_command_open),
        cmocka_unit_test(test_a_pending_restore_does_not_give_way_to_a_learner_without_a_leader),
        cmocka_unit_test(test_an_empty_cluster_does_not_overtake_a_restore),
        cmocka_unit_test(test_an_idle_cluster_that_has_served_since_the_command_does_not_join),
        cmocka_unit_test(test_a_recovery_replaces_another_one_only_if_it_has_met_it),
        cmocka_unit_test(test_whom_a_recovery_dismisses),
        cmocka_unit_test(test_no_member_overtakes_the_recovery_that_stops_it),
        cmocka_unit_test(test_only_a_current_list_proves_that_no_learner_waits),
        cmocka_unit_test(test_nothing_stops_an_only_voter_that_has_writes),
        cmocka_unit_test(test_of_two_pending_restores_one_gives_way_only_for_the_same_data),
        cmocka_unit_test(test_an_abandoned_restore_does_not_keep_a_later_recovery_from_starting),
        cmocka_unit_test(test_which_entries_are_client_writes),
    };
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
