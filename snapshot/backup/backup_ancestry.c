/* The relations between two lineages of a destination, from their manifests. */
#include "snapshot/backup/backup_ancestry.h"

const struct backup_lineage *backup_parent_of(const struct backup_catalog *catalog,
                                              const struct backup_lineage *lineage)
{
    const struct kv_lineage *about = &lineage->about;
    bool known = about->parent != 0 && about->parent != about->id && about->origin != KV_LINEAGE_DIVERGED;
    return known ? backup_catalog_lineage(catalog, about->parent) : NULL;
}

static bool has_url(const char *list, const char *url, size_t len)
{
    for (const char *p = list; *p != '\0'; p += *p == ',') {
        size_t here = strcspn(p, ",");
        if (here == len && memcmp(p, url, len) == 0) {
            return true;
        }
        p += here;
    }
    return false;
}

struct url_overlap {
    bool some, lacks_some;
};

/* Which of the peer URLs in the parent's newest backup the child's newest backup has. */
static struct url_overlap compare_peer_urls(const struct backup_lineage *child, const struct backup_lineage *parent)
{
    struct url_overlap overlap = {0};
    for (const char *p = parent->backup_count > 0 ? parent->backups[0].peer_urls : ""; *p != '\0'; p += *p == ',') {
        size_t len = strcspn(p, ",");
        if (has_url(child->backups[0].peer_urls, p, len)) {
            overlap.some = true;
        } else {
            overlap.lacks_some = true;
        }
        p += len;
    }
    return overlap;
}

bool backup_took_place_of(const struct backup_lineage *child, const struct backup_lineage *parent)
{
    return compare_peer_urls(child, parent).some || child->cluster_id == parent->cluster_id;
}

bool backup_took_hosts_of(const struct backup_lineage *child, const struct backup_lineage *parent)
{
    const struct url_overlap overlap = compare_peer_urls(child, parent);
    return overlap.some && (!overlap.lacks_some || child->cluster_id == parent->cluster_id);
}

static bool kept_running(const struct backup_lineage *child, const struct backup_lineage *parent)
{
    const struct backup_point *seen = &child->backups[0].parent_end;
    return parent->end.index > seen->index || parent->end.time_s > seen->time_s;
}

bool backup_replaces(const struct backup_lineage *child, const struct backup_lineage *parent,
                     struct backup_restore_goal aim)
{
    if (child->about.origin == KV_LINEAGE_UPGRADE) { /* both share one log during a rolling upgrade */
        return child->end.index >= parent->end.index && child->end.revision >= parent->end.revision;
    }
    bool has_more = parent->end.revision > child->about.fork_revision;
    /* --force-new-cluster drops the parent's later revisions, but a request for one of them is ambiguous. */
    bool given_up =
        child->about.origin == KV_LINEAGE_FORCE_NEW && (aim.revision == 0 || aim.revision > parent->end.revision);
    return backup_took_place_of(child, parent) && !kept_running(child, parent) && (!has_more || given_up);
}

bool backup_follows(const struct backup_lineage *child, const struct backup_lineage *parent)
{
    if (child->about.origin == KV_LINEAGE_UPGRADE) {
        return backup_replaces(child, parent, (struct backup_restore_goal){0});
    }
    return backup_took_place_of(child, parent) && !kept_running(child, parent);
}

bool backup_descends_from(const struct backup_catalog *catalog, const struct backup_lineage *lineage,
                          const struct backup_lineage *ancestor)
{
    for (size_t i = 0; i < catalog->count && lineage != NULL && lineage != ancestor; i++) {
        lineage = backup_parent_of(catalog, lineage);
    }
    return lineage == ancestor;
}

const struct backup_lineage *backup_root_of(const struct backup_catalog *catalog, const struct backup_lineage *lineage)
{
    for (size_t i = 0; i < catalog->count && backup_parent_of(catalog, lineage) != NULL; i++) {
        lineage = backup_parent_of(catalog, lineage);
    }
    return lineage;
}

bool backup_are_related(const struct backup_catalog *catalog, const struct backup_lineage *a,
                        const struct backup_lineage *b)
{
    return a->cluster_id == b->cluster_id || backup_root_of(catalog, a) == backup_root_of(catalog, b);
}
