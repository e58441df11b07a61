/* The backup agent's lifecycle and main step, and its inspection of the backup destination. */
#include "core/backup/agent_impl.h"

#include "base/budget.h"
#include "base/log.h"
#include "snapshot/backup/backup_retain.h"
#include <stdlib.h>

#define SURVEY_TICK_MS 1000
#define SURVEY_HANG_MS 5000

/* --- listing the destination -------------------------------------------------------------------------------------- */

static int read_catalog(struct backup_job *job)
{
    const struct backup_shortcuts shortcuts = {.cached_manifests = true};
    return backup_catalog_skim(job->store, &shortcuts, &container_of(job, struct survey, job)->catalog);
}

static void report_other_lineages(const struct backup_agent *agent)
{
    const struct survey *survey = &agent->survey;
    size_t lineages = 0, backups = 0;
    /* A member that joins by a Raft snapshot proposes such a lineage, and learns its cluster's a moment later. */
    const bool is_provisional = survey->lineage.origin == KV_LINEAGE_UPGRADE &&
                                backup_catalog_lineage(&survey->catalog, survey->lineage.id) == NULL;
    for (size_t i = 0; i < survey->catalog.count; i++) {
        const struct backup_lineage *other = &survey->catalog.lineages[i];
        bool may_be_own = is_provisional && other->cluster_id == core_cluster_id(agent->config.core);
        if (other->about.id != survey->lineage.id && !may_be_own) {
            lineages++;
            backups += other->backup_count;
        }
    }
    log_info("writing backups to this lineage", log_hex("lineage", survey->lineage.id),
             log_str("origin", kv_lineage_origin_name(survey->lineage.origin)),
             log_hex("parent", survey->lineage.parent), log_int("fork-revision", survey->lineage.fork_revision));
    if (lineages > 0) {
        log_warn("the destination also holds backups of another cluster or lineage, which retention never removes",
                 log_str("target", agent->config.destination), log_uint("lineages", lineages),
                 log_uint("backups", backups),
                 log_str("advice", "see them with `kedgeutl backup list`, remove them with `kedgeutl backup prune`"));
    }
}

static void report_other_snapshots(const struct backup_agent *agent)
{
    const struct backup_catalog *catalog = &agent->survey.catalog;
    size_t count = 0;
    const char *example = NULL;
    for (size_t i = 0; i < catalog->orphan_count; i++) {
        bool is_owned = false;
        for (size_t k = 0; k < catalog->count && !is_owned; k++) {
            is_owned = backup_owns_orphan(catalog, &catalog->lineages[k], catalog->orphans[i]);
        }
        if (!is_owned) {
            count++;
            example = catalog->orphans[i];
        }
    }
    if (count > 0) {
        log_warn("the destination also holds snapshots without a manifest, which retention leaves alone",
                 log_str("target", agent->config.destination), log_uint("count", count), log_str("example", example),
                 log_str("advice", "see them with `kedgeutl backup list`; they may belong to a CronJob or a script"));
    }
}

static void learn_history(struct backup_agent *agent, const struct backup_lineage *lineage)
{
    const struct backup_manifest *newest = backup_lineage_newest_good(lineage);
    agent->stats.last = newest != NULL ? *newest : (struct backup_manifest){0};
    for (size_t i = 0; lineage != NULL && i < lineage->backup_count; i++) {
        agent_slot_taken(agent, lineage->backups[i].slot_s);
    }
    agent->checked_slot_s = agent->last_slot_s;
}

/* Any lineage of the cluster counts: during an upgrade, older members still write backups without one. */
static const struct backup_manifest *find_slot(const struct backup_catalog *catalog, uint64_t cluster_id,
                                               int64_t slot_s)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const struct backup_lineage *lineage = &catalog->lineages[i];
        for (size_t k = 0; k < lineage->backup_count && lineage->cluster_id == cluster_id; k++) {
            if (lineage->backups[k].slot_s >= slot_s) { /* retention may have removed that very backup */
                return &lineage->backups[k];
            }
        }
    }
    return NULL;
}

static void learn_sharing(struct backup_agent *agent)
{
    const struct core *core = agent->config.core;
    const struct backup_manifest *found =
        find_slot(&agent->survey.catalog, core_cluster_id(core), agent->survey.slot_s);
    if (found != NULL) {
        agent->sharing = found->member_id != core_member_id(core) ? SHARING_YES : agent->sharing;
        return;
    }
    if (agent->sharing == SHARING_UNKNOWN) {
        log_warn(
            "a backup that another member took is not in this member's destination: the members do not share it",
            log_str("target", agent->config.destination),
            log_str("advice", agent->archiver != NULL
                                  ? "this member takes its own backups too, so that its directory is complete"
                                  : "the newest backup can be on any member: compare all of them before a restore"));
    }
    agent->sharing = SHARING_NO;
    agent->wants_backup = true; /* retention runs only after a backup, so the archive would grow forever */
}

static void surveyed(struct backup_job *job)
{
    struct backup_agent *agent = container_of(job, struct backup_agent, survey.job);
    struct survey *survey = &agent->survey;
    survey->out = false;
    if (survey->slot_s == 0) {
        agent->surveyed_lineage = survey->lineage.id;
        if (job->error != 0) {
            agent_failed(agent, "cannot read the backup destination", job->reason);
            agent->stats.failing = false; /* no backup was attempted */
        } else {
            learn_history(agent, backup_agent_lineage_in(&survey->catalog, &survey->lineage));
            report_other_lineages(agent);
            report_other_snapshots(agent);
        }
    } else if (job->error == 0) {
        learn_sharing(agent);
    }
    backup_catalog_free(&survey->catalog);
    agent_wake(agent);
}

static void survey_turn(struct backup_agent *agent)
{
    struct survey *survey = &agent->survey;
    const struct kv_lineage *lineage = core_lineage(agent->config.core);
    bool is_new = lineage->id != agent->surveyed_lineage;
    bool worth_checking =
        agent->sharing == SHARING_UNKNOWN || (agent->sharing == SHARING_NO && agent->archiver != NULL);
    agent->seen_lineage = lineage->id;
    if (!agent_has_destination(agent) || survey->out ||
        !(is_new || (worth_checking && agent->last_slot_s > agent->checked_slot_s))) {
        return;
    }
    *survey = (struct survey){.job = {.run = read_catalog, .done = surveyed},
                              .out = true,
                              .lineage = *lineage,
                              .slot_s = is_new ? 0 : agent->last_slot_s,
                              .moved_ms = agent_now_ms(agent)};
    agent->checked_slot_s = agent->last_slot_s;
    backup_agent_post(agent, is_new ? BACKUP_QUEUE_WRITE : BACKUP_QUEUE_READ, &survey->job);
}

/* The first listing of an old destination takes minutes. It hangs only if it makes no progress. */
static uint64_t watch_survey(struct backup_agent *agent)
{
    struct survey *survey = &agent->survey;
    if (!survey->out || survey->slot_s != 0) {
        return UINT64_MAX;
    }
    const unsigned moved = atomic_load(&agent->stores[BACKUP_QUEUE_WRITE].target->moved);
    if (moved != survey->moved) {
        survey->moved = moved;
        survey->moved_ms = agent_now_ms(agent);
    }
    return agent_now_ms(agent) + SURVEY_TICK_MS;
}

/* --- the turn ----------------------------------------------------------------------------------------------------- */

void backup_agent_turn(struct backup_agent *agent)
{
    if (atomic_load(&agent->stopping)) {
        return;
    }
    /* The archiver may ask for a permit, and an order may start a run: each part comes before the one that it wakes. */
    uint64_t at_ms = agent->archiver != NULL ? archiver_turn(agent->archiver) : UINT64_MAX;
    at_ms = earlier(at_ms, orders_turn(agent));
    at_ms = earlier(at_ms, agent->run != NULL ? run_turn(agent->run) : UINT64_MAX);
    survey_turn(agent);
    at_ms = earlier(at_ms, watch_survey(agent));
    agent->config.host->wake_at(agent->config.host, at_ms);
}

void backup_agent_watch(struct backup_agent *agent)
{
    struct raft_status status = core_raft_status(agent->config.core);
    bool leads = status.role == RAFT_LEADER;
    bool archives = agent->archiver != NULL && archiver_watch(agent->archiver);
    if (archives || leads != agent->lead.leads || (leads && status.term != agent->lead.term) ||
        core_lineage(agent->config.core)->id != agent->seen_lineage) {
        backup_agent_turn(agent);
    }
}

/* --- lifecycle ---------------------------------------------------------------------------------------------------- */

struct backup_agent *backup_agent_new(const struct backup_agent_config *config)
{
    struct backup_agent *agent = mem_zalloc(sizeof *agent);
    struct backup_cache *cache = backup_cache_new();
    agent->config = *config;
    for (size_t queue = 0; queue < BACKUP_QUEUES; queue++) {
        agent->stores[queue] =
            (struct backup_store){.target = config->targets[queue], .recipients = config->recipients, .cache = cache};
    }
    agent->lead.schedule = &agent->config.schedule;
    list_init(&agent->orders);
    list_init(&agent->requests);
    agent->archiver = config->archive_interval_ms > 0 ? archiver_new(agent) : NULL;
    return agent;
}

void backup_agent_stop(struct backup_agent *agent)
{
    atomic_store(&agent->stopping, true);
    if (agent->run != NULL) {
        run_abort(agent->run, "the member is stopping");
    }
    if (agent->archiver != NULL) {
        archiver_stop(agent->archiver);
    }
    orders_stop(agent);
    agent->config.host->wake_at(agent->config.host, UINT64_MAX);
}

bool backup_agent_flush(struct backup_agent *agent)
{
    return agent->archiver == NULL || archiver_flush(agent->archiver);
}

void backup_agent_free(struct backup_agent *agent)
{
    if (agent->run != NULL) {
        run_free(agent->run);
    }
    if (agent->archiver != NULL) {
        archiver_free(agent->archiver);
    }
    backup_catalog_free(&agent->survey.catalog);
    backup_cache_free(agent->stores[0].cache);
    free(agent);
}

void backup_agent_set_space(struct backup_agent *agent, bool has_space)
{
    if (agent->archiver != NULL) {
        archiver_set_space(agent->archiver, has_space);
    }
}

/* --- status ------------------------------------------------------------------------------------------------------- */

const struct backup_agent_stats *backup_agent_stats(const struct backup_agent *agent)
{
    return &agent->stats;
}

int64_t backup_agent_running_since_s(const struct backup_agent *agent)
{
    return agent->run != NULL ? run_since_s(agent->run) : 0;
}

int64_t backup_agent_last_slot_s(const struct backup_agent *agent)
{
    return agent->last_slot_s;
}

bool backup_agent_hangs(const struct backup_agent *agent)
{
    const struct survey *survey = &agent->survey;
    const bool survey_hangs =
        survey->out && survey->slot_s == 0 && agent_now_ms(agent) >= survey->moved_ms + SURVEY_HANG_MS;
    return survey_hangs || (agent->run != NULL && run_hangs(agent->run));
}

uint64_t backup_agent_archive_lag_ms(const struct backup_agent *agent)
{
    return agent->archiver != NULL ? archiver_lag_ms(agent->archiver) : 0;
}
