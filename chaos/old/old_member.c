#include "chaos/old/old_member.h"

#include "base/check.h"
#include "core/member/checkpoint.h"
#include "kv/recovery/backend_meta.h"
#include "kv/usage/timeline.h"
#include "raft/wal/wal_salvage.h"
#include "tests/support/memory_member.h"
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>

enum { LEAST_SEGMENT_BYTES = 8192 }; /* one segment then holds the entries of all founders */

struct old_counters old_counters_below(uint64_t entries, uint64_t terms, uint64_t revisions)
{
    return (struct old_counters){.at = {.index = OLD_BOUNDARY - entries, .term = OLD_BOUNDARY - terms},
                                 .revision = (int64_t)(OLD_BOUNDARY - revisions)};
}

static char *make_directory(const struct wal_fs *fs, const char *data_dir, const char *below)
{
    char *path = mem_printf("%s%s", data_dir, below), *parent = mem_strdup(path);
    const int error = fs->make_dir(fs, path);
    CHECK(error == 0 || error == -EEXIST, "create %s: %s", path, strerror(-error));
    CHECK(fs->sync_dir(fs, dirname(parent)) == 0);
    free(parent);
    return path;
}

char *old_member_make_snap_dir(const struct wal_fs *fs, const char *data_dir)
{
    free(make_directory(fs, data_dir, ""));
    free(make_directory(fs, data_dir, "/member"));
    return make_directory(fs, data_dir, "/member/snap");
}

static void restore_empty_snapshot(const struct old_member *old, const char *snap_dir)
{
    struct backend *empty = backend_open_memory();
    struct buffer snapshot = {0};
    struct snapshot_memory memory;
    memory_snapshot_of(empty, &snapshot);
    snapshot_memory_init(&memory, buffer_bytes(&snapshot));
    const struct snapshot_restore_config config = {.file = "the snapshot",
                                                   .source = &memory.source,
                                                   .skip_hash_check = true,
                                                   .bump_revision = 1,
                                                   .bump_to = old->counters.revision,
                                                   .data_dir = snap_dir,
                                                   .name = old->name,
                                                   .members = old->members,
                                                   .member_count = old->member_count,
                                                   .token = old->token,
                                                   .into = old->backend,
                                                   .wal = &old->wal};
    struct snapshot_restore *restore = snapshot_restore_new(&config);
    int progress;
    while ((progress = snapshot_restore_step(restore, 1000)) == SNAPSHOT_MORE) {
    }
    CHECK(progress == SNAPSHOT_DONE, "%s", snapshot_restore_reason(restore));
    snapshot_restore_free(restore);
    buffer_free(&snapshot);
    backend_close(empty);
}

/* Stores a timeline with one write per second, together with the position after the last one. The first start has
 * removed the mark of the restore. */
static void store_years(const struct old_member *old)
{
    const unsigned per_record = old->sparse_timeline ? 1 : TIMELINE_ROW;
    struct backend_batch batch = {
        .index = old->counters.at.index, .term = old->counters.at.term, .count = TIMELINE_ROWS + 1};
    struct arena arena = {0};
    int64_t ago = (int64_t)TIMELINE_ROWS * per_record;
    batch.ops = arena_alloc(&arena, batch.count * sizeof *batch.ops);
    batch.ops[TIMELINE_ROWS] = (struct backend_op){BACKEND_DELETE, BACKEND_KEDGE, bytes_str(MARK_RESTORED), {0}};
    for (size_t i = 0; i < TIMELINE_ROWS; i++) {
        struct timeline timeline = {0};
        struct timeline_change change;
        for (unsigned k = 0; k < per_record; k++, ago--) {
            const struct moment moment = {old->now_s - ago, old->counters.at.index - (uint64_t)ago,
                                          old->counters.revision - ago, false};
            CHECK(timeline_note(&timeline, moment, old->now_s, 0, &change));
        }
        batch.ops[i] = change.put;
        batch.ops[i].key = arena_copy(&arena, change.put.key);
        batch.ops[i].value = arena_copy(&arena, change.put.value);
        batch.bytes += change.put.key.len + change.put.value.len;
        timeline_free(&timeline);
    }
    CHECK(backend_commit(old->backend, &batch) == 0);
    arena_free(&arena);
}

static void replace_snap_file(const struct old_member *old, const char *snap_dir, const struct wal_contents *log)
{
    struct kv *kv;
    struct buffer json = {0};
    char *reason = NULL;
    CHECK(kv_open(&(struct kv_config){.member_id = log->metadata.node_id}, old->backend, &kv, &reason) == 0, "%s",
          reason);
    checkpoint_v2_json(kv, &json);
    CHECK(snap_file_write(old->wal.fs, snap_dir, old->counters.at, &log->conf, buffer_bytes(&json), &reason) == 0, "%s",
          reason);
    CHECK(snap_file_purge(old->wal.fs, snap_dir, 1, &reason) == 0, "%s", reason);
    buffer_free(&json);
    kv_close(kv);
}

/* A rebase sets the restore's only segment aside. A member would have released it long ago. */
static void rebase_wal(const struct old_member *old, const char *snap_dir, struct wal *wal,
                       const struct raft_conf_state *conf)
{
    const struct wal_fs *fs = old->wal.fs;
    char *aside = mem_printf("%s/released", snap_dir), *reason = NULL;
    char *segment = mem_printf("%s/0000000000000000-0000000000000000.wal", aside);
    const struct wal_rebase rebase = {.at = old->counters.at, .conf = conf, .damaged_dir = aside};
    CHECK(wal_rebase_open(wal, &rebase, &reason) == 0, "%s", reason);
    CHECK(fs->unlink(fs, segment) == 0 && fs->remove_dir(fs, aside) == 0 && fs->sync_dir(fs, snap_dir) == 0);
    free(segment);
    free(aside);
}

void old_member_make(const struct old_member *config)
{
    struct wal *wal;
    struct wal_contents log;
    char *reason = NULL;
    struct old_member old = *config;
    char *snap_dir = old_member_make_snap_dir(old.wal.fs, old.data_dir);
    if (old.wal.segment_bytes != 0 && old.wal.segment_bytes < LEAST_SEGMENT_BYTES) {
        old.wal.segment_bytes = LEAST_SEGMENT_BYTES;
    }
    restore_empty_snapshot(&old, snap_dir);
    store_years(&old);
    CHECK(wal_open(&old.wal, &wal, &log, &reason) == 0, "%s", reason);
    replace_snap_file(&old, snap_dir, &log);
    rebase_wal(&old, snap_dir, wal, &log.conf);
    wal_contents_free(&log);
    wal_close(wal);
    free(snap_dir);
}
