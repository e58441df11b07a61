/* kedgeutl restore: restores a cluster from its backups, on one member's host and with that member's configuration. */
#include "base/text/shell.h"
#include "cmd/files/identity.h"
#include "cmd/files/restore_point.h"
#include "cmd/kedgeutl/restore_recover/commands.h"
#include "cmd/kedgeutl/restore_recover/takeover_report.h"
#include <inttypes.h>
#include <stdio.h>

const struct cli_flag commands_cluster_restore_flags[] = {
    SITE_CONFIG_FLAGS,
    RESTORE_POINT_FLAGS,
    IDENTITY_FLAG,
    {"require-majority", 0, CLI_BOOL, "false", NULL, false,
     "serve only after a majority of the members has joined (recommended)"},
    {"dry-run", 0, CLI_BOOL, "false", NULL, false, "read and verify everything, but change nothing"},
    {0},
};

const char commands_cluster_restore_about[] =
    "Restores the whole cluster. Stop all members, run this on one member's host, and start that member. Then start\n"
    "the others: they set their old data aside, and join. A member that has a write from after this command does not.\n"
    "\n"
    "Use --require-majority unless most hosts are lost. Without it, the restored member serves alone at once, and the\n"
    "cluster splits if the others are only cut off.\n"
    "\n"
    "The member's settings supply its name, addresses, directories, backup destination and credentials. They come\n"
    "from a configuration file, variables or a static pod manifest. SOURCE names another destination, a snapshot\n"
    "file or a data directory. The command restores the latest state, or an earlier one with --at or --revision.\n"
    "\n"
    "The member's old data moves to the directory damaged in its data directory. The cluster keeps its ID, every\n"
    "member gets a new one, and the revision is bumped. The command refuses while the other members have a quorum.";

static const char *describe_own_loss(const struct site *site, const struct restore_point *past,
                                     const struct takeover *t)
{
    const struct old_data *old = &site->old;
    if (site->running || old->problem != NULL || old_data_is_unused_restore(old)) {
        return "";
    }
    if (old->revision > t->result.source_revision) {
        return arena_printf(site->arena,
                            "This member's own data reaches at least revision %" PRId64
                            ", and the restore leaves out the later writes.",
                            old->revision);
    }
    /* After a crash, the last writes are only in the WAL. */
    const bool same_log = t->source.parent_lineage == old->lineage || old->lineage == 0;
    if (same_log && past->reached.index != 0 && old->last.index > past->reached.index) {
        return arena_printf(site->arena,
                            "This member's own log reaches Raft index %" PRIu64
                            ", and the restore leaves out the later writes.",
                            old->last.index);
    }
    return "";
}

/* The old data of a member that was down or lagging lacks writes that the cluster acknowledged. Returns the lineage
 * that has them, or NULL. */
static const struct backup_lineage *lineage_ahead(const struct old_data *old, const struct restore_point *past)
{
    const struct backup_lineage *own = backup_catalog_lineage(&past->destination.catalog, old->lineage);
    if (own == NULL || own->end.index <= old->last.index || own->end.revision <= old->revision) {
        return NULL;
    }
    return own;
}

static void print_undo(const struct site *site, const char *where, const struct restore_point *past,
                       const struct takeover *t)
{
    if (site->old.problem != NULL) {
        printf("\nThe old data is in %s.\n", t->old_dir);
        return;
    }
    if (old_data_is_unused_restore(&site->old)) {
        printf("\nThis member's old data is from an earlier restore that never served, so it cannot undo this one.\n"
               "To undo both, stop all members. On another member's host, run kedgeutl restore --require-majority\n"
               "with the newest directory in damaged. Without such a host, use the earlier restore's undo command.\n");
        return;
    }
    printf("\nEach member keeps its old data. If this one was down or behind, another has more in its directory "
           "damaged.\n");
    const char *purpose = "To undo the restore, stop all members and";
    const struct backup_lineage *ahead = lineage_ahead(&site->old, past);
    if (ahead != NULL) {
        printf("This member's old data ends before the backups (revision %" PRId64 ").\n"
               "%s run: kedgeutl restore --require-majority%s --lineage %" PRIx64 "%s %s\n",
               ahead->end.revision, purpose, site->config_flags, ahead->about.id,
               past->keys != NULL ? " --identity KEY_FILE" : "", shell_quote(site->arena, where));
        if (past->keys != NULL) {
            printf("KEY_FILE is the backup key's file, or - for standard input.\n");
        }
        purpose = "To return to this member's old data instead, which loses acknowledged writes,";
    }
    const char *wal = takeover_old_wal_dir(site, t);
    printf("%s run: kedgeutl restore --require-majority%s %s%s%s\n", purpose, site->config_flags,
           shell_quote(site->arena, t->old_dir), wal != NULL ? " --source-wal-dir " : "",
           wal != NULL ? shell_quote(site->arena, wal) : "");
}

/* A time between an earlier restore's point and that restore has the very writes that it was meant to drop. */
static void warn_of_returning_writes(const struct site *site, const struct restore_point *past, int64_t revision)
{
    const struct backup_lineage *earlier =
        backup_restore_that_left_out(&past->destination.catalog, past->plan.lineage, revision);
    if (earlier != NULL) {
        fprintf(stderr,
                "Warning: this state has writes after revision %" PRId64 ", which the restore of %s left out.\n",
                earlier->about.fork_revision, backup_time_text(site->arena, earlier->about.start_s));
    }
}

static void print_report(const struct site *site, const char *where, const struct restore_point *past,
                         const struct takeover *t)
{
    const char *own_loss = describe_own_loss(site, past, t);
    takeover_print_warnings(site, t);
    warn_of_returning_writes(site, past, t->result.source_revision);
    printf("%s %s.\n", t->source.dry_run ? "Would restore" : "Restored",
           restore_point_describe(site->arena, past, t->result.source_revision));
    takeover_print_loss(site, t, own_loss);
    if (t->source.dry_run) {
        if (*own_loss != '\0' && backup_restore_goal_is_latest(past->aim)) {
            printf("To keep this member's later writes, use `kedgeutl recover` instead.\n");
        }
        printf("Nothing was changed, because of --dry-run.\n");
        return;
    }
    takeover_print_next_steps(site, t);
    if (t->old_dir != NULL) {
        print_undo(site, where, past, t);
    }
}

/* A data directory has no manifest, but its database knows the same. */
static void describe_data_dir(struct cli_call *call, const char *where, const char *wal_dir, struct takeover *t)
{
    struct old_data source;
    old_data_read(&call->arena, where, wal_dir, &source);
    takeover_note_source(t, &source);
    old_data_free(&source);
}

/* The restore does not need them, so it continues if they cannot be read. */
static void note_own_backups(const struct site *site, struct takeover *t)
{
    struct destination destination;
    const char *error = site_open_backups(site, &destination);
    if (error != NULL) {
        fprintf(stderr, "Warning: cannot see which revisions earlier restores have used: %s\n", error);
    }
    takeover_note_backups(site, t, &destination.catalog);
    destination_close(&destination);
}

static int restore_from(struct cli_call *call, struct site *site, const char *where, const struct restore_point *past)
{
    struct takeover t = {.source = {.file = past->file,
                                    .may_take_file = past->may_take_file,
                                    .keys = past->keys,
                                    .at_revision = past->at_revision,
                                    .parent_lineage = past->backup != NULL ? past->backup->lineage.id : 0,
                                    .dry_run = cli_bool(call, "dry-run")},
                         .backup = past->backup,
                         .requires_majority = cli_bool(call, "require-majority"),
                         .revision = past->reached.revision};
    if (past->is_data_dir) {
        describe_data_dir(call, where, past->wal_dir, &t);
    }
    t.revision = past->at_revision != 0 ? past->at_revision : t.revision;
    takeover_note_backups(site, &t, &past->destination.catalog);
    if (strcmp(where, site->config.backup_dir) != 0 && *site->config.backup_dir != '\0') {
        note_own_backups(site, &t);
    }
    const char *error = takeover_run(site, &t);
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s%s", error,
                        t.corrupt || past->plan.lineage == NULL ? restore_point_hint(call, past) : "");
    }
    print_report(site, where, past, &t);
    return CLI_OK;
}

static int restore_site(struct cli_call *call, struct site *site)
{
    const bool is_dry = cli_bool(call, "dry-run");
    const char *where = call->arg_count == 1 ? call->args[0] : site->config.backup_dir;
    struct restore_point past = {.wal_dir = site_config_wal_dir_of(site, where)};
    if (*where == '\0' && call->arg_count == 0) {
        return cli_fail(
            CLI_ERROR,
            "%s has no backup-dir. Name a destination or a snapshot: kedgeutl restore --require-majority SOURCE",
            site->config_source);
    }
    const char *interruption = call->arg_count == 0 && !site->running ? takeover_interruption(site) : NULL;
    if (interruption != NULL) {
        return cli_fail(CLI_ERROR, "%s", interruption);
    }
    int status = restore_point_parse_goal(call, &past.aim);
    if (status != CLI_OK) {
        return status;
    }
    site_survey(site);
    const char *obstacle = is_dry ? NULL : takeover_obstacle(site);
    if (obstacle != NULL) {
        return cli_fail(CLI_ERROR, "%s", obstacle);
    }
    status = restore_point_reach(call, where, is_dry ? NULL : site->config.data_dir, &past);
    if (status == CLI_OK) {
        status = restore_from(call, site, where, &past);
    } else if (past.plan.lineage == NULL && past.destination.catalog.count > 1 && site->old.lineage != 0) {
        fprintf(stderr, "This member last ran with lineage %" PRIx64 ".\n", site->old.lineage);
    }
    restore_point_end(&past);
    return status;
}

int commands_cluster_restore(struct cli_call *call)
{
    struct site site;
    if (call->arg_count > 1) {
        return cli_fail(CLI_BAD_ARGS, "restore takes at most one argument: a backup destination or a snapshot");
    }
    log_configure(LOG_ERROR, LOG_CONSOLE_SECONDS);
    const char *error = site_open(&site, call, cli_bool(call, "dry-run"));
    const int status = error != NULL ? cli_fail(CLI_ERROR, "%s", error) : restore_site(call, &site);
    site_close(&site);
    return status;
}
