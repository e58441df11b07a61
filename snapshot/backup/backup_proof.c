#include "snapshot/backup/backup_proof.h"

#include "base/canary.h"
#include "base/crc32c.h"
#include <stdlib.h>

uint32_t backup_proof_after(uint32_t before, const struct raft_entry *entry)
{
    uint8_t position[16];
    struct bytes data = shared_bytes(entry->data);
    if (data.len == 0 || CANARY(LINEAGE_IS_CLUSTER_ID)) {
        return before;
    }
    put_be64(position, entry->index);
    put_be64(position + 8, entry->term);
    uint32_t crc = crc32c(crc32c(0, position, sizeof position), data.data, data.len);
    return crc != 0 ? crc : 1;
}

uint32_t backup_proof_at(struct wal *wal, uint64_t index)
{
    uint32_t proof = 0;
    int error = 0;
    for (; index > 0 && proof == 0 && error == 0; index--) {
        struct raft_entry *entries;
        size_t count;
        char *reason = NULL;
        error = wal_read(wal, index, index, 0, &entries, &count, &reason);
        if (error == 0) {
            proof = backup_proof_after(0, &entries[0]);
            wal_entries_free(entries, count);
        }
        free(reason);
    }
    return proof;
}
