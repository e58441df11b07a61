/* Leases never end sooner than their holders were told, over crashes, changes of leader, pauses and clocks that differ
 * in speed. A holder counts from the moment at which it asked; the slowest that its time may run, as the simulator's
 * clocks go, is what it may rely on. */
#include "base/bytes.h"
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include <inttypes.h>
#include <stdlib.h>

void sim_check_lease_promised(struct sim *s, int64_t id, uint64_t until_ms)
{
    struct sim_check *c = &s->check;
    while (c->promised_count < (size_t)id) {
        if ((c->promised_count & (c->promised_count + 1)) == 0) {
            c->promised = mem_realloc(c->promised, (c->promised_count * 2 + 1) * sizeof *c->promised);
        }
        c->promised[c->promised_count++] = 0;
    }
    uint64_t *promised = &c->promised[id - 1];
    *promised = until_ms > *promised ? until_ms : *promised;
}

void sim_check_lease_revoked(struct sim *s, int64_t id)
{
    const struct sim_check *c = &s->check;
    s->result->expired++;
    uint64_t promised = id > 0 && (size_t)id <= c->promised_count ? c->promised[id - 1] : 0;
    if (s->now_ms < promised) {
        sim_fail(s, "lease %" PRId64 " has expired, its holder was told that it lasts until %" PRIu64 " ms", id,
                 promised);
    }
}

enum sim_lease_state sim_lease_state(const struct sim *s, int64_t id)
{
    const struct model_lease *lease = model_lease(&s->check.model, id);
    return lease == NULL ? SIM_LEASE_UNKNOWN : lease->there ? SIM_LEASE_LIVE : SIM_LEASE_GONE;
}

void sim_check_renewal(struct sim_member *m, int64_t id, enum sim_lease_state before, int error)
{
    struct sim *s = m->sim;
    /* The model learns only after this turn what the member has applied in it. */
    bool current = core_raft_status(m->core).commit <= s->check.log_count;
    enum sim_lease_state now = sim_lease_state(s, id);
    if (error == 0 && before == SIM_LEASE_GONE && now == SIM_LEASE_GONE) {
        sim_fail(s, "lease %" PRId64 " was renewed after its revocation", id);
    } else if (error == ERR_LEASE_NOT_FOUND && before == SIM_LEASE_LIVE && now == SIM_LEASE_LIVE && current) {
        sim_fail(s, "a renewal did not find lease %" PRId64 ", which exists", id);
    }
}
