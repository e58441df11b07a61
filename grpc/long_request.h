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
/* The most fields of a small request that the event loop decodes: three lists of the default --max-txn-ops. */
#define SMALL_REQUEST_FIELDS 2048

struct long_request {
    /* set by the caller */
    struct request_memory *memory;
    size_t *open; /* counter of the requests that are on worker threads */
    const ProtobufCMessageDescriptor *type;
    int (*check)(const void *owner, const ProtobufCMessage *request); /* see server_options.check */
    const void *check_owner;
    struct buffer encoded;
    /* For gzip and JSON: fills `encoded` from `input` on the worker thread, or sets `code` and `reason`. */
    void (*convert)(struct long_request *request);
    struct buffer input;
    size_t input_at;  /* offset in `input` at which `convert` starts; afterwards, where it stopped */
    size_t max_bytes; /* maximum size of `encoded` */
    bool streamed;    /* a message of a stream; it is freed as soon as it is delivered */
    void (*done)(struct long_request *request);
    /* Called if the request waited too long for memory, or held it too long. The owner must end the call. */
    void (*revoked)(struct long_request *request);
    void *owner; /* NULL once the owner has abandoned the request */

    /* results */
    bool finished;
    enum grpc_code code; /* not GRPC_OK: the request is refused with `reason` */
    const char *reason;
    const ProtobufCMessage *message; /* NULL: `code` or `fault` says why */
    struct pb_fault fault;
    int error; /* the result of `check`; if it is not 0, the message may be incomplete */

    /* private */
    struct loop_work work;
    struct memory_claim claim;
    struct arena arena;
    struct pb_unpacker *unpacker;
    bool out;
};

/* Starts to decode a request from server_long_request, after the caller has set the remaining input fields. Returns
 * true if decoding and checking finished immediately; `done` is then not called. */
bool long_request_begin(struct long_request *request);
/* Releases the request. It is freed now, or when the worker thread is done with it. */
void long_request_end(struct long_request *request);

#endif
