/* Builds the messages of a member that cannot repair itself. */
#include "server/heal/verdict.h"

#include "server/startup/advice.h"
#include "server/startup/data_dir_check.h"
#include "server/startup/refuse.h"
#include "snapshot/backup/backup_choose.h"
#include <inttypes.h>

/* --- what a restore would do -------------------------------------------------------------------------------------- */

static const char *loss_text(struct arena *arena, const struct heal *heal, struct backup_point end)
{
    const int64_t revision = heal->kv != NULL ? kv_stats(heal->kv).revision : 0;
    const uint64_t index = heal->salvaged ? heal->salvage.last_index : heal->contents.last_index;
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

static const char *report_catalog(struct member *member, const struct heal *heal, const struct backup_catalog *catalog)
{
    struct arena *arena = &member->arena;
    struct backup_plan plan;
    const char *wrong = backup_choose(arena, catalog, &(struct backup_request){0}, &plan);
    if (wrong != NULL) {
        return wrong;
    }
    const struct backup_point end = backup_reach(plan.lineage, plan.backup, NULL).end;
    const char *command = advice_restore_command(arena, member->config, member->config->backup_dir);
    log_warn("a restore from the backup directory is possible, but is never automatic",
             log_str("backup", plan.backup->name), log_int("restored-revision", end.revision),
             log_str("restored-time", backup_time_text(arena, end.time_s)),
             log_str("lost", loss_text(arena, heal, end)),
             log_str("command", arena_printf(arena, "%s --bump-revision=auto", command)));
    return NULL;
}

void verdict_report_restore(struct member *member, const struct heal *heal)
{
    const struct config *config = member->config;
    const char *wrong = "this member has no --backup-dir";
    if (*config->backup_dir != '\0') {
        struct backup_store store = {.target = backup_target_new(config->backup_dir, config->backup_credentials)};
        struct backup_catalog catalog;
        wrong = backup_catalog_read(&store, &catalog) != 0 ? store.reason : report_catalog(member, heal, &catalog);
        wrong = wrong != NULL ? arena_printf(&member->arena, "%s", wrong) : NULL;
        backup_catalog_free(&catalog);
        store.target->ops->free(store.target);
    }
    if (wrong != NULL) {
        log_warn("cannot tell what a restore would bring back", log_str("reason", wrong));
    }
}

/* --- waiting ------------------------------------------------------------------------------------------------------ */

#define WITHOUT_QUORUM                                                                                                 \
    "if a majority is lost for good, start one surviving member with `--force-new-cluster` and add the others again"

const char *verdict_while_waiting(struct verdict_cluster cluster)
{
    return cluster.quorum ? "the member keeps trying; act only if this reason persists"
                          : "start the other members, or make them reachable; " WITHOUT_QUORUM
                            "; if none survives, restore a backup";
}

/* --- exiting ------------------------------------------------------------------------------------------------------ */

static const char *what_is_wrong(enum heal_damage damage)
{
    switch (damage) {
    case HEAL_STORE_CORRUPT:
        return "failed to open the database";
    case HEAL_STORE_MISSING:
        return "there is a write-ahead log but no database";
    case HEAL_STORE_OLD:
        return "the write-ahead log starts after the database's last applied entry";
    case HEAL_STORE_DIFFERS:
        return "the database differs from those of the other members";
    case HEAL_WAL_OLD:
        return "the write-ahead log ends before the database's last applied entry";
    case HEAL_WAL_MISSING:
        return "there is a database but no write-ahead log";
    case HEAL_ENTRIES_LOST:
        return "this member has lost entries that it had acknowledged";
    case HEAL_EMPTY:
        return "discovery failed" /* as in etcd */;
    default:
        return "failed to read the write-ahead log";
    }
}

/* A wrong flag or a volume that is not mounted looks like a loss. */
static const char *first_check(struct member *member, enum heal_damage damage)
{
    switch (damage) {
    case HEAL_WAL_MISSING:
        return arena_printf(&member->arena, "%s; otherwise, ", data_dir_where_log_may_be(member));
    case HEAL_STORE_MISSING:
    case HEAL_EMPTY:
        return "if the data is elsewhere, set --data-dir to it or mount its volume; otherwise, ";
    default:
        return "";
    }
}

static const char *advice(struct member *member, const struct heal *heal, struct verdict_cluster cluster)
{
    struct arena *arena = &member->arena;
    const struct config *config = member->config;
    const bool store_is_good = heal->kv != NULL && heal->damage != HEAL_STORE_OLD;
    const char *source = heal->damage == HEAL_WAL_MISSING ? member->store_path : config->data_dir;
    const char *restore = advice_lost(arena, config, 0, false, store_is_good ? source : NULL);
    if (cluster.alone) {
        return arena_printf(arena, "%s%s", first_check(member, heal->damage), restore);
    }
    const bool could_ask = heal->damage >= HEAL_WAL_END && config->self_heal != SELF_HEAL_REPLACE;
    return arena_printf(
        arena,
        "%sif the other members have a quorum, run `kedgectl member replace %s` against one of them and "
        "start this member again with the same flags%s%s; if they are lost too, %s",
        first_check(member, heal->damage), advice_shell_quote(arena, config->name),
        could_ask ? ", or start it with `--self-heal=replace`" : "", cluster.quorum ? "" : "; " WITHOUT_QUORUM,
        restore);
}

void verdict_refuse(struct member *member, const struct heal *heal, enum heal_result result,
                    struct verdict_cluster cluster)
{
    struct arena *arena = &member->arena;
    const char *data_dir = member->config->data_dir;
    if (result == HEAL_FAILED && heal->damage == HEAL_INTACT) {
        refuse_start("failed to read the data directory", data_dir, heal->why, NULL);
    }
    if (result == HEAL_FAILED) {
        log_fatal("failed to repair the member", log_str("path", data_dir), log_str("cause", heal->cause),
                  log_str("error", heal->why),
                  log_str("advice", "check the disk and its free space; the next start continues the repair"));
    }
    const bool of_store = heal->damage >= HEAL_STORE_CORRUPT && heal->damage <= HEAL_STORE_DIFFERS;
    const char *path = of_store ? member->store_path : heal->damage >= HEAL_ENTRIES_LOST ? data_dir : member->wal_dir;
    const char *next;
    if (result == HEAL_LIMIT) {
        next = arena_printf(arena,
                            "check the disk and replace it if necessary; to allow more repairs on this disk, move %s "
                            "elsewhere and start the member again",
                            advice_shell_quote(arena, arena_printf(arena, "%s/damaged", data_dir)));
    } else {
        next = advice(member, heal, cluster);
        if (!cluster.quorum) {
            verdict_report_restore(member, heal);
        }
    }
    log_fatal(what_is_wrong(heal->damage), log_str("path", path), log_str("error", heal->cause),
              log_str("not-repaired", heal->why), log_str("advice", next));
}
