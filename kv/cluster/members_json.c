/* Reads and writes a member's JSON. The reader accepts every document that Go's would: the JSON comes from other
 * members through the log, and must mean the same on all of them. */
#include "kv/cluster/members_json.h"

#include "base/text/gojson.h"
#include "base/text/json_field.h"
#include "base/text/json_value.h"
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* Opens a JSON array, and allocates memory for its items. NULL if the input is not an array. */
static void *open_array(struct json_reader *reader, struct bytes text, size_t item_size, struct arena *arena)
{
    size_t count = 0;
    struct bytes item;
    if (!json_open(reader, text, '[', arena)) {
        return NULL;
    }
    for (struct json_reader counter = *reader; json_next(&counter, NULL, &item);) {
        count++;
    }
    return arena_alloc(arena, (count + 1) * item_size);
}

static bool read_urls(struct bytes value, struct arena *arena, char *const **out, size_t *count)
{
    struct json_reader reader;
    struct bytes item;
    char **urls = open_array(&reader, value, sizeof *urls, arena);
    *out = urls;
    *count = 0;
    while (urls != NULL && json_next(&reader, NULL, &item)) {
        if ((urls[(*count)++] = json_string(item, arena)) == NULL) {
            return false;
        }
    }
    return urls != NULL || json_is(value, "null");
}

static bool read_bool(struct bytes value, bool *out)
{
    *out = json_is(value, "true");
    return *out || json_is(value, "false");
}

static bool read_number(struct bytes value, struct arena *arena, uint64_t *out)
{
    const char *digits = arena_printf(arena, "%.*s", (int)value.len, (const char *)value.data);
    return digits[strspn(digits, "0123456789")] == '\0' && json_value_integer(value, false, 64, out);
}

static bool read_field(const char *name, struct bytes value, struct arena *arena, struct members_json *out)
{
    struct kv_member *member = &out->member;
    if (strcasecmp(name, "peerURLs") == 0) {
        out->peer_urls_null = json_is(value, "null");
        return read_urls(value, arena, &member->peer_urls, &member->peer_url_count);
    }
    if (strcasecmp(name, "clientURLs") == 0) {
        return read_urls(value, arena, &member->client_urls, &member->client_url_count);
    }
    if (json_is(value, "null")) { /* in Go, null leaves a scalar field unchanged */
        return true;
    }
    if (strcasecmp(name, "id") == 0) {
        return read_number(value, arena, &member->id);
    }
    if (strcmp(name, "maxLearners") == 0) {
        out->has_max_learners = read_number(value, arena, &out->max_learners);
        return true; /* etcd skips this field, whatever its value is */
    }
    if (strcasecmp(name, "name") == 0) {
        return (member->name = json_string(value, arena)) != NULL;
    }
    return strcasecmp(name, "isLearner") == 0   ? read_bool(value, &member->learner)
           : strcasecmp(name, "isPromote") == 0 ? read_bool(value, &out->is_promote)
                                                : true;
}

int members_json_read(struct bytes text, struct arena *arena, struct members_json *out)
{
    struct json_reader reader;
    struct bytes value;
    const char *name;
    bool valid = json_open(&reader, text, '{', arena);
    *out = (struct members_json){.member.name = "", .peer_urls_null = true};
    while (valid && json_next(&reader, &name, &value)) {
        valid = read_field(name, value, arena, out);
    }
    return valid ? 0 : ERR_MALFORMED;
}

int members_json_read_list(struct bytes text, struct arena *arena, struct kv_member **out, size_t *count)
{
    struct json_reader reader;
    struct bytes item;
    *out = open_array(&reader, text, sizeof **out, arena);
    *count = 0;
    while (*out != NULL && json_next(&reader, NULL, &item)) {
        struct members_json json;
        if (members_json_read(item, arena, &json) != 0) {
            return ERR_MALFORMED;
        }
        (*out)[(*count)++] = json.member;
    }
    return *out != NULL ? 0 : ERR_MALFORMED;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static void put_strings(struct buffer *out, char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_append(out, i == 0 ? "[" : ",", 1);
        gojson_string(out, bytes_str(texts[i]));
    }
    buffer_append(out, "]", 1);
}

static void put_unclosed(struct buffer *out, const struct kv_member *member)
{
    buffer_printf(out, "{\"id\":%llu,\"peerURLs\":", (unsigned long long)member->id);
    if (member->peer_url_count == 0) {
        buffer_printf(out, "null");
    } else {
        put_strings(out, member->peer_urls, member->peer_url_count);
    }
    if (member->learner) {
        buffer_printf(out, ",\"isLearner\":true");
    }
    if (member->name[0] != 0) {
        buffer_printf(out, ",\"name\":");
        gojson_string(out, bytes_str(member->name));
    }
    if (member->client_url_count > 0) {
        buffer_printf(out, ",\"clientURLs\":");
        put_strings(out, member->client_urls, member->client_url_count);
    }
}

void members_json_write(struct buffer *out, const struct kv_member *member)
{
    put_unclosed(out, member);
    buffer_append(out, "}", 1);
}

void members_json_add_learner(struct buffer *out, const struct kv_member *member, size_t max_learners)
{
    put_unclosed(out, member);
    buffer_printf(out, ",\"maxLearners\":%zu}", max_learners);
}

void members_json_promote(struct buffer *out, uint64_t id)
{
    buffer_printf(out, "{\"id\":%llu,\"peerURLs\":null,\"isPromote\":true}", (unsigned long long)id);
}

void members_json_list(struct buffer *out, const struct kv_member *members, size_t count)
{
    buffer_append(out, "[", 1);
    for (size_t i = 0; i < count; i++) {
        buffer_append(out, ",", i > 0);
        members_json_write(out, &members[i]);
    }
    buffer_append(out, "]", 1);
}

int members_json_read_key(struct bytes key, uint64_t *id)
{
    uint64_t v = 0;
    for (size_t i = 0; i < key.len; i++) {
        uint8_t c = key.data[i];
        int digit = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
        if (digit < 0) {
            return ERR_CORRUPT_DATA;
        }
        v = v << 4 | (uint64_t)digit;
    }
    *id = v;
    return key.len == 0 || key.len > 16 ? ERR_CORRUPT_DATA : 0;
}
