/* Detects and removes the data of a failed bootstrap. */
#include "server/startup/failed_bootstrap.h"

#include "base/check.h"
#include "base/os/dir.h"
#include "base/pb/pb.h"
#include "server/startup/join.h"
#include "server/startup/refuse.h"
#include <dirent.h>
#include <errno.h>
#include <unistd.h>

struct beginning {
    uint64_t founders, news; /* entries */
};

/* What a member that leads writes by itself: that it leads, its name and addresses, the cluster's version. */
static bool is_news(const struct raft_entry *entry)
{
    struct bytes data = shared_bytes(entry->data);
    if (entry->type != RAFT_ENTRY_NORMAL || data.len == 0) {
        return entry->type == RAFT_ENTRY_NORMAL;
    }
    struct arena arena = {0};
    const Etcdserverpb__InternalRaftRequest *request = (const Etcdserverpb__InternalRaftRequest *)pb_unpack(
        &etcdserverpb__internal_raft_request__descriptor, data, &arena, NULL);
    bool news = request != NULL && (request->cluster_member_attr_set != NULL || request->cluster_version_set != NULL);
    arena_free(&arena);
    return news;
}

static int count(void *arg, const struct raft_entry *entry)
{
    struct beginning *beginning = arg;
    if (entry->type == RAFT_ENTRY_CONF_CHANGE && entry->term == 1) {
        beginning->founders++;
    } else {
        beginning->news += is_news(entry);
    }
    return 0;
}

/* Seen at a glance, where the log of a member that has lived may be long. */
static bool has_keys(struct backend *store)
{
    struct backend_read *read;
    CHECK(backend_read_begin(store, &read) == 0);
    uint64_t keys = backend_count(read, BACKEND_KEY);
    backend_read_end(read);
    return keys > 0;
}

/* Not more than each of the founders writes before it has heard of the others; one that has no others goes on to lead
 * itself, and is of as little use until a client has changed something. */
static bool only_founded(const struct member *member, uint64_t *id)
{
    const struct wal_config settings = {.fs = wal_fs_posix(), .dir = member->wal_dir};
    struct wal_contents log;
    struct beginning beginning = {0};
    bool only = wal_verify_entries(&settings, &log, count, &beginning, NULL) == 0 && log.first_index == 1 &&
                log.last_index == beginning.founders + (beginning.founders == 1 ? beginning.news : 0);
    *id = log.metadata.node_id;
    wal_contents_free(&log);
    return only;
}

static void remove_log(const struct member *member)
{
    DIR *stream = opendir(member->wal_dir);
    for (struct dirent *entry; stream != NULL && (entry = readdir(stream)) != NULL;) {
        size_t len = strlen(entry->d_name);
        if (len > 4 && strcmp(entry->d_name + len - 4, ".wal") == 0 && unlinkat(dirfd(stream), entry->d_name, 0) != 0) {
            refuse_start("cannot remove the write-ahead log of a failed bootstrap", member->wal_dir, strerror(errno),
                         NULL);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    }
    dir_sync(member->wal_dir);
}

/* The store first: without it the log is still whole, and the next start comes here again. */
bool failed_bootstrap_remove(struct member *member)
{
    uint64_t id;
    if (strcmp(member->config->initial_cluster_state, "existing") != 0 || has_keys(member->backend) ||
        !only_founded(member, &id) || !join_awaits_other_id(member->config, id)) {
        return false;
    }
    log_warn("discarding the data directory of a failed bootstrap (--initial-cluster-state=new); joining the existing "
             "cluster",
             log_str("data-dir", member->config->data_dir), log_hex("useless-member-id", id));
    unlink(member->db_path);
    unlink(member->store_path);
    backend_close(member->backend);
    dir_sync(member->snap_dir);
    remove_log(member);
    member_open_store(member);
    return true;
}
