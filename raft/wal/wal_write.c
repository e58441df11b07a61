/* Writes to the WAL. wal_save collects a list of parts: frame headers and small data are copied into a staging
 * buffer, and large data stays in place until one vectored write. Each entry's offset is known at once and goes
 * straight into the catalog.
 *
 * Space is allocated before anything is added. So wal_save detects a full disk, where nothing has changed and the
 * caller can retry, and a write never fails halfway for lack of space. */
#include "base/check.h"
#include "base/containers/array.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/pb/wire.h"
#include "raft/codec.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    COPY_BYTES = 4096, /* data up to this size is copied, which is cheaper than an iovec */
    FRAME_EXTRA = WAL_RECORD_HEAD_MAX + RAFT_ENTRY_HEAD_MAX + 8,
    GROW_BYTES = 1 << 20,   /* the minimum growth of a segment beyond its nominal size */
    FLUSH_BYTES = 16 << 20, /* more pending data than this is written without waiting for a sync */
    RECENT_ENTRIES = 256,   /* the span of the moving average of entry sizes */
};

/* --- collecting --------------------------------------------------------------------------------------------------- */

static void add_part(struct wal *w, struct wal_part part)
{
    ARRAY_MAKE_ROOM(w->parts, w->part_count, w->part_capacity, 16);
    w->parts[w->part_count++] = part;
}

/* Adds `len` staged bytes to the pending write, and returns them for the caller to fill. */
static uint8_t *stage(struct wal *w, size_t len)
{
    struct wal_part *last = w->part_count == 0 ? NULL : &w->parts[w->part_count - 1];
    uint8_t *p = buffer_reserve(&w->staged, len);
    if (last != NULL && last->data == NULL) {
        last->len += len;
    } else {
        add_part(w, (struct wal_part){.staged_at = w->staged.len, .len = len});
    }
    w->staged.len += len;
    w->waiting_bytes += len;
    return p;
}

/* Adds a record whose data is `head` followed by `body`. */
static void add_record(struct wal *w, enum wal_record_type type, struct bytes head, struct bytes body)
{
    uint8_t frame[WAL_RECORD_HEAD_MAX];
    size_t pad;
    w->crc = crc32c(crc32c(w->crc, head.data, head.len), body.data, body.len);
    size_t frame_len = wal_record_encode_head(frame, type, w->crc, true, head.len + body.len, &pad);
    bool copy = body.len <= COPY_BYTES;
    uint8_t *p = stage(w, frame_len + head.len + (copy ? body.len + pad : 0));
    memcpy(p, frame, frame_len);
    memcpy(p + frame_len, head.data, head.len);
    p += frame_len + head.len;
    if (copy) {
        if (body.len > 0) {
            memcpy(p, body.data, body.len);
        }
        p += body.len;
    } else {
        add_part(w, (struct wal_part){.data = body.data, .len = body.len});
        w->waiting_bytes += body.len;
        p = stage(w, pad);
    }
    memset(p, 0, pad);
}

void wal_add_record(struct wal *w, enum wal_record_type type, struct bytes data)
{
    add_record(w, type, data, bytes_of("", 0));
}

void wal_add_entry(struct wal *w, const struct raft_entry *e)
{
    uint8_t head[RAFT_ENTRY_HEAD_MAX];
    struct wal_mark at = {
        .index = e->index, .segment = wal_tail(w)->name, .offset = w->offset + w->waiting_bytes, .crc = w->crc};
    size_t len = raft_entry_encode_head(head, e);
    if (e->type != RAFT_ENTRY_NORMAL && e->data == NULL) {
        len += wire_put_head(head + len, 4, 0); /* wal_decode_entry requires the field */
    }
    add_record(w, WAL_RECORD_ENTRY, bytes_of(head, len),
               e->data == NULL ? bytes_of("", 0) : bytes_of(e->data->data, e->data->len));
    wal_catalog_add(&w->catalog, e->index, e->term, &at);
    w->recent_entry_bytes += raft_entry_bytes(e) - w->recent_entry_bytes / RECENT_ENTRIES;
    w->last_index = e->index;
    if (e->index > w->checkpoint_index) {
        w->end = (struct raft_position){e->index, e->term};
    }
}

void wal_add_marker(struct wal *w)
{
    uint8_t frame[WAL_MARKER_MAX];
    struct wal_marker marker = wal_marker_at(w, wal_tail(w)->name.sequence, w->offset + w->waiting_bytes, w->crc);
    size_t len = wal_marker_encode(frame, &marker);
    memcpy(stage(w, len), frame, len);
    w->marker_due = false;
    w->marker_waits = true;
}

void wal_add_state(struct wal *w)
{
    uint8_t state[RAFT_HARD_STATE_MAX], frame[WAL_STATE_FRAME_MAX];
    if (w->state_waits) {
        const struct bytes data = bytes_of(state, raft_hard_state_encode(state, w->state));
        w->crc = crc32c(w->crc, data.data, data.len);
        const size_t len = wal_write_time_frame(frame, w->write_ms, w->crc, data);
        memcpy(stage(w, len), frame, len);
        w->state_waits = false;
    }
}

void wal_add_snapshot(struct wal *w, struct raft_position at, const struct raft_conf_state *conf)
{
    CHECK(conf != NULL || at.index == 0, "etcd requires the membership in a new checkpoint");
    struct buffer data = {0}, members = {0};
    wire_append_number(&data, 1, at.index);
    wire_append_number(&data, 2, at.term);
    if (conf != NULL) {
        raft_conf_state_encode(&members, conf, true);
        wire_append_bytes(&data, 3, buffer_bytes(&members));
    }
    wal_add_record(w, WAL_RECORD_SNAPSHOT, buffer_bytes(&data));
    buffer_free(&data);
    buffer_free(&members);
}

void wal_begin_segment(struct wal *w, uint32_t previous_crc, bool first)
{
    uint8_t frame[WAL_RECORD_HEAD_MAX];
    size_t pad, len = wal_record_encode_head(frame, WAL_RECORD_CRC, previous_crc, false, 0, &pad);
    uint8_t *p = stage(w, len + pad);
    memcpy(p, frame, len);
    memset(p + len, 0, pad);
    w->crc = previous_crc;
    wal_add_record(w, WAL_RECORD_METADATA, buffer_bytes(&w->metadata));
    if (first) {
        wal_add_snapshot(w, (struct raft_position){0}, NULL);
    } else if (w->state.term != 0) {
        w->state_waits = true;
        wal_add_state(w);
    }
}

/* --- space -------------------------------------------------------------------------------------------------------- */

/* Publishes the remaining space for wal_space. */
void wal_update_space(struct wal *w)
{
    struct wal_space space = {UINT64_MAX, UINT64_MAX};
    if (w->disk_full && w->next == NULL) {
        uint64_t used = w->offset + w->waiting_bytes;
        space.total_bytes = w->allocated > used ? w->allocated - used : 0;
        space.ordinary_bytes = space.total_bytes > w->reserve_bytes ? space.total_bytes - w->reserve_bytes : 0;
    }
    pthread_mutex_lock(&w->lock);
    w->space = space;
    pthread_mutex_unlock(&w->lock);
}

/* Makes every further write fail, because the file's contents are now unknown. */
static int fail_permanently(struct wal *w, const char *what, struct wal_name name, uint64_t offset, int negative_errno)
{
    char *path = wal_path(w, name);
    w->dead = true;
    wal_fail(&w->reason, ERR_IO, "%s %s at offset %" PRIu64 ": %s", what, path, offset, strerror(-negative_errno));
    free(path);
    return ERR_IO;
}

static int cut(struct wal *w);

/* If the directory is gone, the next segment could not get its name, and that failure would be permanent. */
static bool tail_is_missing(struct wal *w)
{
    char *path = wal_missing_path(w);
    const bool missing = path != NULL;
    free(path);
    return missing;
}

/* Allocates space for `bytes` more after the pending write. */
static int allocate_space(struct wal *w, uint64_t bytes)
{
    uint64_t end = w->offset + w->waiting_bytes + bytes;
    if (end <= w->allocated) {
        return 0;
    }
    uint64_t grow = end - w->allocated < GROW_BYTES ? GROW_BYTES : end - w->allocated;
    struct wal_segment *tail = wal_tail(w);
    int error = w->fs->allocate(tail->file, w->allocated, grow);
    if (error == 0 || error == -EOPNOTSUPP) {
        w->allocated += grow;
        return 0;
    }
    if (wal_error(error) != ERR_DISK_FULL) {
        return fail_permanently(w, "allocate", tail->name, w->allocated, error);
    }
    char *path = wal_path(w, tail->name);
    wal_fail(&w->reason, ERR_DISK_FULL, "allocate %s at offset %" PRIu64 ": %s", path, w->allocated, strerror(-error));
    free(path);
    w->disk_full = true;
    if (w->next == NULL || w->offset + w->waiting_bytes == 0 || tail_is_missing(w)) {
        return ERR_DISK_FULL;
    }
    /* The next segment is already allocated, so switch to it early. */
    int status = wal_sync(w);
    if (status == 0 && w->next != NULL) {
        status = cut(w);
    }
    return status != 0 ? status : allocate_space(w, bytes);
}

/* Allocates `bytes` and adds the sync marker if one is due. Only one marker may follow a sync: a second one could
 * survive a crash that loses the first, and would make that torn write look like corruption. */
static int begin_save(struct wal *w, uint64_t bytes)
{
    int error = allocate_space(w, WAL_MARKER_MAX + bytes);
    if (error != 0) {
        wal_update_space(w);
        return error;
    }
    if (w->marker_due) {
        wal_add_marker(w);
    }
    w->state_waits |= w->write_time_waits && w->state.term != 0;
    w->write_time_waits = false;
    return 0;
}

/* --- saving ------------------------------------------------------------------------------------------------------- */

/* The commit index never decreases here. A checkpoint may have overtaken saves that waited for disk space, and readers
 * ignore a checkpoint that the last commit index does not cover. */
static void take_state(struct wal *w, struct raft_hard_state state)
{
    state.commit = state.commit > w->state.commit ? state.commit : w->state.commit;
    if (!raft_hard_state_equal(state, w->state)) {
        w->state = state;
        w->state_waits = true;
    }
}

int wal_save(struct wal *w, const struct raft_entry *entries, size_t count, const struct raft_hard_state *state)
{
    if (w->dead) {
        return ERR_IO;
    }
    uint64_t bytes = FRAME_EXTRA; /* for the hard state */
    for (size_t i = 0; i < count; i++) {
        bytes += FRAME_EXTRA + raft_entry_bytes(&entries[i]);
    }
    int error = begin_save(w, bytes + FRAME_EXTRA);
    if (error != 0) {
        return error;
    }
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < count; i++) {
        CHECK(entries[i].index == entries[0].index + i, "the entries of a save must be consecutive");
        wal_add_entry(w, &entries[i]);
    }
    pthread_mutex_unlock(&w->lock);
    if (state != NULL && state->term != 0) {
        take_state(w, *state);
    }
    if (w->disk_full) {
        wal_update_space(w);
    }
    return w->waiting_bytes > FLUSH_BYTES ? wal_flush(w) : 0;
}

/* Writes the pending parts to `file`, without syncing. */
int wal_write_waiting(struct wal *w, struct wal_file *file)
{
    if (w->part_count == 0) {
        return 0;
    }
    if (w->iov_capacity < w->part_count) {
        w->iov_capacity = w->part_capacity;
        w->iov = mem_realloc(w->iov, w->iov_capacity * sizeof *w->iov);
    }
    for (size_t i = 0; i < w->part_count; i++) {
        const struct wal_part *part = &w->parts[i];
        const uint8_t *data = part->data != NULL ? part->data : w->staged.data + part->staged_at;
        w->iov[i] = (struct iovec){.iov_base = (void *)(uintptr_t)data, .iov_len = part->len};
    }
    file->entry_bytes = (size_t)(w->recent_entry_bytes / RECENT_ENTRIES);
    int error = w->fs->write(file, w->iov, w->part_count, w->offset);
    w->offset += w->waiting_bytes;
    atomic_fetch_add_explicit(&w->written_bytes, w->waiting_bytes, memory_order_relaxed);
    w->waiting_bytes = 0;
    w->marker_waits = false;
    w->part_count = 0;
    w->staged.len = 0;
    return error;
}

static int write_tail(struct wal *w)
{
    CHECK(!w->dead, "a failed write or sync must not be retried");
    CHECK(w->offset >= w->synced_bytes, "a write would overwrite synced records");
    uint64_t offset = w->offset;
    int error = wal_write_waiting(w, wal_tail(w)->file);
    return error == 0 ? 0 : fail_permanently(w, "write", wal_tail(w)->name, offset, error);
}

int wal_flush(struct wal *w)
{
    if (w->dead) {
        return ERR_IO;
    }
    wal_add_state(w);
    return write_tail(w);
}

uint64_t wal_written_bytes(const struct wal *w)
{
    return atomic_load_explicit(&w->written_bytes, memory_order_relaxed);
}

void wal_note_synced(struct wal *w)
{
    CHECK(w->waiting_bytes == 0 && !w->state_waits, "unwritten records would count as durable");
    w->marker_due = !w->no_sync;
    w->synced_crc = w->crc;
    pthread_mutex_lock(&w->lock);
    w->synced_sequence = wal_tail(w)->name.sequence;
    w->synced_bytes = w->offset;
    pthread_mutex_unlock(&w->lock);
}

bool wal_marker_due(const struct wal *w)
{
    return !w->dead && (w->marker_waits || (w->marker_due && w->offset + WAL_MARKER_MAX <= w->allocated));
}

int wal_write_marker(struct wal *w)
{
    if (!wal_marker_due(w)) {
        return 0;
    }
    if (w->marker_due) {
        wal_add_marker(w);
    }
    return write_tail(w); /* a pending hard state is left out, so that the marker is the last record */
}

static int sync_tail(struct wal *w)
{
    CHECK(!w->dead, "a failed write or sync must not be retried");
    if (w->no_sync) {
        return 0;
    }
    FAILPOINT(walBeforeSync);
    int error = w->fs->sync(wal_tail(w)->file);
    FAILPOINT(walAfterSync);
    return error == 0 ? 0 : fail_permanently(w, "sync", wal_tail(w)->name, w->offset, error);
}

int wal_sync(struct wal *w)
{
    int error = wal_flush(w);
    if (error == 0) {
        error = sync_tail(w);
    }
    if (error == 0) {
        wal_note_synced(w);
    }
    if (error == 0 && w->offset >= w->segment_bytes) {
        error = cut(w);
    }
    if (error == 0) {
        wal_check(w);
    }
    return error;
}

int wal_save_snapshot(struct wal *w, struct raft_position at, const struct raft_conf_state *conf)
{
    if (w->dead) {
        return ERR_IO;
    }
    uint64_t ids = conf->voters.count + conf->learners.count + conf->voters_outgoing.count + conf->learners_next.count;
    int error = begin_save(w, 3 * FRAME_EXTRA + ids * 11);
    if (error != 0) {
        return error;
    }
    wal_add_state(w);
    wal_add_snapshot(w, at, conf);
    uint64_t term = wal_catalog_term(&w->catalog, at.index);
    if (at.index > w->end.index || (term != 0 && term != at.term)) {
        w->end = at; /* a snapshot from the leader replaces the whole log */
    }
    w->checkpoint_index = at.index > w->checkpoint_index ? at.index : w->checkpoint_index;
    pthread_mutex_lock(&w->lock);
    wal_catalog_snapshot(&w->catalog, at);
    pthread_mutex_unlock(&w->lock);
    /* Readers ignore a checkpoint above the commit index, and refuse a commit index past the end of the log. So the
     * commit index is raised after the snapshot record. A torn write between the two only loses the checkpoint. */
    if (w->state.commit < at.index && w->state.term != 0) {
        w->state.commit = at.index;
        w->state_waits = true;
        wal_add_state(w);
    }
    if (w->last_index < at.index) {
        w->last_index = at.index;
    }
    return wal_sync(w);
}

/* --- segments ----------------------------------------------------------------------------------------------------- */

/* Creates, allocates and locks a segment under its temporary name. A failure (ERR_DISK_FULL, ERR_IO) is harmless. */
int wal_create_next(struct wal *w, struct wal_file **out)
{
    char *path = mem_printf("%s/%" PRIu64 ".tmp", w->dir, w->prepared % 2);
    int error = w->fs->open(w->fs, path, wal_segment_flags(w) | WAL_FS_CREATE | WAL_FS_TRUNCATE, out);
    const char *what = "create";
    if (error == 0) {
        what = "lock";
        error = w->fs->lock(*out);
        if (error == 0) {
            what = "allocate";
            error = w->fs->allocate(*out, 0, w->segment_bytes);
            error = error == -EOPNOTSUPP ? 0 : error;
        }
        if (error != 0) {
            w->fs->close(*out);
            w->fs->unlink(w->fs, path);
        }
    }
    if (error != 0) {
        wal_fail(&w->reason, 0, "%s %s: %s", what, path, strerror(-error));
    }
    free(path);
    w->prepared += error == 0;
    return error == 0 ? 0 : wal_error(error) == ERR_DISK_FULL ? ERR_DISK_FULL : ERR_IO;
}

int wal_prepare(struct wal *w)
{
    if (w->dead) {
        return ERR_IO;
    }
    if (w->next != NULL) {
        return 0;
    }
    int error = wal_create_next(w, &w->next);
    if (error != 0) {
        w->next = NULL;
    }
    w->disk_full = error == ERR_DISK_FULL;
    wal_update_space(w);
    return error;
}

/* Switches to the next segment (wal.md "Cut"). The old segment is synced first, and the new one gets its final name
 * only when its header is durable. If no new segment can be created, the old one keeps growing. */
static int cut(struct wal *w)
{
    CHECK(w->waiting_bytes == 0 && w->offset == w->synced_bytes, "a segment must be synced before it is cut");
    int error = wal_prepare(w);
    if (error != 0 || tail_is_missing(w)) {
        return 0;
    }
    struct wal_segment *tail = wal_tail(w);
    struct wal_name name = {.sequence = tail->name.sequence + 1, .index = w->last_index + 1};
    if ((error = w->fs->truncate(tail->file, w->offset)) != 0) {
        return fail_permanently(w, "truncate", tail->name, w->offset, error);
    }
    if ((error = sync_tail(w)) != 0) {
        return error;
    }
    w->offset = 0;
    wal_begin_segment(w, w->crc, false);
    char *path = wal_path(w, name);
    char *temporary = wal_next_path(w);
    error = wal_write_waiting(w, w->next);
    if (error == 0) {
        error = w->fs->sync(w->next);
    }
    if (error == 0) {
        error = w->fs->rename(w->fs, temporary, path);
    }
    if (error == 0) {
        error = w->fs->sync_dir(w->fs, w->dir);
    }
    free(path);
    free(temporary);
    if (error != 0) {
        return fail_permanently(w, "begin", name, 0, error);
    }
    wal_add_segment(w, name, w->next);
    w->next = NULL;
    w->allocated = w->segment_bytes;
    wal_note_synced(w);
    wal_update_space(w);
    return 0;
}

void wal_close(struct wal *w)
{
    if (w == NULL) {
        return;
    }
    /* Sync what is new, so that a marker can follow it. */
    if (wal_flush(w) == 0 && w->crc != w->synced_crc && sync_tail(w) == 0) {
        wal_note_synced(w);
    }
    wal_write_marker(w);
    if (w->next != NULL) {
        char *path = wal_next_path(w);
        w->fs->unlink(w->fs, path);
        free(path);
    }
    wal_abandon(w);
}
