/* OpenTelemetry's variables: every header that the parser accepts is valid in HTTP/2. */
#include "base/check.h"
#include "grpc/service/observe/trace_variables.h"
#include <nghttp2/nghttp2.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct trace_pairs pairs;
    const char *text = arena_printf(&arena, "%.*s", (int)size, (const char *)data);
    trace_variable_read(TRACE_ATTRIBUTES, text, &arena, &pairs);
    CHECK(pairs.count <= TRACE_PAIRS);
    trace_variable_read(TRACE_HEADERS, text, &arena, &pairs);
    for (size_t i = 0; i < pairs.count; i++) {
        const struct client_metadata *header = &pairs.items[i];
        CHECK(nghttp2_check_header_name((const uint8_t *)header->name, strlen(header->name)));
        CHECK(nghttp2_check_header_value(header->value.data, header->value.len));
    }
    arena_free(&arena);
    return 0;
}
