/* Remembers which alarms were already active when a restore or --force-new-cluster started this history. They describe
 * the old cluster, whose members may have had the same IDs. The core clears them once it has ruled out their cause.
 *
 * The list is in the table `kedge`, which no snapshot includes. A member without it clears nothing. */
#ifndef KV_CLUSTER_INHERITED_ALARMS_H
#define KV_CLUSTER_INHERITED_ALARMS_H

#include "base/arena.h"
#include "kv/backend/backend.h"
#include "kv/rpc.pb-c.h"

struct kv;

bool kv_alarm_inherited(const struct kv *kv, Etcdserverpb__AlarmType type, uint64_t member_id);
/* The record in which a restore names the member whose files it used. Its value is in the arena. */
struct backend_op inherited_alarms_source_row(uint64_t member_id, struct arena *arena);

/* Call it when a history starts from the data of member `source` (0 = unknown). If a CORRUPT alarm names that member or
 * the whole cluster, it applies to this data, and does not count as inherited. */
void inherited_alarms_take(struct kv *kv, uint64_t source);
/* Call it when the alarm is cleared, or raised again. */
void inherited_alarms_forget(struct kv *kv, Etcdserverpb__AlarmType type, uint64_t member_id);
/* Call it after the alarms are loaded. Returns 0 or the backend's error. */
int inherited_alarms_load(struct kv *kv, struct backend_read *read);

#endif
