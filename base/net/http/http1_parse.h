/* A parser for HTTP/1.x requests and responses (RFC 9112): headers and chunked bodies, without I/O. It is strict
 * where leniency would allow request smuggling: duplicate lengths, Content-Length together with chunked encoding,
 * folded lines, and spaces before a colon. */
#ifndef BASE_NET_HTTP_HTTP1_PARSE_H
#define BASE_NET_HTTP_HTTP1_PARSE_H

#include "base/net/http/http1.h"

#define HTTP1_HEAD_BYTES ((size_t)32 * 1024)
#define HTTP1_HEADERS 128

struct http1_head {
    struct bytes method, target; /* of a request */
    int status;                  /* of a response */
    int minor;                   /* HTTP/1.minor: 0 or 1 */
    struct http1_header *headers;
    size_t header_count;
    struct bytes host;
    bool has_host, chunked, has_length, close, keep_alive, expect_continue;
    uint64_t length;
};

/* The length of the head at the start of `in`, including its final empty line. Returns 0 if it is incomplete. */
size_t http1_head_length(struct bytes in);

/* Parses a complete request head. *head points into `in`, which must stay valid, and into the arena. Returns 0, or the
 * HTTP status for rejecting the request (400, 431, 501, 505) with its text in *reason. */
int http1_parse_head(struct bytes in, struct arena *arena, struct http1_head *head, const char **reason);

/* Like http1_parse_head, for a response. Returns 0 or 400. */
int http1_parse_response(struct bytes in, struct arena *arena, struct http1_head *head, const char **reason);

bool http1_same_text(struct bytes a, const char *b); /* case-insensitive comparison */

/* First header of that name (any case); data is NULL when there is none. */
struct bytes http1_find_header(const struct http1_header *headers, size_t count, const char *name);

/* Percent-decodes `in`. Set plus_is_space for query parameters. Returns false for an invalid escape. */
bool http1_unescape(struct bytes in, bool plus_is_space, struct arena *arena, struct bytes *out);

struct http1_chunks {
    enum { HTTP1_SIZE, HTTP1_DATA, HTTP1_DATA_END, HTTP1_TRAILER, HTTP1_DONE } state;
    uint64_t left;     /* remaining bytes of the chunk's data */
    size_t line_bytes; /* length so far of the size line or the trailers */
    uint8_t digits;    /* number of hex digits of the size so far */
    bool extension, carriage_return, line_empty;
};

/* Consumes *in up to the next body data, and sets *part to a view of that data. *part is empty at the end of the
 * input or of the body (state HTTP1_DONE). Returns 0, or 400 for invalid chunked encoding. */
int http1_dechunk_next(struct http1_chunks *chunks, struct bytes *in, struct bytes *part);
/* Decodes from *in and appends the data to out, until the input or the body (state HTTP1_DONE) ends. Returns 0, 400 for
 * invalid chunked encoding, or 413 if out would exceed limit. */
int http1_dechunk(struct http1_chunks *chunks, struct bytes *in, struct buffer *out, size_t limit);

/* Chunk framing has a fixed size, so that the data can be written first: "0017ff" CRLF, the data, CRLF. */
#define HTTP1_CHUNK_FRONT 8
#define HTTP1_CHUNK_BACK 2
#define HTTP1_CHUNK_MAX ((size_t)0xffffff)
/* Frames the len (1 to HTTP1_CHUNK_MAX) bytes at out + HTTP1_CHUNK_FRONT as a chunk. Returns the total length. */
size_t http1_enchunk(uint8_t *out, size_t len);

#endif
