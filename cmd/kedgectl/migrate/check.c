/* The migrate check command: collects facts about a running cluster and prints plan.c's findings. */
#include "base/text/escape.h"
#include "base/text/gojson.h"
#include "base/text/json_field.h"
#include "cmd/common/endpoints.h"
#include "cmd/common/page.h"
#include "cmd/kedgectl/migrate/plan.h"
#include "cmd/kedgectl/migrate/verbs.h"
#include "grpc/status/overview.h"
#include "kv/cluster/v2_keys.h"
#include <inttypes.h>

#define MAX_LINE 2000

const char migrate_check_about[] =
    "Checks a running cluster of etcd, or of etcd and kedge, and changes nothing. Reports each member's version, "
    "unsafe\n"
    "etcd releases, v2 keys, flags that kedge would refuse, missing disk space, alarms and unreachable members. Then\n"
    "lists what it could not check, and the steps of the migration. Exits with status 0 only if nothing blocks it.\n"
    "\n"
    "Run it on each member's machine with --data-dir to also check that member's free disk space and configuration\n"
    "file, and to find v2 keys that the v2 API does not list. The output format is simple or json.";

const struct cli_flag migrate_check_flags[] = {
    {"data-dir", 0, CLI_STRING, "", NULL, false, "data directory of the member on this machine; it is only read"},
    {"wal-dir", 0, CLI_STRING, "", NULL, false, "that member's WAL directory, if it is outside the data directory"},
    {0},
};

/* --- facts -------------------------------------------------------------------------------------------------------- */

static const char *list_members(struct session *s, struct plan_cluster *cluster)
{
    struct arena *arena = &s->call->arena;
    Etcdserverpb__MemberListResponse *list;
    const char *error = endpoints_list_members(s, false, &list);
    if (error != NULL) {
        return error;
    }
    cluster->count = list->n_members;
    cluster->members = arena_zalloc(arena, (list->n_members + 1) * sizeof *cluster->members);
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        const char **urls = arena_alloc(arena, (member->n_clienturls + 1) * sizeof *urls);
        bool started = endpoints_of_member(s, member, urls) > 0;
        cluster->members[i] = (struct plan_member){
            .id = member->id,
            .name = *member->name != '\0' ? member->name : arena_printf(arena, "%" PRIx64, member->id),
            .endpoint = started ? urls[0] : "",
            .unreachable = started ? NULL : "it was added but has not started",
            .version = ""};
    }
    return NULL;
}

/* kedge reports etcd's version in its status. Only kedge has this RPC. */
static bool is_kedge(struct session *s, struct client *client)
{
    Kedgepb__VitalsRequest request = KEDGEPB__VITALS_REQUEST__INIT;
    const struct session_call what = {"/kedgepb.Insight/Vitals", true, s->timeout_ms};
    ProtobufCMessage *response;
    enum grpc_code code;
    return session_unary_code(s, client, &s->call->arena, &what, &request.base, &kedgepb__vitals__descriptor, &response,
                              &code) == NULL ||
           code == GRPC_PERMISSION_DENIED;
}

/* The errors in the status include the alarms. */
static void ask_status(struct session *s, struct plan_member *m)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_STATUS, true, s->timeout_ms};
    struct client *client = endpoints_client(s, m->endpoint);
    ProtobufCMessage *response = NULL;
    m->unreachable = session_unary_on(s, client, &s->call->arena, &what, &request.base,
                                      &etcdserverpb__status_response__descriptor, &response);
    const Etcdserverpb__StatusResponse *status = (const Etcdserverpb__StatusResponse *)response;
    if (m->unreachable == NULL && (status->header == NULL || status->header->member_id != m->id)) {
        m->unreachable = arena_printf(&s->call->arena, "another member responds at its client URL %s", m->endpoint);
    }
    if (m->unreachable == NULL) {
        m->version = status->version;
        m->leader = status->leader == m->id;
        m->errors = status->errors;
        m->error_count = status->n_errors;
        m->db_bytes = (uint64_t)status->dbsize;
        m->kedge = is_kedge(s, client);
    }
    client_free(client);
}

/* If the request fails, authentication is assumed to be enabled. */
static bool may_have_auth(struct session *s)
{
    Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const struct session_call what = {AUTH_CALL("AuthStatus"), true, s->timeout_ms};
    ProtobufCMessage *response;
    return session_unary(s, &what, &request.base, &etcdserverpb__auth_status_response__descriptor, &response) != NULL ||
           ((const Etcdserverpb__AuthStatusResponse *)response)->enabled;
}

/* Returns NULL and sets *out to a JSON object in the call's arena; or returns an error and leaves *out empty. */
static const char *get_json(struct session *s, const struct plan_member *m, const char *path, struct bytes *out)
{
    struct arena *arena = &s->call->arena;
    struct json_reader reader;
    struct page page;
    const char *error = page_get(s, m->endpoint, path, s->timeout_ms, &page);
    if (error == NULL && page.status != 200) {
        error = arena_printf(arena, "%s%s responded with status %d", m->endpoint, path, page.status);
    } else if (error == NULL && !json_open(&reader, buffer_bytes(&page.body), '{', arena)) {
        error = arena_printf(arena, "the response from %s%s is too large or is not JSON", m->endpoint, path);
    }
    *out =
        bytes_str(error != NULL ? "" : arena_printf(arena, "%.*s", (int)page.body.len, (const char *)page.body.data));
    buffer_free(&page.body);
    return error;
}

static void ask_flags(struct session *s, struct plan_member *m)
{
    struct arena *arena = &s->call->arena;
    struct json_reader reader;
    struct bytes page, item;
    m->flags_unread = get_json(s, m, "/debug/vars", &page);
    const struct bytes cmdline = json_field(page, "cmdline", arena);
    if (!json_open(&reader, cmdline, '[', arena)) {
        m->flags_unread = m->flags_unread != NULL ? m->flags_unread : "/debug/vars has no cmdline";
        return;
    }
    char **argv = arena_zalloc(arena, cmdline.len * sizeof *argv);
    int argc = 0;
    while (json_next(&reader, NULL, &item) && (argv[argc] = json_string(item, arena)) != NULL) {
        m->skips_v2_check |= strstr(argv[argc++], "write-only-skip-check") != NULL;
    }
    if (argc > 1 && *argv[1] != '-') {
        m->flags_unread = "etcd is embedded in another program";
        return;
    }
    preflight_flags(arena, argc, argv, m->local, &m->flags);
}

static void ask_v2_keys(struct session *s, const struct plan_member *m, struct plan_cluster *cluster)
{
    struct v2_keys keys = {0};
    struct bytes page;
    if (get_json(s, m, "/v2/keys/?recursive=true", &page) == NULL) {
        v2_keys_add_listing(&keys, page);
        cluster->v2_listed = true;
        cluster->v2_keys = keys.count == 0 ? NULL : v2_keys_summary(&keys, &s->call->arena);
        v2_keys_free(&keys);
    }
}

static const char *read_directory(struct cli_call *call, struct plan_cluster *cluster)
{
    struct preflight_directory found;
    const char *dir = cli_string(call, "data-dir");
    const char *error = preflight_directory(&call->arena, dir, cli_string(call, "wal-dir"), &found);
    if (error != NULL) {
        return arena_printf(&call->arena, "%s; check --data-dir and --wal-dir", error);
    }
    for (size_t i = 0; i < cluster->count; i++) {
        struct plan_member *m = &cluster->members[i];
        if (m->id == found.member_id) {
            m->local = true;
            m->free_bytes = found.free_bytes;
            /* kedge's own .snap files have no v2 keys, whatever the etcd members have. */
            cluster->v2_read = found.v2_unread == NULL && !m->kedge;
            cluster->v2_keys = m->kedge ? NULL : found.v2_keys;
            return NULL;
        }
    }
    return arena_printf(&call->arena, "--data-dir %s belongs to member %" PRIx64 ", which is not in this cluster", dir,
                        found.member_id);
}

static const char *collect(struct session *s, struct plan_cluster *cluster)
{
    const char *error = list_members(s, cluster);
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].unreachable == NULL) {
            ask_status(s, &cluster->members[i]);
        }
    }
    if (error == NULL && *cli_string(s->call, "data-dir") != '\0') {
        error = read_directory(s->call, cluster);
    }
    if (error != NULL) {
        return error;
    }
    cluster->auth = plan_depends_on_auth(cluster) && may_have_auth(s);
    for (size_t i = 0; i < cluster->count; i++) {
        struct plan_member *m = &cluster->members[i];
        struct bytes page;
        if (m->unreachable == NULL && cluster->version == NULL && get_json(s, m, "/version", &page) == NULL) {
            cluster->version = json_field_string(page, "etcdcluster", &s->call->arena);
        }
        if (m->unreachable == NULL && !m->kedge) {
            ask_flags(s, m);
            if (!cluster->v2_read && !cluster->v2_listed && cluster->v2_keys == NULL) {
                ask_v2_keys(s, m, cluster);
            }
        }
    }
    return NULL;
}

/* --- output ------------------------------------------------------------------------------------------------------- */

static const char *server_of(const struct plan_member *m)
{
    return m->unreachable != NULL ? "unknown" : m->kedge ? "kedge" : "etcd";
}

/* Escapes the line, because most lines contain text from a server. */
static void print_line(struct buffer *out, const char *line)
{
    escape_text(out, bytes_str(line), MAX_LINE);
    buffer_printf(out, "\n");
}

static void print_text(struct buffer *out, struct arena *arena, const struct plan_cluster *c, const struct plan *plan)
{
    static const char *const headings[PLAN_LEVELS] = {"Blockers", "Warnings", "Not checked", "Steps"};
    print_line(out, plan->counts[PLAN_BLOCKER] == 0 ? "Nothing that was checked blocks the migration."
                                                    : "The cluster is not ready to migrate.");
    buffer_printf(out, "\n");
    print_line(out, arena_printf(arena, "Members (cluster version %s):", c->version == NULL ? "unknown" : c->version));
    for (size_t i = 0; i < c->count; i++) {
        const struct plan_member *m = &c->members[i];
        print_line(out, arena_printf(arena, "  %s: %s %s at %s%s", m->name, server_of(m),
                                     *m->version == '\0' ? "version" : m->version,
                                     *m->endpoint == '\0' ? "no address" : m->endpoint, m->leader ? " (leader)" : ""));
    }
    for (size_t level = 0; level < PLAN_LEVELS; level++) {
        if (plan->counts[level] > 0) {
            buffer_printf(out, "\n%s:\n", headings[level]);
        }
        for (size_t i = 0; i < plan->counts[level]; i++) {
            const struct plan_line *line = &plan->lines[level][i];
            const char *who = *line->member == '\0' ? "cluster" : line->member;
            print_line(out, level == PLAN_STEP ? arena_printf(arena, "  %zu. %s", i + 1, line->text)
                                               : arena_printf(arena, "  %s: %s.", who, line->text));
        }
    }
}

static void print_field(struct buffer *out, const char *before, const char *name, const char *value)
{
    buffer_printf(out, "%s\"%s\":", before, name);
    gojson_string(out, bytes_str(value));
}

static void print_json(struct buffer *out, const struct plan_cluster *c, const struct plan *plan)
{
    static const char *const names[PLAN_LEVELS] = {"blockers", "warnings", "not_checked", "steps"};
    buffer_printf(out, "{\"ready\":%s", plan->counts[PLAN_BLOCKER] == 0 ? "true" : "false");
    print_field(out, ",", "cluster_version", c->version == NULL ? "" : c->version);
    buffer_printf(out, ",\"members\":[");
    for (size_t i = 0; i < c->count; i++) {
        const struct plan_member *m = &c->members[i];
        buffer_printf(out, "%s{\"id\":\"%" PRIx64 "\"", i == 0 ? "" : ",", m->id);
        print_field(out, ",", "name", m->name);
        print_field(out, ",", "endpoint", m->endpoint);
        print_field(out, ",", "server", server_of(m));
        print_field(out, ",", "version", m->version);
        buffer_printf(out, ",\"leader\":%s", m->leader ? "true" : "false");
        if (m->unreachable == NULL && !m->kedge) {
            buffer_printf(out, ",\"bytes_needed\":%" PRIu64, plan_bytes_needed(m));
        }
        if (m->local) {
            buffer_printf(out, ",\"bytes_free\":%" PRIu64, m->free_bytes);
        }
        buffer_printf(out, "}");
    }
    for (size_t level = 0; level < PLAN_LEVELS; level++) {
        buffer_printf(out, "],\"%s\":[", names[level]);
        for (size_t i = 0; i < plan->counts[level]; i++) {
            const struct plan_line *line = &plan->lines[level][i];
            print_field(out, i == 0 ? "{" : ",{", "member", line->member);
            if (level != PLAN_STEP) {
                print_field(out, ",", "topic", line->topic);
            }
            print_field(out, ",", "text", line->text);
            buffer_printf(out, "}");
        }
    }
    buffer_printf(out, "]}\n");
}

int verb_migrate_check(struct cli_call *call)
{
    struct session s;
    struct plan_cluster cluster = {0};
    struct plan plan;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "migrate check takes no arguments; name the cluster with --endpoints");
    }
    if (*cli_string(call, "wal-dir") != '\0' && *cli_string(call, "data-dir") == '\0') {
        return cli_fail(CLI_BAD_ARGS, "--wal-dir needs --data-dir");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    if (s.printer.format != PRINT_SIMPLE && s.printer.format != PRINT_JSON) {
        return session_end(&s, cli_fail(CLI_BAD_ARGS, "migrate check supports only --write-out=simple and json"));
    }
    const char *error = collect(&s, &cluster);
    if (error != NULL) {
        return session_end(&s, cli_fail(CLI_ERROR, "%s", error));
    }
    plan_make(&cluster, &call->arena, &plan);
    if (s.printer.format == PRINT_JSON) {
        print_json(&s.printer.out, &cluster, &plan);
    } else {
        print_text(&s.printer.out, &call->arena, &cluster, &plan);
    }
    return session_end(&s, plan.counts[PLAN_BLOCKER] == 0 ? CLI_OK : CLI_ERROR);
}
