/* The peer URLs at which a member that repairs itself looks for its cluster. Any of them may be out of date. */
#ifndef SERVER_HEAL_PEER_URLS_H
#define SERVER_HEAL_PEER_URLS_H

#include "kv/kv.h"
#include "raft/types.h"
#include "server/config/config.h"

/* Zeroed is empty and valid. */
struct peer_urls {
    const struct url_list *own; /* these are left out; NULL = none */
    char **items;               /* each once, in the order in which they were added */
    size_t count;
};

void peer_urls_free(struct peer_urls *urls);

void peer_urls_add_members(struct peer_urls *urls, const struct kv_member *members, size_t count);
/* From --initial-cluster. */
void peer_urls_add_flags(struct peer_urls *urls, const struct config *config);
/* From --discovery-srv, if it is set. Blocks. */
void peer_urls_add_dns(struct peer_urls *urls, const struct config *config);

/* These skip what they cannot read or parse. */
void peer_urls_add_entry(struct peer_urls *urls, const struct raft_entry *entry);
void peer_urls_add_v2_json(struct peer_urls *urls, struct bytes json);
void peer_urls_add_files(struct peer_urls *urls, const char *snap_dir, const char *wal_dir);

#endif
