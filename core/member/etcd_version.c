/* Reads the versions in a stopped member's database and WAL, and writes the checkpoint that an older etcd needs. */
#include "core/member/etcd_version.h"

#include "base/error.h"
#include "base/pb/pb.h"
#include "base/text/json_field.h"
#include "base/version.h"
#include "core/member/checkpoint.h"
#include "kv/cluster/members_json.h"
#include "kv/cluster/version.h"
#include "raft/wal/snap_file.h"
#include <stdlib.h>

/* A missing record is empty. */
static int get(struct backend_read *backend, enum backend_table table, const char *key, struct bytes *value)
{
    int error = backend_get(backend, table, bytes_str(key), value);
    if (error != 0) {
        *value = bytes_str("");
    }
    return error == ERR_ABSENT ? 0 : error;
}

static int get_position(struct backend_read *backend, struct raft_position *at)
{
    struct bytes value;
    int error = get(backend, BACKEND_META, "consistent_index", &value);
    at->index = value.len == 8 ? get_be64(value.data) : 0;
    error = error != 0 ? error : get(backend, BACKEND_META, "term", &value);
    at->term = value.len == 8 ? get_be64(value.data) : 0;
    return error;
}

/* --- the version -------------------------------------------------------------------------------------------------- */

struct search {
    struct etcd_version *found;
    uint64_t applied;
};

static void require(struct etcd_version *found, struct bytes version)
{
    unsigned major, minor;
    if (version_parse(version, &major, &minor) && minor > found->minor) {
        found->minor = minor;
    }
}

/* Entries that are not committed yet count too: etcd may commit them. */
static int search_entry(void *arg, const struct raft_entry *entry)
{
    struct search *search = arg;
    if (entry->index <= search->applied || entry->type == RAFT_ENTRY_CONF_CHANGE || raft_entry_bytes(entry) == 0) {
        return 0;
    }
    struct arena arena = {0};
    const Etcdserverpb__InternalRaftRequest *request = (const Etcdserverpb__InternalRaftRequest *)pb_unpack(
        &etcdserverpb__internal_raft_request__descriptor, shared_bytes(entry->data), &arena, NULL);
    /* The v2 requests of etcd 3.5 do not parse, but they set no version above 3.5. */
    if (request != NULL && request->cluster_version_set != NULL) {
        require(search->found, bytes_str(request->cluster_version_set->ver));
        search->found->unapplied = true;
    }
    arena_free(&arena);
    return 0;
}

static int search_backend(struct backend_read *backend, struct etcd_version *found)
{
    struct arena arena = {0};
    struct bytes value;
    int error = get(backend, BACKEND_CLUSTER, "clusterVersion", &value);
    require(found, value);
    if (found->minor < VERSION_OLDEST_MINOR) {
        found->minor = VERSION_MINOR; /* the cluster has not agreed on a version yet */
    }
    error = error != 0 ? error : get(backend, BACKEND_META, "storageVersion", &value);
    require(found, value);
    error = error != 0 ? error : get(backend, BACKEND_CLUSTER, "downgrade", &value);
    found->downgrading = value.len > 0 && json_is(json_field(value, "enabled", &arena), "true");
    arena_free(&arena);
    return error;
}

int etcd_version_find(struct backend_read *backend, const struct wal_config *wal, struct wal_contents *log,
                      struct etcd_version *out, char **reason)
{
    struct raft_position at;
    *out = (struct etcd_version){0};
    int error = get_position(backend, &at);
    error = error != 0 ? error : search_backend(backend, out);
    struct search search = {.found = out, .applied = at.index};
    error = error != 0 ? error : wal_verify_entries(wal, log, search_entry, &search, reason);
    if (error == 0 && log->snapshot.index > at.index) {
        out->minor = VERSION_MINOR; /* etcd replaces the database with a received snapshot of any version */
        out->unapplied = true;
    }
    return error;
}

/* --- the checkpoint ----------------------------------------------------------------------------------------------- */

struct membership {
    struct arena arena;
    struct snap_file_member *members;
    size_t count;
    struct raft_ids removed;
    struct raft_conf_state conf;
    bool malformed;
};

static bool add_member(void *arg, struct bytes key, struct bytes value)
{
    struct membership *m = arg;
    struct members_json json;
    (void)key;
    if (members_json_read(value, &m->arena, &json) != 0) {
        m->malformed = true;
        return false;
    }
    m->members = mem_realloc(m->members, (m->count + 1) * sizeof *m->members);
    m->members[m->count++] = checkpoint_member(&json.member);
    raft_ids_add(json.member.learner ? &m->conf.learners : &m->conf.voters, json.member.id);
    return true;
}

static bool add_removed(void *arg, struct bytes key, struct bytes value)
{
    struct membership *m = arg;
    (void)value;
    raft_ids_add(&m->removed, strtoull(arena_printf(&m->arena, "%.*s", (int)key.len, key.data), NULL, 16));
    return true;
}

static int read_membership(struct backend_read *backend, struct membership *m, struct buffer *json)
{
    struct bytes version;
    int error = backend_scan(backend, BACKEND_MEMBERS, (struct bytes){0}, add_member, m);
    error = error != 0 ? error : backend_scan(backend, BACKEND_MEMBERS_REMOVED, (struct bytes){0}, add_removed, m);
    error = error != 0 ? error : get(backend, BACKEND_CLUSTER, "clusterVersion", &version);
    if (error != 0 || m->malformed) {
        return error != 0 ? error : ERR_CORRUPT_DATA;
    }
    snap_file_v2_json(json, m->members, m->count, m->removed.ids, m->removed.count,
                      version.len == 0 ? NULL : arena_printf(&m->arena, "%.*s", (int)version.len, version.data));
    return 0;
}

static void membership_free(struct membership *m)
{
    raft_conf_state_free(&m->conf);
    free(m->removed.ids);
    free(m->members);
    arena_free(&m->arena);
}

int etcd_version_checkpoint(struct backend_read *backend, struct wal *wal, uint64_t newest, const struct wal_fs *fs,
                            const char *snap_dir, char **reason)
{
    struct membership m = {0};
    struct buffer json = {0};
    struct raft_position at;
    int error = get_position(backend, &at);
    error = error != 0 ? error : read_membership(backend, &m, &json);
    if (error != 0) {
        *reason = mem_printf("failed to read the membership from the database: %s", error_text(error));
    } else if (at.index > 0 && at.index >= newest) {
        error = snap_file_write(fs, snap_dir, at, &m.conf, buffer_bytes(&json), reason);
    }
    if (error == 0 && at.index > newest) {
        error = wal_save_snapshot(wal, at, &m.conf);
        *reason = error == 0 ? NULL : mem_strdup(wal_reason(wal));
    }
    buffer_free(&json);
    membership_free(&m);
    return error;
}
