/* The clients that a script drives against the members of member_fixture.h: gRPC and plain requests over HTTP/2, the JSON
 * gateway, WebSocket, HTTP/1, bare bytes, and kedge's own client. Every function takes a line of the script.
 *
 * Options of a line that needs a connection:
 *
 *     .on=N        connection N, from 0 to 7, which is opened if need be. gRPC uses 0 by default, HTTP/1 a new one.
 *     .to=N        the member; .port=metrics or .port=peer selects another of its ports
 *     .tls=NAME    counts as TLS with a client certificate of that name, which may be empty
 *     .window=N    the HTTP/2 window of each stream
 *
 * Options of a line that sends a message:
 *
 *     .gzip        compresses it
 *     .body=BYTES  replaces it, with its gRPC prefix or in place of its JSON
 *     .empty       leaves it out
 *     .opcode=N    the first byte of its WebSocket frame
 *     .cut=N       leaves out its last N bytes, which the next `send` delivers
 *     .open, .end  whether the client goes on sending; only streams do by default
 *
 * KEDGE_FUZZ_LOG=1 prints the responses. */
#ifndef TESTS_SUPPORT_SCRIPT_CLIENT_H
#define TESTS_SUPPORT_SCRIPT_CLIENT_H

#include "grpc/call.h"
#include "tests/support/member_fixture.h"
#include "tests/support/script.h"
#include <nghttp2/nghttp2.h>

/* What the fuzz target learns of the traffic. */
struct script_observer {
    void (*connected)(enum member_port port, struct bytes common_name);
    void (*response)(const ProtobufCMessage *message); /* of a gRPC call */
    void (*received)(struct bytes all);                /* all bytes of a connection, when it is closed */
};

void script_client_open(struct script *script, const struct script_observer *observer);
bool script_client_step(void); /* for member_fixture_options.step */
void script_client_close(void);

/* Each starts a request. */
void script_client_grpc(const struct call_route *route, struct bytes line);
void script_client_websocket(const struct call_route *route, struct bytes path, struct bytes line);
/* With a route, the body is JSON for the gateway. .h2 selects HTTP/2, .old HTTP/1.0, and .chunked or .open chunks.
 * The method and the path are followed by a NUL. */
void script_client_http(const struct call_route *route, struct bytes method, struct bytes path, struct bytes line);

/* Each acts on the last request for this method, or with .back=N on an earlier one. */
void script_client_send(const struct call_route *route, struct bytes line);
void script_client_cancel(const struct call_route *route, struct bytes line); /* RST_STREAM, or closes HTTP/1 */

/* Each acts on a connection. */
void script_client_raw(struct bytes line);   /* sends .body */
void script_client_frame(struct bytes line); /* an HTTP/2 frame: .type, .flags, .stream and .body */
/* `what` is "close", "shutdown" (its sending side), "stall" (stops reading), "starve" (stops renewing its HTTP/2 windows)
 * or "read" (ends those two). */
void script_client_connection(struct bytes what, struct bytes line);

/* Decodes a response, which must be valid, and passes it to the observer. */
void script_client_response(const struct call_route *route, struct bytes encoded);

/* --- script_library.c: grpc/client/client.h as the client --------------------------------------------------------- */

struct loop *script_library_open(struct script *script); /* the loop is for member_fixture_options.loop */
void script_library_close(void);
/* Replaces the client. Options: .endpoints, .user, .password, .window, .keepalive, .limit, .status and .fast. */
void script_library_dial(struct bytes line);
/* `what` is "call", "more" (.end half-closes), "abort", "hold", "release" or "block" (a blocking call). */
void script_library_call(struct bytes what, const struct call_route *route, struct bytes line);

/* --- script_vocabulary.c ------------------------------------------------------------------------------------------ */

/* The only flags that a script can choose, separated by spaces. Others could name files or addresses. */
extern const char script_flags[];
extern const struct script_pool script_pools[];
void script_generate(struct random *random, struct buffer *out);

void script_learn_routes(const struct server *server); /* call once */
/* For a name such as "KV/Put", and for a path such as "/v3/kv/put". NULL if there is no such method. */
const struct call_route *script_route(struct bytes name);
const struct call_route *script_gateway_route(struct bytes path);

#endif
