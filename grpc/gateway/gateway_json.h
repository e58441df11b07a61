/* Decodes a JSON request as a long_request, so that a large one is parsed on a worker thread. */
#ifndef GRPC_GATEWAY_GATEWAY_JSON_H
#define GRPC_GATEWAY_GATEWAY_JSON_H

#include "grpc/long_request.h"

/* Returns true if the text is short enough, and has few enough values, to be parsed on the event loop. */
bool gateway_json_is_small(struct bytes text);
/* Parses a small text into request->encoded, or sets `code` and `reason`. Returns the number of bytes up to the end of
 * the first value, or 0 if there is only white space. Call long_request_begin next. */
size_t gateway_json_read(struct long_request *request, struct bytes text);
/* Like gateway_json_read on `input`, for long_request.convert. Frees `input` unless the request is streamed. */
void gateway_json_convert(struct long_request *request);

#endif
