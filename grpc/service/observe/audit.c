/* Formats audit records. To keep a record cheaper than the call's response, repeated parts (the time, the client)
 * are cached as text and numbers are formatted without printf. */
#include "grpc/service/observe/audit.h"

#include "base/os/clock.h"
#include "base/text/escape.h"
#include "grpc/service/observe/audit_select.h"
#include "grpc/service/observe/trace.h"
#include "grpc/service/observe/write_attribution.h"
#include "kv/mvcc/writes.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define KEY_BYTES 512    /* limit per key; a key may be a megabyte long */
#define NAMED_BYTES 1024 /* "keys" gets no further key once it is this long */
/* Cleanups and lease expiry go on while a strict log is not writable. Their records wait in this much memory. */
#define BACKLOG_BYTES ((uint64_t)64 << 20)

/* --- numbers and texts -------------------------------------------------------------------------------------------- */

/* The buffer always has SLACK bytes free, so constants and numbers are appended without a capacity check. Code that
 * appends text of arbitrary length must call ensure_capacity, which also restores the slack. */
#define SLACK 512

static inline void ensure_capacity(struct buffer *out, size_t len)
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

/* Writes the digits in place. Copying them from a temporary right after byte-wise writes would stall the CPU. */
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

/* Returns true if any byte needs escaping. It has no branches, so the compiler vectorizes it for 16 bytes. */
static inline bool is_special(const uint8_t *text, size_t len)
{
    uint8_t special = 0;
    for (size_t i = 0; i < len; i++) {
        uint8_t c = text[i];
        special |= (uint8_t)(c < ' ') | (uint8_t)(c >= 0x7f) | (uint8_t)(c == '"') | (uint8_t)(c == '\\');
    }
    return special != 0;
}

/* Returns true if the text needs no escaping, as is the case for most keys. */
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

static void put_text(struct buffer *out, struct bytes text, size_t limit)
{
    if (text.len > limit || !is_plain(text)) {
        escape_json(out, text, limit);
        ensure_capacity(out, 0);
        return;
    }
    ensure_capacity(out, text.len);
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
        put_text(out, text, ESCAPE_NAME);
    }
}

/* --- clients ------------------------------------------------------------------------------------------------------ */

struct audit_client {
    uint64_t mark; /* call_same_client */
    size_t key_len, fields_len;
    const char *fields; /* ,"user":"ann","from":"10.0.0.4:53122","agent":"grpc-go/1.82.0" */
    char key[];         /* the key from author_key, followed by the text of `fields` */
};

static void put_client(struct buffer *out, const char *user, struct bytes name, const char *address, struct bytes agent)
{
    ensure_capacity(out, 0);
    put_field(out, "user", bytes_str(user == NULL ? "" : user));
    put_field(out, "certificate", name);
    put_field(out, "from", bytes_str(address));
    put_field(out, "agent", agent);
}

static struct audit_client *client_new(const struct call *call, struct bytes key)
{
    struct buffer fields = {0};
    put_client(&fields, call->user, call->common_name, call->peer, call_agent(call));
    struct audit_client *client = mem_alloc(sizeof *client + key.len + fields.len);
    memcpy(client->key, key.data, key.len);
    client->mark = 0;
    client->key_len = key.len;
    client->fields = memcpy(client->key + key.len, fields.len == 0 ? (uint8_t *)"" : fields.data, fields.len);
    client->fields_len = fields.len;
    buffer_free(&fields);
    return client;
}

/* Returns the client's formatted fields, which are usually cached. */
static const struct audit_client *client_of(struct audit *audit, const struct call *call)
{
    struct audit_client **slot = &audit->clients[call_client_slot(call, AUDIT_CLIENTS)];
    if (*slot != NULL && call_same_client(call, &(*slot)->mark)) {
        return *slot;
    }
    author_key(call, &audit->key);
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
        ensure_capacity(&audit->start, 0);
        put_constant(&audit->start, "{\"member\":");
        put_text(&audit->start, bytes_str(audit->member), ESCAPE_NAME);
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
    ensure_capacity(&audit->lines, audit->start.len);
    for (size_t ahead = SLACK - 192; ahead < SLACK; ahead += 64) { /* the writer thread last used this memory */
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
        audit->method = bytes_str(audit_method(call));
    }
    put_constant(&audit->lines, ",\"method\":\"");
    put(&audit->lines, audit->method.data, audit->method.len);
    put_constant(&audit->lines, "\"");
}

/* Appends the keys that the request names. Returns how many it printed. */
static size_t put_keys(struct buffer *out, const struct audit_named *named)
{
    size_t shown = 0, begin = out->len;
    for (; shown < named->count && shown < AUDIT_KEYS_NAMED && out->len - begin < NAMED_BYTES; shown++) {
        shown == 0 ? put_constant(out, ",\"keys\":[") : put_constant(out, ",");
        put_text(out, named->keys[shown].key, KEY_BYTES);
    }
    if (named->count > 0) {
        put_constant(out, "]");
    }
    if (named->count == 1 && named->keys[0].end.len > 0) {
        put_constant(out, ",\"range_end\":");
        put_text(out, named->keys[0].end, KEY_BYTES);
    }
    if (named->count > shown) {
        put_constant(out, ",\"key_count\":");
        put_number(out, named->count);
    }
    if (named->operations > 0) {
        put_constant(out, ",\"operations\":");
        put_number(out, named->operations);
    }
    return shown;
}

/* Appends the name and ID fields of a user, role or member request. Password fields are never selected. */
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
        ensure_capacity(out, 0);
    }
}

/* Appends the trace ID, which is the second part of the traceparent header. */
static void put_trace(struct buffer *out, const struct call *call)
{
    struct bytes header = call_metadata(call, "traceparent");
    struct trace_parent parent;
    if (header.len > 0 && trace_parent_read(header, &parent)) {
        put_field(out, "trace", bytes_of(header.data + 3, 2 * sizeof parent.trace_id));
    }
}

/* Appends the call's duration and, from 1 ms on, its slowest stage. */
static void put_times(struct buffer *out, const struct call *call, uint64_t answered_ns)
{
    static const char *const stages[CALL_STAGES] = {
        [CALL_READ] = "read",    [CALL_STARTED] = "wait",   [CALL_LOGGED] = "log",
        [CALL_AGREED] = "agree", [CALL_ANSWERED] = "apply", [CALL_FLUSHED] = "answer",
    };
    uint64_t from = call->stage_ns[CALL_RECEIVED], before = from, longest = 0;
    int slowest = 0;
    for (int i = CALL_RECEIVED + 1; i < CALL_STAGES; i++) {
        uint64_t at = i == CALL_ANSWERED ? answered_ns : call->stage_ns[i];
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

static void put_result(struct buffer *out, int64_t revision, enum grpc_code code)
{
    if (revision != 0) {
        put_constant(out, ",\"revision\":");
        put_number(out, (uint64_t)revision);
    }
    if (code != GRPC_OK) {
        put_field(out, "code", bytes_str(grpc_code_name(code)));
    }
}

static void put_caller(struct audit *audit, const struct call *call)
{
    const struct audit_client *client = client_of(audit, call);
    ensure_capacity(&audit->lines, client->fields_len);
    put(&audit->lines, client->fields, client->fields_len);
}

static void put_call_details(struct buffer *out, const struct call *call, uint64_t answered_ns)
{
    put_trace(out, call);
    put_constant(out, ",\"bytes\":");
    put_number(out, call->request_bytes);
    put_times(out, call, answered_ns);
}

void audit_call(struct audit *audit, const struct call *call, enum grpc_code code, int64_t wall_ms)
{
    struct audit_named named;
    if (!audit_selects_call(audit->level, call, call->request, &named)) {
        return;
    }
    if (audit->broken != NULL && !call->audited) {
        audit->unmade++;
        return;
    }
    begin_line(audit, wall_ms);
    put_method(audit, call);
    if (named.keyed) {
        put_keys(&audit->lines, &named);
    } else {
        put_subject(&audit->lines, call->request);
    }
    put_result(&audit->lines, 0, code);
    put_caller(audit, call);
    put_call_details(&audit->lines, call, call->stage_ns[CALL_ANSWERED]);
    end_line(audit);
}

/* --- the keys that a write changed -------------------------------------------------------------------------------- */

struct changed {
    struct audit *audit;
    const struct audit_write *write;
    int64_t wall_ms;
    const struct audit_named *named;
    size_t count;
    bool as_named; /* the changed keys so far match those listed in "keys" */
};

static void put_author(struct audit *audit, const struct audit_write *write)
{
    if (write->call != NULL) {
        put_caller(audit, write->call);
    } else {
        const struct author *author = write->author;
        put_client(&audit->lines, author->user, bytes_str(author->name), author->address, bytes_str(author->agent));
    }
}

static void compare_changed(void *arg, struct bytes key)
{
    struct changed *changed = arg;
    const struct audit_named *named = changed->named;
    size_t i = changed->count++;
    changed->as_named =
        changed->as_named && i < named->count && named->keys[i].end.len == 0 && bytes_equal(named->keys[i].key, key);
}

static void put_changed_key(void *arg, struct bytes key)
{
    struct changed *changed = arg;
    struct audit *audit = changed->audit;
    struct buffer *out = &audit->lines;
    if (changed->count > 0 && out->len - audit->begin + KEY_BYTES + sizeof ",\"\"]}\n" > AUDIT_LINE_BYTES) {
        put_constant(out, "]");
        end_line(audit);
        begin_line(audit, changed->wall_ms);
        put_constant(out, ",\"continues\":");
        put_number(out, (uint64_t)changed->write->revision);
        put_author(audit, changed->write);
        changed->count = 0;
    }
    changed->count++ == 0 ? put_constant(out, ",\"changed\":[") : put_constant(out, ",");
    put_text(out, key, KEY_BYTES);
}

/* Appends "changed", unless the write changed exactly the keys that it names, as most do. */
static void put_changed(struct changed *changed)
{
    writes_of_last_revision(changed->write->kv, compare_changed, changed);
    if (changed->count > 0 && !(changed->as_named && changed->count == changed->named->count)) {
        changed->count = 0;
        writes_of_last_revision(changed->write->kv, put_changed_key, changed);
        put_constant(&changed->audit->lines, "]");
    }
}

void audit_write(struct audit *audit, const struct audit_write *write, int64_t wall_ms)
{
    struct audit_named named;
    struct call *call = write->call;
    if (!audit_selects_write(audit->level, write->request, &named)) {
        return;
    }
    if (call == NULL && audit->broken != NULL && audit->end - audit->safe > BACKLOG_BYTES) {
        audit->unmade++;
        return;
    }
    uint64_t begin = audit->end;
    struct buffer *out = &audit->lines;
    begin_line(audit, wall_ms);
    call != NULL ? put_method(audit, call) : put_field(out, "method", bytes_str(write->method));
    if (call == NULL || call->route->request != &etcdserverpb__txn_request__descriptor) {
        named.operations = 0; /* a lock's internal txn is not the client's request */
    }
    bool all_shown = put_keys(out, &named) == named.count;
    if (write->request->lease_revoke != NULL) {
        put_subject(out, &write->request->lease_revoke->base);
    }
    put_result(out, write->revision, write->code);
    put_author(audit, write);
    if (call != NULL) {
        call->audited = true;
        put_call_details(out, call, clock_monotonic_ns());
    }
    put_changed(&(struct changed){audit, write, wall_ms, &named, .as_named = all_shown});
    end_line(audit);
    if (audit->end - begin > audit->longest_record) {
        audit->longest_record = audit->end - begin;
    }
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
