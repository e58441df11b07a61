/* Declarations that are private to the load generator of check kubernetes: kube_run.c (the schedule), kube_write.c
 * (transactions, leases and compaction), kube_watch.c (watches), kube_read.c (reads), kube_call.c (unary calls) and
 * kube_connect.c (clients). */
#ifndef CMD_KEDGECTL_CHECK_KUBE_IMPL_H
#define CMD_KEDGECTL_CHECK_KUBE_IMPL_H

#include "base/random.h"
#include "cmd/kedgectl/check/kube.h"
#include "kv/rpc.pb-c.h"

#define KUBE_TIMEOUT_MS 10000
#define KUBE_RETRY_NS (100 * KUBE_MS)
#define KUBE_LARGE_VALUE 10000
#define KUBE_NOISE_BYTES ((size_t)1 << 20)

/* Resources below KUBE_WATCHED have a watch cache. Most of them never change. */
enum {
    KUBE_LEASES,
    KUBE_NODES,
    KUBE_PODS,
    KUBE_CONTROLLED = 8, /* the resource that the controller reads */
    KUBE_WATCHED = 70,
    KUBE_EVENTS = KUBE_WATCHED,
    KUBE_ADDRESSES,
    KUBE_MAINTENANCE, /* no resource, but the client for compactions and status requests */
    KUBE_CLIENTS,
};

struct kube;
struct kube_write;

/* A key that is written more than once. Its writes run one after another, because each compares the last revision. */
struct kube_object {
    int64_t revision;        /* 0 = it does not exist */
    struct kube_write *last; /* the last of its unfinished writes */
};

struct kube_watcher {
    struct kube_server *server;
    unsigned resource;
    struct client_call *call; /* NULL = not open */
    int64_t revision;         /* all events up to this revision have arrived */
    uint64_t asked_ns;        /* the last progress request */
    bool created, cancelled;
};

/* One API server. */
struct kube_server {
    struct kube *kube;
    unsigned index;
    /* As in kube-apiserver, each resource has a client of its own, which uses all endpoints in turn. */
    struct client *clients[KUBE_CLIENTS];
    uint64_t reconnect_ns; /* when to reopen the watches that broke; 0 = none did */
    struct list ready;     /* of kube_write.node: not sent yet */
    unsigned in_flight;
    struct kube_watcher watchers[KUBE_WATCHED];
};

struct kube {
    struct session *session;
    const struct kube_options *options;
    struct kube_result *result;
    struct loop *loop;
    struct arena scratch; /* reset in every step */
    struct random random;
    uint8_t *noise; /* random bytes; values are slices of them */
    struct kube_server *servers;
    size_t client_count; /* of each API server; below KUBE_CLIENTS, resources share them */
    struct tls *tls;     /* shared by all clients; NULL = none */
    bool measuring, closing;
    uint64_t writes, calls; /* the number still unfinished */
    struct list retries;    /* of kube_write.node */
    struct list reads;      /* of kube_read.node: they wait for a watch to catch up */

    int64_t revision;              /* of the latest write */
    int64_t written[KUBE_WATCHED]; /* the same for each resource */
    int64_t first_revision;        /* where the watches start */
    struct buffer sightings;       /* a uint16_t per revision: a bit per API server that saw it, and WRITTEN_BIT */

    struct buffer leases; /* the int64_t IDs to revoke */
    int64_t event_lease;
    uint64_t event_lease_ns, event_lease_uses;
    int64_t compact_version, compact_revision;
    struct {
        int64_t quota, size, in_use; /* from the latest status; quota 0 = there was none yet */
        int64_t expected;            /* the first status plus what has been sent since */
        int64_t next_status;         /* the value of `expected` at which to ask again */
    } database;
    bool no_range_stream;
};

/* --- kube_call.c -------------------------------------------------------------------------------------------------- */
/* `response` is NULL after an error, which has been counted. Otherwise it is valid until the function returns. */
typedef void kube_done(struct kube_server *server, void *state, const ProtobufCMessage *response);
void kube_call(struct kube_server *server, unsigned resource, const char *path, const ProtobufCMessage *request,
               const ProtobufCMessageDescriptor *type, kube_done *done, void *state);
void kube_error(struct kube *k, const char *text);
void kube_stop(struct kube *k, const char *reason);
ProtobufCBinaryData kube_resource_prefix(struct kube *k, unsigned resource);
ProtobufCBinaryData kube_object_key(struct kube *k, unsigned resource, uint64_t name);
void kube_request_status(struct kube_server *server);
/* Counts a value that is sent, and stops the load before it can raise the NOSPACE alarm. */
void kube_check_quota(struct kube_server *server, size_t bytes);

/* --- kube_connect.c ----------------------------------------------------------------------------------------------- */
void kube_connect(struct kube *k); /* creates the API servers and their clients */
void kube_probe_endpoints(struct kube *k);
void kube_disconnect(struct kube *k);

/* --- kube_write.c ------------------------------------------------------------------------------------------------- */
struct kube_change {
    unsigned resource;
    uint64_t name;
    struct kube_object *object; /* NULL = the key is written only once */
    size_t bytes;               /* of the value; 0 = delete */
    int64_t lease;
    uint64_t due_ns;
    bool get_first; /* the write is due when a GET of the object has returned */
};
void kube_write(struct kube_server *server, struct kube_change change);
void kube_write_event(struct kube_server *server, uint64_t name, uint64_t due_ns);
void kube_write_address(struct kube_server *server, struct kube_object *object);
void kube_grant_event_lease(struct kube_server *server);
void kube_compact(struct kube_server *server);
/* Sends the writes that are ready. Once the load has stopped, it drops them instead. */
void kube_send_writes(struct kube *k);

/* --- kube_watch.c ------------------------------------------------------------------------------------------------- */
void kube_open_watches(struct kube_server *server);
void kube_expect_event(struct kube *k, unsigned resource, int64_t revision);
void kube_receive_event(struct kube_watcher *w, const Mvccpb__KeyValue *kv, uint64_t now);
bool kube_watches_current(const struct kube *k);
uint64_t kube_count_missed(const struct kube *k);

/* --- kube_read.c -------------------------------------------------------------------------------------------------- */
/* A read through one API server's watch cache. */
struct kube_read {
    struct kube_watcher *watcher;
    uint64_t due_ns;
    struct kube_latency *latency; /* NULL = the read has no histogram */
    void (*done)(void *state);    /* may be NULL; also called after an error */
    void *state;

    /* private */
    struct list node;
    int64_t revision;
};
/* Asks for the store's revision, and waits until the watch has reached it. */
void kube_consistent_read(struct kube_read read);
/* In Kubernetes 1.38, a GET is a consistent read. Earlier versions read the object from the store. */
void kube_get(struct kube_read read, uint64_t name);
/* Waits until the watch has reached the revision. */
void kube_await(struct kube_read read, int64_t revision);
/* Finishes the reads whose watch has caught up, and requests progress for the others. */
void kube_serve_reads(struct kube *k);
void kube_list(struct kube_server *server, unsigned resource, int64_t revision, uint64_t due_ns);
void kube_count(struct kube_server *server, unsigned resource);

#endif
