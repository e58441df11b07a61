/* Invariants of the core that must hold after every event-loop iteration. */
#include "base/check.h"
#include "core/core_impl.h"

static size_t count_barriers(const struct list *barriers)
{
    size_t count = 0;
    list_each(node, barriers)
    {
        CHECK(container_of(node, struct core_request, node)->state == REQUEST_READING);
        count++;
    }
    return count;
}

static size_t batch_requests(const struct core_read_batch *batch)
{
    return count_barriers(&batch->requests) + count_barriers(&batch->narrow);
}

static void check_reads(const struct core *core)
{
    size_t requests = core->reads.gathering == NULL ? 0 : batch_requests(core->reads.gathering);
    unsigned asked = 0;
    list_each(node, &core->reads.batches)
    {
        const struct core_read_batch *batch = container_of(node, struct core_read_batch, node);
        CHECK(!(batch->asked && batch->answered), "a completed read index request is still pending");
        requests += batch_requests(batch);
        asked += batch->asked;
    }
    CHECK(asked == core->reads.asked && requests == core->stats.reads_pending,
          "%zu reads wait in %u rounds; %zu and %u were counted", requests, asked, (size_t)core->stats.reads_pending,
          core->reads.asked);
}

/* Every proposal stays in the table, under its ID, until its request finishes. */
static void check_proposals(const struct core *core)
{
    size_t count = 0;
    for (unsigned i = 0; i < CORE_TABLE_BUCKETS; i++) {
        for (const struct core_request *r = core->proposals.table[i]; r != NULL; r = r->next_in_table) {
            CHECK(r->id % CORE_TABLE_BUCKETS == i && (r->state == REQUEST_PROPOSED || r->state == REQUEST_WAITING));
            CHECK((r->state == REQUEST_WAITING) == (r->waiting != NULL));
            count++;
        }
    }
    CHECK(count == core->stats.proposals_pending, "%zu proposals are open, %zu were counted", count,
          (size_t)core->stats.proposals_pending);
    uint64_t before = 0;
    list_each(node, &core->proposals.timeouts)
    {
        uint64_t expires_ms = container_of(node, struct core_request, node)->expires_ms;
        CHECK(before <= expires_ms, "a proposal is queued after one with a later deadline");
        before = expires_ms;
    }
}

void core_check(const struct core *core)
{
    CHECK(core->applied <= core->commit);
    CHECK(kv_applied_index(core->kv) == core->applied, "the store is at %llu, the core at %llu",
          (unsigned long long)kv_applied_index(core->kv), (unsigned long long)core->applied);
    CHECK(core->checkpoints.index <= core->applied);
    CHECK(!core->leading || core->role == RAFT_LEADER);
    CHECK(core->views.client_out <= core->views.out);
    CHECK((core->forwarded.count == 0) == list_empty(&core->forwarded.held) &&
          (core->forwarded.count > 0 || core->forwarded.bytes == 0));

    uint64_t every = core->config.whole_check_turns;
    if (every > 0) { /* check a large state less often, or the test would be too slow */
        every += kv_stats(core->kv).keys / 16;
    }
    bool whole = every > 0 && core->stats.turns_total % every == 0;
    kv_check(core->kv, whole);
    watch_check(core->hub, whole);
    if (whole) {
        check_reads(core);
        check_proposals(core);
    }
}
