/* AppendEntries at a follower (Raft thesis 3.5, figure 3.1 "Receiver implementation"; raft.md "Appending"). */
#include "base/check.h"
#include "raft/raft_impl.h"

/* Figure 3.1, step 2: the log lacks the previous entry. The hint tells the leader where to retry, so that it needs one
 * round trip per term instead of one per entry (3.5). */
static void reject(struct raft *r, const struct raft_message *m)
{
    uint64_t hint = m->index < r->log.last ? m->index : r->log.last;
    hint = raft_log_last_of_term(&r->log, hint, m->log_term);
    struct raft_message *response = raft_message_durable(r, RAFT_MSG_APPEND_RESPONSE, m->from);
    response->reject = true;
    response->index = m->index;
    response->reject_hint = hint;
    response->log_term = raft_log_term(&r->log, hint);
}

/* Figure 3.1, steps 3 and 4. Only a conflict truncates the log: the message may be stale, and the entries that follow
 * it may have been acknowledged since. */
static void append(struct raft *r, const struct raft_message *m)
{
    size_t i = 0;
    while (i < m->entry_count && m->entries[i].index <= r->log.last &&
           raft_log_term(&r->log, m->entries[i].index) == m->entries[i].term) {
        i++;
    }
    if (i < m->entry_count && m->entries[i].index <= r->log.last) {
        CHECK(m->entries[i].index > r->commit, "entry %lu of term %lu contradicts a committed one of term %lu",
              (unsigned long)m->entries[i].index, (unsigned long)m->entries[i].term,
              (unsigned long)raft_log_term(&r->log, m->entries[i].index));
        raft_log_cut(r, m->entries[i].index);
    }
    for (; i < m->entry_count; i++) {
        raft_log_append(&r->log, &m->entries[i]);
    }
}

/* An empty append that advances the commit index needs no response if its position was acknowledged before: the
 * response would only wake the leader. If that acknowledgement was lost, the leader sends another empty append after
 * the next heartbeat, which advances nothing and gets a response. */
static bool only_commits(const struct raft *r, const struct raft_message *m)
{
    return m->entry_count == 0 && m->commit > r->commit && m->index > r->commit && r->ack.to == m->from &&
           m->index <= r->ack.index;
}

void raft_step_append(struct raft *r, const struct raft_message *m)
{
    if (r->installing) {
        return; /* a snapshot is about to replace the log; the leader will retry */
    }
    if (m->index < r->commit) {
        /* Committed entries match the log of every later leader (3.6.3). */
        raft_owe_ack(r, m->from, r->commit);
        return;
    }
    if (m->index > r->log.last || raft_log_term(&r->log, m->index) != m->log_term) {
        reject(r, m);
        return;
    }
    append(r, m);
    /* Figure 3.1, step 5: commit only as far as this message proves that the logs match. */
    uint64_t last = m->index + m->entry_count;
    if (!only_commits(r, m)) {
        raft_owe_ack(r, m->from, last);
    }
    raft_commit_to(r, m->commit < last ? m->commit : last);
}
