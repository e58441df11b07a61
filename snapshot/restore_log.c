/* Creates the membership and the initial WAL of a restored cluster. */
#include "snapshot/restore_log.h"

#include "base/check.h"
#include "base/error.h"
#include "kv/cluster/members_json.h"
#include "kv/recovery/backend_meta.h"
#include "raft/codec.h"
#include "raft/ids.h"
#include "raft/wal/snap_file.h"
#include "raft/wal/wal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* --- the membership ----------------------------------------------------------------------------------------------- */

static void sort_members(struct restore_log *log)
{
    for (size_t i = 1; i < log->row_count; i++) {
        for (size_t k = i; k > 0 && log->ids[k - 1] > log->ids[k]; k--) {
            uint64_t id = log->ids[k];
            const struct snapshot_restore_member *member = log->members[k];
            log->ids[k] = log->ids[k - 1];
            log->members[k] = log->members[k - 1];
            log->ids[k - 1] = id;
            log->members[k - 1] = member;
        }
    }
}

static bool is_learner(const struct restore_log *log, size_t i)
{
    return log->config->takeover != NULL && log->ids[i] != log->member_id;
}

static void set_row(struct restore_log *log, size_t i)
{
    const struct snapshot_restore_member *m = log->members[i];
    const struct kv_member member = {.id = log->ids[i],
                                     .name = m->name,
                                     .peer_urls = (char *const *)m->peer_urls,
                                     .peer_url_count = m->peer_url_count,
                                     .learner = is_learner(log, i)};
    struct buffer json = {0};
    members_json_write(&json, &member);
    log->rows[i] = (struct backend_op){.kind = BACKEND_PUT,
                                       .table = BACKEND_MEMBERS,
                                       .key = bytes_str(arena_printf(&log->arena, "%" PRIx64, log->ids[i])),
                                       .value = arena_copy(&log->arena, buffer_bytes(&json))};
    buffer_free(&json);
}

static struct backend_op mark(struct restore_log *log, const char *name, uint64_t number)
{
    uint8_t *value = arena_alloc(&log->arena, 8);
    put_be64(value, number);
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(name), bytes_of(value, 8)};
}

void restore_log_init(struct restore_log *log, const struct snapshot_restore_config *config)
{
    size_t count = config->member_count;
    const struct snapshot_takeover *takeover = config->takeover;
    *log = (struct restore_log){.config = config, .row_count = count, .at = {.index = count, .term = 1}};
    log->members = arena_alloc(&log->arena, (count + 1) * sizeof *log->members);
    log->ids = arena_alloc(&log->arena, (count + 1) * sizeof *log->ids);
    log->rows = arena_zalloc(&log->arena, (count + 1) * sizeof *log->rows);
    for (size_t i = 0; i < count; i++) {
        const struct snapshot_restore_member *m = &config->members[i];
        log->members[i] = m;
        log->ids[i] = ids_member(m->peer_urls, m->peer_url_count, config->token);
        log->member_id = strcmp(m->name, config->name) == 0 ? log->ids[i] : log->member_id;
    }
    CHECK(log->member_id != 0, "%s is not a member", config->name);
    log->cluster_id = takeover != NULL ? takeover->cluster_id : ids_cluster(log->ids, count);
    for (size_t i = 0; takeover != NULL && i < takeover->old_id_count; i++) {
        raft_ids_add(&log->retired, takeover->old_ids[i]);
    }
    sort_members(log);
    for (size_t i = 0; i < count; i++) {
        set_row(log, i);
    }
    log->marks[0] = mark(log, MARK_CLUSTER_ID, log->cluster_id);
    log->marks[1] = mark(log, MARK_MEMBER_ID, log->member_id);
    log->marks[2] = mark(log, MARK_RESTORED, log->at.index);
}

void restore_log_retire(struct restore_log *log, struct bytes key)
{
    uint64_t id;
    if (log->config->takeover != NULL && members_json_read_key(key, &id) == 0) {
        raft_ids_add(&log->retired, id);
    }
}

struct backend_op restore_log_removed_row(struct restore_log *log, uint64_t id)
{
    return (struct backend_op){BACKEND_PUT, BACKEND_MEMBERS_REMOVED,
                               bytes_str(arena_printf(&log->arena, "%" PRIx64, id)), bytes_str("removed")};
}

void restore_log_free(struct restore_log *log)
{
    free(log->retired.ids);
    arena_free(&log->arena);
}

/* --- the WAL ------------------------------------------------------------------------------------------------------ */

static struct bytes change_of(struct restore_log *log, size_t i)
{
    const struct snapshot_restore_member *m = log->members[i];
    if (!is_learner(log, i)) {
        return kv_bootstrap_conf_change(log->ids[i], m->name, m->peer_urls, m->peer_url_count, &log->arena);
    }
    struct buffer data = {0};
    raft_conf_change_encode(
        &data,
        &(struct raft_conf_change){.type = RAFT_ADD_LEARNER, .node_id = log->ids[i], .context = log->rows[i].value});
    const struct bytes change = arena_copy(&log->arena, buffer_bytes(&data));
    buffer_free(&data);
    return change;
}

static struct raft_entry *entries_of(struct restore_log *log)
{
    struct raft_entry *entries = arena_zalloc(&log->arena, (log->row_count + 1) * sizeof *entries);
    for (size_t i = 0; i < log->row_count; i++) {
        entries[i] = (struct raft_entry){
            .index = i + 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(change_of(log, i))};
    }
    return entries;
}

static int take_reason(struct restore_log *log, int error, char *reason)
{
    if (error != 0) {
        snprintf(log->reason, sizeof log->reason, "%s", reason != NULL ? reason : error_text(error));
    }
    free(reason);
    return error;
}

static int write_wal(struct restore_log *log, const struct wal_config *config, const struct raft_conf_state *conf)
{
    /* As in etcdutl's WAL, the vote goes to the lowest member ID. */
    const struct raft_hard_state state = {.term = 1, .vote = conf->voters.ids[0], .commit = log->at.index};
    struct raft_entry *entries = entries_of(log);
    struct wal *wal;
    char *reason = NULL;
    int error = wal_create(config, (struct wal_metadata){log->member_id, log->cluster_id}, entries, log->row_count,
                           &state, &wal, &reason);
    if (error == 0) {
        error = wal_save_snapshot(wal, log->at, conf);
        reason = error == 0 ? NULL : mem_strdup(wal_reason(wal));
        wal_close(wal);
    }
    for (size_t i = 0; i < log->row_count; i++) {
        shared_unref(entries[i].data);
    }
    return take_reason(log, error, reason);
}

static int write_snap(struct restore_log *log, const struct wal_fs *fs, const char *dir,
                      const struct raft_conf_state *conf)
{
    struct snap_file_member *members = arena_zalloc(&log->arena, (log->row_count + 1) * sizeof *members);
    for (size_t i = 0; i < log->row_count; i++) {
        const struct snapshot_restore_member *m = log->members[i];
        members[i] = (struct snap_file_member){.id = log->ids[i],
                                               .peer_urls = m->peer_urls,
                                               .peer_url_count = m->peer_url_count,
                                               .name = m->name,
                                               .learner = is_learner(log, i)};
    }
    struct buffer json = {0};
    char *reason = NULL;
    snap_file_v2_json(&json, members, log->row_count, log->retired.ids, log->retired.count, NULL);
    int error = snap_file_write(fs, dir, log->at, conf, buffer_bytes(&json), &reason);
    buffer_free(&json);
    return take_reason(log, error, reason);
}

int restore_log_write(struct restore_log *log, const struct wal_config *wal, const char *snap_dir)
{
    struct raft_conf_state conf = {0};
    for (size_t i = 0; i < log->row_count; i++) {
        raft_ids_add(is_learner(log, i) ? &conf.learners : &conf.voters, log->ids[i]);
    }
    int error = write_snap(log, wal->fs, snap_dir, &conf);
    error = error != 0 ? error : write_wal(log, wal, &conf);
    free(conf.voters.ids);
    free(conf.learners.ids);
    return error;
}
