/* Turns off the limits of newer nghttp2 versions that ordinary gRPC traffic reaches. */
#include "grpc/session_limits.h"

/* The library at run time may be newer than the headers. A weak reference is NULL if the library lacks the function. */
__attribute__((weak)) void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate);
__attribute__((weak)) void nghttp2_option_set_max_outbound_queue_size(nghttp2_option *option, size_t val);

void session_limits_lift(nghttp2_option *option)
{
    if (nghttp2_option_set_glitch_rate_limit != NULL) {
        nghttp2_option_set_glitch_rate_limit(option, UINT64_MAX, UINT64_MAX);
    }
    if (nghttp2_option_set_max_outbound_queue_size != NULL) {
        nghttp2_option_set_max_outbound_queue_size(option, SIZE_MAX);
    }
}
