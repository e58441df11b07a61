/* The active alarms, which stay until they are disarmed (mvcc.md "Quota", backend.md "alarm"). There are few, so
 * they are kept in an array sorted by (type, member). */
#ifndef KV_CLUSTER_ALARM_H
#define KV_CLUSTER_ALARM_H

#include "base/arena.h"
#include "kv/rpc.pb-c.h"

struct kv;

/* The member ID in the CORRUPT alarm of `kedgectl snapshot save --freeze`: "frozen" in ASCII. */
#define ALARM_FREEZE_ID UINT64_C(0x66726f7a656e)

struct alarm {
    uint64_t member_id;
    int32_t type; /* Etcdserverpb__AlarmType; etcd accepts any number */
};

struct alarms {
    struct alarm *items;
    size_t count, capacity;
};

bool alarm_add(struct alarms *alarms, struct alarm alarm);    /* false if it was already active */
bool alarm_remove(struct alarms *alarms, struct alarm alarm); /* false if it was not active */
bool alarm_any(const struct alarms *alarms, int32_t type);
void alarm_free(struct alarms *alarms);

/* Loads a record of table `alarm`: 0 or ERR_CORRUPT_DATA. */
int alarm_load(struct alarms *alarms, struct bytes row_key);

/* Applies an AlarmRequest, and returns the same response as etcd. *changed: the set of alarms has changed. */
Etcdserverpb__AlarmResponse *alarm_apply(struct kv *kv, const Etcdserverpb__AlarmRequest *request, struct arena *arena,
                                         bool *changed);

#endif
