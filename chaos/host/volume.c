/* Data directories and databases in memory. */
#include "chaos/host/host_impl.h"

#include "base/check.h"
#include <stdlib.h>

struct volume volume_new(void)
{
    return (struct volume){.disk = memory_fs_new()};
}

struct volume volume_copy(const struct volume *from)
{
    struct volume copy = {.disk = memory_fs_copy(from->disk),
                          .backend =
                              from->backend != NULL ? memory_backend_copy(from->backend, backend_open_memory()) : NULL,
                          .fault = from->fault};
    if (from->spare.len > 0) {
        buffer_append(&copy.spare, from->spare.data, from->spare.len);
    }
    return copy;
}

void volume_drop_backend(struct volume *volume)
{
    backend_close(volume->backend);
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
    char *path = mem_printf(HOST_DATA_DIR "/member/%s", marks_explain(NULL, MEMBER_WAS_FORCED).file);
    memory_fs_lose(volume->disk, path);
    free(path);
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

struct backend *volume_open_spare(const struct volume *volume)
{
    struct backend *backend;
    struct snapshot_memory memory;
    snapshot_memory_init(&memory, buffer_bytes(&volume->spare));
    CHECK(memory_snapshot_install(&memory.source, (struct raft_position){0}, &backend, NULL) == 0);
    return backend;
}

static int64_t wall_ms(const void *machine)
{
    return machine_wall_ms(machine);
}

void volume_use_clock(struct volume *volume, const struct machine *m)
{
    memory_fs_set_clock(volume->disk, wall_ms, m);
}

struct wal_config machine_wal(const struct machine *m, const struct volume *volume)
{
    return (struct wal_config){.fs = memory_fs_vtable(volume->disk),
                               .dir = HOST_WAL_DIR,
                               .segment_bytes = m->network->settings.short_wal ? 1024 : 16384,
                               .reserve_bytes = 1024};
}

static size_t list_members(const struct network *network, unsigned members, struct snapshot_restore_member *listed,
                           const char **urls)
{
    size_t count = 0;
    for (unsigned slot = 0; slot < network->count; slot++) {
        urls[slot] = network->members[slot].peer_urls.items[0].text;
        if ((members >> slot & 1) != 0) {
            listed[count++] = (struct snapshot_restore_member){network->members[slot].name, &urls[slot], 1};
        }
    }
    return count;
}

void machine_age(struct machine *m, unsigned members, struct old_counters counters)
{
    struct snapshot_restore_member listed[MACHINES_MAX];
    const char *urls[MACHINES_MAX];
    m->volume.backend = backend_open_memory();
    volume_use_clock(&m->volume, m);
    struct old_member old = {.name = m->network->members[m->slot].name,
                             .token = m->network->token,
                             .members = listed,
                             .member_count = list_members(m->network, members, listed, urls),
                             .counters = counters,
                             .now_s = machine_wall_ms(m) / 1000,
                             .sparse_timeline = true,
                             .backend = m->volume.backend,
                             .wal = machine_wal(m, &m->volume),
                             .data_dir = HOST_DATA_DIR};
    old_member_make(&old);
}

const char *machine_restore(const struct machine *m, unsigned members, struct snapshot_restore_config config,
                            struct volume *out, struct snapshot_restore_result *result, struct arena *arena)
{
    const struct network *network = m->network;
    struct snapshot_restore_member listed[MACHINES_MAX];
    const char *urls[MACHINES_MAX];
    *out = volume_new();
    volume_use_clock(out, m);
    out->backend = backend_open_memory();
    const struct wal_config wal = machine_wal(m, out);
    config.member_count = list_members(network, members, listed, urls);
    config.file = "the snapshot";
    config.data_dir = HOST_SNAP_DIR;
    config.members = listed;
    config.name = network->members[m->slot].name;
    config.token = config.token != NULL ? config.token : network->token;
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
