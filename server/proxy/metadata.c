/* Selects the gRPC metadata that the proxy forwards. */
#include "server/proxy/metadata.h"

/* The metadata that members use. The first IDENTITY_COUNT names decide whether a member accepts the call. */
static const char *const names[] = {"token",       "authorization", "hasleader", "client-api-version",
                                    "traceparent", "tracestate",    "baggage"};
enum { IDENTITY_COUNT = 3, ALL = sizeof names / sizeof names[0] };
_Static_assert(ALL < METADATA_MAX, "METADATA_MAX is too small");

static size_t take_metadata(const struct call *call, size_t most, struct client_metadata *out)
{
    size_t count = 0;
    for (size_t i = 0; i < most; i++) {
        struct bytes value = call_metadata(call, names[i]);
        if (value.data != NULL) {
            out[count++] = (struct client_metadata){names[i], value};
        }
    }
    return count;
}

size_t metadata_as_sent(const struct call *call, struct client_metadata out[METADATA_MAX])
{
    return take_metadata(call, ALL, out);
}

size_t metadata_of(const struct call *call, struct client_metadata out[METADATA_MAX])
{
    size_t count = metadata_as_sent(call, out);
    /* With this header a member ignores the proxy's certificate. Even one without a name would count as a user. */
    out[count++] = (struct client_metadata){"grpcgateway-accept", bytes_str("*/*")};
    return count;
}

size_t metadata_identity(const struct call *call, struct client_metadata out[METADATA_MAX])
{
    return take_metadata(call, IDENTITY_COUNT, out);
}
