/* A hash table from each key to its newest revision. */
#include "snapshot/key_revisions.h"

#include "base/hash128.h"
#include <stdlib.h>

enum { PUT = 17, FIRST_MASK = 4095 };

bool key_revisions_is_tombstone(struct bytes revision)
{
    return revision.len > PUT;
}

bool key_revisions_key(struct bytes row, struct bytes *key)
{
    enum { VARINT = 0, LENGTH = 2, KEY = 1 };
    *key = (struct bytes){0};
    while (row.len > 0) {
        uint64_t tag, n;
        size_t used = varint_get(row, &tag);
        row = bytes_skip(row, used);
        size_t more = used == 0 ? 0 : varint_get(row, &n);
        if (more == 0 || ((tag & 7) != VARINT && (tag & 7) != LENGTH)) {
            return false;
        }
        row = bytes_skip(row, more);
        if ((tag & 7) == LENGTH) {
            if (n > row.len) {
                return false;
            }
            *key = tag >> 3 == KEY ? bytes_of(row.data, (size_t)n) : *key;
            row = bytes_skip(row, (size_t)n);
        }
    }
    return true;
}

static size_t first_slot(const struct key_revisions *notes, const uint64_t hash[2])
{
    return (size_t)(hash[0] ^ hash[1] >> 7) & notes->mask;
}

static struct key_revision *slot_of(const struct key_revisions *notes, const uint64_t hash[2])
{
    size_t at = first_slot(notes, hash);
    while (notes->slots[at].hash[1] != 0 &&
           (notes->slots[at].hash[0] != hash[0] || notes->slots[at].hash[1] != hash[1])) {
        at = (at + 1) & notes->mask;
    }
    return &notes->slots[at];
}

static void grow(struct key_revisions *notes)
{
    struct key_revisions old = *notes;
    notes->mask = old.slots == NULL ? FIRST_MASK : old.mask * 2 + 1;
    notes->slots = mem_zalloc((notes->mask + 1) * sizeof *notes->slots);
    for (size_t i = 0; old.slots != NULL && i <= old.mask; i++) {
        if (old.slots[i].hash[1] != 0) {
            *slot_of(notes, old.slots[i].hash) = old.slots[i];
        }
    }
    free(old.slots);
}

static struct key_revision note_of(struct bytes revision, struct bytes value)
{
    struct bytes key;
    struct key_revision note = {.main = get_be64(revision.data),
                                .sub = (uint32_t)get_be64(revision.data + 9),
                                .live = !key_revisions_is_tombstone(revision)};
    key_revisions_key(value, &key);
    hash128(key, note.hash);
    note.hash[1] |= 1; /* zero marks a free slot */
    return note;
}

static void settle_one(struct key_revisions *notes)
{
    const struct key_revision *note = &notes->queue[notes->first];
    struct key_revision *slot = slot_of(notes, note->hash);
    notes->used += slot->hash[1] == 0;
    notes->live += (size_t)note->live - (size_t)slot->live;
    *slot = *note;
    notes->first = (notes->first + 1) % KEY_REVISIONS_QUEUE;
    notes->queued--;
}

void key_revisions_finish(struct key_revisions *notes)
{
    while (notes->queued > 0) {
        settle_one(notes);
    }
}

void key_revisions_add(struct key_revisions *notes, struct bytes revision, struct bytes value)
{
    if (notes->slots == NULL || (notes->used + KEY_REVISIONS_QUEUE) * 4 > notes->mask * 3) {
        key_revisions_finish(notes);
        grow(notes);
    }
    if (notes->queued == KEY_REVISIONS_QUEUE) {
        settle_one(notes);
    }
    struct key_revision *note = &notes->queue[(notes->first + notes->queued++) % KEY_REVISIONS_QUEUE];
    *note = note_of(revision, value);
    __builtin_prefetch(&notes->slots[first_slot(notes, note->hash)], 1);
}

bool key_revisions_is_newest(const struct key_revisions *notes, struct bytes revision, struct bytes value)
{
    if (notes->slots == NULL) {
        return false;
    }
    struct key_revision note = note_of(revision, value);
    const struct key_revision *slot = slot_of(notes, note.hash);
    return slot->hash[1] != 0 && slot->live && slot->main == note.main && slot->sub == note.sub;
}

void key_revisions_free(struct key_revisions *notes)
{
    free(notes->slots);
    *notes = (struct key_revisions){0};
}
