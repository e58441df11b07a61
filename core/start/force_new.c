/* --force-new-cluster: a member whose cluster has lost its quorum for good continues alone, with all of its data
 * (wal.md "Start-up order"). Entries that remove all other members, and add this one if necessary, are appended to the
 * WAL, and the whole log is marked as committed.
 *
 * etcd drops the entries after the last commit index that this member knew. kedge keeps them, because the lost members
 * may have committed and acknowledged them. The exception is an entry that removes this member and is not known to be
 * committed: the log is truncated before it. */
#include "base/check.h"
#include "base/error.h"
#include "base/pb/pb.h"
#include "core/member/history_file.h"
#include "core/start/start_impl.h"
#include "core/takeover.h"
#include "kv/cluster/members_json.h"
#include "raft/codec.h"
#include <inttypes.h>
#include <stdlib.h>

/* The membership after the whole log is applied: the backend's members, plus the changes in later entries. */
struct standing {
    struct raft_ids ids;
    bool learner; /* this member is a learner */
    uint64_t self;
    uint64_t removed_at; /* the index of an entry that removes this member; later entries are ignored */
};

static void add_stored(struct standing *standing, const struct kv *kv)
{
    size_t count;
    const struct kv_member *members = kv_members(kv, &count);
    for (size_t i = 0; i < count; i++) {
        raft_ids_add(&standing->ids, members[i].id);
        standing->learner |= members[i].id == standing->self && members[i].learner;
    }
}

static int add_entry(void *arg, const struct raft_entry *entry)
{
    struct standing *standing = arg;
    struct raft_conf_change change;
    if (entry->type != RAFT_ENTRY_CONF_CHANGE || raft_conf_change_decode(shared_bytes(entry->data), &change) != 0) {
        return 0;
    }
    if (change.type == RAFT_REMOVE_NODE && change.node_id == standing->self) {
        standing->removed_at = entry->index;
        return 1;
    }
    if (change.type == RAFT_REMOVE_NODE) {
        raft_ids_remove(&standing->ids, change.node_id);
    } else if (change.type != RAFT_UPDATE_NODE) {
        raft_ids_add(&standing->ids, change.node_id);
        if (change.node_id == standing->self) {
            standing->learner = change.type == RAFT_ADD_LEARNER;
        }
    }
    return 0;
}

static struct raft_entry *append(struct raft_entry *entries, size_t *count, enum raft_conf_change_type type,
                                 uint64_t id, struct bytes context)
{
    struct buffer data = {0};
    raft_conf_change_encode(&data, &(struct raft_conf_change){.type = type, .node_id = id, .context = context});
    entries[(*count)++] = (struct raft_entry){.type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(buffer_bytes(&data))};
    buffer_free(&data);
    return entries;
}

/* Builds the membership changes. This member becomes a voter first, so that there is always one. */
static size_t changes(const struct standing *standing, struct raft_entry *entries)
{
    static char *const url[] = {"http://localhost:2380"}; /* as in etcd; correct it with `member update` */
    size_t count = 0;
    struct buffer json = {0};
    if (!raft_ids_has(&standing->ids, standing->self)) {
        const struct kv_member self = {.id = standing->self, .name = "", .peer_urls = url, .peer_url_count = 1};
        members_json_write(&json, &self);
        append(entries, &count, RAFT_ADD_NODE, standing->self, buffer_bytes(&json));
    } else if (standing->learner) {
        members_json_promote(&json, standing->self);
        append(entries, &count, RAFT_ADD_NODE, standing->self, buffer_bytes(&json));
    }
    for (size_t i = 0; i < standing->ids.count; i++) {
        if (standing->ids.ids[i] != standing->self) {
            append(entries, &count, RAFT_REMOVE_NODE, standing->ids.ids[i], (struct bytes){0});
        }
    }
    buffer_free(&json);
    return count;
}

/* Finds the last entry to keep. The log ends before an entry that removes this member, unless that is known to be
 * committed. */
static int find_standing(struct start *start, struct standing *standing, uint64_t *last)
{
    const struct wal_contents *log = &start->contents;
    const uint64_t applied = start->kv != NULL ? kv_applied_index(start->kv) : 0;
    if (start->kv != NULL) {
        add_stored(standing, start->kv);
    }
    const uint64_t from = applied + 1 > log->first_index ? applied + 1 : log->first_index;
    const int error = wal_replay(start->wal, from, add_entry, standing, &start->why);
    if (error != 0 && standing->removed_at == 0) {
        return error;
    }
    if ((start->kv != NULL && kv_member_removed(start->kv, standing->self)) ||
        (standing->removed_at != 0 && standing->removed_at <= log->hard_state.commit)) {
        start->decision = (struct start_decision){START_REFUSE, START_REMOVED_CANNOT_FORCE, ADVICE_RESTORE_FILES};
        return ERR_INVALID;
    }
    *last = standing->removed_at != 0 ? standing->removed_at - 1 : log->last_index;
    CHECK(*last >= applied, "applied entries must not be truncated");
    return 0;
}

/* The entry is in the same write as the membership changes, so no crash leaves the new history under the old lineage.
 * It has no attributes: the member publishes those before it serves clients. */
static struct raft_entry lineage_entry(struct wal_metadata self, uint64_t lineage_id, int64_t wall_s)
{
    const struct kv_lineage forced = {
        .id = lineage_id, .origin = KV_LINEAGE_FORCE_NEW, .parent = self.cluster_id, .start_s = wall_s};
    Kedgepb__Lineage lineage = kv_lineage_message(&forced);
    Membershippb__Attributes attributes = MEMBERSHIPPB__ATTRIBUTES__INIT;
    Membershippb__ClusterMemberAttrSetRequest request = MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    request.member_id = self.node_id;
    request.member_attributes = &attributes;
    request.lineage = &lineage;
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.header = &header;
    internal.cluster_member_attr_set = &request;
    struct buffer data = {0};
    pb_append(&data, &internal.base);
    const struct raft_entry entry = {.data = shared_copy(buffer_bytes(&data))};
    buffer_free(&data);
    return entry;
}

static int append_entries(struct start *start, const struct standing *standing, uint64_t last)
{
    struct raft_entry *entries = mem_zalloc((standing->ids.count + 2) * sizeof *entries);
    size_t count = changes(standing, entries);
    start->forced = (struct force_new_report){.commit_index = start->contents.hard_state.commit,
                                              .last_index = last,
                                              .dropped_entries = start->contents.last_index - last,
                                              .member_changes = count};
    entries[count++] =
        lineage_entry(start->facts.files.self, start->settings.lineage_id, start->host->wall_ms(start) / 1000);
    const int error = start_append(start, last, entries, count, &start->why);
    for (size_t i = 0; i < count; i++) {
        shared_unref(entries[i].data);
    }
    free(entries);
    return error;
}

/* The command that restored the cluster has chosen its voters, and a flag that is set then is left over from before.
 * Forcing would let a restore serve without its majority, and would remove the members that it expects. A member whose
 * log cannot be trusted is the exception, because its advice is to use the flag. */
bool start_force_is_waived(struct start *start)
{
    const struct start_files *files = &start->facts.files;
    if (!start->settings.force_new_cluster || files->takeover.command_ms == 0 || start->wal == NULL ||
        marks_say(files->marks, MEMBER_NEEDS_NEW_ID)) {
        return false;
    }
    const bool is_joining = start->kv == NULL ? files->empty : kv_member(start->kv, files->self.node_id) == NULL;
    const Kedgepb__History *own = takeover_describe(&files->takeover, start->kv, files->self.node_id,
                                                    files->self.cluster_id, start->host->wall_ms(start), &start->arena);
    return is_joining || own->standing->pending;
}

/* The new cluster accepts this data as it is. The use of the flag is marked last: until the member has run, forcing again after a crash does no harm. */
int start_force(struct start *start)
{
    const struct wal_config *wal = &start->settings.wal;
    struct standing standing = {.self = start->facts.files.self.node_id};
    uint64_t last = 0;
    CHECK(start->facts.files.damage == START_INTACT && start_forces(&start->settings, start->facts.files.marks));
    int error = find_standing(start, &standing, &last);
    /* A restored database fits only the WAL of its restore until it is claimed (wal_match_check). */
    if (error == 0 && start->kv != NULL) {
        error = start_claim_backend(start->kv, start->facts.files.self);
    }
    /* A torn write would leave entries that no leader wrote, so the member must not return to its old cluster then. */
    error = error != 0 ? error : start_note(start, ON_DIVERGENCE);
    error = error != 0 ? error : append_entries(start, &standing, last);
    free(standing.ids.ids);
    error = error != 0 ? error : takeover_file_write(wal->fs, start->settings.snap_dir, &(struct takeover_file){0});
    start->facts.takeover = (struct takeover_verdict){0};
    error = error != 0 ? error : history_file_write(wal->fs, wal->dir, start->settings.lineage_id);
    error = error != 0 ? error : start_note(start, ON_FORCING);
    return error != 0 ? error : start_note(start, ON_FORCE_USED);
}
