/* Parses the gateway's Grpc-Timeout header. */
#include "grpc/gateway/gateway_timeout.h"

#include <errno.h>
#include <stdlib.h>

bool gateway_timeout(struct http1_request *request, uint64_t *timeout_ms)
{
    static const char units[] = "HMSmun";
    static const double unit_ms[] = {3600000, 60000, 1000, 1, 1e-3, 1e-6};
    struct bytes value = http1_header(request, "grpc-timeout");
    *timeout_ms = UINT64_MAX;
    if (value.len == 0) {
        return true;
    }
    const char *text = arena_printf(&request->arena, "%.*s", (int)value.len, (const char *)value.data);
    const char *unit = value.len < 2 ? NULL : strchr(units, text[value.len - 1]);
    char *end;
    errno = 0;
    long long count = strtoll(text, &end, 10);
    if (unit == NULL || *unit == '\0' || end != text + value.len - 1 || errno != 0 || text[0] == ' ') {
        return false;
    }
    double ms = (double)count * unit_ms[unit - units];
    if (count != 0) { /* a count of 0 means no timeout */
        *timeout_ms = ms < 1 ? 0 : ms > 9e15 ? UINT64_MAX : (uint64_t)ms;
    }
    return true;
}
