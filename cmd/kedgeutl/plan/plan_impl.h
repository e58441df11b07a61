/* What the stages of a plan share: observe, compare, decide (plan_decide.h) and print. */
#ifndef CMD_KEDGEUTL_PLAN_PLAN_IMPL_H
#define CMD_KEDGEUTL_PLAN_PLAN_IMPL_H

#include "cmd/kedgeutl/plan/plan.h"
#include "cmd/kedgeutl/plan/plan_decide.h"
#include "server/settings/setup_files.h"

/* The details of a plan_member. */
struct plan_host {
    const char *address, *peer_urls;
    const char *listed_client_url; /* "" if it has never started */

    /* From the directory; NULL unless the member is wanted. */
    const struct init_member *wanted;
    const Kedgepb__SetupFiles *files;
    const Kedgepb__SetupFiles **versions; /* those files and all earlier ones; NULL-terminated */

    /* From the member; NULL if it did not report them. */
    const Kedgepb__Vitals *vitals;
    const Kedgepb__SetupResponse *setup;

    bool has_known_edits;    /* its kedge.yaml was edited, and the comparison has judged that */
    bool copies_environment; /* kedge.env replaces the host's */
};

struct plan_survey {
    struct arena *arena;
    struct init_tree *tree; /* the directory as it will be */
    const char *root;
    const struct init_cluster *wanted;
    bool force;

    const char *checksum;     /* of cluster.yaml and the members' files */
    const char *certificates; /* the checksums of all members' certificates that the directory has or had */
    struct plan_cluster cluster;
    struct plan_host *hosts; /* in the order of cluster.members, which starts with the wanted ones */
    struct buffer notes, refusals;
};

static inline struct plan_host *plan_host_of(const struct plan_survey *survey, const struct plan_member *member)
{
    return &survey->hosts[member - survey->cluster.members];
}

/* Reads the directory, and asks the members. */
void plan_observe(struct plan_survey *survey);
/* Marks what is outdated on each member, and refuses changes that would do harm. It does no I/O. */
void plan_compare(struct plan_survey *survey);

/* Whether steps.sh fits the hosts: each has one member, and all have the same configuration directory. */
bool plan_is_scriptable(const struct plan_survey *survey);
/* The script prints `warning` before its first step, unless that is "". */
void plan_print_script(const struct plan_survey *survey, const struct plan *plan, const char *warning,
                       struct buffer *out);
void plan_print_words(const struct plan_survey *survey, const struct plan *plan, struct buffer *out);

#endif
