/* Chooses whose word to take about backups, because a member learns late of those that others take.
 *
 * Thread: any. */
#ifndef GRPC_STATUS_BACKUP_WITNESS_H
#define GRPC_STATUS_BACKUP_WITNESS_H

#include "grpc/insight.pb-c.h"

/* The member that knows the newest backup in the destination of `member`, which must have one. */
const Kedgepb__MemberOverview *backup_witness(const Kedgepb__Overview *o, const Kedgepb__MemberOverview *member);

#endif
