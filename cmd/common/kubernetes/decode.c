/* Recognizes the format of a stored value, and decodes protobuf by the table of types. Whatever Kubernetes' encoder
 * would not write, such as a single field that appears twice, makes the value malformed. */
#include "cmd/common/kubernetes/decode.h"

#include "base/pb/wire.h"
#include "base/text/escape.h"
#include "base/text/gojson.h"
#include "cmd/common/kubernetes/frame.h"
#include "cmd/common/kubernetes/types.h"
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define PROTOBUF_MAGIC bytes_of("k8s", 4)
#define ENCRYPTED_MAGIC bytes_str("k8s:enc:")
/* RFC 3339 has the years 0 to 9999. Go's zero time is the start of the year 1. */
#define FIRST_TIME_S INT64_C(-62167219200)
#define ZERO_TIME_S INT64_C(-62135596800)
#define LAST_TIME_S INT64_C(253402300799)

struct decoder {
    struct arena *arena;
    int depth;
    const char *path[JSON_TREE_MAX_DEPTH]; /* the names of the fields that are being decoded */
    const char *malformed;                 /* the path of the first malformed field */
    const char *unknown;                   /* the first unknown field; one outside `status` takes precedence */
    bool unknown_outside_status;
};

static struct json_tree *decode_value(struct decoder *d, int type, const struct wire_field *stored);

static const char *current_path(const struct decoder *d)
{
    struct buffer text = {0};
    for (int i = 0; i < d->depth; i++) {
        buffer_printf(&text, "%s%s", text.len > 0 && *d->path[i] != '\0' ? "." : "", d->path[i]);
    }
    const char *path = text.len == 0 ? "the object" : arena_printf(d->arena, "%.*s", (int)text.len, text.data);
    buffer_free(&text);
    return path;
}

static struct json_tree *malformed(struct decoder *d)
{
    d->malformed = d->malformed != NULL ? d->malformed : current_path(d);
    return NULL;
}

static void note_unknown(struct decoder *d, uint32_t number)
{
    bool outside_status = d->depth == 0 || strcmp(d->path[0], "status") != 0;
    if (d->unknown == NULL || (outside_status && !d->unknown_outside_status)) {
        d->unknown = arena_printf(d->arena, "number %" PRIu32 " in %s", number, current_path(d));
        d->unknown_outside_status = outside_status;
    }
}

/* Reads a message whose fields are numbered from 1. `types` has a letter for each: v for a varint, b for bytes.
 * A field that is not stored is left zero. */
static bool read_flat(struct decoder *d, struct bytes in, const char *types, struct wire_field *out)
{
    const size_t count = strlen(types);
    struct wire_field field;
    int got;
    memset(out, 0, count * sizeof *out);
    while ((got = wire_next(&in, &field)) > 0) {
        uint32_t i = (field.tag >> 3) - 1;
        if (i >= count) {
            note_unknown(d, i + 1);
        } else if (out[i].tag == 0 && (field.tag & 7) == (types[i] == 'v' ? WIRE_VARINT : WIRE_BYTES)) {
            out[i] = field;
        } else {
            return false;
        }
    }
    return got == 0;
}

/* --- types with their own JSON ------------------------------------------------------------------------------------ */

static struct json_tree *literal(struct decoder *d, const char *text)
{
    return json_tree_new(d->arena, JSON_TREE_LITERAL, bytes_str(text));
}

static struct json_tree *integer(struct decoder *d, int64_t value)
{
    return literal(d, arena_printf(d->arena, "%" PRId64, value));
}

static struct json_tree *decode_bytes(struct decoder *d, struct bytes in)
{
    struct buffer quoted = {0};
    gojson_bytes(&quoted, in);
    struct json_tree *tree =
        json_tree_new(d->arena, JSON_TREE_STRING, arena_copy(d->arena, bytes_of(quoted.data + 1, quoted.len - 2)));
    buffer_free(&quoted);
    return tree;
}

static struct json_tree *decode_time(struct decoder *d, struct bytes in, bool micro)
{
    struct wire_field parts[2];
    struct tm tm;
    if (!read_flat(d, in, "vv", parts)) {
        return NULL;
    }
    const time_t seconds = (time_t)parts[0].number;
    const uint64_t microseconds = micro ? parts[1].number / 1000 : 0;
    if (in.len == 0 || (seconds == ZERO_TIME_S && microseconds == 0)) {
        return literal(d, "null");
    }
    if (seconds < FIRST_TIME_S || seconds > LAST_TIME_S || microseconds > 999999 || gmtime_r(&seconds, &tm) == NULL) {
        return NULL;
    }
    const char *fraction = micro ? arena_printf(d->arena, ".%06" PRIu64, microseconds) : "";
    return json_tree_new(
        d->arena, JSON_TREE_STRING,
        bytes_str(arena_printf(d->arena, "%04d-%02d-%02dT%02d:%02d:%02d%sZ", tm.tm_year + 1900, tm.tm_mon + 1,
                               tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, fraction)));
}

static struct json_tree *decode_quantity(struct decoder *d, struct bytes in)
{
    struct wire_field text;
    return read_flat(d, in, "b", &text)
               ? json_tree_new(d->arena, JSON_TREE_STRING, text.tag != 0 ? text.bytes : bytes_str("0"))
               : NULL;
}

static struct json_tree *decode_int_or_string(struct decoder *d, struct bytes in)
{
    struct wire_field parts[3]; /* which of the two, the integer, the string */
    if (!read_flat(d, in, "vvb", parts) || parts[0].number > 1) {
        return NULL;
    }
    return parts[0].number == 0 ? integer(d, (int32_t)parts[1].number)
                                : json_tree_new(d->arena, JSON_TREE_STRING, parts[2].bytes);
}

static struct json_tree *decode_json(struct decoder *d, struct bytes in)
{
    struct wire_field raw;
    if (!read_flat(d, in, "b", &raw)) {
        return NULL;
    }
    return raw.bytes.len == 0 ? literal(d, "null")
                              : json_tree_parse(d->arena, raw.bytes, JSON_TREE_MAX_DEPTH - 2 * d->depth);
}

static struct json_tree *decode_strings(struct decoder *d, struct bytes in)
{
    struct json_tree *list = json_tree_new(d->arena, JSON_TREE_ARRAY, (struct bytes){0});
    struct wire_field item;
    int got;
    while ((got = wire_next(&in, &item)) > 0 && item.tag == WIRE_TAG(1, WIRE_BYTES)) {
        json_tree_append(list, (struct bytes){0}, json_tree_new(d->arena, JSON_TREE_STRING, item.bytes));
    }
    return got == 0 ? list : NULL;
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

static bool is_varint(int type)
{
    return type == KUBERNETES_BOOL || type == KUBERNETES_INT32 || type == KUBERNETES_INT64;
}

/* Adds one stored field to *slot, which is NULL until the field is first seen. */
static bool decode_field(struct decoder *d, const struct kubernetes_field *field, const struct wire_field *stored,
                         struct json_tree **slot)
{
    const bool is_map = field->shape == KUBERNETES_MAP, is_single = !is_map && field->shape != KUBERNETES_LIST;
    struct wire_field entry[2] = {{0}, *stored}; /* the key of a map's entry, and the value */
    if ((stored->tag & 7) != (!is_map && is_varint(field->type) ? WIRE_VARINT : WIRE_BYTES) ||
        (is_single && *slot != NULL) ||
        (is_map && !read_flat(d, stored->bytes, is_varint(field->type) ? "bv" : "bb", entry))) {
        return false;
    }
    struct json_tree *value = decode_value(d, field->type, &entry[1]);
    if (value == NULL || is_single) {
        *slot = value;
        return value != NULL;
    }
    *slot =
        *slot != NULL ? *slot : json_tree_new(d->arena, is_map ? JSON_TREE_OBJECT : JSON_TREE_ARRAY, (struct bytes){0});
    json_tree_append(*slot, entry[0].bytes, value);
    return true;
}

static bool is_zero(const struct json_tree *value)
{
    if (value->type == JSON_TREE_LITERAL) {
        return value->text.data[0] == '0' || value->text.data[0] == 'f' || value->text.data[0] == 'n';
    }
    return value->text.len == 0 && value->first == NULL;
}

static void move_fields(struct json_tree *to, const struct json_tree *from)
{
    for (struct json_tree *field = from->first, *next; field != NULL; field = next) {
        next = field->next;
        json_tree_append(to, field->name, field);
    }
}

static struct json_tree *assemble(struct decoder *d, const struct kubernetes_field *fields, struct json_tree **slots)
{
    struct json_tree *object = json_tree_new(d->arena, JSON_TREE_OBJECT, (struct bytes){0});
    for (size_t i = 0; fields[i].name != NULL; i++) {
        struct json_tree *value =
            slots[i] == NULL && fields[i].zero == KUBERNETES_NULLABLE ? literal(d, "null") : slots[i];
        if (value == NULL || (fields[i].zero == KUBERNETES_OMIT && is_zero(value))) {
            continue;
        }
        if (fields[i].shape == KUBERNETES_INLINE) {
            move_fields(object, value);
        } else {
            json_tree_append(object, bytes_str(fields[i].name), value);
        }
    }
    return object;
}

static struct json_tree *decode_message(struct decoder *d, int message, struct bytes in)
{
    const struct kubernetes_field *fields = kubernetes_fields(message);
    struct json_tree *slots[KUBERNETES_MAX_FIELDS] = {0};
    struct wire_field stored;
    int got;
    if (2 * (d->depth + 1) >= JSON_TREE_MAX_DEPTH) { /* a list of messages is two levels of the tree */
        return malformed(d);
    }
    while ((got = wire_next(&in, &stored)) > 0) {
        size_t i = 0;
        while (fields[i].name != NULL && fields[i].number != stored.tag >> 3) {
            i++;
        }
        if (fields[i].name == NULL) {
            note_unknown(d, stored.tag >> 3);
            continue;
        }
        d->path[d->depth++] = fields[i].name;
        if (!decode_field(d, &fields[i], &stored, &slots[i])) {
            return malformed(d);
        }
        d->depth--;
    }
    return got == 0 ? assemble(d, fields, slots) : malformed(d);
}

/* Returns NULL if the value is malformed. */
static struct json_tree *decode_value(struct decoder *d, int type, const struct wire_field *stored)
{
    switch (type) {
    case KUBERNETES_BOOL:
        return literal(d, stored->number != 0 ? "true" : "false");
    case KUBERNETES_INT32:
        return integer(d, (int32_t)stored->number);
    case KUBERNETES_INT64:
        return integer(d, (int64_t)stored->number);
    case KUBERNETES_STRING:
        return json_tree_new(d->arena, JSON_TREE_STRING, stored->bytes);
    case KUBERNETES_BYTES:
        return decode_bytes(d, stored->bytes);
    case KUBERNETES_TIME:
    case KUBERNETES_MICRO_TIME:
        return decode_time(d, stored->bytes, type == KUBERNETES_MICRO_TIME);
    case KUBERNETES_QUANTITY:
        return decode_quantity(d, stored->bytes);
    case KUBERNETES_INT_OR_STRING:
        return decode_int_or_string(d, stored->bytes);
    case KUBERNETES_JSON:
        return decode_json(d, stored->bytes);
    case KUBERNETES_STRINGS:
        return decode_strings(d, stored->bytes);
    default:
        return decode_message(d, type, stored->bytes);
    }
}

/* --- formats ------------------------------------------------------------------------------------------------------ */

static struct kubernetes_object failure(const char *error)
{
    return (struct kubernetes_object){.error = error};
}

static const char *escaped(struct arena *arena, struct bytes text)
{
    char name[ESCAPE_NAME];
    return arena_printf(arena, "%s", escape_text_into(name, sizeof name, text));
}

static struct kubernetes_object decode_envelope(struct arena *arena, struct bytes in)
{
    enum { TYPE, RAW, CONTENT_ENCODING, CONTENT_TYPE };
    struct decoder d = {.arena = arena};
    struct wire_field envelope[4], type[2];
    if (!read_flat(&d, in, "bbbb", envelope) || !read_flat(&d, envelope[TYPE].bytes, "bb", type) ||
        envelope[RAW].tag == 0 || type[1].bytes.len == 0) {
        return failure("has a malformed protobuf envelope");
    }
    const struct bytes api_version = type[0].bytes, kind = type[1].bytes, content_type = envelope[CONTENT_TYPE].bytes;
    if (envelope[CONTENT_ENCODING].bytes.len > 0) {
        return failure(arena_printf(arena, "is compressed (%s)", escaped(arena, envelope[CONTENT_ENCODING].bytes)));
    }
    if (content_type.len > 0 && !bytes_equal(content_type, bytes_str("application/vnd.kubernetes.protobuf"))) {
        return failure(arena_printf(arena, "has the unsupported content type %s", escaped(arena, content_type)));
    }
    int message = kubernetes_find_kind(api_version, kind);
    if (message < 0) {
        return failure(arena_printf(arena, "has the kind %s of %s, which this version of kedge does not know",
                                    escaped(arena, kind), escaped(arena, api_version)));
    }
    const struct json_tree *body = decode_message(&d, message, envelope[RAW].bytes);
    if (body == NULL) {
        return failure(arena_printf(arena, "has malformed protobuf in %s", d.malformed));
    }
    struct kubernetes_object out = {.tree = json_tree_new(arena, JSON_TREE_OBJECT, (struct bytes){0})};
    json_tree_append(out.tree, bytes_str("apiVersion"), json_tree_new(arena, JSON_TREE_STRING, api_version));
    json_tree_append(out.tree, bytes_str("kind"), json_tree_new(arena, JSON_TREE_STRING, kind));
    move_fields(out.tree, body);
    if (d.unknown != NULL) {
        out.warning = arena_printf(arena, "has a field that this version of kedge does not know (%s)", d.unknown);
        out.only_status = !d.unknown_outside_status;
    }
    return out;
}

static struct kubernetes_object decode_plaintext(struct arena *arena, struct bytes value)
{
    const char *frame_error = kubernetes_is_frame(value) ? kubernetes_frame_open(arena, value, &value) : NULL;
    if (frame_error != NULL) {
        return failure(frame_error);
    }
    if (bytes_has_prefix(value, PROTOBUF_MAGIC)) {
        return decode_envelope(arena, bytes_skip(value, PROTOBUF_MAGIC.len));
    }
    if (bytes_has_prefix(value, bytes_str("\xd9\xd9\xf7"))) {
        return failure("is stored as CBOR");
    }
    struct json_tree *tree = json_tree_parse(arena, value, JSON_TREE_MAX_DEPTH);
    if (json_tree_get_string(tree, "apiVersion").len > 0 && json_tree_get_string(tree, "kind").len > 0) {
        return (struct kubernetes_object){.tree = tree};
    }
    const char *error = "is not a Kubernetes object";
    if (bytes_has_prefix(value, bytes_str("\x1f\x8b")) || bytes_has_prefix(value, bytes_str("\x28\xb5\x2f\xfd"))) {
        error = "is compressed";
    } else if (tree == NULL && bytes_has_prefix(value, bytes_str("{"))) {
        error = "is malformed JSON, or is nested too deeply";
    }
    return (struct kubernetes_object){.error = error, .foreign = true};
}

/* Removes the text up to the next colon, and returns it escaped. */
static const char *take_label(struct arena *arena, struct bytes *rest)
{
    const uint8_t *colon = rest->len == 0 ? NULL : memchr(rest->data, ':', rest->len);
    if (colon == NULL) {
        return "(unnamed)";
    }
    const struct bytes label = bytes_of(rest->data, (size_t)(colon - rest->data));
    *rest = bytes_skip(*rest, label.len + 1);
    return escaped(arena, label);
}

static const char *why_encrypted(struct arena *arena, struct bytes value, bool has_file, bool has_name)
{
    struct bytes rest = bytes_skip(value, ENCRYPTED_MAGIC.len);
    const char *provider = take_label(arena, &rest);
    const char *version = take_label(arena, &rest);
    if ((strcmp(provider, "aescbc") != 0 && strcmp(provider, "aesgcm") != 0) || strcmp(version, "v1") != 0) {
        return arena_printf(arena,
                            "is encrypted by the API server with %s %s, which kedge cannot decrypt. "
                            "Read it through a second API server: see docs/reference/encrypted-objects.md",
                            provider, version);
    }
    const char *advice = "Pass the API server's --" KUBERNETES_KEYS_FLAG_NAME;
    if (has_name) {
        advice = "The file's key of that name is wrong, or the value is corrupt or was moved. "
                 "Pass the file from the time when the object was written";
    } else if (has_file) {
        advice = "The file has no such key. Pass the file from the time when the object was written";
    }
    return arena_printf(arena, "is encrypted by the API server with the %s key %s. %s", provider,
                        take_label(arena, &rest), advice);
}

struct kubernetes_object kubernetes_decode(struct arena *arena, const struct kubernetes_keys *keys, struct bytes path,
                                           struct bytes value)
{
    if (!bytes_has_prefix(value, ENCRYPTED_MAGIC)) {
        return decode_plaintext(arena, value);
    }
    bool has_name = false;
    for (const struct kubernetes_key *key = keys != NULL ? keys->first : NULL; key != NULL; key = key->next) {
        if (!bytes_has_prefix(value, key->prefix)) {
            continue;
        }
        has_name = true;
        struct arena attempt = {0};
        struct bytes plain;
        if (kubernetes_key_decrypt(&attempt, key, path, value, &plain)) {
            const struct kubernetes_object object = decode_plaintext(&attempt, plain);
            if (!object.foreign) { /* a wrong aescbc key gives random bytes */
                arena_join(arena, &attempt);
                return object;
            }
        }
        arena_free(&attempt);
    }
    return (struct kubernetes_object){.error = why_encrypted(arena, value, keys != NULL, has_name), .encrypted = true};
}

void kubernetes_set_revision(struct arena *arena, struct json_tree *object, int64_t revision)
{
    struct json_tree *metadata = json_tree_get(object, "metadata");
    if (metadata != NULL && metadata->type == JSON_TREE_OBJECT) {
        json_tree_remove(metadata, "resourceVersion");
        json_tree_append(metadata, bytes_str("resourceVersion"),
                         json_tree_new(arena, JSON_TREE_STRING, bytes_str(arena_printf(arena, "%" PRId64, revision))));
    }
}

void kubernetes_warn(struct bytes key, const char *text)
{
    char name[4 * ESCAPE_NAME];
    fprintf(stderr, "Warning: %s %s\n", escape_text_into(name, sizeof name, key), text);
}
