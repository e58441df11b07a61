/* A cluster member, assembled from its data directory: backend, WAL, Raft, state machine and core (wal.md "Start-up
 * order"). The data directory determines the member's identity. The configuration determines it only if the
 * directory is empty. */
#ifndef SERVER_MEMBER_H
#define SERVER_MEMBER_H

#include "kv/watch/watch.h"
#include "server/config/config.h"
#include "server/storage/engine.h"

struct member {
    struct config *config;
    struct arena arena; /* paths */
    const char *member_dir, *snap_dir, *wal_dir, *db_path;
    const char *store_path; /* the live database: db_path, except with --etcd-readable */
    uint64_t id, cluster_id;
    struct engine engine;
    struct generation_config generation;
    struct kv_rows *rows; /* between the opening of the store and that of kv */
    struct kv *kv;
    struct watch_hub *hub;
    struct traffic *traffic; /* shared by all generations, and outlives them */
    struct core *core;
    struct loop *loop;
    struct auth_signer *signer; /* --auth-token; NULL = tokens are simple ones */
    /* The existing members, if this member joins at this start (peer_add_remote); otherwise none. */
    const struct kv_member *remotes;
    size_t remote_count;
    /* while it starts */
    struct wal *wal;
    struct backend *backend;
    struct wal_contents contents;
};

/* Opens or creates the data directory and starts the member on the loop. On any error, logs the cause and the path
 * and exits without overwriting anything. */
void member_start(struct member *member, struct config *config, struct loop *loop);
/* After core_stopped. */
void member_stop(struct member *member);

/* Opens the database, or creates an empty one. This locks the data directory. */
void member_open_store(struct member *member);

/* Exits if the database belongs to a cluster whose version is too new for this binary. */
void member_check_cluster_version(const struct kv *kv);

/* The wall clock in milliseconds since the Unix epoch. The core uses it only for request IDs. */
int64_t member_wall_ms(void);

#endif
