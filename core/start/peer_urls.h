/* The peer URLs at which a starting member looks for its cluster. Any of them may be out of date. */
#ifndef CORE_START_PEER_URLS_H
#define CORE_START_PEER_URLS_H

#include "base/text/url.h"
#include "kv/kv.h"
#include "raft/wal/wal.h"

/* Zeroed is empty and valid. */
struct peer_urls {
    const struct url_list *own; /* the member's own URLs, which are not added; NULL = none */
    char **items;               /* without duplicates, in the order in which they were added */
    size_t count;
};

void peer_urls_free(struct peer_urls *urls);

void peer_urls_add(struct peer_urls *urls, const char *url);
void peer_urls_add_members(struct peer_urls *urls, const struct kv_member *members, size_t count);

/* These skip what they cannot read or parse. */
void peer_urls_add_text(struct peer_urls *urls, const char *text); /* the HTTP URLs in a sentence */
void peer_urls_add_entry(struct peer_urls *urls, const struct raft_entry *entry);
void peer_urls_add_v2_json(struct peer_urls *urls, struct bytes json);
void peer_urls_add_snap_files(struct peer_urls *urls, const struct wal_fs *fs, const char *snap_dir);

#endif
