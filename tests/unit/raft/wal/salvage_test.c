/* Damages every byte, sector and segment of a small log. The log must open unchanged or be salvaged with its term, its
 * vote and a true suffix of its entries. Also crashes a rebase at every call. */
#include "base/error.h"
#include "raft/wal/wal_impl.h"
#include "raft/wal/wal_salvage.h"
#include "tests/support/wal_fixture.h"
#include <errno.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#define DAMAGED_DIR "data/damaged/now"

enum { LAST = 24, CHECKPOINT = 4, REPLACED = 15, SECTOR = 512, SEGMENTS = 3 };

static const struct raft_hard_state final_state = {.term = 3, .vote = 9, .commit = LAST - 2};
static uint64_t voter = 0xa1;
static const struct raft_conf_state conf = {.voters = {.ids = &voter, .count = 1}};

static uint64_t term_of(uint64_t index)
{
    return index == 0 ? 0 : index < REPLACED ? 1 : 2;
}

static struct raft_position position(uint64_t index)
{
    return (struct raft_position){index, term_of(index)};
}

static char *text_of(uint64_t index, uint64_t term)
{
    return mem_printf("%0*" PRIu64, (int)(index * 37 % 200 + term), index);
}

static void put(struct wal_fixture *f, uint64_t index, uint64_t term, uint64_t commit)
{
    char *text = text_of(index, term);
    assert_int_equal(wal_test_save(f->w, index, term, text), 0);
    wal_fixture_save_state(f, term, term, commit);
    assert_int_equal(wal_sync(f->w), 0);
    free(text);
}

/* Three segments with a checkpoint, entries that a new leader replaced, and a vote as the last write. */
static int build(void **state)
{
    wal_fixture_open(state);
    struct wal_fixture *f = *state;
    f->config.segment_bytes = 2560;
    wal_fixture_create(f);
    for (uint64_t i = 1; i <= REPLACED + 2; i++) {
        put(f, i, 1, i < REPLACED ? i : REPLACED - 1);
        if (i == CHECKPOINT + 1) {
            assert_int_equal(wal_save_snapshot(f->w, position(CHECKPOINT), &conf), 0);
        }
    }
    for (uint64_t i = REPLACED; i <= LAST; i++) {
        put(f, i, 2, i - 2);
    }
    assert_int_equal(wal_save(f->w, NULL, 0, &final_state), 0);
    assert_int_equal(wal_sync(f->w), 0);
    assert_int_equal(wal_write_marker(f->w), 0);
    assert_int_equal(f->w->segment_count, SEGMENTS);
    return 0;
}

static int expect_entry(void *arg, const struct raft_entry *e)
{
    uint64_t *next = arg;
    char *text = text_of(*next, term_of(*next));
    assert_int_equal(e->index, *next);
    assert_int_equal(e->term, term_of(*next));
    assert_true(bytes_equal(shared_bytes(e->data), bytes_str(text)));
    free(text);
    ++*next;
    return 0;
}

/* Returns the error of opening the log. One that opens must have everything. */
static int open_whole(const struct wal_config *config, uint64_t *checkpoint)
{
    struct wal *w;
    struct wal_contents c;
    int error = wal_open(config, &w, &c, NULL);
    if (error == 0) {
        uint64_t next = c.first_index;
        assert_int_equal(wal_replay(w, next, expect_entry, &next, NULL), 0);
        assert_int_equal(next, LAST + 1);
        assert_int_equal(c.hard_state.term, final_state.term);
        assert_int_equal(c.hard_state.vote, final_state.vote);
        assert_int_equal(c.hard_state.commit, c.snapshot.index > LAST - 2 ? c.snapshot.index : LAST - 2);
        assert_int_equal(c.metadata.node_id, wal_fixture_ids.node_id);
        *checkpoint = c.snapshot.index;
        wal_close(w);
        wal_contents_free(&c);
    }
    return error;
}

/* A copy of the fixture's disk, to be damaged. */
struct copy {
    struct memory_fs *m;
    struct wal_config config;
    char *path; /* of the chosen segment */
};

static struct copy copy_of(struct wal_fixture *f, size_t segment)
{
    struct copy c = {.m = memory_fs_copy(f->m), .config = f->config};
    c.config.fs = memory_fs_vtable(c.m);
    c.path = wal_path(f->w, f->w->segments[segment].name);
    return c;
}

static void copy_free(struct copy *c)
{
    memory_fs_free(c->m);
    free(c->path);
}

/* How many bytes of a segment are in use. */
static size_t used_bytes(struct wal_fixture *f, size_t segment)
{
    char *path = wal_path(f->w, f->w->segments[segment].name);
    size_t len = segment + 1 == SEGMENTS ? f->w->offset : memory_fs_get(f->m, path).len;
    free(path);
    return len;
}

static bool scrub_finds_damage(struct wal_fixture *f, const struct wal_fs *fs)
{
    struct wal_segment_file *segments;
    size_t count;
    uint32_t crc = 0;
    int error = 0;
    assert_int_equal(wal_list_segments(f->w, &segments, &count, NULL), 0);
    assert_int_equal(count, SEGMENTS);
    for (size_t i = 0; i < count && error == 0; i++) {
        error = wal_check_segment(fs, &segments[i], &crc, NULL);
    }
    wal_segment_files_free(segments, count);
    return error != 0;
}

/* Repairs the copy if it needs it, and frees it. Returns the first index that survived, or 0 if nothing was wrong. */
static uint64_t repair(struct wal_fixture *f, struct copy *c, bool in_synced_part)
{
    struct wal_salvage s;
    uint64_t checkpoint = 0, first = 0;
    bool found = scrub_finds_damage(f, c->config.fs);
    if (open_whole(&c->config, &checkpoint) != 0) {
        assert_true(found || !in_synced_part);
        assert_int_equal(wal_salvage(&c->config, &s, NULL), 0);
        assert_non_null(s.damage);
        assert_true(s.end_intact && s.has_metadata);
        assert_true(raft_hard_state_equal(s.hard_state, final_state));
        assert_int_equal(s.last_index, LAST);
        first = s.first_index;
        /* The damage may hide the entry before those that the new leader replaced. */
        uint64_t term = wal_salvage_term(&s, first - 1);
        assert_true(term == term_of(first - 1) || (term == 0 && first == REPLACED));
        struct wal_rebase rebase = {.at = position(first - 1), .conf = &conf, .damaged_dir = DAMAGED_DIR};
        assert_int_equal(wal_rebase(&s, &rebase, NULL), 0);
        wal_salvage_free(&s);
        assert_int_equal(open_whole(&c->config, &checkpoint), 0);
        assert_int_equal(checkpoint, first - 1);
    }
    copy_free(c);
    return first;
}

static void test_every_flipped_byte(void **state)
{
    struct wal_fixture *f = *state;
    size_t repaired = 0, total = 0;
    for (size_t segment = 0; segment < SEGMENTS; segment++) {
        bool last = segment + 1 == SEGMENTS;
        for (size_t at = 0; at < used_bytes(f, segment) + (last ? 16 : 0); at++, total++) {
            struct copy c = copy_of(f, segment);
            uint8_t byte = (uint8_t)(memory_fs_get(c.m, c.path).data[at] ^ (at % 3 == 0 ? 0xff : 1 << at % 8));
            memory_fs_overwrite(c.m, c.path, at, bytes_of(&byte, 1));
            uint64_t first = repair(f, &c, !last || at < f->w->synced_bytes);
            assert_true(segment > 0 || first <= f->w->segments[1].name.index);
            repaired += first != 0;
        }
    }
    assert_true(repaired > total * 3 / 4); /* the rest is padding and the content of markers */
}

/* The sector that has the last marker is the exception: nothing proves that it was synced. */
static void test_every_zeroed_or_unreadable_sector(void **state)
{
    static const uint8_t zeroes[SECTOR];
    struct wal_fixture *f = *state;
    for (size_t segment = 0; segment < SEGMENTS; segment++) {
        bool last = segment + 1 == SEGMENTS;
        for (size_t at = 0; last ? at + SECTOR <= f->w->synced_bytes : at + 64 < used_bytes(f, segment); at += SECTOR) {
            struct copy c = copy_of(f, segment);
            memory_fs_overwrite(c.m, c.path, at, bytes_of(zeroes, SECTOR));
            assert_int_not_equal(repair(f, &c, true), 0);
            if (!last) {
                c = copy_of(f, segment);
                memory_fs_unreadable(c.m, c.path, at, SECTOR);
                assert_int_not_equal(repair(f, &c, true), 0);
            }
        }
    }
}

static void test_only_some_read_errors_are_corruption(void **state)
{
    static const int errors[] = {-EIO, -EBADMSG, -EUCLEAN, -ENOMEM};
    struct wal_fixture *f = *state;
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        const bool corrupt = errors[i] != -ENOMEM;
        struct wal_salvage s;
        uint32_t crc = 0;
        struct copy c = copy_of(f, 0);
        const struct wal_segment_file segment = {.path = c.path, .bytes = used_bytes(f, 0)};
        memory_fs_unreadable(c.m, c.path, 2 * SECTOR, SECTOR);
        memory_fs_set_unreadable_errno(c.m, errors[i]);
        assert_int_equal(wal_check_segment(c.config.fs, &segment, &crc, NULL), corrupt ? ERR_CORRUPT_DATA : ERR_IO);
        struct wal_contents contents;
        assert_int_equal(wal_verify(&c.config, &contents, NULL), corrupt ? ERR_CORRUPT_DATA : ERR_IO);
        assert_int_equal(wal_salvage(&c.config, &s, NULL), corrupt ? 0 : ERR_IO);
        if (corrupt) {
            assert_non_null(strstr(s.damage, strerror(-errors[i])));
            assert_true(s.has_metadata && s.end_intact);
            wal_salvage_free(&s);
        }
        copy_free(&c);
    }
}

static void test_a_missing_or_truncated_segment(void **state)
{
    struct wal_fixture *f = *state;
    for (size_t segment = 0; segment + 1 < SEGMENTS; segment++) {
        struct copy c = copy_of(f, segment);
        memory_fs_lose(c.m, c.path);
        assert_int_equal(repair(f, &c, true), f->w->segments[segment + 1].name.index);
        for (size_t len = 0; len < used_bytes(f, segment); len += 8) {
            c = copy_of(f, segment);
            memory_fs_shorten(c.m, c.path, len);
            assert_int_not_equal(repair(f, &c, true), 0);
        }
    }
}

/* The checkpoint's record is in the last segment, but the entry after the checkpoint was in the lost one. */
static void test_the_last_entries_are_lost_with_an_older_segment(void **state)
{
    struct wal_fixture *f = *state;
    uint64_t last = LAST;
    while (f->w->segment_count == SEGMENTS) {
        put(f, ++last, 3, LAST);
    }
    assert_int_equal(wal_save_snapshot(f->w, position(LAST), &conf), 0);
    for (size_t i = 0; i < SEGMENTS; i++) {
        char *path = wal_path(f->w, f->w->segments[i].name);
        memory_fs_lose(f->m, path);
        free(path);
    }
    assert_int_equal(wal_fixture_reopen(f), ERR_CORRUPT_DATA);
    assert_non_null(strstr(f->reason, "the previous segment is missing"));
}

/* After a write, the core saves the new commit index without a sync. The log must still end with a marker. */
static void test_an_unsynced_commit_index_does_not_leave_the_end_in_doubt(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_marker marker;
    put(f, LAST + 1, 3, LAST);
    const struct wal_name name = wal_tail(f->w)->name;
    const uint64_t synced = f->w->offset;
    wal_fixture_save_state(f, 3, 3, LAST + 1);
    assert_true(wal_marker_due(f->w));
    assert_int_equal(wal_write_marker(f->w), 0);
    assert_false(wal_marker_due(f->w));
    assert_int_equal(wal_marker_find(f->w, name, synced, &marker), 1);
    assert_int_equal(marker.state.commit, LAST);
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(wal_marker_find(f->w, name, synced + 8, &marker), 1);
    assert_int_equal(marker.state.commit, LAST + 1);
}

static void test_a_damaged_end_is_not_rebased(void **state)
{
    struct wal_fixture *f = *state;
    uint8_t garbage[128];
    memset(garbage, 0xee, sizeof garbage);
    for (int unreadable = 0; unreadable < 2; unreadable++) {
        struct wal_salvage s;
        struct copy c = copy_of(f, SEGMENTS - 1);
        size_t at = f->w->offset - sizeof garbage;
        if (unreadable) {
            memory_fs_unreadable(c.m, c.path, at, sizeof garbage);
        } else {
            memory_fs_overwrite(c.m, c.path, at, bytes_of(garbage, sizeof garbage));
        }
        assert_int_equal(wal_salvage(&c.config, &s, NULL), 0);
        assert_false(s.end_intact);
        assert_int_equal(
            wal_rebase(&s, &(struct wal_rebase){.at = position(LAST), .conf = &conf, .damaged_dir = DAMAGED_DIR}, NULL),
            ERR_INVALID);
        wal_salvage_free(&s);
        copy_free(&c);
    }
}

/* A client stores a copy of the log, and a crash tears that write. */
static void test_a_marker_in_a_value_proves_nothing(void **state)
{
    static const uint8_t zeroes[SECTOR];
    struct wal_fixture *f = *state;
    for (size_t shift = 0; shift < 8; shift++) {
        struct wal *w;
        struct wal_contents contents;
        struct buffer value = {0};
        struct copy c = copy_of(f, SEGMENTS - 1);
        buffer_append(&value, zeroes, SECTOR);
        buffer_append(&value, zeroes, shift);
        buffer_append(&value, memory_fs_get(c.m, c.path).data, f->w->offset);
        struct raft_entry e = {.index = LAST + 1, .term = 3, .data = shared_copy(buffer_bytes(&value))};
        assert_int_equal(wal_open(&c.config, &w, &contents, NULL), 0);
        assert_int_equal(wal_save(w, &e, 1, NULL), 0);
        assert_int_equal(wal_flush(w), 0);
        wal_abandon(w);
        memory_fs_overwrite(c.m, c.path, f->w->offset, bytes_of(zeroes, SECTOR));
        assert_int_equal(repair(f, &c, false), 0);
        shared_unref(e.data);
        buffer_free(&value);
        wal_contents_free(&contents);
    }
}

static size_t files_ending(struct memory_fs *m, const char *prefix, const char *suffix)
{
    size_t count = 0;
    const char *path;
    for (size_t i = 0; (path = memory_fs_path(m, i)) != NULL; i++) {
        size_t len = strlen(path), n = strlen(suffix);
        count += strncmp(path, prefix, strlen(prefix)) == 0 && len >= n && strcmp(path + len - n, suffix) == 0;
    }
    return count;
}

static int salvage_and_rebase(struct copy *c, uint64_t failing_call)
{
    struct wal_salvage s;
    assert_int_equal(wal_salvage(&c->config, &s, NULL), 0);
    memory_fs_fail(c->m, failing_call, -EIO, true);
    int error = wal_rebase(&s, &(struct wal_rebase){position(20), &conf, .damaged_dir = DAMAGED_DIR}, NULL);
    wal_salvage_free(&s);
    memory_fs_fail(c->m, 0, 0, false);
    return error;
}

static void test_a_crash_at_every_call_of_a_rebase(void **state)
{
    struct wal_fixture *f = *state;
    size_t old_logs = 0, new_logs = 0;
    for (uint64_t call = 1, done = 0; !done; call++) {
        for (uint64_t seed = 0; seed < 8; seed++) {
            uint64_t checkpoint = 0;
            struct copy c = copy_of(f, 0);
            memory_fs_overwrite(c.m, c.path, 1024, bytes_str("damage in the first segment"));
            done = salvage_and_rebase(&c, call) == 0;
            memory_fs_crash(c.m, seed);
            if (open_whole(&c.config, &checkpoint) == 0) {
                new_logs++;
            } else {
                old_logs++;
                assert_false(done);
                assert_int_equal(salvage_and_rebase(&c, 0), 0);
                assert_int_equal(open_whole(&c.config, &checkpoint), 0);
            }
            assert_int_equal(checkpoint, 20);
            assert_int_equal(files_ending(c.m, WAL_DIR, ".wal"), 1);
            assert_true(files_ending(c.m, DAMAGED_DIR, ".wal") + files_ending(c.m, WAL_DIR, ".damaged") >= SEGMENTS);
            copy_free(&c);
        }
    }
    assert_true(old_logs > 0 && new_logs > 8);
}

static void test_rebase_at_a_snapshot_of_a_later_term(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_salvage s;
    struct wal_rebase rebase = {.at = {LAST - 1, 5}, .conf = &conf, .damaged_dir = DAMAGED_DIR};
    assert_int_equal(wal_salvage(&f->config, &s, NULL), 0);
    assert_null(s.damage);
    assert_int_equal(s.snapshot.index, CHECKPOINT);
    assert_int_equal(wal_rebase(&s, &rebase, NULL), ERR_LOCKED);
    wal_salvage_free(&s);
    wal_fixture_abandon(f);
    for (int drop = 0; drop < 2; drop++) {
        rebase.drop_entries = drop;
        assert_int_equal(wal_salvage(&f->config, &s, NULL), 0);
        assert_int_equal(wal_rebase(&s, &rebase, NULL), drop ? 0 : ERR_INVALID);
        wal_salvage_free(&s);
    }
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->c.last_index, LAST - 1);
    assert_true(raft_hard_state_equal(f->c.hard_state, (struct raft_hard_state){.term = 5, .commit = LAST - 1}));
    wal_fixture_expect_names(f, "0000000000000003-0000000000000017.wal");
}

/* The snapshot ends inside the log, whose later entries are void from then on. */
static void test_salvage_after_a_snapshot_from_the_leader(void **state)
{
    struct wal_fixture *f = *state;
    const struct raft_position at = {LAST - 1, 3};
    assert_int_equal(wal_save_snapshot(f->w, at, &conf), 0);
    assert_int_equal(wal_write_marker(f->w), 0);
    for (int damaged = 0; damaged < 2; damaged++) {
        struct wal_salvage s;
        struct copy c = copy_of(f, f->w->segment_count - 1);
        if (damaged) {
            memory_fs_overwrite(c.m, c.path, f->w->synced_bytes - 16, bytes_str("garbage"));
        }
        assert_int_equal(wal_salvage(&c.config, &s, NULL), 0);
        assert_true(s.end_intact && (s.damage != NULL) == damaged);
        assert_int_equal(s.first_index, at.index + 1);
        assert_int_equal(s.last_index, at.index);
        assert_int_equal(wal_salvage_term(&s, at.index), at.term);
        wal_salvage_free(&s);
        copy_free(&c);
    }
}

/* The damage hides the term at the snapshot's index, so only the lower terms after it show that the entries are void. */
static void test_a_snapshot_from_the_leader_voids_a_run_that_begins_after_it(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_salvage s;
    const struct raft_position at = {LAST - 1, 3};
    char *path = wal_path(f->w, wal_tail(f->w)->name);
    memory_fs_overwrite(f->m, path, f->w->synced_bytes - 220, bytes_str("garbage in the last entry"));
    put(f, LAST + 1, 2, LAST - 2);
    assert_int_equal(wal_save_snapshot(f->w, at, &conf), 0);
    assert_int_equal(wal_salvage(&f->config, &s, NULL), 0);
    assert_non_null(s.damage);
    assert_int_equal(s.first_index, at.index + 1);
    assert_int_equal(s.last_index, at.index);
    wal_salvage_free(&s);
    free(path);
}

static void test_an_open_log_goes_on_after_a_rebase(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_rebase rebase = {.at = position(LAST - 2), .conf = &conf, .damaged_dir = DAMAGED_DIR};
    char *path = wal_path(f->w, f->w->segments[0].name);
    memory_fs_unreadable(f->m, path, 1024, SECTOR);
    free(path);
    assert_int_equal(
        wal_rebase_open(f->w, &(struct wal_rebase){.at = position(1), .conf = &conf, .damaged_dir = DAMAGED_DIR}, NULL),
        ERR_CORRUPT_DATA);
    assert_int_equal(wal_rebase_open(f->w, &rebase, NULL), 0);
    assert_int_equal(wal_first_index(f->w), LAST - 1);
    assert_int_equal(files_ending(f->m, DAMAGED_DIR, ".wal"), SEGMENTS);
    for (uint64_t i = LAST + 1; i <= 2 * LAST; i++) {
        put(f, i, 3, i);
    }
    char *entries = wal_test_entries(f->w, LAST - 1);
    wal_fixture_abandon(f);
    memory_fs_crash(f->m, 1);
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->c.last_index, 2 * LAST);
    wal_fixture_expect_entries(f, LAST - 1, entries);
    free(entries);
}

/* Writes to the open file go on succeeding, and the next start would take the log for a shorter one. */
static void test_a_scrub_notices_that_the_open_segment_is_lost(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_segment_file *segments = NULL;
    size_t count = 0;
    uint64_t checkpoint = 0;
    for (size_t i = SEGMENTS; i-- > 0;) {
        char *path = wal_path(f->w, f->w->segments[i].name);
        memory_fs_lose(f->m, path);
        free(path);
        assert_int_equal(wal_list_segments(f->w, &segments, &count, &f->reason), ERR_CORRUPT_DATA);
        assert_non_null(strstr(f->reason, "is missing"));
    }
    struct wal_rebase rebase = {.at = position(LAST), .conf = &conf, .damaged_dir = DAMAGED_DIR};
    assert_int_equal(wal_rebase_open(f->w, &rebase, NULL), 0);
    assert_int_equal(wal_list_segments(f->w, &segments, &count, NULL), 0);
    wal_segment_files_free(segments, count);
    wal_fixture_abandon(f);
    assert_int_equal(open_whole(&f->config, &checkpoint), 0);
    assert_int_equal(checkpoint, LAST);
}

/* Wherever the damage is, the entries between a database and the damage are found, and no later ones. */
static void test_the_run_after_an_index_reaches_the_damage(void **state)
{
    struct wal_fixture *f = *state;
    for (uint64_t lost = REPLACED + 3; lost <= LAST; lost++) {
        struct wal_mark mark;
        struct wal_salvage s;
        uint64_t until, end, next = REPLACED + 1;
        assert_true(wal_catalog_find(&f->w->catalog, lost, &mark, &until));
        char *text = text_of(lost, term_of(lost));
        struct copy c = copy_of(f, mark.segment.sequence);
        struct bytes content = memory_fs_get(c.m, c.path);
        const uint8_t *found = memmem(content.data, content.len, text, strlen(text));
        assert_non_null(found);
        memory_fs_overwrite(c.m, c.path, (size_t)(found - content.data), bytes_str("X"));
        assert_int_equal(wal_salvage_after(&c.config, REPLACED, &s, &end, NULL), 0);
        assert_int_equal(wal_salvage_replay(&s, next, expect_entry, &next, NULL), 0);
        assert_int_equal(next, lost);
        assert_int_equal(s.last_index, lost - 1);
        assert_int_equal(end, LAST);
        assert_false(s.end_intact);
        wal_salvage_free(&s);
        assert_int_equal(wal_salvage_after(&c.config, lost, &s, &end, NULL), 0);
        assert_int_equal(s.first_index, lost + 1);
        assert_int_equal(s.last_index, LAST);
        wal_salvage_free(&s);
        copy_free(&c);
        free(text);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, build, wal_fixture_close)
    const struct CMUnitTest tests[] = {
        TEST(test_every_flipped_byte),
        TEST(test_every_zeroed_or_unreadable_sector),
        TEST(test_only_some_read_errors_are_corruption),
        TEST(test_a_missing_or_truncated_segment),
        TEST(test_the_last_entries_are_lost_with_an_older_segment),
        TEST(test_an_unsynced_commit_index_does_not_leave_the_end_in_doubt),
        TEST(test_a_damaged_end_is_not_rebased),
        TEST(test_the_run_after_an_index_reaches_the_damage),
        TEST(test_a_marker_in_a_value_proves_nothing),
        TEST(test_a_crash_at_every_call_of_a_rebase),
        TEST(test_rebase_at_a_snapshot_of_a_later_term),
        TEST(test_salvage_after_a_snapshot_from_the_leader),
        TEST(test_a_snapshot_from_the_leader_voids_a_run_that_begins_after_it),
        TEST(test_an_open_log_goes_on_after_a_rebase),
        TEST(test_a_scrub_notices_that_the_open_segment_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
