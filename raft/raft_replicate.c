/* Builds the leader's messages when an update is taken: heartbeats, appends with the entries that each follower
 * lacks, or a request to send a snapshot (Raft thesis 3.5; raft.md "Appending"). Entries are batched into as few
 * messages as possible. */
#include "base/check.h"
#include "raft/raft_impl.h"

static void send_heartbeat(struct raft *r, struct member *m)
{
    struct raft_message *out = raft_message_now(r, RAFT_MSG_HEARTBEAT, m->progress.id);
    /* A follower may commit only as far as its log is known to match. */
    out->commit = m->progress.match < r->commit ? m->progress.match : r->commit;
    if (m->sent_commit < out->commit) {
        m->sent_commit = out->commit;
    }
    out->reject = raft_quorum_full(r);
    if (r->confirming.count == 0 && r->read_hint == 0) {
        return;
    }
    /* Raft thesis 6.4: a response with this context confirms all waiting reads. kedge 0.3.0 also needs a context to
     * notice a read. */
    out->context_len = 8;
    put_le64(out->context, raft_reads_position(r));
    out->reject_hint = r->read_hint;
    out->index = r->log.last;
    if (!r->heartbeat_wanted) {
        out->log_term = RAFT_HINT_ONLY;
    }
}

/* Returns the entries from the follower's next index on, from memory or from a WAL read. NULL if they must be read
 * first, or if none may be sent now. A repeated probe has none: each heartbeat response repeats it, and so each
 * linearizable read would send a follower with a hung disk the same megabyte again. */
static const struct raft_entry *next_entries(struct raft *r, struct member *m, size_t *count)
{
    uint64_t next = m->progress.next;
    *count = 0;
    if (next > r->log.last || m->probed || (m->progress.state == RAFT_REPLICATE && inflight_full(&m->inflight))) {
        return NULL;
    }
    const struct raft_entry *entries = raft_log_view(&r->log, next, count);
    return entries != NULL ? entries : raft_fetched(r, m, count);
}

/* Returns how many entries fit into one message: at least one, if there are any. */
static size_t fit(const struct raft *r, const struct raft_entry *entries, size_t count, size_t *bytes)
{
    enum { FRAME = 16 }; /* approximate encoding overhead per entry */
    size_t n = 0;
    *bytes = 0;
    while (n < count) {
        size_t size = raft_entry_bytes(&entries[n]) + FRAME;
        if (n > 0 && *bytes + size > r->message_bytes) {
            break;
        }
        *bytes += size;
        n++;
    }
    return n;
}

static void send_append(struct raft *r, struct member *m, const struct raft_entry *entries, size_t count)
{
    size_t bytes;
    struct raft_message *out = raft_message_now(r, RAFT_MSG_APPEND, m->progress.id);
    out->index = m->progress.next - 1;
    out->log_term = raft_log_term(&r->log, out->index);
    out->entry_count = fit(r, entries, count, &bytes);
    out->entries = out->entry_count == 0 ? NULL : entries;
    out->commit = r->commit;
    progress_sent(m, out->entry_count, bytes);
    m->sent_commit = r->commit;
    m->append_wanted = false;
}

/* True if the follower has been sent entries that it does not know to be committed. */
static bool lacks_commit(const struct raft *r, const struct member *m)
{
    return m->sent_commit < r->commit && m->sent_commit + 1 < m->progress.next;
}

/* Whether to send a MsgApp only for the commit index. That would wake the follower, and its response the leader, so it
 * waits briefly for the next entries. It does not wait if a client of that follower needs the commit, or for a
 * configuration change: once the leader has applied a removal, it sends that member nothing more. */
static bool should_send_commit(struct raft *r, const struct member *m)
{
    if (!lacks_commit(r, m)) {
        return false;
    }
    bool awaited = m->commit_awaited > m->sent_commit || r->pending_conf_index > m->sent_commit;
    if (awaited || r->now_ms >= r->notice_due_ms || r->notice_ms == 0) {
        return true;
    }
    r->notice_held = true;
    return false;
}

static void send_appends(struct raft *r, struct member *m)
{
    if (m->progress.full && !raft_quorum_full(r) && r->checks_without_space == 0) {
        return; /* its disk is full, and the quorum does not need it */
    }
    while (!m->paused && m->progress.state != RAFT_SNAPSHOT) {
        if (m->progress.next <= r->log.start.index) {
            raft_want_snapshot(r, m);
            return;
        }
        size_t count;
        const struct raft_entry *entries = next_entries(r, m, &count);
        if (count == 0 && !m->append_wanted && !should_send_commit(r, m)) {
            return;
        }
        send_append(r, m, entries, count);
        if (count == 0) {
            return;
        }
    }
}

void raft_commit_awaited(struct raft *r, uint64_t member, uint64_t index)
{
    struct member *m = raft_member(r, member);
    if (m != NULL && m->commit_awaited < index) {
        m->commit_awaited = index;
    }
}

void raft_replicate(struct raft *r)
{
    if (r->role != RAFT_LEADER) {
        return;
    }
    bool sends_heartbeats = r->heartbeat_wanted || (r->hint_wanted && r->read_hint != 0);
    r->hint_wanted = r->notice_held = false;
    for (size_t i = 0; i < r->member_count; i++) {
        struct member *m = &r->members[i];
        if (m->progress.id == r->id) {
            continue;
        }
        progress_time(r, m);
        if (sends_heartbeats) {
            send_heartbeat(r, m);
        }
        send_appends(r, m);
    }
    if (!r->notice_held) {
        r->notice_due_ms = RAFT_NEVER;
    } else if (r->notice_due_ms == RAFT_NEVER) {
        r->notice_due_ms = r->now_ms + r->notice_ms;
    }
    if (sends_heartbeats && r->held_reads.count == 0) {
        r->read_hint = 0;
    }
    if (r->heartbeat_wanted) {
        r->heartbeat_wanted = false;
        r->heartbeat_due_ms = r->heartbeat_due_ms == RAFT_NEVER ? RAFT_NEVER : r->now_ms + r->heartbeat_ms;
    }
}
