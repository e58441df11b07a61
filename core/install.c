/* Installs a snapshot received from the leader. Another thread builds and validates a new generation (backend,
 * index, leases, alarms, members) while the old one keeps serving. The steps run in this order, so that after a
 * crash at any of them the member restarts from the received file:
 *
 *     BUILDING   CORE_INSTALL: open the new backend, or build it from a bbolt file; the member keeps serving
 *     WAITING    wait for work on the old backend: a partly applied entry, a commit, a checkpoint
 *     RECORDING  CORE_CHECKPOINT: write the .snap file, the WAL snapshot record and the commit index; from here on
 *                the member is at the snapshot's index, even after a crash
 *     PLACING    CORE_PLACE: rename the new backend over the old one
 *
 * Then, in one step, the core switches to the new generation, Raft's log restarts after the snapshot, and the member
 * responds to the leader.
 *
 * From RECORDING on, nothing is applied or committed. Open reads continue in the old generation, which is kept until
 * the last one finishes. Watchers continue from their revision in the new generation's history. */
#include "core/core_impl.h"

#include "base/check.h"
#include "base/violation.h"
#include "kv/cluster/v2_keys.h"

#define RETIRED_CHECK_MS 100

/* --- replaced generations that still have readers ----------------------------------------------------------------- */

static void retire(struct core *core, struct kv *kv)
{
    core->install.retired = mem_realloc(core->install.retired, (core->install.retired_count + 1) * sizeof(struct kv *));
    core->install.retired[core->install.retired_count++] = kv;
}

static void retire_unused(struct core *core)
{
    size_t kept = 0;
    for (size_t i = 0; i < core->install.retired_count; i++) {
        struct kv *kv = core->install.retired[i];
        if (kv_unused(kv)) {
            core->env->retire(core->env, kv);
        } else {
            core->install.retired[kept++] = kv;
        }
    }
    core->install.retired_count = kept;
}

/* --- the end of an install ---------------------------------------------------------------------------------------- */

static void end_install(struct core *core)
{
    raft_conf_state_free(&core->install.conf);
    core->install.kv = NULL;
    core->install.stage = INSTALL_NONE;
}

static void drop_snapshot(struct core *core, struct raft_position at)
{
    if (core->env->drop_snapshot != NULL) {
        core->env->drop_snapshot(core->env, at);
    }
}

static void abort_install(struct core *core)
{
    drop_snapshot(core, core->install.at);
    if (core->install.kv != NULL) {
        core->env->retire(core->env, core->install.kv);
    }
    end_install(core);
    raft_snapshot_failed(core->raft);
}

static bool backend_is_idle(const struct core *core)
{
    return !core->apply.running && !core->commits.out && !core->repacks.out && !core->defragment.out &&
           !core->checkpoints.out;
}

/* Switches to the new generation, within one turn. */
static void switch_generation(struct core *core)
{
    struct kv *old = core->kv, *kv = core->install.kv;
    const struct raft_position at = core->install.at;
    CHECK(core->install.stage == INSTALL_PLACING && backend_is_idle(core));
    CHECK(kv_applied_index(kv) == at.index && at.index >= core->applied);
    compact_drop_hash(core);
    index_cache_reset(core);
    core->kv = kv;
    core->applied = at.index;
    core->commit = core->commit > at.index ? core->commit : at.index;
    backend_replaced(core, at.index);
    save_forget_commit(core);
    raft_snapshot_done(core->raft, at, &core->install.conf);
    auth_take_tokens(kv_auth(kv), kv_auth(old));
    kv_set_watch(old, NULL);
    kv_set_watch(kv, core->hub);
    watch_set_source(core->hub, kv_watch_source(kv));
    watch_restore(core->hub);
    join_quota_enforce(core);
    core->stats.snapshots_installed_total++;
    end_install(core);
    retire(core, old);
    backend_applied(core);
    if (core->env->members_changed != NULL) {
        core->env->members_changed(core->env);
    }
}

static void placed(struct core_job *job)
{
    CHECK(job->error == 0);
    switch_generation(job->owner);
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

static void start_job(struct core *core, enum core_job_kind kind, void (*done)(struct core_job *job))
{
    struct core_job *job = &core->install.job;
    job->kind = kind;
    job->owner = core;
    job->done = done;
    list_init(&job->node);
    core_job_start(core, job);
}

static void recorded(struct core_job *job)
{
    struct core *core = job->owner;
    int error = job->error;
    raft_conf_state_free(&job->checkpoint.conf);
    buffer_free(&job->checkpoint.data_owner);
    CHECK(error == 0 || error == ERR_DISK_FULL);
    if (error != 0) {
        core_snapshot_does_not_fit(core);
        abort_install(core); /* the leader sends another snapshot later */
        return;
    }
    core->install.stage = INSTALL_PLACING;
    job->install = (struct core_install){.at = core->install.at, .kv = core->install.kv};
    start_job(core, CORE_PLACE, placed);
}

static void record(struct core *core)
{
    if (core->applied > core->install.at.index) {
        abort_install(core);
        return;
    }
    if (kv_revision(core->install.kv) < kv_revision(core->kv) && core->env->damaged != NULL) {
        abort_install(core);
        repair_lost_log_report(
            core, CORE_DAMAGE_DIVERGED,
            "the leader's snapshot has a lower revision than this member's data: the other members have "
            "lost acknowledged writes");
        return;
    }
    CHECK(kv_applied_index(core->install.kv) == core->install.at.index, "the WAL would record another position");
    core->install.stage = INSTALL_RECORDING;
    core->install.job.checkpoint =
        (struct core_checkpoint){.at = core->install.at, .kv = core->install.kv, .write_ms = fence_note_write(core)};
    raft_conf_state_copy(&core->install.job.checkpoint.conf, &core->install.conf);
    start_job(core, CORE_CHECKPOINT, recorded);
}

static void built(struct core_job *job)
{
    struct core *core = job->owner;
    core->install.kv = job->error == 0 ? job->install.kv : NULL;
    if (job->error == ERR_DISK_FULL) {
        core_snapshot_does_not_fit(core);
    }
    if (job->error != 0 || core->stopping) {
        abort_install(core);
    } else {
        core->install.stage = INSTALL_WAITING;
    }
}

void install_begin(struct core *core, const struct raft_message *message)
{
    CHECK(core->install.stage == INSTALL_NONE);
    core->install.stage = INSTALL_BUILDING;
    core->install.at = message->snapshot;
    raft_conf_state_copy(&core->install.conf, message->snapshot_conf);
    core->install.job.install = (struct core_install){.at = message->snapshot};
    start_job(core, CORE_INSTALL, built);
}

void install_step(struct core *core, const struct raft_message *message)
{
    const struct raft_conf_state *conf = message->snapshot_conf;
    bool joint = conf != NULL && (conf->voters_outgoing.count > 0 || conf->learners_next.count > 0 || conf->auto_leave);
    v2_keys_warn_of_snapshot(message->snapshot_data);
    bool before = raft_status(core->raft).installing;
    if (joint) {
        VIOLATION("a snapshot has a joint configuration, which etcd never uses");
    } else {
        raft_step(core->raft, message);
    }
    bool wanted = !before && raft_status(core->raft).installing;
    bool in_use = core->install.stage != INSTALL_NONE && core->install.at.index == message->snapshot.index;
    if (!wanted && !in_use) {
        drop_snapshot(core, message->snapshot);
    }
}

void install_slice(struct core *core)
{
    if (core->install.stage == INSTALL_WAITING) {
        if (core->stopping) {
            abort_install(core);
        } else if (backend_is_idle(core) && !core->log_read.out) {
            record(core);
        }
    }
    if (core->install.retired_count > 0) {
        retire_unused(core);
    }
}

/* INSTALL_WAITING needs no deadline, because the end of each job that it waits for causes a turn. */
uint64_t install_deadline(const struct core *core)
{
    return core->install.retired_count > 0 ? core->now_ms + RETIRED_CHECK_MS : UINT64_MAX;
}

void install_free(struct core *core)
{
    for (size_t i = 0; i < core->install.retired_count; i++) {
        core->env->retire(core->env, core->install.retired[i]);
    }
    free(core->install.retired);
    if (core->install.kv != NULL) {
        core->env->retire(core->env, core->install.kv); /* it was built, but never installed */
    }
    raft_conf_state_free(&core->install.conf);
}
