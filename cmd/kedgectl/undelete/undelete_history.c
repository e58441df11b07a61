/* Finds deleted keys in the history of the running cluster. Only --at needs kedge; the rest uses etcd's API. */
#include "base/os/clock.h"
#include "base/text/gotext.h"
#include "base/text/human.h"
#include "base/text/redact.h"
#include "cmd/kedgectl/undelete/undelete.h"
#include "grpc/insight.pb-c.h"
#include <inttypes.h>

enum {
    WINDOW_REVISIONS = 1000, /* how far back the first watch starts */
    WINDOW_GROWTH = 8,
    POLL_MS = 20,
    HISTORY_LIMIT = 10000, /* the most changes that a History call returns */
};

/* --- the latest deletion ------------------------------------------------------------------------------------------ */

struct replay {
    int64_t start, end; /* revisions, both included */
    int64_t compacted;  /* set if the server has compacted `start` */
    bool done;
    undelete_deletion_visitor *visit;
    void (*visit_with_value)(void *arg, const Mvccpb__KeyValue *deleted, int64_t revision); /* instead of `visit` */
    void *arg;
};

static void take_deletion(void *arg, struct bytes key, int64_t revision)
{
    struct undelete *u = arg;
    if (revision != u->deleted_at) {
        u->earlier_deletion = u->deleted_at;
        u->deleted_at = revision;
        u->keys.count = 0;
    }
    undelete_add(&u->keys, (struct undelete_key){.key = arena_copy(u->arena, key)});
}

static int take_response(struct undelete *u, struct replay *replay, const Etcdserverpb__WatchResponse *response)
{
    if (response->compact_revision != 0) {
        replay->compacted = response->compact_revision;
        replay->done = true;
        return CLI_OK;
    }
    if (response->canceled) {
        return cli_fail(CLI_ERROR, "cannot watch the history of %s: %s", u->range, response->cancel_reason);
    }
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv, *deleted = response->events[i]->prev_kv;
        if (kv->mod_revision > replay->end) {
            continue;
        }
        if (replay->visit != NULL) {
            replay->visit(replay->arg, bytes_of(kv->key.data, kv->key.len), kv->mod_revision);
        } else if (deleted != NULL) {
            replay->visit_with_value(replay->arg, deleted, kv->mod_revision);
        }
    }
    bool is_progress = response->watch_id == -1 && !response->created;
    replay->done = is_progress && response->header->revision >= replay->end;
    return CLI_OK;
}

static struct client_stream *watch_deletions(struct undelete *u, const struct replay *replay)
{
    Etcdserverpb__WatchCreateRequest__FilterType no_put = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.key = pb_binary(u->start);
    create.range_end = pb_binary(u->end);
    create.start_revision = replay->start;
    create.prev_kv = replay->visit_with_value != NULL;
    create.filters = &no_put;
    create.n_filters = 1;
    create.fragment = true;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    struct client_stream *stream = client_stream_open(u->session.client, WATCH_WATCH, 0);
    client_stream_send(stream, &request.base);
    return stream;
}

/* The server responds to a progress request only when the watch has caught up, and ignores it before that. */
static void request_progress(struct client_stream *stream)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    client_stream_send(stream, &request.base);
}

static int replay_deletions(struct undelete *u, struct replay *replay)
{
    struct client_stream *stream = watch_deletions(u, replay);
    uint64_t heard_ns = clock_monotonic_ns();
    int status = CLI_OK;
    for (bool created = false; status == CLI_OK && !replay->done;) {
        struct arena arena = {0};
        struct client_status ended;
        Etcdserverpb__WatchResponse *response;
        int got = client_stream_receive(stream, POLL_MS, &etcdserverpb__watch_response__descriptor, &arena,
                                        (ProtobufCMessage **)&response, &ended);
        if (got > 0) {
            created = true;
            heard_ns = response->watch_id == -1 ? heard_ns : clock_monotonic_ns();
            status = take_response(u, replay, response);
        } else if (got < 0) {
            status = cli_fail(CLI_ERROR, "%s", session_failure(&u->session, u->session.client, &arena, &ended, false));
        } else if ((clock_monotonic_ns() - heard_ns) / 1000000 > u->session.timeout_ms) {
            status = cli_fail(CLI_ERROR, "timed out while searching the history for the latest deletion. Raise "
                                         "--command-timeout, or pass --revision");
        } else if (created) {
            request_progress(stream);
        }
        undelete_progress(u, "Searching the history from revision %" PRId64, replay->start);
        arena_free(&arena);
    }
    client_stream_close(stream);
    return status;
}

static int replay_uncompacted(struct undelete *u, struct replay replay, int64_t *compacted)
{
    while (replay.start <= replay.end) {
        int status = replay_deletions(u, &replay);
        if (status != CLI_OK || replay.compacted == 0) {
            return status;
        }
        *compacted = replay.compacted;
        replay.start = replay.compacted + 1;
        replay.compacted = 0;
        replay.done = false;
    }
    return CLI_OK;
}

int undelete_visit_deletions(struct undelete *u, int64_t start, int64_t end, undelete_deletion_visitor *visit,
                             void *arg, int64_t *compacted)
{
    return replay_uncompacted(u, (struct replay){.start = start, .end = end, .visit = visit, .arg = arg}, compacted);
}

struct latest_deletion {
    undelete_key_filter *filter;
    const void *arg;
    int64_t revision;
};

static void take_latest_deletion(void *arg, struct bytes key, int64_t revision)
{
    struct latest_deletion *latest = arg;
    if (latest->filter == NULL || latest->filter(latest->arg, key)) {
        latest->revision = revision;
    }
}

int undelete_check_is_latest(struct undelete *u, int64_t deletion, int64_t end, undelete_key_filter *filter,
                             const void *arg)
{
    struct latest_deletion latest = {filter, arg, 0};
    int64_t current = 0, compacted = 0;
    int status = undelete_current_revision(u, &current);
    if (status == CLI_OK) {
        status = undelete_visit_deletions(u, deletion, current, take_latest_deletion, &latest, &compacted);
    }
    /* After a restore without a bump, a later deletion can have a lower revision. */
    if (status == CLI_OK && latest.revision == 0) {
        const int64_t last = deletion <= current ? deletion - 1 : current;
        status = undelete_visit_deletions(u, 1, last, take_latest_deletion, &latest, &compacted);
    }
    undelete_add_gap(u, end + 1, compacted);
    if (status == CLI_OK && latest.revision == 0) {
        undelete_warn_of_other_lineage(u, end > current);
    }
    if (status != CLI_OK || latest.revision == 0 || latest.revision == deletion) {
        return status;
    }
    return cli_fail(CLI_ERROR,
                    "the cluster has another deletion for %s, at revision %" PRId64 ", which %s lacks. To undo that "
                    "deletion, omit --from. To undo the one in the backup, pass --revision %" PRId64,
                    u->range, latest.revision, redact_url(u->arena, u->from), u->revision);
}

struct other_values {
    const struct undelete_keys *keys;
    int64_t *deleted_at; /* for each key, its last deletion if that removed another value; else 0 */
};

static void compare_deleted_value(void *arg, const Mvccpb__KeyValue *deleted, int64_t revision)
{
    struct other_values *other = arg;
    const struct undelete_key *key = undelete_find(other->keys, bytes_of(deleted->key.data, deleted->key.len));
    if (key == NULL || key->state != UNDELETE_MISSING) {
        return;
    }
    const bool same = bytes_equal(key->value, bytes_of(deleted->value.data, deleted->value.len));
    other->deleted_at[key - other->keys->items] = same ? 0 : revision;
}

static int fail_other_value(const struct undelete *u, struct bytes key, int64_t deleted_at)
{
    return cli_fail(CLI_ERROR,
                    "when %s was deleted at revision %" PRId64 ", it had another value than in %s. To "
                    "restore that value, omit --from and pass --revision %" PRId64 ". To use the backup's "
                    "values, keep --from and pass --revision %" PRId64,
                    gotext_quoted_bytes(u->arena, key), deleted_at, redact_url(u->arena, u->from), deleted_at - 1,
                    u->revision);
}

/* This compares values, because a restore without a bump uses the backup's revisions again. */
int undelete_check_values_are_latest(struct undelete *u)
{
    struct other_values other = {&u->keys, arena_zalloc(u->arena, u->keys.count * sizeof *other.deleted_at)};
    struct replay replay = {.start = 1, .visit_with_value = compare_deleted_value, .arg = &other};
    int64_t compacted = 0;
    int status = undelete_current_revision(u, &replay.end);
    if (status == CLI_OK) {
        status = replay_uncompacted(u, replay, &compacted);
    }
    for (size_t i = 0; status == CLI_OK && i < u->keys.count; i++) {
        if (other.deleted_at[i] != 0) {
            return fail_other_value(u, u->keys.items[i].key, other.deleted_at[i]);
        }
    }
    return status;
}

static int fail_no_deletion(const struct undelete *u, int64_t compacted)
{
    if (compacted <= 1) {
        return cli_fail(CLI_ERROR, "the server's history has no deletion for %s%s", u->range,
                        u->end.len == 0 ? ". To restore all keys that start with it, add --prefix" : "");
    }
    return cli_fail(CLI_ERROR,
                    "the server's history has no deletion for %s, but everything before revision %" PRId64
                    " is compacted. To undo an older deletion, add --from with a snapshot file, a backup directory or "
                    "an s3:// destination",
                    u->range, compacted);
}

/* A watch only runs forward, and a long history is slow to replay. So the search starts near the end and widens until it
 * also covers some revisions before the deletion, to notice a series of deletions. */
static int find_latest_deletion(struct undelete *u, int64_t current)
{
    int64_t oldest = 1;
    for (int64_t window = 2 * (int64_t)WINDOW_REVISIONS;;) {
        struct replay replay = {.start = current - oldest > window ? current - window : oldest,
                                .end = current,
                                .visit = take_deletion,
                                .arg = u};
        u->deleted_at = u->earlier_deletion = 0;
        u->keys.count = 0;
        int status = replay_deletions(u, &replay);
        if (status != CLI_OK) {
            return status;
        }
        if (replay.compacted > current) {
            return undelete_fail_compacted(u, current);
        }
        if (replay.compacted != 0) {
            oldest = replay.compacted;
        } else if (replay.start == oldest || u->deleted_at - replay.start >= WINDOW_REVISIONS) {
            break;
        } else {
            window = window > current / WINDOW_GROWTH ? current : window * WINDOW_GROWTH;
        }
    }
    u->revision = u->deleted_at - 1;
    undelete_sort(&u->keys);
    return u->deleted_at != 0 ? CLI_OK : fail_no_deletion(u, oldest);
}

/* --- the revision at a time --------------------------------------------------------------------------------------- */

/* The first change at or after --at. */
struct first_change {
    int64_t revision, time_s;
    int64_t compacted;
};

/* Asks for the newest changes in a range. If there are more, *split is a key at which to divide the range. */
static int ask_history(struct undelete *u, struct bytes start, struct bytes end, struct first_change *first,
                       struct bytes *split)
{
    const struct session_call what = {"/kedgepb.Insight/History", true, u->session.timeout_ms};
    Kedgepb__HistoryRequest request = KEDGEPB__HISTORY_REQUEST__INIT;
    Kedgepb__HistoryResponse *response;
    struct arena arena = {0};
    request.key = pb_binary(start);
    request.range_end = pb_binary(end);
    request.since = u->aim.time_s;
    request.limit = HISTORY_LIMIT;
    *split = (struct bytes){0};
    enum grpc_code code;
    const char *error =
        session_unary_code(&u->session, u->session.client, &arena, &what, &request.base,
                           &kedgepb__history_response__descriptor, (ProtobufCMessage **)&response, &code);
    if (code == GRPC_UNIMPLEMENTED) {
        error = "this server does not record the time of changes (etcd does not)";
    } else if (error == NULL && response->more && end.len == 0) {
        error = arena_printf(&arena, "one key has changed more than %d times since then", HISTORY_LIMIT);
    } else if (error == NULL) {
        const Kedgepb__Change *oldest = response->n_changes > 0 ? response->changes[response->n_changes - 1] : NULL;
        first->compacted = response->compact_revision;
        if (oldest != NULL && oldest->revision < first->revision) {
            first->revision = oldest->revision;
            first->time_s = oldest->time;
        }
        if (oldest != NULL && response->more) {
            *split = arena_copy(u->arena, bytes_of(oldest->key.data, oldest->key.len));
        }
    }
    int status = error == NULL
                     ? CLI_OK
                     : cli_fail(CLI_ERROR, "cannot find the revision for --at: %s. Use --revision instead", error);
    undelete_progress(u, "Searching the history for %s", human_time(&arena, u->aim.time_s));
    arena_free(&arena);
    return status;
}

/* The History RPC has no pagination, so a range with too many changes is split. */
static int find_first_change(struct undelete *u, struct bytes start, struct bytes end, struct first_change *first)
{
    for (;;) {
        struct bytes split, none;
        int status = ask_history(u, start, end, first, &split);
        if (status != CLI_OK || split.len == 0) {
            return status;
        }
        status = bytes_equal(start, split) ? CLI_OK : find_first_change(u, start, split, first);
        status = status != CLI_OK ? status : ask_history(u, split, (struct bytes){0}, first, &none);
        if (status != CLI_OK) {
            return status;
        }
        start = undelete_successor(u->arena, split);
    }
}

static int find_revision_at_time(struct undelete *u, int64_t current)
{
    const struct bytes all = bytes_of("", 1);
    const char *time = human_time(u->arena, u->aim.time_s);
    struct first_change first = {.revision = current + 1, .time_s = u->aim.time_s};
    int status = find_first_change(u, u->start, u->end, &first);
    /* A compaction may have removed the first changes in the range. Changes to other keys show whether it came later. */
    if (status == CLI_OK && first.compacted > 0) {
        status = find_first_change(u, all, all, &first);
    }
    u->revision = first.revision - 1;
    if (status == CLI_OK && (first.time_s == 0 || u->revision < first.compacted)) {
        return cli_fail(CLI_ERROR,
                        "the server's history does not reach back to %s: %s. Pass --revision, or add --from with a "
                        "backup directory or an s3:// destination",
                        time,
                        u->revision < first.compacted
                            ? "it is compacted"
                            : "this member does not know the times of those writes, but another member may");
    }
    return status;
}

int undelete_find_revision(struct undelete *u)
{
    int64_t current;
    int status = undelete_current_revision(u, &current);
    if (status != CLI_OK) {
        return status;
    }
    if (u->aim.revision > current) {
        return cli_fail(CLI_ERROR, "--revision %" PRId64 " is in the future: the cluster is at revision %" PRId64,
                        u->aim.revision, current);
    }
    if (!undelete_has_aim(u)) {
        return find_latest_deletion(u, current);
    }
    u->revision = u->aim.revision;
    return u->aim.time_s != 0 ? find_revision_at_time(u, current) : CLI_OK;
}

int undelete_find_in_history(struct undelete *u)
{
    int status = undelete_find_revision(u);
    if (status == CLI_OK && undelete_has_aim(u)) {
        status = undelete_list(u);
    }
    status = status != CLI_OK ? status : undelete_mark_existing(u, &u->keys);
    return status != CLI_OK ? status : undelete_load_values(u);
}
