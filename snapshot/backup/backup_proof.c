/* Computes the checksums that show whether two WAL segments belong to the same history. */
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

static bool is_continued(const struct backup_lineage *lineage, size_t at)
{
    const struct backup_segment *segment = &lineage->segments[at];
    for (size_t i = at + 1; i < lineage->segment_count && lineage->segments[i].first <= segment->last.index + 1; i++) {
        if (lineage->segments[i].first == segment->last.index + 1 &&
            lineage->segments[i].proof_before == segment->proof_after) {
            return true;
        }
    }
    return false;
}

static void add_tip(struct backup_tips *tips, uint64_t index, uint32_t proof)
{
    if (proof != 0) {
        tips->items[tips->count].index = index;
        tips->items[tips->count++].proof = proof;
    }
}

struct backup_tips backup_tips_of(const struct backup_lineage *lineage)
{
    struct backup_tips tips = {0};
    if (lineage == NULL) {
        return tips;
    }
    for (size_t i = 0; i < lineage->backup_count && tips.count < BACKUP_TIPS / 2; i++) {
        add_tip(&tips, lineage->backups[i].index, lineage->backups[i].proof);
    }
    for (size_t i = lineage->segment_count; i-- > 0 && tips.count < BACKUP_TIPS;) {
        if (!is_continued(lineage, i)) {
            add_tip(&tips, lineage->segments[i].last.index, lineage->segments[i].proof_after);
        }
    }
    return tips;
}

bool backup_tips_differ(const struct backup_tips *tips, struct wal *wal, uint64_t until)
{
    for (size_t i = 0; i < tips->count; i++) {
        if (tips->items[i].index <= until &&
            backup_proofs_differ(tips->items[i].proof, backup_proof_at(wal, tips->items[i].index))) {
            return true;
        }
    }
    return false;
}
