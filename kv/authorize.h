/* Checks the permissions of a whole request (mvcc.md "Auth"): nested txns, branches that will not be taken, and the
 * keys of a lease that a put attaches to or that is revoked. It works in steps, because there may be many keys.
 *
 *     struct authorization *check = authorize_entry(kv, who, request, arena, &error);
 *     while (check != NULL && (progress = authorize_step(check, &budget)) == KV_MORE) … */
#ifndef KV_AUTHORIZE_H
#define KV_AUTHORIZE_H

#include "kv/kv_impl.h"

struct authorization;

/* The user's name and the request must live as long as the arena. Requests that touch no keys always pass. Returns NULL
 * if the check is already complete; *error is then its result. */
struct authorization *authorize_entry(struct kv *kv, struct auth_who who,
                                      const Etcdserverpb__InternalRaftRequest *request, struct arena *arena,
                                      int *error);
struct authorization *authorize_txn(struct kv *kv, struct auth_who who, const Etcdserverpb__TxnRequest *txn,
                                    struct arena *arena);
/* KV_DONE (permitted), KV_MORE or the error. While an entry is checked, no other entry may be applied. */
int authorize_step(struct authorization *check, size_t *budget);

#endif
