/* Reads the changes in a range of revisions for watchers: first from the backend, then from the uncommitted records.
 * The hub waits for records that are not in memory until they are prefetched. The first record after a prefetch is read
 * even if it has left memory again, so that watchers always make progress. */
#include "kv/kv_impl.h"
#include "kv/mvcc/fetch.h"

#define HISTORY_BYTES (256u << 10)

struct scan {
    struct watch_position *from;
    int64_t to_main; /* the last main revision to read from the backend */
    size_t budget, bytes;
    watch_visit *visit;
    void *visit_arg;
    bool corrupt;
    enum watch_rows result;
};

/* Passes one record to the visitor. False = stop for now. */
static bool visit_record(struct scan *scan, struct revision revision, bool tombstone, struct bytes row)
{
    bool more = scan->visit(scan->visit_arg, revision.main, revision.sub, tombstone, row);
    *scan->from = (struct watch_position){revision.main, revision.sub + 1};
    scan->budget--;
    scan->bytes += row.len;
    if (!more || scan->budget == 0 || scan->bytes >= HISTORY_BYTES) {
        scan->result = WATCH_ROWS_MORE;
        return false;
    }
    return true;
}

static bool visit_stored(void *arg, struct bytes key, struct bytes value)
{
    struct scan *scan = arg;
    struct revision revision;
    bool tombstone;
    if (row_revision_get(key, &revision, &tombstone) != 0) {
        scan->corrupt = true;
        return false;
    }
    if (revision.main > scan->to_main) {
        return false;
    }
    if (value.len == 0 && !tombstone) { /* etcdutl's revision bump: an empty key, which cannot be watched */
        *scan->from = (struct watch_position){revision.main, revision.sub + 1};
        return true;
    }
    return visit_record(scan, revision, tombstone, value);
}

static void scan_backend(struct kv *kv, struct scan *scan)
{
    struct backend_read *read;
    uint8_t key[ROW_REVISION_MAX];
    size_t len = row_revision_put(key, (struct revision){scan->from->main, scan->from->sub}, false);
    if (backend_read_begin(kv->backend, &read) != 0) {
        scan->corrupt = true;
        return;
    }
    bool fetched = kv->history.fetched != HISTORY_NOTHING;
    scan->budget = fetched ? 1 : scan->budget;
    int error = fetched || !kv->config.prefetches_history
                    ? backend_scan(read, BACKEND_KEY, bytes_of(key, len), visit_stored, scan)
                    : backend_try_scan(read, bytes_of(key, len), visit_stored, scan);
    backend_read_end(read);
    if (error == ERR_AGAIN) {
        kv->history.wanted = HISTORY_ROWS;
        kv->history.revision = (struct revision){scan->from->main, scan->from->sub};
        scan->result = WATCH_ROWS_WAIT;
    } else {
        scan->corrupt |= error != 0;
    }
}

static void scan_pending(struct kv *kv, struct scan *scan, int64_t to_main)
{
    const struct pending *pending = &kv->pending;
    struct revision from = {scan->from->main, scan->from->sub};
    uint64_t end = pending_seek(pending, (struct revision){to_main + 1, 0}); /* later ones may not be filled in */
    for (uint64_t at = pending_seek(pending, from); at < end; at++) {
        const struct row *row = pending_row(pending, at);
        if (!visit_record(scan, row->revision, row_tombstone(row), row_bytes(row))) {
            return;
        }
    }
}

static enum watch_rows source_rows(void *arg, struct watch_position *from, int64_t to_main, size_t budget,
                                   watch_visit *visit, void *visit_arg)
{
    struct kv *kv = arg;
    int64_t known = kv_bulk_deleting(kv) ? kv->bulk_delete.main - 1 : kv->revision;
    bool waits = to_main > known && kv_bulk_deleting(kv);
    to_main = to_main < known ? to_main : known;
    int64_t first_pending = pending_first_main(&kv->pending);
    struct scan scan = {
        .from = from,
        .to_main = to_main < first_pending ? to_main : first_pending - 1,
        .budget = budget == 0 ? 1 : budget,
        .visit = visit,
        .visit_arg = visit_arg,
        .result = WATCH_ROWS_END,
    };
    if (from->main <= scan.to_main) {
        scan_backend(kv, &scan);
    }
    if (scan.corrupt) { /* the backend has reported the fault, which stops a server */
        return WATCH_ROWS_WAIT;
    }
    if (scan.result == WATCH_ROWS_END) {
        scan_pending(kv, &scan, to_main);
    }
    kv->history.fetched = HISTORY_NOTHING;
    return scan.result == WATCH_ROWS_END && waits ? WATCH_ROWS_WAIT : scan.result;
}

static int64_t source_revision(void *arg)
{
    return ((const struct kv *)arg)->revision;
}

static int64_t source_compacted(void *arg)
{
    return ((const struct kv *)arg)->compact_revision;
}

static int source_key_at(void *arg, struct bytes key, int64_t revision, struct buffer *out)
{
    return kv_row_at(arg, key, revision, out);
}

static int source_try_key_at(void *arg, struct bytes key_bytes, int64_t revision, struct buffer *out)
{
    struct kv *kv = arg;
    if (kv->history.fetched == HISTORY_PREVIOUS || !kv->config.prefetches_history || revision < kv->compact_revision) {
        kv->history.fetched = HISTORY_NOTHING;
        return kv_row_at(kv, key_bytes, revision, out);
    }
    const struct index_key *key = index_find(kv->index, key_bytes);
    const struct index_change *change = key == NULL ? NULL : index_at(kv->index, key, revision);
    if (change == NULL) {
        return ERR_ABSENT;
    }
    struct row_reader rows = {0};
    struct bytes row;
    int result = row_reader_try(kv, &rows, index_change_revision(change), &row);
    if (result == 0) {
        buffer_append(out, row.data, row.len);
    } else if (result == KV_COLD) {
        kv->history.wanted = HISTORY_PREVIOUS;
        kv->history.revision = index_change_revision(change);
    }
    row_reader_end(&rows);
    return result == KV_COLD ? ERR_AGAIN : result;
}

bool kv_history_is_cold(const struct kv *kv)
{
    return kv->history.wanted != HISTORY_NOTHING;
}

struct kv_fetch *kv_history_fetch(struct kv *kv)
{
    kv->history.fetched = kv->history.wanted;
    kv->history.wanted = HISTORY_NOTHING;
    if (kv->history.fetched == HISTORY_ROWS) {
        return fetch_new_from(kv, kv->history.revision);
    }
    struct kv_fetch *fetch = fetch_new(kv);
    fetch_add(fetch, kv->history.revision, 0);
    return fetch;
}

struct watch_source kv_watch_source(struct kv *kv)
{
    return (struct watch_source){
        .revision = source_revision,
        .compacted = source_compacted,
        .rows = source_rows,
        .key_at = source_key_at,
        .try_key_at = source_try_key_at,
        .arg = kv,
    };
}
