/* The table of the marks, and their files on a disk in memory. */
#include "core/member/marks.h"

#include "base/random.h"
#include "tests/support/memory_fs.h"
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { EVENTS = 30, QUESTIONS = 20, ANY_QUESTION = (1 << QUESTIONS) - 1 };
_Static_assert(ON_EARLY_LEARNER == 1 << (EVENTS - 1), "the last event");
_Static_assert(MEMBER_IS_UNFIT_FOR_ETCD == 1 << (QUESTIONS - 1), "the last question");

static struct memory_fs *disk;
static struct repair_log files;

static int set_up(void **state)
{
    (void)state;
    disk = memory_fs_new();
    files = (struct repair_log){.fs = memory_fs_vtable(disk), .data_dir = "data"};
    return files.fs->make_dir(files.fs, "data");
}

static int tear_down(void **state)
{
    (void)state;
    memory_fs_free(disk);
    return 0;
}

static struct marks on_disk(void)
{
    struct marks marks;
    assert_int_equal(marks_read(&files, &marks), 0);
    return marks;
}

static struct marks every_mark(void)
{
    return marks_after((struct marks){0}, ~0U);
}

static void test_every_event_either_sets_or_clears(void **state)
{
    (void)state;
    for (unsigned i = 0; i < EVENTS; i++) {
        const bool sets = marks_after((struct marks){0}, 1U << i).private_bits != 0;
        const bool clears = marks_after(every_mark(), 1U << i).private_bits != every_mark().private_bits;
        if (sets == clears) {
            fail_msg("event %u sets marks: %d, and clears marks: %d", i, sets, clears);
        }
    }
}

static void test_every_question_has_a_mark(void **state)
{
    (void)state;
    for (unsigned i = 0; i < QUESTIONS; i++) {
        assert_true(marks_say(every_mark(), 1U << i));
        assert_false(marks_say((struct marks){0}, 1U << i));
    }
}

static void test_only_other_data_or_an_operator_ends_a_ban(void **state)
{
    (void)state;
    const unsigned bans[] = {MEMBER_LOST_ENTRIES, MEMBER_HAS_DIVERGED, MEMBER_WAS_OVERTAKEN, MEMBER_WAS_DISMISSED,
                             MEMBER_KEEPS_WRITES};
    const unsigned new_starts = ON_FOUNDING | ON_JOINING | ON_BOOTSTRAP_DISCARDED | ON_FORCING;
    for (unsigned i = 0; i < EVENTS; i++) {
        for (size_t k = 0; k < sizeof bans / sizeof bans[0]; k++) {
            assert_int_equal(marks_say(marks_after(every_mark(), 1U << i), bans[k]), (new_starts & 1U << i) == 0);
        }
    }
}

static void test_the_files_follow_any_events(void **state)
{
    (void)state;
    struct random random;
    struct marks known = {0};
    random_seed(&random, 1);
    for (unsigned round = 0; round < 5000; round++) {
        const unsigned event = 1U << random_below(&random, EVENTS);
        const struct marks expected = marks_after(known, event);
        assert_int_equal(marks_note(&files, round % 2 == 0 ? &known : NULL, event), 0);
        known = round % 2 == 0 ? known : on_disk();
        assert_int_equal(known.private_bits, expected.private_bits);
        assert_int_equal(on_disk().private_bits, expected.private_bits);
        assert_true(!marks_say(known, MEMBER_REPLAYED) || marks_say(known, MEMBER_IS_UNVERIFIED));
    }
}

static void test_no_disk_error_leaves_only_a_mark_that_lets_a_member_drop_writes(void **state)
{
    (void)state;
    for (uint64_t call = 1;; call++) {
        memory_fs_fail(disk, call, -EIO, false);
        const int error = marks_note_damage(&files, CORE_DAMAGE_UNSEEN_WRITES, 1, 0, "unseen");
        const bool was_hit = memory_fs_calls(disk) >= call;
        memory_fs_fail(disk, 0, 0, false);
        const struct marks marks = on_disk();
        assert_true(!marks_say(marks, MEMBER_LOST_ENTRIES) || marks_say(marks, MEMBER_HAS_DIVERGED));
        assert_true(!marks_say(marks, MEMBER_HAS_DIVERGED) || marks_say(marks, MEMBER_KEEPS_WRITES));
        assert_true(error != 0 ? was_hit : marks_say(marks, MEMBER_LOST_ENTRIES));
        if (!was_hit) {
            return;
        }
        assert_int_equal(marks_note(&files, NULL, ON_FOUNDING), 0);
    }
}

/* The page also pins the file names, which are part of the format. */
static void test_the_manual_has_the_table(void **state)
{
    (void)state;
    static char page[1 << 16];
    FILE *file = fopen("docs/internals/storage.md", "r");
    assert_non_null(file);
    assert_in_range(fread(page, 1, sizeof page, file), 1, sizeof page - 1);
    fclose(file);
    struct buffer table = {0};
    for (unsigned bit = 1; bit <= every_mark().private_bits; bit <<= 1) {
        const struct mark_text mark = marks_explain(&(struct marks){bit}, (enum mark_question)ANY_QUESTION);
        buffer_printf(&table, "| `%s` | %s |\n", mark.file, mark.meaning);
    }
    buffer_append(&table, "\n", sizeof "\n");
    if (strstr(page, (const char *)table.data) == NULL) {
        fputs((const char *)table.data, stderr);
        fail_msg("docs/internals/storage.md needs the rows above");
    }
    buffer_free(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_event_either_sets_or_clears),
        cmocka_unit_test(test_every_question_has_a_mark),
        cmocka_unit_test(test_only_other_data_or_an_operator_ends_a_ban),
        cmocka_unit_test_setup_teardown(test_the_files_follow_any_events, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_no_disk_error_leaves_only_a_mark_that_lets_a_member_drop_writes, set_up,
                                        tear_down),
        cmocka_unit_test(test_the_manual_has_the_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
