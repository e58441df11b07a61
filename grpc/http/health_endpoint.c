/* Runs the health checks behind /health, /livez and /readyz, and counts their results. */
#include "grpc/http/health_endpoint.h"

#include "base/error.h"
#include "base/log_limit.h"
#include "grpc/metrics/metrics_endpoint.h"
#include <stdio.h>

/* A health request in progress. It makes at most one linearizable read, which its checks share. */
struct health {
    struct core_request barrier;
    struct core *core;
    struct http1_request *request;
    void (*answer)(struct health *health, int read_error);
    unsigned checks; /* the requested checks, as bits of enum check */
    int start_refusal;
    bool verbose;
};

static void read_done(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct health *health = barrier->owner;
    health->answer(health, error);
}

static void aborted(struct http1_request *request)
{
    struct health *health = request->state;
    core_cancel(health->core, &health->barrier);
}

static void ask(struct health *health, bool linearizable)
{
    if (!linearizable) {
        health->answer(health, 0);
        return;
    }
    health->barrier.done = read_done;
    health->barrier.owner = health;
    health->request->state = health;
    health->request->on_abort = aborted;
    int error = health->start_refusal != 0 ? health->start_refusal : core_barrier(health->core, &health->barrier);
    if (error != 0) {
        health->answer(health, error);
    }
}

/* --- result counters for /metrics --------------------------------------------------------------------------------- */

#define CHECK_COUNT 4 /* number of values in enum check */

static struct {
    uint64_t successes, failures; /* of /health */
    struct {
        uint64_t good, bad;
        bool last;
    } checks[2 * CHECK_COUNT]; /* of /livez, then of /readyz */
} counts;

static void count_check(const struct http1_request *request, size_t check, bool good)
{
    size_t page = request->path.len > 1 && request->path.data[1] == 'r';
    counts.checks[page * CHECK_COUNT + check].last = good;
    counts.checks[page * CHECK_COUNT + check].good += good;
    counts.checks[page * CHECK_COUNT + check].bad += !good;
}

/* --- /health ------------------------------------------------------------------------------------------------------ */

static bool excluded(struct http1_request *request, const char *name)
{
    struct bytes value;
    for (size_t i = 0; (value = http1_query(request, "exclude", i)).data != NULL; i++) {
        if (bytes_equal(value, bytes_str(name))) {
            return true;
        }
    }
    return false;
}

static const char *alarm_reason(struct core *core, struct http1_request *request)
{
    if (kv_alarm(core_kv(core), ETCDSERVERPB__ALARM_TYPE__NOSPACE) && !excluded(request, "NOSPACE")) {
        return "ALARM NOSPACE";
    }
    if (kv_alarm(core_kv(core), ETCDSERVERPB__ALARM_TYPE__CORRUPT) && !excluded(request, "CORRUPT")) {
        return "ALARM CORRUPT";
    }
    return NULL;
}

static void unhealthy(struct http1_request *request, const char *reason)
{
    counts.failures++;
    const char *output = arena_printf(&request->arena, "{\"health\":\"false\",\"reason\":\"%s\"}", reason);
    log_limited(LOG_WARN, log_source("", reason), "/health error", log_str("output", output),
                log_int("status-code", 503));
    http1_error(request, 503, output);
}

static void health_answer(struct health *health, int read_error)
{
    if (read_error != 0) {
        unhealthy(health->request, arena_printf(&health->request->arena, "RANGE ERROR:%s", error_text(read_error)));
    } else {
        counts.successes++;
        http1_respond_text(health->request, 200, "text/plain; charset=utf-8", "{\"health\":\"true\",\"reason\":\"\"}");
    }
}

static void health_get(struct health *health)
{
    struct http1_request *request = health->request;
    bool serializable = bytes_equal(http1_query(request, "serializable", 0), bytes_str("true"));
    const char *reason = alarm_reason(health->core, request);
    if (reason == NULL && !serializable && core_files_missing(health->core)) {
        reason = "THIS MEMBER'S DATA FILES ARE MISSING";
    }
    if (reason == NULL && !serializable && core_degraded(health->core)) {
        reason = "NO SPACE ON THIS MEMBER'S DISK";
    }
    if (reason == NULL && !serializable && core_disk_hangs(health->core)) {
        reason = "THIS MEMBER'S DISK HANGS";
    }
    if (reason == NULL && !serializable && core_refusal(health->core) != 0) {
        reason = "THIS MEMBER IS BEHIND";
    }
    if (reason == NULL && !serializable && !core_has_leader(health->core)) {
        reason = "RAFT NO LEADER";
    }
    if (reason != NULL) {
        unhealthy(request, reason);
        return;
    }
    health->answer = health_answer;
    ask(health, !serializable);
}

/* --- /livez, /readyz ---------------------------------------------------------------------------------------------- */

enum check { DATA_CORRUPTION = 1, SERIALIZABLE_READ = 2, LINEARIZABLE_READ = 4, NON_LEARNER = 8 };

static const struct {
    enum check check;
    const char *name;
} check_names[] = {
    {DATA_CORRUPTION, "data_corruption"},
    {SERIALIZABLE_READ, "serializable_read"},
    {LINEARIZABLE_READ, "linearizable_read"},
    {NON_LEARNER, "non_learner"},
};
_Static_assert(sizeof check_names / sizeof check_names[0] == CHECK_COUNT, "a row for each");

/* Returns the reason why the check fails, or NULL if it passes. */
static const char *check_failure(struct health *health, enum check check, int read_error)
{
    const struct kv_member *self;
    switch (check) {
    case DATA_CORRUPTION:
        return kv_alarm(core_kv(health->core), ETCDSERVERPB__ALARM_TYPE__CORRUPT) ? "alarm activated: CORRUPT" : NULL;
    case SERIALIZABLE_READ:
        return NULL; /* the event loop is running, so a local read would succeed */
    case LINEARIZABLE_READ:
        return core_disk_hangs(health->core)      ? "this member's disk is not responding"
               : core_files_missing(health->core) ? error_text(ERR_MEMBER_FILES_MISSING)
               : read_error != 0                  ? error_text(read_error)
                                                  : NULL;
    case NON_LEARNER:
        self = kv_member(core_kv(health->core), core_member_id(health->core));
        return self != NULL && self->learner ? "not supported for learner" : NULL;
    }
    return NULL;
}

static void checks_answer(struct health *health, int read_error)
{
    struct buffer lines = {0};
    bool failed = false;
    for (size_t i = 0; i < CHECK_COUNT; i++) {
        if (!(health->checks & check_names[i].check)) {
            continue;
        }
        const char *failure = check_failure(health, check_names[i].check, read_error);
        count_check(health->request, i, failure == NULL);
        failed |= failure != NULL;
        if (failure != NULL) {
            buffer_printf(&lines, "[-]%s failed: %s\n", check_names[i].name, failure);
        } else {
            buffer_printf(&lines, "[+]%s ok\n", check_names[i].name);
        }
    }
    struct http1_request *request = health->request;
    if (failed) {
        const char *reason = arena_printf(&request->arena, "%.*s", (int)lines.len, (const char *)lines.data);
        log_limited(LOG_ERROR, log_source("", reason), "Health check error", log_bytes("path", request->path),
                    log_str("reason", reason), log_int("status-code", 503));
        http1_error(request, 503, reason);
    } else {
        if (!health->verbose) {
            lines.len = 0;
        }
        buffer_printf(&lines, "ok\n");
        http1_set(request, "X-Content-Type-Options", "nosniff");
        http1_respond(request, 200, "text/plain; charset=utf-8", buffer_bytes(&lines));
    }
    buffer_free(&lines);
}

static void checks_get(struct health *health, unsigned checks)
{
    for (size_t i = 0; i < CHECK_COUNT; i++) {
        if (excluded(health->request, check_names[i].name)) {
            checks &= ~(unsigned)check_names[i].check;
        }
    }
    health->checks = checks;
    health->verbose = http1_query(health->request, "verbose", 0).data != NULL;
    health->answer = checks_answer;
    ask(health, (checks & LINEARIZABLE_READ) != 0 && !core_disk_hangs(health->core)); /* a read would hang too */
}

/* A check appears in the metrics only after it has run once. */
static void print_checks(struct buffer *out, bool totals)
{
    static const char *const pages[] = {"livez", "readyz"};
    const char *name = totals ? "etcd_server_healthchecks_total" : "etcd_server_healthcheck";
    for (size_t i = 0; i < 2 * CHECK_COUNT; i++) {
        uint64_t good = counts.checks[i].good;
        uint64_t bad = counts.checks[i].bad;
        char labels[128];
        int len = snprintf(labels, sizeof labels, "type=\"%s\",name=\"%s\"", pages[i / CHECK_COUNT],
                           check_names[i % CHECK_COUNT].name);
        if (!totals && good + bad > 0) {
            metrics_row(out, name, labels, counts.checks[i].last);
        }
        if (totals && good > 0) {
            snprintf(labels + len, sizeof labels - (size_t)len, ",status=\"success\"");
            metrics_row(out, name, labels, (double)good);
        }
        if (totals && bad > 0) {
            snprintf(labels + len, sizeof labels - (size_t)len, ",status=\"error\"");
            metrics_row(out, name, labels, (double)bad);
        }
    }
}

static void print_metrics(struct metrics_source *source, struct buffer *out)
{
    (void)source;
    metrics_counter(out, "etcd_server_health_success", "Total number of successful /health checks.", counts.successes);
    metrics_counter(out, "etcd_server_health_failures", "Total number of failed /health checks.", counts.failures);
    metrics_head(out, "etcd_server_healthcheck", "gauge",
                 "Result of the most recent run of each health check (1 is success).");
    print_checks(out, false);
    metrics_head(out, "etcd_server_healthchecks_total", "counter",
                 "Total number of checks run by /livez and /readyz, by result.");
    print_checks(out, true);
}

void health_metrics_add(struct metrics_source *source, struct metrics_endpoint *page)
{
    *source = (struct metrics_source){.print = print_metrics};
    metrics_endpoint_add(page, source);
}

/* Returns the checks that a path selects, or 0 for /health. */
static unsigned checks_of(struct bytes path)
{
    static const struct {
        const char *page;
        unsigned checks;
    } pages[] = {{"/livez", SERIALIZABLE_READ},
                 {"/readyz", DATA_CORRUPTION | SERIALIZABLE_READ | LINEARIZABLE_READ | NON_LEARNER}};
    for (size_t i = 0; i < 2; i++) {
        if (bytes_equal(path, bytes_str(pages[i].page))) {
            return pages[i].checks;
        }
        for (size_t j = 0; j < CHECK_COUNT; j++) {
            char text[64];
            snprintf(text, sizeof text, "%s/%s", pages[i].page, check_names[j].name);
            if ((pages[i].checks & check_names[j].check) && bytes_equal(path, bytes_str(text))) {
                return check_names[j].check;
            }
        }
    }
    return 0;
}

void health_endpoint(struct core *core, int start_refusal, struct http1_request *request)
{
    unsigned checks = checks_of(request->path);
    struct health *health = arena_zalloc(&request->arena, sizeof *health);
    health->core = core;
    health->start_refusal = start_refusal;
    health->request = request;
    if (checks == 0) {
        health_get(health);
    } else {
        checks_get(health, checks);
    }
}
