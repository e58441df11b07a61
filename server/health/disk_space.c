/* Reports the free disk space, and how much of it the member needs. */
#include "server/health/disk_space.h"

#include "base/os/dir.h"
#include "core/health/vitals.h"
#include "grpc/metrics/metrics_format.h"
#include <fcntl.h>
#include <unistd.h>

#define MEASURE_MS 2000
/* Four WAL segments. A share of the disk would be too little of a small disk, and a false alarm on a large one. */
#define HEADROOM_BYTES UINT64_C(256000000)

static const char *const labels[DISKS] = {"dir=\"data\"", "dir=\"wal\""};

static void measure(struct loop_work *work)
{
    struct disk_space *space = container_of(work, struct disk_space, work);
    for (size_t i = 0; i < DISKS; i++) {
        int fd = open(space->paths[i], O_PATH | O_CLOEXEC);
        space->measured[i] = fd < 0 ? UINT64_MAX : dir_free_bytes(fd);
        if (fd >= 0) {
            close(fd);
        }
    }
}

static void measured(struct loop_work *work)
{
    struct disk_space *space = container_of(work, struct disk_space, work);
    memcpy(space->free_bytes, space->measured, sizeof space->free_bytes);
    loop_timer_set(space->loop, &space->timer, loop_now_ms(space->loop) + MEASURE_MS);
}

static void due(struct loop_timer *timer)
{
    struct disk_space *space = container_of(timer, struct disk_space, timer);
    loop_work_start(space->loop, &space->work);
}

void disk_space_start(struct disk_space *space, const struct member *member)
{
    *space = (struct disk_space){.member = member,
                                 .loop = member->loop,
                                 .timer.fire = due,
                                 .work = {.run = measure, .done = measured},
                                 .paths = {[DISK_DATA] = member->snap_dir, [DISK_WAL] = member->wal_dir},
                                 .free_bytes = {UINT64_MAX, UINT64_MAX}};
    due(&space->timer);
}

/* A defragmentation, a repair and a snapshot from the leader each write a second copy of the data. */
static uint64_t needed_bytes(const struct disk_space *space, size_t disk)
{
    return HEADROOM_BYTES +
           (disk == DISK_DATA ? backend_stats(kv_backend(core_kv(space->member->core))).size_in_use_bytes : 0);
}

void disk_space_report(const struct disk_space *space, Kedgepb__Vitals *vitals, struct arena *arena)
{
    vitals->disks = arena_alloc(arena, DISKS * sizeof(Kedgepb__Disk *));
    for (size_t i = 0; i < DISKS; i++) {
        if (space->free_bytes[i] != UINT64_MAX) {
            Kedgepb__Disk *disk = vitals->disks[vitals->n_disks++] = vitals_new(arena, Disk, disk);
            disk->wal = i == DISK_WAL;
            disk->free_bytes = space->free_bytes[i];
            disk->needed_bytes = needed_bytes(space, i);
        }
    }
}

void disk_space_metrics(const struct disk_space *space, struct buffer *out)
{
    metrics_gauge(out, "kedge_disk_full", "1 while this member cannot write because its disk is full.",
                  core_disk_full(space->member->core));
    metrics_head(out, "kedge_disk_free_bytes", "gauge", "Free space for the data directory and for the WAL.");
    for (size_t i = 0; i < DISKS; i++) {
        if (space->free_bytes[i] != UINT64_MAX) {
            metrics_row(out, "kedge_disk_free_bytes", labels[i], (double)space->free_bytes[i]);
        }
    }
    metrics_head(out, "kedge_disk_needed_bytes", "gauge", "The free space that this member should have.");
    for (size_t i = 0; i < DISKS; i++) {
        metrics_row(out, "kedge_disk_needed_bytes", labels[i], (double)needed_bytes(space, i));
    }
}
