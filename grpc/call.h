/* A call is a request as a service sees it, independent of the transport. gRPC streams, the JSON gateway and in-process
 * callers all create calls; a service never sees an HTTP/2 stream.
 *
 * Thread: event loop only.
 *
 * Lifecycle: the transport creates the call, finds the route, decodes the request and passes it to the service. The
 * call then ends in exactly one of two ways, and the service must not touch the call afterwards:
 *
 *   - the service ends it: call_reply, call_reply_encoded, call_reply_stream, call_finish, call_fail, call_fail_text;
 *   - the transport ends it: the handler's on_cancel runs once (deadline, RST_STREAM, lost connection, server stop).
 *
 * on_cancel is never called from inside a function that the service calls on the same call, and never after the service
 * has ended the call. The service may end a call from inside its own callbacks. It must free its own state
 * (call->state) on both paths.
 *
 * A complete unary method:
 *
 *     static void put(void *service, struct call *call, const ProtobufCMessage *request)
 *     {
 *         call->handler = &put_handler;            // on_cancel: take the request out of the in-flight table
 *         call->state = in_flight_add(service, call);
 *     }
 *     ... later ...   call_reply(call, &response.base);
 *
 * A streaming service gets `open`, sets call->handler and then sees on_message for each message. */
#ifndef GRPC_CALL_H
#define GRPC_CALL_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/containers/list.h"
#include "base/error.h"
#include <protobuf-c/protobuf-c.h>
#include <sys/types.h>

struct call;

#define CALL_NO_DEADLINE UINT64_MAX

/* Priority classes for admission (architecture.md, "priority class"). Control covers health, leases, compaction and
 * membership. A call whose class is full waits before it reaches its service, and its stream is not read meanwhile. */
enum call_lane { CALL_CONTROL, CALL_NORMAL, CALL_LANES };

/* When a call reached each stage, in nanoseconds of the monotonic clock; 0 = not reached. The service sets CALL_LOGGED
 * and CALL_AGREED, the transport all others. CALL_ANSWERED reads the clock; the other stages use the event loop's
 * cached time. */
enum call_stage {
    CALL_RECEIVED, /* headers complete */
    CALL_READ,     /* the unary request is complete and waits for admission */
    CALL_STARTED,  /* request decoded and handed to the service */
    CALL_LOGGED,   /* its entry is durable in the local WAL; 0 if the other members formed a quorum first */
    CALL_AGREED,   /* its entry is committed and about to be applied, or its read is linearizable */
    CALL_ANSWERED, /* the service ended it */
    CALL_FLUSHED,  /* the last byte was given to the socket */
    CALL_STAGES,
};

/* --- what a service offers ---------------------------------------------------------------------------------------- */

enum call_kind {
    CALL_UNARY,         /* one message in, one out: `unary` is called */
    CALL_SERVER_STREAM, /* one in, many out: `unary` is called; respond with call_send, then call_finish */
    CALL_STREAM,        /* many in, many out: `open` is called, then the handler's on_message */
};

/* One method. Constant and usually static; `service` is given when the routes are registered (grpc/server.h). */
struct call_route {
    const char *path; /* "/etcdserverpb.KV/Range" */
    enum call_kind kind;
    enum call_lane lane;
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response;
    /* The request is in call->arena and lives as long as the call. */
    void (*unary)(void *service, struct call *call, const ProtobufCMessage *request);
    void (*open)(void *service, struct call *call);
};

/* The transport's callbacks to the service that owns a call. Any of them may be NULL. */
struct call_handler {
    /* Delivers a stream message. It is allocated in call->message_arena and valid until the function returns. */
    void (*on_message)(struct call *call, const ProtobufCMessage *message);
    /* The client has finished sending (END_STREAM). The service may still send, and must still end the call. */
    void (*on_half_close)(struct call *call);
    /* The call is writable again after call_writable returned false. */
    void (*on_writable)(struct call *call);
    /* The transport ended the call. reason: ERR_CONTEXT_CANCELED, ERR_CONTEXT_DEADLINE_EXCEEDED or ERR_STOPPED. The
     * call is invalid after this returns. */
    void (*on_cancel)(struct call *call, int reason);
};

/* --- the call ----------------------------------------------------------------------------------------------------- */

struct call_ops; /* what a transport implements; at the end of this file */
struct call_counts;

/* Takes over a call that call_fail ends because this member cannot serve (error_is_refusal). */
struct call_refuser {
    void (*refuse)(struct call_refuser *refuser, struct call *call, int error);
};

struct call {
    const struct call_ops *ops;
    const struct call_route *route;
    struct call_counts *counts; /* set by the transport (grpc/call_counts.h) */
    void *service;              /* as registered with the route */
    const char *peer; /* "127.0.0.1:53412", "@" for a Unix socket, "" inside the process; lives as long as the call */
    /* The Common Name of the verified client certificate; data is NULL if there is none. It may be empty or contain
     * any bytes. The service decides whether it names a user (tls.md "User name from the CN"). Lives as long as the
     * call. */
    struct bytes common_name;
    uint64_t deadline_ms; /* monotonic, CALL_NO_DEADLINE if the client gave none (grpc-timeout) */
    enum call_lane lane;
    struct arena arena;         /* lives as long as the call; holds the request, the response and service data */
    struct arena message_arena; /* holds the message passed to on_message; reset before the next message */
    uint64_t stage_ns[CALL_STAGES];
    size_t request_bytes;            /* encoded size of the (first) request message */
    const ProtobufCMessage *request; /* a unary call's request; NULL until it is passed to the service */
    uint64_t answer_count;           /* set by the service: number of keys in a range response */
    bool audited;                    /* set by the service: the audit record was written before the call ended */
    /* The raw bytes of a unary request. Valid until `unary` returns or, for a long request, as long as the call.
     * data is NULL if the transport does not have them. */
    struct bytes encoded;

    const char *user; /* the authenticated user, for logs and audit records; NULL = unknown */
    /* Set by the transport. Calls with the same number came on the same connection with the same metadata. 0 =
     * unknown. */
    uint64_t alike;
    bool forwarded;               /* it came through the peer port (server_accept_peer) */
    struct bytes forwarded_agent; /* the user agent of its real client */

    /* Owned by the service: */
    const struct call_handler *handler;
    void *state;
    struct call_refuser *refuser; /* may be NULL */
    struct list node;             /* for the service's own queues; the transport only initializes it */
};

/* An index below `slots` for caching data about the call's client. It is derived from the memory address of the peer
 * string, so it is stable for a connection. Different clients may share a slot. */
static inline size_t call_client_slot(const struct call *call, size_t slots)
{
    return (size_t)(((uintptr_t)call->peer >> 3) * UINT64_C(0x9e3779b97f4a7c15) >> 40) % slots;
}

/* The client's user agent, shortened for display. */
struct bytes call_agent(const struct call *call);
/* Sets `out` to a key that uniquely identifies the client. The address alone is not enough: addresses are reused,
 * and all Unix socket clients have the same one. */
void call_client_key(const struct call *call, struct buffer *out);
/* Returns true if the call is certainly from the client that last updated the mark, and updates the mark. It avoids
 * reading the metadata, which has left the CPU cache by the time a call ends. Identical metadata names the same
 * user. */
static inline bool call_same_client(const struct call *call, uint64_t *mark)
{
    uint64_t before = *mark;
    *mark = call->alike << 1 | (call->user != NULL);
    return call->alike != 0 && *mark == before;
}

/* Returns the first metadata value with this lower-case name. data is NULL if there is none (an empty value has data !=
 * NULL). Binary values ("-bin") are not decoded. The result lives as long as the call. */
static inline struct bytes call_metadata(const struct call *call, const char *name);

/* Ends a unary call with this message. It is encoded before the function returns, so it may be on the stack. */
void call_reply(struct call *call, const ProtobufCMessage *message);

/* Like call_reply, for a response that is already encoded. Unless `copied` is true, the bytes must live as long as the
 * call (for example in call->arena). */
void call_reply_encoded(struct call *call, struct bytes encoded, bool copied);

/* A response that is generated while it is sent. Embed it in your own struct. */
struct call_source {
    /* Writes at most cap bytes (cap <= 16 KiB) and returns the count. After returning 0 (no data yet), the source must
     * call call_source_ready. A negative error aborts the call: the client gets that status after the bytes already
     * sent. Called by the loop when flow control allows, never from inside call_reply_stream. */
    ssize_t (*read)(struct call_source *source, uint8_t *out, size_t cap);
    /* Called exactly once: after all bytes were read, the call was canceled, or read failed. */
    void (*end)(struct call_source *source);
};

/* Ends a unary call with a message that is read from `source`, which must supply exactly `length` encoded bytes. From
 * here on the transport uses only the source: it calls source->end instead of on_cancel. */
void call_reply_stream(struct call *call, uint64_t length, struct call_source *source);
/* Signals that data is available after read returned 0. May be called in any event loop iteration. */
void call_source_ready(struct call *call);

/* Ends a stream after its last message (GRPC_OK, ""), or any call with an error. The text is copied. Messages already
 * queued by call_send are sent first. */
void call_finish(struct call *call, enum grpc_code code, const char *text);
void call_fail(struct call *call, int error); /* with the error's gRPC code and text (base/error.h) */
void call_fail_text(struct call *call, enum grpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Closes the client's connection once its calls have ended, so that a load balancer can choose another server. Call it
 * before ending the call. */
void call_ask_to_reconnect(struct call *call);

/* --- streams ------------------------------------------------------------------------------------------------------ */

/* A part of an outgoing message. If it has an owner, the transport may take a reference instead of copying the bytes.
 * Otherwise the transport copies them immediately. */
struct call_part {
    struct bytes bytes;
    struct shared *owner;
};

/* Queues one encoded message, the concatenation of the parts. Never fails or blocks, so check call_writable first, and
 * send at most two messages, or 64 KiB, after it returns false. The first message also sends the response headers. */
void call_send(struct call *call, const struct call_part *parts, size_t count);
void call_send_message(struct call *call, const ProtobufCMessage *message);
/* Queues messages that already have their gRPC prefix (u8 0, u32 BE length). A message may be split after its prefix.
 * For producers that encode in bulk; they must call call_count_sent themselves. The messages are never compressed. */
void call_send_framed(struct call *call, const struct call_part *parts, size_t count);
/* Sends the response headers now (Watch: clients wait for them). No effect the second time. */
void call_headers(struct call *call);

/* Stops counting the call against the admission limit, because it waits for other calls that must still be admitted.
 * A client of the JSON gateway that closes its connection now cancels the call. */
void call_wait(struct call *call);

/* Returns false if the stream's send queue is full (64 KiB). The service should then wait for on_writable. */
bool call_writable(struct call *call);
size_t call_queued(const struct call *call); /* bytes that call_send queued and the socket has not taken yet */

/* call_hold suspends on_message, on_half_close and the client's window updates until call_resume. Both may be called
 * from on_message. Held messages are delivered in a later event loop iteration, never from inside call_resume. */
void call_hold(struct call *call);
void call_resume(struct call *call);

/* --- for transports ----------------------------------------------------------------------------------------------- */

struct call_ops {
    struct bytes (*metadata)(const struct call *call, struct bytes name);
    void (*reply)(struct call *call, const ProtobufCMessage *message);
    void (*reply_encoded)(struct call *call, struct bytes encoded, bool copied);
    void (*reply_stream)(struct call *call, uint64_t length, struct call_source *source);
    void (*source_ready)(struct call *call);
    void (*finish)(struct call *call, enum grpc_code code, const char *text);
    void (*send)(struct call *call, const struct call_part *parts, size_t count);
    void (*send_framed)(struct call *call, const struct call_part *parts, size_t count);
    void (*headers)(struct call *call);
    bool (*writable)(struct call *call);
    size_t (*queued)(const struct call *call);
    void (*hold)(struct call *call);
    void (*resume)(struct call *call);
    void (*wait)(struct call *call); /* NULL if the transport has no admission limit */
    void (*ask_to_reconnect)(struct call *call);
};

/* Inline, so that the length of a constant name is computed at compile time. Every call does several lookups. */
static inline struct bytes call_metadata(const struct call *call, const char *name)
{
    return call->ops->metadata(call, bytes_str(name));
}

#endif
