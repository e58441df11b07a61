/* Damages a member's files and its store. The in-memory store has no blocks, so its damage is modeled by the effect: it
 * does not open, a later read fails, it is lost, it returns to an older commit, or one row silently differs. */
#include "base/check.h"
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "chaos/sim/snapshot.h"
#include "kv/mvcc/row.h"
#include "tests/support/memory_fs.h"
#include <stdlib.h>

enum { SECTOR = 512, BLOCK = 4096 };

/* One fault in one file. It affects the bytes from..to. */
struct hit {
    enum sim_damage_count kind;
    size_t from, to;
};

static struct random *rnd(struct sim_member *m)
{
    return &m->sim->random;
}

/* --- blocks ------------------------------------------------------------------------------------------------------- */

/* A fault at an offset of a file of `len` bytes. */
static struct hit plan_hit(struct sim_member *m, size_t offset, size_t len)
{
    static const enum sim_damage_count kinds[] = {SIM_BIT_FLIPPED,     SIM_BIT_FLIPPED,      SIM_BLOCK_ZEROED,
                                                  SIM_BLOCK_ZEROED,    SIM_BLOCK_UNREADABLE, SIM_BLOCK_ROLLED_BACK,
                                                  SIM_BLOCK_MISPLACED, SIM_FILE_TRUNCATED,   SIM_FILE_LOST};
    enum sim_damage_count kind = kinds[random_below(rnd(m), sizeof kinds / sizeof kinds[0])];
    size_t block = kind == SIM_BLOCK_UNREADABLE || sim_chance(m->sim, 4) ? BLOCK : SECTOR,
           from = offset / block * block;
    switch (kind) {
    case SIM_BIT_FLIPPED:
        return (struct hit){kind, offset, offset + 1};
    case SIM_FILE_TRUNCATED:
        return (struct hit){kind, sim_chance(m->sim, 2) ? offset : from, len};
    case SIM_FILE_LOST:
        return (struct hit){kind, 0, len};
    default:
        return (struct hit){kind, from, from + block < len ? from + block : len};
    }
}

/* What the affected bytes of `content` become. `old` is an earlier content of the same file. */
static void replacement(struct sim_member *m, struct hit hit, struct bytes content, struct bytes old, uint8_t *out)
{
    size_t len = hit.to - hit.from, from = hit.from;
    struct bytes source = {0};
    memset(out, 0, len);
    if (hit.kind == SIM_BIT_FLIPPED) {
        out[0] = content.data[from] ^ (uint8_t)(1U << random_below(rnd(m), 8));
    } else if (hit.kind == SIM_BLOCK_ROLLED_BACK) {
        source = old;
    } else if (hit.kind == SIM_BLOCK_MISPLACED) {
        source = content;
        from = random_below(rnd(m), content.len) / SECTOR * SECTOR;
    }
    if (from < source.len) {
        memcpy(out, source.data + from, source.len - from < len ? source.len - from : len);
    }
}

static bool has_old_copy(const struct sim_member *m)
{
    return m->damage.old_disk != NULL && m->damage.old_id == m->id;
}

static void hit_file(struct sim_member *m, const char *path, struct hit hit)
{
    uint8_t block[BLOCK];
    struct bytes content = memory_fs_get(m->disk, path);
    if (content.len < hit.to) {
        return; /* an earlier hit has removed these bytes */
    }
    sim_damage_count(m, hit.kind);
    sim_trace(m->sim, path, hit.from, hit.to);
    if (hit.kind == SIM_FILE_LOST) {
        memory_fs_lose(m->disk, path);
    } else if (hit.kind == SIM_FILE_TRUNCATED) {
        memory_fs_shorten(m->disk, path, hit.from);
    } else if (hit.kind == SIM_BLOCK_UNREADABLE) {
        memory_fs_unreadable(m->disk, path, hit.from, hit.to - hit.from);
    } else {
        replacement(m, hit, content, has_old_copy(m) ? memory_fs_get(m->damage.old_disk, path) : (struct bytes){0},
                    block);
        memory_fs_overwrite(m->disk, path, hit.from, bytes_of(block, hit.to - hit.from));
    }
}

/* For the files that the simulator keeps in buffers. */
static void hit_buffer(struct sim_member *m, struct buffer *file, struct hit hit)
{
    uint8_t block[BLOCK];
    sim_damage_count(m, hit.kind);
    if (hit.kind == SIM_FILE_LOST || hit.kind == SIM_FILE_TRUNCATED || hit.kind == SIM_BLOCK_UNREADABLE) {
        file->len = hit.from;
    } else {
        replacement(m, hit, buffer_bytes(file), (struct bytes){0}, block);
        memcpy(file->data + hit.from, block, hit.to - hit.from);
    }
}

/* --- the WAL ------------------------------------------------------------------------------------------------------ */

static void note_wal_hit(struct sim_member *m, const struct sim_wal_map *map, size_t segment, struct hit hit)
{
    m->damage.wal_hit = true;
    m->damage.needs_peer |= SIM_PLACE(segment, hit.to) > map->applied_write;
    sim_damage_count(m, SIM_HIT_WAL);
    hit_file(m, map->segments[segment].path, hit);
}

/* Before the last write. Most hits are near the end, where the entries are that the store has not applied. */
static void hit_wal(struct sim_member *m, const struct sim_wal_map *map)
{
    for (int tries = 0; tries < 20 && map->count > 0; tries++) {
        size_t segment = sim_chance(m->sim, 2) ? map->count - 1 : random_below(rnd(m), map->count);
        size_t len = map->segments[segment].bytes;
        if (len == 0) {
            continue;
        }
        size_t back = 1 + random_below(rnd(m), len > 1500 && sim_chance(m->sim, 2) ? 1500 : len);
        struct hit hit = plan_hit(m, len - back, len);
        if (SIM_PLACE(segment, hit.to) <= map->last_write) {
            note_wal_hit(m, map, segment, hit);
            return;
        }
    }
}

static void drop_backend(struct sim_member *m)
{
    backend_close(m->backend);
    m->backend = NULL;
    m->commits_reported = 0;
}

static void roll_backend_back(struct sim_member *m)
{
    drop_backend(m);
    m->backend = memory_backend_copy(m->damage.old_backend, backend_open_memory());
    m->commits_reported = backend_memory_commits(m->backend);
}

static void replace_disk(struct sim_member *m, struct memory_fs *disk)
{
    memory_fs_free(m->disk);
    m->disk = disk;
    m->full = false;
    m->left_index.len = 0;
    sim_snapshot_remove_files(m);
}

void sim_damage_wal_end(struct sim_member *m)
{
    m->damage.excuse = SIM_LEADER_REMEMBERS;
    m->damage.wal_hit = m->damage.needs_peer = m->damage.may_lose_id = true;
    m->damage.hits_today += 2; /* the WAL or the store may be repaired before the leader is heard */
    if (has_old_copy(m) && sim_chance(m->sim, 3)) {
        sim_damage_count(m, SIM_DISK_ROLLED_BACK);
        replace_disk(m, memory_fs_copy(m->damage.old_disk));
        roll_backend_back(m);
        return;
    }
    struct sim_wal_map map;
    sim_wal_map(m, 0, &map);
    size_t last = map.count - 1, len = map.segments[last].bytes;
    size_t offset = sim_between(m->sim, (uint32_t)map.last_write, len - 1);
    sim_damage_count(m, SIM_HIT_WAL_END);
    hit_file(m, map.segments[last].path, plan_hit(m, offset, len));
    sim_wal_map_free(&map);
}

void sim_damage_lose_wal(struct sim_member *m, bool whole_disk)
{
    m->damage.wal_hit = m->damage.needs_peer = m->damage.may_lose_id = true;
    m->damage.hits_today++;
    sim_damage_count(m, whole_disk ? SIM_DISK_LOST : SIM_WAL_LOST);
    if (whole_disk) {
        replace_disk(m, memory_fs_new());
        drop_backend(m);
        return;
    }
    struct sim_wal_map map;
    sim_wal_map(m, 0, &map);
    for (size_t i = 0; i < map.count; i++) {
        memory_fs_lose(m->disk, map.segments[i].path);
    }
    sim_wal_map_free(&map);
}

/* --- other files -------------------------------------------------------------------------------------------------- */

static void hit_file_named(struct sim_member *m, const char *suffix, enum sim_damage_count target)
{
    char *chosen = NULL;
    const char *path;
    for (size_t i = 0, seen = 0; (path = memory_fs_path(m->disk, i)) != NULL; i++) {
        size_t len = strlen(path);
        if (len > strlen(suffix) && strcmp(path + len - strlen(suffix), suffix) == 0 && sim_chance(m->sim, ++seen)) {
            free(chosen);
            chosen = mem_strdup(path);
        }
    }
    size_t len = chosen == NULL ? 0 : memory_fs_get(m->disk, chosen).len;
    if (len > 0) {
        sim_damage_count(m, target);
        hit_file(m, chosen, plan_hit(m, random_below(rnd(m), len), len));
    }
    free(chosen);
}

static void hit_index_cache(struct sim_member *m)
{
    size_t len = m->left_index.len;
    if (len > 0) {
        sim_damage_count(m, SIM_HIT_INDEX_CACHE);
        hit_buffer(m, &m->left_index, plan_hit(m, random_below(rnd(m), len), len));
    }
}

/* A Raft snapshot has no checksum, as in etcd, so an altered value in it is just another diverged row. It only gets
 * the faults that shorten it. */
bool sim_damage_snapshot(struct sim_member *m, struct buffer *file, bool has_checksum)
{
    if (!m->damage.snapshot_doomed || file->len == 0) {
        return false;
    }
    struct hit hit = plan_hit(m, random_below(rnd(m), file->len), file->len);
    if (!has_checksum && hit.kind != SIM_FILE_LOST) {
        hit.kind = SIM_FILE_TRUNCATED;
    }
    m->damage.snapshot_doomed = false;
    m->damage.needs_peer = true; /* the WAL may already have its checkpoint */
    m->damage.hits_today++;
    sim_damage_count(m, SIM_HIT_SNAPSHOT);
    hit_buffer(m, file, hit);
    return true;
}

/* --- the store ---------------------------------------------------------------------------------------------------- */

static void hit_backend(struct sim_member *m)
{
    uint64_t kind = random_below(rnd(m), m->state == SIM_UP ? 2 : 4);
    if (m->backend == NULL) {
        return;
    }
    m->damage.needs_peer = true;
    if (kind < 2) {
        m->damage.backend = kind == 0 ? SIM_BACKEND_BAD_OPEN : SIM_BACKEND_BAD_READ;
        sim_damage_count(m, kind == 0 ? SIM_BACKEND_UNOPENABLE : SIM_BACKEND_UNREADABLE);
    } else if (kind == 2 && has_old_copy(m)) {
        sim_damage_count(m, SIM_BACKEND_ROLLED_BACK);
        roll_backend_back(m);
    } else {
        sim_damage_count(m, SIM_BACKEND_LOST);
        m->damage.backend = SIM_BACKEND_SOUND;
        drop_backend(m);
    }
}

/* Keeps the newest row that has a value, with one bit of the value flipped. */
static bool alter_row(void *arg, struct bytes key, struct bytes value)
{
    struct sim_damage *d = arg;
    struct row_fields row;
    if (row_decode(value, &row) == 0 && row.value.len > 0) {
        d->row_key.len = d->row_value.len = 0;
        buffer_append(&d->row_key, key.data, key.len);
        buffer_append(&d->row_value, value.data, value.len);
        d->row_value.data[row.value.data - value.data] ^= 1;
    }
    return true;
}

void sim_damage_row(struct sim_member *m)
{
    struct sim_damage *d = &m->damage;
    struct backend_read *read;
    d->row_key.len = 0;
    CHECK(backend_read_begin(m->backend, &read) == 0);
    CHECK(backend_scan(read, BACKEND_KEY, (struct bytes){0}, alter_row, d) == 0);
    backend_read_end(read);
    if (d->row_key.len == 0) {
        return;
    }
    struct backend_op put = {BACKEND_PUT, BACKEND_KEY, buffer_bytes(&d->row_key), buffer_bytes(&d->row_value)};
    CHECK(backend_commit(m->backend, &(struct backend_batch){.ops = &put, .count = 1}) == 0);
    m->commits_reported = backend_memory_commits(m->backend);
    d->diverged = d->needs_peer = true;
    d->hits_today++;
    m->sim->check.model.may_be_corrupt = true;
    sim_damage_count(m, SIM_ROW_ALTERED);
}

bool sim_damage_has_row(struct sim_member *m)
{
    struct backend_read *read;
    struct bytes value;
    if (m->damage.row_key.len == 0 || m->backend == NULL) {
        return false;
    }
    CHECK(backend_read_begin(m->backend, &read) == 0);
    bool has = backend_get(read, BACKEND_KEY, buffer_bytes(&m->damage.row_key), &value) == 0 &&
               bytes_equal(value, buffer_bytes(&m->damage.row_value));
    backend_read_end(read);
    return has;
}

/* --- a member ----------------------------------------------------------------------------------------------------- */

static uint64_t stored_index(struct sim_member *m)
{
    struct kv *kv;
    if (m->state == SIM_UP) {
        return kv_stats(m->kv).stored_index;
    }
    const struct kv_config config = sim_kv_config(m);
    CHECK(kv_open(&config, m->backend, &kv, NULL) == 0);
    uint64_t index = kv_applied_index(kv);
    kv_close(kv);
    return index;
}

void sim_damage_detectably(struct sim_member *m)
{
    struct sim_wal_map map;
    sim_wal_map(m, stored_index(m), &map);
    for (uint64_t hits = sim_chance(m->sim, 2) ? 1 : sim_between(m->sim, 2, 3); hits > 0; hits--) {
        uint64_t target = random_below(rnd(m), 11);
        m->damage.hits_today += target < 8;
        if (target < 5) {
            hit_wal(m, &map);
        } else if (target < 8) {
            hit_backend(m);
        } else if (target == 8) {
            hit_file_named(m, ".snap", SIM_HIT_SNAP_FILE);
        } else if (target == 9) {
            hit_file_named(m, "repairs.log", SIM_HIT_REPAIR_LOG);
        } else {
            hit_index_cache(m);
        }
    }
    m->damage.snapshot_doomed = sim_chance(m->sim, 4);
    sim_wal_map_free(&map);
}

static void free_copy(struct sim_damage *d)
{
    if (d->old_disk != NULL) {
        memory_fs_free(d->old_disk);
        backend_close(d->old_backend);
    }
}

void sim_damage_keep_copy(struct sim_member *m)
{
    struct sim_damage *d = &m->damage;
    if (!has_old_copy(m) || sim_chance(m->sim, 2)) {
        free_copy(d);
        d->old_disk = memory_fs_copy(m->disk);
        d->old_backend = memory_backend_copy(m->backend, backend_open_memory());
        d->old_id = m->id;
    }
}

void sim_damage_free(struct sim_damage *damage)
{
    free_copy(damage);
    buffer_free(&damage->row_key);
    buffer_free(&damage->row_value);
    *damage = (struct sim_damage){0};
}
