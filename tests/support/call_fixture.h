/* The server and the client against each other over a real socket on one loop. The service does what a request says:
 *
 *   KV/Range     by its key: "hold" is kept and not answered, "fail" and "text\n" fail, "token" notes the caller's
 *                metadata, "known" refuses all tokens but the bed's; else it is answered with count = limit + 1
 *   KV/Put       an answer of `lease` bytes, made while it is sent; with prev_kv it pauses before each piece
 *   Watch/Watch  each request is answered: a cancel with its watch's id, others with -1 */
#ifndef TESTS_SUPPORT_CALL_FIXTURE_H
#define TESTS_SUPPORT_CALL_FIXTURE_H

#include "grpc/client/client.h"
#include "grpc/server.h"
#include "kv/rpc.pb-c.h"

struct call_fixture_source {
    struct call_source base;
    struct call *call;
    uint64_t left;
    unsigned ended;
    bool pauses, paused;
};

struct call_fixture {
    struct loop loop;
    struct server *server;
    struct client *client;
    struct arena arena;
    int port;
    struct call *kept; /* of "hold" */
    int cancel_reason;
    unsigned cancels, half_closes, messages, writables, observed;
    enum grpc_code observed_code;
    bool hold_messages;
    struct call_fixture_source source;
    char token[32];
    const char *known;
};

/* For cmocka: *state becomes the bed. */
int call_fixture_open(void **state, const struct server_options *given, struct client_options client);
int call_fixture_open_plain(void **state);
int call_fixture_close(void **state);

/* Runs the loop until it is so, which must be soon. */
void call_fixture_step_until(struct call_fixture *s, bool (*done)(struct call_fixture *s));
bool call_fixture_is_observed(struct call_fixture *s); /* a call has ended */
bool call_fixture_is_kept(struct call_fixture *s);

/* Of a caller that does not care. */
extern const struct client_handler call_fixture_ignoring;

struct client_status call_fixture_range(struct call_fixture *s, const char *key, int64_t limit, uint64_t timeout_ms,
                                        Etcdserverpb__RangeResponse **response);
/* A range that is kept. */
struct client_call *call_fixture_open_held(struct call_fixture *s);

/* A watch's next message; there must be one. */
Etcdserverpb__WatchResponse *call_fixture_receive(struct call_fixture *s, struct client_stream *stream);
/* How it ends, which must be next. The text is the bed's arena's. */
struct client_status call_fixture_receive_end(struct call_fixture *s, struct client_stream *stream);
void call_fixture_send_cancel(struct client_stream *stream, int64_t id);

#endif
