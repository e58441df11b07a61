/* What consensus gets of the log at a start, beside one that is given every entry. */
#include "raft/raft_impl.h"
#include "raft/wal/wal_impl.h"
#include "tests/support/wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { ENTRIES = 700, RECENT_BYTES = 200000, MARK_BYTES = 64 << 10 };

static int whole_entry(void *raft, const struct raft_entry *entry)
{
    raft_restore_entry(raft, entry);
    return 0;
}

static struct raft *raft_at(const struct wal_fixture *f, uint64_t applied)
{
    struct raft_config config = {.id = 1,
                                 .hard_state = f->c.hard_state,
                                 .snapshot = f->c.snapshot,
                                 .applied = applied,
                                 .log_bytes = RECENT_BYTES};
    raft_ids_add(&config.conf.voters, 1);
    struct raft *raft = raft_new(&config);
    raft_conf_state_free(&config.conf);
    return raft;
}

static void expect_as_whole(struct wal_fixture *f, uint64_t applied)
{
    struct raft *whole = raft_at(f, applied), *restored = raft_at(f, applied);
    assert_int_equal(wal_replay(f->w, f->c.first_index, whole_entry, whole, &f->reason), 0);
    assert_int_equal(wal_restore(f->w, restored, applied, RECENT_BYTES, &f->reason), 0);
    const struct raft_log *a = &whole->log, *b = &restored->log;
    assert_int_equal(a->last, b->last);
    assert_int_equal(a->saved, b->saved);
    assert_int_equal(a->durable, b->durable);
    assert_int_equal(a->first, b->first);
    assert_int_equal(a->bytes, b->bytes);
    for (uint64_t i = f->c.first_index; i <= a->last; i++) {
        assert_int_equal(raft_log_term(a, i), raft_log_term(b, i));
    }
    for (uint64_t i = a->first; i <= a->last; i++) {
        bool here = false, there = false;
        const struct raft_entry *x = raft_log_slot(a, i, &here), *y = raft_log_slot(b, i, &there);
        assert_true(here == there && x->type == y->type);
        assert_true(bytes_equal(shared_bytes(x->data), shared_bytes(y->data)));
    }
    raft_start(restored);
    raft_free(whole);
    raft_free(restored);
}

static void test_consensus_is_as_if_it_had_read_every_entry(void **state)
{
    struct wal_fixture *f = *state;
    f->config.segment_bytes = 300000;
    wal_fixture_create(f);
    wal_fixture_fill(f, 1, ENTRIES);
    assert_int_equal(wal_fixture_reopen(f), 0);
    const uint64_t applied[] = {0, 1, 100, ENTRIES / 2, ENTRIES - 1, ENTRIES};
    for (size_t i = 0; i < sizeof applied / sizeof applied[0]; i++) {
        expect_as_whole(f, applied[i]);
    }
}

static void test_only_the_end_of_the_log_is_read(void **state)
{
    struct wal_fixture *f = *state;
    f->config.segment_bytes = 10000000;
    wal_fixture_create(f);
    wal_fixture_fill(f, 1, ENTRIES);
    assert_int_equal(wal_fixture_reopen(f), 0);
    uint64_t recent = wal_catalog_recent(&f->w->catalog, RECENT_BYTES);
    uint64_t entries = ENTRIES + 1 - recent, least = RECENT_BYTES / 1100;
    assert_true(entries >= least);
    assert_true(entries <= least + 3 * (MARK_BYTES / 1000 + 1));
    assert_int_equal(wal_catalog_recent(&f->w->catalog, SIZE_MAX), 1);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, wal_fixture_open, wal_fixture_close)
    const struct CMUnitTest tests[] = {
        T(test_consensus_is_as_if_it_had_read_every_entry),
        T(test_only_the_end_of_the_log_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
