/* The scrub command: starts a scrub on one member after another, and follows each to its end. */
#include "base/os/clock.h"
#include "base/text/escape.h"
#include "base/text/gojson.h"
#include "base/text/human.h"
#include "cmd/common/endpoints.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "grpc/insight.pb-c.h"
#include <inttypes.h>
#include <stdio.h>

#define EXIT_CORRUPT 6
#define POLL_MS 100
#define PROGRESS_MS 2000
#define RESTART_WAIT_MS 120000 /* a member that rebuilds its database does not respond meanwhile */
#define TEXT_BYTES 1024

struct target {
    const struct session *s;
    const char *endpoint;
    struct client *client;
    struct arena arena; /* of the last response */
    Kedgepb__Scrub scrub;
};

static char *text_of(const char *text)
{
    return (char *)(uintptr_t)text;
}

/* Returns NULL after an error, and stores the error as the scrub's failure reason. */
static const Kedgepb__Integrity *ask(struct target *t, bool start)
{
    const struct session_call what = {"/kedgepb.Insight/Scrub", true,
                                      start || t->s->timeout_ms > RESTART_WAIT_MS ? t->s->timeout_ms : RESTART_WAIT_MS};
    Kedgepb__ScrubRequest request = KEDGEPB__SCRUB_REQUEST__INIT;
    ProtobufCMessage *response;
    enum grpc_code code;
    request.start = start;
    arena_free(&t->arena);
    const char *error = session_unary_code(t->s, t->client, &t->arena, &what, &request.base,
                                           &kedgepb__integrity__descriptor, &response, &code);
    if (error == NULL) {
        return (const Kedgepb__Integrity *)response;
    }
    t->scrub.state = KEDGEPB__SCRUB__STATE__FAILED;
    t->scrub.reason = text_of(code != GRPC_UNIMPLEMENTED ? error
                                                         : "this server cannot scrub: it is etcd, an older kedge, or a "
                                                           "proxy with --namespace");
    return NULL;
}

/* Handles a scrub that the member no longer reports. If the member restarted to repair itself, the repair's cause is
 * the result. Otherwise a later scrub is followed instead. */
static void handle_lost_scrub(struct target *t, const Kedgepb__Integrity *now)
{
    if (now->repair != NULL && now->repair->time >= t->scrub.started_ms / 1000) {
        t->scrub.state = KEDGEPB__SCRUB__STATE__CORRUPT;
        t->scrub.reason = now->repair->cause;
        t->scrub.action = text_of("the member has started a repair; see kedgectl status");
    } else if (now->scrub != NULL && now->scrub->started_ms > t->scrub.started_ms) {
        t->scrub = *now->scrub;
    } else {
        t->scrub.state = KEDGEPB__SCRUB__STATE__FAILED;
        t->scrub.reason = text_of("the member restarted during the scrub, or the endpoint leads to several members");
    }
}

static void follow(struct target *t)
{
    uint64_t shown_ns = clock_monotonic_ns();
    for (bool start = true; t->scrub.state == KEDGEPB__SCRUB__STATE__RUNNING; start = false) {
        clock_rest_ns(start ? 0 : (uint64_t)POLL_MS * 1000000);
        const Kedgepb__Integrity *now = ask(t, start);
        if (now == NULL) {
            return;
        }
        if (now->scrub == NULL || (!start && now->scrub->started_ms != t->scrub.started_ms)) {
            handle_lost_scrub(t, now);
            continue;
        }
        t->scrub = *now->scrub;
        if (t->scrub.total_bytes > 0 && clock_monotonic_ns() - shown_ns >= (uint64_t)PROGRESS_MS * 1000000) {
            fprintf(stderr, "Scrubbing %s: %.0f%% of %s\n", t->endpoint,
                    100 * (double)t->scrub.checked_bytes / (double)t->scrub.total_bytes,
                    human_bytes(&t->arena, t->scrub.total_bytes));
            shown_ns = clock_monotonic_ns();
        }
    }
}

static const char *printable(struct target *t, const char *text)
{
    return escape_text_into(arena_alloc(&t->arena, TEXT_BYTES), TEXT_BYTES, bytes_str(text));
}

static void print_text(struct target *t)
{
    const Kedgepb__Scrub *scrub = &t->scrub;
    if (scrub->state == KEDGEPB__SCRUB__STATE__CLEAN) {
        printf("%s: no corruption in %s (took %.1f s)%s\n", t->endpoint, human_bytes(&t->arena, scrub->checked_bytes),
               (double)scrub->took_ms / 1000,
               scrub->cached ? "; the file system refuses direct reads, so some pages came from memory" : "");
    } else if (scrub->state == KEDGEPB__SCRUB__STATE__CORRUPT) {
        printf("%s: corrupt: %s\n%s: %s\n", t->endpoint, printable(t, scrub->reason), t->endpoint,
               printable(t, scrub->action));
    } else {
        fprintf(stderr, "Failed to scrub %s: %s\n", t->endpoint, printable(t, scrub->reason));
    }
}

static void print_json(const struct target *t)
{
    const Kedgepb__Scrub *scrub = &t->scrub;
    struct buffer out = {0};
    buffer_printf(&out, "{\"endpoint\":");
    gojson_string(&out, bytes_str(t->endpoint));
    buffer_printf(&out,
                  ",\"result\":\"%s\",\"checked_bytes\":%" PRIu64 ",\"took_ms\":%" PRIu64 ",\"cached\":%s,\"reason\":",
                  scrub->state == KEDGEPB__SCRUB__STATE__CLEAN     ? "clean"
                  : scrub->state == KEDGEPB__SCRUB__STATE__CORRUPT ? "corrupt"
                                                                   : "failed",
                  scrub->checked_bytes, scrub->took_ms, scrub->cached ? "true" : "false");
    gojson_string(&out, bytes_str(scrub->reason));
    printf("%.*s}\n", (int)out.len, (const char *)out.data);
    buffer_free(&out);
}

static int scrub_endpoint(const struct session *s, const char *endpoint)
{
    struct target t = {
        .s = s, .endpoint = endpoint, .client = endpoints_client(s, endpoint), .scrub = KEDGEPB__SCRUB__INIT};
    follow(&t);
    if (s->printer.format == PRINT_JSON) {
        print_json(&t);
    } else {
        print_text(&t);
    }
    fflush(stdout);
    client_free(t.client);
    arena_free(&t.arena);
    return t.scrub.state == KEDGEPB__SCRUB__STATE__CLEAN     ? CLI_OK
           : t.scrub.state == KEDGEPB__SCRUB__STATE__CORRUPT ? EXIT_CORRUPT
                                                             : CLI_ERROR;
}

int verb_scrub(struct cli_call *call)
{
    struct session s;
    const char *const *endpoints;
    size_t count;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "scrub takes no arguments; choose the members with --endpoints or --cluster");
    }
    int status = endpoints_open(&s, call, &endpoints, &count);
    if (status != 0) {
        return status;
    }
    for (size_t i = 0; i < count; i++) {
        int result = scrub_endpoint(&s, endpoints[i]);
        status = result > status ? result : status;
    }
    return session_end(&s, status);
}
