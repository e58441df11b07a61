/* Authorizes a whole request (mvcc.md "Auth"): nested txns, branches that will not be taken, and the keys of a lease
 * that a put attaches to or that is revoked. It works in steps, because there may be many keys.
 *
 *     struct authorization *judge = authorize_entry(kv, who, request, arena, &error);
 *     while (judge != NULL && (progress = authorize_step(judge, &budget)) == KV_MORE) …
 */
#ifndef KV_AUTHORIZE_H
#define KV_AUTHORIZE_H

#include "kv/kv_impl.h"

struct authorization;

/* The user's name and what is judged live as long as the arena. Entries of other kinds ask for no permission on keys.
 * NULL: there is no more to it than one permission, and *error is the verdict. */
struct authorization *authorize_entry(struct kv *kv, struct auth_who who,
                                      const Etcdserverpb__InternalRaftRequest *request, struct arena *arena,
                                      int *error);
struct authorization *authorize_txn(struct kv *kv, struct auth_who who, const Etcdserverpb__TxnRequest *txn,
                                    struct arena *arena);
/* KV_DONE: it may; KV_MORE; or the error. Nothing else is applied between two steps of an entry's judgement. */
int authorize_step(struct authorization *check, size_t *budget);

#endif
