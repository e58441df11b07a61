/* make-mirror's parts: the keys as they are (mirror_copy.c), the changes (mirror.c), and how the two sides are asked
 * (mirror_request.c). */
#ifndef CMD_KEDGECTL_MIRROR_MIRROR_H
#define CMD_KEDGECTL_MIRROR_MIRROR_H

#include "cmd/common/session.h"

struct mirror {
    struct session *session;
    struct client *destination;
    const char *prefix, *other_prefix; /* of the source's keys; what stands there in the destination instead */
    size_t max_ops;                    /* a transaction; 0 = no limit */
    bool deletes;                      /* --delete */
    int64_t next_revision;             /* the first that is not copied yet */
    int64_t copied;
    struct loop_timer tell;
    const struct client *away; /* the side of which this was told; NULL = none */
};

/* --- asking ------------------------------------------------------------------------------------------------------- */

/* One request to one of the two clients, again and again while nobody there can answer it: a side that is away comes
 * back, and what is sent twice does no harm. Says so on standard error. NULL, or what is wrong for good, in the
 * arena. */
const char *mirror_ask(struct mirror *m, struct client *client, struct arena *arena, const char *path,
                       const ProtobufCMessage *request, const ProtobufCMessageDescriptor *type,
                       ProtobufCMessage **response);
/* A client for one of the sides, which says so too when it can't connect. */
struct client *mirror_client(struct mirror *m, struct loop *loop, const char *const *endpoints,
                             const struct session_tls *tls, const struct login *login);
/* Something has come from this side. */
void mirror_answered(struct mirror *m, const struct client *client);

/* Changes that go to the destination as one transaction. */
struct mirror_txn {
    struct mirror *mirror;
    struct arena *arena;
    Etcdserverpb__RequestOp **ops; /* room for all that will be added */
    size_t count;
};
/* Keys are the destination's; texts live until the commit. Sends what is there first if it is --max-txn-ops. */
const char *mirror_txn_put(struct mirror_txn *txn, ProtobufCBinaryData key, ProtobufCBinaryData value);
const char *mirror_txn_delete(struct mirror_txn *txn, ProtobufCBinaryData key);
const char *mirror_txn_commit(struct mirror_txn *txn);

/* --- keys --------------------------------------------------------------------------------------------------------- */

/* What a key of the source is called in the destination. */
ProtobufCBinaryData mirror_renamed(const struct mirror *m, struct arena *arena, ProtobufCBinaryData key);
/* All keys with the prefix. */
void mirror_range(struct arena *arena, const char *prefix, ProtobufCBinaryData *key, ProtobufCBinaryData *end);
/* An error's text, where it outlives the arena that it was made in. */
const char *mirror_kept(const struct mirror *m, const char *error);

/* Copies all keys as they are at one revision, and sets next_revision. With --delete the destination has no others
 * then; else it is told how many it has. */
const char *mirror_copy(struct mirror *m);

#endif
