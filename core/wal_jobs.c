/* Turns the entries and hard state that Raft must persist into WAL jobs. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "base/check.h"
#include "base/sanitizer.h"

static struct core_job *save_take(struct core *core)
{
    struct core_job *job = core->saves.spare;
    if (job == NULL) {
        job = mem_zalloc(sizeof *job);
        list_init(&job->node);
        job->kind = CORE_SAVE;
    } else {
        core->saves.spare = job->owner;
    }
    job->owner = core;
    return job;
}

#define LOGGED(core, i) ((core)->saves.logged[(i) % (sizeof(core)->saves.logged / sizeof(core)->saves.logged[0])])

static void note_logged(struct core *core, const struct core_save *save)
{
    if (save->count > 0) {
        LOGGED(core, core->saves.logged_count).index = save->entries[save->count - 1].index;
        LOGGED(core, core->saves.logged_count).at_ns = core_clock_ns(core);
        core->saves.logged_count++;
    }
}

/* Finds the first recent save that reached `index`. Apply follows soon after a save, so a short ring suffices. */
uint64_t save_logged_ns(const struct core *core, uint64_t index)
{
    size_t capacity = sizeof core->saves.logged / sizeof core->saves.logged[0], end = core->saves.logged_count;
    size_t i = end;
    while (i > 0 && end - i < capacity && LOGGED(core, i - 1).index >= index) {
        i--;
    }
    return i == end || end - i == capacity ? 0 : LOGGED(core, i).at_ns;
}

static void saved(struct core_job *job)
{
    struct core *core = job->owner;
    struct core_save *save = &job->save;
    CHECK(job->error == 0 || (job->error == ERR_STOPPED && core->stopping));
    note_logged(core, save);
    if (core->saves.ended++ == 0) {
        core->saves.first_ended_begun_ms = save->begun_ms;
    }
    core->saves.ended_begun_ns += save->begun_ns;
    core->stats.syncs.since_ms = --core->saves.out == 0 ? 0 : save->begun_ms; /* the next save started no earlier */
    for (size_t i = 0; i < save->count; i++) {
        core->saves.bytes -= raft_entry_bytes(&save->entries[i]);
        shared_unref(save->entries[i].data);
    }
    if (job->error != 0) {
        core->saves.refused = true; /* Raft is not told, so these entries are never acknowledged */
    } else if (save->must_sync && !CANARY(ANSWER_BEFORE_SYNC)) {
        raft_durable(core->raft, save->save);
    }
    save->count = 0;
    job->owner = core->saves.spare;
    core->saves.spare = job;
    if (ADDRESS_SANITIZER) {
        save_free(core);
    }
}

static void save_start(struct core *core, const struct raft_update *update, struct raft_hard_state state)
{
    struct core_job *job = save_take(core);
    struct core_save *save = &job->save;
    if (update->append_count > save->capacity) {
        save->capacity = update->append_count;
        save->entries = mem_realloc(save->entries, save->capacity * sizeof *save->entries);
    }
    bool has_write = false;
    for (size_t i = 0; i < update->append_count; i++) {
        has_write = has_write || takeover_is_client_write(&update->append[i]);
        save->entries[i] = update->append[i];
        core->saves.bytes += raft_entry_bytes(&update->append[i]);
        if (save->entries[i].data != NULL) {
            shared_ref(save->entries[i].data);
        }
    }
    save->count = update->append_count;
    save->write_ms = has_write ? fence_note_write(core) : core->fence.takeover.write_ms;
    if (state.term != 0 && state.commit < install_commit(core)) {
        state.commit = install_commit(core); /* the WAL already records that commit index */
    }
    save->hard_state = state;
    save->must_sync = update->must_sync;
    save->save = update->save;
    job->done = saved;
    save->begun_ms = core->now_ms;
    save->begun_ns = core->clock_ns;
    core->stats.syncs.since_ms = core->saves.out++ == 0 ? core->now_ms : core->stats.syncs.since_ms;
    core->stats.saves_total++;
    core_job_start(core, job);
}

/* A hard state in which only the commit index changed is deferred to the next save (raft.md "Persistence order"). That
 * avoids a job on the WAL's thread for each commit. */
void save_update(struct core *core, const struct raft_update *update)
{
    if (update->append_count == 0 && !update->hard_state_changed) {
        return;
    }
    if (!update->must_sync) {
        core->saves.commit = update->hard_state;
        core->saves.commit_waits = true;
        return;
    }
    struct raft_hard_state state = {0};
    if (update->hard_state_changed) {
        state = update->hard_state;
    } else if (core->saves.commit_waits) {
        state = core->saves.commit;
    }
    core->saves.commit_waits = false;
    save_start(core, update, state);
}

void save_commit(struct core *core)
{
    if (!core->saves.commit_waits) {
        return;
    }
    core->saves.commit_waits = false;
    const struct raft_update none = {0};
    save_start(core, &none, core->saves.commit);
}

void save_forget_commit(struct core *core)
{
    core->saves.commit_waits = false;
}

void save_stamp(struct core *core)
{
    if (core->saves.ended > 0) {
        commit_limit_saved(&core->commits.limit, core->saves.first_ended_begun_ms, core->now_ms);
    }
    core->stats.syncs.count += core->saves.ended;
    core->stats.syncs.ns += core->saves.ended * core->clock_ns - core->saves.ended_begun_ns;
    core->saves.ended = core->saves.ended_begun_ns = 0;
}

void save_free(struct core *core)
{
    while (core->saves.spare != NULL) {
        struct core_job *job = core->saves.spare;
        core->saves.spare = job->owner;
        free(job->save.entries);
        free(job);
    }
}
