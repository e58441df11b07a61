#include "chaos/sim/archive.h"

#include "base/check.h"
#include "base/error.h"
#include "chaos/sim/sim_impl.h"
#include "core/backup/rebuild.h"
#include "core/member/replay.h"
#include "snapshot/backup/backup_archive.h"
#include "snapshot/backup/backup_plan.h"
#include "snapshot/backup/backup_proof.h"
#include "tests/support/memory_fs.h"
#include <inttypes.h>
#include <stdlib.h>

#define CLUSTER UINT64_C(0x51)
#define LINEAGE UINT64_C(0x11)
#define EPOCH_S INT64_C(1700000000)

enum { CHECKS = 4 };

struct thing {
    char name[BACKUP_SEGMENT_NAME_BYTES];
    struct buffer content;
};

/* A full backup: the store of a member, as it was. */
struct full {
    struct backend *backend;
    uint64_t index;
};

struct sim_archive {
    struct backup_target target; /* first */
    struct backup_store store;
    struct random random;
    struct thing *things;
    size_t thing_count;
    struct full *fulls;
    size_t full_count;
    uint64_t next_ms;
    bool sound; /* the target does not fail any more */
    struct snapshot_memory open;
};

/* --- a target in memory ------------------------------------------------------------------------------------------- */

static struct sim_archive *of(struct backup_target *target)
{
    return (struct sim_archive *)target;
}

static bool fails(struct sim_archive *a)
{
    return !a->sound && random_below(&a->random, 6) == 0;
}

static struct thing *find(struct sim_archive *a, const char *name)
{
    for (size_t i = 0; i < a->thing_count; i++) {
        if (strcmp(a->things[i].name, name) == 0) {
            return &a->things[i];
        }
    }
    return NULL;
}

static int list(struct backup_target *target, struct backup_listing *out)
{
    struct sim_archive *a = of(target);
    for (size_t i = 0; i < a->thing_count; i++) {
        backup_listing_add(out, a->things[i].name, a->things[i].content.len);
    }
    backup_listing_sort(out);
    return fails(a) ? ERR_IO : 0;
}

static int get(struct backup_target *target, const char *name, size_t max, struct buffer *out)
{
    const struct thing *thing = find(of(target), name);
    CHECK(thing != NULL && thing->content.len <= max);
    buffer_append(out, thing->content.data, thing->content.len);
    return 0;
}

/* It may have been written when the target says that it was not. */
static int put(struct backup_target *target, const char *name, struct bytes content)
{
    struct sim_archive *a = of(target);
    if (fails(a)) {
        return ERR_IO;
    }
    struct thing *thing = find(a, name);
    if (thing == NULL) {
        a->things = mem_realloc(a->things, (a->thing_count + 1) * sizeof *a->things);
        thing = &a->things[a->thing_count++];
        *thing = (struct thing){0};
        memcpy(thing->name, name, strlen(name) + 1);
    }
    thing->content.len = 0;
    buffer_append(&thing->content, content.data, content.len);
    return fails(a) ? ERR_IO : 0;
}

static int open_thing(struct backup_target *target, const char *name, struct snapshot_source **out)
{
    struct sim_archive *a = of(target);
    snapshot_memory_init(&a->open, buffer_bytes(&find(a, name)->content));
    *out = &a->open.source;
    return 0;
}

static void close_thing(struct backup_target *target, struct snapshot_source *source)
{
    (void)target;
    (void)source;
}

struct sim_archive *sim_archive_new(struct sim *s)
{
    static const struct backup_target_ops ops = {
        .list = list, .get = get, .put = put, .open = open_thing, .close = close_thing};
    struct sim_archive *a = mem_zalloc(sizeof *a);
    a->target.ops = &ops;
    a->store = (struct backup_store){.target = &a->target};
    random_seed(&a->random, s->config.seed ^ CLUSTER);
    return a;
}

void sim_archive_free(struct sim_archive *a)
{
    for (size_t i = 0; i < a->thing_count; i++) {
        buffer_free(&a->things[i].content);
    }
    for (size_t i = 0; i < a->full_count; i++) {
        backend_close(a->fulls[i].backend);
    }
    free(a->things);
    free(a->fulls);
    free(a);
}

/* --- full backups ------------------------------------------------------------------------------------------------- */

static int64_t wall_s(const struct sim *s)
{
    return EPOCH_S + (int64_t)(s->now_ms / 1000);
}

static void take_full(struct sim *s, struct sim_archive *a, struct sim_member *m)
{
    struct full full = {.backend = memory_backend_copy(m->backend, backend_open_memory())};
    struct replay *replay;
    CHECK(replay_open(full.backend, &replay, NULL) == 0);
    full.index = replay_at(replay).index;
    struct backup_manifest note = {.time_s = wall_s(s),
                                   .state_s = wall_s(s) + 1,
                                   .revision = replay_revision(replay),
                                   .index = full.index,
                                   .cluster_id = CLUSTER,
                                   .lineage = {.id = LINEAGE, .origin = KV_LINEAGE_BOOTSTRAP},
                                   .proof = backup_proof_at(m->wal, full.index)};
    replay_free(replay);
    backup_manifest_set_name(&note);
    if (full.index > 0 && put(&a->target, note.name, bytes_str("full")) == 0) {
        (void)backup_store_put_manifest(&a->store, &note); /* without it, the next look asks for another backup */
    }
    a->fulls = mem_realloc(a->fulls, (a->full_count + 1) * sizeof *a->fulls);
    a->fulls[a->full_count++] = full; /* the target may have it though it says that it hasn't */
}

/* --- the log ------------------------------------------------------------------------------------------------------ */

static void archive(struct sim *s, struct sim_archive *a, struct sim_member *m)
{
    struct backup_archive work = {
        .store = &a->store, .wal = m->wal, .member_id = m->id, .cluster_id = CLUSTER, .lineage = LINEAGE};
    uint64_t stored = kv_stats(m->kv).stored_index;
    if (stored <= s->check.log_skipped || stored > s->check.log_count || backup_archive_find_end(&work, stored) != 0) {
        return;
    }
    const struct backup_moment now = {
        .time_s = wall_s(s), .index = stored, .revision = sim_entry_at(&s->check, stored)->revision};
    int error = backup_archive_write(&work, &now, 1);
    while (error == 0 && work.last.index < now.index && work.need != BACKUP_NEED_DIVERGED) {
        error = backup_archive_write(&work, &now, 1);
    }
    if (error != 0 && error != ERR_IO && !(error == ERR_CORRUPT_DATA && m->damage.wal_hit)) {
        sim_fail(s, "member %u cannot archive its log: %s", m->slot, a->store.reason);
    }
    if (work.need == BACKUP_NEED_DIVERGED) {
        sim_fail(s, "member %u takes its own cluster's archive for another history", m->slot);
    }
    if (work.need != BACKUP_NEED_NONE || random_below(&a->random, 12) == 0) {
        take_full(s, a, m);
    }
    backup_archive_free(&work);
}

void sim_archive_run(struct sim *s)
{
    struct sim_archive *a = s->archive;
    if (s->config.unarchived || s->now_ms < a->next_ms || s->result->failed) {
        return;
    }
    a->next_ms = s->now_ms + 200 + random_below(&a->random, 3000);
    struct sim_member *m = &s->members[random_below(&a->random, s->member_count)];
    if (m->state == SIM_UP && !m->crashed && !m->leaving && !m->damage.diverged && !sim_disk_dead(m)) {
        memory_fs_quiet(m->disk, true);
        archive(s, a, m);
        memory_fs_quiet(m->disk, false);
    }
}

/* --- what comes back ---------------------------------------------------------------------------------------------- */

static void check_hash(struct sim *s, struct backend *backend, int64_t revision)
{
    const struct model *model = &s->check.model;
    struct kv_hash_result is;
    CHECK(memory_backend_hash(backend, 0, &is) == 0);
    s->result->restores++;
    if (is.current_revision != revision || is.hash != model_hash_kv(model, is.compact_revision, is.hash_revision)) {
        sim_fail(s, "restored to revision %" PRId64 ": it is %" PRId64 " with HashKV %08x, the model has %08x",
                 revision, is.current_revision, is.hash, model_hash_kv(model, is.compact_revision, is.hash_revision));
    }
}

static struct backend *backend_of(const struct sim_archive *a, uint64_t index)
{
    for (size_t i = 0; i < a->full_count; i++) {
        if (a->fulls[i].index == index) {
            return memory_backend_copy(a->fulls[i].backend, backend_open_memory());
        }
    }
    return NULL;
}

static void restore(struct sim *s, const struct backup_lineage *lineage, const struct backup_manifest *backup)
{
    struct sim_archive *a = s->archive;
    struct arena arena = {0};
    struct backup_plan plan;
    int64_t more = backup_reach(lineage, backup).end.revision - backup->revision;
    const struct backup_restore_goal aim = {.revision = backup->revision +
                                                        (int64_t)random_below(&a->random, (uint64_t)more + 1)};
    struct backup_rebuild rebuild = {.store = &a->store, .plan = &plan};
    struct backend *backend = backend_of(a, backup->index);
    CHECK(backend != NULL);
    const char *error = backup_plan_make(&arena, lineage, backup, aim, false, &plan);
    error = error != NULL ? error : backup_rebuild(&rebuild, backend, &arena);
    if (error != NULL) {
        sim_fail(s, "cannot restore revision %" PRId64 ": %s", aim.revision, error);
    } else {
        check_hash(s, backend, aim.revision);
    }
    backend_close(backend);
    arena_free(&arena);
}

void sim_archive_check(struct sim *s)
{
    struct sim_archive *a = s->archive;
    struct backup_catalog catalog;
    a->sound = true;
    CHECK(backup_catalog_read(&a->store, &catalog) == 0);
    const struct backup_lineage *lineage = backup_catalog_lineage(&catalog, LINEAGE);
    for (int i = 0; i < CHECKS && lineage != NULL && lineage->backup_count > 0 && !s->result->failed; i++) {
        restore(s, lineage, &lineage->backups[random_below(&a->random, lineage->backup_count)]);
    }
    backup_catalog_free(&catalog);
}
