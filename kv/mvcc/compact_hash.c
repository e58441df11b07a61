/* Computes the compaction hash incrementally, from cached CRCs of unchanged runs of records. */
#include "kv/mvcc/compact_hash.h"
#include "base/budget.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "base/crc32c.h"
#include "kv/kv.h"

#include <stdlib.h>

#define STRETCH_ROWS 64
#define STRETCH_COST 4 /* budget for reusing one cached stretch, in records */

/* SURVIVORS checks whether any record survives. OLD goes through the cached stretches. ROWS reads the other records. */
enum pass { PASS_SORT, PASS_SURVIVORS, PASS_OLD, PASS_ROWS, PASS_DONE };

/* --- stretches ---------------------------------------------------------------------------------------------------- */

static struct stretch *stretch_begin(struct stretches *s, int64_t main, uint32_t sub)
{
    ARRAY_MAKE_ROOM(s->all, s->count, s->capacity, 64);
    s->all[s->count] = (struct stretch){.main = main, .sub = sub};
    return &s->all[s->count++];
}

static void add_row(struct stretches *s, struct revision revision, struct bytes key, struct bytes value)
{
    struct stretch *last = s->count == 0 ? NULL : &s->all[s->count - 1];
    if (last == NULL || last->rows >= STRETCH_ROWS) {
        last = stretch_begin(s, revision.main, (uint32_t)revision.sub);
    }
    last->crc = crc32c(crc32c(last->crc, key.data, key.len), value.data, value.len);
    last->bytes += key.len + value.len;
    last->rows++;
}

static void add_stretch(struct stretches *s, const struct stretch *more)
{
    struct stretch *last = s->count == 0 ? NULL : &s->all[s->count - 1];
    if (last == NULL || last->rows + more->rows > STRETCH_ROWS) {
        *stretch_begin(s, 0, 0) = *more;
        return;
    }
    last->crc = crc32c_join(last->crc, more->crc, more->bytes);
    last->bytes += more->bytes;
    last->rows += more->rows;
}

void stretches_free(struct stretches *stretches)
{
    free(stretches->all);
    *stretches = (struct stretches){0};
}

/* --- records ------------------------------------------------------------------------------------------------------ */

/* The first drop at or after `from`. Calls must come in ascending order. */
static const struct drop *next_drop(struct compact_hash_job *job, struct revision from)
{
    const struct drop *drop;
    while ((drop = compact_deletes_at(job->drops, job->drop)) != NULL &&
           revision_compare(drop_revision(drop), from) < 0) {
        job->drop++;
    }
    return drop;
}

static bool is_dropped(struct compact_hash_job *job, struct revision revision)
{
    const struct drop *drop = next_drop(job, revision);
    return drop != NULL && revision_compare(drop_revision(drop), revision) == 0;
}

/* Up to the previous compaction, etcd hashes only the records that survive this one. If no record survives, it hashes
 * all of them. Tombstones at exactly the previous compaction's revision are never hashed. */
static void hash_record(struct compact_hash_job *job, struct revision revision, bool tombstone, struct bytes key,
                        struct bytes value)
{
    bool dropped = is_dropped(job, revision);
    bool old = revision.main <= job->previous;
    if (!old || ((!dropped || job->nothing_stays) && !(revision.main == job->previous && tombstone))) {
        job->hash = crc32c(crc32c(job->hash, key.data, key.len), value.data, value.len);
    }
    if (!dropped && !tombstone) {
        add_row(&job->fresh, revision, key, value);
    }
}

static bool visit(void *arg, struct bytes key, struct bytes value)
{
    struct compact_hash_job *job = arg;
    struct revision revision;
    bool tombstone;
    if (row_revision_get(key, &revision, &tombstone) != 0) {
        job->corrupt = true;
        return false;
    }
    if (revision_compare(revision, job->end) >= 0) {
        return false;
    }
    if (job->budget == 0) {
        job->next = revision;
        job->more = true;
        return false;
    }
    job->budget--;
    if (job->pass == PASS_SURVIVORS) {
        job->nothing_stays = is_dropped(job, revision);
        return job->nothing_stays;
    }
    hash_record(job, revision, tombstone, key, value);
    return true;
}

/* Visits the records in [job->next, job->end). */
static int scan(struct compact_hash_job *job)
{
    uint8_t from[ROW_REVISION_MAX];
    size_t len = row_revision_put(from, job->next, false);
    job->more = false;
    int error = backend_scan(job->view, BACKEND_KEY, bytes_of(from, len), visit, job);
    if (error != 0 || job->corrupt) {
        return ERR_CORRUPT_DATA;
    }
    return job->more ? KV_MORE : KV_DONE;
}

static void set_scan_range(struct compact_hash_job *job, struct revision next, struct revision end)
{
    job->next = next;
    job->end = end;
}

/* --- cached stretches --------------------------------------------------------------------------------------------- */

/* Reuses the next cached stretch. False if it loses a record, so that its records must be read. */
static bool reuse_stretch(struct compact_hash_job *job)
{
    const struct stretches *old = job->stretches;
    const struct stretch *s = &old->all[job->stretch++], *behind = job->stretch < old->count ? s + 1 : NULL;
    struct revision from = {s->main, s->sub}, end = {job->previous + 1, 0};
    if (behind != NULL) {
        end = (struct revision){behind->main, behind->sub};
    }
    const struct drop *drop = next_drop(job, from);
    if (drop != NULL && revision_compare(drop_revision(drop), end) < 0) {
        set_scan_range(job, from, end);
        return false;
    }
    job->hash = crc32c_join(job->hash, s->crc, s->bytes);
    add_stretch(&job->fresh, s);
    budget_spend(&job->budget, STRETCH_COST);
    return true;
}

static int pass_old(struct compact_hash_job *job)
{
    int progress = job->more ? scan(job) : KV_DONE;
    while (progress == KV_DONE && job->stretch < job->stretches->count) {
        if (job->budget == 0) {
            return KV_MORE;
        }
        if (!reuse_stretch(job)) {
            progress = scan(job);
        }
    }
    return progress;
}

/* --- passes ------------------------------------------------------------------------------------------------------- */

static void sort_and_start(struct compact_hash_job *job)
{
    const struct revision behind = {job->revision + 1, 0};
    compact_deletes_sort(job->drops);
    job->hash = crc32c(0, "key", 3);
    job->pass = !job->wanted ? PASS_DONE : job->previous > 0 ? PASS_SURVIVORS : PASS_ROWS;
    set_scan_range(job, (struct revision){0}, behind);
}

static void survivors_known(struct compact_hash_job *job)
{
    job->drop = 0;
    job->pass = job->stretches->revision == job->previous ? PASS_OLD : PASS_ROWS;
    set_scan_range(job, (struct revision){0}, job->end);
}

static void finish(struct compact_hash_job *job)
{
    stretches_free(job->stretches);
    *job->stretches = job->fresh;
    job->stretches->revision = job->revision;
    job->fresh = (struct stretches){0};
    job->pass = PASS_DONE;
}

static int step(struct compact_hash_job *job)
{
    int progress = KV_DONE;
    if (job->pass == PASS_SORT) {
        sort_and_start(job);
    }
    if (job->pass == PASS_SURVIVORS && (progress = scan(job)) == KV_DONE) {
        survivors_known(job);
    }
    if (job->pass == PASS_OLD && progress == KV_DONE && (progress = pass_old(job)) == KV_DONE) {
        job->pass = PASS_ROWS;
        set_scan_range(job, (struct revision){job->previous + 1, 0}, (struct revision){job->revision + 1, 0});
    }
    if (job->pass == PASS_ROWS && progress == KV_DONE && (progress = scan(job)) == KV_DONE) {
        finish(job);
    }
    return progress;
}

int compact_hash_step(struct compact_hash_job *job, size_t budget)
{
    job->budget = budget;
    return step(job);
}

void compact_hash_end(struct compact_hash_job *job)
{
    stretches_free(&job->fresh);
}
