/* kedgeutl recover: compares what is left of a cluster that has lost its quorum, and continues with this member's data. */
#include "base/text/shell.h"
#include "cmd/common/printable.h"
#include "cmd/files/destination.h"
#include "cmd/files/scratch.h"
#include "cmd/kedgeutl/restore_recover/commands.h"
#include "cmd/kedgeutl/restore_recover/takeover_report.h"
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
    "lost. The other members join when they start, unless they have a write from after this command.\n"
    "\n"
    "The recovery dismisses the old members. If they are only cut off, they stop when they meet this member after its\n"
    "first write, and keep their data. To keep their side instead, stop the recovered members, and run this command\n"
    "on an old one.\n"
    "\n"
    "The recovery takes effect when the member next starts, even weeks later, like a forgotten --force-new-cluster.\n"
    "If you do not start it, run the command that this prints to undo it.\n"
    "\n"
    "The member's old data moves to the directory damaged in its data directory. The command needs free space\n"
    "for two more copies of the database.";

#define RESTORE "`kedgeutl restore --require-majority"
/* With the flag, the restored member would wait for hosts that never return. */
#define UNLESS_LOST ". Omit --require-majority if most hosts are lost"

struct comparison {
    struct site *site;
    uint64_t lineage; /* of this member; 0 = unknown */
    struct destination destination;
    struct recovery_backups backups;
    uint64_t successor; /* the lineage that has replaced that of the backups */
};

static void print_row(const char *name, const char *text)
{
    printf("  %-12s %s\n", name, text);
}

static const char *position_text(struct arena *arena, const char *state, struct raft_position at)
{
    return arena_printf(arena, "%s, Raft index %" PRIu64 " (term %" PRIu64 ")", state, at.index, at.term);
}

/* --- the comparison ----------------------------------------------------------------------------------------------- */

static const char *name_of(const struct site *site, const struct kv_member *member)
{
    return printable(site->arena, takeover_name(member->name, member->id, site->arena));
}

/* A running member's files cannot be read, so its own reply stands in for them. */
static void take_own_reply(struct comparison *c)
{
    struct takeover_site *found = &c->site->found;
    c->lineage = c->site->old.lineage;
    for (size_t i = 0; c->site->running && i < found->member_count; i++) {
        const struct survey_reply *reply = takeover_site_reply(found, &found->members[i]);
        if (takeover_site_is_self(found, &found->members[i]) && reply != NULL && reply->failure == NULL) {
            found->last = reply->status.last;
            found->write_ms = takeover_write_ms(&reply->party);
            c->lineage = found->history = reply->status.history;
        }
    }
}

static const char *describe_self(const struct site *site)
{
    if (site->running && site->found.last.index == 0) {
        return "this member: running, but it does not respond; stop it to read its files";
    }
    if (site->old.problem != NULL) {
        return arena_printf(site->arena, "this member: %s", site->old.problem);
    }
    return position_text(site->arena, site->running ? "this member: running" : "this member: stopped",
                         site->found.last);
}

static const char *describe_other(const struct site *site, const struct survey_reply *reply)
{
    struct arena *arena = site->arena;
    if (reply != NULL && reply->untrusted) {
        return arena_printf(arena, "running, but it cannot be asked: %s", printable(arena, reply->failure));
    }
    if (reply == NULL || reply->failure != NULL) {
        return arena_printf(arena, "no response: %s", reply != NULL ? printable(arena, reply->failure) : "no peer URL");
    }
    if (takeover_site_is_foreign(&site->found, reply)) {
        return arena_printf(arena, "running with another cluster history, at revision %" PRId64,
                            reply->status.revision);
    }
    if (!reply->has_status || reply->status.last.index == 0) {
        return "running etcd or an older release, which does not report its Raft index here";
    }
    return position_text(arena, "running", reply->status.last);
}

static void print_members(const struct site *site)
{
    const struct takeover_site *found = &site->found;
    for (const struct kv_member *member = found->members; member < found->members + found->member_count; member++) {
        print_row(name_of(site, member), takeover_site_is_self(found, member)
                                             ? describe_self(site)
                                             : describe_other(site, takeover_site_reply(found, member)));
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
    if (error == NULL && catalog->count == 0 && catalog->unreadable_count == 0) {
        return "none: backup-dir is empty. If it should not be, check that it is mounted";
    }
    const bool has_own = error == NULL && c->lineage != 0 && backup_catalog_lineage(catalog, c->lineage) != NULL;
    const struct backup_request request = {.lineage = has_own ? c->lineage : 0, .allow_incomplete = true};
    error = error != NULL ? error : backup_choose(arena, catalog, &request, &plan);
    if (error != NULL) {
        c->backups.state = catalog->count > 1 ? BACKUPS_AMBIGUOUS : BACKUPS_UNREADABLE;
        return arena_printf(arena, "unknown: %s", error);
    }
    const struct backup_point end = backup_reach(plan.lineage, plan.backup).end;
    const struct backup_lineage *successor = backup_successor(catalog, plan.lineage);
    c->backups =
        (struct recovery_backups){plan.lineage->about.id == c->lineage ? BACKUPS_OWN_LINEAGE : BACKUPS_OTHER_LINEAGE,
                                  end.index, successor != NULL};
    c->successor = successor != NULL ? successor->about.id : 0;
    const char *text =
        arena_printf(arena, "revision %" PRId64 " of %s", end.revision, backup_time_text(arena, end.time_s));
    return has_own ? arena_printf(arena, "Raft index %" PRIu64 ", %s", end.index, text)
                   : arena_printf(arena, "%s, in lineage %" PRIx64, text, plan.lineage->about.id);
}

/* Returns NULL, or what the operator should do instead of recovering here. */
static const char *better_choice(const struct comparison *c)
{
    /* A text that starts with a space continues the name of a peer. */
    static const char *const texts[] = {
        [RECOVER_NOT_NEEDED] = "with this member, a majority is available, so no recovery is needed. Start it",
        [RECOVER_PEER_UNTRUSTED] = " is running, but one side refused a certificate. Give every host its current "
                                   "certificates, and see `kedgectl status`",
        [RECOVER_OVERTAKEN] =
            "this member holds a restore, and the other members have moved on without it. Run this command on "
            "one of them",
        [RECOVER_DATA_DIFFERED] = "this member's database differed from the majority's, and was not repaired. Run this "
                                  "command on another survivor, or run " RESTORE "`" UNLESS_LOST,
        [RECOVER_FROM_BACKUPS] =
            "the backups have more data than any member that responds. Stop the members, and run " RESTORE
            "`" UNLESS_LOST,
        [RECOVER_ON_PEER] = " has the most data. Run `kedgeutl recover` on its host",
        [RECOVER_PEER_WROTE_LATER] =
            " has later writes, in another cluster history. To keep those, run `kedgeutl recover` on its host",
        [RECOVER_PEER_UNKNOWN] = " may have more data. Compare the Raft indexes in `kedgectl endpoint status`",
        [RECOVER_BACKUPS_AMBIGUOUS] =
            "the backups may have more data. Compare their lineages with `kedgeutl backup list`, "
            "and to use one, run " RESTORE " --lineage`" UNLESS_LOST,
        [RECOVER_BACKUPS_UNREADABLE] =
            "the backups may have more data, but cannot be read. Check that their destination is "
            "mounted or reachable",
    };
    struct arena *arena = c->site->arena;
    const struct recovery_choice choice = recovery_choose(&c->site->found, &c->backups);
    if (choice.kind == RECOVER_NOT_NEEDED && c->site->running) {
        return "a majority of the members is running, so no recovery is needed. See `kedgectl status`";
    }
    if (choice.kind == RECOVER_SUPERSEDED && site_is_dismissed(c->site)) {
        return arena_printf(
            arena,
            "a recovery has dismissed this member, and the backups have that cluster's writes (lineage %" PRIx64
            "). To keep those, start its members, or run " RESTORE " --lineage %" PRIx64 "`",
            c->successor, c->successor);
    }
    if (choice.kind == RECOVER_SUPERSEDED) {
        return arena_printf(
            arena,
            "the backups show that the cluster was restored or recovered without this member (lineage %" PRIx64
            "). Start this member to join that cluster, or run " RESTORE "`",
            c->successor);
    }
    return choice.peer != NULL ? arena_printf(arena, "%s%s", name_of(c->site, choice.peer), texts[choice.kind])
                               : texts[choice.kind];
}

/* --- the recovery ------------------------------------------------------------------------------------------------- */

/* Until its first start, the member has done nothing under its new ID, so its old files can simply return. */
static void print_undo(const struct site *site, const struct takeover *t)
{
    struct arena *arena = site->arena;
    const char *data_dir = shell_quote(arena, site->config.data_dir), *old_dir = shell_quote(arena, t->old_dir);
    const char *old_wal = takeover_old_wal_dir(site, t), *wal_dir = shell_quote(arena, site->config.wal_dir);
    printf("\nThis takes effect whenever %s next starts, even weeks from now, like a forgotten --force-new-cluster.\n"
           "The old data is kept. To undo the recovery before that start, run: mv -T %s/member %s/undone",
           site->config.name, data_dir, old_dir);
    if (old_wal != NULL) {
        printf(" && mv %s/*.wal %s/undone && mv %s/* %s", wal_dir, old_dir, shell_quote(arena, old_wal), wal_dir);
    }
    printf(" && mv %s/member %s\n", old_dir, data_dir);
}

static const char *recover(const struct comparison *c)
{
    struct site *site = c->site;
    struct scratch scratch = {.arena = site->arena, .parent = site->config.data_dir};
    struct takeover t = {.dismisses = true};
    takeover_note_source(&t, &site->old);
    takeover_note_backups(site, &t, &c->destination.catalog);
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
        printf("\n");
        takeover_print_warnings(site, &t);
        printf("Recovered revision %" PRId64 " from the data of %s.\n", t.result.source_revision, site->config.name);
        takeover_print_loss(site, &t, "");
        takeover_print_next_steps(site, &t);
        print_undo(site, &t);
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
    if (site->running && site->found.last.index == 0 && site_is_dismissed(site)) {
        return "a recovery has dismissed this member, and it waits. Stop it, and repeat this command";
    }
    if (site->found.last.index == 0) {
        return better != NULL
                   ? better
                   : "this member's data cannot be used. Run this command on another survivor, or run " RESTORE
                     "`" UNLESS_LOST;
    }
    if (better != NULL && !cli_bool(call, "force")) {
        return arena_printf(site->arena, "%s. Nothing was changed; --force uses this member's data anyway", better);
    }
    if (cli_bool(call, "dry-run")) {
        if (site_is_dismissed(site)) {
            printf("Warning: a recovery has dismissed this member. Recovering here drops that cluster's writes.\n");
        }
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
        take_own_reply(&c);
        print_members(&site);
        print_row("backups", compare_backups(&c, unreadable));
        fflush(stdout);
        error = decide(call, &c);
    }
    const int status = error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
    destination_close(&c.destination);
    site_close(&site);
    return status;
}
