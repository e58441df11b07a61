/* Lease expiry on the leader: starts the lease clock when this member becomes leader, and proposes a revoke for each
 * expired lease. Only that log entry removes a lease, never the clock itself. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "base/check.h"

/* etcd allows 16. That is too few when a million leases expire, because each round waits for a quorum's disks. */
#define EXPIRIES_IN_FLIGHT 512
#define EXPIRIES_A_TURN 64

struct revocation {
    struct core_request request;
    struct core *core;
    int64_t id;
};

void clock_leader_changed(struct core *core, bool leader)
{
    if (leader) {
        lease_promote(kv_leases(core->kv), core->now_ms, core->config.election_ms);
        core->clock.expiry_due_ms = core->now_ms;
    } else if (!CANARY(OLD_LEADER_REVOKES)) {
        lease_demote(kv_leases(core->kv));
    }
    core->clock.confirmed_ms = 0;
}

/* If the revoke failed, the lease table reports the lease as expired again after its retry interval. */
static void revoked(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct revocation *expiry = request->owner;
    struct core *core = expiry->core;
    core->clock.expiries_out--;
    if (error == 0) {
        core->stats.expired_leases_total++;
        if (core->env->lease_ran_out != NULL) {
            core->env->lease_ran_out(core->env, expiry->id);
        }
    }
    free(expiry);
}

static void revoke(struct core *core, int64_t id)
{
    struct revocation *expiry = mem_zalloc(sizeof *expiry);
    expiry->core = core;
    expiry->id = id;
    expiry->request.owner = expiry;
    expiry->request.done = revoked;
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = id;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.lease_revoke = &request;
    if (kv_auth(core->kv)->enabled) { /* revoke as root, which may delete any of the lease's keys */
        expiry->request.who = (struct auth_who){.name = "root", .revision = kv_auth(core->kv)->revision};
    }
    if (propose_internal(core, &expiry->request, &internal,
                         CANARY(OLD_LEADER_REVOKES) ? PROPOSE_OWN : PROPOSE_LEADING) == 0) {
        core->clock.expiries_out++;
    } else {
        free(expiry);
    }
}

/* --- Confirming leadership. After a pause or a partition, another member may lead, and clients may have renewed their
 * leases there. A barrier that starts after the leases expired rules that out. --- */

static void confirmed(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core *core = request->owner;
    core->clock.confirming = false;
    if (error == 0 && core->leading) {
        core->clock.confirmed_ms = core->now_ms;
    } else {
        core->clock.expiry_due_ms = core->now_ms + core->config.expiry_interval_ms;
    }
}

/* A confirmation is valid for three heartbeats, as long as etcd trusts its last tick (mvcc.md "Leases"). */
static bool is_confirmed(const struct core *core)
{
    return core->clock.confirmed_ms != 0 && core->now_ms - core->clock.confirmed_ms <= 3 * core->config.heartbeat_ms;
}

static void confirm(struct core *core)
{
    if (core->clock.confirming) {
        return;
    }
    core->clock.confirm = (struct core_request){.done = confirmed, .owner = core};
    core->clock.confirming = core_barrier(core, &core->clock.confirm) == 0;
}

/* --- checkpoints -------------------------------------------------------------------------------------------------- */

#define CHECKPOINTS_A_ROUND 256 /* with four rounds a second, about etcd's 1,000 leases a second (limits.tsv) */

static void checkpoints_applied(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_own *own = request->owner;
    own->in_flight = false;
    own->core->stats.lease_checkpoints_total += error == 0;
}

static void propose_checkpoints(struct core *core)
{
    struct lease_checkpoint_due due[CHECKPOINTS_A_ROUND];
    Etcdserverpb__LeaseCheckpoint items[CHECKPOINTS_A_ROUND], *pointers[CHECKPOINTS_A_ROUND];
    if (core->clock.checkpoint.in_flight) {
        return;
    }
    size_t count = lease_checkpoints(kv_leases(core->kv), core->now_ms, due, CHECKPOINTS_A_ROUND);
    if (count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        items[i] = (Etcdserverpb__LeaseCheckpoint)ETCDSERVERPB__LEASE_CHECKPOINT__INIT;
        items[i].id = due[i].id;
        items[i].remaining_ttl = due[i].remaining_ttl_s;
        pointers[i] = &items[i];
    }
    Etcdserverpb__LeaseCheckpointRequest request = ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    request.checkpoints = pointers;
    request.n_checkpoints = count;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.lease_checkpoint = &request;
    /* Never forward this to a new leader, which has extended these leases and may have renewed them. */
    own_propose(core, &core->clock.checkpoint, &internal, PROPOSE_LEADING, checkpoints_applied);
}

/* --- scheduling --------------------------------------------------------------------------------------------------- */

static bool due(const struct core *core)
{
    return core->now_ms >= core->clock.expiry_due_ms && core->clock.expiries_out < EXPIRIES_IN_FLIGHT &&
           !core->clock.confirming && lease_deadline(kv_leases(core->kv)) <= core->now_ms;
}

bool lease_expiry_slice(struct core *core)
{
    if (!core->leading && !CANARY(OLD_LEADER_REVOKES)) {
        return false;
    }
    struct lease_table *leases = kv_leases(core->kv);
    bool more = lease_promote_step(leases, KV_BUDGET);
    if (core->stopping || more || !due(core)) {
        return more;
    }
    propose_checkpoints(core);
    if (!is_confirmed(core) && !CANARY(OLD_LEADER_REVOKES)) {
        confirm(core);
        return more;
    }
    int64_t ids[EXPIRIES_A_TURN];
    size_t available = EXPIRIES_IN_FLIGHT - core->clock.expiries_out;
    size_t count = lease_expired(leases, core->now_ms, ids, available < EXPIRIES_A_TURN ? available : EXPIRIES_A_TURN);
    for (size_t i = 0; i < count; i++) {
        revoke(core, ids[i]);
    }
    if (count == 0) {
        core->clock.expiry_due_ms = core->now_ms + core->config.expiry_interval_ms;
        core->clock.confirmed_ms = 0;
    }
    return more;
}

uint64_t lease_expiry_deadline(const struct core *core)
{
    if ((!core->leading && !CANARY(OLD_LEADER_REVOKES)) || core->clock.expiries_out >= EXPIRIES_IN_FLIGHT ||
        core->clock.confirming) {
        return UINT64_MAX;
    }
    uint64_t at = lease_deadline(kv_leases(core->kv));
    if (at == LEASE_FOREVER) {
        return UINT64_MAX;
    }
    return at > core->clock.expiry_due_ms ? at : core->clock.expiry_due_ms;
}
