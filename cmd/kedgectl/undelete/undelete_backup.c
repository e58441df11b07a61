/* Finds deleted keys in a snapshot file or a backup destination (--from). */
#include "base/check.h"
#include "base/containers/keymap.h"
#include "base/text/redact.h"
#include "cmd/files/restore_point.h"
#include "cmd/kedgectl/undelete/undelete.h"
#include "grpc/insight.pb-c.h"
#include "snapshot/backup/backup_choose.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct version {
    struct buffer value;
    int64_t created; /* 0 = there is no such version */
    int64_t lease;
};

struct entry {
    struct keymap_node node;
    struct entry *next;
    struct bytes key;
    struct version live, deleted; /* the current version; the one before the last deletion */
    int64_t deleted_at;
};

/* The keys in the range at one revision of a backup. */
struct state {
    struct undelete *u;
    struct arena arena;
    struct keymap map;
    struct entry *entries;
    int64_t revision, compacted;
    int64_t older_revision; /* see undelete_older_revision */
    const char *parent_hint;
    int64_t deleted_at, earlier_deletion; /* the last two deletions in the range; 0 = none */
};

/* --- choosing the lineage ----------------------------------------------------------------------------------------- */

/* If the server's own backups end before the time, the lineage that covers it is a drill or another cluster. */
static int check_cluster(struct undelete *u, const struct restore_point *past)
{
    const struct session_call what = {MAINTENANCE_STATUS, true, u->session.timeout_ms};
    const struct backup_catalog *catalog = &past->destination.catalog;
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    Etcdserverpb__StatusResponse *response;
    const char *error = session_unary(&u->session, &what, &request.base, &etcdserverpb__status_response__descriptor,
                                      (ProtobufCMessage **)&response);
    if (error != NULL || response->header == NULL) {
        return cli_fail(CLI_ERROR,
                        "cannot compare that lineage with the server's cluster: %s. To use it, pass --lineage %" PRIx64,
                        error != NULL ? error : "the response has no header", past->plan.lineage->about.id);
    }
    const uint64_t cluster_id = response->header->cluster_id;
    for (size_t i = 0; i < catalog->count && past->plan.lineage->cluster_id != cluster_id; i++) {
        if (catalog->lineages[i].cluster_id == cluster_id && catalog->lineages[i].about.start_s <= past->aim.time_s) {
            return cli_fail(CLI_ERROR,
                            "the server is in cluster %" PRIx64 ", whose backups do not cover that time. "
                            "Pass an earlier --at, or choose a lineage:%s",
                            cluster_id, backup_choices_text(u->arena, catalog));
        }
    }
    return CLI_OK;
}

int undelete_reach(struct undelete *u, struct restore_point *past)
{
    past->read_only = true;
    const int status = restore_point_reach(u->session.call, u->from, NULL, past);
    if (status == CLI_OK && u->from_lineage == 0 && past->backup != NULL) {
        u->from_lineage = past->backup->lineage.id;
    }
    return status == CLI_OK && past->plan.chosen_by_time ? check_cluster(u, past) : status;
}

/* Returns 0 if the server does not tell, as etcd, the gRPC proxy and earlier releases do not. */
static uint64_t server_lineage(struct undelete *u)
{
    const struct session_call what = {"/kedgepb.Insight/Vitals", true, u->session.timeout_ms};
    Kedgepb__VitalsRequest request = KEDGEPB__VITALS_REQUEST__INIT;
    Kedgepb__Vitals *vitals;
    enum grpc_code code;
    const char *error = session_unary_code(&u->session, u->session.client, u->arena, &what, &request.base,
                                           &kedgepb__vitals__descriptor, (ProtobufCMessage **)&vitals, &code);
    return error == NULL ? vitals->lineage : 0;
}

/* Lineages use the same revisions for different writes, so a backup's revisions alone prove nothing. */
void undelete_warn_of_other_lineage(struct undelete *u, bool is_ahead_of_server)
{
    const uint64_t own = server_lineage(u);
    const char *doubt;
    if (own == 0 || u->from_lineage == 0) {
        doubt = "may be from another lineage";
    } else if (own != u->from_lineage) {
        doubt = "is from another lineage";
    } else if (is_ahead_of_server) { /* a copied or rolled-back data directory keeps its lineage */
        doubt = "is ahead of the cluster";
    } else {
        return;
    }
    fprintf(stderr,
            "Warning: the cluster's history does not have this deletion, and the backup in %s %s. The cluster may have "
            "had other values for %s, so check them\n",
            redact_url(u->arena, u->from), doubt, u->range);
}

/* --- reading one state -------------------------------------------------------------------------------------------- */

static void take_row(void *arg, int64_t revision, bool tombstone, const struct row_fields *row)
{
    struct state *s = arg;
    bool in_range = s->u->end.len == 0 ? bytes_equal(row->key, s->u->start)
                                       : bytes_has_prefix(row->key, cli_arg(s->u->session.call, 0));
    undelete_progress(s->u, "Reading the backup: revision %" PRId64, revision);
    if (!in_range) {
        return;
    }
    struct keymap_node *node = keymap_find(&s->map, row->key);
    struct entry *e = node != NULL ? container_of(node, struct entry, node) : arena_zalloc(&s->arena, sizeof *e);
    if (node == NULL) {
        e->key = arena_copy(&s->arena, row->key);
        e->next = s->entries;
        s->entries = e;
        keymap_insert(&s->map, &e->node, e->key);
    }
    if (!tombstone) {
        e->live.value.len = 0;
        buffer_append(&e->live.value, row->value.data, row->value.len);
        e->live.created = row->create_revision;
        e->live.lease = row->lease;
        return;
    }
    buffer_free(&e->deleted.value);
    e->deleted = e->live;
    e->live = (struct version){0};
    e->deleted_at = revision;
    if (revision != s->deleted_at) {
        s->earlier_deletion = s->deleted_at;
        s->deleted_at = revision;
    }
}

static void state_free(struct state *s)
{
    for (struct entry *e = s->entries; e != NULL; e = e->next) {
        buffer_free(&e->live.value);
        buffer_free(&e->deleted.value);
    }
    keymap_free(&s->map);
    arena_free(&s->arena);
}

int64_t undelete_older_revision(const struct undelete *u, const struct restore_point *past, int64_t compacted)
{
    const struct backup_lineage *lineage = past->plan.lineage;
    if (lineage == NULL || cli_given(u->session.call, "backup")) {
        return 0;
    }
    for (size_t i = 0; i < lineage->backup_count; i++) {
        if (backup_manifest_is_good(&lineage->backups[i]) && lineage->backups[i].revision < compacted) {
            const int64_t reached = backup_reach(lineage, &lineage->backups[i]).end.revision;
            return reached < compacted ? reached : compacted - 1;
        }
    }
    return 0;
}

int undelete_step_back(struct undelete *u, int64_t compacted, int64_t older_revision, undelete_state_reader *read,
                       void *arg)
{
    CHECK(older_revision != 0 && older_revision < compacted);
    bool is_complete = false;
    undelete_progress(u, "Searching older backups: revision %" PRId64, compacted - 1);
    const int status = read(arg, compacted - 1, &is_complete);
    if (status != CLI_OK || is_complete) {
        return status;
    }
    undelete_add_gap(u, older_revision + 1, compacted - 1);
    return read(arg, older_revision, &is_complete);
}

const char *undelete_parent_hint(const struct undelete *u, const struct restore_point *past)
{
    const struct backup_lineage *lineage = past->plan.lineage;
    if (lineage == NULL || lineage->about.parent == 0 ||
        backup_catalog_lineage(&past->destination.catalog, lineage->about.parent) == NULL) {
        return "";
    }
    return arena_printf(u->arena, ". For a deletion before %s, when this lineage started, pass --lineage %" PRIx64,
                        backup_time_text(u->arena, lineage->about.start_s), lineage->about.parent);
}

/* Call state_free even after an error. The backup may have compacted the revision: see is_complete. */
static int state_read(struct undelete *u, struct backup_restore_goal aim, struct state *s)
{
    struct restore_point past = {.aim = aim};
    struct kv_validation_facts facts = {0};
    *s = (struct state){.u = u};
    keymap_init(&s->map, 0);
    int status = undelete_reach(u, &past);
    status = status != CLI_OK ? status : restore_point_scan(u->session.call, &past, take_row, s, &facts);
    s->revision = past.at_revision != 0 ? past.at_revision : facts.revision;
    s->compacted = facts.compact_revision;
    s->older_revision = undelete_older_revision(u, &past, s->compacted);
    s->parent_hint = undelete_parent_hint(u, &past);
    restore_point_end(&past);
    if (status == CLI_OK && s->revision > facts.revision) {
        return cli_fail(CLI_ERROR, "%s has no revision %" PRId64 ": it ends at revision %" PRId64,
                        redact_url(u->arena, u->from), s->revision, facts.revision);
    }
    return status;
}

static bool is_complete(const struct state *s)
{
    return s->revision >= s->compacted;
}

/* Collects the keys that the state has (deleted_at 0) or that one deletion removed, and checks which exist now. The keys
 * point into the state. */
static int collect(const struct state *s, int64_t deleted_at, struct undelete_keys *out)
{
    for (const struct entry *e = s->entries; e != NULL; e = e->next) {
        const struct version *v = deleted_at == 0 ? &e->live : &e->deleted;
        if (v->created != 0 && (deleted_at == 0 || e->deleted_at == deleted_at)) {
            undelete_add(out, (struct undelete_key){.key = e->key,
                                                    .value = buffer_bytes(&v->value),
                                                    .created = deleted_at == 0 ? v->created : 0,
                                                    .lease = v->lease});
        }
    }
    undelete_sort(out);
    return undelete_mark_existing(s->u, out);
}

/* Selects these keys for restoring, and copies them out of their state. */
static void choose(struct undelete *u, const struct undelete_keys *keys, int64_t revision)
{
    u->revision = revision;
    for (size_t i = 0; i < keys->count; i++) {
        struct undelete_key key = keys->items[i];
        key.key = arena_copy(u->arena, key.key);
        key.value = key.state == UNDELETE_MISSING ? arena_copy(u->arena, key.value) : (struct bytes){0};
        undelete_add(&u->keys, key);
    }
}

/* --- the latest deletion ------------------------------------------------------------------------------------------ */

/* Sets u->keys if the state shows a deletion. A key that is live in the state but missing from the cluster was deleted
 * after all deletions in the state's history. Re-created keys count too, so a second run chooses the same deletion. */
static int choose_deletion(struct undelete *u, const struct state *s, bool newest)
{
    struct undelete_keys live = {0}, deleted = {0};
    int status = collect(s, 0, &live);
    if (status == CLI_OK && s->deleted_at > s->compacted && s->deleted_at != 0) {
        status = collect(s, s->deleted_at, &deleted);
    }
    size_t later = live.count - undelete_count(&live, UNDELETE_UNTOUCHED);
    size_t missing = undelete_count(&deleted, UNDELETE_MISSING);
    if (status == CLI_OK && newest && later > 0 && missing > 0) {
        status = cli_fail(CLI_ERROR,
                          "there are two deletions to choose from for %s. Pass one of these:\n"
                          "  --revision %" PRId64 "  for the keys deleted after the end of the backup (%zu)\n"
                          "  --revision %" PRId64 "  to also restore the keys deleted at revision %" PRId64 " (%zu)",
                          u->range, s->revision, later, s->deleted_at - 1, s->deleted_at, missing);
    } else if (status == CLI_OK && later > 0) {
        choose(u, &live, s->revision);
    } else if (status == CLI_OK && deleted.count > 0) {
        choose(u, &deleted, s->deleted_at - 1);
        u->deleted_at = s->deleted_at;
        u->earlier_deletion = s->earlier_deletion;
    }
    free(live.items);
    free(deleted.items);
    return status;
}

static int replace_state(void *arg, int64_t revision, bool *complete)
{
    struct state *s = arg;
    state_free(s);
    const int status = state_read(s->u, (struct backup_restore_goal){.revision = revision}, s);
    *complete = is_complete(s);
    return status;
}

static int fail_not_found(const struct state *s, int64_t deleted_at, int64_t newest)
{
    const struct undelete *u = s->u;
    const char *next = "To use an older backup, pass --at or --revision";
    if (s->older_revision == 0) {
        next = arena_printf(u->arena,
                            "Check the key and --prefix, or pass a backup that was taken while the keys existed%s",
                            s->parent_hint);
    }
    if (deleted_at != 0) {
        return cli_fail(CLI_ERROR, "%s has a deletion for %s at revision %" PRId64 ", but not the deleted values. %s",
                        redact_url(u->arena, u->from), u->range, deleted_at, next);
    }
    return cli_fail(CLI_ERROR, "found no deletion for %s in %s (%s). %s", u->range, redact_url(u->arena, u->from),
                    undelete_searched(u, s->compacted > 1 ? s->compacted : 1, newest), next);
}

static int find_latest_deletion(struct undelete *u, struct state *s)
{
    int64_t newest = s->revision;
    int64_t known = 0; /* a deletion at the very revision of a compaction: its values are in an older state */
    for (int step = 0;; step++) {
        int status = choose_deletion(u, s, step == 0);
        if (status != CLI_OK || (u->keys.count > 0 && (known == 0 || u->deleted_at == 0))) {
            return status;
        }
        int64_t older = s->older_revision;
        if (known != 0) {
            return fail_not_found(s, known, newest);
        }
        known = s->deleted_at;
        if (older == 0 || step == UNDELETE_MAX_STEPS_BACK) {
            return fail_not_found(s, known, newest);
        }
        status = undelete_step_back(u, s->compacted, older, replace_state, s);
        if (status != CLI_OK) {
            return cli_fail(status, "could not search the older backups for the deletion. Pass --at or --revision");
        }
    }
}

static int take_state(struct undelete *u, const struct state *s)
{
    struct undelete_keys live = {0};
    if (!is_complete(s)) {
        return cli_fail(CLI_ERROR,
                        "%s has no revision %" PRId64 ": the backup is compacted at revision %" PRId64
                        ". Pass the revision of an older backup, or omit --at and --revision",
                        redact_url(u->arena, u->from), s->revision, s->compacted);
    }
    int status = collect(s, 0, &live);
    choose(u, &live, s->revision);
    free(live.items);
    return status;
}

/* The backup has the deletion, and ends at revision `end`. */
static int confirm_deletion(struct undelete *u, int64_t end)
{
    int status = undelete_check_is_latest(u, u->deleted_at, end, NULL, NULL);
    if (status == CLI_OK) {
        status = undelete_check_values_are_latest(u);
    }
    if (status == CLI_OK) {
        undelete_warn_of_gaps(u);
    }
    return status;
}

/* The backup does not have the deletion, so the keys may have changed before it. */
static int confirm_last_values(struct undelete *u)
{
    const int status = undelete_check_values_are_latest(u);
    if (status != CLI_OK) {
        return status;
    }
    fprintf(stderr, "Warning: %s has these values only up to revision %" PRId64 ". Any later changes are not included",
            redact_url(u->arena, u->from), u->revision);
    if (u->gap_first != 0) {
        fprintf(stderr, ". Its history has a gap between revisions %" PRId64 " and %" PRId64, u->gap_first - 1,
                u->gap_last + 1);
    }
    fputc('\n', stderr);
    return CLI_OK;
}

int undelete_find_in_backup(struct undelete *u)
{
    struct state state;
    int status = state_read(u, u->aim, &state);
    const int64_t end = state.revision;
    if (status == CLI_OK) {
        status = undelete_has_aim(u) ? take_state(u, &state) : find_latest_deletion(u, &state);
    }
    if (status == CLI_OK && !undelete_has_aim(u)) {
        status = u->deleted_at != 0 ? confirm_deletion(u, end) : confirm_last_values(u);
    }
    state_free(&state);
    return status;
}
