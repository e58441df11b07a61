/* Formats and parses the names of claims. */
#include "snapshot/backup/backup_claim.h"

#include "base/check.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SUFFIX ".claim-"
#define LINEAGE_LEN 16

struct backup_claim backup_claim_of(const struct backup_manifest *manifest)
{
    struct backup_claim claim = {.lineage = manifest->lineage.id};
    CHECK(backup_name_parse(manifest->name, &claim.time_s));
    snprintf(claim.snapshot, sizeof claim.snapshot, "%s", manifest->name);
    snprintf(claim.name, sizeof claim.name, "%s" SUFFIX "%016" PRIx64, manifest->name, claim.lineage);
    return claim;
}

bool backup_claim_parse(const char *name, struct backup_claim *out)
{
    const char *suffix = strstr(name, SUFFIX);
    if (suffix == NULL || suffix - name >= BACKUP_NAME_BYTES) {
        return false;
    }
    const char *lineage = suffix + strlen(SUFFIX);
    if (strlen(lineage) != LINEAGE_LEN || strspn(lineage, "0123456789abcdef") != LINEAGE_LEN) {
        return false;
    }
    *out = (struct backup_claim){.lineage = strtoull(lineage, NULL, 16)};
    snprintf(out->name, sizeof out->name, "%s", name);
    snprintf(out->snapshot, sizeof out->snapshot, "%.*s", (int)(suffix - name), name);
    return backup_name_parse(out->snapshot, &out->time_s);
}
