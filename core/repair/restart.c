#include "core/repair/restart.h"
#include "core/core_impl.h"

#include "base/law.h"
#include "base/text/human.h"
#include "core/quorum.h"

#define STATUS_PATH "/kedge/repair/status"
#define TIMEOUT_ELECTIONS 2
#define CLAIM_DELAY_MS 500 /* so that `kedgectl scrub` gets its result before the restart */

/* --- the decision ------------------------------------------------------------------------------------------------- */

/* A database is at least a little larger than its snapshot. The snapshot's size does not show its page padding. */
static uint64_t rebuild_bytes(uint64_t snapshot_bytes, uint64_t wal_segment_bytes)
{
    return snapshot_bytes + snapshot_bytes / 8 + wal_segment_bytes;
}

uint64_t restart_download_bytes(uint64_t snapshot_bytes, uint64_t wal_segment_bytes)
{
    return snapshot_bytes + rebuild_bytes(snapshot_bytes, wal_segment_bytes);
}

static uint64_t needed_bytes(const struct restart_facts *facts)
{
    if (facts->peers > 0) {
        return facts->padding_bytes + restart_download_bytes(facts->database_bytes, facts->host.wal_segment_bytes);
    }
    return facts->padding_bytes + rebuild_bytes(facts->database_bytes, facts->host.wal_segment_bytes);
}

enum restart_decision restart_decide(const struct restart_facts *facts)
{
    const bool repairs_locally = facts->wal_complete || facts->host.has_spare;
    if (!facts->host.allowed) {
        return RESTART_DISABLED;
    }
    if (facts->peers == 0 && !repairs_locally) {
        return RESTART_IMPOSSIBLE;
    }
    if (CANARY(RESTART_COSTS_QUORUM)) {
        return RESTART_NOW;
    }
    if (!facts->host.within_limit) {
        return RESTART_WAIT_LIMIT;
    }
    if (facts->host.free_bytes < needed_bytes(facts)) {
        return RESTART_WAIT_SPACE;
    }
    if (facts->sources == 0 && !repairs_locally) {
        return RESTART_WAIT_SOURCE;
    }
    if (!facts->is_voter || facts->voters == 1 || quorum_is_met(facts->available, facts->voters)) {
        return RESTART_NOW;
    }
    return quorum_is_met(facts->available + facts->yielding, facts->voters) ? RESTART_WAIT_TURN : RESTART_WAIT_QUORUM;
}

/* --- the states of members ---------------------------------------------------------------------------------------- */

enum member_state {
    STATE_UNAVAILABLE, /* does not count towards the quorum */
    STATE_CLAIMING,    /* serves, but may restart at any moment */
    STATE_AVAILABLE,   /* serves, but sends no snapshot for a repair */
    STATE_SOURCE,      /* serves, and sends snapshots */
    STATE_COUNT,
};

static const char *const state_names[STATE_COUNT] = {"unavailable", "claiming", "available", "source"};

struct peer {
    struct core_peer_call call;
    bool open;
    enum member_state state;
};

/* Exists while the database is known to be corrupt. */
struct restart {
    char *reason;
    struct restart_resources (*resources)(void *arg);
    void *arg;
    struct restart_facts facts;
    enum restart_decision decision;
    bool claiming;  /* the claim was made before the current requests were sent */
    bool requested; /* core_env.damaged was called */
    uint64_t due_ms;
    struct peer *peers; /* NULL between two rounds of requests */
    size_t peer_count, open_count;
};

static enum member_state own_state(const struct core *core)
{
    const struct restart *restart = core->restart;
    if (core->stopping || !core_ready(core) || !core_has_leader(core) || core_disk_hangs(core) ||
        repair_hash_holds_clients(core) || (restart != NULL && restart->requested)) {
        return STATE_UNAVAILABLE;
    }
    if (restart != NULL && restart->claiming) {
        return STATE_CLAIMING;
    }
    return core->config.self_heal == SELF_HEAL_OFF || core_backend_suspect(core) ? STATE_AVAILABLE : STATE_SOURCE;
}

const char *core_restart_state(const struct core *core)
{
    return state_names[own_state(core)];
}

/* etcd responds with 404, and earlier releases with 404 or an empty body. */
static enum member_state state_of(const struct core_peer_call *call)
{
    if (call->error != 0 || call->status != 200) {
        return call->error == 0 && call->status == 404 ? STATE_AVAILABLE : STATE_UNAVAILABLE;
    }
    for (enum member_state state = 0; state < STATE_COUNT; state++) {
        if (bytes_equal(call->response, bytes_str(state_names[state]))) {
            return state;
        }
    }
    return call->response.len == 0 ? STATE_SOURCE : STATE_UNAVAILABLE;
}

/* --- a round of requests ------------------------------------------------------------------------------------------ */

static void responded(struct core_peer_call *call)
{
    struct restart *restart = call->owner;
    struct peer *peer = container_of(call, struct peer, call);
    peer->state = state_of(call);
    peer->open = false;
    restart->open_count--;
}

static void start_round(struct core *core)
{
    struct restart *restart = core->restart;
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    restart->peers = mem_zalloc((count + 1) * sizeof *restart->peers);
    for (size_t i = 0; i < count && repair_enabled(core) && core->env->peer_call != NULL; i++) {
        if (members[i].id != core->config.member_id && members_active_since(core, members[i].id) != 0) {
            struct peer *peer = &restart->peers[restart->peer_count++];
            *peer = (struct peer){.open = true,
                                  .call = {.to = members[i].id,
                                           .method = "GET",
                                           .path = STATUS_PATH,
                                           .timeout_ms = TIMEOUT_ELECTIONS * core->config.election_ms,
                                           .done = responded,
                                           .owner = restart}};
            restart->open_count++;
            core->env->peer_call(core->env, &peer->call);
        }
    }
}

static void end_round(struct core *core)
{
    struct restart *restart = core->restart;
    for (size_t i = 0; i < restart->peer_count; i++) {
        if (restart->peers[i].open) {
            core->env->peer_call_cancel(core->env, &restart->peers[i].call);
        }
    }
    free(restart->peers);
    restart->peers = NULL;
    restart->peer_count = restart->open_count = 0;
}

static enum member_state reported_state(const struct restart *restart, uint64_t id)
{
    for (size_t i = 0; i < restart->peer_count; i++) {
        if (restart->peers[i].call.to == id) {
            return restart->peers[i].state;
        }
    }
    return STATE_UNAVAILABLE;
}

static struct restart_facts gather_facts(const struct core *core)
{
    const struct restart *restart = core->restart;
    const uint64_t self = core->config.member_id;
    const struct backend_stats backend = backend_stats(kv_backend(core->kv));
    /* The store thread may change one size between the two readings. */
    const uint64_t padding =
        backend.size_in_use_bytes > backend.data_bytes ? backend.size_in_use_bytes - backend.data_bytes : 0;
    struct restart_facts facts = {.host = restart->resources(restart->arg),
                                  .database_bytes = backend.data_bytes,
                                  .padding_bytes = padding,
                                  .wal_complete = core_checkpoint_index(core) == 0};
    facts.host.allowed &= repair_enabled(core);
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    for (size_t i = 0; i < count; i++) {
        const enum member_state state = reported_state(restart, members[i].id);
        facts.peers += members[i].id != self;
        facts.sources += state == STATE_SOURCE;
        if (!members[i].learner) {
            facts.voters++;
            facts.is_voter |= members[i].id == self;
            facts.available += state >= STATE_AVAILABLE;
            facts.yielding += state == STATE_CLAIMING && members[i].id > self;
        }
    }
    return facts;
}

static void decide(struct core *core)
{
    struct restart *restart = core->restart;
    restart->facts = gather_facts(core);
    restart->decision = restart_decide(&restart->facts);
    core->cannot_rebuild = restart->decision == RESTART_WAIT_SOURCE || restart->decision == RESTART_DISABLED;
    end_round(core);
    if (restart->decision == RESTART_NOW && restart->claiming) {
        CHECK(repair_enabled(core) && !restart->requested);
        const struct restart_facts *facts = &restart->facts;
        CHECK_LAW(11, !facts->is_voter || facts->voters == 1 || quorum_is_met(facts->available, facts->voters),
                  "a member restarts only if the quorum can spare it");
        CHECK_LAW(11, facts->sources > 0 || facts->wal_complete || facts->host.has_spare,
                  "a member restarts only if the repair can finish");
        restart->requested = true;
        core->env->damaged(core->env, CORE_DAMAGE_DATABASE, restart->reason);
        return;
    }
    restart->claiming = restart->decision == RESTART_NOW || restart->decision == RESTART_WAIT_TURN;
    restart->due_ms = core->now_ms + (restart->claiming ? CLAIM_DELAY_MS : core->config.election_ms);
}

uint64_t restart_deadline(const struct core *core)
{
    const struct restart *restart = core->restart;
    return restart == NULL || restart->requested || restart->open_count > 0 ? UINT64_MAX : restart->due_ms;
}

void restart_slice(struct core *core)
{
    if (core->now_ms < restart_deadline(core)) {
        return;
    }
    if (core->restart->peers == NULL) {
        start_round(core);
    }
    if (core->restart->open_count == 0) {
        decide(core);
    }
}

void restart_stop(struct core *core)
{
    if (core->restart != NULL) {
        end_round(core);
        free(core->restart->reason);
        free(core->restart);
        core->restart = NULL;
    }
}

/* --- the host's side ---------------------------------------------------------------------------------------------- */

void core_database_corrupt(struct core *core, const char *reason, struct restart_resources (*resources)(void *arg),
                           void *arg)
{
    if (core->restart == NULL && !core->stopping) {
        core->cannot_rebuild = !repair_enabled(core);
        core->restart = mem_zalloc(sizeof *core->restart);
        *core->restart = (struct restart){.reason = mem_strdup(reason),
                                          .resources = resources,
                                          .arg = arg,
                                          .decision = repair_enabled(core) ? RESTART_UNDECIDED : RESTART_DISABLED,
                                          .due_ms = core->now_ms};
    }
}

void core_database_intact(struct core *core)
{
    if (core->restart != NULL && !core->restart->requested) {
        restart_stop(core);
    }
}

enum restart_decision core_restart_decision(const struct core *core)
{
    return core->restart == NULL ? RESTART_NOT_NEEDED : core->restart->decision;
}

#define WAITS "the member keeps serving, and restarts to rebuild its database "

static const struct {
    const char *action, *advice;
} texts[] = {
    [RESTART_UNDECIDED] = {"the member restarts to rebuild its database as soon as that is safe", ""},
    [RESTART_DISABLED] = {"the member cannot repair itself and keeps running", "replace the member"},
    [RESTART_IMPOSSIBLE] = {"the member cannot repair itself and keeps running",
                            "save a snapshot before you stop the member, then restore a snapshot or a backup"},
    [RESTART_WAIT_LIMIT] = {WAITS "when the limit on repairs per 24 hours allows it",
                            "the disk is probably failing, so replace the disk and the member"},
    [RESTART_WAIT_SPACE] = {WAITS "when its disk has enough free space", "free up disk space"},
    [RESTART_WAIT_SOURCE] = {WAITS "when another member can send it a snapshot",
                             "start the members that are down, or replace this member if none of the others is an "
                             "intact kedge member with self-repair"},
    [RESTART_WAIT_QUORUM] = {WAITS "when the other members have a quorum without it",
                             "start the members that are down, or restart this member when an outage is acceptable"},
    [RESTART_WAIT_TURN] = {WAITS "when no other member is about to restart", ""},
    [RESTART_NOW] = {"the member restarts to rebuild its database", ""},
};

struct restart_report core_restart_report(const struct core *core, struct arena *arena)
{
    const struct restart *restart = core->restart;
    if (restart == NULL) {
        return (struct restart_report){"", "", ""};
    }
    struct restart_report report = {arena_printf(arena, "%s", restart->reason), texts[restart->decision].action,
                                    texts[restart->decision].advice};
    if (core->config.self_heal == SELF_HEAL_OFF) {
        report.action = "the member does not repair itself, because of --self-heal=off";
    }
    if (restart->decision == RESTART_DISABLED && restart->facts.peers == 0) {
        report.advice = texts[RESTART_IMPOSSIBLE].advice;
    } else if (restart->decision == RESTART_WAIT_SPACE) {
        report.advice = arena_printf(arena, "%s (the repair needs %s, and %s is free)", report.advice,
                                     human_bytes(arena, needed_bytes(&restart->facts)),
                                     human_bytes(arena, restart->facts.host.free_bytes));
    }
    return report;
}
