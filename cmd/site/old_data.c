/* Reads the membership and the position of a stopped member, without reading its keys. */
#include "cmd/site/old_data.h"

#include "base/error.h"
#include "cmd/files/data.h"
#include "cmd/files/received.h"
#include "core/member/history_file.h"
#include "kv/cluster/lineage.h"
#include "kv/cluster/members_json.h"
#include "kv/mvcc/row.h"
#include "kv/recovery/backend_meta.h"
#include "raft/wal/wal_salvage.h"
#include <stdlib.h>

struct reading {
    struct arena *arena;
    struct old_data *old;
};

static bool take_member(void *arg, struct bytes key, struct bytes value)
{
    const struct reading *r = arg;
    struct old_data *old = r->old;
    struct members_json json;
    if (members_json_read(value, r->arena, &json) == 0) {
        old->members = mem_realloc(old->members, (old->member_count + 1) * sizeof *old->members);
        old->members[old->member_count++] = json.member;
    }
    (void)key;
    return true;
}

static bool note_record(void *found, struct bytes key, struct bytes value)
{
    (void)key;
    (void)value;
    *(bool *)found = true;
    return false;
}

/* A backend cannot scan backwards, so this builds the highest revision bit by bit. */
static int64_t last_revision(struct backend_read *read)
{
    int64_t revision = 0;
    for (int64_t bit = INT64_C(1) << 62; bit != 0; bit >>= 1) {
        uint8_t key[ROW_REVISION_MAX];
        bool found = false;
        const size_t len = row_revision_put(key, (struct revision){revision | bit, 0}, false);
        if (backend_scan_lengths(read, BACKEND_KEY, bytes_of(key, len), note_record, &found) == 0 && found) {
            revision |= bit;
        }
    }
    return revision;
}

static int read_records(struct reading *r, struct backend *db)
{
    struct old_data *old = r->old;
    struct backend_read *read;
    struct kv_lineage lineage = {0};
    int error = backend_read_begin(db, &read);
    if (error != 0) {
        return error;
    }
    old->cluster_id = backend_get_number(read, BACKEND_KEDGE, MARK_CLUSTER_ID);
    old->last = (struct raft_position){backend_get_number(read, BACKEND_META, "consistent_index"),
                                       backend_get_number(read, BACKEND_META, "term")};
    old->revision = last_revision(read);
    error = kv_lineage_read(read, &lineage);
    old->lineage = lineage.id;
    old->history = lineage.history;
    old->parent_lineage = lineage.parent;
    old->fork_revision = lineage.fork_revision;
    error = error != 0 ? error : backend_scan(read, BACKEND_MEMBERS, bytes_str(""), take_member, r);
    backend_read_end(read);
    return error;
}

static const char *read_database(struct reading *r, const char *path)
{
    const struct backend_lmdb_config config = {.path = path, .read_only = true, .check_later_above = 1};
    struct backend *db = NULL;
    char *reason = NULL;
    if (data_is_bbolt(config.path)) {
        return "its database is still etcd's";
    }
    int error = backend_open_lmdb(&config, &db, &reason);
    error = error != 0 ? error : read_records(r, db);
    backend_close(db);
    const char *problem = error == 0 ? NULL : arena_printf(r->arena, "%s", reason != NULL ? reason : error_text(error));
    free(reason);
    return problem;
}

/* A snapshot that the member was installing replaces its database. One in etcd's format gives only its position, since
 * its records cannot be read without its keys. member_files_combine reports one that is corrupt. */
static void read_received(struct arena *arena, struct old_data *old)
{
    const struct received received = received_find(arena, old->files.db, old->files.wal_dir, old->last.index);
    if (received.path == NULL) {
        return;
    }
    struct old_data newer = {.files = old->files};
    if (read_database(&(struct reading){arena, &newer}, received.path) == NULL) {
        old_data_free(old);
        *old = newer;
    } else {
        old_data_free(&newer);
    }
    old->last = received.at;
}

static void read_wal(struct old_data *old)
{
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = old->files.wal_dir};
    struct wal_salvage wal;
    uint64_t end;
    if (wal_salvage_after(&config, old->last.index, &wal, &end, NULL) != 0) {
        return;
    }
    if (wal.has_metadata) {
        old->cluster_id = old->cluster_id != 0 ? old->cluster_id : wal.metadata.cluster_id;
    }
    uint64_t filed = 0;
    old->history = history_file_read(config.fs, config.dir, &filed) == 0 && filed != 0 ? filed : old->history;
    old->term = wal.hard_state.term;
    old->write_ms = wal.write_ms != 0 ? wal.write_ms : wal_modified_ms(&config);
    if (old->problem == NULL && wal.first_index <= old->last.index + 1 && wal.last_index > old->last.index) {
        old->last = (struct raft_position){wal.last_index, wal_salvage_term(&wal, wal.last_index)};
    }
    wal_salvage_free(&wal);
}

void old_data_read(struct arena *arena, const char *data_dir, const char *wal_dir, struct old_data *out)
{
    *out = (struct old_data){0};
    const bool exists = member_files_find(arena, data_dir, wal_dir, &out->files);
    out->problem = exists ? read_database(&(struct reading){arena, out}, out->files.db) : "it has no database";
    if (out->problem == NULL) {
        read_received(arena, out);
    }
    read_wal(out);
}

bool old_data_is_unused_restore(const struct old_data *old)
{
    return old->lineage == 0 && old->fork_revision != 0 && old->last.term <= 1;
}

void old_data_free(struct old_data *old)
{
    free(old->members);
}
