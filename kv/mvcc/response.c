/* Encodes a response with deferred reads. Its tree of messages is flattened into parts, in the order of the encoding.
 * A part is encoded as: the tags and lengths that enclose it, its head, the records of its read, and its tail. */
#include "kv/mvcc/response.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "base/pb/pb.h"
#include "kv/mvcc/range.h"

#include <stdlib.h>

#define RESPONSES_TAG 0x1a /* TxnResponse.responses */
#define PART_COST 4        /* in units of the budget */
#define READ_BUDGET (KV_BUDGET / 4)

/* The whole response, or that of one operation. */
struct part {
    const ProtobufCMessage *message;
    struct deferred_read *read; /* NULL if the message is complete or is a TxnResponse */
    uint64_t size;              /* of the message's encoding */
    size_t parent;              /* index of the txn that contains it */
    size_t entered;             /* for a txn: the number of its operations that have a part so far */
    uint8_t tag;                /* protobuf tag of its field in ResponseOp; 0 for the whole response */
};

struct kv_response {
    struct kv *kv;
    struct kv_pin pin;
    struct part *parts;
    size_t count, capacity;
    size_t at;                       /* the part that is being measured, later the next one to be encoded */
    struct deferred_read *next_read; /* the first read that is not assigned to a part yet */
    bool measured;
    struct kv_range range; /* of the read in progress */
    struct kv_range first; /* of the first read with records, which stays resolved until it is sent */
    struct buffer encoded; /* bytes to send before the range's records */
    size_t encoded_sent;
};

/* --- parts -------------------------------------------------------------------------------------------------------- */

static void enter_part(struct kv_response *r, const ProtobufCMessage *message, uint8_t tag)
{
    ARRAY_MAKE_ROOM(r->parts, r->count, r->capacity, 8);
    struct part *part = &r->parts[r->count];
    *part = (struct part){.message = message, .parent = r->at, .tag = tag};
    if (r->next_read != NULL && r->next_read->response == message) {
        part->read = r->next_read;
        r->next_read = r->next_read->next;
    }
    r->at = r->count++;
}

/* NULL if the part is not a txn's response. */
static const Etcdserverpb__TxnResponse *txn_of(const struct part *part)
{
    bool is_txn = part->message->descriptor == &etcdserverpb__txn_response__descriptor;
    return is_txn ? (const Etcdserverpb__TxnResponse *)part->message : NULL;
}

/* All members of the oneof share one pointer, and response_case is the protobuf field number. */
static void enter_operation(struct kv_response *r, const Etcdserverpb__ResponseOp *op)
{
    CHECK(op->response_range != NULL, "an operation has no response");
    enter_part(r, (const ProtobufCMessage *)op->response_range, (uint8_t)(op->response_case << 3 | 2));
}

/* The fields before the records, or before a txn's operations. */
static void put_head(struct buffer *out, const struct part *part)
{
    if (txn_of(part) == NULL) {
        pb_append(out, part->message);
        return;
    }
    Etcdserverpb__TxnResponse head = *txn_of(part);
    head.n_responses = 0;
    pb_append(out, &head.base);
}

/* The fields after the records, which only a range has. */
static void put_tail(struct buffer *out, const struct part *part)
{
    if (part->read != NULL && part->message->descriptor == &etcdserverpb__range_response__descriptor) {
        Etcdserverpb__RangeResponse tail = ETCDSERVERPB__RANGE_RESPONSE__INIT;
        tail.more = part->read->more;
        tail.count = part->read->count;
        pb_append(out, &tail.base);
    }
}

static uint64_t field_size(uint64_t content_size)
{
    return 1 + varint_size(content_size) + content_size;
}

static void put_field_start(struct buffer *out, uint8_t tag, uint64_t content_size)
{
    uint8_t start[16] = {tag};
    buffer_append(out, start, 1 + varint_put(start + 1, content_size));
}

/* --- measuring ---------------------------------------------------------------------------------------------------- */

struct kv_response *kv_response_start(const ProtobufCMessage *message, const struct kv_deferred *deferred)
{
    struct kv_response *r = mem_zalloc(sizeof *r);
    int64_t oldest = INT64_MAX;
    for (const struct deferred_read *read = deferred->first; read != NULL; read = read->next) {
        oldest = read->revision < oldest ? read->revision : oldest;
    }
    r->kv = deferred->kv;
    r->next_read = deferred->first;
    kv_pin_take(r->kv, &r->pin, oldest);
    enter_part(r, message, 0);
    return r;
}

static int resolve_range(struct kv_response *r, size_t *budget)
{
    client_read_begin(r->kv);
    return client_read_end(r->kv, range_resolve(&r->range, budget));
}

/* A pin is a list node and cannot move. The response's own pin covers the range. */
static void move_range(struct kv_range *to, struct kv_range *from)
{
    kv_pin_drop(&from->pin);
    *to = *from;
    to->pin.node = (struct list){0};
    from->work = NULL;
}

static int measure_read(struct kv_response *r, struct part *part, size_t *budget)
{
    if (r->range.work == NULL) {
        range_start_deferred(r->kv, part->read, &r->range);
    }
    int progress = resolve_range(r, budget);
    if (progress == KV_DONE) {
        part->read->kvs_bytes = part->size = r->range.kvs_bytes;
        part->read->count = r->range.count;
        part->read->more = r->range.more;
        if (r->first.work == NULL && r->range.kvs_bytes > 0) {
            move_range(&r->first, &r->range);
        }
        kv_range_end(&r->range);
    }
    return progress;
}

/* Completes the size of the current part, whose records or operations are measured, and returns to its txn. */
static void leave_part(struct kv_response *r)
{
    struct part *part = &r->parts[r->at];
    put_head(&r->encoded, part);
    put_tail(&r->encoded, part);
    part->size += r->encoded.len;
    r->encoded.len = 0;
    r->measured = r->at == 0;
    if (!r->measured) {
        r->at = part->parent;
        r->parts[r->at].size += field_size(field_size(part->size));
    }
}

static int measure(struct kv_response *r, size_t *budget)
{
    while (!r->measured && *budget > 0) {
        struct part *part = &r->parts[r->at];
        const Etcdserverpb__TxnResponse *txn = txn_of(part);
        int progress = part->read == NULL ? KV_DONE : measure_read(r, part, budget);
        if (progress != KV_DONE) {
            return progress;
        }
        budget_spend(budget, PART_COST);
        if (txn != NULL && part->entered < txn->n_responses) {
            enter_operation(r, txn->responses[part->entered++]);
        } else {
            leave_part(r);
        }
    }
    CHECK(!r->measured || r->next_read == NULL, "a deferred read is not part of its response");
    return r->measured ? KV_DONE : KV_MORE;
}

int kv_response_resolve(struct kv_response *response, size_t budget)
{
    return response->measured ? resolve_range(response, &budget) : measure(response, &budget);
}

uint64_t kv_response_bytes(const struct kv_response *response)
{
    return response->parts[0].size;
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static void begin_part(struct kv_response *r)
{
    const struct part *part = &r->parts[r->at++];
    if (part->tag != 0) {
        put_field_start(&r->encoded, RESPONSES_TAG, field_size(part->size));
        put_field_start(&r->encoded, part->tag, part->size);
    }
    put_head(&r->encoded, part);
    if (part->read == NULL || part->read->kvs_bytes == 0) {
        put_tail(&r->encoded, part);
    } else if (r->first.work != NULL) {
        move_range(&r->range, &r->first);
    } else {
        range_start_deferred(r->kv, part->read, &r->range);
    }
}

static size_t take_encoded(struct kv_response *r, uint8_t *out, size_t cap)
{
    size_t left = r->encoded.len - r->encoded_sent, n = left < cap ? left : cap;
    memcpy(out, r->encoded.data + r->encoded_sent, n);
    r->encoded_sent += n;
    if (n == left) {
        r->encoded.len = r->encoded_sent = 0;
    }
    return n;
}

/* Copies the records of the current read. Returns KV_MORE even after the last, because the part's tail follows. */
static int take_records(struct kv_response *r, uint8_t *out, size_t cap, size_t *n, size_t *budget)
{
    const struct part *part = &r->parts[r->at - 1];
    int progress = resolve_range(r, budget);
    if (progress != KV_DONE) {
        return progress == KV_MORE ? KV_UNRESOLVED : progress;
    }
    CHECK(r->range.kvs_bytes == part->read->kvs_bytes, "a pinned range changed its size");
    progress = kv_range_read(&r->range, out, cap, n);
    if (progress != KV_DONE) {
        return progress;
    }
    kv_range_end(&r->range);
    put_tail(&r->encoded, part);
    return KV_MORE;
}

int kv_response_read(struct kv_response *response, uint8_t *out, size_t cap, size_t *n)
{
    size_t budget = READ_BUDGET;
    int progress = KV_MORE;
    for (*n = 0; progress == KV_MORE && *n < cap;) {
        size_t got = 0;
        if (response->encoded.len > 0) {
            got = take_encoded(response, out + *n, cap - *n);
        } else if (response->range.work != NULL) {
            progress = take_records(response, out + *n, cap - *n, &got, &budget);
        } else if (response->at < response->count) {
            begin_part(response);
        } else {
            progress = KV_DONE;
        }
        *n += got;
    }
    return progress;
}

struct kv_range *kv_response_range(struct kv_response *response)
{
    return &response->range;
}

void kv_response_end(struct kv_response *response)
{
    kv_range_end(&response->range);
    kv_range_end(&response->first);
    kv_pin_drop(&response->pin);
    buffer_free(&response->encoded);
    free(response->parts);
    free(response);
}
