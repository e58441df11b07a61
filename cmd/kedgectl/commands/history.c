/* The history command: lists the changes to a key, with their time and author. Each member knows only the clients
 * that it served, so the command queries all members and merges the results. */
#include "base/text/human.h"
#include "cmd/common/endpoints.h"
#include "cmd/common/ops.h"
#include "cmd/common/output/json.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "cmd/kedgectl/status/usage.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static const char *what_of(const Kedgepb__Change *change)
{
    return change->version == 0 ? "deleted" : change->version == 1 ? "created" : "updated";
}

/* Describes the author: the user, if any, and the client. A deletion by lease expiry has no author. */
static const char *who_of(struct arena *arena, const Kedgepb__Change *change)
{
    if (*change->address == '\0') {
        return change->version == 0 && change->lease != 0
                   ? arena_printf(arena, "not known; it had lease %016" PRIx64, (uint64_t)change->lease)
                   : "not known";
    }
    const char *name = *change->user != '\0' ? change->user : change->common_name;
    return arena_printf(arena, "%s%s%s from %s", usage_text(arena, name), *name == '\0' ? "" : ", ",
                        usage_text(arena, change->agent), usage_text(arena, change->address));
}

/* Keys vary in length, so they share a heading with the author. */
static void print_changes(struct printer *p, const Kedgepb__HistoryResponse *r, bool several)
{
    if (isatty(STDOUT_FILENO)) { /* scripts parse piped output */
        buffer_printf(&p->out, "%10s  %-20s  %-7s  %s\n", "REVISION", "TIME", "CHANGE",
                      several ? "KEY AND AUTHOR" : "AUTHOR");
    }
    for (size_t i = 0; i < r->n_changes; i++) {
        const Kedgepb__Change *c = r->changes[i];
        buffer_printf(&p->out, "%10" PRId64 "  %-20s  %s  %s%s%s\n", c->revision,
                      c->time == 0 ? "-" : human_time(p->arena, c->time), what_of(c),
                      several ? usage_name(p->arena, bytes_of(c->key.data, c->key.len)) : "", several ? "  " : "",
                      who_of(p->arena, c));
    }
    if (r->more) {
        buffer_printf(&p->out, "Older changes are not shown: raise --limit to see them\n");
    } else if (r->compact_revision > 0) {
        buffer_printf(&p->out, "History before revision %" PRId64 " is compacted\n", r->compact_revision);
    }
}

/* --- all members -------------------------------------------------------------------------------------------------- */

static int newer(const void *a, const void *b)
{
    const Kedgepb__Change *x = *(Kedgepb__Change *const *)a, *y = *(Kedgepb__Change *const *)b;
    return x->revision != y->revision
               ? (x->revision < y->revision) - (x->revision > y->revision)
               : bytes_compare(bytes_of(x->key.data, x->key.len), bytes_of(y->key.data, y->key.len));
}

/* Merges two members' records of one change. The earliest time wins, and only one member knows the client. */
static void merge(Kedgepb__Change *into, const Kedgepb__Change *other)
{
    bool earlier = other->time != 0 && (into->time == 0 || other->time < into->time);
    into->time = earlier ? other->time : into->time;
    if (*into->address == '\0') {
        into->user = other->user;
        into->common_name = other->common_name;
        into->address = other->address;
        into->agent = other->agent;
    }
}

/* Merges the lists, without duplicates and newest first. */
static void add_all(struct arena *arena, Kedgepb__HistoryResponse *into, const Kedgepb__HistoryResponse *other,
                    size_t limit)
{
    size_t count = into->n_changes + other->n_changes, kept = 0;
    Kedgepb__Change **all = arena_alloc(arena, (count + 1) * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        all[i] = i < into->n_changes ? into->changes[i] : other->changes[i - into->n_changes];
    }
    qsort(all, count, sizeof *all, newer);
    for (size_t i = 0; i < count; i++) {
        if (kept > 0 && newer(&all[kept - 1], &all[i]) == 0) {
            merge(all[kept - 1], all[i]);
        } else {
            all[kept++] = all[i];
        }
    }
    into->changes = all;
    into->n_changes = kept < limit ? kept : limit;
    into->more |= other->more || kept > limit;
}

static Kedgepb__HistoryResponse *merged(struct session *s, struct endpoint_result *answers, size_t count,
                                        const char **error)
{
    Kedgepb__HistoryResponse *all = arena_alloc(&s->call->arena, sizeof *all);
    bool answered = false;
    kedgepb__history_response__init(all);
    *error = "no endpoint";
    for (size_t i = 0; i < count; i++) {
        const Kedgepb__HistoryResponse *r = (const Kedgepb__HistoryResponse *)answers[i].response;
        if (answers[i].error != NULL) {
            *error = arena_printf(&s->call->arena, "%s", answers[i].error);
            fprintf(stderr, "Client information from %s is missing (%s)\n",
                    usage_text(&s->call->arena, answers[i].endpoint), usage_text(&s->call->arena, answers[i].error));
            continue;
        }
        add_all(&s->call->arena, all, r, (size_t)cli_number(s->call, "limit"));
        all->header = answered ? all->header : r->header;
        all->compact_revision = answered ? all->compact_revision : r->compact_revision;
        answered = true;
    }
    return answered ? all : NULL;
}

static int print_merged(struct session *s, const Kedgepb__HistoryResponse *r, bool several)
{
    struct printer *p = &s->printer;
    if (p->format == PRINT_JSON) {
        json_message(&p->out, &r->base);
        buffer_append(&p->out, "\n", 1);
        return CLI_OK;
    }
    if (p->format != PRINT_SIMPLE && p->format != PRINT_TABLE) {
        return cli_fail(CLI_BAD_FEATURE, "only simple and json are supported as output formats");
    }
    if (r->n_changes == 0 && cli_given(s->call, "since")) {
        return cli_fail(CLI_ERROR, "no changes within the --since period");
    }
    if (r->n_changes == 0) {
        return cli_fail(CLI_ERROR, "the key never existed, or its history is compacted (revision %" PRId64 ")",
                        r->compact_revision);
    }
    print_changes(p, r, several);
    return CLI_OK;
}

int verb_history(struct cli_call *call)
{
    struct session s;
    size_t count;
    const char *const *endpoints, *error;
    int64_t limit = cli_number(call, "limit");
    if (call->arg_count != 1 || limit < 1 || limit > 10000) {
        return cli_fail(CLI_BAD_ARGS, "history takes one key, and a --limit of 1 to 10000");
    }
    if (cli_number(call, "since") < 0) {
        return cli_fail(CLI_BAD_ARGS, "--since takes a positive duration, such as 1h");
    }
    int status = endpoints_open(&s, call, &endpoints, &count);
    if (status != 0) {
        return status;
    }
    bool several = cli_bool(call, "prefix");
    Kedgepb__HistoryRequest request = KEDGEPB__HISTORY_REQUEST__INIT;
    request.key = session_arg(call, 0);
    request.range_end = several ? ops_prefix_end(&call->arena, request.key) : request.range_end;
    if (several && request.key.len == 0) {
        request.key = pb_binary(bytes_of("", 1)); /* the smallest key, because a request needs one */
    }
    request.limit = (uint32_t)limit;
    request.since = cli_number(call, "since") == 0 ? 0 : time(NULL) - cli_number(call, "since") / 1000000000;
    const struct endpoint_request query = {{"/kedgepb.Insight/History", false, s.timeout_ms},
                                           &request.base,
                                           &kedgepb__history_response__descriptor,
                                           NULL,
                                           true};
    struct endpoint_result *answers = endpoints_ask(&s, endpoints, count, &query);
    const Kedgepb__HistoryResponse *all = merged(&s, answers, count, &error);
    status = all == NULL ? cli_fail(CLI_ERROR, "%s", error) : print_merged(&s, all, several);
    endpoints_free(answers, count);
    return session_end(&s, status);
}
