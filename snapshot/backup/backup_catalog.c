/* Builds the catalog of a backup destination from its listing and its manifests. */
#include "snapshot/backup/backup_catalog.h"

#include "base/check.h"
#include "base/error.h"
#include "snapshot/backup/backup_legacy.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NEWEST_BACKUPS 16 /* more than the check for divergence compares (backup_proof.h) */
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
    if (item != NULL && listing->names_only) {
        return;
    }
    if (item != NULL) {
        if (manifest->stored_size != 0 && manifest->stored_size != item->size && backup_manifest_is_good(manifest)) {
            manifest->has_wrong_size = true;
            snprintf(manifest->damage, sizeof manifest->damage,
                     "its snapshot file has %" PRIu64 " bytes instead of %" PRIu64, item->size, manifest->stored_size);
        }
        manifest->stored_size = item->size;
    } else if (target->ops->open(target, manifest->name, &source) == 0) {
        target->ops->close(target, source);
    } else {
        snprintf(manifest->damage, sizeof manifest->damage, "its snapshot file is missing");
    }
}

struct reader {
    struct backup_store *store;
    const struct backup_shortcuts *shortcuts;
    struct backup_listing listing;
};

static bool parse_manifest(const struct buffer *text, const char *name, struct backup_manifest *out)
{
    char expected[BACKUP_NAME_BYTES];
    return backup_manifest_parse(buffer_bytes(text), out) && backup_manifest_name_of(out->name, expected) &&
           strcmp(expected, name) == 0;
}

/* Only a usable manifest is remembered, so that a repair is noticed at once. Returns NULL if it is not usable. */
static const struct backup_manifest *read_manifest(const struct reader *reader, const struct backup_item *item,
                                                   struct backup_catalog *catalog, struct files *files)
{
    struct backup_target *target = reader->store->target;
    struct backup_cache *cache = reader->listing.names_only ? NULL : reader->store->cache;
    struct buffer text = {0};
    struct backup_manifest *manifest = &files->backups[files->backup_count];
    const bool is_cached = cache != NULL && reader->shortcuts->cached_manifests && backup_cache_get(cache, item, &text);
    const int error = is_cached ? 0 : target->ops->get(target, item->name, BACKUP_MANIFEST_MAX_BYTES, &text);
    const bool is_usable = error == 0 && parse_manifest(&text, item->name, manifest);
    if (cache != NULL && !is_cached) {
        backup_cache_put(cache, item, is_usable ? buffer_bytes(&text) : (struct bytes){0});
    }
    if (is_usable) {
        find_snapshot(target, &reader->listing, manifest);
        files->backup_count++;
    } else if (error != ERR_ABSENT) { /* retention may have removed it since the listing */
        catalog->unreadable[catalog->unreadable_count++] = arena_printf(
            &catalog->arena, "%s: %s", item->name, error != 0 ? target->reason : "the manifest is corrupt");
    }
    buffer_free(&text);
    return is_usable ? manifest : NULL;
}

static int by_revision_descending(const void *left, const void *right)
{
    const char *a = (*(const struct backup_item *const *)left)->name;
    const char *b = (*(const struct backup_item *const *)right)->name;
    const int64_t of_a = backup_name_revision(a), of_b = backup_name_revision(b);
    return of_a != of_b ? COMPARE(of_b, of_a) : strcmp(b, a);
}

/* `good` backups of the lineage have been read, and `next` is the newest manifest that has not. */
static bool has_read_enough(const struct backup_shortcuts *shortcuts, size_t good, const struct backup_item *next)
{
    if (!shortcuts->newest_backups || good == 0) {
        return false;
    }
    return good == NEWEST_BACKUPS || backup_name_revision(next->name) < shortcuts->follower.fork_revision;
}

/* The newest backups are found by the revision in their names, because a clock may have been wrong. */
static void read_manifests(const struct reader *reader, const struct backup_item **items, size_t count,
                           struct backup_catalog *catalog, struct files *files)
{
    size_t good = 0;
    if (reader->shortcuts->newest_backups) {
        qsort(items, count, sizeof(void *), by_revision_descending);
    }
    for (size_t i = 0; i < count && !has_read_enough(reader->shortcuts, good, items[i]); i++) {
        const struct backup_manifest *manifest = read_manifest(reader, items[i], catalog, files);
        good += manifest != NULL && manifest->lineage.id == reader->shortcuts->follower.lineage &&
                backup_manifest_is_good(manifest);
    }
}

static void read_files(const struct reader *reader, struct backup_catalog *catalog, struct files *files)
{
    const struct backup_listing *listing = &reader->listing;
    const struct backup_item **items = mem_alloc((listing->count + 1) * sizeof(void *));
    struct arena *arena = &catalog->arena;
    size_t manifests = 0;
    for (size_t i = 0; i < listing->count; i++) {
        if (backup_name_is_manifest(listing->items[i].name)) {
            items[manifests++] = &listing->items[i];
        }
    }
    files->backups = arena_alloc(arena, (manifests + 1) * sizeof *files->backups);
    files->segments = arena_alloc(arena, (listing->count + 1) * sizeof *files->segments);
    catalog->unreadable = arena_alloc(arena, (manifests + 1) * sizeof *catalog->unreadable);
    catalog->orphans = arena_alloc(arena, (listing->count + 1) * sizeof *catalog->orphans);
    for (size_t i = 0; i < listing->count; i++) {
        const char *name = listing->items[i].name;
        char manifest[BACKUP_NAME_BYTES];
        struct backup_claim claim;
        if (backup_segment_parse(name, &files->segments[files->segment_count])) {
            files->segment_count++;
        } else if (backup_claim_parse(name, &claim)) {
            catalog->claims = mem_realloc(catalog->claims, (catalog->claim_count + 1) * sizeof claim);
            catalog->claims[catalog->claim_count++] = claim;
        } else if (backup_manifest_name_of(name, manifest) && backup_listing_find(listing, manifest) == NULL) {
            catalog->orphans[catalog->orphan_count++] = arena_printf(arena, "%s", name);
        }
    }
    read_manifests(reader, items, manifests, catalog, files);
    free(items);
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

static int list_files(struct reader *reader)
{
    struct backup_target *target = reader->store->target;
    struct backup_cache *cache = reader->store->cache;
    if (cache == NULL) {
        return target->ops->list(target, &reader->listing);
    }
    if (reader->shortcuts->recent_names) {
        return backup_cache_list_recent(cache, target, &reader->shortcuts->follower, &reader->listing);
    }
    return backup_cache_list_all(cache, target, &reader->shortcuts->follower, &reader->listing);
}

int backup_catalog_skim(struct backup_store *store, const struct backup_shortcuts *shortcuts,
                        struct backup_catalog *out)
{
    struct reader reader = {.store = store, .shortcuts = shortcuts};
    struct files files = {0};
    *out = (struct backup_catalog){0};
    int error = backup_store_result(store, list_files(&reader));
    if (error == 0) {
        read_files(&reader, out, &files);
        backup_legacy_assign(files.backups, files.backup_count, files.segments, files.segment_count);
        sort_into_lineages(out, &files);
    }
    backup_listing_free(&reader.listing);
    return error;
}

int backup_catalog_read(struct backup_store *store, struct backup_catalog *out)
{
    return backup_catalog_skim(store, &(struct backup_shortcuts){0}, out);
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
