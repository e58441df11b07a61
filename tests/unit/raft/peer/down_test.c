/* What a transport costs a member that is down, and how much it logs about it. */
#include "base/check.h"
#include "base/log.h"
#include "raft/peer/peer_impl.h"
#include "tests/support/loopback.h"
#include "tests/support/peer_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define DOWN_ID 9
#define PATIENCE_MS 30000

/* A transport whose peer is a listening socket that never responds, like a proxy in front of a stopped member. */
struct fixture {
    struct peer_fixture cluster;
    struct peer_transport *transport;
    int listener;
    unsigned connections;
};

static int set_up(void **state)
{
    struct fixture *f = mem_zalloc(sizeof *f);
    char url[64];
    int port;
    peer_fixture_open(&f->cluster, 2);
    f->transport = f->cluster.members[0].transport;
    f->listener = loopback_listen(&port);
    snprintf(url, sizeof url, "http://127.0.0.1:%d", port);
    peer_add(f->transport, DOWN_ID, url);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    log_configure(LOG_FATAL, LOG_CONSOLE);
    log_output(STDERR_FILENO);
    peer_fixture_close(&f->cluster);
    close(f->listener);
    free(f);
    return 0;
}

static void send_heartbeats(struct fixture *f, unsigned count)
{
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT, .from = 1, .to = DOWN_ID, .term = 3};
    for (unsigned i = 0; i < count; i++) {
        peer_send(f->transport, &m, 1);
    }
}

/* Sends more messages and closes the connections that have arrived. Returns how many have arrived so far. */
static unsigned send_and_refuse(struct fixture *f)
{
    int fd;
    send_heartbeats(f, 10);
    while ((fd = accept4(f->listener, NULL, NULL, SOCK_NONBLOCK)) >= 0) {
        close(fd);
        f->connections++;
    }
    return f->connections;
}

static void test_the_dial_rate_does_not_grow_with_the_load(void **state)
{
    struct fixture *f = *state;
    struct peer *peer = peer_find(f->transport, DOWN_ID);
    stream_in_heard_from(&peer->in[STREAM_MESSAGE]); /* it was up before, so there is no backoff */
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, send_and_refuse(f) >= 3 && peer_down(peer)));
    uint64_t start_ms = loop_now_ms(&f->cluster.loop);
    unsigned before = f->connections;
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, send_and_refuse(f) >= before + 8));
    uint64_t elapsed_ms = loop_now_ms(&f->cluster.loop) - start_ms;
    /* Three connections may have been under way at the start. Both timers may fire at the start of the interval. */
    assert_in_range(f->connections - before, 8, 3 + 2 + elapsed_ms / PEER_REDIAL_MS + elapsed_ms / PEER_REPOST_MS);
    assert_true(f->cluster.members[0].unreachable > 0);
}

static void test_a_new_member_is_dialed_with_backoff_until_it_asks_for_a_stream(void **state)
{
    struct fixture *f = *state;
    struct peer_fixture_member *other = &f->cluster.members[1];
    peer_fixture_deafen(other);
    peer_fixture_introduce(&f->cluster, 0, 1);
    const struct stream_in *in = &peer_find(f->transport, other->id)->in[STREAM_MESSAGE];
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, in->redial_ms == PEER_REDIAL_NEW_MS));
    peer_fixture_introduce(&f->cluster, 1, 0);
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, in->redial_ms == PEER_REDIAL_MS));
}

static void test_a_removed_member_is_not_dialed_again(void **state)
{
    struct fixture *f = *state;
    struct peer_fixture_member *other = &f->cluster.members[1];
    f->cluster.members[0].removed_id = other->id;
    peer_fixture_deafen(other);
    peer_fixture_introduce(&f->cluster, 0, 1);
    const struct stream_in *in = &peer_find(f->transport, other->id)->in[STREAM_MESSAGE];
    uint64_t first_dial_ms = in->tried_ms;
    /* The member that is only down serves as the clock: it is dialed again meanwhile. */
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, send_and_refuse(f) >= 5 && in->unanswered));
    assert_int_equal(in->tried_ms, first_dial_ms);
}

static void test_both_streams_and_posts_resume_when_the_member_responds(void **state)
{
    struct fixture *f = *state;
    struct peer_fixture_member *other = &f->cluster.members[1];
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT, .from = 1, .to = other->id, .term = 3};
    peer_fixture_deafen(other);
    peer_fixture_introduce(&f->cluster, 0, 1);
    struct peer *peer = peer_find(f->transport, other->id);
    peer_send(f->transport, &m, 1);
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, peer_down(peer) && peer->pipeline.repost_ms != 0));
    peer->pipeline.repost_ms = UINT64_MAX; /* only a response may end the pause */

    /* Like a new member, it does not know its peer yet: it refuses the streams and takes POSTs. */
    peer_fixture_listen(other);
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, !peer_down(peer)));
    peer_send(f->transport, &m, 1);
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS, other->messages == 1));

    peer_fixture_introduce(&f->cluster, 1, 0);
    assert_true(peer_fixture_until(&f->cluster, PATIENCE_MS,
                                   peer->in[STREAM_MESSAGE].established && peer->in[STREAM_MSGAPP].established));
}

static void test_dropped_messages_are_logged_rarely_and_counted(void **state)
{
    struct fixture *f = *state;
    struct peer *peer = peer_find(f->transport, DOWN_ID);
    char text[4096] = "";
    FILE *log = tmpfile();
    assert_non_null(log);
    log_output(fileno(log));
    log_configure(LOG_WARN, LOG_JSON);
    send_heartbeats(f, 1 + PEER_PIPELINE_QUEUE); /* one is under way, and the queue is full */
    for (int i = 0; i < 100; i++) {
        send_heartbeats(f, 1);
        peer->unreachable = false; /* as at the end of an iteration */
    }
    peer->next_drop_log_ms -= PEER_DROP_LOG_MS;
    send_heartbeats(f, 1);
    log_output(STDERR_FILENO);
    assert_true(pread(fileno(log), text, sizeof text - 1, 0) > 0);
    fclose(log);

    const char *first = strstr(text, "\"dropped-messages\":1}\n");
    assert_non_null(first);
    const char *second = strchr(first, '\n') + 1;
    assert_ptr_equal(second, strchr(text, '\n') + 1);
    assert_non_null(strstr(second, "dropped Raft message since sending buffer is full"));
    assert_non_null(strstr(second, "\"dropped-messages\":100}\n"));
    assert_string_equal(strchr(second, '\n'), "\n");
}

#define test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    log_configure(LOG_FATAL, LOG_CONSOLE);
    const struct CMUnitTest tests[] = {
        test(test_the_dial_rate_does_not_grow_with_the_load),
        test(test_a_new_member_is_dialed_with_backoff_until_it_asks_for_a_stream),
        test(test_a_removed_member_is_not_dialed_again),
        test(test_both_streams_and_posts_resume_when_the_member_responds),
        test(test_dropped_messages_are_logged_rarely_and_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
