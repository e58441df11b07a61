/* A header traceparent: what is taken for one says, written again, what stood there. */
#include "base/check.h"
#include "grpc/service/observe/trace.h"
#include <stdio.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct trace_parent parent;
    if (!trace_parent_read(bytes_of(data, size), &parent)) {
        return 0;
    }
    char text[64], *end = text;
    for (size_t i = 0; i < sizeof parent.trace_id; i++) {
        end += sprintf(end, "%02x", parent.trace_id[i]);
    }
    end += sprintf(end, "-");
    for (size_t i = 0; i < sizeof parent.span_id; i++) {
        end += sprintf(end, "%02x", parent.span_id[i]);
    }
    CHECK(size >= 55 && memcmp(data + 3, text, (size_t)(end - text)) == 0);
    return 0;
}
