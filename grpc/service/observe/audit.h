/* Audit records as JSON lines: which client accessed which keys, and with what result. They never contain a value, a
 * password or a token. This module only formats them; the thread in server/report/audit_log.h writes them.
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
    AUDIT_LINE_BYTES = 4096, /* no line is longer, so that one write to a pipe or a page of a file holds it whole */
    AUDIT_MANY_BYTES = 192 << 10, /* lines are best written while the processor's cache still has them */
};

struct audit {
    enum audit_level level; /* the owner's to set, as is `member` */
    const char *member;
    /* Lines were added to an empty `lines`, or have become AUDIT_MANY_BYTES: take them soon. */
    void (*begun)(struct audit *audit);

    struct buffer lines;
    uint64_t count;          /* of lines in it */
    uint64_t end;            /* bytes of all lines ever made */
    uint64_t longest_record; /* in bytes; a queue of lines needs this much extra room */

    /* For audit_hold.h: */
    bool strict;        /* the owner's to set: no change is answered before its line is safe */
    const char *broken; /* why the log is not writable, or NULL; while it is set, only changes are recorded */
    uint64_t safe;      /* the lines up to this value of `end` are written */
    uint64_t unmade;    /* the number of records that were omitted meanwhile */
    struct list held;   /* answers that wait, in the order of their lines */

    /* private */
    struct audit_client *clients[AUDIT_CLIENTS]; /* what all lines of a client have in common */
    struct buffer key;                           /* of the client that is looked for */
    struct buffer start;                         /* the same of all lines of a millisecond */
    int64_t start_ms;
    const char *path; /* of the last call, and its last part */
    struct bytes method;
    size_t begin; /* of the line that is being made, in `lines` */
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
