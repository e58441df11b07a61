/* Requests that would block the event loop are decoded and validated on a worker thread (loop_work). This never
 * applies to a request of up to LONG_REQUEST_BYTES, nor to a larger one with only a few fields (one large value).
 *
 * The request lives until both its call and the worker are done. Its memory, tens of megabytes at worst, is also
 * freed on a worker thread.
 *
 * Thread: event loop only. */
#ifndef GRPC_LONG_REQUEST_H
#define GRPC_LONG_REQUEST_H

#include "base/net/loop.h"
#include "base/pb/pb.h"
#include "grpc/call.h"

#define LONG_REQUEST_BYTES ((size_t)16 * 1024)

struct long_request {
    /* in */
    struct loop *loop;
    const ProtobufCMessageDescriptor *type;
    int (*check)(const void *owner, const ProtobufCMessage *request); /* of server_options */
    const void *check_owner;
    struct buffer encoded; /* its own from long_request_begin on */
    void (*done)(struct long_request *request);
    void *owner;  /* NULL: nobody waits any more */
    size_t *open; /* counts those that a thread has */

    /* out */
    const ProtobufCMessage *message; /* NULL: *fault says why */
    struct pb_fault fault;
    int error; /* the check's */

    /* private */
    struct loop_work work;
    struct arena arena;
    struct pb_unpacker *unpacker;
    bool out;
};

/* From the heap, zeroed; `in` is filled by the caller. True: it is unpacked and checked already, done is not called. */
bool long_request_begin(struct long_request *request);
/* The call is over, or nobody waits: frees it, or has it freed. */
void long_request_end(struct long_request *request);

#endif
