/* Finds and converts the files INDEX.snap.db of a stopped member. */
#include "cmd/files/received.h"

#include "raft/wal/wal_salvage.h"
#include "server/storage/generation.h"
#include "snapshot/install.h"
#include <dirent.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#define STEP_ROWS 10000

/* NULL if there is no such snapshot. */
static const char *snapshot_at(struct arena *arena, const char *snap_dir, uint64_t index)
{
    char *path = generation_snapshot(&(struct generation_config){.snap_dir = snap_dir}, index);
    const char *found = access(path, F_OK) == 0 ? arena_printf(arena, "%s", path) : NULL;
    free(path);
    return found;
}

static void find_newest(struct arena *arena, const char *snap_dir, uint64_t above, struct received *out)
{
    DIR *stream = opendir(snap_dir);
    if (stream == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        const uint64_t index = strtoull(entry->d_name, NULL, 16);
        const char *path = index > above ? snapshot_at(arena, snap_dir, index) : NULL;
        if (path != NULL) {
            out->newest = path;
            out->newest_index = above = index;
        }
    }
    closedir(stream);
}

struct received received_find(struct arena *arena, const char *db, const char *wal_dir, uint64_t index)
{
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = wal_dir};
    const char *snap_dir = dirname(arena_printf(arena, "%s", db));
    struct received found = {0};
    struct wal_salvage wal;
    find_newest(arena, snap_dir, index, &found);
    if (found.newest != NULL && wal_salvage(&config, &wal, NULL) == 0) {
        found.at = wal.snapshot;
        found.path = found.at.index > index ? snapshot_at(arena, snap_dir, found.at.index) : NULL;
        wal_salvage_free(&wal);
    }
    return found;
}

const char *received_convert(struct arena *arena, const struct received *received, const char *path)
{
    const struct snapshot_install_config config = {.snapshot = received->path,
                                                   .backend = path,
                                                   .verify = true,
                                                   .index = received->at.index,
                                                   .term = received->at.term};
    struct snapshot_install *install = snapshot_install_new(&config);
    int progress;
    while ((progress = snapshot_install_step(install, STEP_ROWS)) == SNAPSHOT_MORE) {
    }
    const char *error = progress == SNAPSHOT_DONE ? NULL : arena_printf(arena, "%s", snapshot_install_reason(install));
    snapshot_install_free(install);
    return error;
}
