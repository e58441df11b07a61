/* What migrate check decides from the facts about a cluster. */
#include "cmd/kedgectl/migrate/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>
#include <string.h>

static struct arena arena;
static struct plan_member members[3];
static struct plan_cluster cluster;
static struct plan plan;

static int set_up(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "b", "c"};
    for (size_t i = 0; i < 3; i++) {
        members[i] = (struct plan_member){.name = names[i], .version = "3.6.14", .leader = i == 0, .db_bytes = 1000};
    }
    cluster = (struct plan_cluster){.members = members, .count = 3, .version = "3.6.0"};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static size_t count(enum plan_level level, const char *topic)
{
    size_t found = 0;
    plan_make(&cluster, &arena, &plan);
    for (size_t i = 0; i < plan.counts[level]; i++) {
        found += topic == NULL || strcmp(plan.lines[level][i].topic, topic) == 0;
    }
    return found;
}

static void steps_skip_kedge_members_and_end_with_the_leader_and_finish(void **state)
{
    (void)state;
    members[1].kedge = true;
    assert_int_equal(count(PLAN_BLOCKER, NULL), 0);
    assert_int_equal(plan.counts[PLAN_STEP], 4);
    assert_string_equal(plan.lines[PLAN_STEP][1].member, "c");
    assert_string_equal(plan.lines[PLAN_STEP][2].member, "a");
    assert_non_null(strstr(plan.lines[PLAN_STEP][3].text, "migrate finish"));
}

static void old_releases_block_or_warn(void **state)
{
    (void)state;
    static const struct {
        const char *version;
        bool auth;
        size_t blockers, warnings;
    } cases[] = {
        {"3.4.37", false, 1, 0}, {"3.5.25", false, 1, 0}, {"3.5.26", false, 0, 1}, {"3.5.29", true, 1, 0},
        {"3.5.30", true, 0, 1},  {"3.5.33", true, 0, 0},  {"3.6.8", false, 0, 1},  {"3.6.10", true, 1, 0},
        {"3.6.11", true, 0, 1},  {"3.6.14", true, 0, 0},  {"3.7.0", true, 0, 0},   {"3.8.0", false, 1, 0},
        {"4.0.0", false, 1, 0},  {"", false, 1, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        members[2].version = cases[i].version;
        cluster.auth = cases[i].auth && plan_depends_on_auth(&cluster);
        assert_int_equal(count(PLAN_BLOCKER, "version"), cases[i].blockers);
        assert_int_equal(count(PLAN_WARNING, "version"), cases[i].warnings);
    }
    members[2].version = "3.5.33";
    cluster.version = "3.4.0";
    assert_int_equal(count(PLAN_BLOCKER, "version"), 1);
}

static void disk_space_is_checked_or_stated(void **state)
{
    (void)state;
    members[0].local = true;
    members[0].db_bytes = 1000000;
    members[0].free_bytes = plan_bytes_needed(&members[0]) + 3 * members[0].db_bytes;
    assert_int_equal(count(PLAN_WARNING, "disk"), 0);
    members[0].free_bytes--;
    assert_int_equal(count(PLAN_WARNING, "disk"), 1);
    members[0].free_bytes = plan_bytes_needed(&members[0]);
    assert_int_equal(count(PLAN_WARNING, "disk"), 1);
    assert_int_equal(count(PLAN_UNCHECKED, "disk"), 2);
    assert_int_equal(count(PLAN_BLOCKER, NULL), 0);
    members[0].free_bytes--;
    assert_int_equal(count(PLAN_BLOCKER, "disk"), 1);
}

static void v2_keys_block_and_an_unread_backend_is_reported(void **state)
{
    (void)state;
    assert_int_equal(count(PLAN_UNCHECKED, "v2"), 0);
    members[0].skips_v2_check = true;
    assert_int_equal(count(PLAN_UNCHECKED, "v2"), 1);
    members[0] = (struct plan_member){.name = "a", .version = "3.5.33"};
    assert_int_equal(count(PLAN_UNCHECKED, "v2"), 1);
    cluster.v2_listed = true;
    assert_int_equal(count(PLAN_UNCHECKED, "v2"), 1);
    cluster.v2_read = true;
    assert_int_equal(count(PLAN_UNCHECKED, "v2"), 0);
    cluster.v2_keys = "1 key (/a)";
    assert_int_equal(count(PLAN_BLOCKER, "v2"), 1);
}

static void alarms_and_unreachable_members_block(void **state)
{
    (void)state;
    char *alarm = "alarm:NOSPACE";
    members[0].unreachable = "connection refused";
    members[1].errors = &alarm;
    members[1].error_count = 1;
    assert_int_equal(count(PLAN_BLOCKER, "health"), 2);
}

static void every_refused_flag_blocks(void **state)
{
    (void)state;
    char *bad[] = {"etcd", "--enable-v2", "--name", "a", "--unknown", "x", "--proxy=off", "--cipher-suites=NONE"};
    char *good[] = {"etcd", "--enable-v2=false", "--experimental-initial-corrupt-check"};
    char *file[] = {"etcd", "--config-file=/etc/etcd.yaml"};
    preflight_flags(&arena, 8, bad, false, &members[0].flags);
    preflight_flags(&arena, 3, good, false, &members[1].flags);
    preflight_flags(&arena, 2, file, false, &members[2].flags);
    assert_int_equal(count(PLAN_BLOCKER, "flags"), 3);
    assert_non_null(strstr(plan.lines[PLAN_BLOCKER][0].text, "-enable-v2"));
    assert_non_null(strstr(plan.lines[PLAN_BLOCKER][1].text, "-unknown"));
    assert_non_null(strstr(plan.lines[PLAN_BLOCKER][2].text, "NONE"));
    assert_int_equal(count(PLAN_UNCHECKED, "flags"), 2); /* the file, and the environment */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(steps_skip_kedge_members_and_end_with_the_leader_and_finish),
        TEST(old_releases_block_or_warn),
        TEST(disk_space_is_checked_or_stated),
        TEST(v2_keys_block_and_an_unread_backend_is_reported),
        TEST(alarms_and_unreachable_members_block),
        TEST(every_refused_flag_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
