/* Reads what is left of a corrupt WAL, in one pass over all segments (wal.md "Salvage and rebase"). After corruption it
 * resumes at the next sync marker or the next segment. The result is a read-only `struct wal` whose catalog holds the
 * last unbroken run of entries, and whose base is the position before that run. */
#include "raft/wal/wal_salvage.h"
#include "base/error.h"
#include "base/os/read_error.h"
#include "raft/wal/wal_impl.h"
#include <inttypes.h>
#include <stdlib.h>

enum { FEW_BYTES = 4 }; /* tolerated flipped bytes; any two records differ in far more */

struct salvaging {
    struct wal *w;
    struct wal_salvage *out;
    char **reason;

    struct wal_name segment;
    struct wal_scan scan;
    uint64_t records; /* records read from this segment */
    uint32_t head_crc;

    bool chained;                 /* no corruption between the last record read and the scan's position */
    bool state_known, end_known;  /* w->state and w->end are up to date; corruption may hide changes to both */
    struct raft_position pending; /* a snapshot record that the commit index does not cover yet */

    uint64_t after; /* the index given to wal_salvage_after; UINT64_MAX = only the last run is wanted */
    struct {
        bool found;
        struct wal_catalog catalog;
        struct raft_position base, end, snapshot;
    } earlier; /* the latest run that has entry `after` + 1 and does not end the log */
};

static void record_corruption(struct salvaging *s, uint64_t offset, const char *why)
{
    if (s->out->damage == NULL) {
        char *path = wal_path(s->w, s->segment);
        s->out->damage = mem_printf("%s: offset %" PRIu64 ": %s", path, offset, why);
        free(path);
    }
}

static void break_chain(struct salvaging *s, uint64_t offset, const char *why)
{
    record_corruption(s, offset, why);
    s->chained = s->state_known = s->end_known = false;
    s->pending = (struct raft_position){0};
    s->w->catalog.interrupted = true;
}

static int system_fault(struct salvaging *s, uint64_t offset, int negative_errno)
{
    if (read_error_is_corruption(-negative_errno)) {
        break_chain(s, offset, strerror(-negative_errno));
        return 0;
    }
    char *path = wal_path(s->w, s->segment);
    wal_fail(s->reason, 0, "read %s: %s", path, strerror(-negative_errno));
    free(path);
    return ERR_IO;
}

/* --- the run of entries ------------------------------------------------------------------------------------------- */

static void begin_run(struct salvaging *s, struct raft_position before)
{
    if (s->w->base.index <= s->after && s->after < s->w->end.index) {
        wal_catalog_free(&s->earlier.catalog);
        s->earlier.found = true;
        s->earlier.catalog = s->w->catalog;
        s->earlier.base = s->w->base;
        s->earlier.end = s->w->end;
        s->earlier.snapshot = s->out->snapshot;
    } else {
        wal_catalog_free(&s->w->catalog);
    }
    wal_catalog_init(&s->w->catalog, before.index + 1);
    s->w->base = s->w->end = before;
    s->end_known = true;
}

/* Without a marker, only the segment's name tells where the log ended before it. */
static void assume_end(struct salvaging *s)
{
    if (!s->end_known) {
        begin_run(s, (struct raft_position){.index = s->segment.index == 0 ? 0 : s->segment.index - 1});
    }
}

static bool contradicts_run(const struct wal *w, struct raft_position at)
{
    if (at.index > w->end.index) {
        return true;
    }
    uint64_t term = wal_term(w, at.index);
    if (term != 0) {
        return term != at.term;
    }
    /* That entry is lost, but the terms after it cannot be lower than its term. */
    uint64_t later_term = w->base.term != 0 ? w->base.term : wal_term(w, w->base.index + 1);
    return later_term != 0 && later_term < at.term;
}

/* A snapshot from the leader replaces the whole log. A local checkpoint leaves the log unchanged. */
static void accept_snapshot(struct salvaging *s)
{
    struct raft_position at = s->pending;
    s->pending = (struct raft_position){0};
    assume_end(s);
    if (contradicts_run(s->w, at)) {
        begin_run(s, at);
    } else if (at.index == s->w->base.index) {
        s->w->base = at;
        s->w->end = s->w->end.index == at.index ? at : s->w->end;
    }
    s->out->snapshot = at;
}

static void accept_covered_snapshot(struct salvaging *s)
{
    if (s->pending.index != 0 && s->pending.index <= s->w->state.commit) {
        accept_snapshot(s);
    }
}

static bool take_entry(struct salvaging *s, struct bytes data, const struct wal_mark *place)
{
    struct raft_entry e;
    struct bytes content;
    struct wal *w = s->w;
    if (wal_decode_entry(data, &e, &content) != 0 || e.index > INT64_MAX) {
        return false;
    }
    /* etcd writes the entries that follow a snapshot before the hard state that covers it. */
    if (s->pending.index != 0 && e.index == s->pending.index + 1 && e.term >= s->pending.term) {
        accept_snapshot(s);
    }
    if (e.index <= s->out->snapshot.index) {
        w->catalog.interrupted = true;
        return true;
    }
    if (s->end_known && (e.index > w->end.index + 1 || e.term < wal_term(w, e.index - 1))) {
        return false;
    }
    if (!s->end_known || e.index <= w->base.index) {
        begin_run(s, (struct raft_position){.index = e.index - 1});
    }
    struct wal_mark at = *place;
    at.index = e.index;
    wal_catalog_add(&w->catalog, e.index, e.term, &at);
    w->end = (struct raft_position){e.index, e.term};
    return true;
}

static bool take_snapshot(struct salvaging *s, struct bytes data)
{
    struct raft_position at;
    struct raft_conf_state conf;
    if (wal_decode_snapshot(data, &at, &conf) != 0) {
        return false;
    }
    raft_conf_state_free(&conf);
    s->out->has_first_term_checkpoint |= at.term == 1;
    if (wal_begins_log(s->records, s->head_crc)) {
        free(s->out->damage); /* any earlier segments are left over from a rebase */
        s->out->damage = NULL;
        s->out->snapshot = at;
        s->pending = (struct raft_position){0};
        s->w->state = (struct raft_hard_state){0};
        s->state_known = at.index == 0;
        begin_run(s, at);
    } else if (at.index > s->out->snapshot.index) {
        s->pending = at;
        accept_covered_snapshot(s);
    }
    return true;
}

/* --- records ------------------------------------------------------------------------------------------------------ */

static int take_metadata(struct salvaging *s, struct wal_metadata ids)
{
    struct wal *w = s->w;
    if (s->out->has_metadata && (ids.node_id != w->ids.node_id || ids.cluster_id != w->ids.cluster_id)) {
        return wal_fail(s->reason, ERR_INVALID, "%s: the segments belong to different members or clusters", w->dir);
    }
    s->out->has_metadata = true;
    w->ids = ids;
    return 0;
}

static int take_marker(struct salvaging *s, const struct wal_marker *marker)
{
    struct wal *w = s->w;
    w->state = marker->state;
    w->write_ms = 0; /* the gap may hide a later one */
    s->state_known = true;
    /* Two logs that end with the same index and term are equal, so in that case the corruption hid no entry. */
    if (marker->last.index != w->end.index || marker->last.term != w->end.term) {
        begin_run(s, marker->last);
    }
    s->end_known = true;
    return take_metadata(s, marker->metadata);
}

/* Returns 0, ERR_MALFORMED if the record is corrupt in a way that its checksum does not show, or ERR_INVALID. */
static int take_record(struct salvaging *s, const struct wal_record *record, const struct wal_mark *place)
{
    struct wal_metadata ids;
    struct wal_marker marker;
    struct raft_hard_state state;
    wal_write_time_read(s->w, record, s->scan.frame);
    switch (record->type) {
    case WAL_RECORD_METADATA:
        return s->records != 1 || wal_decode_metadata(record->data, &ids) != 0 ? ERR_MALFORMED : take_metadata(s, ids);
    case WAL_RECORD_ENTRY:
        return take_entry(s, record->data, place) ? 0 : ERR_MALFORMED;
    case WAL_RECORD_SNAPSHOT:
        return take_snapshot(s, record->data) ? 0 : ERR_MALFORMED;
    case WAL_RECORD_STATE:
        if (wal_decode_state(record->data, &state) != 0) {
            return ERR_MALFORMED;
        }
        s->w->state = state;
        s->state_known = true;
        accept_covered_snapshot(s);
        return 0;
    default:
        if (!s->end_known && wal_marker_decode(s->scan.frame, s->segment.sequence, place->offset, &marker)) {
            return take_marker(s, &marker);
        }
        return 0;
    }
}

/* --- segments ----------------------------------------------------------------------------------------------------- */

/* Where and why the chain of records stopped. */
struct stop {
    enum wal_scan_result result;
    uint64_t offset;
    uint32_t crc;
    const char *why;
};

static int read_chain(struct salvaging *s, struct stop *stop)
{
    for (;;) {
        struct wal_record record;
        const struct wal_mark place = {.segment = s->segment, .offset = s->scan.offset, .crc = s->scan.crc};
        enum wal_scan_result result = wal_scan_next(&s->scan, &record);
        *stop = (struct stop){.result = result, .offset = place.offset, .crc = place.crc, .why = s->scan.fault};
        if (result == WAL_SCAN_FAILED) {
            stop->why = strerror(-s->scan.error);
            return read_error_is_corruption(-s->scan.error) ? 0 : system_fault(s, place.offset, s->scan.error);
        }
        if (result != WAL_SCAN_RECORD) {
            stop->why = result == WAL_SCAN_END ? WAL_HOLE : stop->why;
            return 0;
        }
        if (place.offset == 0) {
            s->head_crc = record.crc;
            if (s->chained && record.crc != s->w->crc) {
                break_chain(s, 0, "the segment does not continue the previous one");
            }
        }
        s->chained = true;
        int error = take_record(s, &record, &place);
        if (error != 0) {
            stop->result = WAL_SCAN_CORRUPT;
            stop->why = "a record can't be parsed or is out of order";
            return error == ERR_MALFORMED ? 0 : error;
        }
        s->records++;
    }
}

/* True if the rest of the segment is nearly the marker that belongs there, or nearly all zeroes. A few flipped bytes
 * there have destroyed no record. */
static bool hides_no_record(struct salvaging *s, const struct stop *stop)
{
    uint8_t expected[WAL_MARKER_MAX] = {0}, found[WAL_MARKER_MAX] = {0};
    struct wal_file *file = s->scan.file;
    uint64_t end;
    size_t got, not_marker = 0, not_zero = 0;
    if (wal_repair_find_stale(file, stop->offset, &end) != 0 || end - stop->offset > sizeof found ||
        file->fs->read(file, found, sizeof found, stop->offset, &got) != 0) {
        return false;
    }
    struct wal_marker marker = wal_marker_at(s->w, s->segment.sequence, stop->offset, stop->crc);
    wal_marker_encode(expected, &marker);
    for (size_t i = 0; i < sizeof found; i++) {
        not_marker += found[i] != expected[i];
        not_zero += found[i] != 0;
    }
    return not_marker <= FEW_BYTES || not_zero <= FEW_BYTES;
}

/* Handles the end of a segment's records when no sync marker follows them. */
static void end_segment(struct salvaging *s, const struct stop *stop, bool last)
{
    s->w->crc = stop->crc;
    if (s->records < 2) {
        break_chain(s, stop->offset, stop->result == WAL_SCAN_END ? "a segment has no metadata record" : stop->why);
    } else if (stop->result == WAL_SCAN_END || (last && stop->result == WAL_SCAN_TORN)) {
        return;
    } else if (last && stop->result == WAL_SCAN_CORRUPT && hides_no_record(s, stop)) {
        record_corruption(s, stop->offset, stop->why);
    } else {
        break_chain(s, stop->offset, stop->why);
    }
}

static int read_records(struct salvaging *s, bool last)
{
    for (;;) {
        struct stop stop;
        struct wal_marker marker;
        int error = read_chain(s, &stop);
        if (error != 0) {
            return error;
        }
        int found = wal_marker_find(s->w, s->segment, stop.offset + 8, &marker);
        if (found < 0) {
            return system_fault(s, stop.offset, found);
        }
        if (found == 0) {
            end_segment(s, &stop, last);
            return 0;
        }
        break_chain(s, stop.offset, stop.why);
        s->scan.offset = marker.offset;
        s->scan.crc = marker.crc;
        s->scan.error = 0;
        s->records += 3; /* the scan is now past the segment's three header records */
    }
}

static int read_segment(struct salvaging *s, bool last)
{
    const struct wal_fs *fs = s->w->fs;
    struct wal_file *file;
    char *path = wal_path(s->w, s->segment);
    int error = fs->open(fs, path, 0, &file);
    free(path);
    if (error != 0) {
        return system_fault(s, 0, error);
    }
    s->records = 0;
    error = wal_scan_open(&s->scan, file, 0, 0);
    error = error != 0 ? system_fault(s, 0, error) : read_records(s, last);
    wal_scan_close(&s->scan);
    fs->close(file);
    return error;
}

static void summarize(struct salvaging *s)
{
    struct wal_salvage *out = s->out;
    const struct wal *w = s->w;
    if (s->chained) {
        assume_end(s);
    }
    if (w->state.commit > w->end.index) {
        break_chain(s, s->scan.offset, "the WAL ends before its commit index");
    }
    if (out->snapshot.index < w->base.index) {
        record_corruption(s, 0, "no snapshot record precedes the first entry");
    }
    out->metadata = w->ids;
    out->end_intact = s->chained && s->state_known;
    out->hard_state = w->state;
    out->write_ms = out->end_intact ? w->write_ms : 0;
    out->first_index = w->base.index + 1;
    out->last_index = w->end.index;
}

static void return_to_earlier_run(struct salvaging *s)
{
    struct wal_catalog last = s->w->catalog;
    s->w->catalog = s->earlier.catalog;
    s->earlier.catalog = last;
    s->w->base = s->earlier.base;
    s->w->end = s->earlier.end;
    s->out->snapshot = s->earlier.snapshot;
    s->out->first_index = s->earlier.base.index + 1;
    s->out->last_index = s->earlier.end.index;
    s->out->end_intact = false;
}

int wal_salvage_after(const struct wal_config *config, uint64_t index, struct wal_salvage *out, uint64_t *end_index,
                      char **reason)
{
    struct wal_name *names;
    size_t count;
    *out = (struct wal_salvage){0};
    int error = wal_names_require(config->fs, config->dir, &names, &count, reason);
    if (error != 0) {
        return error;
    }
    out->log = wal_new(config);
    struct salvaging s = {.w = out->log, .out = out, .reason = reason, .after = index};
    for (size_t i = 0; error == 0 && i < count; i++) {
        s.segment = names[i];
        if (i > 0 && names[i].sequence != names[i - 1].sequence + 1) {
            break_chain(&s, 0, "the previous segment is missing");
        }
        wal_add_segment(s.w, names[i], NULL);
        error = read_segment(&s, i + 1 == count);
    }
    free(names);
    if (error == 0) {
        summarize(&s);
        *end_index = out->last_index > out->hard_state.commit ? out->last_index : out->hard_state.commit;
        if (s.earlier.found && s.w->base.index > index) {
            return_to_earlier_run(&s);
        }
    } else {
        wal_salvage_free(out);
    }
    wal_catalog_free(&s.earlier.catalog);
    return error;
}

int wal_salvage(const struct wal_config *config, struct wal_salvage *out, char **reason)
{
    uint64_t end_index;
    return wal_salvage_after(config, UINT64_MAX, out, &end_index, reason);
}

void wal_salvage_free(struct wal_salvage *salvage)
{
    wal_abandon(salvage->log);
    free(salvage->damage);
    *salvage = (struct wal_salvage){0};
}

uint64_t wal_salvage_term(const struct wal_salvage *salvage, uint64_t index)
{
    return wal_term(salvage->log, index);
}

int wal_salvage_replay(const struct wal_salvage *salvage, uint64_t from,
                       int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason)
{
    return wal_replay(salvage->log, from, entry, arg, reason);
}
