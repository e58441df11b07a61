/* The check kubernetes command: its flags, the pass criteria, the search for the largest cluster, and the output. */
#include "base/text/gojson.h"
#include "base/text/shell.h"
#include "cmd/kedgectl/check/check.h"
#include "cmd/kedgectl/check/kube.h"
#include "cmd/kedgectl/check/verbs.h"
#include <signal.h>
#include <stdlib.h>

#define WRITE_P99_MS 100
#define WATCH_LAG_P99_MS 1000
#define DISPATCH_P99_MS 20
#define GENERATOR_CPU 0.9
#define MAX_NODES 1000000
#define CONFIRM_DURATIONS 5

static int read_count(const struct cli_call *call, const char *flag, unsigned least, unsigned most, unsigned *out)
{
    int64_t value = cli_number(call, flag);
    *out = (unsigned)value;
    return value >= least && value <= most ? 0
                                           : cli_fail(CLI_BAD_ARGS, "--%s must be from %u to %u", flag, least, most);
}

static int read_options(const struct cli_call *call, struct kube_options *o)
{
    const char *dialect = cli_string(call, "dialect"), *format = cli_string(call, "write-out");
    int64_t duration = cli_number(call, "duration"), compact = cli_number(call, "compact-interval");
    *o = (struct kube_options){.prefix = cli_string(call, "prefix"),
                               .dialect_138 = strcmp(dialect, "1.38") == 0,
                               .list_storm = cli_bool(call, "list-storm"),
                               .join_storm = cli_bool(call, "join-storm"),
                               .duration_ns = (uint64_t)duration,
                               .compact_ns = (uint64_t)compact};
    if (call->arg_count > 0) {
        return cli_fail(CLI_BAD_ARGS, "check kubernetes takes no arguments; set the size with --nodes");
    }
    if (!o->dialect_138 && strcmp(dialect, "1.37") != 0) {
        return cli_fail(CLI_BAD_ARGS, "--dialect must be 1.37 (also for earlier versions) or 1.38");
    }
    if (strcmp(format, "simple") != 0 && strcmp(format, "json") != 0) {
        return cli_fail(CLI_BAD_ARGS, "--write-out must be simple or json for check kubernetes");
    }
    if (*o->prefix == '\0') {
        return cli_fail(CLI_BAD_ARGS, "--prefix must not be empty, because the check deletes all keys with the prefix");
    }
    if (duration < (int64_t)KUBE_SECOND) {
        return cli_fail(CLI_BAD_ARGS, "--duration must be at least 1s");
    }
    if (compact != 0 && compact < (int64_t)KUBE_SECOND) {
        return cli_fail(CLI_BAD_ARGS, "--compact-interval must be 0 or at least 1s");
    }
    bool bad = read_count(call, "nodes", 1, MAX_NODES, &o->nodes) != 0 ||
               read_count(call, "api-servers", 1, KUBE_MAX_API_SERVERS, &o->api_servers) != 0 ||
               read_count(call, "pods-per-node", 0, 1000, &o->pods_per_node) != 0 ||
               read_count(call, "pod-churn", 0, 1000, &o->pod_churn) != 0;
    return bad ? CLI_BAD_ARGS : 0;
}

/* --- pass criteria ------------------------------------------------------------------------------------------------ */

static bool writes_fast(const struct kube_result *r)
{
    return kube_latency_ms(&r->write, 0.99) < WRITE_P99_MS;
}

static bool watches_fast(const struct kube_result *r)
{
    return kube_latency_ms(&r->watch_lag, 0.99) < WATCH_LAG_P99_MS;
}

static bool watches_exact(const struct kube_result *r)
{
    return r->missed == 0 && r->out_of_order == 0 && r->watches_cancelled == 0;
}

static bool generator_behind(const struct kube_result *r)
{
    return kube_latency_ms(&r->dispatch, 0.99) > DISPATCH_P99_MS || r->generator_cpu > GENERATOR_CPU;
}

static bool passed(const struct kube_result *r)
{
    return r->stopped == NULL && r->errors == 0 && r->writes > 0 && writes_fast(r) && watches_fast(r) &&
           watches_exact(r);
}

/* --- output ------------------------------------------------------------------------------------------------------- */

static const char *verdict(bool good)
{
    return good ? "PASS" : "FAIL";
}

static double per_second(const struct kube_result *r, uint64_t count)
{
    return r->seconds > 0 ? (double)count / r->seconds : 0;
}

static void print_latency(const char *name, const struct kube_latency *l)
{
    if (l->count > 0) {
        printf("  %-17s p50 %.1f ms, p99 %.1f ms, max %.1f ms\n", name, kube_latency_ms(l, 0.5),
               kube_latency_ms(l, 0.99), kube_latency_ms(l, 1));
    }
}

static void print_text(const struct kube_options *o, const struct kube_result *r)
{
    if (r->seconds > 0) {
        printf("%u nodes, %u API servers, Kubernetes %s: %.0f writes/s, %.2f MB/s for %.0f s\n", o->nodes,
               o->api_servers, o->dialect_138 ? "1.38" : "1.37", per_second(r, r->writes),
               per_second(r, r->bytes) / 1e6, r->seconds);
        print_latency("Writes:", &r->write);
        print_latency("Watch lag:", &r->watch_lag);
        print_latency("Controller GETs:", &r->get);
        print_latency("Controller lists:", &r->consistent_list);
        print_latency("Pod GETs:", &r->pod_get);
        print_latency("Consistent reads:", &r->read);
        print_latency("Lists:", &r->list);
        printf("%s: Write p99 must be below %d ms\n", verdict(writes_fast(r)), WRITE_P99_MS);
        printf("%s: Watch lag p99 must be below %d ms\n", verdict(watches_fast(r)), WATCH_LAG_P99_MS);
        printf(
            "%s: Each watcher must see each revision once (%llu events, %llu missed, %llu repeated or out of order)\n",
            verdict(watches_exact(r)), (unsigned long long)r->events, (unsigned long long)r->missed,
            (unsigned long long)r->out_of_order);
    }
    if (r->errors > 0) {
        printf("FAIL: %llu requests failed, the first with: %s\n", (unsigned long long)r->errors, r->first_error);
    }
    if (r->stopped != NULL) {
        printf("FAIL: Stopped early: %s\n", r->stopped);
    } else if (r->writes == 0) {
        puts("FAIL: No write was made; raise --duration or --nodes");
    }
    if (generator_behind(r)) {
        printf("WARNING: The load generator could not keep up (%.1f ms late at p99, %.0f%% of a core). The latencies "
               "include its delay. Run it on an idle machine.\n",
               kube_latency_ms(&r->dispatch, 0.99), r->generator_cpu * 100);
    }
    fflush(stdout);
}

static void json_latency(struct buffer *out, const char *name, const struct kube_latency *l)
{
    buffer_printf(out, ",\"%s\":{\"count\":%llu,\"p50_ms\":%.3f,\"p99_ms\":%.3f,\"max_ms\":%.3f}", name,
                  (unsigned long long)l->count, kube_latency_ms(l, 0.5), kube_latency_ms(l, 0.99),
                  kube_latency_ms(l, 1));
}

static const char *json_bool(bool value)
{
    return value ? "true" : "false";
}

static void json_run(struct buffer *out, const struct kube_options *o, const struct kube_result *r)
{
    const struct {
        const char *name;
        uint64_t value;
    } counts[] = {
        {"nodes", o->nodes},
        {"api_servers", o->api_servers},
        {"writes", r->writes},
        {"value_bytes", r->bytes},
        {"conflicts", r->conflicts},
        {"compactions", r->compactions},
        {"listed_keys", r->listed_keys},
        {"events", r->events},
        {"events_missed", r->missed},
        {"events_out_of_order", r->out_of_order},
        {"watches_cancelled", r->watches_cancelled},
        {"reconnects", r->reconnects},
        {"errors", r->errors},
    };
    buffer_printf(out, "{\"pass\":%s,\"dialect\":\"%s\",\"seconds\":%.3f,\"writes_per_second\":%.1f",
                  json_bool(passed(r)), o->dialect_138 ? "1.38" : "1.37", r->seconds, per_second(r, r->writes));
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        buffer_printf(out, ",\"%s\":%llu", counts[i].name, (unsigned long long)counts[i].value);
    }
    json_latency(out, "write", &r->write);
    json_latency(out, "watch_lag", &r->watch_lag);
    json_latency(out, "get", &r->get);
    json_latency(out, "consistent_list", &r->consistent_list);
    json_latency(out, "pod_get", &r->pod_get);
    json_latency(out, "consistent_read", &r->read);
    json_latency(out, "list", &r->list);
    json_latency(out, "generator_delay", &r->dispatch);
    buffer_printf(out, ",\"generator_cpu\":%.3f,\"generator_behind\":%s,\"each_revision_once\":%s,\"first_error\":",
                  r->generator_cpu, json_bool(generator_behind(r)), json_bool(watches_exact(r)));
    gojson_string(out, bytes_str(r->first_error));
    buffer_printf(out, ",\"stopped\":");
    gojson_string(out, bytes_str(r->stopped != NULL ? r->stopped : ""));
    buffer_printf(out, "}");
}

/* --- runs --------------------------------------------------------------------------------------------------------- */

struct check {
    struct session session;
    struct kube_options options;
    struct kube_result result; /* of the last run */
    bool json;
    struct buffer runs; /* their JSON objects, separated by commas */
};

/* Runs the load once and cleans up. Returns the exit status of the cleanup. */
static int run_once(struct check *c)
{
    int64_t deleted_at;
    kube_run(&c->session, &c->options, &c->result);
    if (c->json) {
        buffer_printf(&c->runs, "%s", c->runs.len > 0 ? "," : "");
        json_run(&c->runs, &c->options, &c->result);
    } else {
        print_text(&c->options, &c->result);
    }
    const char *error = check_delete_keys(&c->session, CHECK_CLEANUP_MS, &deleted_at);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "cannot delete the keys of the check: %s. Delete them with: %s del --prefix %s",
                        error, c->session.call->program->name, shell_quote(&c->session.call->arena, c->options.prefix));
    }
    return check_tidy(&c->session, deleted_at, stderr);
}

static int run_single(struct check *c)
{
    int status = run_once(c);
    bool good = status == 0 && passed(&c->result);
    if (c->json) {
        printf("%.*s\n", (int)c->runs.len, (const char *)c->runs.data);
    } else {
        puts(verdict(good));
    }
    return good ? CLI_OK : CLI_ERROR;
}

/* NULL if the last run says how fast the store is; otherwise why it does not. */
static const char *why_inconclusive(const struct kube_result *r, int status)
{
    return status != 0                            ? "the cleanup failed"
           : r->stopped != NULL && !r->overloaded ? r->stopped
           : !watches_exact(r)                    ? "a watcher lost or repeated events"
                                                  : NULL;
}

/* A store can outlast a short run on its queues and caches. So this repeats the run for longer, and lowers *nodes by a
 * tenth until it passes. Returns NULL, or why the size is not confirmed. */
static const char *confirm(struct check *c, unsigned *nodes, int *status)
{
    c->options.duration_ns *= CONFIRM_DURATIONS;
    for (; *nodes > 0; *nodes -= *nodes > 10 ? *nodes / 10 : 1) {
        fprintf(stderr, "%u nodes: confirming with a run that is %d times as long\n", *nodes, CONFIRM_DURATIONS);
        c->options.nodes = *nodes;
        *status = run_once(c);
        const char *problem = why_inconclusive(&c->result, *status);
        /* A run that was too slow refutes its size, also if it then stopped early, as it does near the quota. */
        bool refuted = *status == 0 && !check_interrupted() && watches_exact(&c->result) &&
                       !(writes_fast(&c->result) && watches_fast(&c->result));
        if (!refuted && (problem != NULL || passed(&c->result))) {
            return problem;
        }
    }
    return NULL;
}

/* Doubles the size until a run fails, then bisects to within a tenth. */
static int find_max(struct check *c)
{
    const struct kube_result *r = &c->result;
    unsigned good = 0, bad = 0;
    const char *limit = NULL; /* what ended the search, if the store's speed did not */
    const char *unconfirmed = NULL;
    int status;
    for (;;) {
        status = run_once(c);
        unconfirmed = why_inconclusive(r, status);
        if (unconfirmed != NULL) {
            limit = unconfirmed;
            break;
        }
        if (passed(r)) {
            good = c->options.nodes;
        } else {
            bad = c->options.nodes;
            limit = generator_behind(r) ? "the load generator could not keep up" : NULL;
        }
        if (good == MAX_NODES || (bad != 0 && bad - good <= (good > 10 ? good / 10 : 1))) {
            limit = good == MAX_NODES ? "the check simulates no more nodes" : limit;
            break;
        }
        c->options.nodes = bad != 0 ? (good + bad) / 2 : good < MAX_NODES / 2 ? good * 2 : MAX_NODES;
    }
    unconfirmed = unconfirmed != NULL ? unconfirmed : confirm(c, &good, &status);
    if (c->json) {
        printf("{\"max_nodes\":%u,\"confirmed\":%s,\"limited_by\":\"%s\",\"runs\":[%.*s]}\n", good,
               json_bool(good > 0 && unconfirmed == NULL), limit != NULL ? limit : "", (int)c->runs.len,
               (const char *)c->runs.data);
    } else {
        printf(good > 0 ? "The largest cluster that passed has %u nodes.\n" : "No run passed.\n", good);
        if (limit != NULL) {
            printf("The store's limit was not found: %s.\n", limit);
        }
        if (good > 0 && unconfirmed != NULL) {
            printf("No longer run has confirmed that size: %s.\n", unconfirmed);
        }
    }
    return status == 0 && good > 0 && watches_exact(r) && !check_interrupted() ? CLI_OK : CLI_ERROR;
}

int verb_check_kubernetes(struct cli_call *call)
{
    struct check *c = arena_zalloc(&call->arena, sizeof *c);
    int status = read_options(call, &c->options);
    status = status != 0 ? status : session_open(&c->session, call);
    if (status != 0) {
        return status;
    }
    c->json = c->session.printer.format == PRINT_JSON;
    status = check_expect_no_keys(&c->session, "'");
    if (status == 0) {
        check_catch_signal(SIGINT);
        check_catch_signal(SIGTERM);
        status = cli_bool(call, "find-max") ? find_max(c) : run_single(c);
    }
    buffer_free(&c->runs);
    return session_end(&c->session, status);
}
