/* Implements --migrate-disable-auth (see convert_auth.h). */
#include "server/migrate/convert_auth.h"

#include "base/error.h"
#include "base/log.h"
#include "base/pb/pb.h"
#include "kv/raft_internal.pb-c.h"
#include <inttypes.h>

struct pending {
    uint64_t applied;
    bool changes_members;
};

static int note_entry(void *arg, const struct raft_entry *entry)
{
    struct pending *pending = arg;
    pending->changes_members |= entry->index > pending->applied && entry->type != RAFT_ENTRY_NORMAL;
    return 0;
}

int convert_auth_check(const struct convert_config *config, const struct convert_position *at, char **reason)
{
    const uint64_t members = at->members + !at->lists_self;
    if (members > 1) {
        *reason = mem_printf("--migrate-disable-auth requires a one-member cluster, but this cluster has %" PRIu64
                             " members: run `etcdctl auth disable` while etcd is still running",
                             members);
        return ERR_INVALID;
    }
    const struct wal_config wal = {.fs = wal_fs_posix(), .dir = config->wal_dir};
    struct wal_contents log;
    struct pending pending = {.applied = at->index};
    const int error = wal_verify_entries(&wal, &log, note_entry, &pending, reason);
    if (error != 0) {
        return error;
    }
    pending.changes_members |= log.snapshot.index > at->index;
    wal_contents_free(&log);
    if (pending.changes_members) {
        *reason = mem_strdup("--migrate-disable-auth requires a one-member cluster, but the WAL may add members that "
                             "the database lacks: start etcd once more and stop it with SIGTERM");
        return ERR_INVALID;
    }
    return 0;
}

int convert_auth_disable(const struct convert_config *config, char **reason)
{
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    Etcdserverpb__AuthDisableRequest disable = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    char root[] = "root"; /* has the root role as long as authentication is enabled */
    header.username = root;
    request.header = &header;
    request.auth_disable = &disable;
    struct arena arena = {0};
    struct raft_entry entry = {.data = shared_copy(pb_pack(&request.base, &arena))};
    arena_free(&arena);
    const int error = config->append(config->arg, &entry, reason);
    shared_unref(entry.data);
    if (error == 0) {
        log_warn("authentication is disabled: any client that can reach this member can read and write all keys",
                 log_str("advice", "remove --migrate-disable-auth now, or it applies to the next conversion too"));
    }
    return error;
}
