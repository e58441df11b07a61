/* Decodes a request within the memory limit, and on a worker thread (loop_work) if it would block the event loop. One
 * request at a time is on a worker thread; the others wait in line. A request with few fields is decoded at once, even
 * if it has a large value.
 *
 * The request lives until both its call and the worker are done. Its memory, tens of megabytes at worst, is also
 * freed on a worker thread.
 *
 * Thread: event loop only. */
#ifndef GRPC_LONG_REQUEST_H
#define GRPC_LONG_REQUEST_H

#include "base/net/http/request_memory.h"
#include "base/pb/pb.h"
#include "grpc/call.h"

/* Decoding this many fields takes too little time and memory to count. */
#define FEW_FIELDS 500
/* A small request may have more before it has to wait: enough for three full lists of the default --max-txn-ops. */
#define SMALL_REQUEST_FIELDS 2048

struct long_request {
    /* in */
    struct request_memory *memory;
    size_t *open; /* counts those that a thread has */
    const ProtobufCMessageDescriptor *type;
    int (*check)(const void *owner, const ProtobufCMessage *request); /* of server_options */
    const void *check_owner;
    struct buffer encoded;
    /* For gzip and JSON: fills `encoded` from `input` on the worker thread, or sets `code` and `reason`. */
    void (*convert)(struct long_request *request);
    struct buffer input;
    size_t input_at;  /* where `convert` begins, and then where it ended */
    size_t max_bytes; /* of `encoded` */
    bool streamed;    /* one of a stream's messages, which is freed as soon as it is delivered */
    void (*done)(struct long_request *request);
    /* The request has no memory: it waited too long, or its call kept the memory too long. The owner ends the call. */
    void (*revoked)(struct long_request *request);
    void *owner; /* NULL: nobody waits any more */

    /* out */
    bool finished;
    enum grpc_code code; /* not GRPC_OK: the request is refused with `reason` */
    const char *reason;
    const ProtobufCMessage *message; /* NULL: `code` or `fault` says why */
    struct pb_fault fault;
    int error; /* the check's; if it is not 0, the message may be incomplete */

    /* private */
    struct loop_work work;
    struct memory_claim claim;
    struct arena arena;
    struct pb_unpacker *unpacker;
    bool out;
};

/* The request comes from server_long_request, and the caller fills the rest of `in`. True: it is decoded and checked
 * already, and `done` is not called. */
bool long_request_begin(struct long_request *request);
/* The call is over, or nobody waits: frees the request, or has it freed. */
void long_request_end(struct long_request *request);

#endif
