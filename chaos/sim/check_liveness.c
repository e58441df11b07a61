/* A majority that is well commits something soon: a few election timeouts after the network is mended and all members
 * are back, somebody must have applied an entry that is newer. How long it took is counted for the figures. Where a few
 * disks have stayed full it must also have stored something for a client: the others are a quorum. */
#include "chaos/sim/sim_impl.h"

void sim_check_liveness_expect(struct sim *s, uint64_t within_ms, uint64_t space_ms)
{
    struct sim_check *c = &s->check;
    c->heal_from_ms = s->now_ms;
    c->heal_until_ms = s->now_ms + within_ms;
    c->repair_lost_log_count = c->log_count;
    c->space_until_ms = space_ms == 0 ? 0 : s->now_ms + space_ms;
    c->space_stored = c->model.stored;
}

void sim_check_liveness_cancel(struct sim *s)
{
    s->check.heal_until_ms = s->check.space_until_ms = 0;
}

/* Members may have been added or removed since. Without a leader, the most advanced member knows the voters. */
static bool majority_has_space(struct sim *s)
{
    const struct sim_member *informed = sim_leader(s);
    informed = informed != NULL ? informed : sim_best_informed(s);
    if (informed == NULL) {
        return true;
    }
    const struct raft_ids *voters = &raft_conf(informed->raft)->voters;
    size_t with_space = 0;
    for (size_t i = 0; i < voters->count; i++) {
        const struct sim_member *m = sim_member_of(s, voters->ids[i]);
        with_space += m != NULL && m->state == SIM_UP && !m->full;
    }
    return with_space > voters->count / 2;
}

static bool committed(struct sim *s)
{
    struct sim_check *c = &s->check;
    if (c->heal_until_ms == 0) {
        return true;
    }
    if (c->log_count > c->repair_lost_log_count) {
        uint64_t bucket = (s->now_ms - c->heal_from_ms) / SIM_HEAL_BUCKET_MS;
        s->result->heals[bucket < SIM_HEAL_BUCKETS ? bucket : SIM_HEAL_BUCKETS - 1]++;
        sim_trace(s, "healed", s->now_ms - c->heal_from_ms, c->log_count);
        c->heal_until_ms = 0;
        return true;
    }
    if (s->now_ms > c->heal_until_ms && !s->quiet) {
        sim_print_state(s);
        sim_fail(s, "nothing was committed for %llu ms after all was mended",
                 (unsigned long long)(s->now_ms - c->heal_from_ms));
    }
    return false;
}

static bool stored(struct sim *s)
{
    struct sim_check *c = &s->check;
    if (c->space_until_ms == 0 || c->model.stored > c->space_stored) {
        c->space_until_ms = 0;
        return true;
    }
    if (s->now_ms <= c->space_until_ms) {
        return false;
    }
    if (majority_has_space(s)) {
        sim_print_state(s);
        sim_fail(s, "nothing was stored for %llu ms, though a majority has room",
                 (unsigned long long)(s->now_ms - c->heal_from_ms));
    }
    c->space_until_ms = 0;
    return true;
}

void sim_check_liveness(struct sim *s)
{
    if (s->episodes.quorum_at_risk) {
        sim_check_liveness_cancel(s);
    }
    if ((s->check.heal_until_ms != 0 || s->check.space_until_ms != 0) && committed(s) && stored(s)) {
        sim_nemesis_healed(s);
    }
}
