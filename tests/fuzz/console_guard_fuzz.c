/* A browser's request to `kedgectl console`. */
#include "base/check.h"
#include "base/net/http/http1_parse.h"
#include "cmd/kedgectl/console/guard.h"

#define SECRET "/0123456789abcdef0123456789abcdef"
#define TICKET "/fedcba9876543210fedcba9876543210"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct guard guard = {SECRET, TICKET};
    struct arena arena = {0};
    struct http1_head head;
    const char *reason;
    const size_t len = http1_head_length(bytes_of(data, size));
    if (len > 0 && http1_parse_head(bytes_of(data, len), &arena, &head, &reason) == 0) {
        const struct http1_request request = {.method = head.method,
                                              .target = head.target,
                                              .host = head.host,
                                              .headers = head.headers,
                                              .header_count = head.header_count};
        const int status = guard_decide(&guard, &request).status;
        CHECK(status >= 400 || bytes_equal(head.method, bytes_str("GET")));
        CHECK(status >= 400 || bytes_has_prefix(head.target, bytes_str(status == 200 ? SECRET "/status" : TICKET)));
        CHECK(guard_decide(&guard, &request).status != 303, "a ticket works once");
    }
    arena_free(&arena);
    return 0;
}
