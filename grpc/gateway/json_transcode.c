/* Fields are printed when they are complete, except that a large message or bytes field is entered and printed piece
 * by piece. */
#include "grpc/gateway/json_transcode.h"

#include "base/pb/pb.h"
#include "base/text/gojson.h"
#include "grpc/gateway/json.h"
#include <sys/types.h>

#define LARGE_FIELD_BYTES ((size_t)8 * 1024)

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
static bool separate(struct json_level *level, unsigned first, unsigned last, struct buffer *out)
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
static void join(struct json_level *level, struct bytes text, unsigned first, unsigned last, struct buffer *out)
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

static ssize_t print_fields(struct json_level *level, struct bytes in, struct buffer *out)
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
static ssize_t print_bytes(struct json_level *level, struct bytes in, struct buffer *out)
{
    size_t len = in.len == level->left ? in.len : in.len / 3 * 3;
    struct buffer quoted = {0};
    gojson_bytes(&quoted, bytes_of(in.data, len));
    buffer_append(out, quoted.data + 1, quoted.len - 2);
    buffer_free(&quoted);
    level->left -= len;
    return (ssize_t)len;
}

static ssize_t enter_field(struct json_transcoder *t, struct bytes in, struct buffer *out)
{
    struct field field;
    if (!field_start(in, &field) || field.content_len <= LARGE_FIELD_BYTES) {
        return 0;
    }
    const ProtobufCFieldDescriptor *known = protobuf_c_message_descriptor_get_field(t->level.type, field.number);
    if (known == NULL || (known->type != PROTOBUF_C_TYPE_MESSAGE && known->type != PROTOBUF_C_TYPE_BYTES)) {
        return 0;
    }
    if (field.content_len > t->level.left - field.start_len) {
        return -1;
    }
    if (!separate(&t->level, field.number, field.number, out)) {
        buffer_printf(out, "\"%s\":%s", known->name, t->level.open_list != 0 ? "[" : "");
    }
    t->level.left -= field.start_len + field.content_len;
    buffer_append(&t->outer, &t->level, sizeof t->level);
    t->level = (struct json_level){.left = field.content_len};
    if (known->type == PROTOBUF_C_TYPE_MESSAGE) {
        t->level.type = known->descriptor;
    } else {
        put_text(out, "\"");
    }
    return (ssize_t)field.start_len;
}

static const char *closing(const struct json_level *level)
{
    return level->type == NULL ? "\"" : level->open_list != 0 ? "]}" : level->begun ? "}" : "{}";
}

static void leave_finished_fields(struct json_transcoder *t, struct buffer *out)
{
    while (t->level.left == 0 && t->outer.len > 0) {
        put_text(out, closing(&t->level));
        t->outer.len -= sizeof t->level;
        memcpy(&t->level, t->outer.data + t->outer.len, sizeof t->level);
    }
}

void json_transcode_start(struct json_transcoder *t, const ProtobufCMessageDescriptor *type, uint64_t length)
{
    *t = (struct json_transcoder){.left = length, .level = {.type = type, .left = length}};
}

bool json_transcode_feed(struct json_transcoder *t, struct bytes next, struct buffer *out)
{
    buffer_append(&t->encoded, next.data, next.len);
    t->left -= next.len;
    size_t used = 0;
    ssize_t n = 1;
    while (n > 0 && used < t->encoded.len) {
        struct bytes in = bytes_skip(buffer_bytes(&t->encoded), used);
        in.len = in.len < t->level.left ? in.len : (size_t)t->level.left;
        if (t->level.type == NULL) {
            n = print_bytes(&t->level, in, out);
        } else if ((n = print_fields(&t->level, in, out)) == 0) {
            n = enter_field(t, in, out);
        }
        used += n > 0 ? (size_t)n : 0;
        leave_finished_fields(t, out);
    }
    buffer_consume(&t->encoded, used);
    if (t->left == 0) {
        put_text(out, closing(&t->level));
    }
    return n >= 0 && (t->left > 0 || t->encoded.len == 0);
}

void json_transcode_free(struct json_transcoder *t)
{
    buffer_free(&t->encoded);
    buffer_free(&t->outer);
}
