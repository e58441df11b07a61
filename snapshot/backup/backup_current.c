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

/* A diverged lineage may be a rolled-back copy. A snapshot file names no lineage, so it may be from such a copy, or from
 * a cluster that started empty by accident. Neither has a common ancestor with the lineages before it. */
static bool have_common_ancestor(const struct backup_catalog *catalog, const struct backup_lineage *a,
                                 const struct backup_lineage *b)
{
    const struct kv_lineage *x = &backup_root_of(catalog, a)->about;
    const struct kv_lineage *y = &backup_root_of(catalog, b)->about;
    if (x == y) {
        return true;
    }
    if (x->origin == KV_LINEAGE_DIVERGED || y->origin == KV_LINEAGE_DIVERGED) {
        return false;
    }
    return x->parent != 0 && x->parent == y->parent; /* their parent was pruned */
}

/* Later files alone prove nothing, because they may be from a drill, or from a cluster that started empty by accident. */
static bool outlives(const struct backup_catalog *catalog, const struct backup_lineage *other,
                     const struct backup_lineage *lineage)
{
    if (backup_lineage_newest_good(other) == NULL || backup_descends_from(catalog, lineage, other)) {
        return false;
    }
    /* A forced copy keeps its original's peer URLs wherever it runs, and nobody chose the revisions that it lacks. */
    if (other->about.origin == KV_LINEAGE_FORCE_NEW && lineage->end.revision > other->about.fork_revision) {
        return false;
    }
    if (backup_parent_of(catalog, other) == lineage) {
        /* An upgrade continues its parent's log. The parent's manifests have no peer URLs. */
        const bool is_upgrade = other->about.origin == KV_LINEAGE_UPGRADE;
        return (is_upgrade || backup_took_hosts_of(other, lineage)) && backup_follows(other, lineage);
    }
    return !backup_descends_from(catalog, other, lineage) && other->about.start_s > lineage->end.time_s &&
           have_common_ancestor(catalog, other, lineage) && backup_took_hosts_of(other, lineage);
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
