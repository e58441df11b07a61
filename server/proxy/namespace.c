/* Adds and removes the --namespace prefix. Messages are walked with their protobuf descriptors, and every bytes
 * field named "key" or "name" (of a lock or an election) is treated as a key. */
#include "server/proxy/namespace.h"
#include "base/pb/pb.h"
#include "kv/rpc.pb-c.h"
#include <string.h>

static void *field_of(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    return (char *)(uintptr_t)message + field->offset;
}

static size_t count_of(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return *(const size_t *)((const char *)message + field->quantifier_offset);
    }
    return pb_is_set(field, message);
}

/* Calls `visit` for the message and every nested message. */
static void walk(ProtobufCMessage *message, void (*visit)(void *arg, ProtobufCMessage *message), void *arg)
{
    visit(arg, message);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        size_t count = field->type == PROTOBUF_C_TYPE_MESSAGE ? count_of(message, field) : 0;
        ProtobufCMessage **one = field_of(message, field);
        ProtobufCMessage **all = field->label == PROTOBUF_C_LABEL_REPEATED ? *(ProtobufCMessage ***)one : one;
        for (size_t j = 0; j < count; j++) {
            walk(all[j], visit, arg);
        }
    }
}

static ProtobufCBinaryData *binary_field(ProtobufCMessage *message, const char *name)
{
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    return field == NULL || field->type != PROTOBUF_C_TYPE_BYTES ? NULL : field_of(message, field);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

struct entry {
    struct arena *arena;
    struct bytes prefix;
};

static ProtobufCBinaryData joined(const struct entry *e, ProtobufCBinaryData key)
{
    uint8_t *data = arena_alloc(e->arena, e->prefix.len + key.len);
    memcpy(data, e->prefix.data, e->prefix.len);
    if (key.len > 0) {
        memcpy(data + e->prefix.len, key.data, key.len);
    }
    return (ProtobufCBinaryData){.data = data, .len = e->prefix.len + key.len};
}

/* The KV service rejects an empty key, and the client should see that error. Elsewhere an empty key may be valid. */
static bool needs_key(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    return type == &etcdserverpb__range_request__descriptor || type == &etcdserverpb__put_request__descriptor ||
           type == &etcdserverpb__delete_range_request__descriptor || type == &etcdserverpb__compare__descriptor;
}

static void enter(void *arg, ProtobufCMessage *message)
{
    const struct entry *e = arg;
    ProtobufCBinaryData *key = binary_field(message, "key"), *end = binary_field(message, "range_end");
    ProtobufCBinaryData *name = binary_field(message, "name");
    if (name != NULL) {
        *name = joined(e, *name);
    }
    if (key == NULL || (key->len == 0 && needs_key(message))) {
        return;
    }
    *key = joined(e, *key);
    if (end != NULL && end->len == 1 && end->data[0] == 0) {
        struct bytes all = arena_prefix_end(e->arena, e->prefix);
        *end = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)all.data, .len = all.len};
    } else if (end != NULL && end->len > 0) {
        *end = joined(e, *end);
    }
}

void namespace_add_prefix(struct arena *arena, struct bytes prefix, ProtobufCMessage *request)
{
    struct entry e = {arena, prefix};
    walk(request, enter, &e);
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static bool cut(struct bytes prefix, ProtobufCBinaryData *key)
{
    if (key->len < prefix.len || memcmp(key->data, prefix.data, prefix.len) != 0) {
        return false;
    }
    key->data += prefix.len;
    key->len -= prefix.len;
    return true;
}

static void leave(void *arg, ProtobufCMessage *message)
{
    const struct bytes *prefix = arg;
    ProtobufCBinaryData *key = binary_field(message, "key"), *name = binary_field(message, "name");
    if (key != NULL) {
        cut(*prefix, key);
    }
    if (name != NULL) {
        cut(*prefix, name);
    }
    if (message->descriptor == &etcdserverpb__lease_time_to_live_response__descriptor) {
        Etcdserverpb__LeaseTimeToLiveResponse *lease = (Etcdserverpb__LeaseTimeToLiveResponse *)message;
        size_t kept = 0;
        for (size_t i = 0; i < lease->n_keys; i++) {
            if (cut(*prefix, &lease->keys[i])) {
                lease->keys[kept++] = lease->keys[i];
            }
        }
        lease->n_keys = kept;
    }
}

void namespace_strip_prefix(struct bytes prefix, ProtobufCMessage *answer)
{
    walk(answer, leave, &prefix);
}
