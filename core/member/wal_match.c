/* Compares the backend's applied position with the WAL at startup. */
#include "core/member/wal_match.h"

#include "base/check.h"
#include "base/error.h"
#include "kv/recovery/backend_meta.h"

/* The index at which a restore created this backend, if no member has started on it since. Otherwise 0. */
static uint64_t restored_index(struct backend_read *read)
{
    struct bytes value;
    int error = backend_get(read, BACKEND_KEDGE, bytes_str(MARK_RESTORED), &value);
    return error == 0 && value.len == 8 ? get_be64(value.data) : 0;
}

/* Recognizes a restored backend: it has keys, but no more applied entries than members, so no entry can have written
 * those keys. The WAL from the same restore has a checkpoint at that index, and has only entries of term 1 until
 * the first start. 0.3.0 appended those of --force-new-cluster before it had claimed the backend. */
static bool is_restored_beside_other_log(const struct kv *kv, const struct kv_stats *stats, struct backend_read *read,
                                         const struct wal_contents *log)
{
    size_t members;
    kv_members(kv, &members);
    bool restored = stats->revision > 1 && stats->applied_index <= members;
    bool never_started = restored_index(read) == stats->applied_index;
    return restored && (log->snapshot.index != stats->applied_index || (never_started && log->last_term > 1));
}

/* Compares the backend's checksum of an applied entry with the WAL. Also true if the WAL lacks that entry. */
static bool has_applied_entry(struct backend_read *read, const struct wal_contents *log, struct wal *wal)
{
    struct raft_entry *entry;
    size_t count;
    struct kv_entry_mark mark = kv_entry_mark_read(read);
    if (mark.index < log->first_index || wal_read(wal, mark.index, mark.index, 1, &entry, &count, NULL) != 0) {
        return true;
    }
    struct bytes data = count == 0 ? (struct bytes){0} : shared_bytes(entry->data);
    bool same = kv_entry_mark(mark.index, data).crc == mark.crc;
    wal_entries_free(entry, count);
    return same;
}

static enum wal_match compare(const struct kv *kv, struct backend_read *read, const struct wal_contents *log,
                              struct wal *wal)
{
    const struct kv_stats stats = kv_stats(kv);
    const uint64_t applied = stats.applied_index;
    if (log->first_index > applied + 1) {
        return WAL_MATCH_LOG_BEGINS_ABOVE;
    }
    if (log->last_index < applied) {
        return WAL_MATCH_LOG_ENDS_BELOW;
    }
    if (is_restored_beside_other_log(kv, &stats, read, log)) {
        return WAL_MATCH_OTHER_RESTORE;
    }
    if (applied > 0 && stats.applied_term != 0 && wal_term(wal, applied) != stats.applied_term) {
        return WAL_MATCH_OTHER_TERM;
    }
    return has_applied_entry(read, log, wal) ? WAL_MATCH_OK : WAL_MATCH_OTHER_ENTRY;
}

enum wal_match wal_match_check(const struct kv *kv, const struct wal_contents *log, struct wal *wal)
{
    struct backend_read *read;
    CHECK(backend_read_begin(kv_backend(kv), &read) == 0);
    enum wal_match match = compare(kv, read, log, wal);
    backend_read_end(read);
    return match;
}

int wal_match_take_snapshot(struct kv **kv, const struct wal_contents *log, struct wal_match_snapshots *snapshots)
{
    struct core_install install = {.at = log->snapshot};
    if (install.at.index <= kv_applied_index(*kv)) {
        return 0;
    }
    int error = snapshots->build(snapshots, &install);
    if (error == 0) {
        CHECK(kv_applied_index(install.kv) == install.at.index);
        error = snapshots->place(snapshots, &install);
    }
    if (error != 0) {
        return error == ERR_ABSENT ? 0 : error;
    }
    struct backend *before = kv_backend(*kv);
    kv_close(*kv);
    backend_close(before);
    *kv = install.kv;
    return 0;
}
