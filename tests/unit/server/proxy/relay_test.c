#include "server/proxy/relay.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the ones above first */
#include <cmocka.h>

enum { ROUNDS = 1200 };

static void count_turns(struct relay *relay, size_t *turns)
{
    for (uint64_t dice = 0; dice < ROUNDS; dice++) {
        struct relay_server *server = relay_pick(relay, dice);
        assert_non_null(server);
        turns[server - relay->servers]++;
    }
}

static void test_servers_without_weights_take_turns(void **state)
{
    (void)state;
    struct relay_server servers[3] = {0};
    struct relay relay = {.servers = servers, .count = 3};
    size_t turns[3] = {0};
    servers[1].down = true;
    count_turns(&relay, turns);
    assert_int_equal(turns[0], ROUNDS / 2);
    assert_int_equal(turns[1], 0);
    assert_int_equal(turns[2], ROUNDS / 2);
}

static void test_weights_share_within_the_best_priority(void **state)
{
    (void)state;
    struct relay_server servers[4] = {{.to = {.priority = 2, .weight = 9}},
                                      {.to = {.priority = 1, .weight = 1}},
                                      {.to = {.priority = 1, .weight = 3}},
                                      {.to = {.priority = 1, .weight = 0}}};
    struct relay relay = {.servers = servers, .count = 4};
    size_t turns[4] = {0};
    count_turns(&relay, turns);
    assert_int_equal(turns[0], 0);
    assert_int_equal(turns[1], ROUNDS / 4);
    assert_int_equal(turns[2], ROUNDS * 3 / 4);
    assert_int_equal(turns[3], 0);
    servers[1].down = servers[2].down = true;
    assert_ptr_equal(relay_pick(&relay, 0), &servers[3]);
    servers[3].down = true;
    assert_ptr_equal(relay_pick(&relay, 0), &servers[0]);
    servers[0].down = true;
    assert_null(relay_pick(&relay, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_servers_without_weights_take_turns),
        cmocka_unit_test(test_weights_share_within_the_best_priority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
