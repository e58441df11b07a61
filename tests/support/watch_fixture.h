/* A dumb store under a watch hub, for tests: all changes that ever were, in an array; and the hub's messages decoded
 * again. Keys and values are short texts. */
#ifndef TESTS_SUPPORT_WATCH_FIXTURE_H
#define TESTS_SUPPORT_WATCH_FIXTURE_H

#include "base/arena.h"
#include "base/random.h"
#include "kv/rpc.pb-c.h"
#include "kv/watch/watch.h"

struct watch_change {
    int64_t rev, sub;
    bool tombstone, created;
    struct bytes key, row; /* heap */
};

struct watch_fixture {
    struct watch_change *changes;
    size_t count, capacity;
    int64_t current, compacted;
    size_t records_read; /* by the hub, from history */
    struct random random;
    bool moody; /* rows may wait and stop early */
    struct watch_hub *hub;
    struct bytes none;
};

/* A hub over this store, cluster 7, member 9, term 3. Streams' arguments are `int *`, counted up by each ready. */
struct watch_hub *watch_fixture_hub(struct watch_fixture *s, struct watch_config config);
void watch_fixture_free(struct watch_fixture *s);

/* What the key was as of a revision; NULL = not there. */
const struct watch_change *watch_fixture_newest(const struct watch_fixture *s, struct bytes key, int64_t rev);
/* One change of the transaction under way (revision current + 1), published if there is a hub. */
void watch_fixture_change(struct watch_fixture *s, int64_t sub, struct bytes key, bool tombstone, struct bytes value);
/* Whole transactions. */
void watch_fixture_put(struct watch_fixture *s, const char *key, const char *value);
void watch_fixture_delete(struct watch_fixture *s, const char *key);

/* The output as one run of bytes, appended to `all`. */
void watch_fixture_flatten(const struct watch_out *out, struct buffer *all);
/* Takes the first message off; NULL = none. */
Etcdserverpb__WatchResponse *watch_fixture_message(struct buffer *all, struct arena *arena);
/* Runs the hub dry and pulls everything of the stream into `all`. */
void watch_fixture_pull(struct watch_hub *h, struct watch_stream *s, struct buffer *all);

#endif
