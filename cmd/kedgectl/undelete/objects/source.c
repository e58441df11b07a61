/* Reads Kubernetes' keys. The server is asked for values as they are needed, and a backup is scanned once. */
#include "cmd/kedgectl/undelete/objects/source.h"

#include "base/text/redact.h"
#include "cmd/files/restore_point.h"
#include <inttypes.h>
#include <stdio.h>

static struct source_key *find(const struct object_source *s, struct bytes key)
{
    struct keymap_node *node = keymap_find(&s->map, key);
    return node == NULL ? NULL : container_of(node, struct source_key, node);
}

struct source_key *source_find(const struct object_source *s, struct object_id id)
{
    return find(s, resource_key(s->u->arena, id));
}

/* Returns NULL if the key is no object's. */
static struct source_key *find_or_add(struct object_source *s, struct bytes key)
{
    struct object_id id;
    struct source_key *k = find(s, key);
    if (k == NULL && resource_parse_key(key, &id)) {
        k = arena_alloc(s->u->arena, sizeof *k);
        *k = (struct source_key){.next = s->keys, .key = arena_copy(s->u->arena, key)};
        resource_parse_key(k->key, &k->id);
        keymap_insert(&s->map, &k->node, k->key);
        s->keys = k;
    }
    return k;
}

static void take_deletion(void *source, struct bytes key, int64_t revision)
{
    struct source_key *k = find_or_add(source, key);
    if (k != NULL) {
        k->previous_deletion = k->last_deletion;
        k->last_deletion = revision;
    }
}

struct kubernetes_object source_decode(const struct object_source *s, const struct source_key *k,
                                       struct source_version version)
{
    return version.created == 0 ? (struct kubernetes_object){0}
                                : kubernetes_decode(s->u->arena, s->u->session.printer.keys, k->key, version.value);
}

/* --- the server --------------------------------------------------------------------------------------------------- */

/* Returns NULL or the error. */
static const char *ask(struct undelete *u, struct bytes key, int64_t revision, Etcdserverpb__RangeResponse **out)
{
    const struct session_call what = {KV_RANGE, true, u->session.timeout_ms};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = pb_binary(key);
    request.revision = revision;
    return session_unary(&u->session, &what, &request.base, &etcdserverpb__range_response__descriptor,
                         (ProtobufCMessage **)out);
}

static struct source_version *version_of(struct source_key *k, bool live)
{
    return live ? &k->live : &k->past;
}

static int read_server(struct object_source *s, bool live, int (*read)(struct undelete *u))
{
    const int64_t chosen = s->u->revision;
    s->u->revision = live ? s->now : chosen;
    int status = read(s->u);
    s->u->revision = chosen;
    return status;
}

static int list_server(struct object_source *s, bool live)
{
    struct undelete_keys *keys = &s->u->keys;
    keys->count = 0;
    int status = read_server(s, live, undelete_list);
    for (size_t i = 0; i < keys->count; i++) {
        struct source_key *k = find_or_add(s, keys->items[i].key);
        if (k != NULL) {
            version_of(k, live)->created = keys->items[i].created;
        }
    }
    return status;
}

static int load_server(struct object_source *s, bool live)
{
    struct undelete_keys *keys = &s->u->keys;
    keys->count = 0;
    for (struct source_key *k = s->keys; k != NULL; k = k->next) {
        if (k->wanted && version_of(k, live)->created != 0) {
            undelete_add(keys, (struct undelete_key){.key = k->key});
        }
    }
    undelete_sort(keys);
    int status = read_server(s, live, undelete_load_values);
    for (size_t i = 0; i < keys->count; i++) {
        version_of(find(s, keys->items[i].key), live)->value = keys->items[i].value;
    }
    return status;
}

static int list_live(struct object_source *s)
{
    Etcdserverpb__RangeResponse *response;
    const char *error = ask(s->u, s->u->start, 0, &response);
    if (error == NULL) {
        s->now = response->header->revision;
        return list_server(s, true);
    }
    if (!s->is_backup) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    fprintf(stderr,
            "Warning: cannot ask the cluster which objects, owners and volumes still exist (%s). Check --endpoints\n",
            error);
    s->offline = true;
    return CLI_OK;
}

static int read_history(struct object_source *s)
{
    struct undelete *u = s->u;
    int status = undelete_has_aim(u) ? undelete_find_revision(u) : CLI_OK;
    s->end = s->now;
    return status != CLI_OK ? status
                            : undelete_visit_deletions(u, u->revision + 1, s->end, take_deletion, s, &s->compacted);
}

/* --- a backup ----------------------------------------------------------------------------------------------------- */

/* Most of a backup is objects that still exist. Their values would only fill the memory. */
static bool needs_value(const struct object_source *s, const struct source_key *k, int64_t created)
{
    if (resource_is_transient(k->id)) {
        return false;
    }
    if (k->id.namespace.len > 0 && s->focus.namespace.len > 0) {
        return bytes_equal(k->id.namespace, s->focus.namespace) || created != k->live.created;
    }
    return created != k->live.created || bytes_equal(k->id.name, s->focus.name) || resource_is(k->id, "namespaces") ||
           resource_is(k->id, RESOURCE_CRDS);
}

static void take_row(void *arg, int64_t revision, bool tombstone, const struct row_fields *row)
{
    struct object_source *s = arg;
    struct source_key *k = find_or_add(s, row->key);
    undelete_progress(s->u, "Reading the backup: revision %" PRId64, revision);
    if (k == NULL || (s->offline && s->focus.namespace.len > 0 && k->id.namespace.len > 0 &&
                      !bytes_equal(k->id.namespace, s->focus.namespace))) {
        return;
    }
    const bool keep = !tombstone && needs_value(s, k, row->create_revision);
    if (tombstone) {
        take_deletion(s, k->key, revision);
    } else if (!keep && k->versions != NULL && k->versions->created == row->create_revision) {
        return;
    }
    struct source_version *v = arena_alloc(&s->versions, sizeof *v);
    *v = (struct source_version){
        .revision = revision, .created = tombstone ? 0 : row->create_revision, .older = k->versions};
    v->value = keep ? arena_copy(&s->versions, row->value) : bytes_str("");
    k->versions = v;
}

static int scan(struct object_source *s, struct restore_point *past)
{
    struct kv_validation_facts facts = {0};
    const int status = restore_point_scan(s->u->session.call, past, take_row, s, &facts);
    s->compacted = facts.compact_revision > 1 ? facts.compact_revision : 1;
    s->end = past->at_revision != 0 ? past->at_revision : facts.revision;
    s->parent_hint = undelete_parent_hint(s->u, past);
    if (!undelete_has_aim(s->u) && s->steps_back < UNDELETE_MAX_STEPS_BACK) {
        s->older_revision = undelete_older_revision(s->u, past, s->compacted);
    }
    return status;
}

static int read_backup(struct object_source *s)
{
    struct undelete *u = s->u;
    struct restore_point past = {.aim = u->aim};
    int status = undelete_reach(u, &past);
    const int64_t chosen = past.at_revision;
    past.at_revision = 0; /* later changes show which work has finished */
    if (status == CLI_OK) {
        status = scan(s, &past);
    }
    restore_point_end(&past);
    s->newest = s->end;
    u->revision = chosen != 0 ? chosen : s->end;
    if (status == CLI_OK && (u->revision > s->end || u->revision < s->compacted)) {
        return cli_fail(CLI_ERROR,
                        "%s has no revision %" PRId64 ": it covers revisions %" PRId64 " to %" PRId64
                        ". Pass another --at or --revision",
                        redact_url(u->arena, u->from), u->revision, s->compacted, s->end);
    }
    return status;
}

static int read_older_state(void *arg, int64_t revision, bool *is_complete)
{
    struct object_source *s = arg;
    for (struct source_key *k = s->keys; k != NULL; k = k->next) {
        k->versions = NULL;
        k->previous_deletion = k->last_deletion = 0;
    }
    arena_free(&s->versions);
    s->older_revision = 0;
    struct restore_point past = {.aim.revision = revision};
    int status = undelete_reach(s->u, &past);
    if (status == CLI_OK) {
        status = scan(s, &past);
    }
    restore_point_end(&past);
    *is_complete = s->end >= s->compacted;
    return status;
}

int source_step_back(struct object_source *s)
{
    s->steps_back++;
    const int status = undelete_step_back(s->u, s->compacted, s->older_revision, read_older_state, s);
    return status == CLI_OK ? CLI_OK : cli_fail(status, "could not search the older backups for the deletion");
}

int source_fail_without_start(const struct object_source *s)
{
    const struct undelete *u = s->u;
    return cli_fail(
        CLI_ERROR,
        "%s does not have %s from just before its deletion (%s). Pass --at with an earlier time, or an older snapshot",
        redact_url(u->arena, u->from), u->range, undelete_searched(u, s->compacted, s->newest));
}

static struct source_version backup_version(const struct source_key *k, int64_t revision)
{
    const struct source_version *v = k->versions;
    while (v != NULL && v->revision > revision) {
        v = v->older;
    }
    return v != NULL ? *v : (struct source_version){0};
}

/* --- either ------------------------------------------------------------------------------------------------------- */

int source_open(struct object_source *s, struct undelete *u, struct object_id focus)
{
    *s = (struct object_source){.u = u, .focus = focus, .is_backup = *u->from != '\0', .parent_hint = ""};
    keymap_init(&s->map, 0);
    u->start = bytes_str(RESOURCE_REGISTRY);
    u->end = arena_prefix_end(u->arena, u->start);
    int status = list_live(s);
    return status != CLI_OK ? status : s->is_backup ? read_backup(s) : read_history(s);
}

void source_close(struct object_source *s)
{
    keymap_free(&s->map);
    arena_free(&s->versions);
}

int source_get(const struct object_source *s, const struct source_key *k, int64_t revision, struct source_version *out)
{
    struct undelete *u = s->u;
    *out = backup_version(k, revision);
    if (s->is_backup && revision >= s->compacted) {
        return CLI_OK;
    }
    if (s->is_backup) {
        return s->older_revision != 0 ? SOURCE_LACKS_START : source_fail_without_start(s);
    }
    Etcdserverpb__RangeResponse *response;
    const char *error = ask(u, k->key, revision, &response);
    if (error != NULL) {
        return strcmp(error, error_text(ERR_COMPACTED)) == 0 ? undelete_fail_compacted(u, revision)
                                                             : cli_fail(CLI_ERROR, "%s", error);
    }
    if (response->n_kvs > 0) {
        const Mvccpb__KeyValue *kv = response->kvs[0];
        *out = (struct source_version){kv->mod_revision, kv->create_revision, bytes_of(kv->value.data, kv->value.len),
                                       NULL};
    }
    return CLI_OK;
}

static bool is_selected(const void *selection, struct bytes key)
{
    struct object_id id;
    return resource_parse_key(key, &id) && resource_matches(*(const struct object_id *)selection, id);
}

int source_check_is_latest(const struct object_source *s, const struct source_key *k, struct object_id selection)
{
    if (!s->is_backup || k->versions == NULL || k->versions->created != 0) {
        return CLI_OK;
    }
    if (s->lacks_start) {
        return source_fail_without_start(s);
    }
    const int status =
        s->offline ? CLI_OK : undelete_check_is_latest(s->u, k->last_deletion, s->newest, is_selected, &selection);
    if (status == CLI_OK) {
        undelete_warn_of_gaps(s->u);
    }
    return status;
}

int source_list(struct object_source *s)
{
    if (!s->is_backup) {
        return list_server(s, false);
    }
    for (struct source_key *k = s->keys; k != NULL; k = k->next) {
        k->past = backup_version(k, s->u->revision);
    }
    return CLI_OK;
}

int source_load(struct object_source *s)
{
    int status = s->is_backup ? CLI_OK : load_server(s, false);
    status = status != CLI_OK ? status : load_server(s, true);
    for (struct source_key *k = s->keys; k != NULL; k = k->next) {
        if (k->past.value.len == 0 && k->past.created == k->live.created) {
            k->past.value = k->live.value; /* see needs_value */
        }
    }
    return status;
}
