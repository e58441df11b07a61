/* Lists and verifies the segments of an open WAL, from any thread. */
#include "base/error.h"
#include "base/os/read_error.h"
#include "raft/wal/wal_impl.h"
#include "raft/wal/wal_salvage.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

static int file_size(const struct wal_fs *fs, const char *path, uint64_t *size)
{
    struct wal_file *file;
    int error = fs->open(fs, path, 0, &file);
    if (error == 0) {
        error = fs->size(file, size);
        fs->close(file);
    }
    return error;
}

/* A rebase moves the last segment away only after synced_sequence has changed, and nothing else removes it. */
static bool tail_is_lost(struct wal *w, uint64_t sequence, const struct wal_name *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (names[i].sequence == sequence) {
            return false;
        }
    }
    pthread_mutex_lock(&w->lock);
    bool lost = w->synced_sequence == sequence;
    pthread_mutex_unlock(&w->lock);
    return lost;
}

int wal_list_segments(struct wal *w, struct wal_segment_file **out, size_t *count, char **reason)
{
    struct wal_name *names;
    size_t name_count;
    pthread_mutex_lock(&w->lock);
    const uint64_t last = w->synced_sequence, synced_bytes = w->synced_bytes;
    pthread_mutex_unlock(&w->lock);
    int error = wal_names_list(w->fs, w->dir, &names, &name_count);
    if (error != 0) {
        return wal_fail(reason, ERR_IO, "list %s: %s", w->dir, strerror(-error));
    }
    if (tail_is_lost(w, last, names, name_count)) {
        free(names);
        return wal_fail(reason, ERR_CORRUPT_DATA, "%s: the segment that is being written is missing", w->dir);
    }
    *out = mem_zalloc((name_count + 1) * sizeof **out);
    *count = 0;
    for (size_t i = 0; i < name_count && names[i].sequence <= last; i++) {
        struct wal_segment_file *segment = &(*out)[(*count)++];
        segment->path = wal_path(w, names[i]);
        segment->last = names[i].sequence == last;
        segment->follows = i > 0 && names[i].sequence == names[i - 1].sequence + 1;
        if (segment->last) {
            segment->bytes = synced_bytes;
        } else if (file_size(w->fs, segment->path, &segment->bytes) != 0) {
            segment->bytes = 0; /* wal_check_segment will report why */
        }
    }
    free(names);
    return 0;
}

void wal_segment_files_free(struct wal_segment_file *segments, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(segments[i].path);
    }
    free(segments);
}

static int fault(const struct wal_segment_file *segment, uint64_t offset, int error, const char *why, char **reason)
{
    return wal_fail(reason, error, "%s: offset %" PRIu64 ": %s", segment->path, offset, why);
}

static int system_fault(const struct wal_segment_file *segment, uint64_t offset, int negative_errno, char **reason)
{
    int error = negative_errno == -ENOENT ? ERR_ABSENT : ERR_IO;
    error = read_error_is_corruption(-negative_errno) ? ERR_CORRUPT_DATA : error;
    return fault(segment, offset, error, strerror(-negative_errno), reason);
}

/* A finished segment may end in zeroes, but nothing may follow them. */
static int check_end(struct wal_scan *scan, const struct wal_segment_file *segment, bool has_head, char **reason)
{
    uint64_t end = scan->offset;
    if (!has_head || (segment->last && scan->offset < segment->bytes)) {
        return fault(segment, scan->offset, ERR_CORRUPT_DATA, WAL_HOLE, reason);
    }
    int error = scan->offset == scan->size ? 0 : wal_repair_find_stale(scan->file, scan->offset, &end);
    if (error != 0) {
        return system_fault(segment, scan->offset, error, reason);
    }
    return end == scan->offset ? 0 : fault(segment, scan->offset, ERR_CORRUPT_DATA, WAL_HOLE, reason);
}

static int check_records(struct wal_scan *scan, const struct wal_segment_file *segment, char **reason)
{
    for (uint64_t records = 0;; records++) {
        struct wal_record record;
        uint64_t offset = scan->offset;
        switch (wal_scan_next(scan, &record)) {
        case WAL_SCAN_RECORD:
            if (!wal_record_parses(&record) || (record.type == WAL_RECORD_METADATA) != (records == 1)) {
                return fault(segment, offset, ERR_CORRUPT_DATA, "a record can't be parsed", reason);
            }
            break;
        case WAL_SCAN_END:
            return check_end(scan, segment, records >= 2, reason);
        case WAL_SCAN_FAILED:
            return system_fault(segment, offset, scan->error, reason);
        default:
            return fault(segment, offset, ERR_CORRUPT_DATA, scan->fault, reason);
        }
    }
}

int wal_check_segment(const struct wal_fs *fs, const struct wal_segment_file *segment, uint32_t *crc, char **reason)
{
    struct wal_file *file;
    struct wal_scan scan;
    int error = fs->open(fs, segment->path, 0, &file);
    if (error != 0) {
        *crc = 0;
        return system_fault(segment, 0, error, reason);
    }
    error = wal_scan_open(&scan, file, 0, segment->follows ? *crc : 0);
    if (segment->last && scan.size > segment->bytes) {
        scan.size = segment->bytes; /* the WAL thread may be writing past this point */
    }
    error = error != 0 ? system_fault(segment, 0, error, reason) : check_records(&scan, segment, reason);
    *crc = error == 0 ? scan.crc : 0;
    wal_scan_close(&scan);
    fs->close(file);
    return error;
}
