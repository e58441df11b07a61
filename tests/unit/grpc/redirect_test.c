/* Which refused calls get the text that makes etcd's client try another member, and which get the cause. */
#include "grpc/redirect.h"

#include "kv/rpc.pb-c.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define CLIENT_ATTEMPTS 100

static struct redirects redirects;
static struct call_route route;
static struct call call;
static Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
static const char *agent;

static struct bytes metadata(const struct call *of, struct bytes name)
{
    (void)of;
    return bytes_str(bytes_equal(name, bytes_str("user-agent")) ? agent : "3.7.1");
}

static int set_up(void **state)
{
    static const struct call_ops ops = {.metadata = metadata};
    (void)state;
    memset(&redirects, 0, sizeof redirects);
    route = (struct call_route){.path = "/etcdserverpb.KV/Put", .kind = CALL_UNARY};
    call =
        (struct call){.ops = &ops, .route = &route, .peer = "127.0.0.1:1", .request = &put.base, .deadline_ms = 60000};
    call.stage_ns[CALL_RECEIVED] = UINT64_C(1000000000);
    agent = "grpc-go/1.83.2";
    return 0;
}

static bool redirected_after(uint64_t pause_ms)
{
    call.stage_ns[CALL_RECEIVED] += pause_ms * 1000000;
    const char *text = redirect_text(&redirects, &call, ERR_MEMBER_FULL);
    if (strcmp(text, REDIRECT_TEXT) == 0) {
        return true;
    }
    assert_string_equal(text, error_text(ERR_MEMBER_FULL));
    return false;
}

static void test_reads_and_other_clients_get_the_cause_immediately(void **state)
{
    (void)state;
    assert_true(redirected_after(0));
    agent = "grpc-python/1.51.1";
    assert_false(redirected_after(0));
    agent = "grpc-go/1.83.2";
    route.path = "/etcdserverpb.KV/Range";
    assert_false(redirected_after(0));
}

static void test_a_client_with_one_endpoint_gets_the_cause_before_it_gives_up(void **state)
{
    const uint64_t deadlines_ms[] = {60000, CALL_NO_DEADLINE};
    for (size_t i = 0; i < 2; i++) {
        set_up(state);
        call.deadline_ms = deadlines_ms[i];
        int attempts = 1;
        while (attempts <= CLIENT_ATTEMPTS && redirected_after(25)) {
            attempts++;
        }
        assert_in_range(attempts, 10, CLIENT_ATTEMPTS);
    }
}

static void test_separate_calls_are_always_redirected(void **state)
{
    (void)state;
    for (int i = 0; i < 300; i++) { /* equal, each with its own deadline */
        call.deadline_ms += 25;
        assert_true(redirected_after(25));
    }
    call.deadline_ms = CALL_NO_DEADLINE;
    for (int i = 0; i < 300; i++) { /* equal, in a tight loop */
        assert_true(redirected_after(2));
    }
    for (int i = 0; i < 300; i++) {
        put.lease = i;
        assert_true(redirected_after(25));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_reads_and_other_clients_get_the_cause_immediately, set_up),
        cmocka_unit_test_setup(test_a_client_with_one_endpoint_gets_the_cause_before_it_gives_up, set_up),
        cmocka_unit_test_setup(test_separate_calls_are_always_redirected, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
