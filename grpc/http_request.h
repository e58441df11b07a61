/* Serves HTTP/2 requests that are not gRPC calls: /health, /metrics, the JSON gateway. etcd serves these over TLS to
 * any client that offers "h2", as curl, browsers and Prometheus do.
 *
 * The handlers are written for HTTP/1.1. So the request is translated and sent to this same process over a socket
 * pair, and the response is copied to the stream as flow control allows.
 *
 * Thread: event loop only. */
#ifndef GRPC_HTTP_REQUEST_H
#define GRPC_HTTP_REQUEST_H

#include "grpc/server_impl.h"

/* Starts to serve a stream whose complete headers show that it is a plain HTTP request. */
void page_begin(struct stream *stream);
void http_request_data(struct page *page, struct bytes in); /* the next part of the request body */
void http_request_data_end(struct page *page);
size_t http_request_unread(const struct page *page); /* bytes of the body that the handler has not taken yet */
/* Called when the stream has closed. */
void http_request_free(struct page *page);

#endif
