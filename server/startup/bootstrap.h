/* Bootstraps a member that has no data, either as part of a new cluster or by joining a running one (peer.md
 * "Bootstrap with peers", wal.md "Start-up order"). */
#ifndef SERVER_STARTUP_BOOTSTRAP_H
#define SERVER_STARTUP_BOOTSTRAP_H

#include "raft/types.h"
#include "server/startup/join.h"

struct bootstrap {
    uint64_t member_id, cluster_id;
    /* The first log entries: the committed membership of a new cluster, or none when joining. */
    struct raft_entry *entries;
    size_t entry_count;
    struct raft_hard_state state;
    /* When joining: the existing members, used until the leader's log or snapshot arrives. */
    const struct kv_member *remotes;
    size_t remote_count;
};

/* The part of bootstrap_begin that contacts no member and no discovery service. It may query DNS. */
const char *bootstrap_check(struct config *c);
/* Returns NULL or the error. May block on requests to peers. Everything is in the config's arena except the entries'
 * data, which bootstrap_free releases. */
const char *bootstrap_begin(struct config *c, struct bootstrap *out);
/* Instead of bootstrap_begin, for a replacement: joins as cluster->member_id with the membership that the cluster reports,
 * whatever --initial-cluster and --initial-cluster-state say. Copies the members. */
const char *bootstrap_join(struct config *c, const struct join_cluster *cluster, struct bootstrap *out);
void bootstrap_free(struct bootstrap *b);

/* Whether the configuration asks for a new cluster with a token other than the one that the running cluster was
 * bootstrapped with. The default token never does, and neither does --self-heal=replace, which asks to rejoin. */
bool bootstrap_supersedes(struct config *c, const struct join_cluster *cluster);

/* The texts of URLs, as an array that ends with NULL. */
const char **bootstrap_url_texts(struct arena *arena, const struct url_list *urls);

#endif
