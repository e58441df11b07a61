/* The rule for members that reject changes because they cannot write a strict audit log. */
#include "core/health/rules.h"

static bool rejects_changes(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return *member->vitals->audit_error != '\0';
}

void check_audit_logs(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set members = view_select(view, rejects_changes);
    if (members.count == 0) {
        return;
    }
    const struct member_view *first = members.members[0];
    report_finding(report, FINDING_AUDIT_LOG_BLOCKED, members,
                   view_printf(view, "Writes to %s are rejected: %s cannot write its audit log (%s).",
                               view_names(view, members), first->name, view_escape(view, first->vitals->audit_error)),
                   "make the destination of --audit-log writable again; the member then resumes without a restart");
}
