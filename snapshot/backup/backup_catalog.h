/* What a destination holds: its backups and WAL segments, sorted into lineages (kv/cluster/lineage.h). The catalog comes from one
 * listing and from the manifests; no snapshot and no segment is read. Retention, verification, the archiver and every
 * restore work from it. */
#ifndef SNAPSHOT_BACKUP_BACKUP_CATALOG_H
#define SNAPSHOT_BACKUP_BACKUP_CATALOG_H

#include "snapshot/backup/backup_cache.h"
#include "snapshot/backup/backup_claim.h"
#include "snapshot/backup/backup_reach.h"

struct backup_lineage {
    /* The ID and, if there is a manifest, the origin. Files of older releases get a lineage too (backup_legacy.h). */
    struct kv_lineage about;
    uint64_t cluster_id;
    /* Newest first, by log position and never by the clock. A manifest without its snapshot is marked corrupt. */
    struct backup_manifest *backups;
    size_t backup_count;
    struct backup_segment *segments; /* sorted by first entry */
    size_t segment_count;
    const struct backup_reach *reaches; /* one for each backup */
    struct backup_point end;            /* the highest index, revision and time that any of its files has */
};

struct backup_catalog {
    struct backup_lineage *lineages; /* sorted by start time, which matters only for display */
    size_t count;
    const char **unreadable; /* for each manifest that cannot be used: "NAME: why" */
    size_t unreadable_count;
    const char **orphans; /* names of snapshots without a manifest */
    size_t orphan_count;
    struct backup_claim *claims;
    size_t claim_count;

    struct arena arena; /* private */
};

/* Lists every file and reads every manifest. Returns 0, or the error from listing
 * the destination. Free the catalog in both cases. */
int backup_catalog_read(struct backup_store *store, struct backup_catalog *out);

/* What a reader can do without. Without store->cache, everything is read from the target. */
struct backup_shortcuts {
    bool cached_manifests; /* a manifest with a known size and version is not read again */
    bool recent_names;     /* older names may come from an earlier listing (backup_cache_list_recent) */
    bool newest_backups;   /* the catalog may lack all but the newest backups of follower.lineage */
    struct backup_follower follower;
};
/* As backup_catalog_read. A reader that deletes files may use only cached_manifests. */
int backup_catalog_skim(struct backup_store *store, const struct backup_shortcuts *shortcuts,
                        struct backup_catalog *out);
void backup_catalog_free(struct backup_catalog *catalog);

/* Each returns NULL if there is none. */
const struct backup_lineage *backup_catalog_lineage(const struct backup_catalog *catalog, uint64_t id);
const struct backup_manifest *backup_catalog_backup(const struct backup_catalog *catalog, const char *name,
                                                    const struct backup_lineage **lineage);
const struct backup_manifest *backup_lineage_newest_good(const struct backup_lineage *lineage); /* may be NULL */

/* How far the archive continues a backup, which must point into lineage->backups. */
struct backup_reach backup_reach(const struct backup_lineage *lineage, const struct backup_manifest *backup);

#endif
