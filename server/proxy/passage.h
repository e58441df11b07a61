/* Passes one gRPC call on to another server, message by message, with its deadline, cancellation and flow control. The
 * gRPC proxy does this with every call, and a member does it while it cannot serve (server/forward/).
 *
 * Thread: the event loop. */
#ifndef SERVER_PROXY_PASSAGE_H
#define SERVER_PROXY_PASSAGE_H

#include "grpc/call.h"
#include "grpc/client/client.h"

struct passage;

struct passage_hooks {
    /* Sees each message of a client's stream before it is sent, and may change it. May be NULL. */
    void (*on_request)(struct passage *p, ProtobufCMessage *message);
    /* Sees each response, and may replace it with bytes in the arena. False if it ended the call. May be NULL. */
    bool (*on_response)(struct passage *p, struct arena *arena, struct bytes *message);
    /* A response above passage.whole_bytes begins. False if it ended the call. The response bypasses on_response, and
     * a unary call then gets on_cancel instead of on_end, however it ends. */
    bool (*on_long_response)(struct passage *p, size_t length);
    /* The server's call has ended. The hook ends the client's call, usually with passage_finish, or starts it again.
     * An owner that starts a stream again must also repeat the requests that on_request saw. */
    void (*on_end)(struct passage *p, enum grpc_code code, const char *text);
    void (*on_cancel)(struct passage *p); /* the client's call was canceled; may be NULL */
};

/* It must live as long as the client's call, so put it in that call's arena. */
struct passage {
    const struct passage_hooks *hooks;
    struct call *call;
    struct client_call *upstream; /* NULL unless it is open */
    struct bytes response;        /* of a unary call */
    size_t whole_bytes;           /* set by the owner: a longer response is passed on as it arrives; 0 = none is */
    struct call_source source;    /* of a long unary response; `read` is NULL otherwise */
    struct buffer piece;          /* what the source has got from the server */
    size_t piece_read;            /* how much of it the client has got */
    bool reading;                 /* the source is being read */
    bool half_closed;             /* the client has sent its last message */
    bool responded;               /* the server has sent a message */
    bool unsent;                  /* for on_end: the server certainly did not process the call */
};

void passage_init(struct passage *p, struct call *call, const struct passage_hooks *hooks); /* takes over the call */
void passage_start(struct passage *p, struct client *client, const struct client_metadata *metadata, size_t count);
void passage_abandon(struct passage *p); /* cancels the server's call, if it is open, without calling a hook */
/* Ends the client's call with this status, and cancels the server's call if that is still open. */
void passage_finish(struct passage *p, enum grpc_code code, const char *text);

#endif
