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
    const char
        *store_path; /* of the store in use: db_path, unless etcd is to read that (server/migrate/etcd_readable.h) */
    uint64_t id, cluster_id;
    struct engine engine;
    struct generation_config generation;
    struct kv_rows *rows; /* between the opening of the store and that of kv */
    struct kv *kv;
    struct watch_hub *hub;
    struct traffic *traffic; /* outlives the generations that count in it */
    struct core *core;
    struct loop *loop;
    struct auth_signer *signer; /* --auth-token; NULL = tokens are simple ones */
    /* A member that joins at this start: who is there already (peer_add_remote); otherwise none. */
    const struct kv_member *remotes;
    size_t remote_count;
    /* while it starts */
    struct wal *wal;
    struct backend *backend;
    struct wal_contents contents;
};

/* Opens or creates the directory and starts the member on the loop. Whatever is wrong ends the process with a log line
 * that says what and where; nothing is overwritten then. */
void member_start(struct member *member, struct config *config, struct loop *loop);
/* After core_stopped. */
void member_stop(struct member *member);

/* Opens the store, or makes an empty one; from then on the directory is this process's alone. */
void member_open_store(struct member *member);

/* Ends the process if this program cannot be a member of the cluster that the store belongs to, which is of a later
 * version. */
void member_check_serves(const struct kv *kv);

/* The wall clock in milliseconds since 1970: the core only takes request ids from it. */
int64_t member_wall_ms(void);

#endif
