/* undelete: its arguments and its report. */
#include "cmd/kedgectl/undelete/undelete.h"
#include "base/os/clock.h"
#include "base/text/gotext.h"
#include "base/text/redact.h"
#include "cmd/common/output/json.h"
#include "cmd/files/identity.h"
#include "cmd/files/restore_point.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "cmd/kedgectl/status/usage.h"
#include "cmd/kedgectl/undelete/objects/objects.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static int parse_aim(struct cli_call *call, struct backup_restore_goal *aim)
{
    const char *at = cli_string(call, "at");
    aim->revision = cli_number(call, "revision");
    if (cli_given(call, "revision") && cli_given(call, "at")) {
        return cli_fail(CLI_BAD_ARGS, "pass either --at or --revision, not both");
    }
    if (aim->revision < 0) {
        return cli_fail(CLI_BAD_ARGS, "--revision cannot be negative");
    }
    if (cli_given(call, "at") && restore_point_parse_at(call, &aim->time_s) != CLI_OK) {
        return CLI_BAD_ARGS;
    }
    return aim->time_s > time(NULL) ? cli_fail(CLI_BAD_ARGS, "--at %s is in the future. Check the time zone", at)
                                    : CLI_OK;
}

static int parse_range(struct cli_call *call, struct undelete *u)
{
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "undelete takes one key, one prefix with --prefix, or --namespace or --resource");
    }
    if (cli_bool(call, "script")) {
        return cli_fail(CLI_BAD_ARGS,
                        "--script is for Kubernetes objects. Pass --namespace or --resource instead of a key");
    }
    const struct bytes registry = bytes_str("/registry/"), key = cli_arg(call, 0);
    bool prefix = cli_bool(call, "prefix");
    if (key.len == 0 && !prefix) {
        return cli_fail(CLI_BAD_ARGS, "the key is empty. To restore keys of any name, add --prefix");
    }
    u->start = key.len == 0 ? bytes_of("", 1) : key;
    u->end = prefix ? arena_prefix_end(u->arena, key) : (struct bytes){0};
    u->range = arena_printf(u->arena, "%s %s", prefix ? "prefix" : "key", gotext_quoted(u->arena, call->args[0]));
    if ((bytes_has_prefix(key, registry) || (prefix && bytes_has_prefix(registry, key))) && !cli_bool(call, "force")) {
        return cli_fail(
            CLI_ERROR,
            "%s %s /registry/, where Kubernetes stores its objects. Writing there bypasses the API server's "
            "validation and admission, and controllers may delete the objects again. Recover them through "
            "the API server instead, with --namespace or --resource: see docs/guides/deleted-objects.md. To "
            "write the keys anyway, add --force",
            u->range, bytes_has_prefix(key, registry) ? "is under" : "covers");
    }
    return CLI_OK;
}

static int parse_source(struct cli_call *call, struct undelete *u)
{
    static const struct cli_flag backup_flags[] = {IDENTITY_FLAG, RESTORE_POINT_FLAGS};
    u->from = cli_string(call, "from");
    if (cli_given(call, "from") && *u->from == '\0') {
        return cli_fail(CLI_BAD_ARGS, "--from is empty: it takes a snapshot file, a backup directory or an s3:// URL");
    }
    for (size_t i = 0; i < sizeof backup_flags / sizeof backup_flags[0] && *u->from == '\0'; i++) {
        const char *name = backup_flags[i].name;
        bool for_objects = strcmp(name, "allow-incomplete") == 0 && objects_requested(call);
        if (strcmp(name, "at") != 0 && strcmp(name, "revision") != 0 && !for_objects && cli_given(call, name)) {
            return cli_fail(CLI_BAD_ARGS, "--%s needs --from", name);
        }
    }
    return CLI_OK;
}

/* --- the report --------------------------------------------------------------------------------------------------- */

static const char *plural(size_t count)
{
    return count == 1 ? "" : "s";
}

static bool lost_its_lease(const struct undelete_key *key)
{
    return key->state == UNDELETE_RESTORED && key->lease_lost;
}

static void print_key(struct printer *p, const struct undelete_key *key, bool dry_run)
{
    struct arena arena = {0};
    const char *name = usage_name(&arena, key->key);
    if (key->state == UNDELETE_RESTORED) {
        buffer_printf(&p->out, "%s %s", dry_run ? "would restore" : "restored", name);
        if (key->lease != 0) {
            buffer_printf(&p->out,
                          key->lease_lost ? " (lost its lease %016" PRIx64 ")" : " (with lease %016" PRIx64 ")",
                          (uint64_t)key->lease);
        }
        buffer_printf(&p->out, "\n");
    } else if (key->state == UNDELETE_EXISTS) {
        buffer_printf(&p->out, "%s %s (exists now)\n", dry_run ? "would skip" : "skipped", name);
    } else if (key->state == UNDELETE_TOO_LARGE) {
        buffer_printf(&p->out, "failed %s (too large)\n", name);
    }
    arena_free(&arena);
}

static void print_simple(struct undelete *u, bool dry_run)
{
    struct printer *p = &u->session.printer;
    size_t restored = undelete_count(&u->keys, UNDELETE_RESTORED), skipped = undelete_count(&u->keys, UNDELETE_EXISTS);
    size_t lost = 0;
    for (size_t i = 0; i < u->keys.count; i++) {
        print_key(p, &u->keys.items[i], dry_run);
        lost += lost_its_lease(&u->keys.items[i]);
    }
    buffer_printf(&p->out, "%s %zu key%s from revision %" PRId64 "%s%s", dry_run ? "Would restore" : "Restored",
                  restored, plural(restored), u->revision, *u->from != '\0' ? " of " : "",
                  redact_url(u->arena, u->from));
    if (u->deleted_at != 0) {
        buffer_printf(&p->out, " (deleted at revision %" PRId64 ")", u->deleted_at);
    }
    buffer_printf(&p->out, ".\n");
    if (skipped > 0) {
        buffer_printf(&p->out, "%s %zu key%s that exist%s now.\n", dry_run ? "Would skip" : "Skipped", skipped,
                      plural(skipped), skipped == 1 ? "s" : "");
    }
    if (lost > 0) {
        buffer_printf(&p->out, "%zu key%s will not expire, because the lease no longer exists.\n", lost, plural(lost));
    }
    if (u->earlier_deletion != 0 && u->end.len > 0) {
        buffer_printf(&p->out,
                      "An earlier deletion in this range (revision %" PRId64 ") was not undone. To undo several "
                      "deletions, pass --revision or --at.\n",
                      u->earlier_deletion);
    }
    if (dry_run) {
        buffer_printf(&p->out, "Dry run: nothing was written.\n");
    }
}

static void print_json_list(struct undelete *u, const char *name, enum undelete_state state, bool lost_leases)
{
    struct buffer *out = &u->session.printer.out;
    const char *comma = "";
    buffer_printf(out, ",\"%s\":[", name);
    for (size_t i = 0; i < u->keys.count; i++) {
        const struct undelete_key *key = &u->keys.items[i];
        if (key->state == state && (!lost_leases || key->lease_lost)) {
            Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
            kv.key = pb_binary(key->key);
            kv.lease = state == UNDELETE_RESTORED && key->lease_lost == lost_leases ? key->lease : 0;
            buffer_printf(out, "%s", comma);
            json_message(out, &kv.base);
            comma = ",";
        }
    }
    buffer_printf(out, "]");
}

static void print_json(struct undelete *u, bool dry_run)
{
    struct buffer *out = &u->session.printer.out;
    buffer_printf(out,
                  "{\"dry_run\":%s,\"revision\":%" PRId64 ",\"deleted_at\":%" PRId64 ",\"earlier_deletion\":%" PRId64,
                  dry_run ? "true" : "false", u->revision, u->deleted_at, u->earlier_deletion);
    print_json_list(u, "restored", UNDELETE_RESTORED, false);
    print_json_list(u, "lost_lease", UNDELETE_RESTORED, true);
    print_json_list(u, "skipped", UNDELETE_EXISTS, false);
    print_json_list(u, "too_large", UNDELETE_TOO_LARGE, false);
    buffer_printf(out, ",\"remaining\":%zu}\n", undelete_count(&u->keys, UNDELETE_MISSING));
}

/* --- the command -------------------------------------------------------------------------------------------------- */

static int fail_nothing_deleted(const struct undelete *u)
{
    return cli_fail(CLI_ERROR,
                    "nothing to restore for %s: %s revision %" PRId64 ". Pass a revision or a time before the deletion",
                    u->range, u->keys.count == 0 ? "no such key existed at" : "no key was deleted after", u->revision);
}

static int finish(const struct undelete *u, const char *error)
{
    size_t remaining = undelete_count(&u->keys, UNDELETE_MISSING), large = undelete_count(&u->keys, UNDELETE_TOO_LARGE);
    if (error != NULL) {
        return cli_fail(u->interrupted ? CLI_INTERRUPTED : CLI_ERROR,
                        "%s\nStopped with %zu key%s left. To continue, run the command again%s", error, remaining,
                        plural(remaining),
                        u->deleted_at == 0 ? ""
                                           : arena_printf(u->arena,
                                                          ". If other keys in this range are deleted in the "
                                                          "meantime, add --revision %" PRId64,
                                                          u->revision));
    }
    return large == 0
               ? CLI_OK
               : cli_fail(CLI_ERROR,
                          "%zu key%s did not fit into a transaction. Raise --max-request-bytes on the server (and "
                          "here, if you passed it), then run the command again",
                          large, plural(large));
}

static int run(struct undelete *u)
{
    struct printer *p = &u->session.printer;
    bool dry_run = cli_bool(u->session.call, "dry-run");
    if (p->format != PRINT_SIMPLE && p->format != PRINT_JSON) {
        return cli_fail(CLI_BAD_FEATURE, "only simple and json are supported as output formats");
    }
    int status = *u->from == '\0' ? undelete_find_in_history(u) : undelete_find_in_backup(u);
    if (status == CLI_OK && undelete_count(&u->keys, UNDELETE_UNTOUCHED) == u->keys.count) {
        return fail_nothing_deleted(u);
    }
    status = status != CLI_OK ? status : undelete_check_leases(u);
    if (status != CLI_OK) {
        return status;
    }
    const char *error = dry_run ? NULL : undelete_write(u);
    for (size_t i = 0; i < u->keys.count && dry_run; i++) {
        struct undelete_key *key = &u->keys.items[i];
        key->state = key->state == UNDELETE_MISSING ? UNDELETE_RESTORED : key->state;
    }
    (p->format == PRINT_JSON ? print_json : print_simple)(u, dry_run);
    printer_flush(p);
    return finish(u, error);
}

int verb_undelete(struct cli_call *call)
{
    struct undelete u = {.arena = &call->arena};
    const bool objects = objects_requested(call);
    int status = objects ? objects_parse(call, &u) : parse_range(call, &u);
    status = status != CLI_OK ? status : parse_aim(call, &u.aim);
    status = status != CLI_OK ? status : parse_source(call, &u);
    status = status != CLI_OK ? status : session_open(&u.session, call);
    if (status == CLI_OK) {
        u.progress_ns = clock_monotonic_ns();
        status = objects ? objects_undelete(&u) : run(&u);
        free(u.keys.items);
        status = session_end(&u.session, status);
    }
    if (status != CLI_OK && cli_bool(call, "script") && !u.printed_objects && !isatty(STDOUT_FILENO)) {
        /* An empty script would succeed. */
        puts("echo 'kedgectl undelete failed, so this script restores nothing. Fix its error, and write the script "
             "again.' >&2\nexit 1");
    }
    return status;
}
