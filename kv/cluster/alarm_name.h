/* The names of alarm types, as etcd prints them. */
#ifndef KV_CLUSTER_ALARM_NAME_H
#define KV_CLUSTER_ALARM_NAME_H

static inline const char *alarm_name(int alarm)
{
    return alarm == 0 ? "NONE" : alarm == 1 ? "NOSPACE" : alarm == 2 ? "CORRUPT" : "UNKNOWN";
}

#endif
