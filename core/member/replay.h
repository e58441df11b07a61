/* Applies Raft entries to an offline backend, for point-in-time recovery. It uses the members' apply code (kv/kv.h)
 * without responses and without a clock: a lease expires only where the log revokes it.
 *
 * One thread at a time. Calls block on the backend. */
#ifndef CORE_MEMBER_REPLAY_H
#define CORE_MEMBER_REPLAY_H

#include "kv/backend/backend.h"
#include "raft/types.h"

struct kv;
struct replay;

/* The backend must outlive the replay. Returns 0, or ERR_CORRUPT_DATA or ERR_IO with a heap-allocated *reason. */
int replay_open(struct backend *backend, struct replay **out, char **reason);

/* The next entry. What the store has already is passed over. 0; ERR_ABSENT: entries before it are missing;
 * ERR_MALFORMED: it needs a newer version, and the result must be discarded; ERR_DISK_FULL, ERR_IO. */
int replay_entry(struct replay *r, const struct raft_entry *e);

/* The last applied entry, and the revision after it. */
struct raft_position replay_at(const struct replay *r);
int64_t replay_revision(const struct replay *r);
const struct kv *replay_kv(const struct replay *r); /* valid until replay_free */

/* Commits everything that was applied. Returns 0, ERR_DISK_FULL or ERR_IO. */
int replay_end(struct replay *r);
void replay_free(struct replay *r); /* NULL is allowed */

#endif
