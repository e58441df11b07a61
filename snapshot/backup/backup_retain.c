/* Applies retention: removes a lineage's expired backups and the WAL segments that are no longer needed. */
#include "snapshot/backup/backup_retain.h"

#include "base/error.h"
#include "base/failpoint.h"
#include <stdlib.h>

#define ORPHAN_S 86400 /* a snapshot without a manifest for this long was abandoned */

static int remove_file(struct backup_store *store, const char *name, struct backup_removal *removal)
{
    int error = removal->dry_run ? 0 : backup_store_result(store, store->target->ops->remove(store->target, name));
    if (error == 0 && removal->removed != NULL) {
        removal->removed(removal, name);
    }
    return error;
}

/* The manifest goes first: a manifest without its snapshot would look like a lost backup. */
static int remove_backup(struct backup_store *store, const struct backup_manifest *backup,
                         struct backup_removal *removal)
{
    char manifest[BACKUP_NAME_BYTES];
    backup_manifest_name_of(backup->name, manifest);
    int error = remove_file(store, manifest, removal);
    FAILPOINT(backupHalfRemoved);
    error = error != 0 ? error : remove_file(store, backup->name, removal);
    removal->backups += error == 0;
    return error;
}

/* Removes the oldest first, because their object locks expire first. */
static int remove_backups(struct backup_store *store, const struct backup_lineage *lineage,
                          const struct backup_age *ages, struct backup_removal *removal)
{
    int error = 0;
    for (size_t i = lineage->backup_count; i-- > 0 && error == 0;) {
        error = ages != NULL && ages[i].keep ? 0 : remove_backup(store, &lineage->backups[i], removal);
    }
    return error;
}

/* The entries between a backup that stays and the next backup. */
struct needed {
    uint64_t after, last;
};

static int by_start(const void *left, const void *right)
{
    const struct needed *a = left, *b = right;
    return (a->after > b->after) - (a->after < b->after);
}

/* Stores the ranges in ascending order, and returns their number. */
static size_t find_needed(const struct backup_lineage *lineage, const struct backup_age *ages, struct needed *out)
{
    size_t count = 0;
    uint64_t next = UINT64_MAX, index = UINT64_MAX;
    for (size_t i = 0; i < lineage->backup_count && lineage->backups[i].index > 0; i++) {
        next = lineage->backups[i].index < index ? index : next;
        index = lineage->backups[i].index;
        if (ages[i].keep) {
            out[count++] = (struct needed){.after = index, .last = next};
        }
    }
    if (index == UINT64_MAX) { /* without any backup yet, every segment is kept */
        out[count++] = (struct needed){.last = UINT64_MAX};
    }
    qsort(out, count, sizeof *out, by_start);
    return count;
}

static int remove_segments(struct backup_store *store, const struct backup_lineage *lineage,
                           const struct backup_age *ages, struct backup_removal *removal)
{
    struct needed *needed = mem_alloc((lineage->backup_count + 1) * sizeof *needed);
    const size_t count = ages != NULL ? find_needed(lineage, ages, needed) : 0;
    int error = 0;
    for (size_t i = 0, at = 0; i < lineage->segment_count && error == 0; i++) {
        const struct backup_segment *segment = &lineage->segments[i];
        while (at < count && needed[at].last < segment->first) {
            at++;
        }
        if (at == count || segment->last.index <= needed[at].after) {
            error = remove_file(store, segment->name, removal);
            removal->segments += error == 0;
        }
    }
    free(needed);
    return error;
}

static int remove_orphans(struct backup_store *store, const struct backup_catalog *catalog, int64_t from_s,
                          int64_t until_s, struct backup_removal *removal)
{
    int error = 0;
    if (catalog->count > 1 || catalog->unreadable_count > 0) {
        return 0; /* without its manifest, a snapshot could be of any lineage */
    }
    for (size_t i = 0; i < catalog->orphan_count && error == 0; i++) {
        int64_t time_s;
        if (backup_name_parse(catalog->orphans[i], &time_s) && time_s >= from_s && time_s < until_s) {
            error = remove_file(store, catalog->orphans[i], removal);
        }
    }
    return error;
}

int backup_retain(struct backup_store *store, const struct backup_catalog *catalog,
                  const struct backup_lineage *lineage, const struct backup_policy *keep, int64_t now_s,
                  struct backup_removal *removal)
{
    struct backup_age *ages = mem_zalloc((lineage->backup_count + 1) * sizeof *ages);
    for (size_t i = 0; i < lineage->backup_count; i++) {
        const struct backup_manifest *backup = &lineage->backups[i];
        ages[i] = (struct backup_age){.time_s = backup->time_s, .good = backup_manifest_is_good(backup)};
    }
    backup_policy_choose(keep, ages, lineage->backup_count);
    /* A backup whose manifest is unreadable may need any of the segments. */
    int segments = catalog->unreadable_count > 0 ? 0 : remove_segments(store, lineage, ages, removal);
    int error = segments == ERR_PERMISSION_DENIED ? 0 : segments;
    error = error != 0 ? error : remove_backups(store, lineage, ages, removal);
    error = error != 0 ? error : remove_orphans(store, catalog, lineage->about.start_s, now_s - ORPHAN_S, removal);
    free(ages);
    return error != 0 ? error : segments;
}

int backup_remove_lineage(struct backup_store *store, const struct backup_lineage *lineage,
                          struct backup_removal *removal)
{
    int error = remove_segments(store, lineage, NULL, removal);
    return error != 0 ? error : remove_backups(store, lineage, NULL, removal);
}
