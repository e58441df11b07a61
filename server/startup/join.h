/* The requests that a member without data sends to its peers before it starts (peer.md "Bootstrap with peers"). They
 * block, because nothing is being served yet. */
#ifndef SERVER_STARTUP_JOIN_H
#define SERVER_STARTUP_JOIN_H

#include "kv/kv.h"
#include "server/startup/ask.h"

/* The existing cluster, as its members describe it. */
struct join_cluster {
    uint64_t cluster_id, member_id;  /* member_id: this member's, as the cluster has it */
    const struct kv_member *members; /* all of them, this one too; in the config's arena */
    size_t count;
};

/* Reads the response to GET /members into the arena. Returns NULL, or why it is no member list. */
const char *join_read_cluster(const struct question *question, struct arena *arena, struct join_cluster *out);

/* The member with this ID, or else one that has any of this member's peer URLs; NULL if there is none. */
const struct kv_member *join_find_self(const struct config *c, const struct join_cluster *cluster, uint64_t id);

/* Returns NULL, or why this member's version or --max-learners does not fit the cluster. */
const char *join_check_compatible(struct config *c, const struct join_cluster *cluster);

/* --initial-cluster-state=new: returns NULL, or an error if the peers already know this member. Unreachable peers
 * are ignored. */
const char *join_check_new(struct config *c, uint64_t member_id);

/* --initial-cluster-state=existing: NULL, or why it cannot join (etcd's words, in the config's arena). */
const char *join_existing(struct config *c, struct join_cluster *out);

/* Is a running cluster waiting for this member's first start under a different ID, while it does not know `id`? */
bool join_awaits_other_id(struct config *c, uint64_t id);

#endif
