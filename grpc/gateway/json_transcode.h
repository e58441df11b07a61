/* Converts a large protobuf message to JSON piece by piece, so that neither form is ever in memory as a whole. */
#ifndef GRPC_GATEWAY_JSON_TRANSCODE_H
#define GRPC_GATEWAY_JSON_TRANSCODE_H

#include "base/bytes.h"
#include <protobuf-c/protobuf-c.h>

/* One level of nesting: the message itself, or a large field that is being printed piece by piece. */
struct json_level {
    const ProtobufCMessageDescriptor *type; /* NULL: a bytes field */
    uint64_t left;                          /* encoded bytes of this level that are not processed yet */
    unsigned open_list;                     /* number of the repeated field whose ']' is not written yet; 0 = none */
    bool begun;
};

struct json_transcoder {
    uint64_t left; /* bytes of the message that are still to be fed */

    /* private */
    struct buffer encoded;   /* fields that are not complete yet */
    struct json_level level; /* the innermost level */
    struct buffer outer;     /* a stack of the levels around it */
};

void json_transcode_start(struct json_transcoder *t, const ProtobufCMessageDescriptor *type, uint64_t length);
/* Takes the next bytes, at most t->left, and appends JSON to `out`. The JSON is complete once t->left is 0. Returns
 * false if the message is malformed. */
bool json_transcode_feed(struct json_transcoder *t, struct bytes next, struct buffer *out);
void json_transcode_free(struct json_transcoder *t);

#endif
