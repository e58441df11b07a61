/* Collects the health of the whole cluster, for status and top. */
#ifndef CMD_KEDGECTL_STATUS_STATUS_H
#define CMD_KEDGECTL_STATUS_STATUS_H

#include "cmd/common/session.h"
#include "grpc/insight.pb-c.h"

struct status {
    Kedgepb__Overview overview;
    uint64_t leader;        /* 0 = none */
    const char *leader_url; /* where the leader responded; NULL = it did not */
};

/* Queries all members and diagnoses the cluster. The result is in the call's arena. Returns NULL, or an error message
 * if no member responds. */
const char *status_collect(struct session *s, struct status *out);
/* Tries a linearizable read, which can show a fault that no member reports. A failed or slow read becomes a finding.
 * Returns the finding's sentence if the read failed, and otherwise NULL. */
const char *status_try_read(struct session *s, struct status *status);
/* Commits a Raft entry that changes nothing. Returns NULL or an error message. */
const char *status_append_entry(struct session *s, const struct status *status);
/* Adds the cause and the next step to the error of a call to --endpoints. */
const char *status_explain(struct session *s, const char *error);

struct gate;
/* Appends one line of JSON. `gate` is NULL unless --wait or --safe-to-stop was given. */
void status_json(const struct status *status, const struct gate *gate, struct buffer *out);

#endif
