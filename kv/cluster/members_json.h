/* The JSON of a member: the record of table members and the context of a conf change, byte for byte as Go's encoder
 * writes it (backend.md "members"). */
#ifndef KV_CLUSTER_MEMBERS_JSON_H
#define KV_CLUSTER_MEMBERS_JSON_H

#include "base/arena.h"
#include "kv/kv.h"

/* A parsed member. All its strings are in the arena. */
struct members_json {
    struct kv_member member;
    bool peer_urls_null; /* peerURLs is null or missing */
    bool is_promote;
    bool has_max_learners; /* etcd and kedge up to 0.2.0 neither write nor read it */
    uint64_t max_learners;
};

/* Parses a JSON object as Go would: names are case-insensitive, unknown fields are skipped, and the last duplicate
 * wins. 0 or ERR_MALFORMED. */
int members_json_read(struct bytes text, struct arena *arena, struct members_json *out);

/* Parses an array of members, as in a peer's response to GET /members. */
int members_json_read_list(struct bytes text, struct arena *arena, struct kv_member **out, size_t *count);

/* Parses the key of a record of the tables members and members_removed. 0 or ERR_CORRUPT_DATA. */
int members_json_read_key(struct bytes key, uint64_t *id);

/* Appends {"id":…,"peerURLs":[…],"isLearner":true,"name":…,"clientURLs":[…]}. False and empty fields are omitted,
 * except for peerURLs, which is null if empty. */
void members_json_write(struct buffer *out, const struct kv_member *member);
/* Appends the context of the conf change that adds a learner: the member, and the proposer's limit as "maxLearners". */
void members_json_add_learner(struct buffer *out, const struct kv_member *member, size_t max_learners);
/* Appends the context of the conf change that promotes a learner. */
void members_json_promote(struct buffer *out, uint64_t id);
/* Appends "[…,…]": the response to GET /members, without its final newline. */
void members_json_list(struct buffer *out, const struct kv_member *members, size_t count);

#endif
