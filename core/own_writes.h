/* Reports each entry that this member proposed and that changed keys, so that the audit log misses none.
 *
 * The request's `done` may claim the write. An observer gets all unclaimed writes: those whose request timed
 * out or was canceled, and the revocations of expired leases. Entries from before a restart are not reported, because
 * replaying the log would report them twice. */
#ifndef CORE_OWN_WRITES_H
#define CORE_OWN_WRITES_H

#include "core/core.h"

struct own_write {
    uint64_t request_id;
    const Etcdserverpb__InternalRaftRequest *request;
    int64_t revision; /* the revision that the write created */
    int error;        /* as in etcd, the write that exceeds the backend quota is applied and still fails */
};

typedef void own_write_observer(void *arg, const struct own_write *write);

void core_observe_own_writes(struct core *core, own_write_observer *observer, void *arg);
/* Only inside the request's `done`; the result is valid until that returns. NULL if the request changed no key. */
const struct own_write *core_claim_own_write(struct core *core, const struct core_request *request);

#endif
