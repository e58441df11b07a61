/* Excerpts of a log, beside the log itself: whatever has happened to it, they have its entries, and only those that count. */
#include "base/error.h"
#include "base/random.h"
#include "raft/wal/wal_excerpt.h"
#include "tests/support/wal_fixture.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct wal_metadata ids = {.node_id = 7, .cluster_id = UINT64_MAX};

static void save(struct wal_fixture *f, uint64_t index, uint64_t term, size_t len, struct random *random)
{
    char *text = mem_zalloc(len + 1);
    for (size_t i = 0; i < len; i++) {
        text[i] = (char)('a' + random_below(random, 26));
    }
    assert_int_equal(wal_test_save(f->w, index, term, text), 0);
    free(text);
}

/* Entries of all lengths, of which now and then a new leader replaces the last ones; states, checkpoints and the ends of
 * segments between them. What is committed is never replaced. Returns the last index. */
static uint64_t live(struct wal_fixture *f, struct random *random, uint64_t steps)
{
    uint64_t last = 0, term = 1, committed = 0;
    for (uint64_t step = 0; step < steps; step++) {
        if (random_below(random, 10) == 0 && last > committed) {
            last = committed + random_below(random, last - committed);
            term++;
        }
        for (uint64_t n = 1 + random_below(random, 4); n > 0; n--) {
            size_t len = random_below(random, 30) == 0 ? 100000 : random_below(random, 3000);
            save(f, ++last, term, len, random);
        }
        committed += random_below(random, last - committed + 1);
        wal_fixture_save_state(f, term, 1, committed);
        assert_int_equal(wal_sync(f->w), 0);
    }
    return last;
}

struct texts {
    struct buffer entries;
    uint64_t last;
};

static int add_entry(void *arg, const struct raft_entry *e)
{
    struct texts *t = arg;
    buffer_printf(&t->entries, "%" PRIu64 "/%" PRIu64 " ", e->index, e->term);
    buffer_append(&t->entries, e->data->data, e->data->len);
    t->last = e->index;
    return 0;
}

static void expect_excerpt(struct wal_fixture *f, const struct wal_excerpt *x, uint64_t from)
{
    struct texts here = {0}, there = {0};
    struct wal_metadata found;
    struct raft_entry *entries;
    size_t count;
    char *reason = NULL;
    assert_int_equal((uintptr_t)x->segment.data % WAL_FS_BLOCK, 0);
    assert_int_equal(wal_excerpt_read(x->segment, &found, add_entry, &there, &reason), 0);
    assert_true(found.node_id == ids.node_id && found.cluster_id == ids.cluster_id);
    assert_int_equal(wal_read(f->w, from, x->last.index, SIZE_MAX, &entries, &count, NULL), 0);
    for (size_t i = 0; i < count; i++) {
        add_entry(&here, &entries[i]);
    }
    assert_true(bytes_equal(buffer_bytes(&here.entries), buffer_bytes(&there.entries)));
    assert_int_equal(there.last, x->last.index);
    assert_int_equal(entries[count - 1].term, x->last.term);
    assert_int_equal(x->before.index, from - 1);
    assert_int_equal(x->before.term, wal_term(f->w, from - 1));
    wal_entries_free(entries, count);
    buffer_free(&here.entries);
    buffer_free(&there.entries);
}

static void test_excerpts_have_the_entries_that_count(void **state)
{
    struct wal_fixture *f = *state;
    struct random random;
    random_seed(&random, 11);
    for (int life = 0; life < 12; life++) {
        struct wal_excerpt x = {0};
        f->config.segment_bytes = life % 2 == 0 ? WAL_FIXTURE_SEGMENT : 1 << 20;
        wal_fixture_create(f);
        uint64_t last = live(f, &random, 60);
        for (uint64_t from = 1; from <= last; from = x.last.index + 1) {
            uint64_t to = from + random_below(&random, last - from + 1);
            size_t most = random_below(&random, 2) == 0 ? 1 : 1 << 20;
            assert_int_equal(wal_excerpt_take(&x, f->w, ids, from, to, most, &f->reason), 0);
            assert_true(x.last.index >= from && x.last.index <= to);
            expect_excerpt(f, &x, from);
        }
        assert_int_equal(wal_excerpt_take(&x, f->w, ids, last + 1, last + 1, 1, &f->reason), ERR_ABSENT);
        wal_excerpt_free(&x);
        wal_fixture_abandon(f);
        wal_fixture_close(state);
        wal_fixture_open(state);
        f = *state;
    }
}

static void test_damage_in_the_log_ends_in_no_excerpt(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_excerpt x = {0};
    wal_fixture_create(f);
    wal_fixture_fill(f, 1, 3);
    struct bytes segment = memory_fs_get(f->m, WAL_FIRST_SEGMENT);
    uint8_t *damaged = mem_alloc(segment.len);
    memcpy(damaged, segment.data, segment.len);
    damaged[1500] ^= 4;
    memory_fs_put(f->m, WAL_FIRST_SEGMENT, bytes_of(damaged, segment.len));
    assert_int_equal(wal_excerpt_take(&x, f->w, ids, 1, 3, SIZE_MAX, &f->reason), ERR_CORRUPT_DATA);
    assert_non_null(strstr(f->reason, "a record's checksum doesn't match"));
    wal_excerpt_free(&x);
    free(damaged);
}

static int count_entry(void *count, const struct raft_entry *e)
{
    (void)e;
    ++*(size_t *)count;
    return 0;
}

/* Types, length words and the checksums of markers are not under any checksum. */
static void test_no_flipped_bit_makes_an_unreadable_excerpt(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_excerpt x = {0};
    wal_fixture_create(f);
    for (uint64_t i = 1; i <= 3; i++) {
        assert_int_equal(wal_test_save(f->w, i, 1, "text"), 0);
        wal_fixture_save_state(f, 1, 1, i);
        assert_int_equal(wal_sync(f->w), 0);
    }
    for (size_t bit = 0; bit < 8 * wal_written_bytes(f->w); bit++) {
        const uint8_t byte = memory_fs_get(f->m, WAL_FIRST_SEGMENT).data[bit / 8];
        const uint8_t flipped = (uint8_t)(byte ^ 1 << bit % 8);
        memory_fs_overwrite(f->m, WAL_FIRST_SEGMENT, bit / 8, bytes_of(&flipped, 1));
        if (wal_excerpt_take(&x, f->w, ids, 1, 3, SIZE_MAX, &f->reason) == 0) {
            struct wal_metadata metadata;
            size_t count = 0;
            assert_int_equal(wal_excerpt_read(x.segment, &metadata, count_entry, &count, &f->reason), 0);
            assert_int_equal(count, 3);
        }
        memory_fs_overwrite(f->m, WAL_FIRST_SEGMENT, bit / 8, bytes_of(&byte, 1));
    }
    wal_excerpt_free(&x);
}

#define T(name) cmocka_unit_test_setup_teardown(name, wal_fixture_open, wal_fixture_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_excerpts_have_the_entries_that_count),
        T(test_damage_in_the_log_ends_in_no_excerpt),
        T(test_no_flipped_bit_makes_an_unreadable_excerpt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
