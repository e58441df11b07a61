/* Runs the rules of the diagnosis. */
#include "core/health/rules.h"

struct diagnosis diagnose(struct arena *arena, const struct diagnosis_member *members, size_t count)
{
    struct cluster_view view = view_of(arena, members, count);
    struct report report = {.view = &view, .remarks = ""};
    check_files(&report);
    check_histories(&report);
    check_certificates(&report);
    check_connectivity(&report);
    check_peer_urls(&report);
    check_clients(&report);
    check_audit_logs(&report);
    check_integrity(&report);
    check_space(&report);
    check_performance(&report);
    check_backups(&report);
    check_hosts(&report);
    check_settings(&report);
    return report_summarize(&report);
}

static bool names(const Kedgepb__Finding *finding, uint64_t id)
{
    for (size_t i = 0; i < finding->n_members; i++) {
        if (finding->members[i] == id) {
            return true;
        }
    }
    return false;
}

Kedgepb__Severity diagnosis_member_severity(const struct diagnosis *diagnosis, uint64_t id)
{
    for (size_t i = 0; i < diagnosis->finding_count; i++) {
        if (names(diagnosis->findings[i], id)) {
            return diagnosis->findings[i]->severity;
        }
    }
    return KEDGEPB__SEVERITY__OK;
}
