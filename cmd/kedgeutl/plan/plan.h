/* The second half of `kedgeutl init --update`: compares the directory as it will be with the running cluster, and finds
 * the commands that remain. It changes neither. */
#ifndef CMD_KEDGEUTL_PLAN_PLAN_H
#define CMD_KEDGEUTL_PLAN_PLAN_H

#include "cmd/kedgeutl/init/init_cluster.h"
#include "cmd/kedgeutl/init/init_tree.h"

struct plan_options {
    bool force;           /* the script overwrites edits on the hosts */
    bool removes_several; /* it may remove more than one voter */
    bool dry_run;         /* it has only comments */
};

/* In the tree's arena. */
struct plan_text {
    const char *refusals; /* NULL if there is none; otherwise the other texts are not set */
    const char *notes;    /* explanations */
    const char *script;
};

/* Adds the script's functions to the tree. */
struct plan_text plan_update(struct init_tree *tree, const struct init_cluster *cluster, struct plan_options options);
/* What the directory alone shows, for a dry run that cannot ask the members. */
struct plan_text plan_without_secrets(struct init_tree *tree, const struct init_cluster *cluster);

#endif
