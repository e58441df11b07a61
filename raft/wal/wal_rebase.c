/* Replaces a WAL with one that begins at a later checkpoint (wal.md "Salvage and rebase"). The new log is a single
 * segment with the next sequence number. Renaming it into place is the commit point: it has the newest checkpoint, so
 * wal_open reads no earlier segment from then on. */
#include "base/error.h"
#include "base/law.h"
#include "raft/wal/wal_impl.h"
#include "raft/wal/wal_salvage.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum { WRITE_BYTES = 1 << 20 };

static int system_fault(char **reason, const char *what, const char *path, int negative_errno)
{
    int error = wal_error(negative_errno) == ERR_DISK_FULL ? ERR_DISK_FULL : ERR_IO;
    return wal_fail(reason, error, "%s %s: %s", what, path, strerror(-negative_errno));
}

/* --- the new segment ---------------------------------------------------------------------------------------------- */

struct copying {
    struct wal *to;
    char **reason;
    bool write_failed;
};

static int write_out(struct copying *c)
{
    int error = wal_write_waiting(c->to, wal_tail(c->to)->file);
    c->write_failed = error != 0;
    return error == 0 ? 0 : system_fault(c->reason, "write a new segment in", c->to->dir, error);
}

/* The whole segment is synced before it gets its name, so a sync marker is valid anywhere in it. */
static int copy_entry(void *arg, const struct raft_entry *e)
{
    struct copying *c = arg;
    wal_add_entry(c->to, e);
    wal_add_marker(c->to);
    bool borrows_data = c->to->part_count > 1; /* e's data is freed on return, so write it now */
    return borrows_data || c->to->waiting_bytes >= WRITE_BYTES ? write_out(c) : 0;
}

static struct raft_hard_state rebased_state(struct raft_hard_state state, struct raft_position at, bool keeps_entries)
{
    if (state.term < at.term) {
        state.term = at.term;
        state.vote = RAFT_NONE;
    }
    if (state.commit < at.index || !keeps_entries) {
        state.commit = at.index;
    }
    return state;
}

static int write_segment(struct wal *old, struct wal *fresh, const struct wal_rebase *rebase, char **reason)
{
    const struct raft_position at = rebase->at;
    struct copying c = {.to = fresh, .reason = reason};
    /* An entry with a lower term than the checkpoint cannot follow it. */
    bool keeps_entries = !rebase->drop_entries && at.index < old->end.index && wal_term(old, at.index + 1) >= at.term;
    wal_set_ids(fresh, old->ids);
    wal_begin_segment(fresh, 0, false);
    wal_add_snapshot(fresh, at, rebase->conf);
    wal_catalog_init(&fresh->catalog, at.index + 1);
    fresh->base = fresh->end = at;
    fresh->last_index = fresh->checkpoint_index = at.index;
    fresh->state = rebased_state(old->state, at, keeps_entries);
    fresh->state_waits = fresh->state.term != 0;
    wal_add_state(fresh);
    wal_add_marker(fresh);
    int error = keeps_entries ? wal_replay(old, at.index + 1, copy_entry, &c, reason) : 0;
    /* A database that is ahead of the log may have later writes. */
    fresh->write_ms = at.index <= old->end.index && !rebase->drop_entries ? old->write_ms : 0;
    if (fresh->write_ms != 0 && fresh->state.term != 0) {
        fresh->state_waits = true;
        wal_add_state(fresh);
        wal_add_marker(fresh);
    }
    error = error != 0 ? error : write_out(&c);
    if (error != 0) {
        return c.write_failed ? error : ERR_CORRUPT_DATA; /* unreadable entries count as corruption */
    }
    error = fresh->fs->sync(wal_tail(fresh)->file);
    return error == 0 ? 0 : system_fault(reason, "sync a new segment in", fresh->dir, error);
}

/* Moves the new WAL's state into `old`, because other threads may hold a pointer to `old`. */
static void adopt(struct wal *old, struct wal *fresh)
{
    for (size_t i = 0; i < old->segment_count; i++) {
        if (old->segments[i].file != NULL) {
            old->fs->close(old->segments[i].file);
        }
    }
    old->segments[0] = fresh->segments[0];
    old->segment_count = 1;
    fresh->segment_count = 0;
    old->state = fresh->state;
    old->last_index = fresh->last_index;
    old->checkpoint_index = fresh->checkpoint_index;
    old->base = fresh->base;
    old->end = fresh->end;
    old->offset = fresh->offset;
    old->allocated = fresh->offset > fresh->segment_bytes ? fresh->offset : fresh->segment_bytes;
    old->crc = fresh->crc;
    pthread_mutex_lock(&old->lock);
    wal_catalog_free(&old->catalog);
    old->catalog = fresh->catalog;
    pthread_mutex_unlock(&old->lock);
    fresh->catalog = (struct wal_catalog){0};
    wal_note_synced(old);
    old->marker_due = false;
    wal_update_space(old);
}

static int publish(struct wal *old, struct wal *fresh, const char *temporary, char **reason)
{
    CHECK(fresh->waiting_bytes == 0 && !fresh->state_waits, "the new segment is incomplete");
    CHECK(fresh->state.term > old->state.term ||
              (fresh->state.term == old->state.term && fresh->state.vote == old->state.vote),
          "a rebase would forget a term or a vote");
    char *path = wal_path(fresh, wal_tail(fresh)->name);
    int error = old->fs->rename(old->fs, temporary, path);
    error = error != 0 ? error : old->fs->sync_dir(old->fs, old->dir);
    if (error != 0) {
        old->dead = true; /* a restart may find either log */
        error = wal_fail(reason, ERR_IO, "create %s: %s", path, strerror(-error));
    }
    free(path);
    return error;
}

static int replace(struct wal *old, const struct wal_rebase *rebase, char **reason)
{
    int error = wal_prepare(old);
    if (error != 0) {
        return wal_fail(reason, error, "%s", wal_reason(old));
    }
    struct wal *fresh = wal_new(&(struct wal_config){
        .fs = old->fs, .dir = old->dir, .segment_bytes = old->segment_bytes, .no_sync = old->no_sync});
    char *temporary = wal_next_path(old);
    wal_add_segment(fresh, (struct wal_name){wal_tail(old)->name.sequence + 1, rebase->at.index}, old->next);
    old->next = NULL;
    error = write_segment(old, fresh, rebase, reason);
    if (error != 0) {
        old->fs->unlink(old->fs, temporary);
    } else if ((error = publish(old, fresh, temporary, reason)) == 0) {
        adopt(old, fresh);
    }
    free(temporary);
    wal_abandon(fresh);
    return error;
}

/* --- the old segments --------------------------------------------------------------------------------------------- */

static int make_damaged_dir(const struct wal_fs *fs, const char *dir, char **reason)
{
    char *parent = wal_parent_dir(dir);
    int error = wal_make_dir(fs, parent);
    error = error != 0 ? error : wal_make_dir(fs, dir);
    free(parent);
    return error == 0 ? 0 : system_fault(reason, "create", dir, error);
}

static int move_segment(const struct wal *w, struct wal_name name, const char *dir)
{
    char text[WAL_NAME_BYTES];
    wal_name_format(text, name);
    char *from = wal_path(w, name), *to = mem_printf("%s/%s", dir, text);
    int error = w->fs->rename(w->fs, from, to);
    free(from);
    free(to);
    return error;
}

static int move_old_segments(struct wal *w, const char *dir, char **reason)
{
    CHECK(w->segment_count == 1, "the old segments are still in use");
    struct wal_name *names = NULL;
    size_t count = 0;
    int error = wal_names_list(w->fs, w->dir, &names, &count);
    for (size_t i = 0; error == 0 && i < count && names[i].sequence < wal_tail(w)->name.sequence; i++) {
        error = move_segment(w, names[i], dir);
    }
    free(names);
    error = error != 0 ? error : w->fs->sync_dir(w->fs, dir);
    error = error != 0 ? error : w->fs->sync_dir(w->fs, w->dir);
    return error == 0 ? 0 : system_fault(reason, "move the old segments out of", w->dir, error);
}

/* --- entry points ------------------------------------------------------------------------------------------------- */

static int rebase_log(struct wal *w, const struct wal_rebase *rebase, char **reason)
{
    const struct raft_position at = rebase->at;
    CHECK_LAW(8, rebase->damaged_dir != NULL, "the old segments are set aside");
    uint64_t term = at.index > w->end.index ? 0 : wal_term(w, at.index);
    if (at.index + 1 < wal_first_index(w)) {
        return wal_fail(reason, ERR_INVALID, "%s: entry %" PRIu64 " is missing", w->dir, at.index + 1);
    }
    if (!rebase->drop_entries && at.index < w->end.index && term != 0 && term != at.term) {
        return wal_fail(reason, ERR_INVALID, "%s: entry %" PRIu64 " has term %" PRIu64 ", not %" PRIu64, w->dir,
                        at.index, term, at.term);
    }
    int error = make_damaged_dir(w->fs, rebase->damaged_dir, reason);
    error = error != 0 ? error : replace(w, rebase, reason);
    return error != 0 ? error : move_old_segments(w, rebase->damaged_dir, reason);
}

/* A process that has the log open always holds the lock of its last segment. */
static int lock_tail(struct wal *w, char **reason)
{
    struct wal_segment *tail = wal_tail(w);
    char *path = wal_path(w, tail->name);
    int error = w->fs->open(w->fs, path, WAL_FS_WRITE, &tail->file);
    if (error != 0) {
        tail->file = NULL;
    } else {
        error = w->fs->lock(tail->file);
    }
    if (error != 0) {
        error = wal_fail(reason, error == -EAGAIN ? ERR_LOCKED : ERR_IO, "lock %s: %s", path, strerror(-error));
    }
    free(path);
    return error;
}

int wal_rebase(struct wal_salvage *salvage, const struct wal_rebase *rebase, char **reason)
{
    struct wal *w = salvage->log;
    if (!salvage->end_intact || !salvage->has_metadata) {
        return wal_fail(reason, ERR_INVALID, "%s: the end of the WAL is corrupt", w->dir);
    }
    int error = lock_tail(w, reason);
    error = error != 0 ? error : rebase_log(w, rebase, reason);
    wal_abandon(w); /* releases the lock, so that the caller can open the new log at once */
    salvage->log = NULL;
    return error;
}

int wal_rebase_open(struct wal *w, const struct wal_rebase *rebase, char **reason)
{
    int error = wal_sync(w);
    return error != 0 ? wal_fail(reason, error, "%s", wal_reason(w)) : rebase_log(w, rebase, reason);
}
