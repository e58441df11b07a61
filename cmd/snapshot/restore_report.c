/* Prints the summary after a restore, and the restore commands for the other members. */
#include "cmd/snapshot/restore_report.h"

#include "base/text/redact.h"
#include "base/text/shell.h"
#include <inttypes.h>
#include <stdio.h>

/* Appends a word, quoted for a shell if needed. */
static void append_word(struct buffer *out, const char *word)
{
    struct arena arena = {0};
    buffer_printf(out, " %s", shell_quote(&arena, word));
    arena_free(&arena);
}

static void append_flag(struct buffer *out, const char *name, const char *value)
{
    buffer_printf(out, " --%s", name);
    append_word(out, value);
}

/* "Latest", a time and `auto` can each mean something else a minute later, so the command names their results. */
static void append_point(struct buffer *out, const struct snapshot_restore_config *config,
                         const struct restore_point *past)
{
    if (past->plan.lineage != NULL) {
        append_flag(out, "backup", past->backup->name);
    }
    if (past->at_revision != 0) {
        buffer_printf(out, " --revision %" PRId64, past->at_revision);
    } else if (past->plan.lineage != NULL && past->reached.index != 0) {
        buffer_printf(out, " --raft-index %" PRIu64, past->reached.index);
    } else if (past->plan.lineage != NULL) {
        buffer_printf(out, " --revision %" PRId64, past->reached.revision);
    }
    if (config->bump_revision != 0) {
        buffer_printf(out, " --bump-revision %" PRIu64 " --mark-compacted", config->bump_revision);
    }
}

static void append_given_flags(struct buffer *out, struct cli_call *call)
{
    static const char *const texts[] = {"identity", "source-wal-dir",  "data-dir",
                                        "wal-dir",  "initial-cluster", "initial-cluster-token"};
    static const char *const switches[] = {"skip-hash-check", "disable-auth", "etcd-readable"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (cli_given(call, texts[i])) {
            append_flag(out, texts[i], cli_string(call, texts[i]));
        }
    }
    for (size_t i = 0; i < sizeof switches / sizeof switches[0]; i++) {
        buffer_printf(out, cli_bool(call, switches[i]) ? " --%s" : "%.0s", switches[i]);
    }
}

static void append_command(struct buffer *out, struct cli_call *call, const struct snapshot_restore_config *config,
                           const struct restore_point *past, const struct snapshot_restore_member *member)
{
    const char *source = call->args[0], *urls = member->peer_urls[0];
    for (size_t i = 1; i < member->peer_url_count; i++) {
        urls = arena_printf(&call->arena, "%s,%s", urls, member->peer_urls[i]);
    }
    buffer_printf(out, "  kedgeutl snapshot restore");
    if (strcmp(redact_url(&call->arena, source), source) != 0) {
        buffer_printf(out, " \"$URL\""); /* the URL contains a signature or a password */
    } else {
        append_word(out, source);
    }
    append_point(out, config, past);
    append_given_flags(out, call);
    append_flag(out, "name", member->name);
    append_flag(out, "initial-advertise-peer-urls", urls);
    buffer_printf(out, "\n");
}

void restore_report(struct cli_call *call, const struct snapshot_restore_config *config,
                    const struct restore_point *past, const struct snapshot_restore_result *result)
{
    struct buffer out = {0};
    buffer_printf(&out, "Restored %s. Fingerprint: %" PRIx64 ".\n",
                  restore_point_describe(&call->arena, past, result->source_revision), result->fingerprint);
    if (config->member_count > 1) {
        buffer_printf(
            &out, "Members with different fingerprints refuse each other. To give the others the same data, %srun:\n",
            past->is_data_dir ? "copy this source to their machines (do not use their own data directories) and " : "");
    }
    for (size_t i = 0; i < config->member_count; i++) {
        if (strcmp(config->members[i].name, config->name) != 0) {
            append_command(&out, call, config, past, &config->members[i]);
        }
    }
    /* For one member from a plain snapshot file, scripts get etcdutl's output. */
    const char *text = arena_printf(&call->arena, "%.*s", (int)out.len, (const char *)out.data);
    fputs(past->backup != NULL || config->member_count > 1 ? text : cli_advice(text), stderr);
    buffer_free(&out);
}
