/* What a member's log holds after --force-new-cluster. */
#include "raft/codec.h"
#include "tests/support/memory_start.h"
#include "tests/support/wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static void save_change(struct wal_fixture *f, uint64_t index, uint64_t term, enum raft_conf_change_type type,
                        uint64_t id)
{
    struct buffer data = {0};
    raft_conf_change_encode(&data, &(struct raft_conf_change){.type = type, .node_id = id});
    struct raft_entry e = {
        .index = index, .term = term, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(buffer_bytes(&data))};
    assert_int_equal(wal_save(f->w, &e, 1, NULL), 0);
    assert_int_equal(wal_flush(f->w), 0);
    shared_unref(e.data);
    buffer_free(&data);
}

static void create_empty(struct wal_fixture *f)
{
    assert_int_equal(wal_create(&f->config, (struct wal_metadata){1, 7}, NULL, 0, NULL, &f->w, NULL), 0);
}

/* A log of three members that no store has anything of. */
static void create(struct wal_fixture *f)
{
    create_empty(f);
    for (uint64_t id = 1; id <= 3; id++) {
        save_change(f, id, 1, RAFT_ADD_NODE, id);
    }
    wal_fixture_save_state(f, 1, 1, 3);
    assert_int_equal(wal_test_save(f->w, 4, 1, "kept"), 0);
}

/* Starts member 1 with the flag, and opens its log afterwards. */
static void start_with(struct wal_fixture *f, bool flag)
{
    const struct start_settings settings = {.self = {.name = "m1"},
                                            .force_new_cluster = flag,
                                            .lineage_id = 9,
                                            .log = {.fs = f->config.fs, .data_dir = "data"},
                                            .wal = f->config,
                                            .snap_dir = "snap"};
    struct backend *backend = NULL;
    struct memory_start m;
    wal_close(f->w);
    f->w = NULL;
    memory_start_init(&m, &settings, &backend);
    assert_int_equal(start_run(&m.start), START_READY);
    memory_start_free(&m);
    backend_close(backend);
    assert_int_equal(wal_fixture_reopen(f), 0);
}

static void force(struct wal_fixture *f)
{
    start_with(f, true);
}

struct replayed {
    struct raft_ids voters;
    uint64_t last, term;
};

static int replay(void *arg, const struct raft_entry *entry)
{
    struct replayed *r = arg;
    struct raft_conf_change change;
    r->last = entry->index;
    r->term = entry->term;
    if (entry->type == RAFT_ENTRY_CONF_CHANGE) {
        assert_int_equal(raft_conf_change_decode(shared_bytes(entry->data), &change), 0);
        if (change.type == RAFT_REMOVE_NODE) {
            raft_ids_remove(&r->voters, change.node_id);
        } else {
            raft_ids_add(&r->voters, change.node_id);
        }
    }
    return 0;
}

static void assert_alone(struct wal_fixture *f, uint64_t last, uint64_t term)
{
    struct replayed r = {0};
    assert_int_equal(wal_replay(f->w, 1, replay, &r, NULL), 0);
    assert_int_equal(r.voters.count, 1);
    assert_int_equal(r.voters.ids[0], 1);
    assert_int_equal(r.last, last);
    assert_int_equal(r.term, term);
    assert_int_equal(f->c.hard_state.commit, last);
    assert_int_equal(f->c.hard_state.term, term);
    free(r.voters.ids);
}

static void test_all_of_the_log_is_kept(void **state)
{
    struct wal_fixture *f = *state;
    create(f);
    force(f);
    assert_alone(f, 7, 1);
}

/* A change that was under way when the others were lost, and that nobody knows to be committed. */
static void test_a_log_ends_before_the_own_removal(void **state)
{
    struct wal_fixture *f = *state;
    create(f);
    save_change(f, 5, 1, RAFT_REMOVE_NODE, 1);
    assert_int_equal(wal_test_save(f->w, 6, 1, "behind"), 0);
    assert_int_equal(wal_test_save(f->w, 7, 1, "behind"), 0);
    assert_int_equal(wal_test_save(f->w, 8, 1, "behind"), 0);
    force(f);
    assert_alone(f, 7, 1);
}

static void test_a_removal_that_leaves_nobody_is_dropped(void **state)
{
    struct wal_fixture *f = *state;
    create_empty(f);
    save_change(f, 1, 1, RAFT_ADD_NODE, 1);
    wal_fixture_save_state(f, 1, 1, 1);
    save_change(f, 2, 1, RAFT_REMOVE_NODE, 1);
    force(f);
    assert_alone(f, 2, 1);
}

static void test_the_flag_takes_effect_once(void **state)
{
    struct wal_fixture *f = *state;
    create(f);
    force(f);
    save_change(f, 8, 1, RAFT_ADD_NODE, 4);
    force(f);
    assert_int_equal(f->c.last_index, 8);
    start_with(f, false);
    force(f);
    assert_alone(f, 10, 1);
}

/* Power was lost while the first entries of a new term were written: they are there, the term is not. */
static void test_no_entry_is_of_an_earlier_term_than_the_one_before(void **state)
{
    struct wal_fixture *f = *state;
    create(f);
    assert_int_equal(wal_test_save(f->w, 5, 3, "later"), 0);
    force(f);
    assert_alone(f, 8, 3);
}

static void test_a_log_without_entries_begins_with_this_member(void **state)
{
    struct wal_fixture *f = *state;
    create_empty(f);
    force(f);
    assert_alone(f, 2, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, wal_fixture_open, wal_fixture_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_all_of_the_log_is_kept),
        TEST(test_a_log_ends_before_the_own_removal),
        TEST(test_a_removal_that_leaves_nobody_is_dropped),
        TEST(test_the_flag_takes_effect_once),
        TEST(test_no_entry_is_of_an_earlier_term_than_the_one_before),
        TEST(test_a_log_without_entries_begins_with_this_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
