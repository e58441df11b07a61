/* Finds the revision before a namespace was deleted, and reads its keys from the server's history or from a backup.
 *
 * Kubernetes first gives the Namespace a deletionTimestamp, then deletes its objects, and deletes the Namespace last.
 * So the revision that has all objects is the one before the deletionTimestamp. */
#include "base/text/redact.h"
#include "cmd/kedgectl/undelete/namespace.h"
#include "cmd/kedgeutl/diff/diff_side.h"
#include "cmd/kedgeutl/restore/restore_point.h"
#include <inttypes.h>
#include <stdio.h>

struct bytes namespace_pop_segment(struct bytes *key)
{
    const struct bytes whole = *key;
    size_t start = whole.len;
    while (start > 0 && whole.data[start - 1] != '/') {
        start--;
    }
    key->len = start > 0 ? start - 1 : 0;
    return bytes_skip(whole, start);
}

/* An object's key is /registry/[GROUP/]RESOURCE/NAMESPACE/NAME. */
static bool belongs(const void *arg, struct bytes key)
{
    const struct namespace_recovery *n = arg;
    struct bytes rest = key;
    namespace_pop_segment(&rest);
    bool has_segment = bytes_equal(namespace_pop_segment(&rest), bytes_str(n->name));
    return (has_segment && bytes_has_prefix(rest, bytes_str(NAMESPACE_REGISTRY))) || bytes_equal(key, n->key);
}

bool namespace_is_terminating(const struct json_tree *object)
{
    return json_tree_get_string(json_tree_get(object, "metadata"), "deletionTimestamp").len > 0;
}

/* Returns NULL, or the reason why the value cannot be decoded. */
static const char *read_terminating(const struct namespace_recovery *n, struct bytes value, bool *out)
{
    const struct kubernetes_object object = kubernetes_decode(n->u->arena, n->u->session.printer.keys, n->key, value);
    *out = namespace_is_terminating(object.tree);
    return object.error;
}

static bool has_aim(const struct undelete *u)
{
    return u->aim.revision != 0 || u->aim.time_s != 0;
}

/* --- the server's history ----------------------------------------------------------------------------------------- */

const char *namespace_get(struct undelete *u, struct bytes key, int64_t revision, const Mvccpb__KeyValue **out)
{
    const struct session_call what = {KV_RANGE, true, u->session.timeout_ms};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    request.key = session_binary(key);
    request.revision = revision;
    const char *error = session_unary(&u->session, &what, &request.base, &etcdserverpb__range_response__descriptor,
                                      (ProtobufCMessage **)&response);
    *out = error == NULL && response->n_kvs > 0 ? response->kvs[0] : NULL;
    return error;
}

static void select_registry(struct undelete *u)
{
    u->start = bytes_str(NAMESPACE_REGISTRY);
    u->end = arena_prefix_end(u->arena, u->start);
}

int namespace_load(struct undelete *u, bool (*wanted)(const void *arg, struct bytes key), const void *arg)
{
    size_t kept = 0;
    select_registry(u);
    u->keys.count = 0;
    int status = undelete_list(u);
    for (size_t i = 0; i < u->keys.count; i++) {
        if (wanted(arg, u->keys.items[i].key)) {
            u->keys.items[kept++] = u->keys.items[i];
        }
    }
    u->keys.count = kept;
    return status != CLI_OK ? status : undelete_load_values(u);
}

/* Moves *revision (0 = now) back for as long as the Namespace has a deletionTimestamp. */
static int skip_termination(const struct namespace_recovery *n, int64_t *revision)
{
    struct undelete *u = n->u;
    for (;;) {
        const Mvccpb__KeyValue *kv;
        bool terminating = false;
        const char *error = namespace_get(u, n->key, *revision, &kv);
        if (error != NULL) {
            return strcmp(error, error_text(ERR_COMPACTED)) == 0 ? undelete_fail_compacted(u, *revision)
                                                                 : cli_fail(CLI_ERROR, "%s", error);
        }
        error = kv == NULL ? NULL : read_terminating(n, bytes_of(kv->value.data, kv->value.len), &terminating);
        if (error != NULL) {
            return cli_fail(CLI_ERROR, "%s %s", u->range, error);
        }
        if (kv == NULL || !terminating || kv->mod_revision <= 1) {
            return CLI_OK;
        }
        *revision = kv->mod_revision - 1;
    }
}

static int find_deletion(const struct namespace_recovery *n)
{
    struct undelete *u = n->u;
    const Mvccpb__KeyValue *kv;
    const char *error = namespace_get(u, n->key, 0, &kv);
    if (error != NULL) { /* a time would not help with this one */
        return cli_fail(CLI_ERROR, "%s", error);
    }
    int status = skip_termination(n, &u->revision);
    if (status == CLI_OK && u->revision != 0) {
        fprintf(stderr, "Warning: %s is still terminating. kubectl can create its objects only after it is gone\n",
                u->range);
        return CLI_OK;
    }
    u->start = n->key;
    u->end = undelete_successor(u->arena, n->key);
    status = status != CLI_OK ? status : undelete_find_revision(u);
    status = status != CLI_OK ? status : skip_termination(n, &u->revision);
    if (status != CLI_OK) {
        fprintf(stderr, "To choose the point in time yourself, pass --at with a time before the deletion.\n");
    }
    return status;
}

static int read_history(const struct namespace_recovery *n)
{
    select_registry(n->u);
    int status = has_aim(n->u) ? undelete_find_revision(n->u) : find_deletion(n);
    return status != CLI_OK ? status : namespace_load(n->u, belongs, n);
}

/* --- a backup ----------------------------------------------------------------------------------------------------- */

struct version {
    struct keymap_node node;
    struct version *older; /* the change before this one, of any key */
    struct undelete_key key;
    int64_t revision;
    bool tombstone;
};

/* The revision to restore is known only at the end of the scan, so this keeps every change in the namespace. */
struct scan {
    const struct namespace_recovery *n;
    struct version *newest;
    bool seen, active;   /* the Namespace has a record; in the last one, it is neither terminating nor deleted */
    int64_t deletion;    /* the first record of its latest deletion; 0 = none */
    const char *invalid; /* why a record of the Namespace could not be decoded */
};

static void take_row(void *arg, int64_t revision, bool tombstone, const struct row_fields *row)
{
    struct scan *s = arg;
    struct undelete *u = s->n->u;
    undelete_progress(u, "Reading the backup: revision %" PRId64, revision);
    if (!belongs(s->n, row->key)) {
        return;
    }
    struct version *v = arena_alloc(u->arena, sizeof *v);
    *v = (struct version){.older = s->newest, .revision = revision, .tombstone = tombstone};
    v->key = (struct undelete_key){.key = arena_copy(u->arena, row->key),
                                   .value = arena_copy(u->arena, row->value),
                                   .created = row->create_revision};
    s->newest = v;
    if (bytes_equal(row->key, s->n->key)) {
        bool ending = true;
        const char *error = tombstone ? NULL : read_terminating(s->n, v->key.value, &ending);
        s->invalid = error != NULL ? error : s->invalid;
        s->deletion = ending && (s->active || !s->seen) ? revision : s->deletion;
        s->active = !ending;
        s->seen = true;
    }
}

/* u->revision is the end of the backup, and becomes the revision to restore. */
static int choose_revision(const struct scan *s, int64_t compacted, const char *from)
{
    struct undelete *u = s->n->u;
    if (s->invalid != NULL) {
        return cli_fail(CLI_ERROR, "%s %s. Pass --at with a time before the deletion", u->range, s->invalid);
    }
    if (!s->seen || (!s->active && s->deletion <= compacted)) {
        return cli_fail(CLI_ERROR,
                        "%s does not have %s before its deletion in revisions %" PRId64 " to %" PRId64
                        ". Check the name, and pass --at with a time before the deletion, or an older snapshot",
                        from, u->range, compacted > 1 ? compacted : 1, u->revision);
    }
    if (s->active && s->deletion != 0) {
        return cli_fail(CLI_ERROR,
                        "%s was deleted and then created again in %s. Pass --at, or one of these:\n"
                        "  --revision %" PRId64 "  for its objects before that deletion\n"
                        "  --revision %" PRId64 "  for its objects at the end of the backup",
                        u->range, from, s->deletion - 1, u->revision);
    }
    if (s->active) {
        fprintf(stderr, "Warning: %s still exists at the end of %s. Any later changes are not included\n", u->range,
                from);
    } else {
        u->revision = s->deletion - 1;
    }
    return CLI_OK;
}

static void collect(const struct scan *s, struct undelete *u)
{
    struct keymap taken;
    keymap_init(&taken, 0);
    for (struct version *v = s->newest; v != NULL; v = v->older) {
        if (v->revision <= u->revision && keymap_find(&taken, v->key.key) == NULL) {
            keymap_insert(&taken, &v->node, v->key.key);
            if (!v->tombstone) {
                undelete_add(&u->keys, v->key);
            }
        }
    }
    keymap_free(&taken);
    undelete_sort(&u->keys);
}

static int read_backup(const struct namespace_recovery *n)
{
    struct undelete *u = n->u;
    struct restore_point past = {.aim = u->aim};
    struct kv_validation_facts facts = {0};
    struct scan scan = {.n = n};
    const char *from = redact_url(u->arena, u->from);
    int status = undelete_reach(u, &past);
    status = status != CLI_OK ? status : diff_side_scan(u->session.call, &past, take_row, &scan, &facts);
    u->revision = past.at_revision != 0 ? past.at_revision : facts.revision;
    restore_point_end(&past);
    if (status == CLI_OK && (u->revision > facts.revision || u->revision < facts.compact_revision)) {
        return cli_fail(CLI_ERROR,
                        "%s has no revision %" PRId64 ": it covers revisions %" PRId64 " to %" PRId64
                        ". Pass another --at or --revision",
                        from, u->revision, facts.compact_revision > 1 ? facts.compact_revision : 1, facts.revision);
    }
    status = status != CLI_OK || has_aim(u) ? status : choose_revision(&scan, facts.compact_revision, from);
    if (status == CLI_OK) {
        collect(&scan, u);
    }
    return status;
}

int namespace_read(struct namespace_recovery *n)
{
    return *n->u->from == '\0' ? read_history(n) : read_backup(n);
}
