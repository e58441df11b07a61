/* Formats audit records. To keep a record cheaper than the call's response, repeated parts (the time, the client)
 * are cached as text and numbers are formatted without printf. */
#include "grpc/service/observe/audit.h"

#include "base/text/gojson.h"
#include "grpc/service/observe/trace.h"
#include "kv/kv.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define KEYS_SHOWN 8
#define KEY_BYTES 512 /* of each; a key may have a megabyte */

/* --- numbers and texts -------------------------------------------------------------------------------------------- */

/* So much room is left in the buffer whenever one of these is called: constants and numbers need not look. What has any
 * length makes room for itself, and for this. */
#define SLACK 512

static inline void make_room(struct buffer *out, size_t len)
{
    if (out->capacity - out->len < len + SLACK) {
        buffer_reserve(out, len + SLACK);
    }
}

static inline void put(struct buffer *out, const void *text, size_t len)
{
    memcpy(out->data + out->len, text, len);
    out->len += len;
}
#define put_constant(out, text) put(out, text, sizeof(text) - 1)

/* Digits are written where they stay: to read back as a whole what was just written byte by byte stalls the processor. */
static inline void put_number(struct buffer *out, uint64_t value)
{
    size_t len = 1;
    for (uint64_t next = 10; len < 20 && value >= next; next *= 10) {
        len++;
    }
    uint8_t *digits = out->data + out->len;
    out->len += len;
    for (; len > 1; value /= 100) {
        uint8_t two = (uint8_t)(value % 100);
        digits[--len] = (uint8_t)('0' + two % 10);
        digits[--len] = (uint8_t)('0' + two / 10);
    }
    if (len > 0) {
        digits[0] = (uint8_t)('0' + value);
    }
}

/* Of 16 bytes, which the compiler looks at together. */
static inline bool is_special(const uint8_t *text, size_t len)
{
    uint8_t special = 0;
    for (size_t i = 0; i < len; i++) {
        uint8_t c = text[i];
        special |= (uint8_t)(c < ' ') | (uint8_t)(c >= 0x7f) | (uint8_t)(c == '"') | (uint8_t)(c == '\\');
    }
    return special != 0;
}

/* Most keys are plain, and then they stand as they are. */
static bool is_plain(struct bytes text)
{
    if (text.len < 16) {
        return !is_special(text.data, text.len);
    }
    uint8_t special = 0;
    for (size_t i = 0; i + 16 < text.len; i += 16) {
        special |= is_special(text.data + i, 16);
    }
    return !special && !is_special(text.data + text.len - 16, 16);
}

static void put_text(struct buffer *out, struct bytes text)
{
    if (!is_plain(text)) {
        gojson_string(out, text);
        make_room(out, 0);
        return;
    }
    make_room(out, text.len);
    put_constant(out, "\"");
    put(out, text.len == 0 ? (const uint8_t *)"" : text.data, text.len);
    put_constant(out, "\"");
}

static void put_field(struct buffer *out, const char *name, struct bytes text)
{
    if (text.len > 0) {
        put_constant(out, ",\"");
        put(out, name, strlen(name));
        put_constant(out, "\":");
        put_text(out, text);
    }
}

/* --- what is audited ---------------------------------------------------------------------------------------------- */

/* Methods whose names begin so change nothing. */
static const char *const readers[] = {
    "Range",   "Watch",    "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases", "MemberList",
    "Status",  "Hash",     "Snapshot",       "AuthStatus",      "UserGet",     "UserList",
    "RoleGet", "RoleList", "Authenticate",   "Check",           "Usage",       "History",
    "Vitals",  "List",     "Leader",         "Observe",         "Verify",      "Activity",
};
static const char *const takers[] = {"Delete", "Remove", "Revoke", "Compact", "Resign", "Unlock"};

static const char *method_of(const struct call *call)
{
    const char *slash = strrchr(call->route->path, '/');
    return slash == NULL ? call->route->path : slash + 1;
}

static bool is_reader(const char *method)
{
    for (size_t i = 0; i < sizeof readers / sizeof readers[0]; i++) {
        if (strncmp(method, readers[i], strlen(readers[i])) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_taker(const char *method)
{
    for (size_t i = 0; i < sizeof takers / sizeof takers[0]; i++) {
        if (strstr(method, takers[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* The keys that a request names: as many as are shown, and how many there are. */
struct named {
    struct {
        struct bytes key, end;
    } keys[KEYS_SHOWN];
    size_t count, operations;
    bool writes, deletes, quiet; /* quiet: all that it writes begins with AUDIT_QUIET */
};

static void name(struct named *named, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    if (named->count < KEYS_SHOWN) {
        named->keys[named->count].key = bytes_of(key.data, key.len < KEY_BYTES ? key.len : KEY_BYTES);
        named->keys[named->count].end = bytes_of(end.data, end.len < KEY_BYTES ? end.len : KEY_BYTES);
    }
    named->quiet &= bytes_has_prefix(bytes_of(key.data, key.len), bytes_of(AUDIT_QUIET, sizeof AUDIT_QUIET - 1));
    named->count++;
}

static void name_put(struct named *named, const Etcdserverpb__PutRequest *put_request)
{
    named->writes = true;
    name(named, put_request->key, (ProtobufCBinaryData){0});
}

static void name_delete(struct named *named, const Etcdserverpb__DeleteRangeRequest *request)
{
    named->writes = named->deletes = true;
    name(named, request->key, request->range_end);
}

static void name_all(struct named *named, const Etcdserverpb__TxnRequest *txn, unsigned depth);

static void name_op(struct named *named, const Etcdserverpb__RequestOp *op, unsigned depth)
{
    named->operations++;
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        name_put(named, op->request_put);
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
        name_delete(named, op->request_delete_range);
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN && depth < 4) {
        name_all(named, op->request_txn, depth + 1);
    }
}

/* Of both branches: which one it was, the number of operations and the revision tell. */
static void name_all(struct named *named, const Etcdserverpb__TxnRequest *txn, unsigned depth)
{
    for (size_t i = 0; i < txn->n_success; i++) {
        name_op(named, txn->success[i], depth);
    }
    for (size_t i = 0; i < txn->n_failure; i++) {
        name_op(named, txn->failure[i], depth);
    }
}

/* False: it is none of the requests that name keys. */
static bool name_keys(struct named *named, const ProtobufCMessage *request)
{
    named->count = named->operations = 0; /* the keys are not cleared: that is most of it */
    named->writes = named->deletes = false;
    named->quiet = true;
    if (request == NULL) {
        return false;
    }
    if (request->descriptor == &etcdserverpb__txn_request__descriptor) {
        name_all(named, (const Etcdserverpb__TxnRequest *)request, 0);
    } else if (request->descriptor == &etcdserverpb__put_request__descriptor) {
        name_put(named, (const Etcdserverpb__PutRequest *)request);
    } else if (request->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        name_delete(named, (const Etcdserverpb__DeleteRangeRequest *)request);
    } else if (request->descriptor == &etcdserverpb__range_request__descriptor) {
        name(named, ((const Etcdserverpb__RangeRequest *)request)->key,
             ((const Etcdserverpb__RangeRequest *)request)->range_end);
    } else {
        return false;
    }
    return true;
}

static bool is_wanted(const struct audit *audit, const struct call *call, const struct named *named, bool keyed)
{
    if (audit->level == AUDIT_ALL) {
        return true;
    }
    if (keyed) {
        return audit->level == AUDIT_DELETES ? named->deletes : named->writes && !named->quiet;
    }
    return audit->level == AUDIT_DELETES ? is_taker(method_of(call)) : !is_reader(method_of(call));
}

bool audit_changes(const struct audit *audit, const struct call *call, const ProtobufCMessage *request)
{
    struct named named;
    bool keyed = name_keys(&named, request);
    return is_wanted(audit, call, &named, keyed) && (keyed ? named.writes : !is_reader(method_of(call)));
}

/* --- who ---------------------------------------------------------------------------------------------------------- */

struct audit_client {
    uint64_t mark; /* call_same_client */
    size_t key_len, fields_len;
    const char *fields; /* ,"user":"ann","from":"10.0.0.4:53122","agent":"grpc-go/1.82.0" */
    char key[];         /* call_client_key's, and the fields behind it */
};

static struct audit_client *client_new(const struct call *call, struct bytes key)
{
    struct buffer fields = {0};
    make_room(&fields, 0);
    put_field(&fields, "user", bytes_str(call->user == NULL ? "" : call->user));
    put_field(&fields, "certificate", call->common_name);
    put_field(&fields, "from", bytes_str(call->peer));
    put_field(&fields, "agent", call_agent(call));
    struct audit_client *client = mem_alloc(sizeof *client + key.len + fields.len);
    memcpy(client->key, key.data, key.len);
    client->mark = 0;
    client->key_len = key.len;
    client->fields = memcpy(client->key + key.len, fields.len == 0 ? (uint8_t *)"" : fields.data, fields.len);
    client->fields_len = fields.len;
    buffer_free(&fields);
    return client;
}

/* Most calls find their client's text there. */
static const struct audit_client *client_of(struct audit *audit, const struct call *call)
{
    struct audit_client **slot = &audit->clients[call_client_slot(call, AUDIT_CLIENTS)];
    if (*slot != NULL && call_same_client(call, &(*slot)->mark)) {
        return *slot;
    }
    call_client_key(call, &audit->key);
    struct bytes key = buffer_bytes(&audit->key);
    if (*slot == NULL || !bytes_equal(bytes_of((*slot)->key, (*slot)->key_len), key)) {
        free(*slot);
        *slot = client_new(call, key);
    }
    return *slot;
}

/* --- a line ------------------------------------------------------------------------------------------------------- */

static void begin_millisecond(struct audit *audit, int64_t wall_ms)
{
    unsigned ms = (unsigned)(wall_ms % 1000);
    const char rest[] = {(char)('0' + ms / 100), (char)('0' + ms / 10 % 10), (char)('0' + ms % 10), 'Z', '"'};
    if (audit->start.len == 0 || audit->start_ms / 1000 != wall_ms / 1000) {
        time_t second = (time_t)(wall_ms / 1000);
        struct tm utc;
        char text[32];
        audit->start.len = 0;
        make_room(&audit->start, 0);
        put_constant(&audit->start, "{\"member\":");
        put_text(&audit->start, bytes_str(audit->member));
        gmtime_r(&second, &utc);
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &utc);
        buffer_printf(&audit->start, ",\"time\":\"%s.000Z\"", text);
    }
    memcpy(audit->start.data + audit->start.len - sizeof rest, rest, sizeof rest);
    audit->start_ms = wall_ms;
}

static inline void begin_line(struct audit *audit, int64_t wall_ms)
{
    if (audit->start.len == 0 || audit->start_ms != wall_ms) {
        begin_millisecond(audit, wall_ms);
    }
    audit->begin = audit->lines.len;
    make_room(&audit->lines, audit->start.len);
    for (size_t ahead = SLACK - 192; ahead < SLACK;
         ahead += 64) { /* the thread that writes lines had this memory last */
        __builtin_prefetch(audit->lines.data + audit->begin + ahead, 1);
    }
    put(&audit->lines, audit->start.data, audit->start.len);
}

static inline void end_line(struct audit *audit)
{
    put_constant(&audit->lines, "}\n");
    audit->count++;
    audit->end += audit->lines.len - audit->begin;
    bool many = audit->begin < AUDIT_MANY_BYTES && audit->lines.len >= AUDIT_MANY_BYTES;
    if ((audit->begin == 0 || many) && audit->begun != NULL) {
        audit->begun(audit);
    }
}

static void put_method(struct audit *audit, const struct call *call)
{
    if (audit->path != call->route->path) {
        audit->path = call->route->path;
        audit->method = bytes_str(method_of(call));
    }
    put_constant(&audit->lines, ",\"method\":\"");
    put(&audit->lines, audit->method.data, audit->method.len);
    put_constant(&audit->lines, "\"");
}

static void put_keys(struct buffer *out, const struct named *named)
{
    for (size_t i = 0; i < named->count && i < KEYS_SHOWN; i++) {
        i == 0 ? put_constant(out, ",\"keys\":[") : put_constant(out, ",");
        put_text(out, named->keys[i].key);
    }
    if (named->count > 0) {
        put_constant(out, "]");
    }
    if (named->count == 1 && named->keys[0].end.len > 0) {
        put_field(out, "range_end", named->keys[0].end);
    }
    if (named->count > KEYS_SHOWN) {
        put_constant(out, ",\"key_count\":");
        put_number(out, named->count);
    }
    if (named->operations > 0) {
        put_constant(out, ",\"operations\":");
        put_number(out, named->operations);
    }
}

/* Users, roles and members have names and ids. Their passwords are fields of other names. */
static void put_subject(struct buffer *out, const ProtobufCMessage *request)
{
    static const char *const names[] = {"name", "user", "role"};
    for (size_t i = 0; i < sizeof names / sizeof names[0] && request != NULL; i++) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field_by_name(request->descriptor, names[i]);
        if (field != NULL && field->type == PROTOBUF_C_TYPE_STRING) {
            put_field(out, names[i], bytes_str(*(const char *const *)((const uint8_t *)request + field->offset)));
        }
    }
    const ProtobufCFieldDescriptor *id =
        request == NULL ? NULL : protobuf_c_message_descriptor_get_field_by_name(request->descriptor, "ID");
    if (id != NULL && (id->type == PROTOBUF_C_TYPE_UINT64 || id->type == PROTOBUF_C_TYPE_INT64)) {
        buffer_printf(out, ",\"id\":\"%" PRIx64 "\"", *(const uint64_t *)((const uint8_t *)request + id->offset));
        make_room(out, 0);
    }
}

/* Its second part, in hexadecimal digits. */
static void put_trace(struct buffer *out, const struct call *call)
{
    struct bytes header = call_metadata(call, "traceparent");
    struct trace_parent parent;
    if (header.len > 0 && trace_parent_read(header, &parent)) {
        put_field(out, "trace", bytes_of(header.data + 3, 2 * sizeof parent.trace_id));
    }
}

/* Where most of the time went. */
static void put_times(struct buffer *out, const struct call *call)
{
    static const char *const stages[CALL_STAGES] = {
        [CALL_READ] = "read",    [CALL_STARTED] = "wait",   [CALL_LOGGED] = "log",
        [CALL_AGREED] = "agree", [CALL_ANSWERED] = "apply", [CALL_FLUSHED] = "answer",
    };
    uint64_t from = call->stage_ns[CALL_RECEIVED], before = from, longest = 0;
    int slowest = 0;
    for (int i = CALL_RECEIVED + 1; i < CALL_STAGES; i++) {
        uint64_t at = call->stage_ns[i];
        if (at > before) {
            slowest = at - before > longest ? i : slowest;
            longest = at - before > longest ? at - before : longest;
            before = at;
        }
    }
    uint64_t us = (before - from) / 1000;
    put_constant(out, ",\"us\":");
    put_number(out, us);
    if (us >= 1000 && slowest != 0) {
        put_constant(out, ",\"slowest\":\"");
        put(out, stages[slowest], strlen(stages[slowest]));
        put_constant(out, "\"");
    }
}

void audit_call(struct audit *audit, const struct call *call, enum grpc_code code, int64_t wall_ms)
{
    struct named named;
    if (audit->level == AUDIT_NONE) {
        return;
    }
    bool keyed = name_keys(&named, call->request);
    if (!is_wanted(audit, call, &named, keyed)) {
        return;
    }
    if (audit->broken != NULL && !call->audited) {
        audit->unmade++;
        return;
    }
    begin_line(audit, wall_ms);
    struct buffer *out = &audit->lines;
    const struct audit_client *client = client_of(audit, call);
    put_method(audit, call);
    keyed ? put_keys(out, &named) : put_subject(out, call->request);
    if (call->revision != 0) {
        put_constant(out, ",\"revision\":");
        put_number(out, (uint64_t)call->revision);
    }
    if (code != GRPC_OK) {
        put_field(out, "code", bytes_str(grpc_code_name(code)));
    }
    make_room(out, client->fields_len);
    put(out, client->fields, client->fields_len);
    put_trace(out, call);
    put_constant(out, ",\"bytes\":");
    put_number(out, call->request_bytes);
    put_times(out, call);
    end_line(audit);
}

void audit_event(struct audit *audit, int64_t wall_ms, const char *what, const char *detail)
{
    if (audit->broken != NULL) {
        audit->unmade++;
    } else if (audit->level != AUDIT_NONE) {
        begin_line(audit, wall_ms);
        put_field(&audit->lines, "event", bytes_str(what));
        put_field(&audit->lines, "detail", bytes_str(detail));
        end_line(audit);
    }
}

void audit_free(struct audit *audit)
{
    for (size_t i = 0; i < AUDIT_CLIENTS; i++) {
        free(audit->clients[i]);
    }
    buffer_free(&audit->lines);
    buffer_free(&audit->start);
    buffer_free(&audit->key);
}
