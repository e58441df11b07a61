#include "kv/leave.h"
#include "base/check.h"
#include "kv/kv_impl.h"

/* Fewer changes are read from the store in a moment. */
#define LEAST_CHANGES 1000000
/* An image costs a look at all keys: that is worth it after this part of them has changed. */
#define PART_OF_ALL 4
/* A start takes about a second to add so many from the rows. */
#define MOST_CHANGES 2000000
/* Nobody waits for a member that stops, but for its next start. */
#define PART_AT_STOP 64
/* Of deaths that wait to be written. */
#define DEATHS_BYTES ((size_t)32 << 20)

void leave_init(struct kv *kv, const struct index_image *image, struct left_compaction *begun)
{
    kv->leaving = (struct leaving){
        .revision = image == NULL ? INT64_MAX : image->revision,
        .changes = image == NULL ? index_revisions(kv->index) : image->since,
    };
    if (begun != NULL) {
        kv->leaving.deaths = begun->deaths;
        begun->deaths = (struct buffer){0};
    }
}

/* The image that there is can't be brought up to date any more. */
static void give_up(struct kv *kv)
{
    kv->leaving.revision = INT64_MAX;
    kv->leaving.changes += index_revisions(kv->index);
    buffer_free(&kv->leaving.deaths);
}

void leave_free(struct kv *kv)
{
    index_writing_end(&kv->leaving.writing);
    buffer_free(&kv->leaving.deaths);
}

void leave_dropped(struct kv *kv, const struct index_key *key, const struct index_change *change)
{
    if (!index_change_live(change) && change->main > kv->leaving.revision) {
        index_death_add(&kv->leaving.deaths, index_key_bytes(key), change);
        if (kv->leaving.deaths.len > DEATHS_BYTES) {
            give_up(kv);
        }
    }
}

bool kv_is_left(const struct kv *kv)
{
    return kv->leaving.revision != INT64_MAX;
}

/* --- making one --------------------------------------------------------------------------------------------------- */

static int64_t lease(void *kv, struct bytes key)
{
    return lease_of(((struct kv *)kv)->leases, key);
}

/* Between two entries, with each key's changes and lease as the last one left them. */
static bool settled(const struct kv *kv)
{
    return !kv->applying && !kv_purging(kv);
}

bool kv_leave_due(const struct kv *kv, bool stops)
{
    uint64_t least = kv->config.leave_changes == 0 ? LEAST_CHANGES : kv->config.leave_changes;
    uint64_t part = index_revisions(kv->index) / (stops ? PART_AT_STOP : PART_OF_ALL);
    part = part < MOST_CHANGES ? part : MOST_CHANGES;
    return kv->leaving.changes > (stops || part > least ? part : least);
}

/* There will be no more of the one that is being made. */
static void drop(struct leaving *l)
{
    l->changes += l->changes_before;
    index_writing_end(&l->writing);
    l->open = false;
}

void kv_leave_stop(struct kv *kv)
{
    if (kv->leaving.open) {
        drop(&kv->leaving);
    }
}

bool kv_leave_begin(struct kv *kv)
{
    struct leaving *l = &kv->leaving;
    if (!settled(kv) || kv->compactions.count > 0) {
        return false;
    }
    kv_leave_stop(kv);
    index_writing_begin(&l->writing, kv->index, kv->revision);
    l->writing.lease = lease_count(kv->leases) > 0 ? lease : NULL;
    l->writing.arg = kv;
    l->changes_before = l->changes;
    l->changes = 0;
    l->open = l->first = true;
    return true;
}

bool kv_leaving(const struct kv *kv)
{
    return kv->leaving.open && settled(kv);
}

/* What a compaction has noted goes behind the image that there is, and should be there before its deletes are stored. */
static bool give_deaths(struct kv *kv, struct kv_piece *piece)
{
    struct leaving *l = &kv->leaving;
    bool more_come = kv->compactions.count > 0 && kv->compactions.phase == COMPACTION_MARK;
    if (l->deaths.len < (more_come ? DEATHS_BYTES / 64 : 1)) {
        return false;
    }
    index_deaths_end(&l->deaths);
    *piece = (struct kv_piece){.kind = KV_PIECE_BEHIND, .bytes = l->deaths};
    l->deaths = (struct buffer){0};
    return true;
}

bool kv_leave_step(struct kv *kv, size_t budget, struct kv_piece *piece)
{
    struct leaving *l = &kv->leaving;
    if (!l->open) {
        return give_deaths(kv, piece);
    }
    piece->kind = l->first ? KV_PIECE_FIRST : KV_PIECE_NEXT;
    if (!settled(kv) || !index_writing_step(&l->writing, &budget, &piece->bytes)) {
        return false;
    }
    piece->last = index_writing_over(&l->writing);
    l->first = false;
    return true;
}

void kv_left(struct kv *kv, const struct kv_piece *piece, bool kept)
{
    struct leaving *l = &kv->leaving;
    if (piece->kind == KV_PIECE_BEHIND) {
        if (!kept) {
            give_up(kv);
        }
        return;
    }
    CHECK(l->open, "no image of the index is being made");
    if (!kept) {
        drop(l);
    } else if (piece->last) {
        l->revision = l->writing.revision;
        l->open = false;
        index_writing_end(&l->writing);
        buffer_free(&l->deaths); /* of what is not in this one */
    }
}
