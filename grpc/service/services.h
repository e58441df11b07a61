/* The gRPC services of the client API, on top of the core. Each file grpc/service/service_*.c implements one service. A
 * method validates its request as etcd does, passes it to the core, and responds when the core is done.
 *
 * Thread: the core thread, which is also the event loop thread . */
#ifndef GRPC_SERVICE_SERVICES_H
#define GRPC_SERVICE_SERVICES_H

#include "base/log_limit.h"
#include "core/core.h"
#include "grpc/redirect.h"
#include "grpc/server.h"
#include "grpc/service/access.h"
#include "grpc/service/observe/audit.h"
#include "grpc/service/observe/client_counts.h"
#include "grpc/service/observe/slow.h"
#include "grpc/service/observe/stages.h"
#include "grpc/service/observe/trace.h"

struct range_fetch;
struct vitals;

/* Passes calls between members while one of them cannot serve (server/forward/). */
struct services_forwarder {
    bool active;                                         /* from `begin` until this member has caught up */
    void (*begin)(struct services_forwarder *forwarder); /* this member cannot serve; may be repeated */
    /* False if no other member is known to accept this client's calls, and the search for one is over. */
    bool (*may_forward)(struct services_forwarder *forwarder, const struct call *call);
    /* True if it took over the call. `refusal` is the error from the call's service, or 0 for a new call. */
    bool (*take)(struct services_forwarder *forwarder, struct call *call, int refusal);
    /* Checks a call from the peer port, and gives it the identity of its real client. */
    bool (*admit)(struct services_forwarder *forwarder, struct call *call);
};

/* The source of Insight.Setup's response. */
struct services_setup {
    /* Called on a pool thread, because it reads files. */
    const ProtobufCMessage *(*read)(const struct services_setup *setup, struct arena *arena);
};

struct services {
    struct core *core;
    struct loop *loop;
    uint32_t max_txn_ops;        /* --max-txn-ops */
    size_t max_request_bytes;    /* --max-request-bytes; also the target size of RangeStream's chunks */
    uint32_t election_ms;        /* --election-timeout; 0 = 1000 */
    unsigned bcrypt_cost;        /* --bcrypt-cost; 0 = PASSWORD_COST */
    bool client_cert_auth_users; /* --client-cert-auth: without a token, the certificate names the user */
    bool client_certs_required;  /* some client listener accepts only clients with a certificate */
    struct slow slow;            /* its limits: --warning-apply-duration, --warning-unary-request-duration */

    struct trace trace;                   /* zeroed: nothing is traced */
    struct client_counts counts;          /* for the metrics */
    struct vitals *vitals;                /* for Insight.Vitals and Insight.Scrub; NULL = not collected */
    struct audit *audit;                  /* the audit log; NULL = disabled */
    struct services_forwarder *forwarder; /* NULL = nothing is forwarded */
    const struct services_setup *setup;   /* NULL = not reported */

    /* private */
    struct server *server;
    struct stages stages; /* write latency by stage */
    struct access_routes *guarded_routes;
    struct access_bearer bearer;
    uint64_t caught_up_client_id;   /* call.alike of the last call whose token was not ahead of this member */
    struct log_limit auth_failures; /* rate limit for logging failed logins */
    struct passwords *passwords;
    bool reading_setup;
    struct write_attribution *authors;
    struct loop_hook hook;
    struct loop_timer no_leader;      /* runs while there is no leader */
    bool leaderless, long_leaderless; /* there is no leader; there has been none for NO_LEADER_PERIODS */
    int refusal;                      /* services_refusal in the last iteration */
    struct call_refuser refuser;
    struct redirects redirects;
    bool starting;              /* the member is not ready: only status calls are served */
    int start_refusal;          /* while starting: the last refusal, if any; other calls are forwarded or get it */
    bool serving;               /* the status that the health service last reported */
    struct list health;         /* health watchers (service_health.c) */
    struct list tasks;          /* of service_task.node */
    size_t renewals;            /* in progress on all keepalive streams */
    struct arena spent;         /* of large responses; freed in slices */
    struct list watching;       /* watch streams with something to pull */
    struct list watches;        /* all watch streams, except those in to_reauthorize */
    struct list to_reauthorize; /* watch streams to check again after an auth change */
    uint64_t watches_as_of;     /* the auth revision of that check; 0 = authentication was disabled */
    struct list lock_queues;    /* of lock_queue.node */
    struct list fetches;        /* prefetches that wait for a thread (range_fetch.c) */
    unsigned fetches_running;
    struct range_fetch *history_fetch; /* non-NULL while unsynced watchers wait for records from disk */
    bool stopping;
};

/* Registers all methods. `services` must outlive the server. The caller has set core, loop and the limits. */
void services_register(struct services *services, struct server *server);
/* Call it before server_stop. Waiting lock and election calls fail with ERR_STOPPED, as streams do. */
void services_stop(struct services *services);
void services_close(struct services *services);
void services_free(struct services *services); /* after server_free */

/* For server_options.intercept: the checks of etcd's interceptors, in order (grpc.md "Metadata and interceptors"). */
int services_intercept(void *owner, struct call *call);
/* Validation that is expensive for a large request, namely a txn's. */
int services_check(const void *owner, const ProtobufCMessage *request);

bool services_is_learner(const struct services *services);
/* Returns true if this member is a learner and must refuse the range (ERR_NOT_SUPPORTED_FOR_LEARNER). */
bool services_refuse_learner(struct services *services, const Etcdserverpb__RangeRequest *range);

struct watch_stream_info;
/* The hub's ready callback (watch_config.ready in kv/watch/watch.h). It notifies the stream's service_watcher. */
struct watch_stream;
void service_watch_ready(struct watch_stream *stream, void *stream_arg);

/* For server_options.observe: records a finished call in the metrics, logs and traces. */
void services_observe(void *owner, const struct call *call, enum grpc_code code, struct bytes text, size_t sent_bytes);

/* --- shared by the services' files -------------------------------------------------------------------------------- */

/* Records when the call's request was committed (core_request.agreed_ns), for the log. */
static inline void service_agreed(struct call *call, uint64_t at_ns)
{
    call->stage_ns[CALL_AGREED] = at_ns;
}

/* An incremental task. It runs at most one slice per loop iteration until it is removed. `run` may remove and free
 * it. */
struct service_task {
    struct list node;
    void (*run)(struct service_task *task);
};
void service_task_add(struct services *services, struct service_task *task); /* allowed in any loop phase */
void service_task_remove(struct service_task *task);                         /* no effect if it was not added */
bool service_tasks_run(struct services *services);                           /* true if tasks remain */
/* Frees an arena and leaves it empty. A large one is freed in slices, because unmapping it would block the loop. */
void service_free_arena(struct services *services, struct arena *arena);

/* Called each iteration. Cancels streams that require a leader once there has been none for a long time. */
void service_watch_leader(struct services *services);
/* The error that sends watches and lock waiters to another member, because this one gets no more events; or 0. */
int services_refusal(const struct services *services);
/* Called each iteration. Cancels those calls when the member stops serving. */
void service_watch_refusal(struct services *services);
bool services_is_watch(const struct call *call);
bool services_is_status_call(const struct call *call); /* a member serves it even if it is not ready, or a learner */
/* Returns true if it forwarded or refused a new call, because this member cannot serve. */
bool services_divert(struct services *services, struct call *call);
void services_refuse(struct call_refuser *refuser, struct call *call, int error); /* for services.refuser */

/* Embedded in the owner of a watch stream. `ready` signals that there is output; pull it later, not in the callback. */
struct service_watcher {
    void (*ready)(struct service_watcher *watcher);
};

/* Proposes the request and responds with its result. On success, `after` (if not NULL) runs instead of the reply. */
struct service_write {
    struct core_request request;
    struct call *call;
    struct services *services;
    void (*after)(struct service_write *write, ProtobufCMessage *response);
};
void service_propose(struct services *services, struct call *call, Etcdserverpb__InternalRaftRequest *internal,
                     void (*after)(struct service_write *write, ProtobufCMessage *response));

/* Overwrites a password or other secret that is no longer needed. The call owns the memory. */
void service_wipe(char *secret);

/* Auth.Authenticate. */
void service_authenticate(void *service, struct call *call, const ProtobufCMessage *message);
/* Maintenance.Snapshot. */
void service_snapshot(void *service, struct call *call, const ProtobufCMessage *message);
/* Insight.History. */
void service_history(void *service, struct call *call, const ProtobufCMessage *message);
void service_setup(void *service, struct call *call, const ProtobufCMessage *message);
/* Maintenance.Downgrade. */
void service_downgrade(void *service, struct call *call, const ProtobufCMessage *message);

void service_kv(struct services *services, struct server *server);
void service_watch(struct services *services, struct server *server);
void service_lease(struct services *services, struct server *server);
void service_cluster(struct services *services, struct server *server);
void service_maintenance(struct services *services, struct server *server);
void service_auth(struct services *services, struct server *server);
void service_lock(struct services *services, struct server *server);
void service_election(struct services *services, struct server *server);
void service_health(struct services *services, struct server *server);
void service_insight(struct services *services, struct server *server);
void service_migration(struct services *services, struct server *server);

void service_health_run(struct services *services); /* reports changes of the serving status */
bool service_watch_run(struct services *services);  /* pulls for streams that have become ready */
/* Ends the chosen watch streams, including those of the JSON gateway. */
void service_watch_fail(struct services *services, bool (*chosen)(const struct call *call), int error);
/* Visits every open watch stream and its call. */
void service_watch_each(const struct services *services,
                        void (*visit)(void *arg, const char *peer, const struct watch_stream_info *facts), void *arg);

#endif
