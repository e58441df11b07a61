/* Compares the newest backup with the member's readable files. */
#include "server/startup/restore_hint.h"

#include "server/cluster/advice.h"
#include "snapshot/backup/backup_choose.h"

#include <inttypes.h>

static const char *loss_text(struct arena *arena, const struct start *start, struct backup_point end)
{
    const int64_t revision = start->kv != NULL ? kv_stats(start->kv).revision : 0;
    const uint64_t index = start->salvaged ? start->salvage.last_index : start->contents.last_index;
    if (revision > end.revision) {
        return arena_printf(arena, "at least revisions %" PRId64 " to %" PRId64 ", which this member's database has",
                            end.revision + 1, revision);
    }
    if (end.index != 0 && index > end.index) {
        return arena_printf(arena, "the writes in at least %" PRIu64 " log entries (%" PRIu64 " to %" PRIu64 ")",
                            index - end.index, end.index + 1, index);
    }
    return "every later write; this member's readable files show none";
}

static const char *report_catalog(struct member *member, const struct start *start,
                                  const struct backup_catalog *catalog)
{
    struct arena *arena = &member->arena;
    struct backup_plan plan;
    const char *wrong = backup_choose(arena, catalog, &(struct backup_request){0}, &plan);
    if (wrong != NULL) {
        return wrong;
    }
    const struct backup_point end = backup_reach(plan.lineage, plan.backup).end;
    const char *command = advice_restore_command(arena, member->config, member->config->backup_dir);
    log_warn("a restore from the backup directory is possible, but is never automatic",
             log_str("backup", plan.backup->name), log_int("restored-revision", end.revision),
             log_str("restored-time", backup_time_text(arena, end.time_s)),
             log_str("lost", loss_text(arena, start, end)),
             log_str("command", arena_printf(arena, "%s%s", command,
                                             advice_uses_config_file(member->config) ? "" : " --bump-revision=auto")));
    return NULL;
}

void restore_hint_log(struct member *member, const struct start *start)
{
    const struct config *config = member->config;
    const char *wrong = "this member has no --backup-dir";
    if (*config->backup_dir != '\0') {
        struct backup_store store = {.target = backup_target_new(config->backup_dir, config->backup_credentials)};
        struct backup_catalog catalog;
        wrong = backup_catalog_read(&store, &catalog) != 0 ? store.reason : report_catalog(member, start, &catalog);
        wrong = wrong != NULL ? arena_printf(&member->arena, "%s", wrong) : NULL;
        backup_catalog_free(&catalog);
        store.target->ops->free(store.target);
    }
    if (wrong != NULL) {
        log_warn("cannot tell what a restore would bring back", log_str("reason", wrong));
    }
}
