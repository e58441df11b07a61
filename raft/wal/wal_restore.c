/* Loads the WAL into Raft at startup. Raft keeps only the newest entries in memory. For older, applied entries it
 * gets only the terms, so their segments are not read. */
#include "base/check.h"
#include "raft/raft.h"
#include "raft/wal/wal_impl.h"

static int restore_entry(void *raft, const struct raft_entry *entry)
{
    raft_restore_entry(raft, entry);
    return 0;
}

int wal_restore(struct wal *w, struct raft *raft, uint64_t applied, size_t bytes, char **reason)
{
    CHECK(raft_last_index(raft) == w->base.index, "Raft and the WAL must start at the same checkpoint");
    uint64_t index = w->base.index + 1, recent = wal_catalog_recent(&w->catalog, bytes == 0 ? SIZE_MAX : bytes);
    for (; index < recent && index <= applied; index++) {
        raft_restore_term(raft, index, wal_catalog_term(&w->catalog, index));
    }
    return wal_replay(w, index, restore_entry, raft, reason);
}
