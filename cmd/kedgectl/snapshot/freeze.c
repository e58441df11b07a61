/* Freezes a cluster with a CORRUPT alarm that names no member. etcd has no other way to refuse all writes to keys and
 * leases: NOSPACE still allows deletes. The alarm is a Raft entry, so it is ordered with the writes, and it survives
 * restarts. */
#include "cmd/kedgectl/snapshot/freeze.h"

#include "base/log.h"
#include "kv/cluster/alarm.h"
#include <inttypes.h>

static const char *send_alarm(struct session *session, const Etcdserverpb__AlarmRequest *request,
                              Etcdserverpb__AlarmResponse **response)
{
    const struct session_call what = {MAINTENANCE_ALARM, true, session->timeout_ms};
    return session_unary(session, &what, &request->base, &etcdserverpb__alarm_response__descriptor,
                         (ProtobufCMessage **)response);
}

/* The `alarm disarm` that ends a freeze would also clear an alarm about real corruption. */
static const char *refuse_corruption(struct session *session)
{
    struct arena *arena = &session->call->arena;
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    Etcdserverpb__AlarmResponse *response;
    request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    const char *error = send_alarm(session, &request, &response);
    if (error != NULL) {
        return arena_printf(arena, "cannot list the alarms: %s", error);
    }
    for (size_t i = 0; i < response->n_alarms; i++) {
        const Etcdserverpb__AlarmMember *alarm = response->alarms[i];
        if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT && alarm->memberid != ALARM_FREEZE_ID) {
            return arena_printf(arena,
                                "member %" PRIx64 " has a CORRUPT alarm, so the snapshot could have wrong data: "
                                "repair the cluster first, or save without --freeze",
                                alarm->memberid);
        }
    }
    return NULL;
}

const char *freeze_cluster(struct session *session)
{
    const char *error = refuse_corruption(session);
    if (error != NULL) {
        return error;
    }
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    Etcdserverpb__AlarmResponse *response;
    request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    request.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    request.memberid = ALARM_FREEZE_ID;
    error = send_alarm(session, &request, &response);
    if (error != NULL) {
        return arena_printf(&session->call->arena,
                            "cannot freeze the cluster: %s (\"kedgectl alarm list\" shows whether it is frozen)",
                            error);
    }
    log_info("froze the cluster; it refuses writes until \"kedgectl alarm disarm\"",
             log_str("endpoint", session->endpoints[0]));
    return NULL;
}
