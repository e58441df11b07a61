/* Encodes protobuf messages, at once or in slices. protobuf-c encodes the values, and this file walks the nested
 * messages. protobuf-c's own walk cannot pause, and it moves a message's bytes once for each level around it, so a
 * deeply nested request would block the event loop. This walk writes backward: the length of a nested message is known
 * when its prefix is written. */
#include "base/budget.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "base/pb/pb.h"
#include <stdlib.h>

/* --- field presence ----------------------------------------------------------------------------------------------- */

static bool is_zero(ProtobufCType type, const void *member)
{
    switch (type) {
    case PROTOBUF_C_TYPE_STRING: {
        const char *text = *(const char *const *)member;
        return text == NULL || *text == 0;
    }
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)member)->len == 0;
    case PROTOBUF_C_TYPE_MESSAGE:
        return *(const void *const *)member == NULL;
    case PROTOBUF_C_TYPE_FLOAT:
        return *(const float *)member == 0;
    case PROTOBUF_C_TYPE_DOUBLE:
        return *(const double *)member == 0;
    default:
        return pb_value_size(type) == 8 ? *(const uint64_t *)member == 0 : *(const uint32_t *)member == 0;
    }
}

static inline const void *member_of(const ProtobufCMessage *message, unsigned offset)
{
    return (const uint8_t *)message + offset;
}

/* These are protobuf-c's rules. */
bool pb_is_set(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message)
{
    const void *member = member_of(message, field->offset);
    bool pointer = field->type == PROTOBUF_C_TYPE_MESSAGE || field->type == PROTOBUF_C_TYPE_STRING;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        uint32_t chosen = *(const uint32_t *)member_of(message, field->quantifier_offset);
        return chosen == field->id && !(pointer && *(const void *const *)member == NULL);
    }
    switch (field->label) {
    case PROTOBUF_C_LABEL_NONE:
        return !is_zero(field->type, member);
    case PROTOBUF_C_LABEL_OPTIONAL:
        if (pointer) {
            const void *value = *(const void *const *)member;
            return value != NULL && value != field->default_value;
        }
        return *(const protobuf_c_boolean *)member_of(message, field->quantifier_offset) != 0;
    default:
        return true;
    }
}

/* How many nested messages the field has. */
static size_t nested_count(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message)
{
    if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
        return 0;
    }
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return *(const size_t *)member_of(message, field->quantifier_offset);
    }
    return *(const void *const *)member_of(message, field->offset) != NULL && pb_is_set(field, message);
}

static const ProtobufCMessage *nested_at(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message,
                                         size_t place)
{
    const void *pointer = *(const void *const *)member_of(message, field->offset);
    return field->label == PROTOBUF_C_LABEL_REPEATED ? ((const ProtobufCMessage *const *)pointer)[place] : pointer;
}

/* --- the walk ----------------------------------------------------------------------------------------------------- */

/* A message that is being written. The first `nested` messages of the field at index `field` remain to be written, and
 * so do the fields below that index. */
struct pack_frame {
    const ProtobufCMessage *message;
    unsigned field;
    size_t nested;
    size_t end; /* pb_packer.written when this message was entered */
};

/* Walks the message twice: first to compute the size, then to write into a buffer of that size. */
struct pb_packer {
    struct arena *arena;
    const ProtobufCMessage *message;
    uint8_t *out; /* NULL while counting */
    size_t size;
    size_t written; /* bytes from the end */
    struct pack_frame *frames;
    size_t depth, capacity;
    struct buffer copy; /* for pack_values */
    bool done;
};

/* Counts `len` more bytes. Returns their place, or NULL while counting. */
static uint8_t *pack_room(struct pb_packer *p, size_t len)
{
    p->written += len;
    if (p->out == NULL) {
        return NULL;
    }
    CHECK(p->written <= p->size, "%s grew beyond %zu bytes", p->message->descriptor->name, p->size);
    return p->out + p->size - p->written;
}

static void pack_varint(struct pb_packer *p, uint64_t value)
{
    uint8_t *at = pack_room(p, varint_size(value));
    if (at != NULL) {
        varint_put(at, value);
    }
}

/* Encodes the fields from index `first` up to `end`. protobuf-c gets a shallow copy of the message, whose descriptor
 * has only these. Unknown fields follow the last field. */
static void pack_values(struct pb_packer *p, const ProtobufCMessage *message, unsigned first, unsigned end)
{
    ProtobufCMessageDescriptor type = *message->descriptor;
    ProtobufCMessage *copy = memcpy(buffer_reserve(&p->copy, type.sizeof_message), message, type.sizeof_message);
    if (end < type.n_fields) {
        copy->n_unknown_fields = 0;
    }
    if (first > 0) { /* a type without fields has no array */
        type.fields += first;
    }
    type.n_fields = end - first;
    copy->descriptor = &type;
    uint8_t *at = pack_room(p, protobuf_c_message_get_packed_size(copy));
    if (at != NULL) {
        protobuf_c_message_pack(copy, at);
    }
}

static void pack_enter(struct pb_packer *p, const ProtobufCMessage *message)
{
    ARRAY_MAKE_ROOM(p->frames, p->depth, p->capacity, 16);
    p->frames[p->depth++] =
        (struct pack_frame){.message = message, .field = message->descriptor->n_fields, .end = p->written};
}

/* Writes the tag and length of a nested message, once its content is written. */
static void pack_leave(struct pb_packer *p)
{
    size_t length = p->written - p->frames[--p->depth].end;
    if (p->depth > 0) {
        const struct pack_frame *f = &p->frames[p->depth - 1];
        uint64_t id = f->message->descriptor->fields[f->field].id;
        pack_varint(p, length);
        pack_varint(p, id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    }
}

/* Enters the next nested message, or encodes the fields up to it. Returns the number of those fields. */
static size_t pack_next(struct pb_packer *p)
{
    struct pack_frame *f = &p->frames[p->depth - 1];
    const ProtobufCFieldDescriptor *fields = f->message->descriptor->fields;
    if (f->nested > 0) {
        pack_enter(p, nested_at(&fields[f->field], f->message, --f->nested));
        return 0;
    }
    unsigned first = f->field, end = f->field;
    while (first > 0 && nested_count(&fields[first - 1], f->message) == 0) {
        first--;
    }
    pack_values(p, f->message, first, end);
    if (first == 0) {
        pack_leave(p);
    } else {
        f->field = first - 1;
        f->nested = nested_count(&fields[f->field], f->message);
    }
    return end - first;
}

/* --- at once ------------------------------------------------------------------------------------------------------ */

size_t pb_size(const ProtobufCMessage *message)
{
    return protobuf_c_message_get_packed_size(message);
}

void pb_write(const ProtobufCMessage *message, uint8_t *out, size_t size)
{
    struct pb_packer p = {.message = message, .out = out, .size = size};
    pack_enter(&p, message);
    while (p.depth > 0) {
        pack_next(&p);
    }
    CHECK(p.written == size, "%s: %zu bytes became %zu", message->descriptor->name, size, p.written);
    free(p.frames);
    buffer_free(&p.copy);
}

struct bytes pb_pack(const ProtobufCMessage *message, struct arena *arena)
{
    size_t size = pb_size(message);
    uint8_t *p = arena_alloc(arena, size);
    pb_write(message, p, size);
    return bytes_of(p, size);
}

void pb_append(struct buffer *out, const ProtobufCMessage *message)
{
    size_t size = pb_size(message);
    pb_write(message, buffer_reserve(out, size), size);
    out->len += size;
}

/* --- in slices ---------------------------------------------------------------------------------------------------- */

struct pb_packer *pb_packer_new(const ProtobufCMessage *message, struct arena *arena)
{
    struct pb_packer *p = mem_zalloc(sizeof *p);
    p->arena = arena;
    p->message = message;
    pack_enter(p, message);
    return p;
}

/* Copying this many bytes costs one unit of the budget, like a field. */
#define BYTES_A_FIELD 256

bool pb_packer_step(struct pb_packer *p, size_t budget)
{
    while (!p->done && budget > 0) {
        size_t before = p->written;
        bool writing = p->out != NULL;
        size_t cost = 1 + pack_next(p);
        if (writing) {
            cost += (p->written - before) / BYTES_A_FIELD;
        }
        budget_spend(&budget, cost);
        if (p->depth > 0) {
            continue;
        }
        if (p->out == NULL) {
            p->size = p->written;
            p->written = 0;
            p->out = arena_alloc(p->arena, p->size);
            pack_enter(p, p->message);
        } else {
            CHECK(p->written == p->size, "%zu bytes became %zu", p->size, p->written);
            p->done = true;
        }
    }
    return p->done;
}

struct bytes pb_packer_bytes(const struct pb_packer *p)
{
    CHECK(p->done);
    return bytes_of(p->out, p->size);
}

void pb_packer_free(struct pb_packer *p)
{
    if (p != NULL) {
        free(p->frames);
        buffer_free(&p->copy);
        free(p);
    }
}
