/* Converts the JSON of one request to protobuf, on any thread. */
#include "grpc/gateway/gateway_json.h"

#include "grpc/gateway/json.h"

bool gateway_json_is_small(struct bytes text)
{
    if (text.len <= SMALL_REQUEST_FIELDS || text.len > SMALL_REQUEST_BYTES) {
        return text.len <= SMALL_REQUEST_FIELDS;
    }
    size_t values = 0;
    for (size_t i = 0; i < text.len; i++) {
        values += text.data[i] == ',' || text.data[i] == '{' || text.data[i] == '[';
    }
    return values <= SMALL_REQUEST_FIELDS;
}

size_t gateway_json_read(struct long_request *request, struct bytes text)
{
    size_t length;
    if (json_parse_first(request->type, text, &request->encoded, &length, &request->arena, &request->reason) != 0) {
        request->code = GRPC_INVALID_ARGUMENT;
    } else if (request->encoded.len > request->max_bytes) {
        request->code = GRPC_RESOURCE_EXHAUSTED;
        request->reason = arena_printf(&request->arena, "grpc: received message larger than max (%zu vs. %zu)",
                                       request->encoded.len, request->max_bytes);
    }
    return length;
}

void gateway_json_convert(struct long_request *request)
{
    request->input_at += gateway_json_read(request, bytes_skip(buffer_bytes(&request->input), request->input_at));
    if (!request->streamed) {
        buffer_free(&request->input);
    }
}
