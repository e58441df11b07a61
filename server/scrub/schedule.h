/* The scrub schedule. Each member has a fixed offset within each wall-clock interval, and the offsets of a cluster's
 * members are evenly spaced. Restarts thus do not shift the schedule, and members do not scrub at the same time. */
#ifndef SERVER_SCRUB_SCHEDULE_H
#define SERVER_SCRUB_SCHEDULE_H

#include <stdint.h>

/* Times are in milliseconds since 1970. */
struct scrub_schedule {
    int64_t interval_ms;
    uint64_t cluster_id;  /* spreads out clusters that share disks */
    int64_t rank, count;  /* this member's index among the members, from 0; the member count */
    int64_t scrubbed_ms;  /* when a scrub last found nothing, or else when the data directory was created */
    int64_t attempted_ms; /* when the last scrub ended, if it failed or found corruption; otherwise 0 */
    int64_t started_ms;   /* when the process started */
};

/* When the next scrub is due; it may be in the past. INT64_MAX if the interval is 0. */
int64_t scrub_due_ms(const struct scrub_schedule *schedule, int64_t now_ms);

#endif
