/* The requests that a member without data sends to its peers before it starts (peer.md "Bootstrap with peers"). They
 * block, because nothing is being served yet. */
#ifndef SERVER_STARTUP_JOIN_H
#define SERVER_STARTUP_JOIN_H

#include "kv/kv.h"
#include "server/config/config.h"

/* Who was found, for an existing cluster. */
struct join_cluster {
    uint64_t cluster_id, member_id;  /* member_id: this member's, as the cluster has it */
    const struct kv_member *members; /* all of them, this one too; in the config's arena */
    size_t count;
};

/* --initial-cluster-state=new: NULL, or why this member must not begin as a new one: the others know it already. The
 * ones that cannot be reached say nothing against it. */
const char *join_check_new(struct config *c, uint64_t member_id);

/* --initial-cluster-state=existing: NULL, or why it cannot join (etcd's words, in the config's arena). */
const char *join_existing(struct config *c, struct join_cluster *out);

/* Does a cluster that runs wait for this member's first start, under another id than this one, which it does not know
 * (any more)? */
bool join_awaits_other_id(struct config *c, uint64_t id);

#endif
