/* kedgeutl snapshot restore: the command line for snapshot/restore/restore.h, with etcdutl's flags, errors and log
 * messages (etcdutl.tsv, output.tsv). */
#include "snapshot/restore/restore.h"
#include "base/error.h"
#include "base/os/clock.h"
#include "base/text/gojson.h"
#include "base/text/gotext.h"
#include "base/text/human.h"
#include "base/text/redact.h"
#include "cmd/files/formats.h"
#include "cmd/files/identity.h"
#include "cmd/snapshot/commands.h"
#include "cmd/snapshot/restore_readable.h"
#include "cmd/snapshot/restore_report.h"
#include "server/config/config.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { STEP_ROWS = 100000 };

const struct cli_flag commands_restore_flags[] = {
    {"data-dir", 0, CLI_STRING, "", NULL, false, "the data directory to create (default: [name].etcd)"},
    {"wal-dir", 0, CLI_STRING, "", NULL, false, "a dedicated WAL directory (default: DATA-DIR/member/wal)"},
    {"name", 0, CLI_STRING, "default", NULL, false, "this member's name"},
    {"initial-cluster", 0, CLI_STRING, "default=http://localhost:2380", NULL, false,
     "the members of the new cluster, as comma-separated NAME=URL pairs"},
    {"initial-cluster-token", 0, CLI_STRING, "etcd-cluster", NULL, false,
     "token that distinguishes the new cluster from other clusters"},
    {"initial-advertise-peer-urls", 0, CLI_STRING, "http://localhost:2380", NULL, false, "this member's peer URLs"},
    {"skip-hash-check", 0, CLI_BOOL, "false", NULL, false,
     "accept a file without a trailing SHA-256, such as a copy of a member's db file"},
    {"bump-revision", 0, CLI_STRING, "0", NULL, false,
     "add this to the latest revision; auto: add at least 1000000000 and mark it compacted"},
    {"mark-compacted", 0, CLI_BOOL, "false", NULL, false, "mark all revisions up to the bumped revision as compacted"},
    RESTORE_POINT_FLAGS,
    {"raft-index", 0, CLI_INT64, "0", NULL, false,
     "use the data as of this Raft index, as an earlier restore printed it"},
    IDENTITY_FLAG,
    {"dry-run", 0, CLI_BOOL, "false", NULL, false, "read and verify everything, but create nothing"},
    {"disable-auth", 0, CLI_BOOL, "false", NULL, false, "disable authentication if the snapshot has it enabled"},
    {"etcd-readable", 0, CLI_BOOL, "false", NULL, false,
     "create a directory that etcd can start from too, as RKE2 requires"},
    {"initial-memory-map-size", 0, CLI_UINT64, "10737418240", NULL, false,
     "accepted for compatibility with etcdutl; ignored"},
    {0},
};

const char commands_restore_about[] =
    "Creates the data directory of one member of a new cluster. FILE is a snapshot, an etcd member's db file (with\n"
    "--skip-hash-check), or a kedge member's db file. For a cluster, restore the first member, then run the commands "
    "that\n"
    "this prints on the other members.\n"
    "\n"
    "FILE can also be the directory or bucket of --backup-dir. The command then restores the latest state from the "
    "newest\n"
    "backup and the WAL archive, or an earlier point with --at or --revision. It fails if the request is ambiguous or "
    "a file\n"
    "is missing. A single snapshot has the history since its last compaction, so --revision works there too.\n"
    "\n"
    "FILE can also be the data directory of a stopped kedge member. The command then restores its database and the\n"
    "WAL entries that follow, committed or not, up to the first one that is unreadable. The source is not changed.\n"
    "\n"
    "Revisions continue where the restored data ends. Clients that have seen later revisions, such as Kubernetes' "
    "watch\n"
    "caches, would get the same revisions again with different data. --bump-revision=auto prevents that.";

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static bool bumps_automatically(struct cli_call *call)
{
    return strcmp(cli_string(call, "bump-revision"), "auto") == 0;
}

/* --bump-revision=auto implies --mark-compacted. */
static int find_bump(struct cli_call *call, uint64_t *bump)
{
    const char *text = cli_string(call, "bump-revision");
    bool automatic = bumps_automatically(call), mark = cli_bool(call, "mark-compacted");
    const char *error = automatic ? NULL : gotext_uint(&call->arena, text, 0, 64, bump);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "invalid argument %s for \"--bump-revision\" flag: %s",
                        gotext_quoted(&call->arena, text), error);
    }
    if (automatic) {
        *bump = SNAPSHOT_RESTORE_BUMP_AUTO;
    } else if (mark != (*bump > 0)) {
        return cli_fail(CLI_BAD_ARGS, "--mark-compacted required if --revision-bump > 0%s",
                        mark ? cli_advice(", and it has no effect without --bump-revision: add --bump-revision=auto")
                             : "");
    }
    return CLI_OK;
}

/* Parses and validates the initial cluster as etcd does. Returns NULL or etcd's error. */
static const char *find_cluster(struct cli_call *call, struct config *c)
{
    static const char not_here[] = "error setting up initial cluster: ";
    c->name = cli_string(call, "name");
    c->initial_cluster = cli_string(call, "initial-cluster");
    c->initial_cluster_state = "new";
    c->initial_cluster_token = cli_string(call, "initial-cluster-token");
    const char *error =
        url_list_parse(&c->arena, cli_string(call, "initial-advertise-peer-urls"), &c->initial_advertise_peer_urls);
    error = error != NULL ? error : config_parse_members(c);
    error = error != NULL ? error : config_check_bootstrap(c);
    if (error != NULL && c->initial_member_count > 0 && config_self(c) == NULL) {
        const char *advice = arena_printf(
            &c->arena, ": add %s=http://HOST:2380 to --initial-cluster, or set --name to a member listed there",
            c->name);
        error = arena_printf(&c->arena, "%s%s", error, cli_advice(advice));
    }
    bool prefixed = error != NULL && strncmp(error, not_here, sizeof not_here - 1) == 0;
    return prefixed ? error + sizeof not_here - 1 : error;
}

static const struct snapshot_restore_member *members_of(struct config *c)
{
    struct snapshot_restore_member *members = arena_zalloc(&c->arena, (c->initial_member_count + 1) * sizeof *members);
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct url_list *urls = &c->initial_members[i].peer_urls;
        const char **texts = arena_zalloc(&c->arena, (urls->count + 1) * sizeof *texts);
        for (size_t k = 0; k < urls->count; k++) {
            texts[k] = urls->items[k].text;
        }
        members[i] = (struct snapshot_restore_member){c->initial_members[i].name, texts, urls->count};
    }
    return members;
}

/* --- output ------------------------------------------------------------------------------------------------------- */

static void log_restore(struct cli_call *call, const struct snapshot_restore_config *config, const char *message)
{
    const char *wal =
        config->wal_dir != NULL ? config->wal_dir : arena_printf(&call->arena, "%s/member/wal", config->data_dir);
    log_info(message, log_str("path", redact_url(&call->arena, config->file)), log_str("wal-dir", wal),
             log_str("data-dir", config->data_dir),
             log_str("snap-dir", arena_printf(&call->arena, "%s/member/snap", config->data_dir)),
             log_uint("initial-memory-map-size", cli_number(call, "initial-memory-map-size")));
}

static void log_result(const struct snapshot_restore_config *config, const struct snapshot_restore_result *result)
{
    if (config->bump_revision > 0) {
        log_info("bumping latest revision", log_int("latest-revision", result->status.revision),
                 log_int("bump-amount", result->revision - result->status.revision),
                 log_int("new-latest-revision", result->revision));
        log_info("marking revision compacted", log_int("revision", result->compact_revision));
    }
    for (size_t i = 0; i < config->member_count; i++) {
        log_info("added member", log_hex("cluster-id", result->cluster_id), log_str("name", config->members[i].name),
                 log_strs("added-peer-peer-urls", config->members[i].peer_urls));
    }
}

#define HINT                                                                                                           \
    "clients that have seen later revisions than this snapshot's will get the same revisions again with different "    \
    "data: restart them all, or restore with --bump-revision=auto"

static void log_hint(const struct snapshot_restore_config *config, const struct snapshot_restore_result *result)
{
    if (config->bump_revision > 0) {
        return;
    }
    if (result->kubernetes) {
        log_warn("revisions were not bumped, but this is a Kubernetes snapshot and its watch caches require a bump",
                 log_int("revision", result->revision), log_str("hint", HINT));
    } else {
        log_info("revisions were not bumped", log_int("revision", result->revision), log_str("hint", HINT));
    }
}

static void warn_of_small_bump(struct cli_call *call, const struct snapshot_restore_config *config,
                               const struct restore_point *past, const struct snapshot_restore_result *result)
{
    const int64_t needed = snapshot_restore_revision_above(0, clock_wall_ns() / 1000000);
    if (bumps_automatically(call) && past->plan.lineage == NULL && config->member_count > 1 &&
        result->revision < needed) {
        log_warn("if the cluster was restored or recovered after this snapshot, clients have seen higher revisions",
                 log_int("revision", result->revision),
                 log_str("hint", arena_printf(&call->arena,
                                              "in that case, restore every member with --bump-revision=%" PRId64
                                              " --mark-compacted",
                                              needed - result->status.revision)));
    }
}

/* The file does not show whether its member stopped cleanly. */
static void warn_of_bare_database(const struct restore_point *past, const struct snapshot_restore_result *result)
{
    if (result->kind == SNAPSHOT_INPUT_LMDB && past->plan.lineage == NULL && past->backup == NULL &&
        !past->is_data_dir && !past->lags) {
        log_warn("the db file of a running or crashed member can lack the last ten seconds of writes",
                 log_str("hint", "they are only in its WAL: name the member's data directory instead of the file"));
    }
}

static void print_dry(struct cli_call *call, const struct snapshot_restore_config *config,
                      const struct restore_point *past, const struct snapshot_restore_result *r)
{
    const struct snapshot_status *s = &r->status;
    enum print_format format = PRINT_SIMPLE;
    printer_find_format(cli_string(call, "write-out"), &format);
    if (format == PRINT_JSON) {
        struct buffer out = {0};
        buffer_printf(&out, "{\"restorable\":true,\"file\":");
        gojson_string(&out, bytes_str(redact_url(&call->arena, past->plan.segment_count > 0 || past->is_data_dir
                                                                   ? call->args[0]
                                                                   : config->file)));
        buffer_printf(&out, ",\"kind\":");
        gojson_string(&out, bytes_str(snapshot_input_kind_text(r->kind)));
        buffer_printf(&out, ",\"hashChecked\":%s,\"hash\":%u,\"revision\":%lld,\"totalKey\":%llu,\"totalSize\":%llu,",
                      r->hash_checked ? "true" : "false", s->hash, (long long)r->revision, (unsigned long long)s->keys,
                      (unsigned long long)s->size);
        buffer_printf(&out, "\"compactRevision\":%lld,\"leases\":%llu,\"users\":%llu,\"roles\":%llu,\"version\":",
                      (long long)r->compact_revision, (unsigned long long)r->leases, (unsigned long long)r->users,
                      (unsigned long long)r->roles);
        gojson_string(&out, bytes_str(s->version));
        if (past->backup != NULL) {
            buffer_printf(
                &out, ",\"clusterID\":\"%" PRIx64 "\",\"lineage\":\"%" PRIx64 "\",\"backup\":\"%s\",\"time\":\"%s\"",
                past->backup->cluster_id, past->backup->lineage.id, past->backup->name,
                past->reached.time_s != 0 ? backup_time_text(&call->arena, past->reached.time_s) : "");
        }
        printf("%.*s,\"fingerprint\":\"%" PRIx64 "\"}\n", (int)out.len, (const char *)out.data, r->fingerprint);
        buffer_free(&out);
        return;
    }
    printf("%s can be restored: %s, hash %x%s, %llu keys at revision %lld, %llu leases, %llu users, %s\n",
           redact_url(&call->arena, call->args[0]), snapshot_input_kind_text(r->kind), s->hash,
           r->hash_checked ? " and SHA-256 checked" : "", (unsigned long long)s->keys, (long long)r->revision,
           (unsigned long long)r->leases, (unsigned long long)r->users, human_bytes(&call->arena, s->size));
    if (past->backup != NULL) {
        printf("Restore point: %s.\n", restore_point_describe(&call->arena, past, r->source_revision));
    }
    if (config->bump_revision == 0) {
        printf("%s " HINT "\n", r->kubernetes ? "This is a Kubernetes snapshot:" : "Note:");
    }
}

/* --- restoring ---------------------------------------------------------------------------------------------------- */

/* A file without a checksum is a copy of a member's db file, a snapshot of the wrong length, or the wrong file. */
static const char *missing_hash_hint(const struct snapshot_restore_config *config)
{
    static const uint8_t magic[] = {0xed, 0xda, 0x0c, 0xed}; /* bbolt's, after the page header */
    uint8_t begin[16 + sizeof magic] = {0};
    FILE *file = fopen(config->file, "re");
    if (file == NULL) {
        return "";
    }
    bool backend = fread(begin, 1, sizeof begin, file) == sizeof begin && memcmp(begin + 16, magic, sizeof magic) == 0;
    bool whole_sectors = fseeko(file, 0, SEEK_END) == 0 && ftello(file) % 512 == 0;
    fclose(file);
    if (backend && !whole_sectors) {
        return cli_advice(
            " (the file is truncated, or a pipe or terminal has added text to it: save or copy it again)");
    }
    return backend ? " (a copy of member/snap/db has no hash: pass --skip-hash-check)"
                   : cli_advice(" (the file does not look like a snapshot: is it the right file?)");
}

static int run(struct cli_call *call, const struct snapshot_restore_config *config, const struct restore_point *past)
{
    struct snapshot_restore *restore = snapshot_restore_new(config);
    int progress, status = CLI_OK;
    while ((progress = snapshot_restore_step(restore, STEP_ROWS)) == SNAPSHOT_MORE) {
    }
    const struct snapshot_restore_result *result = snapshot_restore_result(restore);
    if (progress != SNAPSHOT_DONE) {
        const char *reason = snapshot_restore_reason(restore);
        status =
            cli_fail(CLI_ERROR, "%s%s%s", reason, result->hash_missing ? missing_hash_hint(config) : "",
                     progress == ERR_CORRUPT_DATA || past->plan.lineage == NULL ? restore_point_hint(call, past) : "");
    } else if (config->dry_run) {
        warn_of_bare_database(past, result);
        print_dry(call, config, past, result);
    } else {
        log_result(config, result);
        log_restore(call, config, "restored snapshot");
        warn_of_bare_database(past, result);
        log_hint(config, result);
        warn_of_small_bump(call, config, past, result);
        restore_report(call, config, past, result);
    }
    snapshot_restore_free(restore);
    return status;
}

/* Returns a place for a temporary database: the nearest existing parent of data_dir, or NULL if it is not writable. */
static const char *beside(struct arena *arena, const char *data_dir)
{
    const char *path = data_dir;
    do {
        const char *slash = strrchr(path, '/');
        path = slash == NULL ? "." : slash == path ? "/" : arena_printf(arena, "%.*s", (int)(slash - path), path);
    } while (access(path, F_OK) != 0);
    return access(path, W_OK) == 0 ? path : NULL;
}

static int find_aim(struct cli_call *call, struct backup_restore_goal *aim)
{
    int64_t index = cli_number(call, "raft-index");
    int status = restore_point_parse_goal(call, aim);
    if (status == CLI_OK && (index < 0 || (index > 0 && !backup_restore_goal_is_latest(*aim)))) {
        return cli_fail(CLI_BAD_ARGS,
                        "--raft-index takes a positive number, and cannot be used with --revision or --at");
    }
    if (status == CLI_OK && index > 0 && !cli_given(call, "backup")) {
        return cli_fail(CLI_BAD_ARGS, "--raft-index needs --backup: every lineage counts its own indexes");
    }
    aim->index = (uint64_t)index;
    return status;
}

/* A file does not show how far a later `kedgeutl restore` or `recover` has bumped the revision, but the clock does.
 * Several members cannot use it: each runs this command at another time, and they must agree. */
static void choose_bump(struct snapshot_restore_config *config, const struct restore_point *past)
{
    if (past->plan.lineage != NULL) {
        config->bump_revision = backup_bump(&past->destination.catalog, past->plan.lineage, past->reached.revision,
                                            SNAPSHOT_RESTORE_BUMP_AUTO);
    } else if (config->member_count == 1) {
        config->bump_to = snapshot_restore_revision_above(0, clock_wall_ns() / 1000000);
    }
}

static int restore_past(struct cli_call *call, struct snapshot_restore_config *config)
{
    struct restore_point past = {0};
    int status = find_aim(call, &past.aim);
    const char *backend = config->dry_run ? NULL : beside(&call->arena, config->data_dir);
    status = status != CLI_OK ? status : restore_point_reach(call, call->args[0], backend, &past);
    if (status == CLI_OK) {
        config->file = past.file;
        config->may_take_file = past.may_take_file;
        config->keys = past.keys;
        config->at_revision = past.at_revision;
        config->parent_lineage = past.backup != NULL ? past.backup->lineage.id : 0;
        if (bumps_automatically(call)) {
            choose_bump(config, &past);
        }
        status = run(call, config, &past);
    }
    restore_point_end(&past);
    return status;
}

static int restore_with(struct cli_call *call, struct config *c, uint64_t bump)
{
    const char *wal_dir = cli_string(call, "wal-dir"), *data_dir = cli_string(call, "data-dir");
    struct snapshot_restore_config config = {
        .file = call->args[0],
        .map_file = true,
        .skip_hash_check = cli_bool(call, "skip-hash-check"),
        .disable_auth = cli_bool(call, "disable-auth"),
        .bump_revision = bump,
        .dry_run = cli_bool(call, "dry-run"),
    };
    if (!config.dry_run) {
        const char *error = find_cluster(call, c);
        if (error != NULL) {
            return cli_fail(CLI_ERROR, "%s", error);
        }
        config.data_dir = *data_dir != '\0' ? data_dir : arena_printf(&call->arena, "%s.etcd", c->name);
        config.wal_dir = *wal_dir != '\0' ? wal_dir : NULL;
        config.finish_files = cli_bool(call, "etcd-readable") ? restore_readable_finish : NULL;
        config.name = c->name;
        config.members = members_of(c);
        config.member_count = c->initial_member_count;
        config.token = c->initial_cluster_token;
        log_restore(call, &config, "restoring snapshot");
    }
    return restore_past(call, &config);
}

int commands_snapshot_restore(struct cli_call *call)
{
    struct config c = {0};
    uint64_t bump = 0;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "snapshot restore requires exactly one argument");
    }
    int status = find_bump(call, &bump);
    if (status != CLI_OK) {
        return status;
    }
    log_configure(LOG_INFO, LOG_CONSOLE_SECONDS);
    status = restore_with(call, &c, bump);
    arena_free(&c.arena);
    return status;
}
