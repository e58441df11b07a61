/* Reads one side of a diff from a backup. Records arrive in revision order, so the last record of each key wins. */
#include "cmd/kedgeutl/diff/diff_side.h"

#include "base/hash128.h"
#include "base/text/gotext.h"
#include "base/text/redact.h"
#include "base/text/rfc3339.h"
#include "cmd/files/member_files.h"
#include "cmd/files/restore_point.h"
#include <stdlib.h>
#include <unistd.h>

struct reading {
    struct cli_call *call;
    struct keymap keys;
    struct bytes prefix;
    bool values;
    struct diff_side *side;
};

void diff_side_add(struct cli_call *call, struct diff_side *side, struct diff_key *key)
{
    if ((side->count & (side->count + 1)) == 0) { /* the array is full at 0, 1, 3, 7, … */
        struct diff_key **more = arena_alloc(&call->arena, (2 * side->count + 2) * sizeof *more);
        if (side->count > 0) {
            memcpy(more, side->keys, side->count * sizeof *more);
        }
        side->keys = more;
    }
    side->keys[side->count++] = key;
}

static struct diff_key *key_of(struct reading *r, struct bytes name)
{
    struct keymap_node *node = keymap_find(&r->keys, name);
    if (node != NULL) {
        return container_of(node, struct diff_key, node);
    }
    struct diff_key *key = arena_zalloc(&r->call->arena, sizeof *key);
    key->key = arena_copy(&r->call->arena, name);
    keymap_insert(&r->keys, &key->node, key->key);
    diff_side_add(r->call, r->side, key);
    return key;
}

static void take_change(void *arg, int64_t revision, bool tombstone, const struct row_fields *row)
{
    struct reading *r = arg;
    if (!bytes_has_prefix(row->key, r->prefix)) {
        return;
    }
    struct diff_key *key = key_of(r, row->key);
    key->deleted = tombstone ? revision : 0;
    if (!tombstone) {
        key->created = row->create_revision;
        key->changed = row->mod_revision;
        key->version = row->version;
        hash128(row->value, key->hash);
        key->value = r->values ? arena_copy(&r->call->arena, row->value) : (struct bytes){0};
    }
}

static int check_reach(const char *path, int64_t revision, const struct kv_validation_facts *facts)
{
    int64_t from = facts->compact_revision > 0 ? facts->compact_revision : 1;
    return revision == 0 || (revision >= from && revision <= facts->revision)
               ? CLI_OK
               : cli_fail(CLI_ERROR, "%s has no revision %lld: it covers revisions %lld to %lld", path,
                          (long long)revision, (long long)from, (long long)facts->revision);
}

static int by_name(const void *a, const void *b)
{
    return bytes_compare((*(struct diff_key *const *)a)->key, (*(struct diff_key *const *)b)->key);
}

static int read_backup(struct cli_call *call, const struct restore_point *past, struct bytes prefix, bool values,
                       struct diff_side *out)
{
    const char *path = past->is_data_dir ? "the data directory" : redact_url(&call->arena, past->file);
    int64_t revision = past->at_revision;
    struct reading r = {.call = call, .prefix = prefix, .values = values, .side = out};
    struct kv_validation_facts facts;
    keymap_init(&r.keys, 0);
    int status = restore_point_scan(call, past, take_change, &r, &facts);
    keymap_free(&r.keys);
    out->revision = revision == 0 ? facts.revision : revision;
    status = status != CLI_OK ? status : check_reach(path, revision, &facts);
    if (status == CLI_OK && past->backup != NULL && past->backup->state_s != 0 && past->plan.segment_count == 0) {
        struct backup_manifest *copy = arena_alloc(&call->arena, sizeof *copy);
        *copy = *past->backup;
        out->note = copy;
    }
    return status;
}

int64_t diff_side_time(const struct diff_side *side, const struct diff_key *key)
{
    int64_t last = key->deleted != 0 ? key->deleted : key->changed;
    return side->note != NULL ? backup_manifest_time_of(side->note, last) : key->time_s;
}

/* Detects an argument such as "127.0.0.1:2379", which is not a file and is probably meant as a server. */
static bool lacks_scheme(const char *name)
{
    const char *colon = strrchr(name, ':');
    return colon != NULL && strchr(name, '/') == NULL && colon[1] != '\0' &&
           colon[1 + strspn(colon + 1, "0123456789")] == '\0' && access(name, F_OK) != 0;
}

/* Splits "backup.db@918269" or "backups@2026-11-23T03:14:05Z", unless a file has exactly that name. */
static const char *split(struct cli_call *call, const char *what, struct backup_restore_goal *aim)
{
    const char *at = strrchr(what, '@');
    int64_t number;
    if (at == NULL || access(what, F_OK) == 0) {
        return what;
    }
    if (gotext_int(&call->arena, at + 1, 10, 64, &number) == NULL) {
        aim->revision = number;
    } else if (rfc3339_parse_seconds(at + 1, &number)) {
        aim->time_s = number;
    } else {
        return what;
    }
    return arena_printf(&call->arena, "%.*s", (int)(at - what), what);
}

static bool is_data_dir(struct cli_call *call, const char *what)
{
    struct member_files files;
    return member_files_find(&call->arena, split(call, what, &(struct backup_restore_goal){0}), "", &files) ||
           files.is_set_aside;
}

static bool is_destination(struct cli_call *call, const char *what)
{
    const char *name = split(call, what, &(struct backup_restore_goal){0});
    return restore_point_looks_like_destination(&call->arena, name) && !is_data_dir(call, what);
}

/* Whether a file exists under the name before an "@" that split() did not accept. */
static bool has_bad_suffix(struct arena *arena, const char *name)
{
    const char *at = strrchr(name, '@');
    return at != NULL && access(name, F_OK) != 0 &&
           access(arena_printf(arena, "%.*s", (int)(at - name), name), F_OK) == 0;
}

int diff_side_read(struct cli_call *call, const char *what, struct bytes prefix, bool values, struct diff_side *out)
{
    const char *other = what == call->args[0] ? call->args[1] : call->args[0];
    struct restore_point past = {.read_only = true,
                                 .beside_destination = is_destination(call, other),
                                 .shares_flags = is_data_dir(call, call->args[0]) != is_data_dir(call, call->args[1])};
    const char *name = split(call, what, &past.aim);
    *out = (struct diff_side){0};
    if (has_bad_suffix(&call->arena, name)) {
        return cli_fail(CLI_ERROR, "%s: @ takes a revision or a valid time with its zone, such as 2026-11-23T03:14:05Z",
                        name);
    }
    if (lacks_scheme(name)) {
        return cli_fail(CLI_ERROR, "there is no file %s; to compare with a server, use its URL: http://%s", name, name);
    }
    bool server =
        strncmp(name, "http://", 7) == 0 || strncmp(name, "https://", 8) == 0 || strncmp(name, "unix:", 5) == 0;
    if (server && past.aim.time_s != 0) {
        return cli_fail(CLI_ERROR, "a server does not accept @TIME: use @REVISION (kedgectl history shows revisions)");
    }
    int status = server ? diff_server_read(call, name, past.aim.revision, prefix, values, out)
                        : restore_point_reach(call, name, NULL, &past);
    status = server || status != CLI_OK ? status : read_backup(call, &past, prefix, values, out);
    restore_point_end(&past);
    if (out->count > 0) {
        qsort(out->keys, out->count, sizeof *out->keys, by_name);
    }
    return status;
}
