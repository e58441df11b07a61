/* Tells the operator why a member cannot repair itself, and what to do. */
#ifndef SERVER_HEAL_VERDICT_H
#define SERVER_HEAL_VERDICT_H

#include "core/member/heal.h"
#include "server/member.h"

/* What the last look at the cluster showed. */
struct verdict_cluster {
    bool alone; /* no other member is known */
    bool quorum;
};

/* Logs what a restore from --backup-dir would bring back, and what would be lost. Reads the destination's listing and
 * manifests. */
void verdict_report_restore(struct member *member, const struct heal *heal);

/* Exits. result is HEAL_STOP, HEAL_LIMIT or HEAL_FAILED. */
__attribute__((noreturn)) void verdict_refuse(struct member *member, const struct heal *heal, enum heal_result result,
                                              struct verdict_cluster cluster);

/* The advice for a member whose repair is waiting. */
const char *verdict_while_waiting(struct verdict_cluster cluster);

#endif
