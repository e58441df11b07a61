/* A cluster member, assembled from its data directory: backend, WAL, Raft, state machine and core (wal.md "Start-up
 * order"). The data directory determines the member's identity. The configuration determines it only if the
 * directory is empty. */
#ifndef SERVER_MEMBER_MEMBER_H
#define SERVER_MEMBER_MEMBER_H

#include "core/member/marks.h"
#include "kv/watch/watch.h"
#include "server/config/config.h"
#include "server/storage/engine.h"

struct member {
    struct config *config;
    struct arena arena; /* paths */
    const char *member_dir, *snap_dir, *wal_dir, *db_path;
    struct url_list peer_urls; /* the advertised ones, in the form that the cluster lists (server/startup/own_urls.h) */
    const char *backend_path;  /* the live database: db_path, except with --etcd-readable */
    uint64_t id, cluster_id;
    const struct repair_log *repairs;
    struct marks marks; /* as the start left them */
    struct engine engine;
    struct generation_config generation;
    struct kv_rows *rows; /* held from opening the backend until kv is opened */
    struct kv *kv;
    struct watch_hub *hub;
    struct traffic *traffic; /* shared by all generations, and outlives them */
    struct core *core;
    struct loop *loop;
    struct auth_signer *signer; /* --auth-token; NULL = simple tokens */
    /* The existing members, if this member joins at this start (peer_add_remote); otherwise none. */
    const struct kv_member *remotes;
    size_t remote_count;
    bool left_for_etcd;              /* set at shutdown: `db` is in etcd's format and up to date */
    struct loop_timer ignored_force; /* server/startup/force_flag.h */
    /* used only during startup */
    struct wal *wal;
    struct backend *backend;
    struct wal_contents contents;
    struct takeover_state takeover;
};

/* repair_restart_allow for this member. Call it again if the ID changes. */
void member_allow_restart(const struct member *member);

/* For the host of the start procedure (server/startup/host.h). Those that return an error set *reason to a
 * heap-allocated string or to NULL; the others exit if they fail. */
struct wal_config member_wal_settings(const struct member *member);
void member_check_lmdb(struct config *config); /* exits if the LMDB library is of an unsupported version */
int member_open_backend(struct member *member, char **reason); /* locks it; creates it if it is missing */
int member_open_state(struct member *member, char **reason);
void member_set_generation(struct member *member);
/* Installs the snapshot that the WAL records, if the last run stopped before installing it. */
void member_take_snapshot(struct member *member, const struct wal_contents *log);
/* Closes the state machine and the database, if they are open. */
void member_close_backend(struct member *member);

/* The configured peer URLs, if they are not a default and the member list has none of them for this member. Otherwise
 * NULL. The string is in the arena. */
const char *member_unlisted_peer_urls(const struct member *member, const struct kv *kv, struct arena *arena);

/* Exits if the database belongs to a cluster whose version is too new for this binary. */
void member_check_cluster_version(const struct kv *kv);

/* The wall clock in milliseconds since the Unix epoch. The core uses it only for request IDs. */
int64_t member_wall_ms(void);

#endif
