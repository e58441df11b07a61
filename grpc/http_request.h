/* A request over HTTP/2 that is no gRPC call: /health, /metrics, the JSON gateway. net/http serves these over TLS to whoever
 * offers "h2", as curl, browsers and Prometheus do.
 *
 * Pages are written for HTTP/1.1. So the request becomes one, to this process itself over a pair of sockets, and the
 * answer's pieces go back into the stream as its window lets them.
 *
 * Thread: the loop's. */
#ifndef GRPC_HTTP_REQUEST_H
#define GRPC_HTTP_REQUEST_H

#include "grpc/server_impl.h"

/* The stream's head has come, and it asks for a page. */
void page_begin(struct stream *stream);
void page_data(struct page *page, struct bytes in); /* of the request's body */
void page_data_end(struct page *page);
/* The stream is gone. */
void page_free(struct page *page);

#endif
