/* `kedgeutl snapshot restore`: the steps of cmd/snapshot/, with stores in memory in place of files. */
#include "chaos/recovery/world_impl.h"

#include "core/backup/rebuild.h"
#include "snapshot/stream/wrapping.h"
#include <inttypes.h>
#include <stdio.h>

static const char *make_volume(struct restore *r, struct snapshot_restore_config config, struct arena *arena)
{
    const struct cluster *c = r->cluster;
    config.bump_revision = r->bump;
    config.parent_lineage = r->lineage;
    return machine_restore(&c->nodes[r->slot].machine, cluster_slots(c) | 1U << r->slot, config, &r->volume, &r->result,
                           arena);
}

static const char *from_bytes(struct restore *r, const struct buffer *bytes, struct arena *arena)
{
    struct snapshot_memory memory;
    snapshot_memory_init(&memory, buffer_bytes(bytes));
    return make_volume(r, (struct snapshot_restore_config){.source = &memory.source, .skip_hash_check = true}, arena);
}

static const char *from_save(struct world *w, struct restore *r, struct arena *arena)
{
    const struct object *object = bucket_find(w, SAVED_KEY);
    r->writer = object != NULL ? object->writer : NULL;
    return object != NULL ? from_bytes(r, &object->data, arena) : "nothing was saved";
}

static const char *replay(struct world *w, struct restore *r, struct backup_rebuild *rebuild,
                          const struct buffer *backup, struct arena *arena)
{
    struct backend *backend = NULL;
    struct snapshot_memory memory;
    struct snapshot_wrapping wrapping;
    struct buffer rebuilt = {0};
    snapshot_memory_init(&memory, buffer_bytes(backup));
    bool readable = snapshot_wrapping_open(&wrapping, &memory.source, NULL) == 0 &&
                    memory_snapshot_install(wrapping.inside, (struct raft_position){0}, &backend, NULL) == 0;
    snapshot_wrapping_close(&wrapping);
    const char *error = readable ? backup_rebuild(rebuild, backend, arena) : "the backup is corrupt";
    if (error == NULL) {
        memory_snapshot_of(backend, &rebuilt);
        error = from_bytes(r, &rebuilt, arena);
        world_count(w, RECOVERY_REPLAYED);
    }
    buffer_free(&rebuilt);
    backend_close(backend);
    return error;
}

static const struct object *file_of(struct world *w, const struct restore *r, const char *name, struct arena *arena)
{
    return bucket_find(w, arena_printf(arena, "%u/%s", r->prefix, name));
}

static const char *follow_plan(struct world *w, struct restore *r, struct backup_store *store,
                               const struct backup_plan *plan, struct arena *arena)
{
    struct backup_rebuild rebuild = {.store = store, .plan = plan};
    const struct object *backup = file_of(w, r, plan->backup->name, arena);
    struct snapshot_memory memory;
    if (backup == NULL || backup->unreadable) {
        return "the backup cannot be read";
    }
    r->lineage = plan->backup->lineage.id;
    snprintf(r->backup, sizeof r->backup, "%s", plan->backup->name);
    snapshot_memory_init(&memory, buffer_bytes(&backup->data));
    const struct snapshot_restore_config config = {.source = &memory.source, .at_revision = plan->cut_revision};
    const char *error =
        plan->segment_count > 0 ? replay(w, r, &rebuild, &backup->data, arena) : backup_rebuild(&rebuild, NULL, arena);
    error = error != NULL || plan->segment_count > 0 ? error : make_volume(r, config, arena);
    r->reached = rebuild.reached;
    r->warned = plan->warning != NULL || rebuild.warning != NULL;
    r->warned_of_time = plan->time_warning != NULL;
    r->pinned = plan->cut_revision != 0 ? (struct backup_restore_goal){.revision = plan->cut_revision}
                                        : (struct backup_restore_goal){.index = r->reached.index};
    r->writer = backup->writer;
    for (size_t i = 0; i < plan->segment_count && plan->segments[i]->first <= r->reached.index; i++) {
        r->writer = file_of(w, r, plan->segments[i]->name, arena)->writer;
    }
    return error;
}

static const char *from_destination(struct world *w, struct restore *r, struct arena *arena)
{
    struct backup_store store = {.target = bucket_target(r->prefix)};
    struct backup_catalog catalog;
    struct backup_plan plan;
    const char *error = store.reason;
    if (backup_catalog_read(&store, &catalog) == 0) {
        error = backup_choose(arena, &catalog, &r->request, &plan);
        error = error != NULL ? error : follow_plan(w, r, &store, &plan, arena);
    }
    error = error != NULL ? arena_printf(arena, "%s", error) : NULL;
    backup_catalog_free(&catalog);
    store.target->ops->free(store.target);
    return error;
}

bool restore_run(struct world *w, struct restore *r)
{
    struct arena arena = {0};
    const struct backup_request *q = &r->request;
    const char *error = r->from_save ? from_save(w, r, &arena) : from_destination(w, r, &arena);
    snprintf(r->error, sizeof r->error, "%s", error != NULL ? error : "");
    world_note(
        w, "restore from %s %u: lineage %" PRIx64 ", revision %" PRId64 ", time %" PRId64 ", index %" PRIu64 "%s: %s",
        r->from_save ? "the save" : "prefix", r->prefix, q->lineage, q->aim.revision,
        q->aim.time_s != 0 ? q->aim.time_s - HOST_EPOCH_MS / 1000 : 0, q->aim.index,
        q->allow_incomplete ? ", incomplete" : "",
        error != NULL ? error
                      : arena_printf(&arena, "revision %" PRId64 " of %" PRIx64 " from %s", r->result.source_revision,
                                     r->lineage, r->backup));
    world_count(w, error == NULL ? RECOVERY_MATCHED : RECOVERY_REFUSED);
    if (error == NULL) {
        check_restore(w, r);
    }
    bool restored = error == NULL && !w->result->failed;
    if (!restored) {
        volume_free(&r->volume);
    }
    arena_free(&arena);
    return restored;
}

/* Mostly points that some incarnation really had, so that many requests can succeed. */
void restore_choose_request(struct world *w, struct restore *r)
{
    const struct incarnation *i = w->oracle.newest;
    while (i->older != NULL && world_one_in(w, 3)) {
        i = i->older;
    }
    const struct state *state = &i->states[world_between(w, world_one_in(w, 2) ? i->count / 2 : 0, i->count - 1)];
    uint64_t kind = world_between(w, 0, 4);
    r->prefix = w->per_member ? (unsigned)world_between(w, 0, NODES - 1) : 0;
    r->request = (struct backup_request){.allow_incomplete = world_one_in(w, 5)};
    r->request.aim.revision = kind == 0 ? state->revision : 0;
    r->request.aim.time_s =
        kind == 1 || kind == 2 ? (HOST_EPOCH_MS + (int64_t)(state->time_ms + world_between(w, 1000, 3000))) / 1000 : 0;
    if (i->lineage_count > 0 && world_one_in(w, 2)) {
        r->request.lineage = i->lineages[i->lineage_count - 1];
    }
}
