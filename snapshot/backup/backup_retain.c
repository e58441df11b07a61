/* Applies retention: removes a lineage's expired backups and the WAL segments that are no longer needed. */
#include "snapshot/backup/backup_retain.h"

#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include <stdlib.h>

#define ORPHAN_S 86400 /* a snapshot without a manifest for this long was abandoned */
#define MAX_FAILURES 3 /* in a row, for a target that takes long to fail */

/* A file that cannot be removed does not stop a pass. The first failure is its result. */
struct pass {
    struct backup_store *store;
    struct backup_removal *removal;
    int error;
    unsigned failures; /* in a row, in the current step */
};

static bool goes_on(const struct pass *pass)
{
    return pass->failures < MAX_FAILURES && pass->error != ERR_STOPPED;
}

static bool try_remove(struct pass *pass, const char *name)
{
    if (pass->removal->dry_run) {
        return true;
    }
    struct backup_target *target = pass->store->target;
    int error = target->ops->remove(target, name);
    if (error == 0) {
        pass->failures = 0;
        return true;
    }
    pass->failures += target->patient;
    /* A refusal may be intended, so it must not hide another error. */
    if (pass->error == 0 || error == ERR_STOPPED || (pass->error == ERR_PERMISSION_DENIED && error != pass->error)) {
        pass->error = backup_store_result(pass->store, error);
    }
    return false;
}

static bool remove_file(struct pass *pass, const char *name)
{
    bool removed = try_remove(pass, name);
    if (removed && pass->removal->removed != NULL) {
        pass->removal->removed(pass->removal, name);
    }
    return removed;
}

/* --- backups ------------------------------------------------------------------------------------------------------ */

/* Returns whether there is a claim now. A full destination may refuse it, and needs the removal all the more. */
static bool put_claim(struct pass *pass, const struct backup_claim *claim)
{
    if (pass->removal->dry_run || pass->store->target->overwrites) {
        return false;
    }
    return pass->store->target->ops->put(pass->store->target, claim->name, bytes_str("")) == 0;
}

/* The manifest goes first: a manifest without its snapshot would look like a lost backup. */
static void remove_backup(struct pass *pass, const struct backup_manifest *backup)
{
    char manifest[BACKUP_NAME_BYTES];
    CHECK(backup_manifest_name_of(backup->name, manifest));
    const struct backup_claim claim = backup_claim_of(backup);
    const bool claimed = put_claim(pass, &claim);
    if (remove_file(pass, manifest)) {
        FAILPOINT(backupHalfRemoved);
        if (!remove_file(pass, backup->name)) {
            return;
        }
        pass->removal->backups++;
    }
    if (claimed) {
        try_remove(pass, claim.name);
    }
}

/* Removes the oldest first, because their object locks expire first. A file of the wrong size may be someone else's. */
static void remove_backups(struct pass *pass, const struct backup_lineage *lineage, const struct backup_age *ages)
{
    pass->failures = 0;
    for (size_t i = lineage->backup_count; i-- > 0 && goes_on(pass);) {
        if (ages == NULL || (!ages[i].keep && !lineage->backups[i].has_wrong_size)) {
            remove_backup(pass, &lineage->backups[i]);
        }
    }
}

/* --- WAL segments ------------------------------------------------------------------------------------------------- */

/* The entries between a backup that stays and the next backup. */
struct needed {
    uint64_t after, last;
};

static int by_start(const void *left, const void *right)
{
    const struct needed *a = left, *b = right;
    return (a->after > b->after) - (a->after < b->after);
}

/* A backup with an unreadable manifest may be of this lineage, and may be kept. The revision in its name places it
 * between two other backups. It has no use for the segments after a gap. */
static struct needed needed_by_unreadable(const struct backup_lineage *lineage, int64_t revision)
{
    struct needed needed = {.last = UINT64_MAX};
    for (size_t i = 0; i < lineage->backup_count && lineage->backups[i].index > 0; i++) {
        const struct backup_manifest *backup = &lineage->backups[i];
        if (backup->revision > revision) {
            needed.last = backup->index;
        } else if (backup->revision < revision) {
            needed.after = backup->index;
            break;
        }
    }
    uint64_t end = 0;
    bool is_past_backup = false;
    for (size_t i = 0; i < lineage->segment_count; i++) {
        const struct backup_segment *segment = &lineage->segments[i];
        if (is_past_backup && segment->first > end + 1) {
            needed.last = end < needed.last ? end : needed.last;
            break;
        }
        is_past_backup |= segment->revision > revision;
        end = segment->last.index > end ? segment->last.index : end;
    }
    return needed;
}

/* Stores the ranges in ascending order, and returns their number. */
static size_t find_needed(const struct backup_catalog *catalog, const struct backup_lineage *lineage,
                          const struct backup_age *ages, struct needed *out)
{
    size_t count = 0;
    uint64_t next = UINT64_MAX, index = UINT64_MAX;
    for (size_t i = 0; i < lineage->backup_count && lineage->backups[i].index > 0; i++) {
        next = lineage->backups[i].index < index ? index : next;
        index = lineage->backups[i].index;
        if (ages[i].keep_wal) {
            out[count++] = (struct needed){.after = index, .last = next};
        }
    }
    if (index == UINT64_MAX) { /* without any backup yet, every segment is kept */
        out[count++] = (struct needed){.last = UINT64_MAX};
    }
    for (size_t i = 0; i < catalog->unreadable_count; i++) {
        out[count++] = needed_by_unreadable(lineage, backup_name_revision(catalog->unreadable[i]));
    }
    qsort(out, count, sizeof *out, by_start);
    return count;
}

static void remove_segments(struct pass *pass, const struct backup_lineage *lineage, const struct needed *needed,
                            size_t count)
{
    for (size_t i = 0, at = 0; i < lineage->segment_count && goes_on(pass); i++) {
        const struct backup_segment *segment = &lineage->segments[i];
        while (at < count && needed[at].last < segment->first) {
            at++;
        }
        if (at == count || segment->last.index <= needed[at].after) {
            pass->removal->segments += remove_file(pass, segment->name);
        }
    }
}

/* --- snapshots without a manifest --------------------------------------------------------------------------------- */

bool backup_owns_orphan(const struct backup_catalog *catalog, const struct backup_lineage *lineage, const char *name)
{
    for (size_t i = 0; i < catalog->claim_count; i++) {
        if (catalog->claims[i].lineage == lineage->about.id && strcmp(catalog->claims[i].snapshot, name) == 0) {
            return true;
        }
    }
    const char *tag_in_name = strstr(name, "-m");
    for (size_t i = 0; tag_in_name != NULL && i < lineage->backup_count; i++) {
        char tag[BACKUP_TAG_BYTES];
        backup_writer_tag(lineage->backups[i].member_id, lineage->about.id, tag);
        if (strncmp(tag_in_name, tag, strlen(tag)) == 0) {
            return true;
        }
    }
    return false;
}

/* A member may still be writing the manifest of a snapshot from until_s or later. */
static void remove_orphans(struct pass *pass, const struct backup_catalog *catalog,
                           const struct backup_lineage *lineage, int64_t until_s)
{
    bool all_removed = true;
    pass->failures = 0;
    for (size_t i = 0; i < catalog->orphan_count; i++) {
        const char *name = catalog->orphans[i];
        int64_t time_s;
        if (backup_name_parse(name, &time_s) && time_s < until_s && backup_owns_orphan(catalog, lineage, name)) {
            all_removed &= goes_on(pass) && remove_file(pass, name);
        }
    }
    /* The next pass needs the claim of a snapshot that stays. */
    for (size_t i = 0; i < catalog->claim_count && all_removed && goes_on(pass); i++) {
        if (catalog->claims[i].lineage == lineage->about.id && catalog->claims[i].time_s < until_s) {
            try_remove(pass, catalog->claims[i].name);
        }
    }
}

/* --- passes ------------------------------------------------------------------------------------------------------- */

int backup_retain(struct backup_store *store, const struct backup_catalog *catalog,
                  const struct backup_lineage *lineage, const struct backup_policy *keep, int64_t now_s,
                  struct backup_removal *removal)
{
    struct pass pass = {.store = store, .removal = removal};
    struct backup_age *ages = mem_zalloc((lineage->backup_count + 1) * sizeof *ages);
    struct needed *needed = mem_alloc((lineage->backup_count + catalog->unreadable_count + 1) * sizeof *needed);
    for (size_t i = 0; i < lineage->backup_count; i++) {
        const struct backup_manifest *backup = &lineage->backups[i];
        ages[i] = (struct backup_age){.time_s = backup->time_s, .good = backup_manifest_is_good(backup)};
    }
    backup_policy_choose(keep, ages, lineage->backup_count);
    size_t newest_good = 0;
    while (newest_good < lineage->backup_count && !ages[newest_good].good) {
        newest_good++;
    }
    CHECK(newest_good == lineage->backup_count || ages[newest_good].keep, "retention keeps the newest good backup");
    remove_segments(&pass, lineage, needed, find_needed(catalog, lineage, ages, needed));
    remove_orphans(&pass, catalog, lineage, now_s - ORPHAN_S);
    remove_backups(&pass, lineage, ages);
    free(needed);
    free(ages);
    return pass.error;
}

int backup_remove_lineage(struct backup_store *store, const struct backup_catalog *catalog,
                          const struct backup_lineage *lineage, struct backup_removal *removal)
{
    struct pass pass = {.store = store, .removal = removal};
    remove_segments(&pass, lineage, NULL, 0);
    if (pass.error == 0) { /* the manifests tell which lineage is which, so they outlast the other files */
        remove_orphans(&pass, catalog, lineage, INT64_MAX);
        remove_backups(&pass, lineage, NULL);
    }
    return pass.error;
}
