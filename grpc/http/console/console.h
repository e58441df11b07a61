/* Renders the cluster status as a self-contained HTML page. */
#ifndef GRPC_HTTP_CONSOLE_CONSOLE_H
#define GRPC_HTTP_CONSOLE_CONSOLE_H

#include "grpc/insight.pb-c.h"

struct buffer;

void console_page(const Kedgepb__Overview *overview, struct buffer *out);

#endif
