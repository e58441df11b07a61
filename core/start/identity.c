/* Determines whose data a directory holds. The data determines a member's ID, and the flags only say where it runs. So
 * a start on a copy of another member's data would create two processes that share one vote. */
#include "base/check.h"
#include "base/pb/pb.h"
#include "core/start/start_impl.h"
#include "kv/raft_internal.pb-c.h"
#include "kv/recovery/backend_meta.h"

/* --- the IDs in the database -------------------------------------------------------------------------------------- */

static uint64_t stored_number(const struct kv *kv, const char *name)
{
    struct backend_read *read;
    CHECK(backend_read_begin(kv_backend(kv), &read) == 0);
    const uint64_t number = backend_get_number(read, BACKEND_KEDGE, name);
    backend_read_end(read);
    return number;
}

struct wal_metadata start_stored_ids(const struct kv *kv)
{
    return (struct wal_metadata){stored_number(kv, MARK_MEMBER_ID), stored_number(kv, MARK_CLUSTER_ID)};
}

int start_claim_backend(struct kv *kv, struct wal_metadata self)
{
    if (stored_number(kv, MARK_MEMBER_ID) == self.node_id && stored_number(kv, MARK_RESTORED) == 0) {
        return 0;
    }
    uint8_t id[8], cluster[8];
    put_be64(id, self.node_id);
    put_be64(cluster, self.cluster_id);
    struct backend_op ops[] = {
        {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_MEMBER_ID), bytes_of(id, 8)},
        {BACKEND_PUT, BACKEND_KEDGE, bytes_str(MARK_CLUSTER_ID), bytes_of(cluster, 8)},
        {BACKEND_DELETE, BACKEND_KEDGE, bytes_str(MARK_RESTORED), {0}},
    };
    const struct backend_batch batch = {.ops = ops, .count = sizeof ops / sizeof ops[0], .bytes = 64};
    return backend_commit(kv_backend(kv), &batch);
}

/* --- the flags ---------------------------------------------------------------------------------------------------- */

/* A matching peer URL counts more than a matching name, because only URLs are unique. */
enum { SAME_NAME = 1, SAME_URL = 2, SAME_BOTH = SAME_NAME | SAME_URL };

static int likeness(const struct kv_member *member, const struct start_member *self)
{
    int same = member != NULL && strcmp(member->name, self->name) == 0 ? SAME_NAME : 0;
    for (size_t i = 0; member != NULL && i < member->peer_url_count; i++) {
        same |= url_list_has(&self->peer_urls, member->peer_urls[i]) ? SAME_URL : 0;
    }
    return same;
}

/* A database without IDs fits any WAL: it was imported, or a start ended before it had written them. A forced cluster
 * accepts any member's data, because it removes the others. A restored member may still have the default name and peer
 * URLs, as etcdutl leaves them without flags; it has not published client URLs then. */
void start_find_mixup(const struct start_settings *settings, const struct kv *kv, struct start_files *files)
{
    size_t count;
    const struct kv_member *members = kv_members(kv, &count), *own = kv_member(kv, files->self.node_id);
    const int own_likeness = likeness(own, &settings->self);
    int best = own_likeness;
    files->configured_id = files->self.node_id;
    for (size_t i = 0; i < count; i++) {
        if (likeness(&members[i], &settings->self) > best) {
            best = likeness(&members[i], &settings->self);
            files->configured_id = members[i].id;
        }
    }
    const struct wal_metadata stored = files->stored;
    const bool is_stranger = files->has_wal && own_likeness == 0 && !settings->force_new_cluster;
    if ((stored.node_id != 0 || stored.cluster_id != 0) &&
        (stored.node_id != files->self.node_id || stored.cluster_id != files->self.cluster_id)) {
        files->mixup = START_OTHER_DATABASE;
    } else if (is_stranger && best == SAME_BOTH) {
        files->mixup = START_OTHER_DIRECTORY;
    } else if (is_stranger && count == 1 && own != NULL && own->client_url_count > 0 && settings->initial_count > 1) {
        files->mixup = START_OTHER_CLUSTER;
    }
}

/* --- a failed bootstrap ------------------------------------------------------------------------------------------- */

/* Whether a leader writes this entry without any client: an empty entry, its attributes or the cluster version. */
static bool is_own_entry(const struct raft_entry *entry)
{
    const struct bytes data = shared_bytes(entry->data);
    if (entry->type != RAFT_ENTRY_NORMAL || data.len == 0) {
        return entry->type == RAFT_ENTRY_NORMAL;
    }
    struct arena arena = {0};
    const Etcdserverpb__InternalRaftRequest *request = (const Etcdserverpb__InternalRaftRequest *)pb_unpack(
        &etcdserverpb__internal_raft_request__descriptor, data, &arena, NULL);
    const bool own =
        request != NULL && (request->cluster_member_attr_set != NULL || request->cluster_version_set != NULL);
    arena_free(&arena);
    return own;
}

static int count_entry(void *arg, const struct raft_entry *entry)
{
    uint64_t *founders = arg;
    if (entry->type == RAFT_ENTRY_CONF_CHANGE && entry->term == 1) {
        ++*founders;
        return 0;
    }
    return *founders == 1 && is_own_entry(entry) ? 0 : 1; /* only a sole founder can lead without peers */
}

bool start_is_unused(struct wal *wal, const struct wal_contents *contents)
{
    uint64_t founders = 0;
    return contents->first_index == 1 && contents->last_index > 0 &&
           wal_replay(wal, 1, count_entry, &founders, NULL) == 0;
}
