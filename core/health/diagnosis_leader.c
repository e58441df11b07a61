/* Finds the leader of a cluster from what its members report. */
#include "core/health/diagnosis.h"

uint64_t diagnosis_leader(const struct diagnosis_member *members, size_t count)
{
    uint64_t leader = 0, term = 0;
    size_t most = 0;
    for (size_t i = 0; i < count; i++) {
        const Kedgepb__Vitals *said = members[i].said;
        size_t votes = 0;
        for (size_t j = 0; said != NULL && said->leader != 0 && j < count; j++) {
            votes += members[j].said != NULL && members[j].said->leader == said->leader;
        }
        if (votes > most || (votes > 0 && votes == most && said->term > term)) {
            leader = said->leader;
            term = said->term;
            most = votes;
        }
    }
    return leader;
}

Kedgepb__Severity diagnosis_member_severity(const struct diagnosis *diagnosis, uint64_t id)
{
    for (size_t i = 0; i < diagnosis->finding_count; i++) {
        for (size_t j = 0; j < diagnosis->findings[i]->n_members; j++) {
            if (diagnosis->findings[i]->members[j] == id) {
                return diagnosis->findings[i]->severity;
            }
        }
    }
    return KEDGEPB__SEVERITY__OK;
}
