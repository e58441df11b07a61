/* The check perf and check datascale commands, with etcdctl's workloads, thresholds and output. */
#include "cmd/kedgectl/check/check.h"
#include "base/net/loop.h"
#include "base/text/gotext.h"
#include "base/text/shell.h"
#include "cmd/common/ops.h"
#include "cmd/common/page.h"
#include "cmd/kedgectl/check/load.h"
#include "cmd/kedgectl/check/verbs.h"
#include <signal.h>
#include <stdlib.h>

#define FETCH_MS 30000
#define MB (1024.0 * 1024.0)

/* The parameters of one --load size. */
struct model {
    const char *name, *long_name;
    unsigned rate, perf_clients; /* check perf: puts per second, for PERF_SECONDS */
    unsigned keys, data_clients; /* check datascale */
};

static const struct model models[] = {
    {"s", "small", 150, 50, 10000, 50},
    {"m", "medium", 1000, 200, 100000, 200},
    {"l", "large", 8000, 500, 1000000, 500},
    {"xl", "xLarge", 15000, 1000, 3000000, 1000},
};

enum {
    PERF_SECONDS = 60,
    PERF_KEY_BYTES = 256,
    PERF_VALUE_BYTES = 1024,
    DATA_KEY_BYTES = 512,
    DATA_VALUE_BYTES = 512,
};

/* Returns the model that --load names, or prints an error and returns NULL. */
static const struct model *find_model(const struct cli_call *call)
{
    const char *name = cli_string(call, "load");
    for (size_t i = 0; i < sizeof models / sizeof models[0]; i++) {
        if (strcmp(name, models[i].name) == 0 || strcmp(name, models[i].long_name) == 0) {
            return &models[i];
        }
    }
    cli_fail(CLI_BAD_FEATURE, "unknown load option %s%s", name, cli_advice(" (s, m, l or xl)"));
    return NULL;
}

/* --- before and after --------------------------------------------------------------------------------------------- */

static void range_of_prefix(struct session *s, ProtobufCBinaryData *key, ProtobufCBinaryData *end)
{
    static const ProtobufCBinaryData zero = {.len = 1, .data = (uint8_t *)(uintptr_t) "\0"};
    const char *prefix = cli_string(s->call, "prefix");
    *key = *prefix == '\0' ? zero : session_bytes(prefix);
    *end = *prefix == '\0' ? zero : ops_prefix_end(&s->call->arena, *key);
}

/* The prefix must have no keys, because the cleanup would delete them along with the check's own. */
int check_expect_no_keys(struct session *s, const char *quote)
{
    struct cli_call *call = s->call;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    struct session_call what = {KV_RANGE, true, 0};
    range_of_prefix(s, &request.key, &request.range_end);
    request.limit = 1;
    const char *error = session_unary(s, &what, &request.base, &etcdserverpb__range_response__descriptor,
                                      (ProtobufCMessage **)&response);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    if (response->n_kvs > 0) {
        const char *prefix = cli_string(call, "prefix");
        return cli_fail(CLI_INVALID_INPUT, "prefix %s has keys. Delete with %s%s del --prefix %s%s first",
                        gotext_quoted(&call->arena, prefix), quote, call->program->name,
                        shell_quote(&call->arena, prefix), quote);
    }
    return 0;
}

const char *check_delete_keys(struct session *s, uint64_t timeout_ms, int64_t *revision)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__DeleteRangeResponse *response;
    struct session_call what = {KV_DELETE_RANGE, false, timeout_ms};
    range_of_prefix(s, &request.key, &request.range_end);
    const char *error = session_unary(s, &what, &request.base, &etcdserverpb__delete_range_response__descriptor,
                                      (ProtobufCMessage **)&response);
    *revision = error == NULL && response->header != NULL ? response->header->revision : 0;
    return error;
}

static int compact(struct session *s, int64_t revision, FILE *out)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    ProtobufCMessage *response;
    struct session_call what = {KV_COMPACT, false, CHECK_CLEANUP_MS};
    request.revision = revision;
    request.physical = true;
    fprintf(out, "Compacting with revision %lld\n", (long long)revision);
    const char *error =
        session_unary(s, &what, &request.base, &etcdserverpb__compaction_response__descriptor, &response);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    fprintf(out, "Compacted with revision %lld\n", (long long)revision);
    return 0;
}

static int defragment(struct session *s, const char *endpoint, FILE *out)
{
    const char *const one[] = {endpoint, NULL};
    const char *quoted = gotext_quoted(&s->call->arena, endpoint);
    struct client_options options = session_options(s, one);
    Etcdserverpb__DefragmentRequest request = ETCDSERVERPB__DEFRAGMENT_REQUEST__INIT;
    ProtobufCMessage *response;
    struct session_call what = {MAINTENANCE_DEFRAGMENT, false, CHECK_CLEANUP_MS};
    struct client *client = client_new(client_loop(s->client), &options);
    fprintf(out, "Defragmenting %s\n", quoted);
    const char *error = session_unary_on(s, client, &s->call->arena, &what, &request.base,
                                         &etcdserverpb__defragment_response__descriptor, &response);
    client_free(client);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    fprintf(out, "Defragmented %s\n", quoted);
    return 0;
}

/* Runs after the check's keys have been deleted. */
int check_tidy(struct session *s, int64_t deleted_at, FILE *out)
{
    int status = 0;
    if (cli_bool(s->call, "auto-compact") && deleted_at != 0) {
        status = compact(s, deleted_at, out);
    }
    bool all = cli_bool(s->call, "auto-defrag");
    for (size_t i = 0; all && status == 0 && s->endpoints[i] != NULL; i++) {
        status = defragment(s, s->endpoints[i], out);
    }
    return status;
}

static void print_errors(const struct load_result *result)
{
    if (result->errors != NULL) {
        printf("FAIL: too many errors\n");
    }
    for (const struct load_error *e = result->errors; e != NULL; e = e->next) {
        printf("FAIL: ERROR(%s) -> %llu\n", e->text, (unsigned long long)e->count);
    }
}

/* --- perf --------------------------------------------------------------------------------------------------------- */

static volatile sig_atomic_t interrupted;

static void on_interrupt(int number)
{
    (void)number;
    interrupted = 1;
}

void check_catch_signal(int number)
{
    struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND};
    sigaction(number, &action, NULL);
}

bool check_interrupted(void)
{
    return interrupted;
}

static int report_performance(const struct load_result *r, unsigned rate)
{
    bool good = r->errors == NULL;
    print_errors(r);
    if (r->per_second / rate <= 0.9) {
        printf("FAIL: Throughput too low: %d writes/s\n", (int)r->per_second + 1);
        good = false;
    } else {
        printf("PASS: Throughput is %d writes/s\n", (int)r->per_second + 1);
    }
    if (r->slowest_s > 0.5) {
        printf("Slowest request took too long: %fs\n", r->slowest_s);
        good = false;
    } else {
        printf("PASS: Slowest request took %fs\n", r->slowest_s);
    }
    if (r->deviation_s > 0.1) {
        printf("Stddev too high: %fs\n", r->deviation_s);
        good = false;
    } else {
        printf("PASS: Stddev is %fs\n", r->deviation_s);
    }
    puts(good ? "PASS" : "FAIL");
    return good ? CLI_OK : CLI_ERROR;
}

static int run_perf(struct session *s, const struct model *model)
{
    struct load_options options = {
        .prefix = cli_string(s->call, "prefix"),
        .key_bytes = PERF_KEY_BYTES,
        .value_bytes = PERF_VALUE_BYTES,
        .clients = model->perf_clients,
        .rate = model->rate,
        .seconds = PERF_SECONDS,
        .stopped = check_interrupted,
    };
    struct load_bar bar;
    int64_t deleted_at;
    check_catch_signal(SIGINT);
    struct load_result result = load_run(s, &options, &bar);
    const char *error = check_delete_keys(s, CHECK_CLEANUP_MS, &deleted_at);
    if (error != NULL) {
        printf("FAIL: Cleanup failed during key deletion: ERROR(%s)\n", error);
    }
    int status = check_tidy(s, deleted_at, stdout);
    return status != 0 ? status : report_performance(&result, model->rate);
}

/* The common part of perf and datascale. `quote` surrounds the command in the error for a prefix that has keys. */
static int check(struct cli_call *call, const char *quote, int (*run)(struct session *, const struct model *))
{
    struct session s;
    const struct model *model = find_model(call);
    if (model == NULL) {
        return CLI_BAD_FEATURE;
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    status = check_expect_no_keys(&s, quote);
    return session_end(&s, status != 0 ? status : run(&s, model));
}

int verb_check_perf(struct cli_call *call)
{
    return check(call, "'", run_perf);
}

/* --- datascale: how much the keys increase the first endpoint's memory -------------------------------------------- */

/* Returns the value of a metric without labels ("NAME VALUE"), or NULL if it is missing. */
static const char *find_row(struct arena *arena, const struct buffer *page, const char *name)
{
    const char *text = arena_printf(arena, "\n%.*s", (int)page->len, (const char *)page->data);
    const char *row = strstr(text, arena_printf(arena, "\n%s ", name));
    if (row == NULL) {
        return NULL;
    }
    row += 1 + strlen(name) + 1;
    return arena_printf(arena, "%.*s", (int)strcspn(row, "\r\n"), row);
}

/* Returns the server's resident memory in bytes, or prints an error and returns 0. */
static double memory_of(struct session *s, const char *endpoint)
{
    static const char name[] = "process_resident_memory_bytes";
    struct page page;
    const char *error = page_get(s, endpoint, "/metrics", FETCH_MS, &page);
    const char *row = error != NULL ? NULL : find_row(&s->call->arena, &page.body, name);
    buffer_free(&page.body);
    if (error != NULL) {
        printf("fetch error: %s\n", error);
    } else if (row == NULL) {
        printf("could not find: %s\n", name);
    }
    return row == NULL ? 0 : strtod(row, NULL);
}

static double need_memory(struct session *s, const char *when)
{
    double bytes = memory_of(s, s->endpoints[0]);
    if (bytes == 0) {
        printf("FAIL: Could not read process_resident_memory_bytes %s the put operations.\n", when);
    }
    return bytes;
}

static int run_datascale(struct session *s, const struct model *model)
{
    struct load_options options = {
        .prefix = cli_string(s->call, "prefix"),
        .key_bytes = DATA_KEY_BYTES,
        .value_bytes = DATA_VALUE_BYTES,
        .clients = model->data_clients,
        .count = model->keys,
    };
    struct load_bar bar;
    int64_t deleted_at;
    double before = need_memory(s, "before");
    if (before == 0) {
        return CLI_ERROR;
    }
    printf(
        "Start data scale check for work load [%u key-value pairs, %d bytes per key-value, %u concurrent clients].\n",
        model->keys, DATA_KEY_BYTES + DATA_VALUE_BYTES, model->data_clients);
    fflush(stdout);
    struct load_result result = load_run(s, &options, &bar);
    double after = need_memory(s, "after");
    if (after == 0) {
        return CLI_ERROR;
    }
    const char *error = check_delete_keys(s, 0, &deleted_at);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    int status = check_tidy(s, deleted_at, stdout);
    if (status == 0 && result.errors != NULL) {
        print_errors(&result);
        status = CLI_ERROR;
    }
    if (status == 0) {
        printf("PASS: Approximate system memory used : %.2f MB.\n", (after - before) / MB);
    }
    return status;
}

int verb_check_datascale(struct cli_call *call)
{
    return check(call, "", run_datascale);
}
