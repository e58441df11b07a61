/* Auto compaction (beside.md, "Auto compaction"). The leader compacts to the revision of one retention period ago,
 * or keeps a fixed number of revisions. Every member samples the revision, so that a new leader can continue. */
#include "core/core_impl.h"

#include "base/check.h"

#define LONGEST_INTERVAL_MS (60 * 60 * 1000)
#define SAMPLES_AN_INTERVAL 10
#define REVISION_INTERVAL_MS (5 * 60 * 1000)

static uint64_t periodic_interval(const struct core *core)
{
    uint64_t period = core->config.auto_compact_period_ms;
    return period < LONGEST_INTERVAL_MS ? period : LONGEST_INTERVAL_MS;
}

static uint64_t sample_interval_ms(const struct core *core)
{
    if (core->config.auto_compact_period_ms == 0) {
        return REVISION_INTERVAL_MS;
    }
    uint64_t step = periodic_interval(core) / SAMPLES_AN_INTERVAL;
    return step == 0 ? 1 : step;
}

/* --- the revision of one period ago ------------------------------------------------------------------------------- */

static void take_sample(struct core *core)
{
    struct auto_compact *a = &core->auto_compact;
    if (a->samples == NULL) {
        a->capacity = (size_t)(core->config.auto_compact_period_ms / sample_interval_ms(core)) + 1;
        a->samples = mem_zalloc(a->capacity * sizeof *a->samples);
    }
    a->samples[(a->first + a->count) % a->capacity] = kv_revision(core->kv);
    if (a->count < a->capacity) {
        a->count++;
    } else {
        a->first = (a->first + 1) % a->capacity;
    }
}

/* --- compacting --------------------------------------------------------------------------------------------------- */

static void finish_compaction(struct core *core, int error)
{
    struct auto_compact *a = &core->auto_compact;
    a->own.in_flight = false;
    error = error == ERR_COMPACTED ? 0 : error;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACT_END,
                                         .revision = a->revision,
                                         .took_ms = core->now_ms - a->begun_ms,
                                         .error = error});
    if (error == 0) {
        a->last_revision = a->revision;
        a->last_ms = core->now_ms;
        a->first_is_over = true;
    }
    a->due_ms = core->now_ms + sample_interval_ms(core);
    if (core->config.auto_compact_period_ms != 0) {
        take_sample(core);
    }
}

static void compacted(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    finish_compaction(((struct core_own *)request->owner)->core, error);
}

static void compact(struct core *core, int64_t revision)
{
    struct auto_compact *a = &core->auto_compact;
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = revision;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.compaction = &request;
    a->begun_ms = core->now_ms;
    a->revision = revision;
    event_add(core, &(struct core_event){.kind = CORE_EVENT_COMPACT_BEGIN, .revision = revision});
    own_propose(core, &a->own, &internal, PROPOSE_LEADING, compacted);
    if (!a->own.in_flight) {
        finish_compaction(core, ERR_NOT_LEADER);
    }
}

/* --- scheduling --------------------------------------------------------------------------------------------------- */

/* The revision to compact to now; 0 = none. */
static int64_t revision_due(const struct core *core)
{
    const struct auto_compact *a = &core->auto_compact;
    if (core->config.auto_compact_period_ms == 0) {
        int64_t revision = kv_revision(core->kv) - core->config.auto_compact_revisions;
        return revision > 0 && revision != a->last_revision ? revision : 0;
    }
    uint64_t wait = a->first_is_over ? periodic_interval(core) : core->config.auto_compact_period_ms;
    int64_t revision = a->samples[a->first];
    return core->now_ms - a->last_ms >= wait && revision != a->last_revision ? revision : 0;
}

static bool enabled(const struct core *core)
{
    return core->config.auto_compact_period_ms != 0 || core->config.auto_compact_revisions != 0;
}

void auto_compact_slice(struct core *core)
{
    struct auto_compact *a = &core->auto_compact;
    if (!enabled(core) || core->stopping || a->own.in_flight || core->now_ms < a->due_ms) {
        return;
    }
    if (a->due_ms == 0) { /* the first turn after the start */
        a->last_ms = core->now_ms;
    } else if (core->leading) {
        int64_t revision = revision_due(core);
        if (revision != 0) {
            compact(core, revision);
            return;
        }
    }
    a->due_ms = core->now_ms + sample_interval_ms(core);
    if (core->config.auto_compact_period_ms != 0) {
        take_sample(core);
    }
}

uint64_t auto_compact_deadline(const struct core *core)
{
    return enabled(core) && !core->auto_compact.own.in_flight ? core->auto_compact.due_ms : UINT64_MAX;
}

void auto_compact_free(struct core *core)
{
    free(core->auto_compact.samples);
}
