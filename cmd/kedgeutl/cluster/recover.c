/* kedgeutl recover: compares what is left of a cluster that has lost its quorum, and continues with this member's data. */
#include "base/text/shell.h"
#include "cmd/common/printable.h"
#include "cmd/kedgeutl/cluster/takeover.h"
#include "cmd/kedgeutl/commands.h"
#include "cmd/kedgeutl/destination.h"
#include "cmd/kedgeutl/scratch.h"
#include "core/member/repair_log.h"
#include <inttypes.h>
#include <stdio.h>

const struct cli_flag commands_cluster_recover_flags[] = {
    SITE_CONFIG_FLAGS,
    {"dry-run", 0, CLI_BOOL, "false", NULL, false,
     "only compare the survivors and the backups; the member may be running"},
    {"force", 0, CLI_BOOL, "false", NULL, false, "use this member's data although there is a better choice"},
    {0},
};

const char commands_cluster_recover_about[] =
    "Starts a cluster again after it has lost a majority of its members for good. Run it on a survivor's host. Stop\n"
    "that member first, and leave other survivors running, so that they can be compared.\n"
    "\n"
    "The command shows how far each member and the backups reach, and refuses if another of them has more data.\n"
    "Otherwise it makes this member the only voter, with every entry of its log. Writes that had not reached it are\n"
    "lost. The other members join when they start, as after `kedgeutl restore`.\n"
    "\n"
    "The member's old data moves to the directory damaged in its data directory. The command needs free space\n"
    "for two more copies of the database.";

struct comparison {
    struct site *site;
    struct raft_position own; /* index 0 = this member has no usable data */
    uint64_t lineage;         /* of this member; 0 = unknown */
    const char *best_name;    /* the other member with the most data; NULL = none */
    struct raft_position best;
    const char *unknown_name;   /* a running member that does not report how far its log reaches */
    const char *untrusted_name; /* a running member that cannot be asked, because of a certificate */
    unsigned voters, available;
    struct destination destination;
    const struct backup_lineage *backups; /* NULL = none can be restored */
    struct backup_point backups_end;
};

/* Raft's rule for elections: the member that is further by it has every committed entry that the other has. */
static bool is_further(struct raft_position a, struct raft_position b)
{
    return a.term != b.term && a.term != 0 && b.term != 0 ? a.term > b.term : a.index > b.index;
}

static void print_row(const char *name, const char *text)
{
    printf("  %-12s %s\n", name, text);
}

static const char *position_text(struct arena *arena, const char *state, struct raft_position at)
{
    return arena_printf(arena, "%s, Raft index %" PRIu64 " (term %" PRIu64 ")", state, at.index, at.term);
}

/* --- the comparison ----------------------------------------------------------------------------------------------- */

static const char *compare_self(struct comparison *c, const struct survey_reply *reply)
{
    const struct site *site = c->site;
    if (site->running && (reply == NULL || reply->failure != NULL || !reply->has_status)) {
        return "this member: running, but it does not respond; stop it to read its files";
    }
    if (site->old.problem != NULL) {
        return arena_printf(site->arena, "this member: %s", site->old.problem);
    }
    c->own = site->running ? reply->status.last : site->old.last;
    c->lineage = site->running ? reply->status.history : site->old.lineage;
    return position_text(site->arena, site->running ? "this member: running" : "this member: stopped", c->own);
}

static const char *compare_other(struct comparison *c, const char *name, const struct survey_reply *reply)
{
    struct arena *arena = c->site->arena;
    if (reply != NULL && reply->untrusted) {
        c->untrusted_name = name;
        return arena_printf(arena, "running, but it cannot be asked: %s", printable(arena, reply->failure));
    }
    if (reply == NULL || reply->failure != NULL) {
        return arena_printf(arena, "no response: %s", reply != NULL ? printable(arena, reply->failure) : "no peer URL");
    }
    if (!reply->has_status || reply->status.last.index == 0) {
        c->unknown_name = name;
        return "running etcd or an older release, which does not report its Raft index here";
    }
    if (c->best_name == NULL || is_further(reply->status.last, c->best)) {
        c->best_name = name;
        c->best = reply->status.last;
    }
    return position_text(arena, "running", reply->status.last);
}

static void compare_members(struct comparison *c)
{
    size_t count;
    const struct kv_member *members = site_members(c->site, &count);
    for (size_t i = 0; i < count; i++) {
        const struct kv_member *member = &members[i];
        const struct survey_reply *reply = site_reply_of(c->site, member);
        const char *name = *member->name != '\0' ? printable(c->site->arena, member->name)
                                                 : arena_printf(c->site->arena, "%" PRIx64, member->id);
        const bool is_self = site_is_self(c->site, member);
        print_row(name, is_self ? compare_self(c, reply) : compare_other(c, name, reply));
        c->voters += !member->learner;
        c->available += !member->learner && (is_self ? c->own.index != 0 : reply != NULL && reply->failure == NULL);
    }
}

/* error: why the backups cannot be listed, or NULL. */
static const char *compare_backups(struct comparison *c, const char *error)
{
    struct arena *arena = c->site->arena;
    const struct backup_catalog *catalog = &c->destination.catalog;
    struct backup_plan plan;
    if (*c->site->config.backup_dir == '\0') {
        return "none, because the configuration has no backup-dir";
    }
    const bool has_own = error == NULL && c->lineage != 0 && backup_catalog_lineage(catalog, c->lineage) != NULL;
    const struct backup_request request = {.lineage = has_own ? c->lineage : 0, .allow_incomplete = true};
    error = error != NULL ? error : backup_choose(arena, catalog, &request, &plan);
    if (error != NULL) {
        return arena_printf(arena, "unknown: %s", error);
    }
    c->backups = plan.lineage;
    c->backups_end = backup_reach(plan.lineage, plan.backup, NULL).end;
    const char *end = arena_printf(arena, "revision %" PRId64 " of %s", c->backups_end.revision,
                                   backup_time_text(arena, c->backups_end.time_s));
    return has_own ? arena_printf(arena, "Raft index %" PRIu64 ", %s", c->backups_end.index, end)
                   : arena_printf(arena, "%s, in lineage %" PRIx64, end, plan.lineage->about.id);
}

static bool differed_from_majority(const struct site *site)
{
    const struct repair_log log = {.fs = wal_fs_posix(), .data_dir = site->config.data_dir};
    unsigned marks = 0;
    return repair_marks_read(&log, &marks) == 0 && (marks & REPAIR_MARK_HASH) != 0;
}

/* Returns NULL, or what the operator should do instead of recovering here. */
static const char *better_choice(const struct comparison *c)
{
    struct arena *arena = c->site->arena;
    const struct raft_position best = c->best_name != NULL && is_further(c->best, c->own) ? c->best : c->own;
    const bool comparable = c->backups != NULL && (c->backups->about.id == c->lineage || best.index == 0);
    const struct backup_lineage *successor = comparable ? backup_successor(&c->destination.catalog, c->backups) : NULL;
    if (c->available > c->voters / 2 && c->voters > 1) {
        return c->site->running
                   ? "a majority of the members is running, so no recovery is needed. See `kedgectl status`"
                   : "with this member, a majority is available, so no recovery is needed. Start it";
    }
    if (c->untrusted_name != NULL) {
        return arena_printf(arena,
                            "%s is running, but one side refused a certificate. Give every host its current "
                            "certificates, and see `kedgectl status`",
                            c->untrusted_name);
    }
    if (successor != NULL) {
        return arena_printf(
            arena,
            "the backups show that the cluster was restored or recovered without this member (lineage %" PRIx64
            "). Start this member to join that cluster, or run `kedgeutl restore`",
            successor->about.id);
    }
    if (differed_from_majority(c->site)) {
        return "this member's database differed from the majority's, and was not repaired. Run this command on another "
               "survivor, or run `kedgeutl restore`";
    }
    if (comparable && c->backups_end.index > best.index) {
        return "the backups have more data than any member that responds. Stop the members, and run `kedgeutl restore`";
    }
    if (c->best_name != NULL && is_further(c->best, c->own)) {
        return arena_printf(arena, "%s has the most data. Run `kedgeutl recover` on its host", c->best_name);
    }
    if (c->unknown_name != NULL) {
        return arena_printf(arena, "%s may have more data. Compare the Raft indexes in `kedgectl endpoint status`",
                            c->unknown_name);
    }
    if (c->backups == NULL && c->destination.catalog.count > 1) {
        return "the backups may have more data. Compare their lineages with `kedgeutl backup list`, and to use one, "
               "run `kedgeutl restore --lineage`";
    }
    if (c->backups == NULL && *c->site->config.backup_dir != '\0') {
        return "the backups may have more data, but cannot be read. Check that their destination is mounted or "
               "reachable";
    }
    return NULL;
}

/* --- the recovery ------------------------------------------------------------------------------------------------- */

static const char *recover(const struct comparison *c)
{
    struct site *site = c->site;
    struct scratch scratch = {.arena = site->arena, .parent = site->config.data_dir};
    struct takeover t = {.source = {.parent_lineage = site->old.lineage}, .revision = site->old.revision};
    takeover_note_backups(&t, &c->destination.catalog);
    const char *error = scratch_make(&scratch);
    if (error == NULL) {
        t.source.file = arena_printf(site->arena, "%s/db", scratch.path);
        error = member_files_combine(site->arena, &site->old.files, t.source.file);
    }
    error = error != NULL ? error : takeover_run(site, &t);
    const char *left_over = scratch_remove(&scratch);
    if (left_over != NULL) {
        fprintf(stderr, "%s\n", left_over);
    }
    if (error == NULL) {
        printf("Recovered revision %" PRId64 " from the data of %s.\n", t.result.source_revision, site->config.name);
        takeover_print_next_steps(site, &t);
    }
    return error;
}

static const char *decide(struct cli_call *call, const struct comparison *c)
{
    struct site *site = c->site;
    const char *obstacle = site->running ? NULL : takeover_obstacle(site), *better = better_choice(c);
    obstacle = obstacle != NULL || site->running ? obstacle : takeover_interruption(site);
    if (obstacle != NULL) {
        return obstacle;
    }
    if (c->own.index == 0) {
        return better != NULL ? better
                              : "this member's data cannot be used. Run this command on another survivor, or run "
                                "`kedgeutl restore`";
    }
    if (better != NULL && !cli_bool(call, "force")) {
        return arena_printf(site->arena, "%s. Nothing was changed; --force uses this member's data anyway", better);
    }
    if (cli_bool(call, "dry-run")) {
        printf("%s A member that does not respond may have later writes, so start it if you can.\n"
               "Otherwise %srun this command without --dry-run.\n",
               better == NULL ? "This member has the most data." : "--force selects this member.",
               site->running ? "stop this member, and " : "");
        return NULL;
    }
    return recover(c);
}

int commands_cluster_recover(struct cli_call *call)
{
    struct site site;
    struct comparison c = {.site = &site};
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "recover takes no arguments; --config-file names the member's configuration");
    }
    log_configure(LOG_ERROR, LOG_CONSOLE_SECONDS);
    const char *error = site_open(&site, call, cli_bool(call, "dry-run"));
    if (error == NULL) {
        site_survey(&site);
        const char *unreadable = *site.config.backup_dir != '\0' ? site_open_backups(&site, &c.destination) : NULL;
        printf("What is left of the cluster:\n");
        compare_members(&c);
        print_row("backups", compare_backups(&c, unreadable));
        fflush(stdout);
        error = decide(call, &c);
    }
    const int status = error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
    destination_close(&c.destination);
    site_close(&site);
    return status;
}
