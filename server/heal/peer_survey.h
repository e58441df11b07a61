/* Asks every known peer URL for its member list and its repair status, and combines the answers. Blocks. */
#ifndef SERVER_HEAL_PEER_SURVEY_H
#define SERVER_HEAL_PEER_SURVEY_H

#include "server/heal/peer_client.h"
#include "server/heal/peer_urls.h"

enum peer_kind {
    PEER_KIND_SILENT,   /* did not answer, or refused the request */
    PEER_KIND_FOREIGN,  /* etcd, or a kedge release without repairs */
    PEER_KIND_DECLINES, /* --self-heal=off, or a refusal that only an operator can resolve */
    PEER_KIND_HELPER,
};

struct surveyed_peer {
    const struct kv_member *member;
    enum peer_kind kind;
    const char *url;     /* the one that answered */
    const char *problem; /* NULL for a helper */
    bool leads, heard;   /* heard: from the ID in whose name the survey was made */
    uint64_t applied;
};

struct peer_survey {
    struct peer_cluster cluster;
    struct surveyed_peer *peers; /* the other members */
    size_t peer_count;
    const char *failure; /* NULL, or why no member list was found */
};

/* The result is in the arena. Adds the URLs of the members that it finds to `urls`. */
void peer_survey_run(const struct peer_client_config *config, struct peer_urls *urls, struct arena *arena,
                     struct peer_survey *out);

/* The headers that identify a repair request's cluster, sender and receiver. */
const char *peer_survey_headers(const struct peer_client_config *config, struct arena *arena, uint64_t cluster_id,
                                uint64_t to);
/* The reason of a refusal, or the failure of a request that got no response. */
const char *peer_survey_refusal(const struct question *question, struct arena *arena);

#endif
