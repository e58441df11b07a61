/* backup prune: removes a lineage, or its old backups. A running cluster only ever prunes its own lineage. */
#include "base/text/gotext.h"
#include "cmd/files/destination.h"
#include "cmd/kedgeutl/backup/commands.h"
#include "snapshot/backup/backup_ancestry.h"
#include "snapshot/backup/backup_chain.h"
#include "snapshot/backup/backup_current.h"
#include "snapshot/backup/backup_retain.h"
#include <inttypes.h>
#include <stdio.h>

const struct cli_flag commands_backup_prune_flags[] = {
    LINEAGE_FLAG,
    {"keep", 0, CLI_STRING, "", NULL, false, "keep these backups of the lineage, as in --backup-keep (default: none)"},
    {"dry-run", 0, CLI_BOOL, "false", NULL, false, "only show what would be removed"},
    {"force", 0, CLI_BOOL, "false", NULL, false,
     "remove the lineage even if it has the only or the latest backups of its cluster, and do not verify the newest "
     "remaining backup first"},
    {0},
};

const char commands_backup_prune_about[] = "Removes a lineage from a backup directory or bucket: its backups and its "
                                           "WAL segments. With --keep, it removes only\n"
                                           "the backups that the policy does not keep. Use it after a restore or a "
                                           "drill, because a cluster's own retention never\n"
                                           "touches another lineage.";

struct pruning {
    struct backup_removal removal; /* must be the first field */
    bool json;
    size_t files;
};

static void removed(struct backup_removal *removal, const char *name)
{
    struct pruning *p = (struct pruning *)removal;
    if (p->json) {
        printf("%s\"%s\"", p->files > 0 ? "," : "", name);
    } else {
        printf("%s %s\n", removal->dry_run ? "would remove" : "removed", name);
    }
    p->files++;
}

static bool is_last_of_family(const struct backup_catalog *catalog, const struct backup_lineage *lineage)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_lineage *other = &catalog->lineages[i];
        if (other != lineage && backup_are_related(catalog, lineage, other) &&
            backup_lineage_newest_good(other) != NULL) {
            return false;
        }
    }
    return backup_lineage_newest_good(lineage) != NULL;
}

/* Nothing may have read the newest backup since it was written, and it may be the only one that stays. */
static int check_newest(struct backup_store *store, const struct backup_lineage *lineage)
{
    const struct backup_manifest *newest = lineage != NULL ? backup_lineage_newest_good(lineage) : NULL;
    struct backup_verified found = {0};
    if (newest == NULL) {
        return CLI_OK;
    }
    (void)backup_chain_verify(store, lineage, newest, NULL, NULL, &found); /* a broken archive is no obstacle */
    if (found.snapshot_good) {
        return CLI_OK;
    }
    return cli_fail(
        CLI_ERROR,
        "nothing was removed, because the newest backup %s failed its verification: %s. Make it readable, or "
        "delete it and its manifest. To prune anyway, pass --force",
        newest->name, found.damage);
}

static int check_request(struct cli_call *call, const struct backup_catalog *catalog,
                         const struct backup_lineage *lineage, struct backup_policy *keep)
{
    const char *policy = cli_string(call, "keep");
    if (lineage == NULL) {
        return cli_fail(CLI_BAD_ARGS, "choose the lineage to prune:%s",
                        catalog->count == 0 ? " the destination has none" : backup_choices_text(&call->arena, catalog));
    }
    if (catalog->unreadable_count > 0) {
        return cli_fail(CLI_ERROR,
                        "nothing was removed, because a manifest is unreadable and may belong to this lineage. "
                        "Make it readable, or delete it and its snapshot");
    }
    if (cli_given(call, "keep")) {
        const char *error = *policy == '\0' ? "it is empty" : backup_policy_parse(&call->arena, policy, keep);
        return error == NULL ? CLI_OK
                             : cli_fail(CLI_BAD_ARGS, "--keep %s: %s", gotext_quoted(&call->arena, policy), error);
    }
    if (is_last_of_family(catalog, lineage) && !cli_bool(call, "force")) {
        return cli_fail(CLI_ERROR,
                        "lineage %" PRIx64 " has the only backups of cluster %" PRIx64
                        ". Pass --keep to keep some, or --force to remove all",
                        lineage->about.id, lineage->cluster_id);
    }
    /* Without this lineage, a restore would silently use another one's older data. */
    if (backup_is_current(catalog, lineage) && !cli_bool(call, "force")) {
        return cli_fail(CLI_ERROR,
                        "lineage %" PRIx64 " may have the latest backups of cluster %" PRIx64
                        ". Pass --keep to keep some, or --force to remove all",
                        lineage->about.id, lineage->cluster_id);
    }
    return CLI_OK;
}

static int prune(struct cli_call *call, struct destination *destination, const struct backup_lineage *lineage,
                 bool json)
{
    const struct backup_catalog *catalog = &destination->catalog;
    struct pruning p = {.removal = {.dry_run = cli_bool(call, "dry-run"), .removed = removed}, .json = json};
    struct backup_policy keep;
    lineage = lineage == NULL && catalog->count == 1 && cli_given(call, "keep") ? catalog->lineages : lineage;
    int status = check_request(call, catalog, lineage, &keep);
    if (status == CLI_OK && !cli_bool(call, "force")) {
        const struct backup_lineage *stays = cli_given(call, "keep") ? lineage : backup_outlived_by(catalog, lineage);
        status = check_newest(&destination->store, stays);
    }
    if (status != CLI_OK) {
        return status;
    }
    printf("%s", json ? "{\"files\":[" : "");
    /* A time of 0 keeps unfinished backups, because a member may be finishing one. */
    int error = cli_given(call, "keep") ? backup_retain(&destination->store, catalog, lineage, &keep, 0, &p.removal)
                                        : backup_remove_lineage(&destination->store, catalog, lineage, &p.removal);
    if (json) {
        printf("],\"backups\":%zu,\"segments\":%zu,\"dryRun\":%s}\n", p.removal.backups, p.removal.segments,
               p.removal.dry_run ? "true" : "false");
    } else {
        printf("%s %s and %s.\n", p.removal.dry_run ? "Would remove" : "Removed",
               destination_count(&call->arena, p.removal.backups, "backup"),
               destination_count(&call->arena, p.removal.segments, "WAL segment"));
    }
    fflush(stdout);
    return error == 0 ? CLI_OK : cli_fail(CLI_ERROR, "%s", destination->store.reason);
}

int commands_backup_prune(struct cli_call *call)
{
    return destination_command(call, prune);
}
