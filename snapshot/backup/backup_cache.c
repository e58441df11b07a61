/* Remembers a destination's listing and manifests, and decides how much of it to list again. */
#include "snapshot/backup/backup_cache.h"

#include "snapshot/backup/backup_manifest.h"
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    OVERLAP = 2,          /* known backups and segments that are listed again, because members can write out of order */
    ONE_PAGE = 1000,      /* this many names cost one request */
    HURRIED_NAMES = 5000, /* the longest routine listing for which writes may wait */
    AFTER_BACKUP_NAMES = 6000, /* the credit at which a new backup justifies a listing of any size */
    PREFIX_BYTES = 32,
};

struct known_manifest {
    char name[BACKUP_NAME_BYTES];
    uint64_t size, version;
    size_t len;
    uint8_t text[];
};

struct backup_cache {
    pthread_mutex_t lock;
    struct backup_listing listing;
    uint64_t generation;               /* counts the full listings */
    uint64_t credit;                   /* the names that the polls since the last full listing have saved up */
    bool has_new_backup;               /* retention follows a backup, so the listing probably has files that are gone */
    struct known_manifest **manifests; /* sorted by name */
    size_t manifest_count;
};

struct backup_cache *backup_cache_new(void)
{
    struct backup_cache *cache = mem_zalloc(sizeof *cache);
    pthread_mutex_init(&cache->lock, NULL);
    return cache;
}

void backup_cache_free(struct backup_cache *cache)
{
    for (size_t i = 0; i < cache->manifest_count; i++) {
        free(cache->manifests[i]);
    }
    free(cache->manifests);
    backup_listing_free(&cache->listing);
    pthread_mutex_destroy(&cache->lock);
    free(cache);
}

/* --- manifests ---------------------------------------------------------------------------------------------------- */

/* Sets *at to the place where the name is, or belongs. */
static bool find_manifest(const struct backup_cache *cache, const char *name, size_t *at)
{
    size_t low = 0, high = cache->manifest_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(cache->manifests[middle]->name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *at = low;
    return low < cache->manifest_count && strcmp(cache->manifests[low]->name, name) == 0;
}

bool backup_cache_get(struct backup_cache *cache, const struct backup_item *item, struct buffer *out)
{
    size_t at;
    pthread_mutex_lock(&cache->lock);
    const struct known_manifest *known = find_manifest(cache, item->name, &at) ? cache->manifests[at] : NULL;
    const bool is_current =
        known != NULL && known->len > 0 && known->size == item->size && known->version == item->version;
    if (is_current) {
        buffer_append(out, known->text, known->len);
    }
    pthread_mutex_unlock(&cache->lock);
    return is_current;
}

void backup_cache_put(struct backup_cache *cache, const struct backup_item *item, struct bytes text)
{
    struct known_manifest *known = mem_alloc(sizeof *known + text.len);
    size_t at;
    snprintf(known->name, sizeof known->name, "%s", item->name);
    known->size = item->size;
    known->version = item->version;
    known->len = text.len;
    if (text.len > 0) {
        memcpy(known->text, text.data, text.len);
    }
    pthread_mutex_lock(&cache->lock);
    if (find_manifest(cache, item->name, &at)) {
        free(cache->manifests[at]);
    } else {
        cache->manifests = mem_realloc(cache->manifests, (cache->manifest_count + 1) * sizeof(void *));
        memmove(cache->manifests + at + 1, cache->manifests + at, (cache->manifest_count++ - at) * sizeof(void *));
    }
    cache->manifests[at] = known;
    pthread_mutex_unlock(&cache->lock);
}

static void forget_unlisted_manifests(struct backup_cache *cache)
{
    size_t kept = 0;
    for (size_t i = 0; i < cache->manifest_count; i++) {
        if (backup_listing_find(&cache->listing, cache->manifests[i]->name) != NULL) {
            cache->manifests[kept++] = cache->manifests[i];
        } else {
            free(cache->manifests[i]);
        }
    }
    cache->manifest_count = kept;
}

/* --- the full listing --------------------------------------------------------------------------------------------- */

static void add_item(struct backup_listing *listing, const struct backup_item *item)
{
    backup_listing_add(listing, item->name, item->size)->version = item->version;
}

static void copy_listing(const struct backup_listing *from, struct backup_listing *to)
{
    backup_listing_free(to);
    for (size_t i = 0; i < from->count; i++) {
        add_item(to, &from->items[i]);
    }
}

static bool has_unknown_manifest(const struct backup_listing *listing, const struct backup_listing *known)
{
    for (size_t i = 0; i < listing->count; i++) {
        const char *name = listing->items[i].name;
        if (backup_name_is_manifest(name) && backup_listing_find(known, name) == NULL) {
            return true;
        }
    }
    return false;
}

static bool may_be_large(struct backup_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    const bool result = cache->generation == 0 || cache->listing.count > HURRIED_NAMES;
    pthread_mutex_unlock(&cache->lock);
    return result;
}

int backup_cache_list_all(struct backup_cache *cache, struct backup_target *target,
                          const struct backup_follower *follower, struct backup_listing *out)
{
    if (follower->hurried && target->ops->list_names != NULL && may_be_large(cache)) {
        return target->ops->list_names(target, out);
    }
    const int error = target->ops->list(target, out);
    if (error != 0) {
        return error;
    }
    pthread_mutex_lock(&cache->lock);
    cache->has_new_backup = cache->generation > 0 && has_unknown_manifest(out, &cache->listing);
    cache->generation++;
    cache->credit = 0;
    copy_listing(out, &cache->listing);
    forget_unlisted_manifests(cache);
    pthread_mutex_unlock(&cache->lock);
    return 0;
}

/* --- the recent names --------------------------------------------------------------------------------------------- */

/* Returns the name after which the last OVERLAP names with this prefix and part follow, or "" if there are no more. */
static const char *find_start(const struct backup_listing *known, const char *prefix, const char *part)
{
    size_t found = 0;
    for (size_t i = known->count; i-- > 0;) {
        const char *name = known->items[i].name;
        if (strncmp(name, prefix, strlen(prefix)) == 0 && strstr(name, part) != NULL && found++ == OVERLAP) {
            return name;
        }
    }
    return "";
}

/* The name of a backup continues with the year, and that of a segment with the cluster's ID. The decade keeps the two
 * apart for nearly every ID. In its last year, the century must do. */
static void set_backup_prefix(const struct backup_listing *known, char prefix[PREFIX_BYTES])
{
    const int century = (int)strlen("kedge-20");
    snprintf(prefix, PREFIX_BYTES, "kedge-");
    for (size_t i = known->count; i-- > 0;) {
        const char *name = known->items[i].name;
        if (backup_name_is_manifest(name)) {
            snprintf(prefix, PREFIX_BYTES, "%.*s", name[century + 1] == '9' ? century : century + 1, name);
            return;
        }
    }
}

/* Lists a range again, and updates *listing. Sets *has_lost if a file has vanished from the range. */
static int update_range(struct backup_target *target, const struct backup_range *range, struct backup_listing *listing,
                        bool *has_lost)
{
    struct backup_listing found = {0};
    const int error = target->ops->list_range(target, range, &found);
    for (size_t i = 0; i < listing->count && error == 0; i++) {
        struct backup_item *item = &listing->items[i];
        if (!backup_range_has(range, item->name)) {
            continue;
        }
        const struct backup_item *now = backup_listing_find(&found, item->name);
        if (now == NULL) {
            *has_lost = true;
        } else {
            item->size = now->size;
            item->version = now->version;
        }
    }
    const size_t known_count = listing->count;
    for (size_t i = 0; i < found.count && error == 0; i++) {
        const struct backup_listing known = {.items = listing->items, .count = known_count};
        if (backup_listing_find(&known, found.items[i].name) == NULL) {
            add_item(listing, &found.items[i]);
        }
    }
    if (listing->count > known_count) {
        backup_listing_sort(listing);
    }
    backup_listing_free(&found);
    return error;
}

static int update_recent(struct backup_target *target, const struct backup_follower *follower,
                         struct backup_listing *listing, bool *has_lost)
{
    char prefix[PREFIX_BYTES], lineage[PREFIX_BYTES];
    struct backup_range range = {.prefix = prefix};
    set_backup_prefix(listing, prefix);
    range.after = find_start(listing, prefix, ".json");
    const int error = update_range(target, &range, listing, has_lost);
    if (error != 0 || *has_lost) {
        return error;
    }
    snprintf(prefix, sizeof prefix, "kedge-%016" PRIx64 "-log-", follower->cluster_id);
    snprintf(lineage, sizeof lineage, "-l%016" PRIx64 "-", follower->lineage);
    range.after = find_start(listing, prefix, lineage);
    return update_range(target, &range, listing, has_lost);
}

/* Each poll saves up a fixed number of names, so the cost of full listings does not grow with the destination. */
static bool is_full_listing_due(const struct backup_cache *cache, bool hurried)
{
    const size_t count = cache->listing.count;
    if (hurried && count > HURRIED_NAMES) {
        return false;
    }
    return cache->credit >= count ||
           (cache->has_new_backup && (count <= ONE_PAGE || cache->credit >= AFTER_BACKUP_NAMES));
}

int backup_cache_list_recent(struct backup_cache *cache, struct backup_target *target,
                             const struct backup_follower *follower, struct backup_listing *out)
{
    pthread_mutex_lock(&cache->lock);
    cache->credit += target->names_per_poll;
    const uint64_t generation = cache->generation;
    bool lists_all = is_full_listing_due(cache, follower->hurried);
    if (!lists_all) {
        copy_listing(&cache->listing, out);
    }
    pthread_mutex_unlock(&cache->lock);

    const int error = lists_all ? 0 : update_recent(target, follower, out, &lists_all);
    if (error != 0) {
        return error;
    }
    if (lists_all) {
        backup_listing_free(out);
        return backup_cache_list_all(cache, target, follower, out);
    }
    pthread_mutex_lock(&cache->lock);
    if (cache->generation == generation) { /* otherwise another thread has listed everything meanwhile */
        cache->has_new_backup |= has_unknown_manifest(out, &cache->listing);
        copy_listing(out, &cache->listing);
    }
    pthread_mutex_unlock(&cache->lock);
    return 0;
}
