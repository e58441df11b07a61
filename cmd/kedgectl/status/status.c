/* The status command: prints the cluster's health, and gives scripts the gates for a rolling restart. */
#include "cmd/kedgectl/status/status.h"
#include "base/os/clock.h"
#include "base/text/escape.h"
#include "base/text/human.h"
#include "base/text/terminal.h"
#include "cmd/common/printable.h"
#include "cmd/kedgectl/status/verbs.h"
#include "core/health/diagnosis.h"
#include "grpc/status/overview.h"
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#define POLL_MS 250
#define ENTRY_POLL_MS 100
#define ENTRY_WAIT_MS 2000       /* for the members to store a new entry */
#define SHORTEST_TIMEOUT_MS 1000 /* a shorter one would make working members look dead */
#define NEW_PROGRESS_MS 1000     /* the least time between two progress lines */
#define SAME_PROGRESS_MS 10000   /* the same, if the reason is unchanged */

const char status_about[] =
    "Queries all members and prints a summary, each finding with its severity and next step, and the status of each\n"
    "member. Works without a quorum. The exit status is 0 only if the cluster is healthy. The status page at\n"
    "http://MEMBER:2379/status shows the same information, and more, in a browser.\n"
    "\n"
    "--wait exits with 0 once there is a leader, every member has caught up and serves clients, and no finding is\n"
    "critical. Warnings do not block it. --safe-to-stop exits with 0 only if the other voting members form a quorum\n"
    "that has caught up and stores a test entry. With both flags, status waits until that member is safe to stop.";

const struct cli_flag status_flags[] = {
    {"wait", 0, CLI_BOOL, "false", NULL, false, "wait until the cluster is ready, or the member is safe to stop"},
    {"wait-timeout", 0, CLI_DURATION, "5m0s", NULL, false, "time after which --wait fails"},
    {"safe-to-stop", 0, CLI_STRING, "", NULL, false,
     "check that the member with this name or hexadecimal ID can be stopped"},
    {0},
};

/* The result of looking at the cluster once. */
struct check {
    struct status status;
    bool collected;
    struct gate gate; /* if nothing was collected, its reason is the error */
    int failure;      /* the exit status if nothing was collected */
    bool final;       /* waiting cannot help */
};

static uint64_t now_ms(void)
{
    return clock_monotonic_ns() / 1000000;
}

/* Reports members that were skipped because they lack TLS. They would otherwise appear to be down. */
static void report_plain_text(const struct session *s, const Kedgepb__Overview *overview)
{
    const struct client_options options = session_options(s, s->endpoints);
    char shown[ESCAPE_NAME];
    for (size_t i = 0; i < overview->n_members; i++) {
        const char *url = overview->members[i]->url;
        if (*url != '\0' && !client_may_use(&options, url)) {
            fprintf(stderr, "Not asked: %s " CLIENT_PLAIN_TEXT "\n",
                    escape_text_into(shown, sizeof shown, bytes_str(url)));
        }
    }
}

static bool is_named(const Kedgepb__MemberOverview *m, const char *wanted)
{
    char id[17];
    snprintf(id, sizeof id, "%" PRIx64, m->id);
    return strcmp(m->name, wanted) == 0 || strcasecmp(id, wanted + strspn(wanted, "0")) == 0;
}

/* Opens the gate only once the remaining members have stored an entry that is proposed here. */
static void try_without(struct session *s, uint64_t id, struct check *check)
{
    struct arena *arena = &s->call->arena;
    const Kedgepb__Overview *o = &check->status.overview;
    check->gate = gate_safe_to_stop(arena, overview_members(arena, o), o->n_members, id, (struct gate_entry){0});
    if (!check->gate.open) {
        return;
    }
    struct gate_entry entry = {.index = gate_next_index(overview_members(arena, o), o->n_members)};
    const char *error = status_append_entry(s, &check->status);
    uint64_t committed_ms = now_ms();
    while (error == NULL) {
        struct status status;
        usleep(ENTRY_POLL_MS * 1000);
        entry.age_ms = now_ms() - committed_ms;
        error = status_collect(s, &status);
        if (error == NULL) {
            check->status = status;
            check->gate = gate_safe_to_stop(arena, overview_members(arena, o), o->n_members, id, entry);
            if (check->gate.open || entry.age_ms >= ENTRY_WAIT_MS) {
                return;
            }
        }
    }
    check->gate = (struct gate){.reason = arena_printf(arena, "A test entry could not be committed: %s.", error)};
}

static void check_safe_to_stop(struct session *s, const char *wanted, struct check *check)
{
    struct arena *arena = &s->call->arena;
    const Kedgepb__Overview *o = &check->status.overview;
    const char *list = "";
    uint64_t id = 0;
    size_t matches = 0;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__MemberOverview *m = o->members[i];
        list = arena_printf(arena, "%s%s%s (%" PRIx64 ")", list, i == 0 ? "" : ", ",
                            *m->name == '\0' ? "unnamed" : m->name, m->id);
        if (is_named(m, wanted)) {
            id = m->id;
            matches++;
        }
    }
    if (matches == 1) {
        try_without(s, id, check);
        return;
    }
    *check = (struct check){.failure = CLI_BAD_ARGS, .final = true};
    check->gate.reason = arena_printf(arena, "--safe-to-stop: %s member has the name or ID \"%s\"; the members are %s",
                                      matches == 0 ? "no" : "more than one", wanted, list);
}

/* The token must stay in the call's arena, so this runs before an attempt switches to its own arena. */
static bool log_in(struct session *s, struct check *check)
{
    const char *error = s->login.token != NULL ? NULL : login_begin(s);
    if (error != NULL) {
        *check = (struct check){.gate.reason = status_explain(s, error),
                                .failure = CLI_BAD_CONNECTION,
                                .final = strstr(error, error_text(ERR_AUTH_FAILED)) != NULL};
    }
    return error == NULL;
}

static void look(struct session *s, struct check *check)
{
    struct arena *arena = &s->call->arena;
    const Kedgepb__Overview *o = &check->status.overview;
    *check = (struct check){.failure = CLI_ERROR};
    check->gate.reason = status_collect(s, &check->status);
    check->collected = check->gate.reason == NULL;
    if (!check->collected) {
        check->final = strstr(check->gate.reason, error_text(ERR_USER_EMPTY)) != NULL;
        return;
    }
    if (cli_given(s->call, "safe-to-stop")) {
        check_safe_to_stop(s, cli_string(s->call, "safe-to-stop"), check);
    } else if (cli_bool(s->call, "wait")) {
        check->gate = gate_ready(arena, overview_members(arena, o), o->n_members);
    } else {
        check->gate = (struct gate){.open = o->healthy, .reason = o->sentence};
    }
    /* etcd members report a leader for a while after they have lost it, so a gate opens only if a read works. */
    const char *failed = check->gate.open ? status_try_read(s, &check->status) : NULL;
    if (failed != NULL) {
        check->gate = (struct gate){.reason = failed};
    }
}

struct progress_line {
    char reason[1024];
    uint64_t at_ms; /* 0 = none yet */
};

static void report_progress(struct progress_line *last, const char *reason)
{
    struct progress_line line = {.at_ms = now_ms()};
    escape_text_into(line.reason, sizeof line.reason, bytes_str(reason));
    uint64_t pause_ms = strcmp(line.reason, last->reason) == 0 ? SAME_PROGRESS_MS : NEW_PROGRESS_MS;
    if (last->at_ms == 0 || line.at_ms - last->at_ms >= pause_ms) {
        fprintf(stderr, "Waiting: %s\n", line.reason);
        *last = line;
    }
}

/* Each attempt has its own arena, so that memory does not grow. The last one is merged into the call's arena. */
static void wait_for_gate(struct session *s, uint64_t limit_ms, struct check *check)
{
    struct arena *arena = &s->call->arena;
    struct progress_line progress = {0};
    uint64_t end_ms = now_ms() + limit_ms;
    s->quiet = true;
    for (bool over = false; !over;) {
        uint64_t now = now_ms(), left_ms = end_ms > now + SHORTEST_TIMEOUT_MS ? end_ms - now : SHORTEST_TIMEOUT_MS;
        s->timeout_ms = left_ms < s->timeout_ms ? left_ms : s->timeout_ms;
        bool logged_in = log_in(s, check);
        struct arena kept = *arena;
        *arena = (struct arena){0};
        if (logged_in) {
            look(s, check);
        }
        over = check->gate.open || check->final || now_ms() >= end_ms;
        if (over) {
            arena_join(&kept, arena);
        } else {
            report_progress(&progress, check->gate.reason);
            usleep(POLL_MS * 1000);
        }
        arena_free(arena);
        *arena = kept;
    }
}

static void print(struct session *s, const struct check *check, bool gated)
{
    struct arena *arena = &s->call->arena;
    struct buffer *out = &s->printer.out;
    const Kedgepb__Overview *o = &check->status.overview;
    bool color = terminal_has_color(STDOUT_FILENO);
    report_plain_text(s, o);
    if (s->printer.format == PRINT_JSON) {
        status_json(&check->status, gated ? &check->gate : NULL, out);
    } else if (cli_given(s->call, "safe-to-stop")) {
        const char *verdict =
            arena_printf(arena, "%s is %s to stop.", printable(arena, cli_string(s->call, "safe-to-stop")),
                         check->gate.open ? "safe" : "not safe");
        buffer_printf(out, "%s %s\n",
                      terminal_paint(arena, color, check->gate.open ? TERMINAL_GREEN : TERMINAL_RED, verdict),
                      printable(arena, check->gate.reason));
        if (o->n_findings > 0) {
            buffer_printf(out, "\n");
            overview_findings(o, color, out);
        }
    } else {
        overview_report(o, color, out);
    }
    printer_flush(&s->printer);
}

static int check_arguments(const struct cli_call *call)
{
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "status takes no arguments; use endpoint status for individual servers");
    }
    if (cli_given(call, "wait-timeout") && (!cli_bool(call, "wait") || cli_number(call, "wait-timeout") <= 0)) {
        return cli_fail(CLI_BAD_ARGS, "--wait-timeout must be greater than 0, and needs --wait");
    }
    if (cli_given(call, "safe-to-stop") && *cli_string(call, "safe-to-stop") == '\0') {
        return cli_fail(CLI_BAD_ARGS, "--safe-to-stop needs the name or ID of a member");
    }
    return 0;
}

int verb_status(struct cli_call *call)
{
    struct session s;
    struct check check = {0};
    int status = check_arguments(call);
    status = status != 0 ? status : session_open_offline(&s, call);
    if (status != 0) {
        return status;
    }
    bool wait = cli_bool(call, "wait"), gated = wait || cli_given(call, "safe-to-stop");
    uint64_t limit_ms = (uint64_t)cli_number(call, "wait-timeout") / 1000000;
    if (wait) {
        wait_for_gate(&s, limit_ms, &check);
    } else if (log_in(&s, &check)) {
        look(&s, &check);
    }
    if (check.collected) {
        print(&s, &check, gated);
    }
    const char *reason = printable(&call->arena, check.gate.reason);
    if (wait && !check.gate.open && !check.final) {
        status = cli_fail(CLI_ERROR, "still waiting after %s (--wait-timeout): %s", human_ms(&call->arena, limit_ms),
                          reason);
    } else if (!check.collected) {
        status = cli_fail(check.failure, "%s", reason);
    } else {
        status = (gated ? check.gate.open : check.status.overview.healthy) ? CLI_OK : CLI_ERROR;
    }
    return session_end(&s, status);
}
