/* Converts a large protobuf response to JSON incrementally. Fields are printed when they are complete, except that a
 * large message or bytes field is entered and printed piece by piece. */
#include "grpc/gateway/gateway_stream.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "base/text/gojson.h"
#include "grpc/gateway/json.h"
#include <stdlib.h>

/* A slice can hold thousands of tiny messages, each of which becomes a JSON object. source->read accepts at most
 * 16 KiB (call.h). */
#define SLICE_BYTES ((size_t)8 * 1024)
/* A response is aborted if the client reads nothing for this long, to release its pin (architecture.md, "pin"). */
#define STALL_MS 30000

/* One level of nesting: the response itself, or a large field that is being printed piece by piece. */
struct level {
    const ProtobufCMessageDescriptor *type; /* NULL: a bytes field */
    uint64_t left;                          /* encoded bytes of this level that are not processed yet */
    unsigned open_list;                     /* number of the repeated field whose ']' is not written yet; 0 = none */
    bool begun;
};

struct gateway_stream {
    struct http1_request *request;
    struct call_source *source;
    struct loop *loop;
    struct loop_flush slice;
    struct loop_timer stall;
    uint64_t left;         /* bytes that are still to come from the source */
    struct buffer encoded; /* fields that are not complete yet */
    struct level level;    /* the innermost level */
    struct buffer outer;   /* a stack of the levels around it */
    void (*on_end)(void *owner);
    void *owner;
};

static void finish(struct gateway_stream *s)
{
    s->source->end(s->source);
    loop_flush_cancel(&s->slice);
    loop_timer_stop(s->loop, &s->stall);
    buffer_free(&s->encoded);
    buffer_free(&s->outer);
    s->on_end(s->owner);
    free(s);
}

static void go_on(struct gateway_stream *s)
{
    loop_flush_schedule(s->loop, &s->slice);
    loop_again(s->loop);
}

static void aborted(struct http1_request *request)
{
    finish(request->state);
}

static void writable(struct http1_request *request)
{
    go_on(request->state);
}

void gateway_stream_cut(struct gateway_stream *s)
{
    struct http1_request *request = s->request;
    finish(s);
    http1_stream_abort(request);
}

static void stalled(struct loop_timer *timer)
{
    gateway_stream_cut(container_of(timer, struct gateway_stream, stall));
}

void gateway_stream_ready(struct gateway_stream *s)
{
    go_on(s);
}

/* --- splitting the encoding into fields --------------------------------------------------------------------------- */

struct field {
    unsigned number;
    size_t start_len;     /* size of the tag and length, or of a whole varint field */
    uint64_t content_len; /* size of the content that follows */
};

/* Parses the start of the first field, or returns false if it is incomplete. Handles only wire types 0 and 2. */
static bool field_start(struct bytes in, struct field *field)
{
    uint64_t tag, value;
    size_t n = varint_get(in, &tag);
    size_t m = n == 0 ? 0 : varint_get(bytes_skip(in, n), &value);
    if (m > 0) {
        *field = (struct field){(unsigned)(tag >> 3), n + m, (tag & 7) == 0 ? 0 : value};
    }
    return m > 0;
}

/* Returns the total size of the complete fields at the front of `in`, and the numbers of the first and the last one. */
static size_t complete(struct bytes in, unsigned *first, unsigned *last)
{
    size_t n = 0;
    struct field field;
    while (field_start(bytes_skip(in, n), &field) && field.content_len <= in.len - n - field.start_len) {
        *first = n == 0 ? field.number : *first;
        *last = field.number;
        n += field.start_len + (size_t)field.content_len;
    }
    return n;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static void put_text(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

/* Writes the punctuation before fields `first` to `last`. Returns true if `first` continues the open JSON array. */
static bool separate(struct level *level, unsigned first, unsigned last, struct buffer *out)
{
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(level->type, last);
    bool continues = level->open_list == first;
    put_text(out, !level->begun ? "{" : level->open_list == 0 || continues ? "," : "],");
    level->begun = true;
    level->open_list = field != NULL && field->label == PROTOBUF_C_LABEL_REPEATED ? last : 0;
    return continues;
}

/* Appends `text`, a JSON object with some of the level's fields, without its braces. An array that the previous piece
 * left open is continued or closed. An array at the end of `text` is left open. */
static void join(struct level *level, struct bytes text, unsigned first, unsigned last, struct buffer *out)
{
    struct bytes inner = bytes_of(text.data + 1, text.len - 2);
    if (separate(level, first, last, out)) {
        const uint8_t *bracket = memchr(inner.data, '[', inner.len);
        inner = bytes_skip(inner, (size_t)(bracket + 1 - inner.data));
    }
    buffer_append(out, inner.data, inner.len - (level->open_list != 0 ? 1 : 0));
}

/* The next three functions print from the front of `in`. They return the number of bytes consumed, 0 if they need more
 * input, or -1 if the input is malformed. */

static ssize_t print_fields(struct level *level, struct bytes in, struct buffer *out)
{
    unsigned first = 0, last = 0;
    size_t len = complete(in, &first, &last);
    if (len == 0) {
        return 0;
    }
    struct arena arena = {0};
    struct buffer text = {0};
    const ProtobufCMessage *message = pb_unpack(level->type, bytes_of(in.data, len), &arena, NULL);
    if (message != NULL) {
        json_print_message(message, &text);
        if (text.len > 2) {
            join(level, buffer_bytes(&text), first, last, out);
        }
    }
    buffer_free(&text);
    arena_free(&arena);
    level->left -= len;
    return message != NULL ? (ssize_t)len : -1;
}

/* Base64 takes three bytes at a time, and pads only the end. */
static ssize_t print_bytes(struct level *level, struct bytes in, struct buffer *out)
{
    size_t len = in.len == level->left ? in.len : in.len / 3 * 3;
    struct buffer quoted = {0};
    gojson_bytes(&quoted, bytes_of(in.data, len));
    buffer_append(out, quoted.data + 1, quoted.len - 2);
    buffer_free(&quoted);
    level->left -= len;
    return (ssize_t)len;
}

static ssize_t enter_field(struct gateway_stream *s, struct bytes in, struct buffer *out)
{
    struct field field;
    if (!field_start(in, &field) || field.content_len <= SLICE_BYTES) {
        return 0;
    }
    const ProtobufCFieldDescriptor *known = protobuf_c_message_descriptor_get_field(s->level.type, field.number);
    if (known == NULL || (known->type != PROTOBUF_C_TYPE_MESSAGE && known->type != PROTOBUF_C_TYPE_BYTES)) {
        return 0;
    }
    if (field.content_len > s->level.left - field.start_len) {
        return -1;
    }
    if (!separate(&s->level, field.number, field.number, out)) {
        buffer_printf(out, "\"%s\":%s", known->name, s->level.open_list != 0 ? "[" : "");
    }
    s->level.left -= field.start_len + field.content_len;
    buffer_append(&s->outer, &s->level, sizeof s->level);
    s->level = (struct level){.left = field.content_len};
    if (known->type == PROTOBUF_C_TYPE_MESSAGE) {
        s->level.type = known->descriptor;
    } else {
        put_text(out, "\"");
    }
    return (ssize_t)field.start_len;
}

static const char *closing(const struct level *level)
{
    return level->type == NULL ? "\"" : level->open_list != 0 ? "]}" : level->begun ? "}" : "{}";
}

static void leave_finished_fields(struct gateway_stream *s, struct buffer *out)
{
    while (s->level.left == 0 && s->outer.len > 0) {
        put_text(out, closing(&s->level));
        s->outer.len -= sizeof s->level;
        memcpy(&s->level, s->outer.data + s->outer.len, sizeof s->level);
    }
}

/* Converts the buffered input to JSON and sends it. Returns false if the input is malformed. */
static bool transcode(struct gateway_stream *s)
{
    struct buffer out = {0};
    size_t used = 0;
    ssize_t n = 1;
    while (n > 0 && used < s->encoded.len) {
        struct bytes in = bytes_skip(buffer_bytes(&s->encoded), used);
        in.len = in.len < s->level.left ? in.len : (size_t)s->level.left;
        if (s->level.type == NULL) {
            n = print_bytes(&s->level, in, &out);
        } else if ((n = print_fields(&s->level, in, &out)) == 0) {
            n = enter_field(s, in, &out);
        }
        used += n > 0 ? (size_t)n : 0;
        leave_finished_fields(s, &out);
    }
    buffer_consume(&s->encoded, used);
    if (out.len > 0) {
        http1_stream_write(s->request, buffer_bytes(&out));
    }
    buffer_free(&out);
    return n >= 0 && (s->left > 0 || s->encoded.len == 0);
}

/* Reads one slice from the source. Returns the byte count (0 if none is available now), or the source's error. */
static ssize_t read_slice(struct gateway_stream *s)
{
    size_t from = s->encoded.len;
    while (s->encoded.len < from + SLICE_BYTES && s->left > 0) {
        size_t cap = s->left < SLICE_BYTES ? (size_t)s->left : SLICE_BYTES;
        ssize_t n = s->source->read(s->source, buffer_reserve(&s->encoded, cap), cap);
        if (n < 0) {
            return n;
        }
        if (n == 0) {
            break;
        }
        s->encoded.len += (size_t)n;
        s->left -= (uint64_t)n;
    }
    return (ssize_t)(s->encoded.len - from);
}

static void end(struct gateway_stream *s)
{
    struct http1_request *request = s->request;
    http1_stream_write(request, bytes_str(closing(&s->level)));
    finish(s);
    http1_stream_end(request);
}

static void run(struct loop_flush *flush)
{
    struct gateway_stream *s = container_of(flush, struct gateway_stream, slice);
    if (!http1_writable(s->request)) {
        return; /* on_writable resumes the stream */
    }
    ssize_t n = read_slice(s);
    if (n < 0 || !transcode(s)) {
        gateway_stream_cut(s);
    } else if (s->left == 0) {
        end(s);
    } else {
        loop_timer_set(s->loop, &s->stall, loop_now_ms(s->loop) + STALL_MS);
        if (n > 0) {
            go_on(s);
        } /* otherwise gateway_stream_ready resumes the stream */
    }
}

struct gateway_stream *gateway_stream_begin(struct http1_request *request, const ProtobufCMessageDescriptor *type,
                                            uint64_t length, struct call_source *source, void (*on_end)(void *owner),
                                            void *owner)
{
    struct gateway_stream *s = mem_zalloc(sizeof *s);
    *s = (struct gateway_stream){.request = request,
                                 .level = {.type = type, .left = length},
                                 .source = source,
                                 .loop = request->loop,
                                 .left = length,
                                 .on_end = on_end,
                                 .owner = owner};
    request->state = s;
    request->on_abort = aborted;
    request->on_writable = writable;
    http1_stream_begin(request, 200, "application/json");
    loop_flush_init(&s->slice, run);
    s->stall.fire = stalled;
    loop_timer_set(s->loop, &s->stall, loop_now_ms(s->loop) + STALL_MS);
    go_on(s);
    return s;
}
