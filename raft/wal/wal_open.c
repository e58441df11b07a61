/* Opens the WAL in two passes. The first goes backwards over the segments to the newest snapshot record that the
 * commit index covers. The second reads every record forwards from there, by the rules of
 * wal.md "Opening and reading". Nothing in the directory changes until both have succeeded and the caller has
 * accepted the result. */
#include "base/canary.h"
#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/read_error.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

struct opening {
    struct wal *w;
    bool writing;
    char **reason;
    struct wal_contents *contents;

    struct wal_name *names;
    struct wal_file **files; /* parallel to `names`; NULL = not open */
    size_t count;

    size_t at;            /* the segment that is being read */
    struct wal_scan scan; /* the scan of that segment */
    bool snapshot_met, head_met;
    uint64_t records; /* records read from this segment */
    uint32_t head_crc;
};

static int system_fault(struct opening *o, const char *what, struct wal_name name, int negative_errno)
{
    char *path = wal_path(o->w, name);
    int error = wal_error(negative_errno);
    wal_fail(o->reason, 0, "%s %s: %s", what, path, strerror(-negative_errno));
    free(path);
    return error == ERR_ABSENT ? ERR_IO : error;
}

/* A segment that the disk cannot read is corrupt, so the start procedure may repair it. */
static int read_fault(struct opening *o, const char *what, struct wal_name name, int negative_errno)
{
    int error = system_fault(o, what, name, negative_errno);
    return read_error_is_corruption(-negative_errno) ? ERR_CORRUPT_DATA : error;
}

/* Refuses the WAL as corrupt, at an offset in the current segment. */
static int refuse(struct opening *o, uint64_t offset, const char *why)
{
    char *path = wal_path(o->w, o->names[o->at]);
    wal_fail(o->reason, 0, "%s: offset %" PRIu64 ": %s", path, offset, why);
    free(path);
    return ERR_CORRUPT_DATA;
}

static int open_segment(struct opening *o, size_t i)
{
    if (o->files[i] != NULL) {
        return 0;
    }
    char *path = wal_path(o->w, o->names[i]);
    int error = o->w->fs->open(o->w->fs, path, o->writing ? wal_segment_flags(o->w) : 0, &o->files[i]);
    free(path);
    if (error != 0) {
        o->files[i] = NULL;
        return read_fault(o, "open", o->names[i], error);
    }
    error = o->writing ? o->w->fs->lock(o->files[i]) : 0;
    if (error == -EAGAIN) {
        system_fault(o, "lock", o->names[i], error);
        return ERR_LOCKED;
    }
    return error == 0 ? 0 : system_fault(o, "lock", o->names[i], error);
}

static int start_scan(struct opening *o, size_t i, uint32_t crc)
{
    int error = open_segment(o, i);
    if (error != 0) {
        return error;
    }
    o->at = i;
    error = wal_scan_open(&o->scan, o->files[i], 0, crc);
    return error == 0 ? 0 : read_fault(o, "read", o->names[i], error);
}

/* Returns 1 for a record, 0 at the end, or an error. Only the last segment may end in a torn write (*torn). */
static int next_record(struct opening *o, struct wal_record *record, bool *torn)
{
    enum wal_scan_result result = wal_scan_next(&o->scan, record);
    *torn = false;
    switch (result) {
    case WAL_SCAN_RECORD:
        return 1;
    case WAL_SCAN_END:
        return 0;
    case WAL_SCAN_TORN:
        *torn = true;
        return o->at == o->count - 1 ? 0 : refuse(o, o->scan.offset, o->scan.fault);
    case WAL_SCAN_FAILED:
        return read_fault(o, "read", o->names[o->at], o->scan.error);
    default:
        return refuse(o, o->scan.offset, o->scan.fault);
    }
}

/* --- the first pass ----------------------------------------------------------------------------------------------- */

struct checkpoints {
    struct raft_position *list;
    size_t count;
    bool has_state;
    uint64_t commit;
};

static int note_checkpoint(struct opening *o, struct checkpoints *c, const struct wal_record *record, uint64_t offset)
{
    struct raft_position at;
    struct raft_conf_state conf;
    struct raft_hard_state state;
    if (record->type == WAL_RECORD_SNAPSHOT) {
        if (wal_decode_snapshot(record->data, &at, &conf) != 0) {
            return refuse(o, offset, "a snapshot record can't be parsed");
        }
        raft_conf_state_free(&conf);
        c->list = mem_realloc(c->list, (c->count + 1) * sizeof *c->list);
        c->list[c->count++] = at;
    } else if (record->type == WAL_RECORD_STATE) {
        if (wal_decode_state(record->data, &state) != 0) {
            return refuse(o, offset, "a state record can't be parsed");
        }
        c->has_state = true;
        c->commit = state.commit;
    }
    return 0;
}

static int read_checkpoints(struct opening *o, size_t i, struct checkpoints *c)
{
    struct wal_record record;
    bool torn;
    int more, error = start_scan(o, i, 0);
    if (error != 0) {
        return error;
    }
    for (;;) {
        uint64_t offset = o->scan.offset;
        more = next_record(o, &record, &torn);
        if (more <= 0 || (more = note_checkpoint(o, c, &record, offset)) != 0) {
            break;
        }
    }
    wal_scan_close(&o->scan);
    return more;
}

/* Finds the newest checkpoint at or below the commit index of the last hard state. */
static int find_checkpoint(struct opening *o, struct raft_position *found)
{
    bool has_commit = false;
    uint64_t commit = 0;
    for (size_t i = o->count; i-- > 0;) {
        if (i + 1 < o->count && o->names[i].sequence + 1 != o->names[i + 1].sequence) {
            o->at = i + 1;
            return refuse(o, 0, "the previous segment is missing");
        }
        struct checkpoints c = {0};
        int error = read_checkpoints(o, i, &c);
        if (!has_commit && c.has_state) {
            has_commit = true;
            commit = c.commit;
        }
        bool done = false;
        for (size_t k = c.count; error == 0 && !done && k-- > 0;) {
            done = c.list[k].index <= commit;
            *found = c.list[k];
        }
        free(c.list);
        if (error != 0 || done) {
            return error;
        }
    }
    o->at = 0;
    return refuse(o, 0, "no snapshot record in this or later segments");
}

/* --- the second pass ---------------------------------------------------------------------------------------------- */

static int take_metadata(struct opening *o, const struct wal_record *record, uint64_t offset)
{
    struct wal_metadata metadata;
    struct buffer *kept = &o->w->metadata;
    o->head_met = true;
    if (wal_decode_metadata(record->data, &metadata) != 0) {
        return refuse(o, offset, "a metadata record can't be parsed");
    }
    if (kept->len == 0) {
        buffer_append(kept, record->data.data, record->data.len);
        o->contents->metadata = o->w->ids = metadata;
    } else if (!bytes_equal(buffer_bytes(kept), record->data)) {
        return refuse(o, offset, "the metadata differs from that of an earlier segment");
    }
    return 0;
}

/* An entry past the checkpoint's index never has a lower term than the checkpoint. If one does, an installed snapshot
 * superseded it, and also the entries that follow it. */
static bool replaced_by_snapshot(const struct opening *o, const struct raft_entry *e)
{
    const struct wal_contents *c = o->contents;
    return !o->snapshot_met && e->index > c->snapshot.index &&
           (e->term < c->snapshot.term || (o->w->catalog.interrupted && e->index > c->last_index + 1));
}

static int take_entry(struct opening *o, const struct wal_record *record, uint64_t offset, uint32_t crc)
{
    struct raft_entry e;
    struct bytes content;
    struct wal_contents *c = o->contents;
    struct wal_catalog *catalog = &o->w->catalog;
    if (wal_decode_entry(record->data, &e, &content) != 0) {
        return refuse(o, offset, "an entry can't be parsed");
    }
    if (replaced_by_snapshot(o, &e)) {
        wal_catalog_pass_over(catalog);
        return 0;
    }
    if (e.index > c->last_index + 1) {
        return refuse(o, offset, "an entry's index is higher than the next expected index");
    }
    if (e.index <= c->snapshot.index && c->last_index > c->snapshot.index) {
        return 0;
    }
    uint64_t before = e.index - 1 == c->snapshot.index ? c->snapshot.term : wal_catalog_term(catalog, e.index - 1);
    if (e.term < before) {
        return refuse(o, offset, "an entry's term is lower than the previous entry's");
    }
    struct wal_mark at = {.index = e.index, .segment = o->names[o->at], .offset = offset, .crc = crc};
    wal_catalog_add(catalog, e.index, e.term, &at);
    if (e.index > c->snapshot.index) {
        c->last_index = e.index;
        c->last_term = e.term;
    }
    return 0;
}

static int take_snapshot(struct opening *o, const struct wal_record *record, uint64_t offset)
{
    struct raft_position at;
    struct raft_conf_state conf;
    if (wal_decode_snapshot(record->data, &at, &conf) != 0) {
        return refuse(o, offset, "a snapshot record can't be parsed");
    }
    if (wal_begins_log(o->records, o->head_crc)) {
        o->w->superseded = o->at;
    }
    if (at.index <= o->contents->snapshot.index) {
        wal_catalog_snapshot(&o->w->catalog, at);
    }
    if (at.index == o->contents->snapshot.index) {
        if (at.term != o->contents->snapshot.term) {
            raft_conf_state_free(&conf);
            return refuse(o, offset, "two snapshot records have the same index but different terms");
        }
        raft_conf_state_free(&o->contents->conf);
        o->contents->conf = conf;
        o->snapshot_met = true;
    } else {
        raft_conf_state_free(&conf);
    }
    return 0;
}

static int take_record(struct opening *o, const struct wal_record *record, uint64_t offset, uint32_t crc)
{
    struct wal_marker marker;
    o->contents->record_count++;
    wal_write_time_read(o->w, record, o->scan.frame);
    o->head_crc = offset == 0 ? record->crc : o->head_crc;
    o->w->ended_with_marker =
        record->type == WAL_RECORD_CRC && wal_marker_decode(o->scan.frame, o->names[o->at].sequence, offset, &marker);
    switch (record->type) {
    case WAL_RECORD_METADATA:
        return take_metadata(o, record, offset);
    case WAL_RECORD_ENTRY:
        return take_entry(o, record, offset, crc);
    case WAL_RECORD_STATE:
        return wal_decode_state(record->data, &o->contents->hard_state) == 0
                   ? 0
                   : refuse(o, offset, "a state record can't be parsed");
    case WAL_RECORD_SNAPSHOT:
        return take_snapshot(o, record, offset);
    default:
        return 0;
    }
}

/* The records of the segment have ended, cleanly or torn. A sync marker after that point proves that more had been
 * synced, so the cause is not a crash. */
static int refuse_gap(struct opening *o, bool torn)
{
    struct wal_marker marker;
    struct wal_record record;
    const uint64_t offset = o->scan.offset;
    const char *why = torn ? o->scan.fault : WAL_HOLE;
    if (offset == o->scan.size || CANARY(HOLE_IS_TORN)) {
        return 0;
    }
    int found = wal_marker_find(o->w, o->names[o->at], offset + 8, &marker);
    if (found <= 0) {
        return found == 0 ? 0 : read_fault(o, "read", o->names[o->at], found);
    }
    /* A reader takes no lock, so a running member may have appended the marker in the meantime. */
    o->scan.window.len = 0;
    if (!o->writing && wal_scan_next(&o->scan, &record) == WAL_SCAN_RECORD) {
        return 0;
    }
    char *text = mem_printf("%s, and a sync marker follows at offset %" PRIu64, why, marker.offset);
    int error = refuse(o, offset, text);
    free(text);
    return error;
}

/* Reads all of segment i. *offset and *crc receive the position and the running CRC at its end. */
static int read_segment(struct opening *o, size_t i, uint32_t *crc, uint64_t *offset, bool *torn)
{
    struct wal_record record;
    int more, error = start_scan(o, i, *crc);
    if (error != 0) {
        return error;
    }
    o->head_met = false;
    for (o->records = 0;; o->records++) {
        *offset = o->scan.offset;
        *crc = o->scan.crc;
        more = next_record(o, &record, torn);
        if (more <= 0 || (more = take_record(o, &record, *offset, *crc)) != 0) {
            break;
        }
    }
    if (more == 0) {
        more = refuse_gap(o, *torn);
    }
    if (more == 0 && !o->head_met) {
        more = refuse(o, 0, "a segment has no metadata record");
    }
    wal_scan_close(&o->scan);
    return more;
}

static int read_all(struct opening *o, uint64_t *offset, bool *torn)
{
    struct wal_contents *c = o->contents;
    int error = find_checkpoint(o, &c->snapshot);
    if (error != 0) {
        return error;
    }
    /* The last segment that may hold the entry after the checkpoint. */
    size_t first = o->count - 1;
    while (first > 0 && o->names[first].index > c->snapshot.index) {
        first--;
    }
    c->first_index = c->snapshot.index + 1;
    if (o->names[first].index > c->first_index) {
        o->at = first;
        return refuse(o, 0, "the previous segment is missing");
    }
    c->last_index = c->snapshot.index;
    c->last_term = c->snapshot.term;
    wal_catalog_init(&o->w->catalog, c->first_index);
    uint32_t crc = 0;
    for (size_t i = first; i < o->count; i++) {
        if (i > first && o->names[i].sequence != o->names[i - 1].sequence + 1) {
            o->at = i;
            return refuse(o, 0, "the previous segment is missing");
        }
        error = read_segment(o, i, &crc, offset, torn);
        if (error != 0) {
            return error;
        }
    }
    o->w->crc = crc;
    if (!o->snapshot_met) {
        return refuse(o, *offset, "the snapshot record was not found on the second read");
    }
    if (c->hard_state.commit > c->last_index) {
        return refuse(o, *offset, "the WAL ends before its commit index");
    }
    c->entry_count = c->last_index - c->snapshot.index;
    return 0;
}

/* --- preparing the tail for writing ------------------------------------------------------------------------------- */

/* Only zeroes may follow the last good record. The tail is zeroed instead of truncated, so that its space stays
 * allocated. Then the segment is synced: a killed process may have left records only in the page cache, and from now on
 * they count as durable. */
static int prepare_tail(struct opening *o, uint64_t offset)
{
    struct wal *w = o->w;
    struct wal_segment *tail = wal_tail(w);
    uint64_t size;
    int error = w->fs->size(tail->file, &size);
    if (error == 0 && !CANARY(NO_TAIL_REPAIR)) {
        error = wal_repair_clear(tail->file, offset, size);
    }
    if (error != 0) {
        return system_fault(o, "clear the end of", tail->name, error);
    }
    uint64_t length = size > w->segment_bytes ? size : w->segment_bytes;
    error = w->fs->allocate(tail->file, 0, length);
    w->disk_full = wal_error(error) == ERR_DISK_FULL;
    if (error != 0 && error != -EOPNOTSUPP && !w->disk_full) {
        return system_fault(o, "allocate", tail->name, error);
    }
    w->allocated = w->disk_full ? offset : length;
    return wal_open_sync(w, o->reason);
}

static void remove_leftovers(const struct wal *w)
{
    for (int i = 0; i < 2; i++) {
        char *leftover = mem_printf("%s/%d.tmp", w->dir, i);
        w->fs->unlink(w->fs, leftover);
        free(leftover);
    }
}

/* A crash interrupted a rebase before it had moved the old segments away. etcd would fail on them. */
static int set_superseded_aside(struct opening *o)
{
    struct wal *w = o->w;
    CHECK(w->superseded < w->segment_count, "the last segment is never superseded");
    for (; w->superseded > 0; w->superseded--) {
        char *path = wal_path(w, w->segments[0].name), *aside = mem_printf("%s.damaged", path);
        int error = w->fs->rename(w->fs, path, aside);
        free(path);
        free(aside);
        if (error != 0) {
            return system_fault(o, "rename", w->segments[0].name, error);
        }
        if (w->segments[0].file != NULL) {
            w->fs->close(w->segments[0].file);
        }
        memmove(w->segments, w->segments + 1, --w->segment_count * sizeof *w->segments);
    }
    return 0;
}

static int make_writable(struct opening *o)
{
    struct wal *w = o->w;
    struct wal_segment *tail = wal_tail(w);
    uint64_t offset = w->offset;
    if (o->contents->repaired) {
        int error = wal_repair_keep_copy(tail->file, o->contents->repaired_file, w->dir);
        if (error != 0) {
            return system_fault(o, "keep a copy of", tail->name, error);
        }
        w->offset += CANARY(NO_TAIL_REPAIR) ? o->contents->repaired_bytes : 0;
    }
    int error = set_superseded_aside(o);
    error = error != 0 ? error : prepare_tail(o, offset);
    if (error != 0) {
        return error;
    }
    wal_note_synced(w);
    w->marker_due = w->marker_due && !w->ended_with_marker;
    remove_leftovers(w);
    wal_update_space(w);
    return 0;
}

/* --- entry points ------------------------------------------------------------------------------------------------- */

static int list_segments(struct opening *o)
{
    int error = wal_names_require(o->w->fs, o->w->dir, &o->names, &o->count, o->reason);
    if (error == 0) {
        o->files = mem_zalloc(o->count * sizeof *o->files);
    }
    return error;
}

/* Moves the open segments and the state that was read into the WAL object. */
static void adopt_segments(struct opening *o, uint64_t offset)
{
    struct wal *w = o->w;
    for (size_t i = 0; i < o->count; i++) {
        wal_add_segment(w, o->names[i], o->files[i]);
        o->files[i] = NULL;
    }
    w->offset = offset;
    w->state = o->contents->hard_state;
    w->last_index = o->contents->last_index;
    w->base = o->contents->snapshot;
    w->end = (struct raft_position){o->contents->last_index, o->contents->last_term};
    w->checkpoint_index = w->base.index;
}

static int inspect(struct opening *o)
{
    uint64_t offset = 0, stale_end = 0;
    bool torn = false;
    int error = list_segments(o);
    if (error == 0) {
        error = read_all(o, &offset, &torn);
    }
    if (error != 0) {
        return error;
    }
    if (torn) {
        size_t last = o->count - 1;
        error = wal_repair_find_stale(o->files[last], offset, &stale_end);
        if (error != 0) {
            return read_fault(o, "read", o->names[last], error);
        }
        o->contents->repaired = true;
        o->contents->repaired_file = wal_path(o->w, o->names[last]);
        o->contents->repaired_offset = offset;
        o->contents->repaired_bytes = stale_end - offset;
    }
    adopt_segments(o, offset);
    return 0;
}

static int open_log(const struct wal_config *config, bool writing, struct wal **out, struct wal_contents *contents,
                    char **reason)
{
    struct opening o = {.w = wal_new(config), .writing = writing, .reason = reason, .contents = contents};
    *contents = (struct wal_contents){0};
    int error = inspect(&o);
    for (size_t i = 0; i < o.count; i++) {
        if (o.files != NULL && o.files[i] != NULL) {
            config->fs->close(o.files[i]);
        }
    }
    free(o.files);
    free(o.names);
    if (error != 0 || out == NULL) {
        wal_abandon(o.w);
    } else {
        *out = o.w;
    }
    if (error != 0) {
        wal_contents_free(contents);
    }
    return error;
}

int wal_open_inspect(const struct wal_config *config, struct wal **out, struct wal_contents *contents, char **reason)
{
    return open_log(config, true, out, contents, reason);
}

int wal_open_finish(struct wal *w, struct wal_contents *contents, char **reason)
{
    struct opening o = {.w = w, .reason = reason, .contents = contents};
    int error = make_writable(&o);
    if (error != 0) {
        wal_abandon(w);
        wal_contents_free(contents);
    }
    return error;
}

int wal_open(const struct wal_config *config, struct wal **out, struct wal_contents *contents, char **reason)
{
    struct wal *w = NULL;
    int error = wal_open_inspect(config, &w, contents, reason);
    error = error != 0 ? error : wal_open_finish(w, contents, reason);
    *out = error == 0 ? w : *out;
    return error;
}

int wal_verify(const struct wal_config *config, struct wal_contents *contents, char **reason)
{
    return open_log(config, false, NULL, contents, reason);
}

int wal_verify_entries(const struct wal_config *config, struct wal_contents *contents,
                       int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason)
{
    struct wal *w;
    int error = open_log(config, false, &w, contents, reason);
    if (error == 0) {
        error = wal_replay(w, contents->first_index, entry, arg, reason);
        wal_abandon(w);
        if (error != 0) {
            wal_contents_free(contents);
        }
    }
    return error;
}
