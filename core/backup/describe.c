/* Fills a backup's manifest with the state of the cluster at the time of the snapshot. */
#include "core/backup/agent_impl.h"

#include <stdio.h>

enum { MOMENTS = 100 };

/* The first second for which the timeline knows a state at or after this revision; until_s if there is none before. */
static int64_t first_known_s(struct kv *kv, int64_t revision, int64_t until_s)
{
    int64_t low_s = 1, high_s = until_s;
    while (low_s < high_s) {
        const int64_t middle_s = low_s + (high_s - low_s) / 2;
        struct moment m;
        if (kv_moment_at(kv, middle_s, &m) == 0 && m.revision >= revision) {
            high_s = middle_s;
        } else {
            low_s = middle_s + 1;
        }
    }
    return low_s;
}

/* Records the revision at about a hundred points in time within the snapshot's uncompacted history. */
static void add_moments(struct backup_manifest *manifest, struct kv *kv, const struct core_view *view)
{
    int64_t least = view->compact_revision > 0 ? view->compact_revision : 1;
    int64_t since_s = kv_time_of(kv, least + 1);
    if (since_s == 0) { /* the history is older than the timeline, which has at most seven days of writes */
        since_s = first_known_s(kv, least, manifest->state_s);
    }
    const int64_t step_s = 1 + (manifest->state_s - since_s) / MOMENTS;
    for (int64_t at_s = manifest->state_s - 1; at_s >= since_s; at_s -= step_s) {
        struct moment m;
        if (kv_moment_at(kv, at_s, &m) != 0 || (m.index != UINT64_MAX && m.revision < least)) {
            break;
        }
        if (!m.late &&
            !backup_manifest_add_moment(manifest, at_s, m.revision < view->revision ? m.revision : view->revision)) {
            break;
        }
    }
}

static void add_peer_urls(struct backup_manifest *manifest, const struct kv *kv)
{
    size_t count, used = 0;
    const struct kv_member *members = kv_members(kv, &count);
    for (size_t i = 0; i < count; i++) {
        const char *url = members[i].peer_url_count > 0 ? members[i].peer_urls[0] : "";
        if (*url != '\0' && used + 1 + strlen(url) < sizeof manifest->peer_urls) {
            used += (size_t)snprintf(manifest->peer_urls + used, sizeof manifest->peer_urls - used, "%s%s",
                                     used > 0 ? "," : "", url);
        }
    }
}

/* The second of the view's state. It is not the present, because the member may have fallen behind since its barrier. */
static int64_t taken_s(struct kv *kv, const struct core_view *view, struct backup_point barrier, int64_t wall_s)
{
    int64_t written_s = view->revision == barrier.revision ? barrier.time_s : kv_time_of(kv, view->revision);
    return written_s == 0 || written_s > wall_s ? wall_s : written_s > barrier.time_s ? written_s : barrier.time_s;
}

void describe_view(struct backup_manifest *manifest, struct kv *kv, const struct core_view *view,
                   struct backup_point barrier, int64_t wall_s)
{
    manifest->revision = view->revision;
    manifest->index = view->at.index;
    manifest->state_s = taken_s(kv, view, barrier, wall_s) + 1;
    add_moments(manifest, kv, view);
    add_peer_urls(manifest, kv);
}
