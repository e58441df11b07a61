/* Raft's value types: entries, hard state, configurations and messages. raft/codec.h encodes them. Field names and
 * meanings are those of raftpb (raft.md; samples/wire-fields.tsv). */
#ifndef RAFT_TYPES_H
#define RAFT_TYPES_H

#include "base/bytes.h"

#define RAFT_NONE UINT64_C(0) /* no member; no vote */

/* raftpb.EntryType. The etcd server uses only the first two; only its Raft library supports V2 (raft.md). */
enum raft_entry_type {
    RAFT_ENTRY_NORMAL = 0,
    RAFT_ENTRY_CONF_CHANGE = 1,
    RAFT_ENTRY_CONF_CHANGE_V2 = 2,
};

/* A log entry. `data` is immutable, and shared by the proposal, the WAL and apply; NULL = none, as in a new leader's
 * empty entry. Copying the struct takes no reference, so call shared_ref to keep a copy. */
struct raft_entry {
    uint64_t index, term;
    enum raft_entry_type type;
    struct shared *data;
};

static inline size_t raft_entry_bytes(const struct raft_entry *e)
{
    return e->data == NULL ? 0 : e->data->len;
}

struct raft_hard_state {
    uint64_t term, vote, commit;
};

static inline bool raft_hard_state_equal(struct raft_hard_state a, struct raft_hard_state b)
{
    return a.term == b.term && a.vote == b.vote && a.commit == b.commit;
}

/* A sorted set of member IDs, in a heap array. A zeroed struct is empty and valid. */
struct raft_ids {
    uint64_t *ids;
    size_t count;
};

bool raft_ids_has(const struct raft_ids *set, uint64_t id);
void raft_ids_add(struct raft_ids *set, uint64_t id);
void raft_ids_remove(struct raft_ids *set, uint64_t id);
bool raft_ids_equal(const struct raft_ids *a, const struct raft_ids *b);

/* The voters and learners (raftpb.ConfState). voters_outgoing is empty except in joint consensus. */
struct raft_conf_state {
    struct raft_ids voters, learners, voters_outgoing, learners_next;
    bool auto_leave;
};

void raft_conf_state_copy(struct raft_conf_state *to, const struct raft_conf_state *from); /* `to` is overwritten */
void raft_conf_state_free(struct raft_conf_state *c);                                      /* leaves it empty */
bool raft_conf_state_equal(const struct raft_conf_state *a, const struct raft_conf_state *b);

/* raftpb.ConfChangeType */
enum raft_conf_change_type {
    RAFT_ADD_NODE = 0,
    RAFT_REMOVE_NODE = 1,
    RAFT_UPDATE_NODE = 2,
    RAFT_ADD_LEARNER = 3,
};

/* The data of a RAFT_ENTRY_CONF_CHANGE. `id` identifies the waiting request; it is 0 (absent on the wire) in bootstrap
 * entries. A change with node_id 0 was voided and does nothing. `context` is a view of the member's JSON. */
struct raft_conf_change {
    uint64_t id;
    enum raft_conf_change_type type;
    uint64_t node_id;
    struct bytes context;
};

/* raftpb.ConfChangeTransition: how a change of several members is carried out (Raft thesis 4.3). */
enum raft_transition {
    RAFT_TRANSITION_AUTO = 0,     /* joint, and left automatically, only if there are several changes */
    RAFT_TRANSITION_IMPLICIT = 1, /* always joint; left automatically */
    RAFT_TRANSITION_EXPLICIT = 2, /* always joint; left when the application proposes an empty change */
};

#define RAFT_CHANGES_MAX 64 /* per entry; the decoder refuses more */

/* The data of a RAFT_ENTRY_CONF_CHANGE_V2. No changes and RAFT_TRANSITION_AUTO: leaves a joint configuration. */
struct raft_conf_change_v2 {
    enum raft_transition transition;
    size_t change_count;
    struct raft_conf_change_single {
        enum raft_conf_change_type type;
        uint64_t node_id;
    } changes[RAFT_CHANGES_MAX];
    struct bytes context;
};

/* A position in the log, such as that of a snapshot. */
struct raft_position {
    uint64_t index, term;
};

/* The values of raftpb.MessageType that are sent between members. The decoder refuses all others. */
enum raft_message_type {
    RAFT_MSG_PROPOSE = 2,
    RAFT_MSG_APPEND = 3,
    RAFT_MSG_APPEND_RESPONSE = 4,
    RAFT_MSG_VOTE = 5,
    RAFT_MSG_VOTE_RESPONSE = 6,
    RAFT_MSG_SNAPSHOT = 7,
    RAFT_MSG_HEARTBEAT = 8,
    RAFT_MSG_HEARTBEAT_RESPONSE = 9,
    RAFT_MSG_TRANSFER_LEADER = 13,
    RAFT_MSG_TIMEOUT_NOW = 14,
    RAFT_MSG_READ_INDEX = 15,
    RAFT_MSG_READ_INDEX_RESPONSE = 16,
    RAFT_MSG_PRE_VOTE = 17,
    RAFT_MSG_PRE_VOTE_RESPONSE = 18,
};

#define RAFT_CONTEXT_MAX 32 /* bytes; etcd uses 8 (heartbeat, read) and 16 ("CampaignTransfer") */

/* A message between members. It owns nothing: its pointers are views, which in an update are valid until
 * raft_update_done. Use raft_message_copy to keep a message longer. */
struct raft_message {
    enum raft_message_type type;
    uint64_t to, from, term;
    uint64_t log_term, index; /* MsgApp: previous entry; MsgAppResp: matched or rejected entry; MsgVote: last entry */
    uint64_t commit;
    uint64_t reject_hint;
    bool reject;
    uint8_t context_len;
    uint8_t context[RAFT_CONTEXT_MAX];
    const struct raft_entry *entries;
    size_t entry_count;
    struct raft_position snapshot; /* this field and the next two: RAFT_MSG_SNAPSHOT only */
    const struct raft_conf_state *snapshot_conf;
    struct bytes snapshot_data; /* the v2 store's JSON; the database is transferred separately */
};

#endif
