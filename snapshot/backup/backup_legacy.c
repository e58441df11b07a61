/* Assigns lineages to backups and WAL segments that releases without lineages wrote. */
#include "snapshot/backup/backup_legacy.h"

#include "base/hash128.h"
#include <stdlib.h>

#define CLOCK_SKEW_S 2 /* between the member that archived a segment and the one that took a backup */

/* The files with one cluster ID, sorted by time. */
struct cluster {
    struct backup_manifest **backups;
    struct backup_segment **segments;
    size_t backup_count, segment_count;
};

static bool is_behind_backup(const struct backup_manifest *backup, const struct backup_manifest *earlier)
{
    return backup->revision < earlier->revision || (backup->index != 0 && backup->index < earlier->index);
}

static size_t segments_before(const struct cluster *cluster, int64_t time_s)
{
    size_t low = 0, high = cluster->segment_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (cluster->segments[middle]->time_s < time_s) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* True if a segment that was written between since_s and the backup is ahead of the backup, or contradicts it. */
static bool is_behind_archive(const struct backup_manifest *backup, const struct cluster *cluster, int64_t since_s)
{
    const size_t end = segments_before(cluster, backup->time_s);
    for (size_t i = segments_before(cluster, since_s); i < end && backup->index != 0; i++) {
        const struct backup_segment *segment = cluster->segments[i];
        bool contradicts = backup->index < segment->first && backup->revision > segment->revision;
        bool ahead = backup->index < segment->last.index && segment->time_s + CLOCK_SKEW_S < backup->time_s;
        if (contradicts || ahead) {
            return true;
        }
    }
    return false;
}

static struct kv_lineage lineage_from(const struct backup_manifest *first)
{
    uint64_t hash[2];
    hash128(bytes_str(first->name), hash);
    return (struct kv_lineage){
        .id = hash[0] | UINT64_C(1) << 63, .origin = KV_LINEAGE_LEGACY, .start_s = first->time_s};
}

static void assign_backups(const struct cluster *cluster, uint64_t cluster_id)
{
    struct kv_lineage lineage = {0};
    size_t lineages = 0;
    for (size_t i = 0; i < cluster->backup_count; i++) {
        struct backup_manifest *backup = cluster->backups[i];
        if (i == 0 || is_behind_backup(backup, cluster->backups[i - 1]) ||
            is_behind_archive(backup, cluster, cluster->backups[i - 1]->time_s)) {
            lineage = lineage_from(backup);
            lineages++;
        }
        backup->lineage = lineage;
    }
    for (size_t i = 0; i < cluster->backup_count && lineages == 1; i++) {
        cluster->backups[i]->lineage.id = cluster_id;
    }
}

/* A segment belongs to the lineage of the last backup before it. */
static void assign_segments(const struct cluster *cluster, uint64_t cluster_id)
{
    uint64_t lineage = cluster_id;
    for (size_t i = 0, k = 0; i < cluster->segment_count; i++) {
        struct backup_segment *segment = cluster->segments[i];
        while (k < cluster->backup_count && (k == 0 || cluster->backups[k]->time_s <= segment->time_s)) {
            lineage = cluster->backups[k++]->lineage.id;
        }
        segment->lineage = lineage;
    }
}

static int by_time(const void *left, const void *right)
{
    const struct backup_segment *a = *(struct backup_segment *const *)left, *b = *(struct backup_segment *const *)right;
    return (a->time_s > b->time_s) - (a->time_s < b->time_s);
}

static void assign_cluster(uint64_t cluster_id, const struct cluster *legacy)
{
    struct cluster cluster = {.backups = mem_alloc((legacy->backup_count + 1) * sizeof(void *)),
                              .segments = mem_alloc((legacy->segment_count + 1) * sizeof(void *))};
    for (size_t i = 0; i < legacy->backup_count; i++) {
        if (legacy->backups[i]->cluster_id == cluster_id) {
            cluster.backups[cluster.backup_count++] = legacy->backups[i];
        }
    }
    for (size_t i = 0; i < legacy->segment_count; i++) {
        if (legacy->segments[i]->cluster_id == cluster_id) {
            cluster.segments[cluster.segment_count++] = legacy->segments[i];
        }
    }
    qsort(cluster.segments, cluster.segment_count, sizeof(void *), by_time);
    assign_backups(&cluster, cluster_id);
    assign_segments(&cluster, cluster_id);
    free(cluster.backups);
    free(cluster.segments);
}

void backup_legacy_assign(struct backup_manifest *backups, size_t backup_count, struct backup_segment *segments,
                          size_t segment_count)
{
    struct cluster legacy = {.backups = mem_alloc((backup_count + 1) * sizeof(void *)),
                             .segments = mem_alloc((segment_count + 1) * sizeof(void *))};
    for (size_t i = 0; i < backup_count; i++) {
        if (backups[i].lineage.id == 0) {
            legacy.backups[legacy.backup_count++] = &backups[i];
        }
    }
    for (size_t i = 0; i < segment_count; i++) {
        if (segments[i].legacy) {
            legacy.segments[legacy.segment_count++] = &segments[i];
        }
    }
    for (size_t i = 0; i < legacy.backup_count; i++) {
        if (legacy.backups[i]->lineage.id == 0) {
            assign_cluster(legacy.backups[i]->cluster_id, &legacy);
        }
    }
    for (size_t i = 0; i < legacy.segment_count; i++) {
        if (legacy.segments[i]->lineage == 0) {
            legacy.segments[i]->lineage = legacy.segments[i]->cluster_id;
        }
    }
    free(legacy.backups);
    free(legacy.segments);
}
