/* Proof that a snapshot without a manifest belongs to a lineage. Its name alone proves nothing, because a CronJob or a
 * script may use the same names.
 *
 * In a bucket, the name has the writer's tag (backup_manifest.h). In a directory, kedge writes an empty file, the claim,
 * before a snapshot can be without its manifest, and removes it afterward:
 *
 *     kedge-20261123T030000Z-r123456.db.zst.age.claim-LINEAGE */
#ifndef SNAPSHOT_BACKUP_BACKUP_CLAIM_H
#define SNAPSHOT_BACKUP_BACKUP_CLAIM_H

#include "snapshot/backup/backup_manifest.h"

struct backup_claim {
    char name[BACKUP_NAME_BYTES + 24];
    char snapshot[BACKUP_NAME_BYTES];
    uint64_t lineage;
    int64_t time_s; /* in the snapshot's name */
};

struct backup_claim backup_claim_of(const struct backup_manifest *manifest);
bool backup_claim_parse(const char *name, struct backup_claim *out); /* false: not a claim's name */

#endif
