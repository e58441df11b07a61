/* Releases and removes old WAL segments. */
#include "base/check.h"
#include "base/error.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <stdlib.h>

/* Removes the oldest segment. Returns ERR_LOCKED if it is locked, by this or another process. */
static int remove_oldest(struct wal *w)
{
    CHECK(w->segment_count > 1 && w->segments[1].name.index <= w->checkpoint_index,
          "the oldest segment has entries that no checkpoint covers");
    struct wal_segment *oldest = &w->segments[0];
    struct wal_file *file;
    if (oldest->file != NULL) {
        return ERR_LOCKED;
    }
    char *path = wal_path(w, oldest->name);
    int error = w->fs->open(w->fs, path, WAL_FS_WRITE, &file);
    if (error == 0) {
        error = w->fs->lock(file);
        if (error == 0) {
            error = w->fs->unlink(w->fs, path);
        }
        w->fs->close(file);
    }
    if (error == -ENOENT) {
        error = 0; /* it was already removed by hand */
    }
    if (error != 0 && error != -EAGAIN) {
        wal_fail(&w->reason, 0, "remove %s: %s", path, strerror(-error));
    }
    free(path);
    return wal_error(error);
}

/* Counts the segments that a checkpoint at `index` makes obsolete: as in etcd, those before the newest one that starts
 * below `index`. The entry at `index` stays, so that its term can be compared with the backend's. */
static size_t obsolete_segments(const struct wal *w, uint64_t index)
{
    size_t n = 0;
    while (n + 1 < w->segment_count && w->segments[n + 1].name.index < index) {
        n++;
    }
    return n;
}

size_t wal_segment_count(const struct wal *w)
{
    return w->segment_count;
}

size_t wal_recent_segments(struct wal *w, uint64_t now_ms, uint64_t age_ms, uint64_t max_bytes)
{
    const uint64_t first = wal_first_index(w);
    size_t count = 1;
    for (size_t i = w->segment_count - 1; i-- > 0;) {
        struct wal_segment *segment = &w->segments[i];
        if (segment->finished_ms == 0) {
            segment->finished_ms = now_ms;
        }
        count += segment[1].name.index > first && now_ms - segment->finished_ms < age_ms;
    }
    return count < max_bytes / w->segment_bytes ? count : (size_t)(max_bytes / w->segment_bytes);
}

void wal_hold(struct wal *w, uint64_t from, uint64_t max_bytes)
{
    pthread_mutex_lock(&w->lock);
    w->hold_from = from;
    w->hold_bytes = max_bytes;
    pthread_mutex_unlock(&w->lock);
}

void wal_hold_complete(struct wal *w, bool hold)
{
    pthread_mutex_lock(&w->lock);
    w->holds_complete = hold;
    pthread_mutex_unlock(&w->lock);
}

/* True if a hold protects the oldest segment. A full disk overrides the hold. */
static bool is_held(struct wal *w)
{
    pthread_mutex_lock(&w->lock);
    bool held = w->segment_count > 1 && w->segments[1].name.index > w->hold_from &&
                w->segment_count * w->segment_bytes <= w->hold_bytes;
    held = (held || (w->holds_complete && w->segments[0].name.sequence == 0)) && !w->disk_full;
    pthread_mutex_unlock(&w->lock);
    return held;
}

int wal_release(struct wal *w, uint64_t index, size_t max_files, size_t *removed)
{
    size_t left = obsolete_segments(w, index), gone = 0;
    int error = 0;
    for (size_t i = 0; i < left; i++) {
        if (w->segments[i].file != NULL) {
            w->fs->close(w->segments[i].file);
            w->segments[i].file = NULL;
        }
    }
    while (max_files > 0 && w->segment_count > max_files && left > 0 && !is_held(w) &&
           (error = remove_oldest(w)) == 0) {
        w->segment_count--;
        left--;
        gone++;
        memmove(w->segments, w->segments + 1, w->segment_count * sizeof *w->segments);
    }
    pthread_mutex_lock(&w->lock);
    wal_catalog_release(&w->catalog, w->segments[0].name.sequence);
    pthread_mutex_unlock(&w->lock);
    if (removed != NULL) {
        *removed = gone;
    }
    return error == ERR_LOCKED ? 0 : error;
}

char *wal_missing_path(struct wal *w)
{
    const struct wal_segment *last = &w->segments[w->segment_count - 1];
    char *path = wal_path(w, last->name);
    if (w->fs->is_missing != NULL && last->file != NULL && w->fs->is_missing(last->file, path)) {
        return path;
    }
    free(path);
    return NULL;
}
