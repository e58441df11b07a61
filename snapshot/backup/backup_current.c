/* Decides whether a lineage may have the latest backups of its cluster, which pruning must not remove unasked. */
#include "snapshot/backup/backup_current.h"

#include "snapshot/backup/backup_ancestry.h"

/* Whether the lineage took over from its parent, even at an earlier revision, and none has taken over from it. */
static bool has_taken_over(const struct backup_catalog *catalog, const struct backup_lineage *lineage)
{
    const struct backup_lineage *parent = backup_parent_of(catalog, lineage);
    for (const struct backup_lineage *other = catalog->lineages; other < catalog->lineages + catalog->count; other++) {
        const struct backup_lineage *its_parent = backup_parent_of(catalog, other);
        const bool is_later_sibling = its_parent == parent && other->about.start_s > lineage->end.time_s;
        if (its_parent != NULL && (its_parent == lineage || is_later_sibling) && backup_follows(other, its_parent)) {
            return false;
        }
    }
    return parent != NULL && backup_follows(lineage, parent);
}

/* The last revision that a lineage shares with one of its ancestors. */
static int64_t fork_from(const struct backup_catalog *catalog, const struct backup_lineage *lineage,
                         const struct backup_lineage *ancestor)
{
    for (size_t i = 0; i < catalog->count && backup_parent_of(catalog, lineage) != ancestor; i++) {
        lineage = backup_parent_of(catalog, lineage);
    }
    return lineage->about.fork_revision;
}

/* A snapshot file does not name its lineage. It may be from a cluster that started empty by accident. */
static bool file_seems_from(const struct backup_catalog *catalog, const struct backup_lineage *restored,
                            const struct backup_lineage *lineage)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const struct kv_lineage *other = &catalog->lineages[i].about;
        if (other->origin == KV_LINEAGE_BOOTSTRAP && other->start_s > lineage->about.start_s) {
            return false;
        }
    }
    return lineage->backup_count == 0 ||
           restored->about.fork_revision >= lineage->backups[lineage->backup_count - 1].revision;
}

/* For two lineages of which neither descends from the other. */
static bool shares_data_with(const struct backup_catalog *catalog, const struct backup_lineage *other,
                             const struct backup_lineage *lineage)
{
    const struct backup_lineage *its_root = backup_root_of(catalog, other);
    const struct backup_lineage *own_root = backup_root_of(catalog, lineage);
    const struct kv_lineage *root = &its_root->about;
    if (its_root == own_root) {
        return true;
    }
    if (root->origin == KV_LINEAGE_DIVERGED) { /* nobody chose the writes that a rolled-back copy lacks */
        return false;
    }
    if (root->parent != 0) { /* the parent was pruned */
        return root->parent == own_root->about.parent;
    }
    return other->cluster_id == lineage->cluster_id && root->origin != KV_LINEAGE_BOOTSTRAP &&
           file_seems_from(catalog, its_root, lineage);
}

/* Later files alone prove nothing, because they may be from a drill, or from a cluster that started empty by accident. */
static bool outlives(const struct backup_catalog *catalog, const struct backup_lineage *other,
                     const struct backup_lineage *lineage)
{
    if (other == lineage || backup_lineage_newest_good(other) == NULL) {
        return false;
    }
    if (backup_descends_from(catalog, other, lineage)) {
        return backup_parent_of(catalog, other) == lineage && backup_follows(other, lineage);
    }
    if (backup_descends_from(catalog, lineage, other)) {
        return other->end.time_s > lineage->end.time_s && other->end.revision > fork_from(catalog, lineage, other);
    }
    return other->about.start_s > lineage->end.time_s && shares_data_with(catalog, other, lineage) &&
           backup_took_place_of(other, lineage);
}

const struct backup_lineage *backup_outlived_by(const struct backup_catalog *catalog,
                                                const struct backup_lineage *lineage)
{
    for (size_t i = catalog->count; i-- > 0;) {
        if (outlives(catalog, &catalog->lineages[i], lineage)) {
            return &catalog->lineages[i];
        }
    }
    return NULL;
}

bool backup_is_current(const struct backup_catalog *catalog, const struct backup_lineage *lineage)
{
    if (has_taken_over(catalog, lineage)) {
        return true;
    }
    return backup_lineage_newest_good(lineage) != NULL && backup_outlived_by(catalog, lineage) == NULL;
}
