/* Data directories in memory, and the ways to make one without a restore. */
#include "chaos/recovery/world_impl.h"

#include "base/check.h"
#include "raft/ids.h"
#include "snapshot/install.h"
#include "tests/support/core_fixture.h"
#include "tests/support/memory_fs.h"
#include "tests/support/memory_start.h"

struct volume volume_new(void)
{
    return (struct volume){.disk = memory_fs_new(), .store = backend_open_memory()};
}

void volume_free(struct volume *volume)
{
    if (volume->disk != NULL) {
        memory_fs_free(volume->disk);
        backend_close(volume->store);
    }
    *volume = (struct volume){0};
}

struct copying {
    enum backend_table table;
    struct buffer ops;
    struct arena arena;
};

static bool copy_row(void *arg, struct bytes key, struct bytes value)
{
    struct copying *c = arg;
    const struct backend_op op = {BACKEND_PUT, (uint8_t)c->table, arena_copy(&c->arena, key),
                                  arena_copy(&c->arena, value)};
    buffer_append(&c->ops, &op, sizeof op);
    return true;
}

struct volume volume_copy(const struct volume *from)
{
    struct volume copy = {memory_fs_copy(from->disk), backend_open_memory(), from->incarnation};
    struct copying c = {0};
    struct backend_read *read;
    CHECK(backend_read_begin(from->store, &read) == 0);
    for (c.table = 0; c.table < BACKEND_TABLES; c.table++) {
        CHECK(backend_scan(read, c.table, (struct bytes){0}, copy_row, &c) == 0);
    }
    backend_read_end(read);
    const struct backend_batch batch = {.ops = (void *)c.ops.data, .count = c.ops.len / sizeof *batch.ops};
    CHECK(backend_commit(copy.store, &batch) == 0);
    buffer_free(&c.ops);
    arena_free(&c.arena);
    return copy;
}

struct wal_config volume_wal(const struct world *w, const struct volume *volume)
{
    return (struct wal_config){.fs = memory_fs_vtable(volume->disk),
                               .dir = "wal",
                               .segment_bytes = w->short_wal ? 1024 : 16384,
                               .reserve_bytes = 1024};
}

void volume_export(struct backend *store, struct buffer *out)
{
    struct backend_read *read;
    CHECK(backend_read_begin(store, &read) == 0);
    core_fixture_export(read, out);
    backend_read_end(read);
}

int volume_install(struct snapshot_source *source, struct raft_position at, struct backend *into)
{
    const struct snapshot_install_config config = {.image = "snapshot",
                                                   .store = "store",
                                                   .source = source,
                                                   .into = into,
                                                   .verify = true,
                                                   .index = at.index,
                                                   .term = at.term};
    struct snapshot_install *install = snapshot_install_new(&config);
    int progress;
    while ((progress = snapshot_install_step(install, 1000)) == SNAPSHOT_MORE) {
    }
    snapshot_install_free(install);
    return progress;
}

uint64_t volume_applied_index(const struct volume *volume)
{
    struct kv *kv;
    CHECK(kv_open(&(struct kv_config){.member_id = 1}, volume->store, &kv, NULL) == 0);
    uint64_t index = kv_applied_index(kv);
    kv_close(kv);
    return index;
}

const struct snapshot_restore_member *cluster_members(const struct cluster *c, struct arena *arena)
{
    struct snapshot_restore_member *members = arena_zalloc(arena, NODES * sizeof *members);
    for (unsigned i = 0; i < NODES; i++) {
        const char **url = arena_alloc(arena, sizeof *url);
        *url = arena_printf(arena, "http://m%u.site%u.test:2380", i, c->site);
        members[i] = (struct snapshot_restore_member){arena_printf(arena, "m%u", i), url, 1};
    }
    return members;
}

const char *cluster_token(const struct cluster *c, struct arena *arena)
{
    return arena_printf(arena, "token-%u", c->token);
}

static struct volume with_wal(const struct world *w, struct wal_metadata metadata, const struct raft_entry *entries,
                              size_t count)
{
    struct volume volume = volume_new();
    const struct wal_config config = volume_wal(w, &volume);
    const struct raft_hard_state state = {.term = count > 0, .commit = count};
    struct wal *wal;
    CHECK(wal_create(&config, metadata, entries, count, &state, &wal, NULL) == 0);
    wal_close(wal);
    return volume;
}

struct volume volume_bootstrap(const struct cluster *c, unsigned slot)
{
    struct arena arena = {0};
    const struct snapshot_restore_member *members = cluster_members(c, &arena);
    struct raft_entry entries[NODES] = {0};
    uint64_t ids[NODES] = {0};
    for (unsigned i = 0; i < c->size; i++) {
        ids[i] = ids_member(members[i].peer_urls, 1, cluster_token(c, &arena));
        struct bytes change = kv_bootstrap_conf_change(ids[i], members[i].name, members[i].peer_urls, 1, &arena);
        entries[i] =
            (struct raft_entry){.index = i + 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(change)};
    }
    struct volume volume =
        with_wal(c->world, (struct wal_metadata){ids[slot], ids_cluster(ids, c->size)}, entries, c->size);
    for (unsigned i = 0; i < c->size; i++) {
        shared_unref(entries[i].data);
    }
    arena_free(&arena);
    return volume;
}

struct volume volume_join(const struct cluster *c, uint64_t id)
{
    return with_wal(c->world, (struct wal_metadata){id, c->id}, NULL, 0);
}

void volume_force_new(struct world *w, struct volume *volume)
{
    const struct wal_config wal = volume_wal(w, volume);
    const struct start_settings settings = {.self = {.name = "member"},
                                            .force_new_cluster = true,
                                            .lineage_id = random_next(&w->random) | 1,
                                            .log = {.fs = wal.fs, .data_dir = "data"},
                                            .wal = wal,
                                            .snap_dir = "snap"};
    struct memory_start m;
    memory_start_init(&m, &settings, &volume->store);
    m.wall_ms = WORLD_EPOCH_MS + (int64_t)w->now_ms;
    CHECK(start_run(&m.start) == START_READY, "%s", m.start.why);
    CHECK(repair_marks_clear(&settings.log, REPAIR_MARK_FORCED) == 0);
    memory_start_free(&m);
}
