/* The session that lock and elect share: a lease that is kept alive while the command runs, and a key attached to
 * it. The key holds the lock once no older key with the same prefix remains. etcd's concurrency package and the
 * server's lock service (grpc/service/lock_queue.h) use the same algorithm.
 *
 * SIGINT and SIGTERM cancel every wait. The cleanup requests that follow have a timeout. */
#ifndef CMD_KEDGECTL_COMMANDS_LOCK_SESSION_H
#define CMD_KEDGECTL_COMMANDS_LOCK_SESSION_H

#include "cmd/common/session.h"

#define LOCK_SESSION_INTERRUPTED "context canceled"

struct hold {
    struct session *session;
    int64_t lease, ttl_s;
    const char *prefix, *key; /* "NAME/" and "NAME/LEASE" */
    int64_t revision;         /* the key's create revision */
    bool expired;             /* the lease is gone, or no keep-alive response came within its TTL */
    bool changed;             /* the watch of lock_session_watch has fired */

    /* private */
    struct loop *loop;
    struct client_call *keepalive, *watch;
    struct loop_timer renew, over;
    void (*on_watch)(struct hold *hold, const Etcdserverpb__WatchResponse *response);
};

/* Functions that return a string return NULL on success and an error message otherwise. */

/* Installs handlers for SIGINT and SIGTERM, and grants the lease. */
const char *lock_session_open(struct hold *hold, struct session *session, const char *name, int64_t ttl_s);
void lock_session_close(struct hold *hold);
bool lock_session_interrupted(void);

/* Each sends one request; the response is in the call's arena. With `undo`, signals do not cancel the request, and
 * --command-timeout applies. */
const char *lock_session_txn(struct hold *hold, const Etcdserverpb__TxnRequest *request, bool undo,
                             Etcdserverpb__TxnResponse **response);
const char *lock_session_get(struct hold *hold, const Etcdserverpb__RangeRequest *request,
                             Etcdserverpb__RangeResponse **response);
const char *lock_session_get_own(struct hold *hold, Etcdserverpb__RangeResponse **response);
const char *lock_session_delete_key(struct hold *hold);

/* Waits until the session's key is the oldest with the prefix. */
const char *lock_session_wait_turn(struct hold *hold);
/* Prints the session's key, holds it until a signal arrives, and then releases it. `expired` is the error to report
 * if the lease is lost first. Returns the exit status. */
int lock_session_keep(struct hold *hold, const Etcdserverpb__RangeResponse *own, const char *expired,
                      const char *(*give_back)(struct hold *hold));
/* Releases the key. Returns `status`, or the exit status of a failed release. */
int lock_session_release(struct hold *hold, int status, const char *(*give_back)(struct hold *hold));

/* These build a Range request for the oldest key with the prefix, and for the session's own key. */
void lock_session_oldest(struct hold *hold, Etcdserverpb__RangeRequest *request);
void lock_session_own(struct hold *hold, Etcdserverpb__RangeRequest *request);
/* Builds a comparison on the create revision of the session's key, which is 0 if the key does not exist. */
void lock_session_compare(const struct hold *hold, Etcdserverpb__Compare *compare, int64_t revision);

/* Watches a key (range_end NULL) or a range until lock_session_unwatch. The end of the stream also sets `changed`. */
void lock_session_watch(struct hold *hold, ProtobufCBinaryData key, const ProtobufCBinaryData *range_end, int64_t from,
                        void (*on_watch)(struct hold *hold, const Etcdserverpb__WatchResponse *response));
void lock_session_unwatch(struct hold *hold);
/* Runs the event loop until a response or a signal arrives, or a child exits. */
void lock_session_step(struct hold *hold);

#endif
