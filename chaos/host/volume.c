/* Data directories and databases in memory. */
#include "chaos/host/host_impl.h"

#include "base/check.h"
#include "kv/cluster/provenance.h"
#include "snapshot/install.h"
#include "tests/support/core_fixture.h"

/* --- databases ---------------------------------------------------------------------------------------------------- */

struct copying {
    enum backend_table table;
    struct buffer ops;
};

static bool copy_row(void *arg, struct bytes key, struct bytes value)
{
    struct copying *c = arg;
    const struct backend_op op = {BACKEND_PUT, (uint8_t)c->table, key, value};
    buffer_append(&c->ops, &op, sizeof op);
    return true;
}

struct backend *volume_backend_copy(struct backend *backend)
{
    struct backend *copy = backend_open_memory();
    struct copying c = {0};
    struct backend_read *read;
    CHECK(backend_read_begin(backend, &read) == 0);
    for (c.table = 0; c.table < BACKEND_TABLES; c.table++) {
        CHECK(backend_scan(read, c.table, (struct bytes){0}, copy_row, &c) == 0);
    }
    const struct backend_batch batch = {.ops = (void *)c.ops.data, .count = c.ops.len / sizeof *batch.ops};
    CHECK(backend_commit(copy, &batch) == 0);
    backend_read_end(read);
    buffer_free(&c.ops);
    return copy;
}

void volume_backend_export(struct backend *backend, struct buffer *out)
{
    struct backend_read *read;
    CHECK(backend_read_begin(backend, &read) == 0);
    core_fixture_export(read, out);
    backend_read_end(read);
}

int volume_backend_install(struct snapshot_source *source, struct raft_position at, struct backend *into)
{
    const struct backend_op copied = kv_provenance_row(KV_COPIED);
    const struct snapshot_install_config config = {.snapshot = "snapshot",
                                                   .backend = "store",
                                                   .source = source,
                                                   .into = into,
                                                   .verify = true,
                                                   .index = at.index,
                                                   .term = at.term,
                                                   .rows = &copied,
                                                   .row_count = at.index != 0};
    struct snapshot_install *install = snapshot_install_new(&config);
    int progress;
    while ((progress = snapshot_install_step(install, 1000)) == SNAPSHOT_MORE) {
    }
    snapshot_install_free(install);
    return progress;
}

struct backend *backend_from_snapshot(const struct buffer *snapshot, struct raft_position at)
{
    struct backend *backend = backend_open_memory();
    struct snapshot_memory memory;
    snapshot_memory_init(&memory, buffer_bytes(snapshot));
    CHECK(volume_backend_install(&memory.source, at, backend) == SNAPSHOT_DONE);
    return backend;
}

/* --- volumes ------------------------------------------------------------------------------------------------------ */

struct volume volume_new(void)
{
    return (struct volume){.disk = memory_fs_new()};
}

struct volume volume_copy(const struct volume *from)
{
    struct volume copy = {.disk = memory_fs_copy(from->disk),
                          .backend = from->backend != NULL ? volume_backend_copy(from->backend) : NULL,
                          .fault = from->fault};
    if (from->spare.len > 0) {
        buffer_append(&copy.spare, from->spare.data, from->spare.len);
    }
    return copy;
}

void volume_drop_backend(struct volume *volume)
{
    if (volume->backend != NULL) {
        backend_close(volume->backend);
    }
    volume->backend = NULL;
    volume->fault = BACKEND_SOUND;
}

void volume_free(struct volume *volume)
{
    if (volume->disk != NULL) {
        memory_fs_free(volume->disk);
    }
    volume_drop_backend(volume);
    buffer_free(&volume->spare);
    *volume = (struct volume){0};
}

void volume_allow_forcing(struct volume *volume)
{
    memory_fs_lose(volume->disk, HOST_DATA_DIR "/member/repair-forced");
}

uint64_t volume_applied_index(const struct volume *volume)
{
    struct kv *kv;
    if (volume->backend == NULL) {
        return 0;
    }
    CHECK(kv_open(&(struct kv_config){.member_id = 1}, volume->backend, &kv, NULL) == 0);
    const uint64_t index = kv_applied_index(kv);
    kv_close(kv);
    return index;
}

struct wal_config machine_wal(const struct machine *m, const struct volume *volume)
{
    return (struct wal_config){.fs = memory_fs_vtable(volume->disk),
                               .dir = HOST_WAL_DIR,
                               .segment_bytes = m->network->settings.short_wal ? 1024 : 16384,
                               .reserve_bytes = 1024};
}

const char *machine_restore(const struct machine *m, unsigned members, struct snapshot_restore_config config,
                            struct volume *out, struct snapshot_restore_result *result, struct arena *arena)
{
    const struct network *network = m->network;
    struct snapshot_restore_member listed[MACHINES_MAX];
    const char *urls[MACHINES_MAX];
    *out = volume_new();
    out->backend = backend_open_memory();
    const struct wal_config wal = machine_wal(m, out);
    for (unsigned slot = 0; slot < network->count; slot++) {
        urls[slot] = network->members[slot].peer_urls.items[0].text;
        if ((members >> slot & 1) != 0) {
            listed[config.member_count++] =
                (struct snapshot_restore_member){network->members[slot].name, &urls[slot], 1};
        }
    }
    config.file = "the snapshot";
    config.data_dir = HOST_SNAP_DIR;
    config.members = listed;
    config.name = network->members[m->slot].name;
    config.token = network->token;
    config.into = out->backend;
    config.wal = &wal;
    struct snapshot_restore *restore = snapshot_restore_new(&config);
    int progress;
    while ((progress = snapshot_restore_step(restore, 1000)) == SNAPSHOT_MORE) {
    }
    const char *error = progress == SNAPSHOT_DONE ? NULL : arena_printf(arena, "%s", snapshot_restore_reason(restore));
    *result = *snapshot_restore_result(restore);
    snapshot_restore_free(restore);
    return error;
}
