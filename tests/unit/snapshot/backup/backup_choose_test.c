/* Which lineage, backup and segments a restore takes from a destination, and when it refuses. */
#include "tests/unit/snapshot/backup/backup_destination.h"

static void expect_choice(struct fixture *f, struct backup_request request, uint64_t lineage, int64_t backup_revision)
{
    const char *error = choose(f, request);
    assert_string_equal(error == NULL ? "" : error, "");
    assert_int_equal(f->plan.lineage->about.id, lineage);
    assert_int_equal(f->plan.backup->revision, backup_revision);
}

static void expect_refusal(struct fixture *f, struct backup_request request, const char *words)
{
    const char *error = choose(f, request);
    if (error == NULL || strstr(error, words) == NULL) {
        fail_msg("expected a refusal with \"%s\", got: %s", words, error == NULL ? "a plan" : error);
    }
}

static struct backup_request at_second(int64_t second)
{
    return (struct backup_request){.aim.time_s = NOON + second};
}

static struct backup_request at_revision(int64_t revision)
{
    return (struct backup_request){.aim.revision = revision};
}

static void test_a_restore_in_place_replaces_its_parent(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 20, "http://b:2380");
    expect_choice(f, latest, CHILD, 30);
    expect_choice(f, at_second(15), PRODUCTION, 10);
    expect_choice(f, at_revision(15), PRODUCTION, 10);
    expect_choice(f, (struct backup_request){.lineage = PRODUCTION}, PRODUCTION, 10);
}

static void test_a_drill_on_other_addresses_needs_a_choice_even_if_production_is_idle(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 20, ELSEWHERE);
    expect_refusal(f, latest, "--lineage a1 ");
    expect_refusal(f, at_second(110), "--lineage b2 ");
    expect_choice(f, at_second(15), PRODUCTION, 10);
    expect_choice(f, (struct backup_request){.lineage = CHILD}, CHILD, 30);
    expect_refusal(f, (struct backup_request){.lineage = 7}, "no lineage 7");
}

static void test_a_parent_that_keeps_running_is_not_replaced(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 20, HERE);
    add_backup(f, 20, 50); /* no new revision, and by its own clock before the child */
    expect_refusal(f, latest, "Choose one");
}

static void test_a_reader_gets_the_only_lineage_that_covers_the_time(void **state)
{
    struct fixture *f = *state;
    const struct backup_request reader = {.aim.time_s = NOON + 110, .read_only = true};
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    expect_choice(f, reader, CHILD, 30);
    assert_non_null(strstr(f->plan.warning, "using lineage b2 "));
    expect_refusal(f, at_second(110), "Choose one");
    expect_refusal(f, (struct backup_request){.read_only = true}, "Choose one");
    expect_refusal(f, (struct backup_request){.aim.revision = 30, .read_only = true}, "Choose one");
    add_backup(f, 40, 200); /* production ran at that time too, although no file has it */
    expect_refusal(f, reader, "Choose one");
    expect_choice(f, (struct backup_request){.aim.time_s = NOON + 200, .read_only = true}, PRODUCTION, 40);
}

static void test_a_restore_to_an_earlier_point_leaves_two_answers(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    expect_refusal(f, latest, "Choose one");
    expect_choice(f, at_second(18), PRODUCTION, 10);
    expect_choice(f, (struct backup_request){.aim.time_s = NOON + 18, .lineage = CHILD}, PRODUCTION, 10);
    assert_int_equal(f->plan.last_revision, 12); /* the child never had what came after */
}

static void test_a_forced_cluster_replaces_its_parent_but_shares_revisions_with_it(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_FORCE_NEW, 12, HERE);
    expect_choice(f, latest, CHILD, 30);
    expect_choice(f, at_revision(12), PRODUCTION, 10);
    expect_refusal(f, at_revision(15), "Choose one");
    expect_choice(f, at_revision(25), CHILD, 30);
}

static void test_a_diverged_copy_is_never_followed(void **state)
{
    fork_production(*state, KV_LINEAGE_DIVERGED, 0, HERE);
    expect_refusal(*state, latest, "Choose one");
    expect_refusal(*state, at_second(15), "Choose one");
}

static void test_the_latest_backup_is_found_by_revision_and_a_repeated_time_is_refused(void **state)
{
    struct fixture *f = *state;
    add_backup(f, 5, 5);
    add_backup(f, 10, 86400);
    const char *name = add_backup(f, 15, 15);
    add_segment(f, 16, 20, 20);
    expect_choice(f, latest, PRODUCTION, 15);
    expect_refusal(f, at_second(18), "clock was wrong");
    expect_choice(f, (struct backup_request){.aim.time_s = NOON + 18, .backup = name}, PRODUCTION, 15);
}

static void test_less_than_the_latest_takes_a_flag(void **state)
{
    struct fixture *f = *state;
    const struct backup_request incomplete = {.allow_incomplete = true};
    add_backup(f, 10, 10);
    add_segment(f, 11, 15, 15);
    add_segment(f, 18, 20, 20);
    expect_refusal(f, latest, "gap after Raft index 15");
    expect_refusal(f, at_revision(19), "nearest earlier point is revision 15");
    expect_choice(f, incomplete, PRODUCTION, 10);
    assert_non_null(f->plan.warning);
    const char *newest = add_backup(f, 25, 25);
    expect_choice(f, latest, PRODUCTION, 25);
    assert_int_equal(f->store.target->ops->remove(f->store.target, newest), 0);
    expect_refusal(f, latest, "snapshot file is missing");
}

static void test_an_unreadable_manifest_takes_a_flag_and_a_lost_one_a_warning(void **state)
{
    struct fixture *f = *state;
    char manifest[BACKUP_NAME_BYTES];
    add_backup(f, 10, 10);
    assert_true(backup_manifest_name_of(add_backup(f, 20, 20), manifest));
    put(f, manifest, "{");
    expect_refusal(f, latest, manifest);
    expect_choice(f, (struct backup_request){.allow_incomplete = true}, PRODUCTION, 10);
    assert_int_equal(f->store.target->ops->remove(f->store.target, manifest), 0);
    expect_choice(f, latest, PRODUCTION, 10);
    assert_non_null(strstr(f->plan.warning, "has no manifest"));
}

static void test_an_upgraded_cluster_continues_the_files_of_older_releases(void **state)
{
    struct fixture *f = *state;
    f->writer.lineage = (struct kv_lineage){0};
    add_backup(f, 10, 10);
    add_segment(f, 11, 25, 25); /* by a member that was upgraded later */
    expect_choice(f, latest, 0xc1, 10);
    f->writer.lineage = (struct kv_lineage){
        .id = CHILD, .origin = KV_LINEAGE_UPGRADE, .parent = 0xc1, .fork_revision = 20, .start_s = NOON + 20};
    add_backup(f, 30, 30);
    expect_choice(f, latest, CHILD, 30);
    expect_choice(f, at_second(15), 0xc1, 10);
}

static void test_files_of_older_releases_that_go_back_need_a_choice(void **state)
{
    struct fixture *f = *state;
    f->writer.lineage = (struct kv_lineage){0};
    add_backup(f, 10, 10);
    add_segment(f, 11, 25, 25);
    add_backup(f, 12, 60);
    expect_refusal(f, latest, "Choose one");
    assert_int_equal(f->catalog.count, 2);
}

static void test_a_second_bump_goes_past_the_first(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 20, HERE);
    expect_choice(f, at_revision(15), PRODUCTION, 10);
    assert_int_equal(backup_bump(&f->catalog, f->plan.lineage, 15, 1000), 1000);
    assert_int_equal(backup_bump(&f->catalog, f->plan.lineage, 15, 10), 30); /* the child is at revision 30 */
}

/* lineage 0 = no recommendation. */
static void expect_advice(struct fixture *f, struct backup_request request, uint64_t lineage, const char *words)
{
    const char *advice = "";
    expect_refusal(f, request, "Choose one");
    assert_true(f->plan.needs_lineage);
    assert_int_equal(backup_recommend(&f->arena, &f->catalog, request.aim, &advice), lineage);
    if (strstr(advice, words) == NULL) {
        fail_msg("expected advice with \"%s\", got: %s", words, advice);
    }
    request.lineage = lineage;
    if (lineage != 0) {
        assert_null(choose(f, request));
        assert_int_equal(f->plan.lineage->about.id, lineage);
    }
}

static void test_a_chain_of_restores_gets_a_recommendation(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    expect_advice(f, latest, CHILD, "Lineage b2 is recommended");
    restore_again(f, CHILD, 25);
    expect_advice(f, latest, THIRD, "the last");
    expect_advice(f, at_second(110), CHILD, "covers 2026-11-23T12:01:50Z");
    expect_advice(f, at_second(210), THIRD, "covers");
    expect_advice(f, at_revision(22), CHILD, "has revision 22");
    expect_advice(f, at_revision(40), THIRD, "has revision 40");
}

static void test_a_point_in_two_lineages_or_in_none_gets_no_recommendation(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    expect_advice(f, at_revision(15), 0, "");
    expect_advice(f, at_revision(31), 0, "");
    expect_advice(f, (struct backup_request){.aim.index = 30}, 0, "");
}

static void test_a_time_in_no_lineage_gets_the_nearest_point(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    expect_refusal(f, at_second(500), "lineage b2 covers it; the nearest earlier point is 2026-11-23T12:01:50Z");
    assert_false(f->plan.needs_lineage);
    restore_again(f, CHILD, 25);
    expect_refusal(f, at_second(150), "lineage b2 covers it; the nearest earlier point is 2026-11-23T12:01:50Z");
    expect_refusal(f, at_second(50), "try again after their --backup-log interval");
}

static void test_the_nearest_later_time_is_where_a_history_begins(void **state)
{
    struct fixture *f = *state;
    add_backup(f, 10, 10);
    snprintf(f->writer.moments, sizeof f->writer.moments, "5:2,20:4");
    add_backup(f, 30, 50);
    expect_refusal(f, at_second(20), "the nearest later point is 2026-11-23T12:00:30Z");
    expect_choice(f, at_second(30), PRODUCTION, 30);
}

static void test_the_later_of_two_restores_of_one_parent_is_recommended(void **state)
{
    fork_production(*state, KV_LINEAGE_RESTORE, 12, HERE);
    restore_again(*state, PRODUCTION, 11);
    expect_advice(*state, latest, THIRD, "the last");
    expect_advice(*state, at_second(210), THIRD, "covers");
}

static void test_siblings_that_ran_at_the_same_time_get_no_recommendation(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    restore_again(f, PRODUCTION, 11);
    f->writer.lineage.id = CHILD;
    add_segment(f, 31, 35, 205);
    expect_advice(f, latest, 0, "");
}

static void test_a_cluster_on_other_addresses_gets_no_recommendation(void **state)
{
    fork_production(*state, KV_LINEAGE_RESTORE, 12, ELSEWHERE);
    expect_advice(*state, latest, 0, "");
}

static void test_a_parent_that_keeps_running_prevents_a_recommendation(void **state)
{
    fork_production(*state, KV_LINEAGE_RESTORE, 12, HERE);
    add_segment(*state, 21, 22, 50);
    expect_advice(*state, latest, 0, "");
}

static void test_a_second_cluster_prevents_a_recommendation(void **state)
{
    struct fixture *f = *state;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    f->writer.lineage.id = THIRD;
    add_backup(f, 5, 300);
    expect_advice(f, latest, 0, "");
}

static void test_the_spans_include_the_parent_until_the_child_started(void **state)
{
    struct fixture *f = *state;
    struct backup_span *spans;
    fork_production(f, KV_LINEAGE_RESTORE, 12, HERE);
    add_segment(f, 21, 22, 105);
    add_backup(f, 23, 300);
    f->writer.lineage.id = CHILD;
    f->writer.cluster_id = 0xc2;
    add_segment(f, 31, 35, 120);
    expect_choice(f, (struct backup_request){.lineage = CHILD}, CHILD, 30);
    assert_int_equal(backup_archived_spans(&f->arena, &f->catalog, f->plan.lineage, &spans), 2);
    assert_int_equal(spans[0].from_s, NOON + 10);
    assert_int_equal(spans[0].to_s, NOON + 100);
    assert_int_equal(spans[1].from_s, NOON + 110);
    assert_int_equal(spans[1].to_s, NOON + 120);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_restore_in_place_replaces_its_parent),
        TEST(test_a_drill_on_other_addresses_needs_a_choice_even_if_production_is_idle),
        TEST(test_a_parent_that_keeps_running_is_not_replaced),
        TEST(test_a_reader_gets_the_only_lineage_that_covers_the_time),
        TEST(test_a_restore_to_an_earlier_point_leaves_two_answers),
        TEST(test_a_forced_cluster_replaces_its_parent_but_shares_revisions_with_it),
        TEST(test_a_diverged_copy_is_never_followed),
        TEST(test_the_latest_backup_is_found_by_revision_and_a_repeated_time_is_refused),
        TEST(test_less_than_the_latest_takes_a_flag),
        TEST(test_an_unreadable_manifest_takes_a_flag_and_a_lost_one_a_warning),
        TEST(test_an_upgraded_cluster_continues_the_files_of_older_releases),
        TEST(test_files_of_older_releases_that_go_back_need_a_choice),
        TEST(test_a_second_bump_goes_past_the_first),
        TEST(test_a_chain_of_restores_gets_a_recommendation),
        TEST(test_a_point_in_two_lineages_or_in_none_gets_no_recommendation),
        TEST(test_a_time_in_no_lineage_gets_the_nearest_point),
        TEST(test_the_nearest_later_time_is_where_a_history_begins),
        TEST(test_the_later_of_two_restores_of_one_parent_is_recommended),
        TEST(test_siblings_that_ran_at_the_same_time_get_no_recommendation),
        TEST(test_a_cluster_on_other_addresses_gets_no_recommendation),
        TEST(test_a_parent_that_keeps_running_prevents_a_recommendation),
        TEST(test_a_second_cluster_prevents_a_recommendation),
        TEST(test_the_spans_include_the_parent_until_the_child_started),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
