/* Who calls: clients that have to get a token first, and servers that forget it. */
#include "tests/support/call_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct office {
    struct client *client;
    unsigned fetched;
    bool slow, closed;
    struct loop *loop;
    struct loop_timer later;
};

static void issue(struct office *o)
{
    char token[16];
    snprintf(token, sizeof token, "token.%u", o->fetched);
    if (o->closed) {
        client_fail_token(o->client, GRPC_INVALID_ARGUMENT, "wrong password");
    } else {
        client_set_token(o->client, token);
    }
}

static void issue_later(struct loop_timer *timer)
{
    issue(container_of(timer, struct office, later));
}

static void fetch(void *owner, struct client *client)
{
    struct office *o = owner;
    o->client = client;
    o->fetched++;
    if (!o->slow) {
        o->later.fire = issue_later;
        loop_timer_set(o->loop, &o->later, 0);
        loop_again(o->loop);
    }
}

static bool refused(enum grpc_code code, const char *text)
{
    return code == GRPC_UNAUTHENTICATED && strcmp(text, error_text(ERR_INVALID_AUTH_TOKEN)) == 0;
}

static struct office office;
static const struct client_tokens tokens = {
    .path = "/etcdserverpb.Auth/Authenticate", .fetch = fetch, .refused = refused, .owner = &office};

static int set_up(void **state)
{
    office = (struct office){0};
    int error = call_fixture_open(state, &(struct server_options){0}, (struct client_options){.tokens = &tokens});
    office.loop = &((struct call_fixture *)*state)->loop;
    return error;
}

static struct client_status ask(struct call_fixture *s, const char *known)
{
    Etcdserverpb__RangeResponse *response;
    s->known = known;
    return call_fixture_range(s, "known", 0, 5000, &response);
}

static void test_a_token_is_fetched_once(void **state)
{
    for (int i = 0; i < 3; i++) {
        assert_int_equal(ask(*state, "token.1").code, GRPC_OK);
    }
    assert_int_equal(office.fetched, 1);
}

static void test_a_forgotten_token_is_replaced_and_the_call_sent_again(void **state)
{
    assert_int_equal(ask(*state, "token.1").code, GRPC_OK);
    assert_int_equal(ask(*state, "token.2").code, GRPC_OK);
    assert_int_equal(ask(*state, "token.2").code, GRPC_OK);
    assert_int_equal(office.fetched, 2);
}

static void test_a_call_is_sent_again_only_once(void **state)
{
    struct client_status status = ask(*state, "another");
    assert_int_equal(status.code, GRPC_UNAUTHENTICATED);
    assert_string_equal(status.text, "etcdserver: invalid auth token");
    assert_int_equal(office.fetched, 2);
}

static void test_without_a_token_calls_end_as_its_fetching_did(void **state)
{
    office.closed = true;
    struct client_status status = ask(*state, "token.1");
    assert_int_equal(status.code, GRPC_INVALID_ARGUMENT);
    assert_string_equal(status.text, "wrong password");
    office.closed = false;
    assert_int_equal(ask(*state, "token.2").code, GRPC_OK);
}

static void note_end(struct client_call *call, enum grpc_code code, const char *text)
{
    (void)text;
    *(enum grpc_code *)client_call_state(call) = code;
}

static void test_calls_wait_for_one_token_together(void **state)
{
    static const struct client_handler handler = {.on_end = note_end};
    struct call_fixture *s = *state;
    enum grpc_code codes[3] = {GRPC_UNKNOWN, GRPC_UNKNOWN, GRPC_UNKNOWN};
    office.slow = true;
    s->known = "token.1";
    for (size_t i = 0; i < 3; i++) {
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        request.key = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t) "known", .len = 5};
        struct client_call *call = client_open(s->client, "/etcdserverpb.KV/Range", &handler,
                                               &(struct client_call_options){.state = &codes[i], .timeout_ms = 5000});
        client_send_message(call, &request.base);
        client_half_close(call);
    }
    loop_step(&s->loop, 0);
    assert_int_equal(office.fetched, 1);
    issue(&office);
    while (s->observed < 3 || codes[0] != GRPC_OK || codes[1] != GRPC_OK || codes[2] != GRPC_OK) {
        loop_step(&s->loop, 1000);
    }
}

static void test_a_client_may_go_while_calls_wait_for_a_token(void **state)
{
    static const struct client_handler handler = {.on_end = note_end};
    struct call_fixture *s = *state;
    enum grpc_code code = GRPC_OK;
    office.slow = true;
    client_open(s->client, "/etcdserverpb.KV/Range", &handler, &(struct client_call_options){.state = &code});
    client_free(s->client);
    s->client = NULL;
    assert_int_equal(code, GRPC_CANCELLED);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, call_fixture_close)
    const struct CMUnitTest tests[] = {
        TEST(test_a_token_is_fetched_once),           TEST(test_a_forgotten_token_is_replaced_and_the_call_sent_again),
        TEST(test_a_call_is_sent_again_only_once),    TEST(test_without_a_token_calls_end_as_its_fetching_did),
        TEST(test_calls_wait_for_one_token_together), TEST(test_a_client_may_go_while_calls_wait_for_a_token),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
