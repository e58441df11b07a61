/* Serves /debug/vars. */
#include "grpc/http/debug_endpoint.h"

#include "base/text/gojson.h"
#include "base/text/redact.h"
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

/* Returns true if the flag's value must be redacted. --auth-token is not secret: it names a token type and files. */
static bool is_secret_flag(struct bytes flag)
{
    static const char *const names[] = {"initial-cluster-token", "discovery-token", "discovery-user",
                                        "discovery-password"};
    size_t dashes = 0;
    while (dashes < flag.len && flag.data[dashes] == '-') {
        dashes++;
    }
    for (size_t i = 0; dashes > 0 && i < sizeof names / sizeof names[0]; i++) {
        if (bytes_equal(bytes_skip(flag, dashes), bytes_str(names[i]))) {
            return true;
        }
    }
    return false;
}

/* A value can be a list such as "a=URL,b=URL". A comma that no URL follows may be part of a password. */
static void append_redacted_urls(struct buffer *out, const char *value)
{
    struct arena arena = {0};
    for (const char *separator; (separator = strstr(value, "://")) != NULL;) {
        const char *url = separator, *next = strstr(separator + 1, "://");
        while (url > value && isalnum((unsigned char)url[-1])) {
            url--;
        }
        const char *end = next == NULL ? NULL : memrchr(separator, ',', (size_t)(next - separator));
        end = end != NULL ? end : url + strlen(url);
        buffer_printf(out, "%.*s%s", (int)(url - value), value,
                      redact_url(&arena, arena_printf(&arena, "%.*s", (int)(end - url), url)));
        value = end;
    }
    buffer_printf(out, "%s", value);
    arena_free(&arena);
}

static void print_argument(struct buffer *out, const char *previous, const char *argument)
{
    struct buffer shown = {0};
    struct bytes flag = bytes_str(previous);
    const char *equals = argument[0] == '-' && !is_secret_flag(flag) ? strchr(argument, '=') : NULL;
    if (equals != NULL) {
        flag = bytes_of(argument, (size_t)(equals - argument));
        buffer_append(&shown, argument, flag.len + 1);
    }
    if (is_secret_flag(flag)) {
        buffer_printf(&shown, REDACTED);
    } else {
        append_redacted_urls(&shown, equals != NULL ? equals + 1 : argument);
    }
    gojson_string(out, buffer_bytes(&shown));
    buffer_free(&shown);
}

/* Anyone can read this endpoint, as in etcd, so secrets are redacted. */
static void print_command_line(struct buffer *out)
{
    char arguments[16 * 1024];
    FILE *file = fopen("/proc/self/cmdline", "re");
    size_t len = file == NULL ? 0 : fread(arguments, 1, sizeof arguments - 1, file);
    if (file != NULL) {
        fclose(file);
    }
    arguments[len] = '\0';
    const char *previous = "";
    buffer_printf(out, "[");
    for (size_t at = 0; at < len; at += strlen(arguments + at) + 1) {
        buffer_printf(out, at == 0 ? "" : ",");
        print_argument(out, previous, arguments + at);
        previous = arguments + at;
    }
    buffer_printf(out, "]");
}

/* Go's memstats has about thirty fields. Only Sys, the mapped bytes, applies to a C process. */
static void print_memory(struct buffer *out)
{
    uint64_t pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (file != NULL) {
        if (fscanf(file, "%" SCNu64, &pages) != 1) {
            pages = 0;
        }
        fclose(file);
    }
    buffer_printf(out, "{\"Sys\":%" PRIu64 "}", pages * (uint64_t)sysconf(_SC_PAGESIZE));
}

/* On a leader, prints the replication progress of each member. */
static void print_progress(struct core *core, struct buffer *out)
{
    static const char *const states[] = {
        [RAFT_PROBE] = "StateProbe", [RAFT_REPLICATE] = "StateReplicate", [RAFT_SNAPSHOT] = "StateSnapshot"};
    size_t count;
    const struct kv_member *members = kv_members(core_kv(core), &count);
    const char *comma = "";
    for (size_t i = 0; i < count; i++) {
        struct raft_progress progress;
        if (core_progress(core, members[i].id, &progress)) {
            buffer_printf(out, "%s\"%" PRIx64 "\":{\"match\":%" PRIu64 ",\"next\":%" PRIu64 ",\"state\":\"%s\"}", comma,
                          members[i].id, progress.match, progress.next, states[progress.state]);
            comma = ",";
        }
    }
}

static void print_raft(struct core *core, struct buffer *out)
{
    static const char *const roles[] = {[RAFT_FOLLOWER] = "StateFollower",
                                        [RAFT_PRE_CANDIDATE] = "StatePreCandidate",
                                        [RAFT_CANDIDATE] = "StateCandidate",
                                        [RAFT_LEADER] = "StateLeader"};
    struct raft_status raft = core_raft_status(core);
    buffer_printf(out,
                  "{\"id\":\"%" PRIx64 "\",\"term\":%" PRIu64 ",\"vote\":\"%" PRIx64 "\",\"commit\":%" PRIu64
                  ",\"lead\":\"%" PRIx64 "\",\"raftState\":\"%s\",\"applied\":%" PRIu64 ",\"progress\":{",
                  raft.id, raft.term, raft.vote, raft.commit, raft.leader, roles[raft.role], raft.applied);
    print_progress(core, out);
    buffer_printf(out, "},\"leadtransferee\":\"%" PRIx64 "\"}", raft.transferee);
}

void debug_endpoint(struct core *core, struct http1_request *request)
{
    struct buffer out = {0};
    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    buffer_printf(&out, "{\n\"cmdline\": ");
    print_command_line(&out);
    buffer_printf(&out, ",\n\"file_descriptor_limit\": %" PRIu64 ",\n\"memstats\": ", (uint64_t)files.rlim_cur);
    print_memory(&out);
    buffer_printf(&out, ",\n\"raft.status\": ");
    print_raft(core, &out);
    buffer_printf(&out, "\n}\n");
    http1_respond(request, 200, "application/json; charset=utf-8", buffer_bytes(&out));
    buffer_free(&out);
}
