/* Measures the free space for the data directory and the WAL, on another thread, because a file system can hang.
 *
 * Thread: the event loop. */
#ifndef SERVER_HEALTH_DISK_SPACE_H
#define SERVER_HEALTH_DISK_SPACE_H

#include "core/health/vitals.pb-c.h"
#include "server/member/member.h"

enum { DISK_DATA, DISK_WAL, DISKS };

struct disk_space {
    const struct member *member;
    struct loop *loop;
    struct loop_timer timer;
    struct loop_work work;
    const char *paths[DISKS];
    uint64_t free_bytes[DISKS], measured[DISKS]; /* UINT64_MAX = unknown. `measured` belongs to the work */
};

/* space must live as long as the loop. */
void disk_space_start(struct disk_space *space, const struct member *member);
void disk_space_report(const struct disk_space *space, Kedgepb__Vitals *vitals, struct arena *arena);
void disk_space_metrics(const struct disk_space *space, struct buffer *out);

#endif
