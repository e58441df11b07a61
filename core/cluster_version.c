/* Maintains the cluster version, the lowest server version of all members. The leader polls the peer ports every
 * four seconds and at the start of its term, and sets the version through the log
 * (mvcc.md "Cluster version and downgrade").
 *
 * While any member does not respond, a cluster without a version gets 3.0 and any other keeps its version. The
 * version rises to the members' minimum, but not above core_version_limit. It falls only during a downgrade, to the
 * downgrade's target. */
#include "core/cluster_version.h"

#include "base/check.h"
#include "base/version.h"
#include "core/core_impl.h"
#include "kv/cluster/version.h"
#include <stdio.h>

#define CHECK_MS 4000

/* --- asking every member for its version -------------------------------------------------------------------------- */

struct core_version_round {
    struct core *core;
    struct core_version_round *next; /* in cluster_version.rounds */
    /* error: 0 or ERR_STOPPED. The round is freed afterwards. */
    void (*done)(const struct core_version_round *round, int error);
    void *owner;
    struct core_peer_call *calls;
    size_t count, open;
    unsigned major, minor; /* the lowest real version so far */
    uint64_t oldest;       /* a member with that version; 0 = none is older than this member */
    uint64_t unreachable;  /* a member that did not report its version; 0 = none */
};

static void detach_round(struct core_version_round *round)
{
    struct core *core = round->core;
    struct core_version_round **link = &core->version.rounds;
    while (*link != round) {
        link = &(*link)->next;
    }
    *link = round->next;
    for (size_t i = 0; i < round->count; i++) {
        if (round->calls[i].path != NULL) {
            core->env->peer_call_cancel(core->env, &round->calls[i]);
        }
    }
    free(round->calls);
}

static void end_round(struct core_version_round *round, int error)
{
    detach_round(round);
    round->done(round, error);
    free(round);
}

static bool below(unsigned major, unsigned minor, unsigned than_major, unsigned than_minor)
{
    return major < than_major || (major == than_major && minor < than_minor);
}

static void answered(struct core_peer_call *call)
{
    struct core_version_round *round = call->owner;
    unsigned major, minor;
    call->path = NULL; /* marks the call as finished */
    if (call->error != 0 || call->status != 200 ||
        !(kv_parse_version_response(call->response, CORE_VERSION_REAL_FIELD, &major, &minor) ||
          kv_parse_version_response(call->response, "etcdserver", &major, &minor))) {
        round->unreachable = call->to;
    } else if (below(major, minor, round->major, round->minor)) {
        round->major = major;
        round->minor = minor;
        round->oldest = call->to;
    }
    if (--round->open == 0) {
        end_round(round, 0);
    }
}

/* Returns NULL if there is no other member to ask. `done` has then been called already. */
static struct core_version_round *ask_all(struct core *core, void (*done)(const struct core_version_round *, int),
                                          void *owner)
{
    size_t count;
    const struct kv_member *members = kv_members(core->kv, &count);
    struct core_version_round *round = mem_zalloc(sizeof *round);
    *round = (struct core_version_round){.core = core,
                                         .next = core->version.rounds,
                                         .done = done,
                                         .owner = owner,
                                         .major = VERSION_MAJOR,
                                         .minor = VERSION_MINOR};
    core->version.rounds = round;
    round->calls = mem_zalloc((count + 1) * sizeof *round->calls);
    for (size_t i = 0; i < count && core->env->peer_call != NULL; i++) {
        if (members[i].id != core->config.member_id) {
            round->calls[round->count++] = (struct core_peer_call){.to = members[i].id,
                                                                   .method = "GET",
                                                                   .path = "/version",
                                                                   .timeout_ms = 1000 + core->config.election_ms,
                                                                   .done = answered,
                                                                   .owner = round};
        }
    }
    round->open = round->count;
    if (round->count == 0) {
        end_round(round, 0);
        return NULL;
    }
    for (size_t i = 0; i < round->count; i++) {
        core->env->peer_call(core->env, &round->calls[i]);
    }
    return round;
}

void version_stop(struct core *core)
{
    while (core->version.rounds != NULL) {
        end_round(core->version.rounds, ERR_STOPPED);
    }
}

/* --- the hold ----------------------------------------------------------------------------------------------------- */

/* 0 if the text is NULL or has another major version. */
static unsigned minor_of(const char *version)
{
    unsigned major, minor;
    return version != NULL && version_parse(bytes_str(version), &major, &minor) && major == VERSION_MAJOR ? minor : 0;
}

/* A downgrade lifts the limit to the version that it started from. An etcd leader would otherwise consider this member
 * downgraded and end the downgrade early. The limit stays there after a cancellation, so the version rises again. */
unsigned core_version_limit(const struct core *core)
{
    const char *target;
    unsigned minor = minor_of(kv_cluster_version(core->kv));
    unsigned before = kv_downgrade(core->kv, &target) ? minor_of(target) + 1 : core->version.lifted_to;
    unsigned limit = minor > before ? minor : before;
    return minor < VERSION_OLDEST_MINOR || limit > VERSION_MINOR ? VERSION_MINOR : limit;
}

bool core_version_held(const struct core *core)
{
    const char *target;
    return !kv_downgrade(core->kv, &target) && core_version_limit(core) < VERSION_MINOR;
}

/* A restored snapshot file starts a new cluster, which has no etcd to return to. A cluster that is restored from its
 * own backups has a parent lineage, and keeps its hold. */
void version_init(struct core *core)
{
    const struct kv_lineage *lineage = kv_lineage(core->kv);
    if (lineage->id == 0 && lineage->origin == KV_LINEAGE_RESTORE && lineage->parent == 0) {
        core->version.lifted_to = VERSION_MINOR;
    }
}

/* The same entry ends both a canceled and a completed downgrade. But no downgrade completes while this member runs, so
 * one that it sees after catching up with the log can only end by cancellation. */
static void note_downgrade(struct core *core)
{
    const char *target;
    if (core->publish.done && kv_downgrade(core->kv, &target)) {
        core->version.lifted_to = minor_of(target) + 1;
    }
}

/* --- the leader's decision ---------------------------------------------------------------------------------------- */

struct version_entry {
    char text[32];
    Membershippb__ClusterVersionSetRequest set;
    Etcdserverpb__InternalRaftRequest internal;
};

static Etcdserverpb__InternalRaftRequest *make_entry(struct version_entry *entry, unsigned minor)
{
    *entry = (struct version_entry){.set = MEMBERSHIPPB__CLUSTER_VERSION_SET_REQUEST__INIT,
                                    .internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT};
    snprintf(entry->text, sizeof entry->text, "%u.%u.0", (unsigned)VERSION_MAJOR, minor);
    entry->set.ver = entry->text;
    entry->internal.cluster_version_set = &entry->set;
    return &entry->internal;
}

static void version_set(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)error;
    (void)response;
    ((struct core_own *)request->owner)->in_flight = false;
}

static void set_version(struct core *core, unsigned minor)
{
    struct version_entry entry;
    own_propose(core, &core->version.own, make_entry(&entry, minor), PROPOSE_OWN, version_set);
}

static void decide(const struct core_version_round *round, int error)
{
    struct core *core = round->core;
    const char *now = kv_cluster_version(core->kv), *target;
    core->version.asking = false;
    if (error != 0 || core->version.own.in_flight || !core->leading) {
        return;
    }
    bool known = round->unreachable == 0 && round->major == VERSION_MAJOR;
    if (now == NULL) {
        set_version(core, known ? round->minor : 0);
        return;
    }
    if (!known) {
        return;
    }
    unsigned minor = minor_of(now), limit = core_version_limit(core);
    unsigned lowest = round->minor < limit ? round->minor : limit;
    if (kv_downgrade(core->kv, &target)) {
        unsigned to = minor_of(target);
        if (to >= VERSION_OLDEST_MINOR && to + 1 == minor && lowest >= to) {
            set_version(core, to);
        }
    } else if (minor < lowest) {
        set_version(core, lowest);
    }
}

void version_leading(struct core *core)
{
    core->version.due_ms = core->now_ms;
}

uint64_t version_deadline(const struct core *core)
{
    if (fence_is_new_cluster(core) || fence_holds_clients(core)) {
        return UINT64_MAX; /* as in etcd, the leader first publishes its attributes */
    }
    return core->leading && !core->version.asking && !core->version.own.in_flight ? core->version.due_ms : UINT64_MAX;
}

void version_slice(struct core *core)
{
    note_downgrade(core);
    if (core->now_ms >= version_deadline(core)) {
        core->version.due_ms = core->now_ms + CHECK_MS;
        core->version.asking = true;
        ask_all(core, decide, NULL);
    }
}

/* --- finishing a migration ---------------------------------------------------------------------------------------- */

static void conclude(struct core_finish *finish, enum core_finish_outcome outcome)
{
    finish->outcome = outcome;
    finish->done(finish, 0);
}

/* True if the replicated state decides the outcome, whatever the members run. */
static bool concluded_by_state(struct core_finish *finish)
{
    const char *target;
    if (kv_downgrade(finish->core->kv, &target)) {
        conclude(finish, CORE_FINISH_DOWNGRADING);
        return true;
    }
    if (version_cluster_at_least(finish->core->kv, VERSION_MAJOR, VERSION_MINOR)) {
        conclude(finish, CORE_FINISH_NOT_HELD);
        return true;
    }
    return false;
}

static void finish_applied(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_finish *finish = request->owner;
    finish->outcome = CORE_FINISH_RAISED;
    finish->done(finish, error);
}

static void finish_asked(const struct core_version_round *round, int error)
{
    struct core_finish *finish = round->owner;
    struct version_entry entry;
    finish->round = NULL;
    if (error != 0) {
        finish->done(finish, error);
        return;
    }
    if (concluded_by_state(finish)) {
        return;
    }
    if (round->oldest != 0 || round->unreachable != 0) {
        finish->member = round->oldest != 0 ? round->oldest : round->unreachable;
        finish->major = round->major;
        finish->minor = round->minor;
        conclude(finish, round->oldest != 0 ? CORE_FINISH_OLD_MEMBER : CORE_FINISH_UNREACHABLE);
        return;
    }
    finish->major = VERSION_MAJOR;
    finish->minor = minor_of(kv_cluster_version(finish->core->kv));
    finish->request = (struct core_request){.done = finish_applied, .owner = finish};
    error = propose_internal(finish->core, &finish->request, make_entry(&entry, VERSION_MINOR), PROPOSE_OWN);
    if (error != 0) {
        finish->done(finish, error);
    }
}

/* After the barrier this member knows every member that was added before the call. */
static void finish_caught_up(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    struct core_finish *finish = barrier->owner;
    if (error != 0) {
        finish->done(finish, error);
    } else if (!concluded_by_state(finish)) {
        struct core_version_round *round = ask_all(finish->core, finish_asked, finish);
        if (round != NULL) { /* otherwise `done` may have freed `finish` */
            finish->round = round;
        }
    }
}

int core_finish_migration(struct core *core, struct core_finish *finish)
{
    finish->core = core;
    finish->round = NULL;
    finish->request = (struct core_request){.done = finish_caught_up, .owner = finish};
    return core_barrier(core, &finish->request);
}

void core_finish_cancel(struct core_finish *finish)
{
    core_cancel(finish->core, &finish->request);
    if (finish->round != NULL) {
        detach_round(finish->round);
        free(finish->round);
        finish->round = NULL;
    }
}
