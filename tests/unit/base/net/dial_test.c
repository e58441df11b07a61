/* Names with several addresses, some of which are dead. The resolver is this file's: "many.test" has the addresses that
 * a test gives it. All of loopback. */
#include "base/bytes.h"
#include "base/net/dial.h"
#include "base/os/clock.h"
#include <arpa/inet.h>
#include <dlfcn.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

/* --- the resolver ------------------------------------------------------------------------------------------------- */

static const char *const *addresses; /* NULL-terminated */

typedef int resolver(const char *name, const char *service, const struct addrinfo *req, struct addrinfo **pai);

static pthread_mutex_t silence = PTHREAD_MUTEX_INITIALIZER; /* "silent.test" gets no response while this is locked */
static atomic_uint silent_lookups;

/* In place of the C library's. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req, struct addrinfo **pai)
{
    resolver *next;
    *(void **)&next = dlsym(RTLD_NEXT, "getaddrinfo");
    bool literal = (req->ai_flags & AI_NUMERICHOST) != 0;
    if (!literal && strcmp(name, "silent.test") == 0) {
        silent_lookups++;
        pthread_mutex_lock(&silence);
        pthread_mutex_unlock(&silence);
        return EAI_AGAIN;
    }
    if (literal || strcmp(name, "many.test") != 0) {
        return !literal && strcmp(name, "slow.test") == 0 ? EAI_AGAIN : next(name, service, req, pai);
    }
    *pai = NULL;
    for (size_t i = 0; addresses[i] != NULL; i++) {
        int error = next(addresses[i], service, req, pai);
        assert_int_equal(error, 0);
        while (*pai != NULL) {
            pai = &(*pai)->ai_next;
        }
    }
    return 0;
}

/* --- addresses that are dead in one way or another ---------------------------------------------------------------- */

static int listen_at(const char *text, int *port, int backlog)
{
    struct address address;
    assert_int_equal(address_literal(text, *port, &address), 0);
    int fd = socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, &address.any, address.len), 0);
    assert_int_equal(listen(fd, backlog), 0);
    assert_int_equal(getsockname(fd, &address.any, &address.len), 0);
    *port = ntohs(((struct sockaddr_in *)&address.storage)->sin_port);
    return fd;
}

struct hole {
    int listener, queued[3];
};

/* Nobody accepts, and the queue is full: who connects hears nothing. */
static struct hole open_hole(const char *text, int *port)
{
    struct hole hole = {.listener = listen_at(text, port, 0)};
    struct address address;
    assert_int_equal(address_literal(text, *port, &address), 0);
    for (int i = 0; i < 3; i++) {
        hole.queued[i] = socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        (void)connect(hole.queued[i], &address.any, address.len);
    }
    return hole;
}

static void close_hole(struct hole hole)
{
    close(hole.listener);
    for (int i = 0; i < 3; i++) {
        close(hole.queued[i]);
    }
}

/* --- dialing ------------------------------------------------------------------------------------------------------ */

struct outcome {
    bool over;
    char text[512]; /* who was reached, or the failure */
    uint64_t took_ms;
};

static void on_done(struct dial *dial, int fd, const char *failure)
{
    struct outcome *outcome = dial->owner;
    assert_false(outcome->over);
    outcome->over = true;
    if (fd < 0) {
        snprintf(outcome->text, sizeof outcome->text, "%s", failure);
        return;
    }
    struct address peer = {.len = sizeof peer.storage};
    assert_int_equal(getpeername(fd, &peer.any, &peer.len), 0);
    address_format(&peer, outcome->text, sizeof outcome->text);
    *strrchr(outcome->text, ':') = '\0';
    close(fd);
}

static struct outcome dial_it(const char *host, int port, uint64_t timeout_ms)
{
    struct loop loop;
    struct outcome outcome = {0};
    struct dial dial = {.on_done = on_done, .owner = &outcome};
    assert_int_equal(loop_init(&loop), 0);
    uint64_t begun = clock_monotonic_ns();
    dial_start(&dial, &loop, host, port, timeout_ms);
    while (!outcome.over) {
        loop_step(&loop, -1);
    }
    outcome.took_ms = (clock_monotonic_ns() - begun) / 1000000;
    loop_step(&loop, 0);
    loop_close(&loop);
    return outcome;
}

static void test_a_refused_address_gives_way_at_once(void **state)
{
    int port = 0;
    int listener = listen_at("127.0.0.3", &port, 8);
    (void)state;
    addresses =
        (const char *const[]){"127.0.0.1", "127.0.0.2", "127.0.0.4", "127.0.0.5", "127.0.0.6", "127.0.0.3", NULL};
    struct outcome outcome = dial_it("many.test", port, 5000);
    assert_string_equal(outcome.text, "127.0.0.3");
    assert_true(outcome.took_ms < 1200); /* five head starts would take longer */
    close(listener);
}

static void test_a_silent_address_has_a_head_start_only(void **state)
{
    int port = 0;
    struct hole hole = open_hole("127.0.0.1", &port);
    int listener = listen_at("127.0.0.2", &port, 8);
    (void)state;
    addresses = (const char *const[]){"127.0.0.1", "127.0.0.2", NULL};
    struct outcome outcome = dial_it("many.test", port, 5000);
    assert_string_equal(outcome.text, "127.0.0.2");
    assert_true(outcome.took_ms >= 200 && outcome.took_ms < 2000);
    close(listener);
    close_hole(hole);
}

static void test_families_take_turns_and_ipv4_is_first(void **state)
{
    int port = 0;
    int second = listen_at("::1", &port, 8);
    struct hole hole = open_hole("127.0.0.2", &port);
    (void)state;
    addresses = (const char *const[]){"127.0.0.1", "127.0.0.2", "::1", NULL};
    assert_string_equal(dial_it("many.test", port, 5000).text, "[::1]");
    int first = listen_at("127.0.0.1", &port, 8);
    addresses = (const char *const[]){"::1", "127.0.0.1", NULL};
    assert_string_equal(dial_it("many.test", port, 5000).text, "127.0.0.1");
    close(first);
    close(second);
    close_hole(hole);
}

static void test_the_first_failure_is_told(void **state)
{
    char expected[128];
    int port = 0;
    (void)state;
    close(listen_at("127.0.0.1", &port, 8));
    addresses = (const char *const[]){"127.0.0.1", "127.0.0.2", NULL};
    snprintf(expected, sizeof expected, "dial tcp 127.0.0.1:%d: connect: connection refused", port);
    assert_string_equal(dial_it("many.test", port, 5000).text, expected);
    assert_string_equal(dial_it("slow.test", port, 5000).text,
                        "dial tcp: lookup slow.test: temporary failure in name resolution");
}

static void test_silence_everywhere_ends_with_the_time(void **state)
{
    char expected[128];
    int port = 0;
    struct hole holes[] = {open_hole("127.0.0.1", &port), open_hole("127.0.0.2", &port)};
    (void)state;
    addresses = (const char *const[]){"127.0.0.1", "127.0.0.2", NULL};
    snprintf(expected, sizeof expected, "dial tcp 127.0.0.1:%d: i/o timeout", port);
    struct outcome outcome = dial_it("many.test", port, 600);
    assert_string_equal(outcome.text, expected);
    assert_true(outcome.took_ms >= 590 && outcome.took_ms < 5000);
    close_hole(holes[0]);
    close_hole(holes[1]);
}

/* Each dial_it also closes its loop, which must not wait for the lookup either. */
static void test_a_name_without_response_delays_no_other(void **state)
{
    int port = 0, listener = listen_at("127.0.0.1", &port, 8);
    (void)state;
    addresses = (const char *const[]){"127.0.0.1", NULL};
    pthread_mutex_lock(&silence);
    uint64_t begun_ns = clock_monotonic_ns();
    for (int i = 0; i < 20; i++) {
        assert_non_null(strstr(dial_it("silent.test", port, 2).text, "i/o timeout"));
    }
    assert_true(silent_lookups <= 1 + (clock_monotonic_ns() - begun_ns) / 1000000000);
    assert_string_equal(dial_it("many.test", port, 5000).text, "127.0.0.1");
    pthread_mutex_unlock(&silence);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_refused_address_gives_way_at_once),
        cmocka_unit_test(test_a_silent_address_has_a_head_start_only),
        cmocka_unit_test(test_families_take_turns_and_ipv4_is_first),
        cmocka_unit_test(test_the_first_failure_is_told),
        cmocka_unit_test(test_silence_everywhere_ends_with_the_time),
        cmocka_unit_test(test_a_name_without_response_delays_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
