/* Formats and parses backup file names and JSON manifests. */
#include "snapshot/backup/backup_manifest.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/text/gojson.h"
#include "base/text/json_field.h"
#include "base/text/rfc3339.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define PREFIX "kedge-"
#define PLAIN ".db"
#define PACKED ".zst"
#define SEALED ".age"
#define TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define TIME_LEN 16
#define CHECKSUM "checksum"
#define MEMBER_LEN (BACKUP_TAG_BYTES - 1)

/* --- names -------------------------------------------------------------------------------------------------------- */

void backup_time_print(int64_t time_s, char *out)
{
    time_t at = (time_t)time_s;
    struct tm tm = {0};
    gmtime_r(&at, &tm);
    strftime(out, BACKUP_TIME_BYTES, TIME_FORMAT, &tm);
}

void backup_time_rfc3339(int64_t time_s, char *out)
{
    time_t at = (time_t)time_s;
    struct tm tm = {0};
    gmtime_r(&at, &tm);
    strftime(out, BACKUP_TIME_BYTES, "%Y-%m-%dT%H:%M:%SZ", &tm);
}

void backup_writer_tag(uint64_t member_id, uint64_t lineage, char *out)
{
    uint64_t writer = member_id ^ lineage; /* member IDs repeat after a restore */
    snprintf(out, BACKUP_TAG_BYTES, "-m%08" PRIx32, (uint32_t)(writer ^ writer >> 32));
}

void backup_manifest_set_name(struct backup_manifest *note)
{
    char time[BACKUP_TIME_BYTES], member[BACKUP_TAG_BYTES] = "";
    backup_time_print(note->time_s, time);
    if (note->names_member) {
        backup_writer_tag(note->member_id, note->lineage.id, member);
    }
    snprintf(note->name, sizeof note->name, PREFIX "%s-r%" PRId64 "%s" PLAIN "%s%s", time, note->revision, member,
             note->zstd ? PACKED : "", note->recipients[0] != '\0' ? SEALED : "");
}

/* Names have only one spelling of a time, so that they sort by it. */
static bool take_time(const char **p, int64_t *time_s)
{
    int64_t ignored;
    const char *start = *p;
    *p = rfc3339_parse(start, time_s, &ignored);
    return *p != NULL && *time_s >= 0 && strspn(start, "0123456789") == 8 && start[8] == 'T' && start[15] == 'Z';
}

static bool take_ending(const char **p, const char *ending)
{
    bool there = strncmp(*p, ending, strlen(ending)) == 0;
    *p += there ? strlen(ending) : 0;
    return there;
}

bool backup_time_parse(const char *text, int64_t *time_s)
{
    return take_time(&text, time_s);
}

/* The length of the name without its extensions; 0 if it is not the name of a backup or a manifest. */
static size_t stem_of(const char *name, int64_t *time_s)
{
    const char *p = name + strlen(PREFIX);
    if (strlen(name) >= BACKUP_NAME_BYTES || strncmp(name, PREFIX, strlen(PREFIX)) != 0 || !take_time(&p, time_s) ||
        strncmp(p, "-r", 2) != 0) {
        return 0;
    }
    p += 2;
    size_t digits = strspn(p, "0123456789");
    p += digits;
    p += strncmp(p, "-m", 2) == 0 && strspn(p + 2, "0123456789abcdef") == MEMBER_LEN - 2 ? MEMBER_LEN : 0;
    return digits > 0 ? (size_t)(p - name) : 0;
}

bool backup_name_parse(const char *name, int64_t *time_s)
{
    const char *p = name + stem_of(name, time_s);
    bool plain = p != name && take_ending(&p, PLAIN);
    take_ending(&p, PACKED);
    take_ending(&p, SEALED);
    return plain && *p == '\0';
}

bool backup_name_is_manifest(const char *name)
{
    int64_t time_s;
    size_t stem = stem_of(name, &time_s);
    return stem > 0 && strcmp(name + stem, ".json") == 0;
}

int64_t backup_name_revision(const char *text)
{
    const char *revision = strstr(text, "-r");
    CHECK(revision != NULL);
    return strtoll(revision + 2, NULL, 10);
}

bool backup_manifest_name_of(const char *name, char *out)
{
    int64_t time_s;
    if (!backup_name_parse(name, &time_s)) {
        return false;
    }
    snprintf(out, BACKUP_NAME_BYTES, "%.*s.json", (int)stem_of(name, &time_s), name);
    return true;
}

/* --- moments ------------------------------------------------------------------------------------------------------ */

bool backup_manifest_add_moment(struct backup_manifest *note, int64_t time_s, int64_t revision)
{
    size_t used = strlen(note->moments), available = sizeof note->moments - used;
    int len = snprintf(note->moments + used, available, "%s%" PRId64 ":%" PRId64, used == 0 ? "" : ",",
                       note->state_s - time_s, note->revision - revision);
    if ((size_t)len >= available) {
        note->moments[used] = '\0';
        return false;
    }
    return true;
}

/* Parses the next older moment and advances *text. False if there is none. */
static bool next_moment(const struct backup_manifest *note, const char **text, int64_t *at_s, int64_t *revision)
{
    char *rest;
    int64_t before_s = strtoll(*text, &rest, 10);
    if (rest == *text || *rest != ':') {
        return false;
    }
    *text = rest + 1;
    int64_t before_revisions = strtoll(*text, &rest, 10);
    bool good = rest != *text && (*rest == ',' || *rest == '\0') &&
                !__builtin_sub_overflow(note->revision, before_revisions, revision) &&
                !__builtin_sub_overflow(note->state_s, before_s, at_s);
    *text = *rest == ',' ? rest + 1 : rest;
    return good;
}

int64_t backup_manifest_revision_at(const struct backup_manifest *manifest, int64_t time_s, int64_t *at_s)
{
    const char *text = manifest->moments;
    int64_t moment_s = manifest->state_s, revision = manifest->revision;
    bool found = manifest->state_s != 0 && time_s <= moment_s;
    while (found && moment_s > time_s) {
        found = next_moment(manifest, &text, &moment_s, &revision);
    }
    if (at_s != NULL) {
        *at_s = moment_s;
    }
    return found && revision > 0 ? revision : 0;
}

int64_t backup_manifest_time_of(const struct backup_manifest *note, int64_t revision)
{
    const char *text = note->moments;
    int64_t at_s, there;
    while (next_moment(note, &text, &at_s, &there)) {
        if (there < revision) {
            return at_s;
        }
    }
    return 0;
}

int64_t backup_manifest_since_s(const struct backup_manifest *note)
{
    const char *text = note->moments;
    int64_t since_s = note->state_s, at_s, ignored;
    while (next_moment(note, &text, &at_s, &ignored)) {
        since_s = at_s;
    }
    return since_s;
}

/* --- the manifest: a flat JSON object ----------------------------------------------------------------------------- */

static void print_text(struct buffer *out, const char *name, const char *text)
{
    buffer_printf(out, "  \"%s\": ", name);
    gojson_string(out, bytes_str(text));
    buffer_printf(out, ",\n");
}

static void print_id(struct buffer *out, const char *name, uint64_t id)
{
    buffer_printf(out, "  \"%s\": \"%" PRIx64 "\",\n", name, id);
}

static void print_lineage(struct buffer *out, const struct backup_manifest *manifest)
{
    const struct kv_lineage *lineage = &manifest->lineage;
    print_id(out, "lineage", lineage->id);
    print_text(out, "origin", kv_lineage_origin_name(lineage->origin));
    buffer_printf(out, "  \"lineageStart\": %" PRId64 ",\n", lineage->start_s);
    print_id(out, "parent", lineage->parent);
    buffer_printf(out, "  \"forkRevision\": %" PRId64 ",\n", lineage->fork_revision);
    buffer_printf(out, "  \"parentEndIndex\": %" PRIu64 ",\n  \"parentEndTime\": %" PRId64 ",\n",
                  manifest->parent_end.index, manifest->parent_end.time_s);
    print_text(out, "peerURLs", manifest->peer_urls);
    print_id(out, "proof", manifest->proof);
}

void backup_manifest_print(const struct backup_manifest *note, struct buffer *out)
{
    char time[BACKUP_TIME_BYTES];
    size_t begin = out->len;
    backup_time_rfc3339(note->time_s, time);
    buffer_printf(out, "{\n");
    print_text(out, "name", note->name);
    print_text(out, "time", time);
    buffer_printf(out, "  \"unixTime\": %" PRId64 ",\n  \"slot\": %" PRId64 ",\n", note->time_s, note->slot_s);
    buffer_printf(out, "  \"revision\": %" PRId64 ",\n  \"hash\": %" PRIu32 ",\n", note->revision, note->hash);
    if (note->index > 0) {
        buffer_printf(out, "  \"index\": %" PRIu64 ",\n  \"stateTime\": %" PRId64 ",\n", note->index, note->state_s);
    }
    if (note->moments[0] != '\0') {
        print_text(out, "moments", note->moments);
    }
    buffer_printf(out, "  \"size\": %" PRIu64 ",\n  \"storedSize\": %" PRIu64 ",\n", note->size, note->stored_size);
    print_text(out, "version", note->version);
    print_text(out, "compress", note->zstd ? "zstd" : "none");
    if (note->recipients[0] != '\0') {
        print_text(out, "recipients", note->recipients);
        print_text(out, "sha256", note->sha256);
    }
    print_text(out, "member", note->member);
    print_id(out, "memberID", note->member_id);
    print_id(out, "clusterID", note->cluster_id);
    if (note->lineage.origin != KV_LINEAGE_LEGACY) {
        print_lineage(out, note);
    }
    if (note->damage[0] != '\0') {
        print_text(out, "damage", note->damage);
    }
    if (note->lineage.origin != KV_LINEAGE_LEGACY) {
        print_id(out, CHECKSUM, crc32c(0, out->data + begin, out->len - begin));
    }
    buffer_printf(out, "  \"durationMs\": %" PRIu64 "\n}\n", note->duration_ms);
}

static enum kv_lineage_origin origin_named(const char *name)
{
    enum kv_lineage_origin origin = KV_LINEAGE_LEGACY;
    while (origin < KV_LINEAGE_ORIGINS && strcmp(kv_lineage_origin_name(origin), name) != 0) {
        origin++;
    }
    return origin;
}

/* False if the field holds text and the value is not a string. */
static bool take_field(struct backup_manifest *note, const char *name, const char *value, bool is_string)
{
    const struct {
        const char *name;
        int64_t *number;
        uint64_t *natural, *id;
        char *text;
        size_t capacity;
    } fields[] = {
        {"name", NULL, NULL, NULL, note->name, sizeof note->name},
        {"unixTime", &note->time_s, NULL, NULL, NULL, 0},
        {"slot", &note->slot_s, NULL, NULL, NULL, 0},
        {"revision", &note->revision, NULL, NULL, NULL, 0},
        {"stateTime", &note->state_s, NULL, NULL, NULL, 0},
        {"index", NULL, &note->index, NULL, NULL, 0},
        {"moments", NULL, NULL, NULL, note->moments, sizeof note->moments},
        {"size", NULL, &note->size, NULL, NULL, 0},
        {"storedSize", NULL, &note->stored_size, NULL, NULL, 0},
        {"version", NULL, NULL, NULL, note->version, sizeof note->version},
        {"recipients", NULL, NULL, NULL, note->recipients, sizeof note->recipients},
        {"sha256", NULL, NULL, NULL, note->sha256, sizeof note->sha256},
        {"member", NULL, NULL, NULL, note->member, sizeof note->member},
        {"memberID", NULL, NULL, &note->member_id, NULL, 0},
        {"clusterID", NULL, NULL, &note->cluster_id, NULL, 0},
        {"durationMs", NULL, &note->duration_ms, NULL, NULL, 0},
        {"lineage", NULL, NULL, &note->lineage.id, NULL, 0},
        {"lineageStart", &note->lineage.start_s, NULL, NULL, NULL, 0},
        {"parent", NULL, NULL, &note->lineage.parent, NULL, 0},
        {"forkRevision", &note->lineage.fork_revision, NULL, NULL, NULL, 0},
        {"parentEndIndex", NULL, &note->parent_end.index, NULL, NULL, 0},
        {"parentEndTime", &note->parent_end.time_s, NULL, NULL, NULL, 0},
        {"peerURLs", NULL, NULL, NULL, note->peer_urls, sizeof note->peer_urls},
        {"damage", NULL, NULL, NULL, note->damage, sizeof note->damage},
    };
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        if (strcmp(fields[i].name, name) != 0) {
            continue;
        }
        if (fields[i].number != NULL) {
            *fields[i].number = strtoll(value, NULL, 10);
        } else if (fields[i].natural != NULL) {
            *fields[i].natural = strtoull(value, NULL, 10);
        } else if (fields[i].id != NULL) {
            *fields[i].id = strtoull(value, NULL, 16);
        } else if (is_string) {
            snprintf(fields[i].text, fields[i].capacity, "%s", value);
        } else {
            return false;
        }
    }
    if (strcmp(name, "hash") == 0) {
        note->hash = (uint32_t)strtoull(value, NULL, 10);
    } else if (strcmp(name, "compress") == 0) {
        note->zstd = strcmp(value, "zstd") == 0;
    } else if (strcmp(name, "proof") == 0) {
        note->proof = (uint32_t)strtoull(value, NULL, 16);
    } else if (strcmp(name, "origin") == 0) {
        note->lineage.origin = origin_named(value);
    }
    return true;
}

/* The checksum covers the text before its own line: a flipped digit must not move a backup to another lineage, or to
 * another place in it. Older releases wrote neither a lineage nor a checksum. */
static bool is_intact(struct bytes text, const struct backup_manifest *manifest)
{
    static const char field[] = "  \"" CHECKSUM "\": \"";
    const uint8_t *line = memmem(text.data, text.len, field, sizeof field - 1);
    if (line == NULL) {
        return manifest->lineage.id == 0;
    }
    char expected[sizeof field + 16];
    size_t before = (size_t)(line - text.data);
    snprintf(expected, sizeof expected, "%s%" PRIx32 "\"", field, crc32c(0, text.data, before));
    return text.len - before >= strlen(expected) && memcmp(line, expected, strlen(expected)) == 0;
}

bool backup_manifest_parse(struct bytes text, struct backup_manifest *out)
{
    struct arena arena = {0};
    struct json_reader reader;
    struct bytes value;
    const char *name;
    int64_t time_s;
    bool valid = text.len <= BACKUP_MANIFEST_MAX_BYTES && json_open(&reader, text, '{', &arena);
    *out = (struct backup_manifest){0};
    while (valid && json_next(&reader, &name, &value)) {
        const char *string = json_string(value, &arena);
        const char *raw = arena_printf(&arena, "%.*s", (int)value.len, (const char *)value.data);
        valid = take_field(out, name, string != NULL ? string : raw, string != NULL);
    }
    arena_free(&arena);
    return valid && backup_name_parse(out->name, &time_s) && out->revision >= 0 && out->slot_s >= 0 &&
           out->state_s >= 0 && out->time_s >= 0 && out->time_s < INT64_C(253402300800) && is_intact(text, out);
}
