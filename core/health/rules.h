/* The rules of the diagnosis, and how they report. A healthy cluster on a busy machine must trigger none of them, so
 * each threshold is well beyond normal values. A rule stays silent about the effects of a cause that is reported.
 *
 * Any thread. */
#ifndef CORE_HEALTH_RULES_H
#define CORE_HEALTH_RULES_H

#include "core/health/cluster_view.h"
#include "core/health/finding_kinds.h"

#define DAY_S INT64_C(86400)

struct report_entry;

struct report {
    struct cluster_view *view;
    bool slow_disks_reported; /* another finding names slow disks as its cause */

    /* private */
    struct report_entry *findings, *notes;
    const char *transition; /* the first transition; NULL = none */
    const char *remarks;    /* the clauses that follow "Healthy" */
};

/* The finding has the usual severity of its kind, which the caller may raise. */
Kedgepb__Finding *report_finding(struct report *report, enum finding_kind kind, struct member_set members,
                                 const char *sentence, const char *next);
/* A planned or brief state, such as a restart. It is no finding, but the cluster is not healthy until it ends. */
void report_transition(struct report *report, const char *sentence);
/* A fact that leaves the summary as it is. */
void report_aside(struct report *report, const char *sentence);
/* A fact about a cluster that may well be healthy. `clause` continues the sentence "Healthy; ". */
void report_remark(struct report *report, const char *clause, const char *sentence);

struct diagnosis report_summarize(const struct report *report);
bool report_has(const struct report *report, enum finding_kind kind);
void mark_explained(struct member_set members);

/* The rules, in the order in which they run. A rule may use the findings of earlier ones. */
void check_files(struct report *report);
void check_histories(struct report *report);
void check_holders(struct report *report); /* a part of check_histories */
void check_certificates(struct report *report);
void check_connectivity(struct report *report); /* sets view->leader to 0 if the leader has lost its quorum */
void check_peer_urls(struct report *report);
void check_clients(struct report *report);
void check_audit_logs(struct report *report);
void check_integrity(struct report *report);
void check_space(struct report *report);
void check_performance(struct report *report);
void check_backups(struct report *report);
void check_hosts(struct report *report);
void check_settings(struct report *report);

#endif
