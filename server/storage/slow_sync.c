/* Measures WAL syncs and warns about slow ones. */
#include "server/storage/slow_sync.h"

#include "base/log.h"
#include "base/os/clock.h"

#define SLOW_NS ((uint64_t)1000000000) /* as in etcd */
#define LOOK_EACH_MS 5000

void slow_sync_begin(struct slow_sync *sync)
{
    atomic_store(&sync->begun_ns, clock_monotonic_ns());
}

void slow_sync_end(struct slow_sync *sync)
{
    uint64_t took = clock_monotonic_ns() - atomic_exchange(&sync->begun_ns, 0);
    histogram_observe(&sync->took, took);
    if (took > SLOW_NS) {
        log_warn("slow fdatasync", log_duration("took", took), log_duration("expected-duration", SLOW_NS));
    }
}

static void look(struct loop_timer *timer)
{
    struct slow_sync *sync = container_of(timer, struct slow_sync, patience);
    uint64_t begun = atomic_load(&sync->begun_ns), now = clock_monotonic_ns();
    if (begun == 0 || now < begun) {
        return;
    }
    if (now - begun > SLOW_NS) {
        log_warn("fdatasync has not returned; writes are waiting for this member's disk",
                 log_duration("waits-for", now - begun));
    }
    slow_sync_expected(sync);
}

void slow_sync_init(struct slow_sync *sync, struct loop *loop)
{
    *sync = (struct slow_sync){.loop = loop, .patience = {.fire = look}, .took = {.scale = &HISTOGRAM_DISK}};
}

void slow_sync_expected(struct slow_sync *sync)
{
    if (sync->patience.node.slot == 0) {
        loop_timer_set(sync->loop, &sync->patience, loop_now_ms(sync->loop) + LOOK_EACH_MS);
    }
}

void slow_sync_close(struct slow_sync *sync)
{
    loop_timer_stop(sync->loop, &sync->patience);
}
