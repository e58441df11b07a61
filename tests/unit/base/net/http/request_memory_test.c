/* Who gets the memory for requests in flight, who waits, and who loses it. The tests set the loop's clock. */
#include "base/net/http/request_memory.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define MIB ((size_t)1024 * 1024)
#define OWNERS 4

struct owner {
    struct memory_claim claim;
    unsigned granted, revoked;
};

struct fixture {
    struct loop loop;
    struct request_memory memory;
    struct owner owners[OWNERS];
};

static void notify(struct memory_claim *claim, bool granted)
{
    struct owner *owner = container_of(claim, struct owner, claim);
    owner->granted += granted;
    owner->revoked += !granted;
}

static int set_up(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);
    assert_int_equal(loop_init(&f->loop), 0);
    request_memory_init(&f->memory, &f->loop);
    for (size_t i = 0; i < OWNERS; i++) {
        f->owners[i].claim.notify = notify;
    }
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    for (size_t i = 0; i < OWNERS; i++) {
        claim_release(&f->owners[i].claim);
    }
    for (size_t i = 0; i < SHARE_KINDS; i++) {
        assert_int_equal(f->memory.shares[i].used, 0);
    }
    request_memory_close(&f->memory);
    loop_close(&f->loop);
    free(f);
    return 0;
}

/* The process does not run for this long. */
static void freeze(struct fixture *f, uint64_t ms)
{
    f->loop.now_ns += ms * 1000000;
    for (size_t i = 0; i < OWNERS; i++) { /* the timer may settle only one claim each time */
        f->memory.timer.fire(&f->memory.timer);
    }
}

static void pass(struct fixture *f, uint64_t ms)
{
    for (; ms > 100; ms -= 100) {
        freeze(f, 100);
    }
    freeze(f, ms);
}

static bool receive(struct fixture *f, size_t owner, size_t bytes)
{
    return claim_to_receive(&f->memory, &f->owners[owner].claim, bytes);
}

static void test_large_claims_wait_in_order_and_medium_ones_pass_them(void **state)
{
    struct fixture *f = *state;
    assert_true(receive(f, 0, 90 * MIB));
    assert_false(receive(f, 1, 94 * MIB));
    assert_false(receive(f, 2, 3 * MIB));
    assert_true(receive(f, 3, MIB / 4));
    claim_release(&f->owners[0].claim);
    pass(f, 0);
    assert_int_equal(f->owners[1].granted, 1);
    assert_int_equal(f->owners[2].granted, 0);
    claim_keep(&f->owners[1].claim, 10 * MIB);
    pass(f, 0);
    assert_int_equal(f->owners[2].granted, 1);
}

static void test_an_empty_share_grants_any_size(void **state)
{
    assert_true(receive(*state, 0, 1000 * MIB));
    assert_false(receive(*state, 1, MIB));
}

static void test_a_slow_sender_loses_its_claim_only_if_another_waits(void **state)
{
    struct fixture *f = *state;
    assert_true(receive(f, 0, 96 * MIB));
    pass(f, 60000);
    assert_int_equal(f->owners[0].revoked, 0);
    claim_progress(&f->owners[0].claim, 10 * MIB); /* a burst earns 2 s at most */
    assert_false(receive(f, 1, MIB));
    for (int i = 0; i < 3; i++) {
        assert_int_equal(f->owners[0].revoked, 0);
        claim_progress(&f->owners[0].claim, 100);
        pass(f, 1000);
    }
    assert_int_equal(f->owners[0].revoked, 1);
    assert_int_equal(f->owners[1].granted, 1);
}

static void test_a_pause_of_the_process_does_not_count_against_a_sender(void **state)
{
    struct fixture *f = *state;
    assert_true(receive(f, 0, 96 * MIB));
    assert_false(receive(f, 1, MIB));
    pass(f, 100);
    freeze(f, 5000);
    pass(f, 1000);
    assert_int_equal(f->owners[0].revoked, 0);
    pass(f, 1000);
    assert_int_equal(f->owners[0].revoked, 1);
}

static bool always(const struct memory_claim *claim)
{
    (void)claim;
    return true;
}

static void test_an_excuse_lasts_for_about_20_seconds(void **state)
{
    struct fixture *f = *state;
    f->owners[0].claim.excused = always;
    assert_true(receive(f, 0, 96 * MIB));
    assert_false(receive(f, 1, MIB));
    pass(f, 20000);
    assert_int_equal(f->owners[0].revoked, 0);
    pass(f, 2200);
    assert_int_equal(f->owners[0].revoked, 1);
    assert_int_equal(f->owners[1].granted, 1);
}

static void test_a_wait_behind_a_steady_sender_ends_after_30_seconds(void **state)
{
    struct fixture *f = *state;
    assert_true(receive(f, 0, 96 * MIB));
    assert_false(receive(f, 1, MIB));
    for (int i = 0; i < 31; i++) {
        assert_int_equal(f->owners[1].revoked, 0);
        pass(f, 1000);
        claim_progress(&f->owners[0].claim, 64000);
    }
    assert_int_equal(f->owners[0].revoked, 0);
    assert_int_equal(f->owners[1].revoked, 1);
}

static void test_one_request_decodes_at_a_time_and_keeps_the_result_for_20_seconds(void **state)
{
    struct fixture *f = *state;
    assert_true(claim_to_decode(&f->memory, &f->owners[0].claim));
    assert_false(claim_to_decode(&f->memory, &f->owners[1].claim));
    pass(f, 5000);
    claim_keep(&f->owners[0].claim, 100 * MIB);
    pass(f, 20000);
    assert_int_equal(f->owners[0].revoked + f->owners[1].granted, 0);
    pass(f, 1);
    assert_int_equal(f->owners[0].revoked, 1);
    assert_int_equal(f->owners[1].granted, 1);
}

static void test_a_claim_that_cannot_wait_is_refused(void **state)
{
    struct fixture *f = *state;
    assert_true(claim_at_once(&f->memory, &f->owners[0].claim, 32 * MIB));
    assert_false(claim_at_once(&f->memory, &f->owners[1].claim, 1));
}

static void test_the_oldest_buffered_bytes_give_way(void **state)
{
    struct fixture *f = *state;
    claim_buffered(&f->memory, &f->owners[0].claim, 1);
    claim_buffered(&f->memory, &f->owners[1].claim, 32 * MIB);
    claim_buffered(&f->memory, &f->owners[0].claim, 32 * MIB);
    pass(f, 60000);
    assert_int_equal(f->owners[0].revoked, 0);
    claim_buffered(&f->memory, &f->owners[2].claim, 100);
    pass(f, 0);
    assert_int_equal(f->owners[0].revoked, 1);
    assert_int_equal(f->owners[1].revoked + f->owners[2].revoked, 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_large_claims_wait_in_order_and_medium_ones_pass_them),
        TEST(test_an_empty_share_grants_any_size),
        TEST(test_a_slow_sender_loses_its_claim_only_if_another_waits),
        TEST(test_a_pause_of_the_process_does_not_count_against_a_sender),
        TEST(test_an_excuse_lasts_for_about_20_seconds),
        TEST(test_a_wait_behind_a_steady_sender_ends_after_30_seconds),
        TEST(test_one_request_decodes_at_a_time_and_keeps_the_result_for_20_seconds),
        TEST(test_a_claim_that_cannot_wait_is_refused),
        TEST(test_the_oldest_buffered_bytes_give_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
