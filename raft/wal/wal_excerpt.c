/* Parses a WAL excerpt and returns its entries. */
#include "raft/wal/wal_excerpt.h"

#include "base/containers/list.h"
#include "base/error.h"
#include "raft/wal/wal_impl.h"
#include <inttypes.h>

struct memory {
    struct wal_file file;
    struct bytes bytes;
};

static int memory_size(struct wal_file *file, uint64_t *out)
{
    *out = container_of(file, struct memory, file)->bytes.len;
    return 0;
}

static int memory_read(struct wal_file *file, void *data, size_t len, uint64_t offset, size_t *got)
{
    struct bytes all = container_of(file, struct memory, file)->bytes;
    size_t left = offset < all.len ? all.len - (size_t)offset : 0;
    *got = len < left ? len : left;
    memcpy(data, all.data + offset, *got);
    return 0;
}

struct excerpt_reading {
    struct wal_metadata *metadata;
    int (*entry)(void *arg, const struct raft_entry *e);
    void *arg;
    uint64_t last;
    bool has_metadata;
};

/* 0, ERR_MALFORMED, or what `entry` returned. */
static int take(struct excerpt_reading *r, const struct wal_record *record)
{
    struct raft_entry e;
    struct bytes content;
    if (record->type == WAL_RECORD_METADATA) {
        r->has_metadata = true;
        return wal_decode_metadata(record->data, r->metadata);
    }
    if (record->type != WAL_RECORD_ENTRY) {
        return 0;
    }
    if (!r->has_metadata || wal_decode_entry(record->data, &e, &content) != 0 ||
        (r->last != 0 && e.index != r->last + 1)) {
        return ERR_MALFORMED;
    }
    r->last = e.index;
    e.data = content.data == NULL ? NULL : shared_copy(content);
    int stop = r->entry(r->arg, &e);
    shared_unref(e.data);
    return stop;
}

int wal_excerpt_read(struct bytes segment, struct wal_metadata *metadata,
                     int (*entry)(void *arg, const struct raft_entry *e), void *arg, char **reason)
{
    static const struct wal_fs fs = {.size = memory_size, .read = memory_read};
    struct memory memory = {.file = {.fs = &fs}, .bytes = segment};
    struct excerpt_reading r = {.metadata = metadata, .entry = entry, .arg = arg};
    struct wal_scan scan;
    struct wal_record record;
    enum wal_scan_result result = WAL_SCAN_RECORD;
    int error = 0;
    uint64_t offset = 0;
    wal_scan_open(&scan, &memory.file, 0, 0);
    while (error == 0 && (offset = scan.offset, result = wal_scan_next(&scan, &record)) == WAL_SCAN_RECORD) {
        error = take(&r, &record);
    }
    if (error == ERR_MALFORMED || (error == 0 && (result != WAL_SCAN_END || scan.offset != segment.len))) {
        const char *why = error != 0               ? "unexpected record"
                          : result == WAL_SCAN_END ? "unexpected end of data"
                                                   : scan.fault;
        error = wal_fail(reason, ERR_CORRUPT_DATA, "offset %" PRIu64 ": %s", offset, why);
    }
    wal_scan_close(&scan);
    return error;
}
