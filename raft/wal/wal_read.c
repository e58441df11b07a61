/* Reads entries back from the WAL while the writer continues. The catalog, under its lock, gives the position of
 * each run of entries. The segment is read through a separate descriptor, which is kept for consecutive runs. */
#include "base/containers/array.h"
#include "base/error.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

struct reading {
    struct wal *w;
    char **reason;
    int (*entry)(void *arg, const struct raft_entry *e);
    void *arg;
    struct wal_file *file; /* the open segment, with this `sequence`; NULL = none */
    uint64_t sequence;
    struct wal_scan scan;
};

static int fault(struct reading *r, const struct wal_mark *mark, uint64_t offset, int error, const char *why)
{
    char *path = wal_path(r->w, mark->segment);
    wal_fail(r->reason, 0, "%s: offset %" PRIu64 ": %s", path, offset, why);
    free(path);
    return error;
}

/* If the record is an entry, verifies that its index is *due. Passes it to the callback unless it is before `from`. */
static int take(struct reading *r, const struct wal_mark *mark, uint64_t offset, const struct wal_record *record,
                uint64_t from, uint64_t *due)
{
    struct raft_entry e;
    struct bytes content;
    if (record->type != WAL_RECORD_ENTRY) {
        return 0;
    }
    if (wal_decode_entry(record->data, &e, &content) != 0 || e.index != *due) {
        return fault(r, mark, offset, ERR_CORRUPT_DATA, "the entry has changed since it was written");
    }
    (*due)++;
    if (e.index < from) {
        return 0;
    }
    e.data = content.data == NULL ? NULL : shared_copy(content);
    int stop = r->entry(r->arg, &e);
    shared_unref(e.data);
    return stop;
}

static void close_file(struct reading *r)
{
    if (r->file != NULL) {
        wal_scan_close(&r->scan);
        r->w->fs->close(r->file);
        r->file = NULL;
    }
}

/* Positions the scan at the mark. Nothing is reopened if the previous stretch ended there. */
static int seek_to_mark(struct reading *r, const struct wal_mark *mark)
{
    const struct wal_fs *fs = r->w->fs;
    if (r->file != NULL && r->sequence == mark->segment.sequence && r->scan.offset == mark->offset) {
        return 0;
    }
    close_file(r);
    char *path = wal_path(r->w, mark->segment);
    int error = fs->open(fs, path, 0, &r->file);
    free(path);
    if (error != 0) {
        r->file = NULL;
        return fault(r, mark, 0, wal_read_error(error), strerror(-error));
    }
    r->sequence = mark->segment.sequence;
    error = wal_scan_open(&r->scan, r->file, mark->offset, mark->crc);
    return error == 0 ? 0 : fault(r, mark, 0, wal_read_error(error), strerror(-error));
}

/* Reads the entries from..until, starting at the mark. */
static int read_stretch(struct reading *r, const struct wal_mark *mark, uint64_t from, uint64_t until)
{
    uint64_t due = mark->index;
    int error = seek_to_mark(r, mark);
    while (error == 0 && due <= until) {
        struct wal_record record;
        uint64_t offset = r->scan.offset;
        enum wal_scan_result result = wal_scan_next(&r->scan, &record);
        if (result == WAL_SCAN_RECORD) {
            error = take(r, mark, offset, &record, from, &due);
        } else if (result == WAL_SCAN_FAILED) {
            error = fault(r, mark, offset, wal_read_error(r->scan.error), strerror(-r->scan.error));
        } else {
            error = fault(r, mark, offset, ERR_CORRUPT_DATA,
                          result == WAL_SCAN_END ? "the segment is truncated" : r->scan.fault);
        }
    }
    return error;
}

static int read_stretches(struct reading *r, uint64_t from, uint64_t to)
{
    while (from <= to) {
        struct wal_mark mark;
        uint64_t until;
        pthread_mutex_lock(&r->w->lock);
        bool found = wal_catalog_find(&r->w->catalog, from, &mark, &until);
        pthread_mutex_unlock(&r->w->lock);
        if (!found) {
            return wal_fail(r->reason, ERR_ABSENT, "%s: entry %" PRIu64 " is missing", r->w->dir, from);
        }
        until = until < to ? until : to;
        int error = read_stretch(r, &mark, from, until);
        if (error != 0) {
            return error;
        }
        from = until + 1;
    }
    return 0;
}

static int read_range(struct reading *r, uint64_t from, uint64_t to)
{
    int error = read_stretches(r, from, to);
    close_file(r);
    return error;
}

int wal_replay(struct wal *w, uint64_t from, int (*entry)(void *arg, const struct raft_entry *e), void *arg,
               char **reason)
{
    struct reading r = {.w = w, .reason = reason, .entry = entry, .arg = arg};
    return w->catalog.last < w->catalog.first ? 0 : read_range(&r, from, w->catalog.last);
}

struct collected {
    struct raft_entry *entries;
    size_t count, capacity, bytes, max_bytes;
};

enum { ENOUGH = 1 };

static int collect(void *arg, const struct raft_entry *e)
{
    struct collected *c = arg;
    if (c->count > 0 && c->bytes + raft_entry_bytes(e) > c->max_bytes) {
        return ENOUGH;
    }
    ARRAY_MAKE_ROOM(c->entries, c->count, c->capacity, 16);
    c->entries[c->count] = *e;
    if (e->data != NULL) {
        shared_ref(e->data);
    }
    c->count++;
    c->bytes += raft_entry_bytes(e);
    return 0;
}

int wal_read(struct wal *w, uint64_t from, uint64_t to, size_t max_bytes, struct raft_entry **out, size_t *count,
             char **reason)
{
    struct collected c = {.max_bytes = max_bytes};
    struct reading r = {.w = w, .reason = reason, .entry = collect, .arg = &c};
    int error = read_range(&r, from, to);
    if (error != 0 && error != ENOUGH) {
        wal_entries_free(c.entries, c.count);
        return error;
    }
    *out = c.entries;
    *count = c.count;
    return 0;
}
