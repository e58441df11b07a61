/* Stores the timeline. A record's key is "time" plus the log index of its first moment. Its value is the moments,
 * delta-encoded at five to seven bytes each. A late moment is stored twice, which older releases read as one. */
#include "kv/usage/timeline.h"

#include "base/error.h"
#include "base/rings.h"
#include <stdlib.h>

#define PREFIX "time"
#define STANDS_STILL_S 60
#define MOMENT_MAX 30

enum { PREFIX_LEN = sizeof PREFIX - 1, KEY_LEN = PREFIX_LEN + 8 };

static const uint8_t REPEAT[3] = {0}; /* encodes the previous moment again */

/* --- encoding ----------------------------------------------------------------------------------------------------- */

static struct bytes row_key(uint8_t key[KEY_LEN], uint64_t index)
{
    memcpy(key, PREFIX, PREFIX_LEN);
    put_be64(key + PREFIX_LEN, index);
    return bytes_of(key, KEY_LEN);
}

static void append(struct buffer *row, const struct moment *before, const struct moment *moment)
{
    uint8_t *at = buffer_reserve(row, MOMENT_MAX);
    size_t len = varint_put(at, (uint64_t)moment->time_s - (uint64_t)before->time_s);
    len += varint_put(at + len, moment->index - before->index);
    len += varint_put(at + len, (uint64_t)moment->revision - (uint64_t)before->revision);
    row->len += len;
    if (moment->late) {
        buffer_append(row, REPEAT, sizeof REPEAT);
    }
}

static bool take_number(struct bytes *row, uint64_t *number)
{
    uint64_t more = 0;
    size_t len = varint_get(*row, &more);
    *row = bytes_skip(*row, len);
    *number += more;
    return len > 0;
}

/* Decodes the record's next moment. *moment holds the previous one, or zeros at first. False at the end. */
static bool next(struct bytes *row, struct moment *moment)
{
    uint64_t time_s = (uint64_t)moment->time_s, index = moment->index, revision = (uint64_t)moment->revision;
    if (!take_number(row, &time_s) || !take_number(row, &index) || !take_number(row, &revision)) {
        return false;
    }
    *moment = (struct moment){.time_s = (int64_t)time_s, .index = index, .revision = (int64_t)revision};
    moment->late = bytes_has_prefix(*row, bytes_of(REPEAT, sizeof REPEAT));
    *row = bytes_skip(*row, moment->late ? sizeof REPEAT : 0);
    return true;
}

/* --- loading and recording ---------------------------------------------------------------------------------------- */

static void add_row(struct timeline *t, struct moment first)
{
    if ((t->count & (t->count - 1)) == 0) {
        t->rows = mem_realloc(t->rows, (t->count == 0 ? 1 : t->count * 2) * sizeof *t->rows);
    }
    t->rows[t->count++] = (struct timeline_row){.first = first};
}

/* Skips records in an unknown format, which a later release may have written. */
static bool load_row(void *arg, struct bytes key, struct bytes value)
{
    struct timeline *t = arg;
    struct moment first = {0};
    if (key.len == KEY_LEN && next(&value, &first) && first.index == get_be64(key.data + PREFIX_LEN)) {
        add_row(t, first);
        t->last = first;
        while (next(&value, &t->last)) {
        }
    }
    return bytes_has_prefix(key, bytes_str(PREFIX)); /* the timeline's keys are contiguous */
}

int timeline_load(struct timeline *t, struct backend_read *read)
{
    return backend_scan(read, BACKEND_KEDGE, bytes_str(PREFIX), load_row, t);
}

void timeline_free(struct timeline *t)
{
    for (size_t i = 0; i < t->count; i++) {
        buffer_free(&t->rows[i].unstored);
    }
    free(t->rows);
    *t = (struct timeline){0};
}

/* A record is complete in the backend once the backend has the entries before the next record. */
static void forget_stored(struct timeline *t, uint64_t stored_index)
{
    for (size_t i = 0; i + 1 < t->count; i++) {
        if (t->rows[i + 1].first.index <= stored_index) {
            buffer_free(&t->rows[i].unstored);
        }
    }
}

bool timeline_note(struct timeline *t, struct moment moment, int64_t now_s, uint64_t stored_index,
                   struct timeline_change *out)
{
    bool back = now_s + STANDS_STILL_S < t->last.time_s;
    if (moment.time_s <= t->last.time_s && !back) {
        return false;
    }
    *out = (struct timeline_change){0};
    if (t->last_count == 0 || t->last_count == RING_SIZE(TIMELINE_ROW, 8) || back) { /* a record's times ascend */
        t->last_count = 0;
        t->last = (struct moment){0};
        add_row(t, moment);
        forget_stored(t, stored_index);
    }
    if (t->count > RING_SIZE(TIMELINE_ROWS, 16)) {
        RING_WRAPS_IF("the timeline", true);
        struct bytes oldest = row_key(out->keys[1], t->rows[0].first.index);
        out->gone = (struct backend_op){BACKEND_DELETE, BACKEND_KEDGE, oldest, {0}};
        buffer_free(&t->rows[0].unstored);
        memmove(t->rows, t->rows + 1, --t->count * sizeof *t->rows);
    }
    struct timeline_row *row = &t->rows[t->count - 1];
    append(&row->unstored, &t->last, &moment);
    t->last = moment;
    t->last_count++;
    struct bytes key = row_key(out->keys[0], row->first.index);
    out->put = (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, key, buffer_bytes(&row->unstored)};
    return true;
}

/* --- looking up --------------------------------------------------------------------------------------------------- */

static int row_at(const struct timeline *t, struct backend_read *read, size_t i, struct bytes *row)
{
    uint8_t key[KEY_LEN];
    *row = buffer_bytes(&t->rows[i].unstored);
    if (row->len > 0) {
        return 0;
    }
    int error = backend_get(read, BACKEND_KEDGE, row_key(key, t->rows[i].first.index), row);
    row->len = error == 0 ? row->len : 0;
    return error == ERR_ABSENT ? 0 : error;
}

int timeline_at(const struct timeline *t, struct backend_read *read, int64_t time_s, struct moment *out)
{
    struct moment at = {0};
    struct bytes row;
    size_t i = t->count;
    while (i > 0 && t->rows[i - 1].first.time_s >= time_s) {
        i--;
    }
    if (i == 0) {
        *out = t->count == 0 ? at : t->rows[0].first;
        /* The writes before the first moment may be from the same second. */
        return out->time_s == time_s && out->revision <= 1 ? 0 : ERR_ABSENT;
    }
    int error = row_at(t, read, i - 1, &row);
    while (error == 0 && next(&row, &at)) {
        if (at.time_s >= time_s) {
            *out = at;
            return 0;
        }
    }
    *out = i < t->count ? t->rows[i].first : (struct moment){time_s, UINT64_MAX, INT64_MAX, false};
    return error;
}

int64_t timeline_time(const struct timeline *t, struct backend_read *read, int64_t revision)
{
    size_t low = 0, high = t->count; /* binary search for the first record that starts at or after the revision */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (t->rows[middle].first.revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    struct moment at = {0};
    struct bytes row;
    if (low == 0 || row_at(t, read, low - 1, &row) != 0) {
        return 0;
    }
    int64_t time_s = 0;
    while (next(&row, &at) && at.revision < revision) {
        time_s = at.late ? 0 : at.time_s;
    }
    return time_s;
}
