/* The cause of a failed link follows from the dial's error or from the peer's refusal. */
#include "raft/peer/peer_impl.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_failed_dials(void **state)
{
    static const struct {
        const char *error;
        enum net_failure kind;
        enum peer_cause cause;
    } cases[] = {
        {"dial tcp: lookup m2.example: no such host", NET_FAILURE_LOOKUP, PEER_CAUSE_NAME_LOOKUP},
        {"dial tcp 10.0.0.2:2380: connect: connection refused", NET_FAILURE_NOT_LISTENING, PEER_CAUSE_NOT_LISTENING},
        {"dial tcp 10.0.0.2:2380: connect: no route to host", NET_FAILURE_NO_RESPONSE, PEER_CAUSE_NO_RESPONSE},
        {"dial tcp 10.0.0.2:2380: i/o timeout", NET_FAILURE_NO_RESPONSE, PEER_CAUSE_NO_RESPONSE},
        {"x509: certificate signed by unknown authority", NET_FAILURE_UNKNOWN_CA, PEER_CAUSE_CERTIFICATE},
        {"remote error: tls: expired certificate", NET_FAILURE_REJECTED, PEER_CAUSE_CERTIFICATE},
        {"remote error: tls: protocol version not supported", NET_FAILURE_HANDSHAKE, PEER_CAUSE_OTHER},
        {"tls: first record does not look like a TLS handshake", NET_FAILURE_NOT_TLS, PEER_CAUSE_PROTOCOL},
        {"EOF", NET_FAILURE_EOF, PEER_CAUSE_OTHER},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct peer_failure failure = {0};
        peer_failure_of_dial(&failure, cases[i].kind, true, cases[i].error);
        assert_int_equal(failure.cause, cases[i].cause);
        assert_true(failure.text[0] != '\0');
    }
}

static void test_refusals(void **state)
{
    static const struct {
        const char *body;
        int status;
        enum peer_cause cause;
    } cases[] = {
        {"removed member", 410, PEER_CAUSE_REMOVED},
        {"cluster ID mismatch: the members were restored from different data", 412, PEER_CAUSE_CLUSTER_ID},
        {"incompatible version", 412, PEER_CAUSE_VERSION},
        {"Client sent an HTTP request to an HTTPS server.", 400, PEER_CAUSE_PROTOCOL},
        {"to field mismatch", 412, PEER_CAUSE_OTHER},
        {"error sender not found", 404, PEER_CAUSE_UNKNOWN_SENDER},
        {"", 502, PEER_CAUSE_OTHER},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct peer_failure failure = {0};
        peer_failure_of_refusal(&failure, cases[i].status, cases[i].body);
        assert_int_equal(failure.cause, cases[i].cause);
        assert_true(failure.text[0] != '\0');
    }
}

static void test_the_text_of_a_peer_is_escaped(void **state)
{
    struct peer_failure failure;
    (void)state;
    peer_failure_of_refusal(&failure, 410, "\x1b[2J\xff");
    assert_string_equal(failure.text, "\\x1b[2J\\xff");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_failed_dials),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_the_text_of_a_peer_is_escaped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
