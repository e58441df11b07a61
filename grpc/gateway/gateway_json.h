/* Decodes a JSON request as a long_request, so that a large one is parsed on a worker thread. */
#ifndef GRPC_GATEWAY_GATEWAY_JSON_H
#define GRPC_GATEWAY_GATEWAY_JSON_H

#include "grpc/long_request.h"

/* Is the text short enough, and are its values few enough, to read it on the event loop? */
bool gateway_json_is_small(struct bytes text);
/* For a small text: fills request->encoded, or `code` and `reason`. Returns the bytes up to the end of the first
 * value; 0 if there is only white space. Call long_request_begin next. */
size_t gateway_json_read(struct long_request *request, struct bytes text);
/* For long_request.convert: the same for `input`. Only a streamed request keeps its input. */
void gateway_json_convert(struct long_request *request);

#endif
