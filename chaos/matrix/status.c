/* `kedgectl status` and `kedgectl member list`. */
#include "chaos/matrix/matrix_impl.h"

#include "core/fence.h"

/* --- the member list ---------------------------------------------------------------------------------------------- */

const struct kv_member *listed_at(const struct member *lister, const struct member *m)
{
    size_t count;
    const struct kv_member *members = kv_members(core_kv(lister->machine.core), &count);
    return survey_find(members, count, 0, &m->trial->network.members[m->machine.slot].peer_urls);
}

struct member *member_with_id(struct trial *t, uint64_t id, unsigned incarnation)
{
    each_member(m, t)
    {
        if (member_runs(m) && m->machine.id == id && m->incarnation == incarnation) {
            return m;
        }
    }
    return NULL;
}

bool is_expected_by(const struct member *lister, const struct member *m)
{
    const struct kv_member *listed = listed_at(lister, m);
    return listed != NULL && core_expects(lister->machine.core, listed->id);
}

unsigned listed_slots(const struct member *lister)
{
    size_t count;
    const struct kv_member *members = kv_members(core_kv(lister->machine.core), &count);
    return network_slots(&lister->trial->network, members, count);
}

size_t voter_count(const struct member *lister)
{
    return kv_voter_count(core_kv(lister->machine.core));
}

/* --- the diagnosis ------------------------------------------------------------------------------------------------ */

static void add_link_causes(struct vitals_host *host, Kedgepb__Vitals *vitals, struct arena *arena)
{
    static const Kedgepb__Link__Cause causes[] = {[LINK_UP] = KEDGEPB__LINK__CAUSE__UNKNOWN,
                                                  [LINK_DOWN] = KEDGEPB__LINK__CAUSE__NOT_LISTENING,
                                                  [LINK_OTHER_CLUSTER] = KEDGEPB__LINK__CAUSE__CLUSTER_ID,
                                                  [LINK_REMOVED] = KEDGEPB__LINK__CAUSE__REMOVED,
                                                  [LINK_CONFLICT] = KEDGEPB__LINK__CAUSE__CLUSTER_ID};
    const struct machine *m = &container_of(host, struct member, vitals_host)->machine;
    (void)arena;
    for (size_t i = 0; i < vitals->n_links; i++) {
        const char *url = kv_member(core_kv(m->core), vitals->links[i]->to)->peer_urls[0];
        vitals->links[i]->cause = causes[network_link(m, network_machine_at(m->network, url))];
    }
}

void status_attach(struct member *m)
{
    m->vitals_host.complete = add_link_causes;
    m->vitals =
        (struct vitals){.core = m->machine.core, .env = &m->machine.env, .program = "sim", .host = &m->vitals_host};
}

struct status status_of(struct member *m, struct arena *arena)
{
    struct status status = {0};
    const struct kv_member *listed = kv_members(core_kv(m->machine.core), &status.count);
    for (size_t i = 0; i < status.count; i++) {
        struct machine *at = network_machine_at(&m->trial->network, listed[i].peer_urls[0]);
        const bool responds = at->core != NULL && at->id == listed[i].id && at->cluster_id == m->machine.cluster_id;
        status.members[i] =
            (struct diagnosis_member){.id = listed[i].id,
                                      .name = listed[i].name,
                                      .learner = listed[i].learner,
                                      .vitals = responds ? vitals_report(&member_of(at)->vitals, arena) : NULL};
    }
    status.diagnosis = diagnose(arena, status.members, status.count);
    return status;
}

const Kedgepb__Finding *status_finding(const struct status *status, enum finding_kind kind)
{
    for (size_t i = 0; i < status->diagnosis.finding_count; i++) {
        if (strcmp(status->diagnosis.findings[i]->kind, finding_kinds[kind].name) == 0) {
            return status->diagnosis.findings[i];
        }
    }
    return NULL;
}

/* Past elections stay a finding for ten minutes, whatever the operator does. */
bool status_is_well(const struct status *status)
{
    bool is_well = status->diagnosis.finding_count > 0;
    for (size_t i = 0; i < status->diagnosis.finding_count; i++) {
        const char *kind = status->diagnosis.findings[i]->kind;
        is_well &= strcmp(kind, finding_kinds[FINDING_LEADER_UNSTABLE].name) == 0;
    }
    return is_well || status->diagnosis.healthy;
}
