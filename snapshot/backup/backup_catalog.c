/* Builds the catalog of a backup destination from its listing and its manifests. */
#include "snapshot/backup/backup_catalog.h"

#include "base/check.h"
#include "base/error.h"
#include "snapshot/backup/backup_legacy.h"
#include <stdio.h>
#include <stdlib.h>

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

/* All files of a destination, before they are sorted into lineages. */
struct files {
    struct backup_manifest *backups;
    struct backup_segment *segments;
    size_t backup_count, segment_count;
};

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* A listing is not atomic: it can show a new manifest and miss the snapshot that was written just before. */
static void find_snapshot(struct backup_target *target, const struct backup_listing *listing,
                          struct backup_manifest *manifest)
{
    struct snapshot_source *source;
    const struct backup_item *item = backup_listing_find(listing, manifest->name);
    if (item != NULL) {
        manifest->stored_size = item->size;
    } else if (target->ops->open(target, manifest->name, &source) == 0) {
        target->ops->close(target, source);
    } else {
        snprintf(manifest->damage, sizeof manifest->damage, "its snapshot file is missing");
    }
}

static void read_manifest(struct backup_target *target, const struct backup_listing *listing, const char *name,
                          struct backup_catalog *catalog, struct files *files)
{
    char expected[BACKUP_NAME_BYTES];
    struct buffer text = {0};
    struct backup_manifest *manifest = &files->backups[files->backup_count];
    int error = target->ops->get(target, name, BACKUP_MANIFEST_MAX_BYTES, &text);
    if (error == 0 && backup_manifest_parse(buffer_bytes(&text), manifest) &&
        backup_manifest_name_of(manifest->name, expected) && strcmp(expected, name) == 0) {
        find_snapshot(target, listing, manifest);
        files->backup_count++;
    } else if (error != ERR_ABSENT) { /* retention may have removed it since the listing */
        catalog->unreadable[catalog->unreadable_count++] =
            arena_printf(&catalog->arena, "%s: %s", name, error != 0 ? target->reason : "the manifest is corrupt");
    }
    buffer_free(&text);
}

static void read_files(struct backup_target *target, const struct backup_listing *listing,
                       struct backup_catalog *catalog, struct files *files)
{
    struct arena *arena = &catalog->arena;
    size_t manifests = 0;
    for (size_t i = 0; i < listing->count; i++) {
        manifests += backup_name_is_manifest(listing->items[i].name);
    }
    files->backups = arena_alloc(arena, (manifests + 1) * sizeof *files->backups);
    files->segments = arena_alloc(arena, (listing->count + 1) * sizeof *files->segments);
    catalog->unreadable = arena_alloc(arena, (manifests + 1) * sizeof *catalog->unreadable);
    catalog->orphans = arena_alloc(arena, (listing->count + 1) * sizeof *catalog->orphans);
    for (size_t i = 0; i < listing->count; i++) {
        const char *name = listing->items[i].name;
        char manifest[BACKUP_NAME_BYTES];
        struct backup_claim claim;
        if (backup_name_is_manifest(name)) {
            read_manifest(target, listing, name, catalog, files);
        } else if (backup_segment_parse(name, &files->segments[files->segment_count])) {
            files->segment_count++;
        } else if (backup_claim_parse(name, &claim)) {
            catalog->claims = mem_realloc(catalog->claims, (catalog->claim_count + 1) * sizeof claim);
            catalog->claims[catalog->claim_count++] = claim;
        } else if (backup_manifest_name_of(name, manifest) && backup_listing_find(listing, manifest) == NULL) {
            catalog->orphans[catalog->orphan_count++] = arena_printf(arena, "%s", name);
        }
    }
}

/* --- sorting into lineages ---------------------------------------------------------------------------------------- */

static int compare_backups(const void *left, const void *right)
{
    const struct backup_manifest *a = left, *b = right;
    return a->lineage.id != b->lineage.id ? COMPARE(a->lineage.id, b->lineage.id)
           : a->revision != b->revision   ? COMPARE(b->revision, a->revision)
           : a->index != b->index         ? COMPARE(b->index, a->index)
                                          : strcmp(b->name, a->name); /* the same state: later name first */
}

static int compare_segments(const void *left, const void *right)
{
    const struct backup_segment *a = left, *b = right;
    return a->lineage != b->lineage         ? COMPARE(a->lineage, b->lineage)
           : a->first != b->first           ? COMPARE(a->first, b->first)
           : a->last.index != b->last.index ? COMPARE(a->last.index, b->last.index)
                                            : strcmp(a->name, b->name);
}

static int compare_lineages(const void *left, const void *right)
{
    const struct kv_lineage *a = &((const struct backup_lineage *)left)->about;
    const struct kv_lineage *b = &((const struct backup_lineage *)right)->about;
    return a->start_s != b->start_s ? COMPARE(a->start_s, b->start_s) : COMPARE(a->id, b->id);
}

static struct backup_lineage *find_or_add(struct backup_catalog *catalog, uint64_t id, uint64_t cluster_id)
{
    const struct backup_lineage *found = backup_catalog_lineage(catalog, id);
    size_t at = found != NULL ? (size_t)(found - catalog->lineages) : catalog->count++;
    if (found == NULL) {
        catalog->lineages = mem_realloc(catalog->lineages, catalog->count * sizeof *catalog->lineages);
        catalog->lineages[at] =
            (struct backup_lineage){.about = {.id = id, .origin = KV_LINEAGE_ORIGINS}, .cluster_id = cluster_id};
    }
    return &catalog->lineages[at];
}

static void extend(struct backup_lineage *lineage, struct backup_point point)
{
    struct backup_point *end = &lineage->end;
    end->index = point.index > end->index ? point.index : end->index;
    end->revision = point.revision > end->revision ? point.revision : end->revision;
    end->time_s = point.time_s > end->time_s ? point.time_s : end->time_s;
}

static void sort_into_lineages(struct backup_catalog *catalog, struct files *files)
{
    qsort(files->backups, files->backup_count, sizeof *files->backups, compare_backups);
    qsort(files->segments, files->segment_count, sizeof *files->segments, compare_segments);
    for (size_t i = 0; i < files->backup_count; i++) {
        struct backup_manifest *backup = &files->backups[i];
        struct backup_lineage *lineage = find_or_add(catalog, backup->lineage.id, backup->cluster_id);
        if (lineage->backup_count++ == 0) {
            lineage->backups = backup;
            lineage->about = backup->lineage;
        }
        extend(lineage, (struct backup_point){backup->index, backup->revision, backup_manifest_state_s(backup)});
    }
    for (size_t i = 0; i < files->segment_count; i++) {
        struct backup_segment *segment = &files->segments[i];
        struct backup_lineage *lineage = find_or_add(catalog, segment->lineage, segment->cluster_id);
        if (lineage->segment_count++ == 0) {
            lineage->segments = segment;
            lineage->about.start_s = lineage->backup_count == 0 ? segment->time_s : lineage->about.start_s;
        }
        extend(lineage, (struct backup_point){segment->last.index, segment->revision, segment->time_s});
    }
    for (size_t i = 0; i < catalog->count; i++) {
        struct backup_lineage *lineage = &catalog->lineages[i];
        lineage->reaches = backup_reach_all(&catalog->arena, lineage->backups, lineage->backup_count, lineage->segments,
                                            lineage->segment_count);
    }
    if (catalog->count > 1) {
        qsort(catalog->lineages, catalog->count, sizeof *catalog->lineages, compare_lineages);
    }
}

int backup_catalog_read(struct backup_store *store, struct backup_catalog *out)
{
    struct backup_listing listing = {0};
    struct files files = {0};
    *out = (struct backup_catalog){0};
    int error = backup_store_result(store, store->target->ops->list(store->target, &listing));
    if (error == 0) {
        read_files(store->target, &listing, out, &files);
        backup_legacy_assign(files.backups, files.backup_count, files.segments, files.segment_count);
        sort_into_lineages(out, &files);
    }
    backup_listing_free(&listing);
    return error;
}

void backup_catalog_free(struct backup_catalog *catalog)
{
    free(catalog->lineages);
    free(catalog->claims);
    arena_free(&catalog->arena);
    *catalog = (struct backup_catalog){0};
}

/* --- looking up --------------------------------------------------------------------------------------------------- */

const struct backup_lineage *backup_catalog_lineage(const struct backup_catalog *catalog, uint64_t id)
{
    for (size_t i = 0; i < catalog->count; i++) {
        if (catalog->lineages[i].about.id == id) {
            return &catalog->lineages[i];
        }
    }
    return NULL;
}

const struct backup_manifest *backup_catalog_backup(const struct backup_catalog *catalog, const char *name,
                                                    const struct backup_lineage **lineage)
{
    for (size_t i = 0; i < catalog->count; i++) {
        for (size_t k = 0; k < catalog->lineages[i].backup_count; k++) {
            if (strcmp(catalog->lineages[i].backups[k].name, name) == 0) {
                *lineage = &catalog->lineages[i];
                return &catalog->lineages[i].backups[k];
            }
        }
    }
    return NULL;
}

const struct backup_manifest *backup_lineage_newest_good(const struct backup_lineage *lineage)
{
    for (size_t i = 0; lineage != NULL && i < lineage->backup_count; i++) {
        if (backup_manifest_is_good(&lineage->backups[i])) {
            return &lineage->backups[i];
        }
    }
    return NULL;
}

struct backup_reach backup_reach(const struct backup_lineage *lineage, const struct backup_manifest *backup)
{
    const size_t at = (size_t)(backup - lineage->backups);
    CHECK(at < lineage->backup_count);
    return lineage->reaches[at];
}
