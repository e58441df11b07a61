/* Builds the operation span for each type of request. */
#include "grpc/service/observe/trace_inside.h"

#include "base/check.h"
#include "base/pb/pb.h"
#include "base/pb/pb_bytes.h"
#include "kv/kv.h"

#define ATTRIBUTES 12 /* maximum number per span */
#define KEY_BYTES 256 /* longer keys are truncated */

/* --- attributes --------------------------------------------------------------------------------------------------- */

static Otlp__Value *add(Otlp__Span *span, struct arena *arena, const char *key)
{
    if (span->attributes == NULL) {
        span->attributes = arena_alloc(arena, ATTRIBUTES * sizeof *span->attributes);
    }
    CHECK(span->n_attributes < ATTRIBUTES);
    Otlp__Attribute *attribute = arena_alloc(arena, sizeof *attribute);
    otlp__attribute__init(attribute);
    attribute->key = (char *)(uintptr_t)key;
    attribute->value = arena_alloc(arena, sizeof *attribute->value);
    otlp__value__init(attribute->value);
    span->attributes[span->n_attributes++] = attribute;
    return attribute->value;
}

/* Keys need not be UTF-8, but one invalid string makes the collector reject the batch. Bad bytes become '?'. */
void trace_attribute_text(Otlp__Span *span, struct arena *arena, const char *key, struct bytes text)
{
    Otlp__Value *value = add(span, arena, key);
    char *copy = arena_alloc(arena, KEY_BYTES + 1);
    size_t len = text.len < KEY_BYTES ? text.len : KEY_BYTES;
    for (size_t i = 0; i < len; i++) {
        copy[i] = text.data[i] >= ' ' && text.data[i] < 0x7f ? (char)text.data[i] : '?';
    }
    if (text.len > 0 && text.len <= KEY_BYTES && utf8_valid(text) && memchr(text.data, 0, text.len) == NULL) {
        memcpy(copy, text.data, text.len);
    }
    copy[len] = '\0';
    value->value_case = OTLP__VALUE__VALUE_TEXT;
    value->text = copy;
}

void trace_attribute_number(Otlp__Span *span, struct arena *arena, const char *key, int64_t number)
{
    Otlp__Value *value = add(span, arena, key);
    value->value_case = OTLP__VALUE__VALUE_NUMBER;
    value->number = number;
}

void trace_attribute_yes(Otlp__Span *span, struct arena *arena, const char *key, bool yes)
{
    Otlp__Value *value = add(span, arena, key);
    value->value_case = OTLP__VALUE__VALUE_YES;
    value->yes = yes;
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static void describe_range(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    const Etcdserverpb__RangeRequest *range = (const Etcdserverpb__RangeRequest *)message;
    trace_attribute_text(span, arena, "range_begin", pb_bytes(range->key));
    trace_attribute_text(span, arena, "range_end", pb_bytes(range->range_end));
    trace_attribute_number(span, arena, "rev", range->revision);
    trace_attribute_number(span, arena, "limit", range->limit);
    trace_attribute_yes(span, arena, "count_only", range->count_only);
    trace_attribute_yes(span, arena, "keys_only", range->keys_only);
}

static void describe_put(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    trace_attribute_text(span, arena, "key", pb_bytes(((const Etcdserverpb__PutRequest *)message)->key));
}

static void describe_delete(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    const Etcdserverpb__DeleteRangeRequest *request = (const Etcdserverpb__DeleteRangeRequest *)message;
    trace_attribute_text(span, arena, "range_begin", pb_bytes(request->key));
    trace_attribute_text(span, arena, "range_end", pb_bytes(request->range_end));
}

/* Returns the key, type and lease of the txn's first success operation, which usually shows the txn's purpose. */
static struct bytes first_operation(const Etcdserverpb__TxnRequest *txn, const char **type, int64_t *lease)
{
    const Etcdserverpb__RequestOp *op = txn->n_success == 0 ? NULL : txn->success[0];
    *type = "";
    *lease = -1;
    switch (op == NULL ? ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET : op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        *type = "range";
        return pb_bytes(op->request_range->key);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        *type = "put";
        *lease = op->request_put->lease;
        return pb_bytes(op->request_put->key);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        *type = "delete_range";
        return pb_bytes(op->request_delete_range->key);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        *type = "txn";
        return bytes_str("");
    default:
        return bytes_str("");
    }
}

static void describe_txn(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    const Etcdserverpb__TxnRequest *txn = (const Etcdserverpb__TxnRequest *)message;
    const char *type;
    int64_t lease;
    struct bytes key = first_operation(txn, &type, &lease);
    trace_attribute_text(span, arena, "compare_first_key",
                         txn->n_compare == 0 ? bytes_str("") : pb_bytes(txn->compare[0]->key));
    trace_attribute_text(span, arena, "success_first_key", key);
    trace_attribute_text(span, arena, "success_first_type", bytes_str(type));
    trace_attribute_number(span, arena, "success_first_lease", lease);
    trace_attribute_number(span, arena, "compare_len", (int64_t)txn->n_compare);
    trace_attribute_number(span, arena, "success_len", (int64_t)txn->n_success);
    trace_attribute_number(span, arena, "failure_len", (int64_t)txn->n_failure);
    trace_attribute_yes(span, arena, "read_only", kv_txn_read_only(txn));
}

static void describe_compaction(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    const Etcdserverpb__CompactionRequest *request = (const Etcdserverpb__CompactionRequest *)message;
    trace_attribute_yes(span, arena, "is_physical", request->physical);
    trace_attribute_number(span, arena, "rev", request->revision);
}

static void describe_grant(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    const Etcdserverpb__LeaseGrantRequest *request = (const Etcdserverpb__LeaseGrantRequest *)message;
    trace_attribute_number(span, arena, "id", request->id);
    trace_attribute_number(span, arena, "ttl", request->ttl);
}

static void describe_revoke(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena)
{
    trace_attribute_number(span, arena, "id", ((const Etcdserverpb__LeaseRevokeRequest *)message)->id);
}

bool trace_inside(const ProtobufCMessage *request, Otlp__Span *span, struct arena *arena)
{
    static const struct {
        const ProtobufCMessageDescriptor *request;
        const char *name;
        void (*describe)(const ProtobufCMessage *message, Otlp__Span *span, struct arena *arena);
    } kinds[] = {
        {&etcdserverpb__range_request__descriptor, "range", describe_range},
        {&etcdserverpb__put_request__descriptor, "put", describe_put},
        {&etcdserverpb__delete_range_request__descriptor, "delete_range", describe_delete},
        {&etcdserverpb__txn_request__descriptor, "txn", describe_txn},
        {&etcdserverpb__compaction_request__descriptor, "compact", describe_compaction},
        {&etcdserverpb__lease_grant_request__descriptor, "lease_grant", describe_grant},
        {&etcdserverpb__lease_revoke_request__descriptor, "lease_revoke", describe_revoke},
    };
    for (size_t i = 0; request != NULL && i < sizeof kinds / sizeof kinds[0]; i++) {
        if (request->descriptor == kinds[i].request) {
            span->name = (char *)(uintptr_t)kinds[i].name;
            kinds[i].describe(request, span, arena);
            return true;
        }
    }
    return false;
}
