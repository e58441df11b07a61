/* undelete --namespace and --resource print deleted Kubernetes objects for kubectl, and write nothing to the store.
 * They read the keys (source.h), find what the user means (target.h), and decide what returns (plan.h).
 * Functions that return int follow undelete.h. */
#ifndef CMD_KEDGECTL_UNDELETE_OBJECTS_OBJECTS_H
#define CMD_KEDGECTL_UNDELETE_OBJECTS_OBJECTS_H

#include "cmd/kedgectl/undelete/undelete.h"

bool objects_requested(const struct cli_call *call);
/* Checks these flags and those beside them, and sets u->range. */
int objects_parse(struct cli_call *call, struct undelete *u);
int objects_undelete(struct undelete *u);

#endif
