/* The sentences of the diagnosis. findings_test.c covers the kinds of findings. */
#include "core/health/diagnosis.h"

#include "kv/rpc.pb-c.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { COUNT = 3 };

/* Three members that are well: b leads. */
struct cluster {
    struct arena arena;
    struct diagnosis_member members[COUNT];
    Kedgepb__Vitals vitals[COUNT];
    Kedgepb__Pace writes, syncs;
    Kedgepb__Flood flood;
};

static void begin(struct cluster *c)
{
    static const char *const names[COUNT] = {"a", "b", "c"};
    *c = (struct cluster){0};
    kedgepb__pace__init(&c->writes);
    kedgepb__pace__init(&c->syncs);
    kedgepb__flood__init(&c->flood);
    for (size_t i = 0; i < COUNT; i++) {
        Kedgepb__Vitals *vitals = &c->vitals[i];
        kedgepb__vitals__init(vitals);
        vitals->id = 10 + i;
        vitals->version = "3.7.1";
        vitals->leader = 11;
        vitals->leader_ms = 100000;
        vitals->applied = 70000;
        vitals->quota = 2000000000;
        vitals->size = 1000000;
        vitals->wall_ms = 1798127012345;
        vitals->writes = &c->writes;
        vitals->syncs = &c->syncs;
        vitals->flood = &c->flood;
        c->members[i] = (struct diagnosis_member){.id = vitals->id, .name = names[i], .vitals = vitals};
    }
}

/* The sentence, and that it is this; then all is well again. */
static void check(struct cluster *c, bool healthy, const char *sentence)
{
    const struct diagnosis diagnosis = diagnose(&c->arena, c->members, COUNT);
    assert_string_equal(diagnosis.sentence, sentence);
    assert_int_equal(diagnosis.healthy, healthy);
    assert_int_equal(*diagnosis.next == '\0', healthy);
    arena_free(&c->arena);
    begin(c);
}

static void test_what_is_wrong_has_a_sentence(void **state)
{
    (void)state;
    struct cluster c;
    Kedgepb__Alarm alarm = KEDGEPB__ALARM__INIT, *alarms[] = {&alarm};
    begin(&c);
    check(&c, true, "Healthy.");

    alarm.member = 12;
    alarm.type = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    c.vitals[0].alarms = alarms;
    c.vitals[0].n_alarms = 1;
    check(&c, false, "Writes are rejected: c's data differs from the other members' (CORRUPT alarm).");

    alarm.type = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    c.vitals[0].alarms = alarms;
    c.vitals[0].n_alarms = 1;
    c.vitals[2].size = 1999000000;
    check(&c, false, "Writes are rejected: the database of c has reached its quota.");

    c.vitals[1].size = 1700000000;
    check(&c, false, "The database of b is close to its quota: 85% used.");

    c.flood.group = (ProtobufCBinaryData){.data = (uint8_t *)"/registry/x/", .len = 12};
    c.flood.writes_per_s = c.flood.new_keys_per_s = 950;
    c.flood.full_in_s = 600;
    check(&c, false, "/registry/x/ receives 950 new keys per second: the quota will be reached in 11 minutes.");

    c.flood.group = (ProtobufCBinaryData){.data = (uint8_t *)"/registry/x/", .len = 12};
    c.flood.writes_per_s = 9000;
    c.writes.ms = 420;
    check(&c, false, "Writes take 420 ms: 9000 writes per second go to /registry/x/.");

    Kedgepb__Pace slow = KEDGEPB__PACE__INIT;
    slow.ms = 500;
    c.vitals[2].syncs = &slow;
    c.writes.ms = 501;
    check(&c, false, "Writes take 501 ms: the disk of c takes 500 ms to sync.");

    c.vitals[2].applied = 1000;
    check(&c, false, "c is thousands of entries behind the other members.");

    c.vitals[0].leader_changes = 7;
    check(&c, false, "The leader changed 7 times in ten minutes.");

    c.vitals[2].version = "3.6.0";
    check(&c, false, "An upgrade is in progress: c runs 3.6.0, but a runs 3.7.1.");

    c.vitals[2].held_version = "3.6";
    check(&c, true, "Healthy; the cluster version is held at 3.6 until you run \"kedgectl migrate finish\".");
}

/* Nobody has to look for what an election has held up. */
static void test_an_election_is_no_slow_network(void **state)
{
    (void)state;
    struct cluster c;
    begin(&c);
    c.writes.ms = 1900;
    check(&c, false, "Writes take 1900 ms, but no disk is slow: check the network.");
    c.writes.ms = 1900;
    c.vitals[0].leader_ms = c.vitals[2].leader_ms = 3000;
    check(&c, true, "Healthy.");
    c.writes.waiting_ms = 1900;
    c.members[1].vitals = NULL; /* it led */
    check(&c, false, "The cluster is available, but b is not answering.");
}

static void test_health_may_lack_something(void **state)
{
    (void)state;
    struct cluster c;
    begin(&c);
    c.vitals[0].last_backup = c.vitals[0].wall_ms / 1000 - 30 * 3600;
    check(&c, true, "Healthy; the last backup is 30 hours old.");
    c.vitals[0].last_backup = c.vitals[0].wall_ms / 1000 - 20 * 3600;
    check(&c, true, "Healthy.");
}

static void test_a_member_that_joins_waits_for_the_others(void **state)
{
    (void)state;
    struct arena arena = {0};
    const struct diagnosis diagnosis = diagnose(&arena, NULL, 0);
    assert_false(diagnosis.healthy);
    assert_non_null(strstr(diagnosis.sentence, "it is waiting to join the cluster"));
    arena_free(&arena);
}

/* An etcd among them says that it is there, and no more. */
static void test_who_says_little_is_not_ill(void **state)
{
    (void)state;
    struct cluster c;
    begin(&c);
    kedgepb__vitals__init(&c.vitals[0]);
    check(&c, true, "Healthy.");
}

static void test_names_are_escaped_or_hidden(void **state)
{
    (void)state;
    struct cluster c;
    begin(&c);
    c.flood.group = (ProtobufCBinaryData){.data = (uint8_t *)"a\033[2J\nNext: x/", .len = 14};
    c.flood.writes_per_s = 9000;
    c.writes.ms = 420;
    check(&c, false, "Writes take 420 ms: 9000 writes per second go to a\\x1b[2J\\nNext: x/.");

    c.members[1].name = "b\r\033";
    c.vitals[1].size = 1700000000;
    check(&c, false, "The database of b\\r\\x1b is close to its quota: 85% used.");

    /* A caller who may not see the prefix still learns of the flood. */
    c.flood.writes_per_s = c.flood.new_keys_per_s = 950;
    c.flood.full_in_s = 600;
    check(&c, false, "One key prefix receives 950 new keys per second: the quota will be reached in 11 minutes.");

    /* Peers hide the prefix, and the member that was asked knows it. */
    Kedgepb__Flood named = c.flood;
    named.group = (ProtobufCBinaryData){.data = (uint8_t *)"/x/", .len = 3};
    named.writes_per_s = 8000;
    c.vitals[1].flood = &named;
    c.flood.writes_per_s = 9000;
    c.writes.ms = 420;
    check(&c, false, "Writes take 420 ms: 8000 writes per second go to /x/.");
}

static void test_repairs_and_corruption_are_named(void **state)
{
    (void)state;
    struct cluster c;
    Kedgepb__Repair repair = KEDGEPB__REPAIR__INIT;
    Kedgepb__Integrity integrity = KEDGEPB__INTEGRITY__INIT;
    begin(&c);
    integrity.repair = &repair;
    repair.state = "finished";
    repair.time = c.vitals[2].wall_ms / 1000 - 3600;
    c.vitals[2].integrity = &integrity;
    check(&c, true, "Healthy; c was repaired in the last 24 hours.");

    repair.time -= 86400;
    c.vitals[2].integrity = &integrity;
    check(&c, true, "Healthy.");

    integrity.corruption = "db: offset 8192: record checksum mismatch";
    integrity.action = "it waits for space";
    integrity.advice = "free some";
    c.vitals[2].integrity = &integrity;
    const struct diagnosis waiting = diagnose(&c.arena, c.members, COUNT);
    assert_int_equal(waiting.severity, KEDGEPB__SEVERITY__CRITICAL);
    assert_string_equal(waiting.next, "c: it waits for space; free some; see \"When a scrub finds corruption\" in "
                                      "docs/guides/scrubbing.md");
    check(&c, false, "Corruption was found on c and is not repaired.");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_wrong_has_a_sentence),
        cmocka_unit_test(test_names_are_escaped_or_hidden),
        cmocka_unit_test(test_an_election_is_no_slow_network),
        cmocka_unit_test(test_health_may_lack_something),
        cmocka_unit_test(test_a_member_that_joins_waits_for_the_others),
        cmocka_unit_test(test_repairs_and_corruption_are_named),
        cmocka_unit_test(test_who_says_little_is_not_ill),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
