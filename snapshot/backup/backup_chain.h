/* A chain is a backup with the WAL segments that continue it. Restores and verification read it through the same walk,
 * which checks that each segment continues the history before it. */
#ifndef SNAPSHOT_BACKUP_BACKUP_CHAIN_H
#define SNAPSHOT_BACKUP_BACKUP_CHAIN_H

#include "snapshot/backup/backup_plan.h"

/* Zero it, then set the fields above `at`. */
struct backup_chain {
    struct backup_store *store;
    const struct age_keys *keys; /* may be NULL */
    /* Optional callbacks. `content` is called for each segment before its entries. `entry` is called once for each
     * entry after `at`, and stops the walk by returning nonzero. */
    void (*content)(struct backup_chain *chain, const struct backup_content *content);
    int (*entry)(struct backup_chain *chain, const struct raft_entry *entry);

    struct raft_position at; /* the last entry so far; term 0 = unknown */
    uint32_t proof;          /* the proof of the history up to `at` (backup_proof.h) */
};

void backup_chain_start(struct backup_chain *chain, const struct backup_manifest *backup);
/* Reads the next segment. Returns 0 or what `entry` returned. Otherwise store->reason says what is wrong: ERR_CORRUPT_DATA
 * if the segment is corrupt or continues another history, or the error of backup_segment_get. */
int backup_chain_read(struct backup_chain *chain, const struct backup_segment *segment);

struct backup_verified {
    size_t segments;  /* how many were read */
    size_t encrypted; /* files of which only the stored bytes could be checked, for lack of a key */
    bool snapshot_good, snapshot_corrupt;
    char damage[256]; /* what is corrupt in the snapshot */
};

/* Reads the snapshot as a restore would and compares it with its manifest, then reads the segments up to the next backup.
 * Changes nothing. Returns 0, ERR_CORRUPT_DATA (a gap counts as that), ERR_STOPPED (cancel, which may be NULL), or the
 * target's error. */
int backup_chain_verify(struct backup_store *store, const struct backup_lineage *lineage,
                        const struct backup_manifest *backup, const struct age_keys *keys, const atomic_bool *cancel,
                        struct backup_verified *out);

#endif
