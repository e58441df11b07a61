/* The parts of make-mirror: the initial copy (mirror_copy.c), the replication of changes (mirror.c), and requests to
 * the two clusters (mirror_request.c). */
#ifndef CMD_KEDGECTL_MIRROR_MIRROR_H
#define CMD_KEDGECTL_MIRROR_MIRROR_H

#include "cmd/common/session.h"

struct mirror {
    struct session *session;
    struct client *destination;
    const char *prefix, *other_prefix; /* the source prefix, and its replacement in the destination */
    size_t max_ops;                    /* per transaction; 0 = no limit */
    bool deletes;                      /* --delete */
    int64_t next_revision;             /* the first revision that is not copied yet */
    int64_t copied;
    struct loop_timer progress_timer;
    const struct client *away; /* the cluster last reported as unavailable; NULL = none */
};

/* --- requests ----------------------------------------------------------------------------------------------------- */

/* Sends one request to the source or the destination. While that cluster is unavailable, it reports this on standard
 * error and retries; duplicates are harmless. Returns NULL, or a permanent error in the arena. */
const char *mirror_ask(struct mirror *m, struct client *client, struct arena *arena, const char *path,
                       const ProtobufCMessage *request, const ProtobufCMessageDescriptor *type,
                       ProtobufCMessage **response);
/* Creates a client for either cluster. The client also reports when it cannot connect. */
struct client *mirror_client(struct mirror *m, struct loop *loop, const char *const *endpoints,
                             const struct session_tls *tls, const struct login *login);
/* Records that this cluster has responded. */
void mirror_answered(struct mirror *m, const struct client *client);

/* Changes that go to the destination as one transaction. */
struct mirror_txn {
    struct mirror *mirror;
    struct arena *arena;
    Etcdserverpb__RequestOp **ops; /* has capacity for all operations that will be added */
    size_t count;
};
/* Keys are destination keys. Keys and values must stay valid until the commit. A transaction that has reached
 * --max-txn-ops is sent first. */
const char *mirror_txn_put(struct mirror_txn *txn, ProtobufCBinaryData key, ProtobufCBinaryData value);
const char *mirror_txn_delete(struct mirror_txn *txn, ProtobufCBinaryData key);
const char *mirror_txn_commit(struct mirror_txn *txn);

/* --- keys --------------------------------------------------------------------------------------------------------- */

/* Maps a source key to its destination key. */
ProtobufCBinaryData mirror_dest_key(const struct mirror *m, struct arena *arena, ProtobufCBinaryData key);
/* Sets key and end to the range of all keys with the prefix. */
void mirror_range(struct arena *arena, const char *prefix, ProtobufCBinaryData *key, ProtobufCBinaryData *end);
/* Copies an error message so that it outlives its arena. */
const char *mirror_copy_error(const struct mirror *m, const char *error);

/* Copies all keys as of one revision, and sets next_revision. Destination keys that the source does not have are
 * deleted with --delete, and otherwise counted and reported. */
const char *mirror_copy(struct mirror *m);

#endif
