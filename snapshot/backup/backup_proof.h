/* The proof of a history: a checksum of the last entry with data, at or before some index. Every request in the log has a
 * unique id, so two logs with the same proof hold the same history up to that index. A term cannot show that, because
 * terms repeat after a restore or a copy of a data directory. 0 means unknown, and matches every proof. */
#ifndef SNAPSHOT_BACKUP_BACKUP_PROOF_H
#define SNAPSHOT_BACKUP_BACKUP_PROOF_H

#include "raft/wal/wal.h"
#include "snapshot/backup/backup_catalog.h"

/* The proof after an entry, given the proof before it. */
uint32_t backup_proof_after(uint32_t before, const struct raft_entry *entry);
/* The proof of this member's WAL at a durable index; 0 if the entry cannot be read. Any thread. */
uint32_t backup_proof_at(struct wal *wal, uint64_t index);

static inline bool backup_proofs_differ(uint32_t a, uint32_t b)
{
    return a != 0 && b != 0 && a != b;
}

/* A tip is the index and proof at which a recent backup ends, or a segment that no other segment continues. It proves
 * the whole chain before it. If a copy of the cluster has written to the lineage too, its tip need not be the
 * highest. */
enum { BACKUP_TIPS = 16 };
struct backup_tips {
    struct {
        uint64_t index;
        uint32_t proof;
    } items[BACKUP_TIPS];
    size_t count;
};
struct backup_tips backup_tips_of(const struct backup_lineage *lineage); /* `lineage` may be NULL */
/* True if this member's WAL has a different proof at any tip up to index `until`. Any thread. */
bool backup_tips_differ(const struct backup_tips *tips, struct wal *wal, uint64_t until);

#endif
