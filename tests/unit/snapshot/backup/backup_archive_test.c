/* The log on its way into a target, by members that take turns, over targets that fail: what is there in the end has no
 * hole, and every entry is the log's own. */
#include "base/error.h"
#include "base/random.h"
#include "raft/wal/wal_excerpt.h"
#include "snapshot/backup/backup_archive.h"
#include "snapshot/backup/backup_plan.h"
#include "tests/support/wal_fixture.h"
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define CLUSTER 0xc1
#define LINEAGE 0x11
#define NOON INT64_C(1795435200)

struct bed {
    struct wal_fixture *log;
    char directory[64];
    struct backup_store store;
    struct random random;
};

/* A target that fails at random, before or after it has done what was asked. */
static struct backup_target_ops sound, flaky;
static struct random chance;

static int flaky_put(struct backup_target *target, const char *name, struct bytes content)
{
    uint64_t fate = random_below(&chance, 4);
    int error = fate == 0 ? ERR_IO : sound.put(target, name, content);
    return fate == 1 ? ERR_IO : error;
}

static void put_backup(struct bed *bed, uint64_t index)
{
    struct backup_manifest note = {.time_s = NOON + (int64_t)index,
                                   .state_s = NOON + (int64_t)index,
                                   .revision = (int64_t)index,
                                   .index = index,
                                   .cluster_id = CLUSTER,
                                   .lineage = {.id = LINEAGE, .origin = KV_LINEAGE_BOOTSTRAP}};
    char beside[BACKUP_NAME_BYTES];
    struct buffer text = {0};
    backup_manifest_set_name(&note);
    backup_manifest_name_of(note.name, beside);
    backup_manifest_print(&note, &text);
    assert_int_equal(sound.put(bed->store.target, note.name, bytes_str("a backup")), 0);
    assert_int_equal(sound.put(bed->store.target, beside, buffer_bytes(&text)), 0);
    buffer_free(&text);
}

static void bed_open(struct bed *bed, void *log, uint64_t seed)
{
    *bed = (struct bed){.log = log, .directory = "/tmp/kedge-archive.XXXXXX"};
    assert_non_null(mkdtemp(bed->directory));
    bed->store.target = backup_directory_new(bed->directory);
    sound = flaky = *bed->store.target->ops;
    flaky.put = flaky_put;
    bed->store.target->ops = &flaky;
    random_seed(&bed->random, seed);
    random_seed(&chance, seed + 1000);
    wal_fixture_create(bed->log);
}

static void bed_close(struct bed *bed)
{
    char *command = mem_printf("rm -rf %s", bed->directory);
    bed->store.target->ops->free(bed->store.target);
    assert_int_equal(system(command), 0);
    free(command);
}

static struct backup_archive archive_of(struct bed *bed)
{
    return (struct backup_archive){
        .store = &bed->store, .wal = bed->log->w, .member_id = 7, .cluster_id = CLUSTER, .lineage = LINEAGE};
}

/* Entry i was written in second i, and made revision i. */
static int archive_up_to(struct backup_archive *a, uint64_t index)
{
    struct backup_moment moments[200];
    size_t count = 0;
    for (int64_t s = a->time_s == 0 ? NOON + (int64_t)index : a->time_s + 1; s <= NOON + (int64_t)index; s++) {
        moments[count++] = (struct backup_moment){.time_s = s, .index = (uint64_t)(s - NOON), .revision = s - NOON};
    }
    int error = 0;
    while (count > 0 && error == 0 && a->last.index < index &&
           a->need != BACKUP_NEED_DIVERGED) { /* a piece ends where a segment of the log does */
        error = backup_archive_write(a, moments, count);
    }
    return error;
}

/* --- what is there ------------------------------------------------------------------------------------------------ */

struct walk {
    uint64_t next;
};

static int expect_entry(void *arg, const struct raft_entry *e)
{
    struct walk *walk = arg;
    if (e->index == walk->next) {
        assert_int_equal(raft_entry_bytes(e), 1000); /* wal_fixture_fill */
        walk->next++;
    }
    assert_true(e->index < walk->next);
    return 0;
}

static const struct backup_lineage *read_lineage(struct bed *bed, struct backup_catalog *catalog)
{
    assert_int_equal(backup_catalog_read(&bed->store, catalog), 0);
    assert_int_equal(catalog->count, 1);
    return catalog->lineages;
}

static struct backup_point expect_whole(struct bed *bed, uint64_t full)
{
    struct backup_catalog catalog;
    const struct backup_lineage *lineage = read_lineage(bed, &catalog);
    const struct backup_manifest *note = &lineage->backups[lineage->backup_count - 1];
    assert_int_equal(note->index, full);
    struct backup_reach reach = backup_reach(lineage, note);
    struct walk walk = {.next = full + 1};
    for (size_t i = 0; i < reach.count; i++) {
        struct backup_content content;
        struct wal_metadata metadata;
        char *reason = NULL;
        assert_int_equal(backup_segment_get(&bed->store, reach.segments[i], NULL, &content), 0);
        assert_int_equal(wal_excerpt_read(buffer_bytes(&content.segment), &metadata, expect_entry, &walk, &reason), 0);
        assert_int_equal(metadata.cluster_id, CLUSTER);
        backup_content_free(&content);
    }
    assert_int_equal(walk.next, reach.end.index + 1);
    backup_catalog_free(&catalog);
    return reach.end;
}

static void test_members_that_take_turns_leave_no_hole(void **state)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct bed bed;
        bed_open(&bed, *state, seed);
        wal_fixture_fill(bed.log, 1, 5);
        put_backup(&bed, 3);
        struct backup_archive members[3] = {archive_of(&bed), archive_of(&bed), archive_of(&bed)};
        bool looked[3] = {false};
        uint64_t last = 5;
        for (int turn = 0; turn < 60; turn++) {
            size_t who = random_below(&bed.random, 3);
            uint64_t more = random_below(&bed.random, 4);
            wal_fixture_fill(bed.log, last + 1, last + more);
            last += more;
            if (!looked[who] || random_below(&bed.random, 4) == 0) {
                looked[who] = backup_archive_find_end(&members[who], UINT64_MAX) == 0;
            }
            looked[who] = looked[who] && archive_up_to(&members[who], last) == 0;
            assert_int_equal(members[who].need, BACKUP_NEED_NONE);
        }
        bed.store.target->ops = &sound;
        assert_int_equal(backup_archive_find_end(&members[0], UINT64_MAX), 0);
        assert_int_equal(archive_up_to(&members[0], last), 0);
        struct backup_point reach = expect_whole(&bed, 3);
        assert_int_equal(reach.index, last);
        assert_int_equal(reach.revision, last);
        assert_int_equal(reach.time_s, NOON + (int64_t)last);
        bed_close(&bed);
        wal_fixture_abandon(bed.log);
        wal_fixture_close(state);
        wal_fixture_open(state);
    }
}

/* Any second from the first backup on, but for a hole. */
static void expect_hole(struct bed *bed, int64_t from, int64_t to, int64_t end)
{
    struct backup_catalog catalog;
    struct backup_span spans[2];
    const struct backup_lineage *lineage = read_lineage(bed, &catalog);
    assert_int_equal(lineage->backup_count, 2);
    assert_int_equal(backup_spans(lineage, spans), 2);
    assert_int_equal(spans[0].from_s, NOON + 6);
    assert_int_equal(spans[0].to_s, NOON + from);
    assert_int_equal(spans[1].from_s, NOON + to);
    assert_int_equal(spans[1].to_s, NOON + end);
    backup_catalog_free(&catalog);
}

static void checkpoint(struct bed *bed, uint64_t index)
{
    struct raft_conf_state conf = {0};
    raft_ids_add(&conf.voters, 1);
    assert_int_equal(wal_save_snapshot(bed->log->w, (struct raft_position){.index = index, .term = 1}, &conf), 0);
    assert_int_equal(wal_release(bed->log->w, index, 1, NULL), 0);
    raft_conf_state_free(&conf);
}

static void test_what_the_target_lacks_stays_in_the_log_up_to_a_limit(void **state)
{
    struct bed bed;
    bed_open(&bed, *state, 1);
    bed.store.target->ops = &sound;
    wal_fixture_fill(bed.log, 1, 6);
    put_backup(&bed, 6);
    struct backup_archive a = archive_of(&bed);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    wal_hold(bed.log->w, a.last.index, 10 * (uint64_t)WAL_FIXTURE_SEGMENT);
    wal_fixture_fill(bed.log, 7, 30);
    checkpoint(&bed, 30);
    assert_true(wal_first_index(bed.log->w) <= 7);
    assert_int_equal(archive_up_to(&a, 20), 0);
    assert_int_equal(a.need, BACKUP_NEED_NONE);
    wal_fixture_fill(bed.log, 31, 80); /* more than it may hold */
    checkpoint(&bed, 80);
    assert_true(wal_first_index(bed.log->w) > 21);
    assert_int_equal(archive_up_to(&a, 80), 0);
    assert_int_equal(a.need, BACKUP_NEED_GAP);
    assert_int_equal(a.last.index, 80); /* it goes on there, and a full backup is due */
    put_backup(&bed, 81);
    wal_fixture_fill(bed.log, 81, 90);
    assert_int_equal(archive_up_to(&a, 90), 0);
    assert_int_equal(expect_whole(&bed, 6).index, 20);
    expect_hole(&bed, 20, 81, 90);
    bed_close(&bed);
}

/* Reported damage makes the member repair its WAL, and it may do that only a few times a day. */
/* With that term, the next segment would not continue the backup, and a restore would refuse it. */
static void test_the_term_of_an_earlier_end_is_not_given_to_a_backup(void **state)
{
    struct bed bed;
    bed_open(&bed, *state, 1);
    wal_fixture_fill(bed.log, 1, 6);
    put_backup(&bed, 6);
    struct backup_archive a = archive_of(&bed);
    a.last = (struct raft_position){.index = 2, .term = 77};
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    assert_int_equal(a.last.index, 6);
    assert_int_equal(a.last.term, 0);
    bed_close(&bed);
}

static void test_a_lack_of_descriptors_or_memory_is_not_damage(void **state)
{
    struct bed bed;
    bed_open(&bed, *state, 1);
    bed.store.target->ops = &sound;
    wal_fixture_fill(bed.log, 1, 1);
    put_backup(&bed, 1);
    struct backup_archive a = archive_of(&bed);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    wal_fixture_fill(bed.log, 2, 3);
    static const int errors[] = {-EMFILE, -ENOMEM, -EACCES, -EIO};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        memory_fs_fail(bed.log->m, 1, errors[i], true);
        assert_int_not_equal(archive_up_to(&a, 3), 0);
        assert_int_equal(a.damage[0] != '\0', errors[i] == -EIO);
    }
    memory_fs_fail(bed.log->m, 0, 0, false);
    assert_int_equal(archive_up_to(&a, 3), 0);
    assert_int_equal(expect_whole(&bed, 1).index, 3);
    backup_archive_free(&a);
    bed_close(&bed);
}

static void test_another_history_is_not_followed(void **state)
{
    struct bed bed;
    bed_open(&bed, *state, 1);
    bed.store.target->ops = &sound;
    wal_fixture_fill(bed.log, 1, 9);
    put_backup(&bed, 2);
    struct backup_archive a = archive_of(&bed);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    assert_int_equal(archive_up_to(&a, 5), 0);
    struct backup_archive other_term = a, other_content = a; /* as if another cluster had written entry 5 */
    other_term.last.term = 4;
    other_content.proof ^= 1;
    assert_int_equal(archive_up_to(&other_term, 9), 0);
    assert_int_equal(archive_up_to(&other_content, 9), 0);
    assert_int_equal(other_term.need, BACKUP_NEED_DIVERGED);
    assert_int_equal(other_content.need, BACKUP_NEED_DIVERGED);
    assert_int_equal(expect_whole(&bed, 2).index, 5);
    bed_close(&bed);
}

/* A member cannot archive past a corrupt record. That is one gap, and the backup after it ends the need. */
static void test_a_corrupt_record_in_the_wal_is_a_gap(void **state)
{
    struct bed bed;
    bed_open(&bed, *state, 1);
    bed.store.target->ops = &sound;
    wal_fixture_fill(bed.log, 1, 2);
    put_backup(&bed, 1);
    struct backup_archive a = archive_of(&bed);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    char *path = mem_printf("%s/0000000000000000-0000000000000000.wal", bed.log->config.dir);
    struct bytes stored = memory_fs_get(bed.log->m, path);
    ((uint8_t *)(uintptr_t)stored.data)[1500] ^= 1; /* in entry 2 */
    free(path);
    assert_int_equal(archive_up_to(&a, 2), 0);
    assert_int_equal(a.need, BACKUP_NEED_GAP);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    assert_int_equal(a.need, BACKUP_NEED_GAP);
    put_backup(&bed, 2);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    assert_int_equal(a.need, BACKUP_NEED_NONE);
    assert_int_equal(a.last.index, 2);
    bed_close(&bed);
}

static int count_entry(void *arg, const struct raft_entry *e)
{
    (void)e;
    ++*(size_t *)arg;
    return 0;
}

/* Its packing would cost the members more than it saves. */
static void test_much_in_a_second_is_stored_as_it_is(void **state)
{
    enum { LARGE = 1 << 20, ENTRIES = 20 };
    struct bed bed;
    struct backup_catalog catalog;
    size_t found = 0;
    char *text = mem_alloc(LARGE + 1);
    memset(text, 'x', LARGE);
    text[LARGE] = '\0';
    ((struct wal_fixture *)*state)->config.segment_bytes = 100 * (uint64_t)LARGE;
    bed_open(&bed, *state, 1);
    bed.store.target->ops = &sound;
    put_backup(&bed, 1);
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        assert_int_equal(wal_test_save(bed.log->w, i, 1, text), 0);
    }
    assert_int_equal(wal_sync(bed.log->w), 0);
    struct backup_archive a = archive_of(&bed);
    assert_int_equal(backup_archive_find_end(&a, UINT64_MAX), 0);
    const struct backup_moment now = {.time_s = a.time_s, .index = ENTRIES, .revision = ENTRIES};
    while (a.last.index < ENTRIES) {
        assert_int_equal(backup_archive_write(&a, &now, 1), 0);
    }
    const struct backup_segment *chunks = read_lineage(&bed, &catalog)->segments;
    size_t count = catalog.lineages->segment_count;
    for (size_t i = 0; i < count; i++) {
        struct backup_content content;
        struct wal_metadata metadata;
        assert_int_equal(chunks[i].plain, i + 1 < count); /* the last one is short */
        assert_int_equal(backup_segment_get(&bed.store, &chunks[i], NULL, &content), 0);
        assert_int_equal(wal_excerpt_read(buffer_bytes(&content.segment), &metadata, count_entry, &found, NULL), 0);
        backup_content_free(&content);
    }
    assert_int_equal(found, ENTRIES - 1);
    backup_catalog_free(&catalog);
    free(text);
    backup_archive_free(&a);
    bed_close(&bed);
}

/* --- names and content -------------------------------------------------------------------------------------------- */

static void test_a_piece_is_known_by_its_name_alone(void **state)
{
    (void)state;
    static const char *const others[] = {
        "kedge-20261123T120000Z-r5.db", "kedge-00000000000000c1-log-1-2-3-r4-20261123T120000Z.wal.zst",
        "kedge-00000000000000c1-log-0000000000000002-0000000000000001-1-r4-20261123T120000Z.wal.zst",
        "kedge-00000000000000c1-log-0000000000000001-0000000000000002-1-r4-20261123T120000Z.wal.zst.part"};
    struct backup_segment chunk = {.cluster_id = UINT64_MAX,
                                   .first = UINT64_MAX - 1,
                                   .last = {UINT64_MAX, UINT64_MAX},
                                   .revision = INT64_MAX,
                                   .time_s = NOON,
                                   .lineage = UINT64_MAX,
                                   .proof_before = 1,
                                   .proof_after = UINT32_MAX,
                                   .crc = 2,
                                   .plain = true,
                                   .sealed = true},
                          back;
    backup_segment_name(&chunk);
    assert_true(strlen(chunk.name) < BACKUP_SEGMENT_NAME_BYTES - 1);
    assert_true(backup_segment_parse(chunk.name, &back));
    assert_memory_equal(&chunk, &back, sizeof chunk);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        assert_false(backup_segment_parse(others[i], &back));
    }
}

/* Excerpts leave room behind them; here it is the test's own. */
static struct bytes pack_again(struct backup_content *content, struct bytes segment, struct buffer *out)
{
    static const struct age_recipients nobody;
    memcpy(content->segment.data, segment.data, segment.len);
    struct bytes packed = backup_content_pack(content, &nobody, out);
    if (packed.data != out->data) {
        out->len = 0;
        buffer_append(out, packed.data, packed.len);
    }
    return buffer_bytes(out);
}

static void expect_damage_found(struct bytes segment, bool plain)
{
    struct backup_moment moment = {.time_s = NOON, .index = 24, .revision = 20};
    struct backup_content content = {.plain = plain, .before_term = 2, .moments = &moment, .count = 1}, back;
    struct buffer packed = {0};
    struct random random;
    random_seed(&random, 5);
    buffer_reserve(&content.segment, segment.len + 1000);
    content.segment.len = segment.len;
    pack_again(&content, segment, &packed);
    for (size_t at = 0; at <= packed.len; at++) {
        if (at > 0) { /* first as it is */
            packed.data[at - 1] ^= (uint8_t)(1u << random_below(&random, 8));
        }
        const char *wrong = backup_content_unpack(buffer_bytes(&packed), plain, &back);
        assert_true(at > 0 || wrong == NULL);
        if (wrong == NULL) { /* a bit of a length that can be written so, too, or of a record that has its own sum */
            assert_true(plain || bytes_equal(buffer_bytes(&back.segment), segment));
            assert_int_equal(back.before_term, 2);
            assert_memory_equal(back.moments, &moment, sizeof moment);
        }
        backup_content_free(&back);
        pack_again(&content, segment, &packed);
    }
    buffer_free(&content.segment);
    buffer_free(&packed);
}

static void test_damage_in_a_piece_is_found(void **state)
{
    struct wal_fixture *log = *state;
    struct wal_excerpt excerpt = {0};
    wal_fixture_create(log);
    for (uint64_t i = 1; i < 25; i++) {
        assert_int_equal(wal_test_save(log->w, i, 2, "some content"), 0);
    }
    assert_int_equal(wal_sync(log->w), 0);
    assert_int_equal(
        wal_excerpt_take(&excerpt, log->w, (struct wal_metadata){7, CLUSTER}, 5, 24, SIZE_MAX, &log->reason), 0);
    expect_damage_found(excerpt.segment, false);
    expect_damage_found(excerpt.segment, true);
    for (size_t len = 0; len < excerpt.segment.len; len++) {
        struct wal_metadata metadata;
        size_t entries = 0;
        char *reason = NULL;
        int error = wal_excerpt_read(bytes_of(excerpt.segment.data, len), &metadata, count_entry, &entries, &reason);
        assert_true(error == 0 || (error == ERR_CORRUPT_DATA && reason != NULL));
        assert_true(entries <= 20);
        free(reason);
    }
    wal_excerpt_free(&excerpt);
}

#define T(name) cmocka_unit_test_setup_teardown(name, wal_fixture_open, wal_fixture_close)

/* What it says is as of the last moment that was noted before its end, which may be older than the backup. */
static void test_a_backup_reaches_its_own_revision_whatever_the_next_piece_says(void **state)
{
    (void)state;
    struct backup_manifest note = {.index = 10, .revision = 20, .time_s = 1000};
    struct backup_segment chunk = {.first = 5, .last = {12, 1}, .revision = 19, .time_s = 999};
    struct arena arena = {0};
    struct backup_point reach = backup_reach_all(&arena, &note, 1, &chunk, 1)->end;
    arena_free(&arena);
    assert_int_equal(reach.index, 12);
    assert_int_equal(reach.revision, 20);
    assert_int_equal(reach.time_s, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_backup_reaches_its_own_revision_whatever_the_next_piece_says),
        T(test_members_that_take_turns_leave_no_hole),
        T(test_what_the_target_lacks_stays_in_the_log_up_to_a_limit),
        T(test_the_term_of_an_earlier_end_is_not_given_to_a_backup),
        T(test_much_in_a_second_is_stored_as_it_is),
        T(test_a_corrupt_record_in_the_wal_is_a_gap),
        T(test_a_lack_of_descriptors_or_memory_is_not_damage),
        T(test_another_history_is_not_followed),
        cmocka_unit_test(test_a_piece_is_known_by_its_name_alone),
        T(test_damage_in_a_piece_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
