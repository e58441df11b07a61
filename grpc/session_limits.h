/* Newer versions of nghttp2 close a connection, with all its watches and leases, in two situations that are ordinary
 * for gRPC and that grpc-go tolerates:
 *
 *   - Too many "glitches". In 1.67 and 1.68, each DATA frame that arrives after its call was canceled is one.
 *   - More than 5,000 queued frames, as when that many calls finish at once. The server stops reading instead. */
#ifndef GRPC_SESSION_LIMITS_H
#define GRPC_SESSION_LIMITS_H

#include <nghttp2/nghttp2.h>

/* Disables these limits, if the installed nghttp2 has them. */
void session_limits_lift(nghttp2_option *option);

#endif
