/* `kedgectl backup verify`: one backup with its WAL segments, read by the member. */
#include "core/backup/agent_impl.h"

#include "base/error.h"
#include "base/log.h"
#include "snapshot/backup/backup_chain.h"
#include <stdio.h>

static const struct backup_manifest *find_backup(const struct backup_verification *v,
                                                 const struct backup_catalog *catalog,
                                                 const struct backup_lineage **lineage)
{
    if (v->name[0] == '\0') {
        *lineage = backup_agent_lineage_in(catalog, &v->lineage);
        return *lineage != NULL && (*lineage)->backup_count > 0 ? (*lineage)->backups : NULL;
    }
    const struct backup_manifest *backup = backup_catalog_backup(catalog, v->name, lineage);
    return backup != NULL && backup->cluster_id == v->cluster_id ? backup : NULL;
}

/* Saves a changed result in the manifest, which retention and restores rely on. A failure to write it is ignored. */
static void record(struct backup_store *store, struct backup_manifest *manifest, const struct backup_verified *found)
{
    bool was_good = backup_manifest_is_good(manifest);
    if ((found->snapshot_good && !was_good) || (found->snapshot_corrupt && was_good)) {
        struct backup_store other = *store; /* a copy, so that store->reason is not overwritten */
        snprintf(manifest->damage, sizeof manifest->damage, "%s", found->damage);
        (void)backup_store_put_manifest(&other, manifest);
    }
}

static int verify_in(struct backup_verification *v, const struct backup_catalog *catalog)
{
    struct backup_store *store = v->job.store;
    const struct backup_lineage *lineage;
    struct backup_verified found;
    const struct backup_manifest *backup = find_backup(v, catalog, &lineage);
    if (catalog->unreadable_count > 0 && (backup == NULL || v->name[0] == '\0')) {
        snprintf(store->reason, sizeof store->reason, "cannot read the manifest %s", catalog->unreadable[0]);
        return ERR_CORRUPT_DATA;
    }
    if (backup == NULL) {
        snprintf(store->reason, sizeof store->reason, "there is no backup%s%s", v->name[0] != '\0' ? " " : "", v->name);
        return ERR_ABSENT;
    }
    int error = backup_chain_verify(store, lineage, backup, NULL, &v->agent->stopping, &found);
    v->manifest = *backup;
    v->segments = found.segments;
    v->archive_broken = error == ERR_CORRUPT_DATA && backup == lineage->backups && lineage->about.id == v->lineage.id;
    record(store, &v->manifest, &found);
    return error;
}

static int verify(struct backup_job *job)
{
    struct backup_catalog catalog;
    int error = backup_catalog_read(job->store, &catalog);
    error = error != 0 ? error : verify_in(container_of(job, struct backup_verification, job), &catalog);
    backup_catalog_free(&catalog);
    return error;
}

static void verified(struct backup_job *job)
{
    struct backup_verification *v = container_of(job, struct backup_verification, job);
    struct backup_agent *agent = v->agent;
    if (v->archive_broken && agent->archiver != NULL && !agent->wants_backup) {
        log_warn("the WAL archive has a gap; taking a full backup", log_str("reason", job->reason));
        agent->stats.gaps++;
        agent->wants_backup = true;
    }
    v->done(v);
    agent_wake(agent);
}

void backup_verification_start(struct backup_agent *agent, struct backup_verification *verification)
{
    verification->agent = agent;
    verification->lineage = *core_lineage(agent->config.core);
    verification->cluster_id = core_cluster_id(agent->config.core);
    verification->job = (struct backup_job){.run = verify, .done = verified};
    backup_agent_post(agent, BACKUP_QUEUE_READ, &verification->job);
}
