/* Audit records as JSON lines: which client accessed which keys, and with what result. They never contain a value, a
 * password or a token. This module only formats them; the thread in server/audit/audit_log.h writes them.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_OBSERVE_AUDIT_H
#define GRPC_SERVICE_OBSERVE_AUDIT_H

#include "base/containers/list.h"
#include "grpc/call.h"
#include "kv/raft_internal.pb-c.h"

enum audit_level {
    AUDIT_NONE,
    AUDIT_DELETES, /* deletions, removals and revocations */
    AUDIT_WRITES,  /* all changes, except those under AUDIT_QUIET, which nodes renew constantly */
    AUDIT_ALL,
};
#define AUDIT_QUIET "/registry/leases/"

struct audit_client;
struct author;
struct kv;

enum {
    AUDIT_CLIENTS = 2048,
    AUDIT_LINE_BYTES = 4096,      /* maximum line length, so that a line fits in one atomic pipe write or one page */
    AUDIT_MANY_BYTES = 192 << 10, /* write lines at this size, while they are still in the CPU cache */
};

struct audit {
    enum audit_level level; /* set by the owner, like `member` */
    const char *member;
    /* Called when `lines` becomes non-empty or reaches AUDIT_MANY_BYTES. The owner should take the lines soon. */
    void (*begun)(struct audit *audit);

    struct buffer lines;
    uint64_t count;          /* number of lines in `lines` */
    uint64_t end;            /* total bytes of all lines so far */
    uint64_t longest_record; /* in bytes; a queue of lines needs this much spare capacity */

    /* For audit_hold.h: */
    bool strict;        /* set by the owner: a change gets its response only after its line is written */
    const char *broken; /* why the log is not writable, or NULL; while it is set, only changes are recorded */
    uint64_t safe;      /* the lines up to this value of `end` are written */
    uint64_t unmade;    /* the number of records that were omitted meanwhile */
    struct list held;   /* responses that wait for their lines, in order */

    /* private */
    struct audit_client *clients[AUDIT_CLIENTS]; /* cache of each client's formatted fields */
    struct buffer key;                           /* key of the client being looked up */
    struct buffer start;                         /* the start of all lines in millisecond start_ms */
    int64_t start_ms;
    const char *path; /* path of the last call; `method` is its last part */
    struct bytes method;
    size_t begin; /* offset in `lines` of the line being built */
};

/* The write that was just applied to `kv`. */
struct audit_write {
    const Etcdserverpb__InternalRaftRequest *request;
    const struct kv *kv;
    int64_t revision;
    enum grpc_code code;
    struct call *call; /* NULL if no call waits for it; then `method` and `author` are set */
    const char *method;
    const struct author *author;
};

/* The last part of the call's path, such as "Put". */
const char *audit_method(const struct call *call);
/* Records the write with every key that it changed, and marks its call as audited. */
void audit_write(struct audit *audit, const struct audit_write *write, int64_t wall_ms);
/* True if the request is a change that the audit level selects. */
bool audit_changes(const struct audit *audit, const struct call *call, const ProtobufCMessage *request);
/* Records a call that has ended and is not marked as audited. */
void audit_call(struct audit *audit, const struct call *call, enum grpc_code code, int64_t wall_ms);
/* Records an event that is not a call. `what` is a constant, and `detail` may be empty. */
void audit_event(struct audit *audit, int64_t wall_ms, const char *what, const char *detail);
void audit_free(struct audit *audit);

#endif
