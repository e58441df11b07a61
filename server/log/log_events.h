/* Logs what happened to the database and the cluster since the last event loop iteration (logs.tsv). The core itself
 * does not log. server/cluster/leadership.h logs leader changes. */
#ifndef SERVER_LOG_LOG_EVENTS_H
#define SERVER_LOG_LOG_EVENTS_H

#include "server/member/member.h"

struct log_events {
    const struct member *member;
    const struct kv *kv; /* the generation seen at the last check */
    uint64_t alarm_changes;
    struct log_events_alarm {
        uint64_t member_id;
        Etcdserverpb__AlarmType type;
    } * alarms;
    size_t alarm_count;
    char cluster_version[32];
    bool version_held;             /* "holding the cluster version" was logged */
    int64_t compacted, compacting; /* revisions: last finished; last requested */
    uint64_t compacting_since_ns;
    bool crowded; /* the warning about file descriptors was logged */
    uint64_t reads_repeated, reads_logged_ms;
    uint64_t quota_due_ms;           /* when to check again whether the quota is too small */
    uint64_t due_ms, late_logged_ms; /* due_ms: the core's next deadline; 0 = none yet */
    /* For the metrics. */
    uint64_t late_heartbeats, keys_compacted;
    int64_t compacted_at_s; /* Unix time; 0 = no compaction since startup */
    struct histogram compactions;
};

/* Call after member_start. */
void log_events_init(struct log_events *events, const struct member *member);
/* Call before an iteration of the core. Warns if the iteration is late. */
void log_events_late(struct log_events *events, uint64_t now_ms);
/* Call after the iteration. due_ms is the deadline of the next one; UINT64_MAX = none. */
void log_events_write(struct log_events *events, uint64_t now_ms, uint64_t due_ms);

#endif
