/* The hold on the cluster version. A cluster that came from etcd 3.5 or 3.6 keeps that version, so that the old etcd
 * can return, until an operator finishes the migration.
 *
 * Thread: the core's. */
#ifndef CORE_CLUSTER_VERSION_H
#define CORE_CLUSTER_VERSION_H

#include "core/core.h"

/* While the peer port's /version reports a lower `etcdserver`, this field has the real version. etcd ignores it. */
#define CORE_VERSION_REAL_FIELD "supported"

/* The highest minor version to which this member lets a leader raise the cluster version. */
unsigned core_version_limit(const struct core *core);
/* True if the cluster version stays below this program's until the migration is finished. False during a downgrade. */
bool core_version_held(const struct core *core);

enum core_finish_outcome {
    CORE_FINISH_RAISED,
    CORE_FINISH_NOT_HELD,    /* the cluster version is this program's already */
    CORE_FINISH_DOWNGRADING, /* refused: a downgrade is enabled */
    CORE_FINISH_UNREACHABLE, /* refused: `member` did not report its version */
    CORE_FINISH_OLD_MEMBER,  /* refused: `member` runs major.minor */
};

/* Ends the hold, if every member runs this program's version. It works on any member. */
struct core_finish {
    void (*done)(struct core_finish *finish, int error);
    void *owner;

    /* out, if the error is 0 */
    enum core_finish_outcome outcome;
    uint64_t member;
    unsigned major, minor; /* of `member`; with CORE_FINISH_RAISED, the previous cluster version */

    /* private */
    struct core *core;
    struct core_request request;
    struct core_version_round *round;
};

/* 0: done is called later. Otherwise an error of core_barrier. */
int core_finish_migration(struct core *core, struct core_finish *finish);
void core_finish_cancel(struct core_finish *finish); /* before done */

#endif
