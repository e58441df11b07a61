/* The ids of a follower's ReadIndex requests. A leader of etcd 3.5 or 3.6 serves stale reads if it gets one id twice
 * (etcd#20418). */
#include "base/bytes.h"
#include "raft/raft.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { LEADER = 1, MAX_IDS = 4096 };

struct follower {
    struct raft *raft;
    uint64_t id;
    size_t answers;
    struct raft_read answer; /* the last one */
};

/* Every id that any follower of a test has sent. */
static uint64_t sent[MAX_IDS];
static size_t sent_count;

static int forget_ids(void **state)
{
    (void)state;
    sent_count = 0;
    return 0;
}

static void record_id(uint64_t id)
{
    for (size_t i = 0; i < sent_count; i++) {
        assert_int_not_equal(sent[i], id);
    }
    assert_true(sent_count < MAX_IDS);
    sent[sent_count++] = id;
}

static void update(struct follower *f)
{
    if (!raft_update_pending(f->raft)) {
        return;
    }
    const struct raft_update *u = raft_update(f->raft);
    for (size_t i = 0; i < u->message_count; i++) {
        if (u->messages[i].type == RAFT_MSG_READ_INDEX) {
            record_id(get_be64(u->messages[i].entries[0].data->data));
        }
    }
    for (size_t i = 0; i < u->read_count; i++) {
        f->answer = u->reads[i];
        f->answers++;
    }
    raft_update_done(f->raft);
}

static struct follower start(uint64_t id, uint64_t seed)
{
    struct raft_config config = {.id = id, .seed = seed, .now_ms = 1000, .hard_state = {.term = 1}};
    for (uint64_t voter = 1; voter <= 3; voter++) {
        raft_ids_add(&config.conf.voters, voter);
    }
    struct follower f = {.raft = raft_new(&config), .id = id};
    raft_conf_state_free(&config.conf);
    raft_start(f.raft);
    raft_step(f.raft, &(struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = LEADER, .to = id, .term = 1});
    update(&f);
    return f;
}

/* Returns the id of the request. */
static uint64_t ask(struct follower *f, uint64_t context)
{
    size_t before = sent_count;
    raft_read_index(f->raft, context);
    update(f);
    assert_int_equal(sent_count, before + 1);
    return sent[before];
}

static void respond(struct follower *f, uint64_t id, uint64_t index)
{
    struct raft_entry entry = {.data = shared_new(8)};
    put_be64(entry.data->data, id);
    raft_step(f->raft, &(struct raft_message){.type = RAFT_MSG_READ_INDEX_RESPONSE,
                                              .from = LEADER,
                                              .to = f->id,
                                              .term = 1,
                                              .index = index,
                                              .entries = &entry,
                                              .entry_count = 1});
    update(f);
    shared_unref(entry.data);
}

static void test_no_id_is_sent_twice_however_often_reads_are_repeated(void **state)
{
    (void)state;
    struct follower f = start(2, 1);
    uint64_t last = 0;
    for (int attempt = 0; attempt < 600; attempt++) {
        ask(&f, 7);
        last = ask(&f, 8);
    }
    respond(&f, last, 5);
    assert_int_equal(f.answers, 1);
    assert_int_equal(f.answer.context, 8);
    raft_free(f.raft);
}

/* The server draws a random seed at every start. */
static void test_ids_differ_between_members_and_between_restarts(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct follower f = start(2 + seed % 2, seed);
        for (uint64_t i = 0; i < 100; i++) {
            ask(&f, i / 2);
        }
        respond(&f, sent[0], 5);
        assert_int_equal(f.answers, seed == 1);
        raft_free(f.raft);
    }
}

static void test_the_response_to_any_attempt_answers_the_read_once(void **state)
{
    (void)state;
    struct follower f = start(2, 1);
    for (uint64_t first = 0; first < 3; first++) {
        uint64_t ids[3];
        for (size_t i = 0; i < 3; i++) {
            ids[i] = ask(&f, first);
            ask(&f, 99);
        }
        respond(&f, ids[2] + 1, 4); /* never sent */
        assert_int_equal(f.answers, first);
        respond(&f, ids[first], 5);
        for (size_t i = 0; i < 3; i++) {
            respond(&f, ids[i], 6);
        }
        assert_int_equal(f.answers, first + 1);
        assert_int_equal(f.answer.context, first);
        assert_int_equal(f.answer.index, 5);
        assert_int_equal(f.answer.error, 0);
    }
    raft_free(f.raft);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_no_id_is_sent_twice_however_often_reads_are_repeated, forget_ids),
        cmocka_unit_test_setup(test_ids_differ_between_members_and_between_restarts, forget_ids),
        cmocka_unit_test_setup(test_the_response_to_any_attempt_answers_the_read_once, forget_ids),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
