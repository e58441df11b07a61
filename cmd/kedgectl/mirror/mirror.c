/* The make-mirror command: copies the keys of one cluster to another, then replicates every change in order until it
 * is interrupted or fails. Either cluster can be kedge or etcd.
 *
 * The initial copy reads pages of keys at one revision and sends their puts concurrently, because they are
 * independent. Changes are applied sequentially, one transaction per source revision, split at --max-txn-ops.
 * Resending after a broken connection is harmless, because the puts and deletes carry the latest state and stay in
 * order.
 *
 * A key that was deleted from the source while no mirror ran stays in the destination, because it might belong to
 * another client. Only --delete removes it. On exit, the command prints the --rev at which to resume without missing
 * a change. */
#include "cmd/kedgectl/mirror/mirror.h"

#include "base/net/loop.h"
#include "cmd/common/signals.h"
#include "cmd/kedgectl/mirror/verbs.h"
#include <stdio.h>
#include <unistd.h>

#define PROGRESS_MS 30000
#define REOPEN_MS 200

static void print_progress(struct loop_timer *timer)
{
    struct mirror *m = container_of(timer, struct mirror, progress_timer);
    struct loop *loop = client_loop(m->session->client);
    printf("%lld\n", (long long)m->copied);
    fflush(stdout);
    loop_timer_set(loop, timer, loop_now_ms(loop) + PROGRESS_MS);
}

/* --- the revision to resume from ---------------------------------------------------------------------------------- */

static _Atomic int64_t reached; /* the first revision not copied yet; 0 during the initial copy */

static void print_resume_hint(void)
{
    char text[96] = "To resume from here: --rev=", digits[24];
    size_t len = strlen(text), count = 0;
    int64_t revision = reached;
    if (revision == 0) {
        return;
    }
    for (; revision > 0; revision /= 10) {
        digits[count++] = (char)('0' + revision % 10);
    }
    while (count > 0) {
        text[len++] = digits[--count];
    }
    text[len++] = '\n';
    ssize_t written = write(STDERR_FILENO, text, len);
    (void)written;
}

static void on_ending(int number)
{
    print_resume_hint();
    raise(number);
}

static void note_reached(struct mirror *m, int64_t next_revision)
{
    m->next_revision = next_revision;
    reached = next_revision;
}

/* --- replicating changes ------------------------------------------------------------------------------------------ */

static const char *add_event(struct mirror_txn *txn, const Mvccpb__Event *event)
{
    ProtobufCBinaryData key = mirror_dest_key(txn->mirror, txn->arena, event->kv->key);
    return event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? mirror_txn_delete(txn, key)
                                                            : mirror_txn_put(txn, key, event->kv->value);
}

static const char *take_events(struct mirror *m, struct arena *arena, const Etcdserverpb__WatchResponse *r)
{
    struct mirror_txn txn = {.mirror = m, .arena = arena};
    const char *error = NULL;
    int64_t revision = 0;
    txn.ops = arena_alloc(arena, (r->n_events + 1) * sizeof(Etcdserverpb__RequestOp *));
    for (size_t i = 0; i < r->n_events && error == NULL; i++) {
        const Mvccpb__Event *event = r->events[i];
        if (event->kv == NULL) {
            continue;
        }
        if (revision != 0 && event->kv->mod_revision != revision) {
            error = mirror_txn_commit(&txn);
        }
        revision = event->kv->mod_revision;
        error = error != NULL ? error : add_event(&txn, event);
    }
    error = error != NULL ? error : mirror_txn_commit(&txn);
    if (error == NULL && revision != 0) {
        note_reached(m, revision + 1);
    }
    return error;
}

static const char *take_answer(struct mirror *m, struct arena *arena, const Etcdserverpb__WatchResponse *r)
{
    if (r->compact_revision != 0) {
        return error_text(ERR_COMPACTED);
    }
    if (r->canceled) {
        return *r->cancel_reason != '\0' ? r->cancel_reason : "the source canceled the watch";
    }
    bool progress = r->n_events == 0 && !r->created && r->header != NULL;
    if (progress && r->header->revision >= m->next_revision) { /* no changes to copy up to this revision */
        note_reached(m, r->header->revision + 1);
    }
    return take_events(m, arena, r);
}

static struct client_stream *open_watch(struct mirror *m)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    struct client_stream *stream = client_stream_open(m->session->client, WATCH_WATCH, 0);
    mirror_range(&m->session->call->arena, m->prefix, &create.key, &create.range_end);
    create.start_revision = m->next_revision;
    create.progress_notify = true; /* keeps the position current, so that an idle source can be compacted */
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    client_stream_send(stream, &request.base);
    return stream;
}

/* Applies changes until the stream breaks (returns NULL) or a permanent error occurs. */
static const char *follow_stream(struct mirror *m)
{
    struct client_stream *stream = open_watch(m);
    struct client_status status = {0};
    struct arena arena = {0};
    ProtobufCMessage *message;
    const char *error = NULL;
    while (error == NULL && client_stream_receive(stream, -1, &etcdserverpb__watch_response__descriptor, &arena,
                                                  &message, &status) > 0) {
        mirror_answered(m, m->session->client);
        const Etcdserverpb__WatchResponse *answer = (const Etcdserverpb__WatchResponse *)message;
        if (answer->canceled && login_renew(answer->cancel_reason, m->session->client)) {
            break;
        }
        error = mirror_copy_error(m, take_answer(m, &arena, answer));
        arena_reset(&arena);
    }
    bool final = status.code == GRPC_PERMISSION_DENIED || status.code == GRPC_UNAUTHENTICATED ||
                 status.code == GRPC_UNIMPLEMENTED || status.code == GRPC_INVALID_ARGUMENT;
    if (error == NULL && final) {
        error = session_error(&m->session->call->arena, status.code, status.text, false);
    }
    client_stream_close(stream);
    arena_free(&arena);
    return error;
}

static const char *follow(struct mirror *m)
{
    for (;;) {
        const char *error = follow_stream(m);
        if (error != NULL) {
            return error;
        }
        usleep(REOPEN_MS * 1000);
    }
}

/* The source has compacted changes that were not mirrored, because the destination or the mirror was down. */
static bool is_compacted(const char *error)
{
    /* Several errors share this gRPC code, so only etcd's exact text identifies this one. */
    return strcmp(error, error_text(ERR_COMPACTED)) == 0;
}

/* --- the command -------------------------------------------------------------------------------------------------- */

static int check_flags(const struct cli_call *call)
{
    if (cli_bool(call, "delete") && cli_number(call, "rev") > 1) {
        return cli_fail(CLI_BAD_ARGS, "--delete needs the initial copy, which --rev skips: choose one");
    }
    if (cli_bool(call, "no-dest-prefix") && *cli_string(call, "dest-prefix") != '\0') {
        return cli_fail(CLI_BAD_ARGS,
                        "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    }
    return 0;
}

static const char *mirror(struct mirror *m)
{
    const struct cli_call *call = m->session->call;
    struct loop *loop = client_loop(m->session->client);
    int64_t revision = cli_number(call, "rev");
    m->progress_timer.fire = print_progress;
    loop_timer_set(loop, &m->progress_timer, loop_now_ms(loop) + PROGRESS_MS);
    signals_catch(on_ending);
    /* With --rev, the initial copy is skipped, and replication starts at that revision. */
    m->next_revision = revision;
    const char *error = revision > 1 ? NULL : mirror_copy(m);
    for (;;) {
        if (error == NULL) {
            reached = m->next_revision;
            error = follow(m);
        }
        if (!is_compacted(error) || !m->deletes) {
            break;
        }
        fprintf(stderr, "The source has compacted changes that were not mirrored yet: comparing all keys again\n");
        reached = 0;
        error = mirror_copy(m);
    }
    loop_timer_stop(loop, &m->progress_timer);
    if (!is_compacted(error)) {
        print_resume_hint();
    }
    return error;
}

int verb_make_mirror(struct cli_call *call)
{
    struct session s;
    struct session_tls to;
    struct login other_login;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "make-mirror takes one destination argument");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    const char *const endpoints[] = {call->args[0], NULL};
    status = check_flags(call);
    status = status != 0 ? status : session_check_endpoints(endpoints);
    status = status != 0 ? status : session_read_tls_flags(call, "dest-", &to);
    if (status != 0) {
        return session_end(&s, status);
    }
    login_read_flags(call, "dest-", "Destination Password: ", &other_login);
    const char *other = cli_string(call, "dest-prefix"), *prefix = cli_string(call, "prefix");
    struct mirror m = {
        .session = &s,
        .prefix = prefix,
        .other_prefix = cli_bool(call, "no-dest-prefix") || *other != '\0' ? other : prefix,
        .max_ops = (size_t)cli_number(call, "max-txn-ops"),
        .deletes = cli_bool(call, "delete"),
    };
    client_free(s.client);
    s.client = mirror_client(&m, NULL, s.endpoints, &s.tls, &s.login);
    m.destination = mirror_client(&m, client_loop(s.client), endpoints, &to, &other_login);
    const char *error = mirror(&m);
    status = cli_fail(CLI_ERROR, "%s", error);
    client_free(m.destination);
    return session_end(&s, status);
}
