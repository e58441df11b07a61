/* Creates the membership and the initial WAL of a restored cluster. */
#include "snapshot/restore/restore_log.h"

#include "base/buffer_move.h"
#include "base/canary.h"
#include "base/check.h"
#include "base/error.h"
#include "kv/cluster/members_json.h"
#include "kv/recovery/backend_meta.h"
#include "raft/codec.h"
#include "raft/ids.h"
#include "raft/wal/snap_file.h"
#include "raft/wal/takeover_file.h"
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
    const struct snapshot_takeover *takeover = log->config->takeover;
    return takeover != NULL && (takeover->history == 0 || CANARY(RESTORE_SERVES_ALONE)) &&
           log->ids[i] != log->member_id;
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
    *log = (struct restore_log){.config = config, .chosen = config->members, .row_count = config->member_count};
    const struct snapshot_takeover *takeover = config->takeover;
    if (takeover != NULL && takeover->dismisses) {
        raft_ids_add(&log->dismissed, takeover->cluster_id);
        for (size_t i = 0; i < takeover->founder_count; i++) {
            raft_ids_add(&log->dismissed, takeover->founders[i]);
        }
    }
}

void restore_log_note_id(struct restore_log *log, struct bytes key)
{
    const uint64_t id = strtoull(arena_printf(&log->arena, "%.*s", (int)key.len, (const char *)key.data), NULL, 16);
    if (log->dismissed.count > 0 && id != 0) {
        raft_ids_add(&log->dismissed, id);
    }
}

void restore_log_note_member(struct restore_log *log, struct bytes value)
{
    const struct snapshot_takeover *takeover = log->config->takeover;
    struct members_json json;
    const struct kv_member *m = &json.member;
    if (takeover != NULL && takeover->completes_members && members_json_read(value, &log->arena, &json) == 0 &&
        !m->learner && *m->name != '\0' && m->peer_url_count > 0) {
        log->source_voters =
            mem_realloc(log->source_voters, (log->source_voter_count + 1) * sizeof *log->source_voters);
        log->source_voters[log->source_voter_count++] =
            (struct snapshot_restore_member){m->name, (const char *const *)m->peer_urls, m->peer_url_count};
    }
}

static bool source_has(const struct restore_log *log, const struct snapshot_restore_member *member)
{
    const uint64_t id = ids_member(member->peer_urls, member->peer_url_count, "");
    size_t namesakes = 0;
    bool found = false;
    for (size_t i = 0; i < log->source_voter_count; i++) {
        const struct snapshot_restore_member *m = &log->source_voters[i];
        if (strcmp(m->name, member->name) == 0) {
            namesakes++;
            found |= ids_member(m->peer_urls, m->peer_url_count, "") == id;
        }
    }
    return found && namesakes == 1;
}

/* kubeadm gives each member an --initial-cluster that ends with that member. */
static void complete_members(struct restore_log *log)
{
    for (size_t i = 0; i < log->row_count; i++) {
        if (!source_has(log, &log->chosen[i])) {
            return;
        }
    }
    log->chosen = log->source_voters;
    log->row_count = log->source_voter_count;
}

void restore_log_plan(struct restore_log *log)
{
    const struct snapshot_restore_config *config = log->config;
    const struct snapshot_takeover *takeover = config->takeover;
    complete_members(log);
    const size_t count = log->row_count;
    log->at = (struct raft_position){.index = count, .term = 1};
    log->members = arena_alloc(&log->arena, (count + 1) * sizeof *log->members);
    log->ids = arena_alloc(&log->arena, (count + 1) * sizeof *log->ids);
    log->rows = arena_zalloc(&log->arena, (count + 1) * sizeof *log->rows);
    for (size_t i = 0; i < count; i++) {
        const struct snapshot_restore_member *m = &log->chosen[i];
        log->members[i] = m;
        log->ids[i] = ids_member(m->peer_urls, m->peer_url_count, config->token);
        log->member_id = strcmp(m->name, config->name) == 0 ? log->ids[i] : log->member_id;
    }
    CHECK(log->member_id != 0, "%s is not a member", config->name);
    log->cluster_id = takeover != NULL ? takeover->cluster_id : ids_cluster(log->ids, count);
    sort_members(log);
    for (size_t i = 0; i < count; i++) {
        set_row(log, i);
    }
    log->marks[0] = mark(log, MARK_CLUSTER_ID, log->cluster_id);
    log->marks[1] = mark(log, MARK_MEMBER_ID, log->member_id);
    log->marks[2] = mark(log, MARK_RESTORED, log->at.index);
}

void restore_log_free(struct restore_log *log)
{
    free(log->source_voters);
    free(log->dismissed.ids);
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
    return buffer_move_bytes(&data, &log->arena);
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
    const struct snapshot_takeover *takeover = log->config->takeover;
    /* As in etcdutl's WAL, the vote goes to the lowest member ID. */
    const struct raft_hard_state state = {.term = takeover != NULL && takeover->term > 1 ? takeover->term : 1,
                                          .vote = conf->voters.ids[0],
                                          .commit = log->at.index};
    struct raft_entry *entries = entries_of(log);
    struct wal *wal;
    char *reason = NULL;
    int error = wal_create(config, (struct wal_metadata){log->member_id, log->cluster_id}, entries, log->row_count,
                           &state, &wal, &reason);
    if (error == 0) {
        wal_set_write_time(wal, takeover != NULL ? takeover->command_ms : 0);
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
    snap_file_v2_json(&json, members, log->row_count, log->dismissed.ids, log->dismissed.count, NULL);
    int error = snap_file_write(fs, dir, log->at, conf, buffer_bytes(&json), &reason);
    buffer_free(&json);
    return take_reason(log, error, reason);
}

int restore_log_write(struct restore_log *log, const struct wal_config *wal, const char *snap_dir, uint64_t source)
{
    struct raft_conf_state conf = {0};
    for (size_t i = 0; i < log->row_count; i++) {
        raft_ids_add(is_learner(log, i) ? &conf.learners : &conf.voters, log->ids[i]);
    }
    int error = write_snap(log, wal->fs, snap_dir, &conf);
    error = error != 0 ? error : write_wal(log, wal, &conf);
    if (error == 0 && log->config->takeover != NULL) {
        const struct takeover_file record = {
            log->member_id, log->config->takeover->command_ms, source,
            log->row_count, log->config->takeover->replaced,   log->config->takeover->boot};
        error = take_reason(log, takeover_file_write(wal->fs, snap_dir, &record), NULL);
    }
    free(conf.voters.ids);
    free(conf.learners.ids);
    return error;
}
