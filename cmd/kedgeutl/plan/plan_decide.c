#include "cmd/kedgeutl/plan/plan_decide.h"

#include "base/check.h"
#include "core/quorum.h"

enum { MAX_STEPS_PER_MEMBER = 32, FEWEST_VOTERS_TO_STOP_ONE = 3 };

struct planner {
    const struct plan_cluster *cluster;
    struct plan plan;
    size_t voters; /* after the steps so far */
};

#define each_member(m, cluster)                                                                                        \
    for (const struct plan_member *(m) = (cluster)->members; (m) < (cluster)->members + (cluster)->count; (m)++)

static bool is_voter(const struct plan_member *m)
{
    return m->id != 0 && !m->learner;
}

const struct plan_member *plan_former(const struct plan_cluster *cluster, const struct plan_member *member)
{
    each_member(m, cluster)
    {
        if (member->id == 0 && !m->wanted && is_voter(m) && strcmp(m->name, member->name) == 0) {
            return m;
        }
    }
    return NULL;
}

static void step(struct planner *p, enum plan_action action, const struct plan_member *m)
{
    CHECK(p->plan.count < p->cluster->count * MAX_STEPS_PER_MEMBER);
    p->plan.steps[p->plan.count++] = (struct plan_step){action, m, m == NULL ? NULL : plan_former(p->cluster, m)};
}

/* --- the changes -------------------------------------------------------------------------------------------------- */

static void check(struct planner *p, const struct plan_member *m)
{
    if (m->old_files || m->old_settings || m->old_certificates) {
        step(p, PLAN_CHECK_HOST, m);
    }
    if (m->old_files || m->old_settings) {
        step(p, PLAN_CHECK_CONFIG, m);
    }
}

/* New settings wait for the member's restart. If they are bad, a reboot must not spread them to a second member. A
 * certificate for a new client URL waits too, because it may not name the present one. */
static void copy_without_restart(struct planner *p, const struct plan_member *m)
{
    if (m->old_files && !m->old_settings) {
        step(p, PLAN_COPY, m);
    } else if ((m->old_certificates || m->opaque) && !(m->old_settings && m->old_client_url)) {
        step(p, PLAN_COPY_CERTIFICATES, m);
    }
}

static void check_and_copy(struct planner *p, const struct plan_member *m)
{
    step(p, PLAN_CHECK_CONFIG, m);
    step(p, PLAN_COPY, m);
}

static void join(struct planner *p, const struct plan_member *m)
{
    step(p, PLAN_ADD, m);
    step(p, PLAN_START, m);
    step(p, PLAN_PROMOTE, m);
}

/* The unit is disabled first, because no later plan knows a member that was removed. A member that stops before its
 * removal also hands over its leadership and finishes its requests. */
static void leave(struct planner *p, const struct plan_member *m)
{
    step(p, PLAN_WITHDRAW, m);
    if (is_voter(m) && p->voters < FEWEST_VOTERS_TO_STOP_ONE) { /* the removal needs its vote */
        step(p, PLAN_CHECK_OLD_HOST, m);
        step(p, PLAN_DISABLE, m);
        step(p, PLAN_WAIT, NULL);
        step(p, PLAN_REMOVE, m);
        step(p, PLAN_RETIRE, m);
    } else {
        step(p, PLAN_SAFE_TO_STOP, m); /* a learner may be a voter by then */
        step(p, PLAN_RETIRE, m);
        step(p, PLAN_REMOVE, m);
    }
    p->voters -= is_voter(m);
}

/* Silence does not show that a member is lost. Only a host that responds and has no WAL does. */
static void revive(struct planner *p, const struct plan_member *m)
{
    step(p, PLAN_CHECK_HOST, m);
    step(p, PLAN_IF_DATA, m);
    step(p, PLAN_REVIVE, m);
    if (p->plan.quorum) {
        if (m->learner) {
            step(p, PLAN_PROMOTE, m);
        }
        step(p, PLAN_ELSE, m);
        step(p, PLAN_SAFE_TO_STOP, m);
        step(p, PLAN_STOP, m);
        check_and_copy(p, m);
        step(p, PLAN_REMOVE, m);
        join(p, m);
    }
    step(p, PLAN_END, m);
}

/* A host that is unreachable must not keep the other members from being repaired. */
static void revive_if_reachable(struct planner *p, const struct plan_member *m)
{
    step(p, PLAN_IF_REACHABLE, m);
    revive(p, m);
    step(p, PLAN_END_REACHABLE, m);
}

static void finish_joining(struct planner *p, const struct plan_member *m)
{
    if (!m->up && m->started) {
        revive(p, m);
    } else {
        if (!m->up) {
            step(p, PLAN_CHECK_NEW_HOST, m);
            check_and_copy(p, m);
            step(p, PLAN_START, m);
        }
        step(p, PLAN_PROMOTE, m);
    }
    step(p, PLAN_ANNOUNCE, m);
    p->voters++;
}

/* The new certificate does not name the old address, so even the copy can cut the member off. */
static void readdress(struct planner *p, const struct plan_member *m, const struct plan_member *former)
{
    step(p, PLAN_WITHDRAW, former);
    step(p, PLAN_CHECK_CONFIG, m);
    step(p, PLAN_SAFE_TO_STOP, former);
    step(p, PLAN_COPY, m);
    step(p, PLAN_STOP, m);
    step(p, PLAN_CHECK_GONE, former); /* otherwise the data is a copy, and the original still runs */
    step(p, PLAN_READDRESS, m);
    step(p, PLAN_START, m);
    step(p, PLAN_ANNOUNCE, m);
}

static void add_or_move(struct planner *p, const struct plan_member *m)
{
    const struct plan_member *former = plan_former(p->cluster, m);
    step(p, PLAN_CHECK_NEW_HOST, m);
    if (former != NULL) {
        step(p, PLAN_IF_MOVED, m);
        readdress(p, m, former);
        step(p, PLAN_ELSE, m);
    }
    step(p, PLAN_CHECK_IDLE, m);
    check_and_copy(p, m);
    if (former != NULL && !former->up) { /* two of three voters cannot add a member, but two of two can */
        leave(p, former);
    }
    join(p, m);
    step(p, PLAN_ANNOUNCE, m);
    p->voters++;
    if (former != NULL && former->up) {
        leave(p, former);
    }
    if (former != NULL) {
        step(p, PLAN_END, m);
    }
}

static void restart(struct planner *p, const struct plan_member *m)
{
    if (p->voters < FEWEST_VOTERS_TO_STOP_ONE) {
        step(p, PLAN_COPY, m);
        p->plan.omits_restarts = true;
        return;
    }
    if (m->old_client_url) {
        step(p, PLAN_WITHDRAW, m);
    }
    step(p, PLAN_SAFE_TO_STOP, m);
    step(p, PLAN_COPY, m);
    step(p, PLAN_RESTART, m);
    if (m->old_client_url) {
        step(p, PLAN_ANNOUNCE, m);
    }
}

/* Its settings may be why there is no quorum. PLAN_RESTART would wait for one, which may need the next member too. */
static void restart_without_quorum(struct planner *p, const struct plan_member *m)
{
    step(p, PLAN_IF_CUT_OFF, m);
    step(p, PLAN_COPY, m);
    step(p, PLAN_STOP, m);
    step(p, PLAN_START, m);
    step(p, PLAN_END, m);
}

/* --- their order -------------------------------------------------------------------------------------------------- */

/* Learners come early, because a cluster admits only one. Members that are down come next, and the cluster grows before
 * it shrinks, so that it has the most voters to spare when one stops. */
enum phase {
    RESTART_CUT_OFF, /* other steps would wait for such a member */
    DROP_LEARNER,
    FINISH_LEARNER,
    DROP_DOWN,
    MOVE_DOWN,
    REVIVE,
    ADD,
    MOVE,
    RESTART,
    RESTART_LEADER,
    DROP,
    DROP_LEADER,
    PHASES
};

static bool moves_away(const struct plan_cluster *cluster, const struct plan_member *member)
{
    each_member(m, cluster)
    {
        if (plan_former(cluster, m) == member) {
            return true;
        }
    }
    return false;
}

bool plan_removes_voter(const struct plan_cluster *cluster, const struct plan_member *member)
{
    return !member->wanted && is_voter(member) && !moves_away(cluster, member);
}

static bool is_due(const struct plan_cluster *cluster, const struct plan_member *m, enum phase phase)
{
    if (!m->wanted) {
        return !moves_away(cluster, m) && phase == (m->learner  ? DROP_LEARNER
                                                    : !m->up    ? DROP_DOWN
                                                    : m->leader ? DROP_LEADER
                                                                : DROP);
    }
    if (m->id == 0) {
        const struct plan_member *former = plan_former(cluster, m);
        return phase == (former == NULL ? ADD : former->up ? MOVE : MOVE_DOWN);
    }
    if (phase == (m->cut_off ? RESTART_CUT_OFF : m->leader ? RESTART_LEADER : RESTART)) {
        return m->up && m->old_settings;
    }
    return m->learner ? phase == FINISH_LEARNER : !m->up && phase == REVIVE;
}

static size_t count_due(const struct plan_cluster *cluster, enum phase phase)
{
    size_t count = 0;
    each_member(m, cluster)
    {
        count += is_due(cluster, m, phase);
    }
    return count;
}

/* The later phases count on these members, so the run still ends at an unreachable host, but only after the repairs. */
static void revive_several(struct planner *p)
{
    each_member(m, p->cluster)
    {
        if (is_due(p->cluster, m, REVIVE)) {
            revive_if_reachable(p, m);
        }
    }
    each_member(m, p->cluster)
    {
        if (is_due(p->cluster, m, REVIVE)) {
            step(p, PLAN_CHECK_HOST, m);
        }
    }
}

static void change_members(struct planner *p)
{
    static void (*const changes[PHASES])(struct planner *, const struct plan_member *) = {
        [DROP_LEARNER] = leave,     [FINISH_LEARNER] = finish_joining,
        [DROP_DOWN] = leave,        [MOVE_DOWN] = add_or_move,
        [REVIVE] = revive,          [ADD] = add_or_move,
        [MOVE] = add_or_move,       [RESTART] = restart,
        [RESTART_LEADER] = restart, [DROP] = leave,
        [DROP_LEADER] = leave,      [RESTART_CUT_OFF] = restart,
    };
    for (enum phase phase = 0; phase < PHASES; phase++) {
        if (phase == REVIVE && count_due(p->cluster, phase) > 1) {
            revive_several(p);
            continue;
        }
        each_member(m, p->cluster)
        {
            if (is_due(p->cluster, m, phase)) {
                changes[phase](p, m);
            }
        }
    }
}

static void regain_quorum(struct planner *p)
{
    each_member(m, p->cluster)
    {
        if (m->wanted && m->up && m->cut_off && m->old_settings) {
            restart_without_quorum(p, m);
        }
    }
    each_member(m, p->cluster)
    {
        const bool may_be_member = m->id != 0 || p->voters == 0;
        if (m->wanted && !m->up && may_be_member) {
            revive_if_reachable(p, m);
        }
    }
}

struct plan plan_decide(struct arena *arena, const struct plan_cluster *cluster)
{
    struct planner p = {.cluster = cluster};
    p.plan.steps = arena_alloc(arena, cluster->count * MAX_STEPS_PER_MEMBER * sizeof *p.plan.steps);
    size_t voters_up = 0;
    bool has_leader = false;
    each_member(m, cluster)
    {
        p.voters += is_voter(m);
        voters_up += is_voter(m) && m->up;
        has_leader |= m->leader;
        if (m->wanted && m->up) {
            check(&p, m);
        }
    }
    each_member(m, cluster)
    {
        if (m->wanted && m->up) { /* early, so that a member that is down delays no renewal */
            copy_without_restart(&p, m);
        }
    }
    p.plan.quorum = has_leader && quorum_is_met(voters_up, p.voters);
    p.plan.voters_before = p.voters;
    if (p.plan.quorum) {
        change_members(&p);
    } else {
        regain_quorum(&p);
    }
    if (p.plan.count > 0 || !p.plan.quorum) {
        step(&p, PLAN_WAIT, NULL);
    }
    p.plan.voters_after = p.voters;
    return p.plan;
}
