/* The leader's progress tracking for each follower (raft.md "Leader per-peer progress"). It has etcd's three states:
 * probe (one message at a time, to find where the logs diverge), replicate (pipelined) and snapshot. */
#include "base/check.h"
#include "raft/raft_impl.h"

static void enter(struct member *m, enum raft_progress_state state)
{
    m->progress.state = state;
    m->paused = m->probed = false;
    m->pending_snapshot = 0;
    inflight_clear(&m->inflight);
}

void progress_reset(struct raft *r, struct member *m)
{
    enter(m, RAFT_PROBE);
    m->progress.match = 0;
    m->progress.next = r->log.last + 1;
    m->sent_commit = m->commit_awaited = 0;
    m->read_ack = m->timed_index = m->ack_ms = 0;
    m->append_wanted = false;
    m->heard = m->progress.full = m->has_fitness = false;
    fetched_clear(&m->fetched);
}

static void forget_sent_commit(struct member *m)
{
    uint64_t sent = m->progress.next - 1;
    m->sent_commit = m->sent_commit < sent ? m->sent_commit : sent;
}

void progress_probe(struct member *m)
{
    /* After a snapshot was sent successfully, probing starts at its index. */
    uint64_t from = m->progress.match;
    if (m->progress.state == RAFT_SNAPSHOT && m->pending_snapshot > from) {
        from = m->pending_snapshot;
    }
    enter(m, RAFT_PROBE);
    m->progress.next = from + 1;
    forget_sent_commit(m);
}

void progress_replicate(struct member *m)
{
    enter(m, RAFT_REPLICATE);
    m->progress.next = m->progress.match + 1;
}

void progress_snapshot(struct member *m, uint64_t index)
{
    enter(m, RAFT_SNAPSHOT);
    m->pending_snapshot = index;
    m->progress.next = index + 1;
    m->sent_commit = index;
}

bool progress_acknowledged(struct member *m, uint64_t index)
{
    struct raft_progress *p = &m->progress;
    if (index <= p->match) {
        return false;
    }
    p->match = index;
    if (p->next <= index) {
        p->next = index + 1;
    }
    m->paused = false;
    return true;
}

/* Returns false if the rejection is stale. */
bool progress_rejected(struct member *m, uint64_t rejected, uint64_t hint)
{
    struct raft_progress *p = &m->progress;
    switch (p->state) {
    case RAFT_REPLICATE:
        if (rejected <= p->match) {
            return false;
        }
        p->next = p->match + 1;
        break;
    case RAFT_PROBE:
        if (rejected + 1 != p->next) {
            return false;
        }
        p->next = rejected < hint + 1 ? rejected : hint + 1;
        if (p->next <= p->match) {
            p->next = p->match + 1;
        }
        m->paused = m->probed = false;
        break;
    case RAFT_SNAPSHOT:
        return false;
    }
    forget_sent_commit(m);
    return true;
}

/* In the replicate state, the leader assumes that sent entries arrive. When the inflight window is full, it pauses and
 * sends only an empty MsgApp after each heartbeat response, in case the whole window was lost. */
void progress_sent(struct member *m, size_t entries, size_t bytes)
{
    if (m->progress.state == RAFT_PROBE) {
        m->paused = true;
        m->probed = m->probed || entries > 0;
        return;
    }
    CHECK(m->progress.state == RAFT_REPLICATE);
    if (entries > 0) {
        m->progress.next += entries;
        inflight_add(&m->inflight, m->progress.next - 1, bytes);
    }
    m->paused = inflight_full(&m->inflight);
}

/* The leader times the acknowledgements itself, one entry at a time, so this also works for etcd followers. */
void progress_time(const struct raft *r, struct member *m)
{
    if (m->timed_index != 0 && m->progress.match >= m->timed_index) {
        uint64_t took_ms = r->now_ms - m->timed_ms;
        m->ack_ms = took_ms > m->ack_ms / 2 ? took_ms : m->ack_ms / 2; /* one quick sync does not make a disk fast */
        m->timed_index = 0;
    }
    if (m->timed_index == 0 && m->progress.match < r->log.last) {
        m->timed_index = r->log.last;
        m->timed_ms = r->now_ms;
    }
}

uint64_t progress_ack_ms(const struct raft *r, const struct member *m)
{
    uint64_t waits_ms = m->timed_index == 0 ? 0 : r->now_ms - m->timed_ms;
    return waits_ms > m->ack_ms ? waits_ms : m->ack_ms;
}
