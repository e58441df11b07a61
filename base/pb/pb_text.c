/* Formats a protobuf message for the log. */
#include "base/pb/pb_text.h"

#include "base/pb/pb.h"
#include <inttypes.h>

struct text {
    struct buffer *out;
    size_t end; /* no further output starts once out->len reaches this */
};

static void print_fields(struct text *text, const ProtobufCMessage *message);

static bool full(const struct text *text)
{
    return text->out->len >= text->end;
}

static void print_quoted(struct text *text, struct bytes value)
{
    static const char named[] = "\"\"\\\\\nn\rr\tt";
    buffer_printf(text->out, "\"");
    for (size_t i = 0; i < value.len && !full(text); i++) {
        uint8_t c = value.data[i];
        const char *name = c == 0 ? NULL : strchr(named, c);
        if (name != NULL && strchr("\"\\\n\r\t", c) != NULL) {
            buffer_printf(text->out, "\\%c", name[1]);
        } else {
            buffer_printf(text->out, c < ' ' || c > '~' ? "\\%03o" : "%c", c);
        }
    }
    buffer_printf(text->out, "\"");
}

static void print_enum(struct text *text, const ProtobufCEnumDescriptor *type, int value)
{
    const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value(type, value);
    if (known != NULL) {
        buffer_printf(text->out, "%s", known->name);
    } else {
        buffer_printf(text->out, "%d", value);
    }
}

static void print_number(struct text *text, const ProtobufCFieldDescriptor *field, const void *at)
{
    if (field->type == PROTOBUF_C_TYPE_BOOL) {
        buffer_printf(text->out, "%s", *(const protobuf_c_boolean *)at ? "true" : "false");
    } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
        print_enum(text, field->descriptor, *(const int *)at);
    } else if (field->type == PROTOBUF_C_TYPE_UINT64 || field->type == PROTOBUF_C_TYPE_FIXED64) {
        buffer_printf(text->out, "%" PRIu64, *(const uint64_t *)at);
    } else {
        buffer_printf(text->out, "%" PRId64,
                      pb_value_size(field->type) == 8 ? *(const int64_t *)at : (int64_t)(*(const int32_t *)at));
    }
}

static void print_value(struct text *text, const ProtobufCFieldDescriptor *field, const void *at)
{
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        print_fields(text, *(const ProtobufCMessage *const *)at);
    } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
        const ProtobufCBinaryData *data = at;
        print_quoted(text, bytes_of(data->data, data->len));
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        print_quoted(text, bytes_str(*(const char *const *)at));
    } else {
        print_number(text, field, at);
    }
}

static void print_repeated(struct text *text, const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message)
{
    const uint8_t *base = (const uint8_t *)message;
    const uint8_t *items = *(const uint8_t *const *)(base + field->offset);
    size_t count = *(const size_t *)(base + field->quantifier_offset);
    buffer_printf(text->out, "%s:<", field->name);
    for (size_t i = 0; i < count && !full(text); i++) {
        buffer_printf(text->out, i == 0 ? "" : " ");
        print_value(text, field, items + i * pb_value_size(field->type));
        text->out->len -= text->out->len > 1 && memcmp(text->out->data + text->out->len - 2, "> ", 2) == 0;
    }
    buffer_printf(text->out, "> ");
}

static void print_field(struct text *text, const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message)
{
    const void *at = (const uint8_t *)message + field->offset;
    if (field->type == PROTOBUF_C_TYPE_BYTES && strcmp(field->name, "value") == 0) {
        buffer_printf(text->out, "value_size:%zu ", ((const ProtobufCBinaryData *)at)->len);
        return;
    }
    bool message_value = field->type == PROTOBUF_C_TYPE_MESSAGE;
    buffer_printf(text->out, message_value ? "%s:<" : "%s:", field->name);
    print_value(text, field, at);
    buffer_printf(text->out, message_value ? "> " : " ");
}

static bool is_secret(const ProtobufCFieldDescriptor *field)
{
    return strcasestr(field->name, "password") != NULL || strcasestr(field->name, "token") != NULL;
}

static void print_fields(struct text *text, const ProtobufCMessage *message)
{
    for (unsigned i = 0; i < message->descriptor->n_fields && !full(text); i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            print_repeated(text, field, message);
        } else if (pb_is_set(field, message) && !is_secret(field)) {
            print_field(text, field, message);
        }
    }
}

void pb_text(const ProtobufCMessage *message, struct buffer *out, size_t max_bytes)
{
    struct text text = {.out = out, .end = out->len + max_bytes};
    print_fields(&text, message);
    if (full(&text)) {
        buffer_printf(out, "...");
    }
}
