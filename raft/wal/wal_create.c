/* Creates a new WAL. The first segment is written and synced under a temporary name and then renamed, so a crash
 * leaves either no WAL or one with all of the bootstrap entries. */
#include "base/error.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <stdlib.h>

static int write_first(struct wal *w, const struct raft_entry *entries, size_t count,
                       const struct raft_hard_state *state)
{
    struct wal_file *file = wal_tail(w)->file;
    wal_begin_segment(w, 0, true);
    for (size_t i = 0; i < count; i++) {
        wal_add_entry(w, &entries[i]);
    }
    if (state != NULL && state->term != 0) {
        w->state = *state;
        w->state_waits = true;
        wal_add_state(w);
    }
    w->allocated = w->segment_bytes;
    int error = wal_write_waiting(w, file);
    return error != 0 ? error : w->fs->sync(file);
}

static int publish(struct wal *w)
{
    char *temporary = mem_printf("%s/0.tmp", w->dir), *path = wal_path(w, wal_tail(w)->name);
    int error = w->fs->rename(w->fs, temporary, path);
    free(temporary);
    free(path);
    return error != 0 ? error : w->fs->sync_dir(w->fs, w->dir);
}

static int create(struct wal *w, const struct raft_entry *entries, size_t count, const struct raft_hard_state *state,
                  char **reason)
{
    struct wal_file *file;
    int error = wal_make_dir(w->fs, w->dir);
    if (error != 0) {
        return wal_fail(reason, wal_error(error), "create %s: %s", w->dir, strerror(-error));
    }
    error = wal_create_next(w, &file);
    if (error != 0) {
        return wal_fail(reason, error, "%s", wal_reason(w));
    }
    wal_add_segment(w, (struct wal_name){0}, file);
    error = write_first(w, entries, count, state);
    if (error == 0) {
        error = publish(w);
    }
    return error == 0 ? 0 : wal_fail(reason, wal_error(error), "write a new WAL to %s: %s", w->dir, strerror(-error));
}

int wal_make_directory(const struct wal_config *config)
{
    const int error = wal_make_dir(config->fs, config->dir);
    return error == 0 ? 0 : wal_error(error) == ERR_DISK_FULL ? ERR_DISK_FULL : ERR_IO;
}

int wal_create(const struct wal_config *config, struct wal_metadata metadata, const struct raft_entry *entries,
               size_t count, const struct raft_hard_state *state, struct wal **out, char **reason)
{
    bool exists;
    int error = wal_exists(config->fs, config->dir, &exists, reason);
    if (error == 0 && exists) {
        error = wal_fail(reason, ERR_INVALID, "%s: a WAL already exists", config->dir);
    }
    if (error != 0) {
        return error;
    }
    struct wal *w = wal_new(config);
    wal_set_ids(w, metadata);
    error = create(w, entries, count, state, reason);
    if (error != 0) {
        wal_abandon(w);
        return error;
    }
    wal_note_synced(w);
    *out = w;
    return 0;
}
