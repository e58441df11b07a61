#include "tests/support/memory_member.h"

#include "base/check.h"
#include "core/repair/restart.h"
#include "kv/cluster/members_json.h"
#include "kv/cluster/provenance.h"
#include "raft/wal/wal_salvage.h"
#include "snapshot/export.h"
#include "snapshot/install.h"
#include <stdlib.h>

/* --- backends ----------------------------------------------------------------------------------------------------- */

struct copying {
    enum backend_table table;
    struct buffer ops;
    struct arena arena; /* a long name is valid only during the visit */
};

static bool copy_row(void *arg, struct bytes key, struct bytes value)
{
    struct copying *c = arg;
    const struct backend_op op = {BACKEND_PUT, (uint8_t)c->table, arena_copy(&c->arena, key),
                                  arena_copy(&c->arena, value)};
    buffer_append(&c->ops, &op, sizeof op);
    return true;
}

struct backend *memory_backend_copy(struct backend *from, struct backend *into)
{
    struct copying c = {0};
    struct backend_read *read;
    CHECK(backend_read_begin(from, &read) == 0);
    for (c.table = 0; c.table < BACKEND_TABLES; c.table++) {
        CHECK(backend_scan(read, c.table, (struct bytes){0}, copy_row, &c) == 0);
    }
    const struct backend_batch batch = {.ops = (void *)c.ops.data, .count = c.ops.len / sizeof *batch.ops};
    CHECK(backend_commit(into, &batch) == 0);
    backend_read_end(read);
    buffer_free(&c.ops);
    arena_free(&c.arena);
    return into;
}

int memory_backend_hash(struct backend *backend, int64_t revision, struct kv_hash_result *out)
{
    struct backend_read *view;
    int progress;
    CHECK(backend_view_open(backend, &view) == 0);
    struct kv_hash *hash = kv_hash_new(KV_HASH_KV, revision, view);
    while ((progress = kv_hash_step(hash, 100)) == KV_MORE) {
    }
    *out = kv_hash_result(hash);
    kv_hash_free(hash);
    backend_view_close(view);
    return progress;
}

void memory_kv_close(struct kv *kv)
{
    struct backend *backend = kv_backend(kv);
    kv_close(kv);
    backend_close(backend);
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

void memory_snapshot_of_view(struct backend_read *view, struct buffer *out)
{
    struct snapshot_export *e = snapshot_export_new(view, false);
    while (snapshot_export_plan(e, 1000) == SNAPSHOT_MORE) {
    }
    const size_t bytes = snapshot_export_bytes(e);
    out->len = 0;
    uint8_t *to = buffer_reserve(out, bytes);
    CHECK(snapshot_export_read(e, to, bytes, &out->len) == SNAPSHOT_DONE && out->len == bytes);
    snapshot_export_free(e);
}

void memory_snapshot_of(struct backend *backend, struct buffer *out)
{
    struct backend_read *read;
    CHECK(backend_read_begin(backend, &read) == 0);
    memory_snapshot_of_view(read, out);
    backend_read_end(read);
}

int memory_snapshot_install(struct snapshot_source *source, struct raft_position at, struct backend **out,
                            char **reason)
{
    const struct backend_op copied = kv_provenance_row(KV_COPIED);
    const struct snapshot_install_config config = {.snapshot = "the snapshot",
                                                   .backend = "the database",
                                                   .source = source,
                                                   .into = backend_open_memory(),
                                                   .verify = true,
                                                   .index = at.index,
                                                   .term = at.term,
                                                   .rows = &copied,
                                                   .row_count = at.index != 0};
    struct snapshot_install *install = snapshot_install_new(&config);
    int progress;
    while ((progress = snapshot_install_step(install, 100)) == SNAPSHOT_MORE) {
    }
    if (progress != SNAPSHOT_DONE && reason != NULL) {
        *reason = mem_strdup(snapshot_install_reason(install));
    }
    snapshot_install_free(install);
    if (progress != SNAPSHOT_DONE) {
        backend_close(config.into);
        return progress;
    }
    *out = config.into;
    return 0;
}

int memory_snapshot_open(const struct buffer *snapshot, struct raft_position at, const struct kv_config *config,
                         struct kv **out, char **reason)
{
    struct snapshot_memory memory;
    struct backend *backend = NULL;
    snapshot_memory_init(&memory, buffer_bytes(snapshot));
    int error = memory_snapshot_install(&memory.source, at, &backend, reason);
    error = error != 0 ? error : kv_open(config, backend, out, reason);
    if (error != 0) {
        backend_close(backend);
    }
    return error;
}

/* --- a running member --------------------------------------------------------------------------------------------- */

int memory_scrub_wal(struct wal *wal, const struct wal_fs *fs, char **reason)
{
    struct wal_segment_file *segments = NULL;
    size_t count = 0;
    uint32_t crc = 0;
    int error = wal_list_segments(wal, &segments, &count, reason);
    for (size_t i = 0; error == 0 && i < count; i++) {
        error = wal_check_segment(fs, &segments[i], &crc, reason);
    }
    wal_segment_files_free(segments, count);
    return error;
}

static const char *list_members(struct core *core, struct arena *arena)
{
    struct buffer json = {0};
    size_t count;
    const struct kv_member *members = kv_members(core_kv(core), &count);
    members_json_list(&json, members, count);
    const char *text = arena_printf(arena, "%.*s", (int)json.len, (const char *)json.data);
    buffer_free(&json);
    return text;
}

const char *memory_peer_get(struct core *core, const char *path, struct arena *arena)
{
    static const char version[] = "{\"etcdserver\":\"3.7.1\",\"etcdcluster\":\"3.7.0\",\"storage\":\"3.7.0\"}";
    return strcmp(path, "/members") == 0               ? list_members(core, arena)
           : strcmp(path, "/kedge/repair/status") == 0 ? core_restart_state(core)
           : strcmp(path, "/version") == 0             ? version
                                                       : NULL;
}

int64_t memory_peer_hash_revision(struct bytes body, struct arena *arena)
{
    const char *text = arena_printf(arena, "%.*s", (int)body.len, (const char *)body.data);
    return strtoll(strchr(text, ':') + 1, NULL, 10);
}

void memory_watch_ignore(struct watch_stream *stream, void *arg)
{
    (void)stream, (void)arg;
}
