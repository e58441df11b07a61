/* Implements --etcd-readable: decides when to refresh the bbolt copy of the database. */
#include "server/migrate/etcd_readable.h"

#include "base/check.h"
#include "base/os/pinned_dir.h"
#include "base/version.h"
#include "core/member/etcd_version.h"
#include "kv/cluster/version.h"
#include "server/migrate/convert.h"
#include "server/process/refuse.h"
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define LOOK_MS 1000
#define RETRY_MS 30000
#define NOT_CONVERTED "failed to prepare the data directory for the downgrade; run kedgeutl export before starting etcd"

/* Links instead of renaming: until a snapshot exists, the backend needs a name that is not removed as a leftover. An
 * existing file under the live name is kept, because `db` may be a snapshot with a corrupt header. */
void etcd_readable_adopt(const struct member *member)
{
    if (!member->config->etcd_readable || access(member->db_path, F_OK) != 0 || convert_is_needed(member->db_path)) {
        return;
    }
    if (link(member->db_path, member->backend_path) != 0 && errno != EEXIST) {
        refuse_start("cannot create a hard link to the database", member->backend_path, strerror(errno),
                     "an etcd-readable data directory needs a file system with hard links: move it to one, or start "
                     "with --etcd-readable=never");
    }
}

static void log_update(const struct readable *r, int error)
{
    if (error == 0) {
        log_info("updated the etcd-readable database", log_str("path", r->member->db_path),
                 log_uint("index", r->file.index), log_uint("bytes", r->file.bytes));
    } else if (error != ERR_STOPPED) {
        log_warn(r->member->config->etcd_readable
                     ? "failed to update the etcd-readable database; the write-ahead log is retained and keeps growing"
                     : NOT_CONVERTED,
                 log_str("path", r->member->db_path),
                 log_str("error", error == ERR_IO ? strerror(r->file.failed) : error_text(error)));
    }
}

/* --- writing a snapshot ------------------------------------------------------------------------------------------- */

static void closed(struct core_view *view)
{
    struct readable *r = view->owner;
    etcd_readable_file_end(&r->file);
    loop_timer_set(r->member->loop, &r->timer, loop_now_ms(r->member->loop) + r->rest_ms);
}

static void finish(struct core_view *view, int error)
{
    struct readable *r = view->owner;
    log_update(r, error);
    if (error == 0) {
        r->log_bytes = wal_written_bytes(r->member->engine.log_jobs.wal);
        core_checkpoint_at(r->member->core, view->at);
    }
    r->rest_ms = error == 0 ? LOOK_MS : RETRY_MS;
    core_view_close(view);
}

static int step(void *file)
{
    return etcd_readable_file_step(file);
}

static void go_on(struct core_view *view, int progress)
{
    struct readable *r = view->owner;
    if (progress == SNAPSHOT_MORE) {
        core_view_work(view, step, &r->file, go_on);
    } else {
        finish(view, progress);
    }
}

static void opened(struct core_view *view, int error)
{
    struct readable *r = view->owner;
    if (error == 0) {
        etcd_readable_file_begin(&r->file, view->read, view->at.index);
    }
    go_on(view, error == 0 ? SNAPSHOT_MORE : error);
}

/* --- scheduling --------------------------------------------------------------------------------------------------- */

/* Waits until the WAL has grown by half a snapshot's size, so snapshots write at most twice as much as the WAL. */
static bool is_due(const struct readable *r)
{
    const struct member *member = r->member;
    bool received = core_checkpoint_index(member->core) > r->file.index;
    bool wanted = core_checkpoint_wanted(member->core) > r->file.index;
    bool many = kv_applied_index(core_kv(member->core)) >= r->file.index + member->config->snapshot_count;
    bool much = wal_written_bytes(member->engine.log_jobs.wal) - r->log_bytes >= r->file.bytes / 2;
    return r->file.index == 0 || received || wanted || (many && much);
}

static void look(struct loop_timer *timer)
{
    struct readable *r = container_of(timer, struct readable, timer);
    if (!is_due(r)) {
        loop_timer_set(r->member->loop, timer, loop_now_ms(r->member->loop) + LOOK_MS);
        return;
    }
    r->view = (struct core_view){.opened = opened, .cut = finish, .closed = closed, .owner = r, .for_client = true};
    int error = core_view_open(r->member->core, &r->view, 0);
    CHECK(error == 0 || error == ERR_STOPPED);
}

void etcd_readable_init(struct readable *r, struct member *member)
{
    *r = (struct readable){.member = member, .timer.fire = look};
    etcd_readable_file_init(&r->file, &member->generation);
}

void etcd_readable_begin(struct readable *r)
{
    if (r->member->config->etcd_readable) {
        look(&r->timer);
    }
}

/* --- at shutdown -------------------------------------------------------------------------------------------------- */

static int write_last(struct readable *r, struct backend *backend, uint64_t index)
{
    struct backend_read *read;
    int progress = backend_view_open(backend, &read);
    if (progress != 0) {
        return progress;
    }
    r->file.ending = true;
    etcd_readable_file_begin(&r->file, read, index);
    while ((progress = etcd_readable_file_step(&r->file)) == SNAPSHOT_MORE) {
    }
    etcd_readable_file_end(&r->file);
    backend_view_close(read);
    return progress;
}

/* Only kedgeutl uses the database under this name, so a file system without hard links can do without it. */
static void keep_backend(const struct member *member)
{
    char *path = mem_printf("%s/" READABLE_BACKEND, member->snap_dir);
    if (pinned_dir_lost(path) || link(member->db_path, path) != 0) {
        log_info("the database is replaced without keeping a copy in kedge's format",
                 log_str("error", strerror(errno)));
    }
    free(path);
}

void etcd_readable_end(struct readable *r)
{
    struct member *member = r->member;
    const struct kv *kv = core_kv(member->core);
    const uint64_t index = kv_stats(kv).stored_index;
    const bool always = member->config->etcd_readable;
    const char *target;
    loop_timer_stop(member->loop, &r->timer);
    if (!always && !kv_downgrade(kv, &target)) {
        return;
    }
    if (!backend_lmdb_is_checked(kv_backend(kv))) {
        if (!always) {
            log_warn(NOT_CONVERTED, log_str("error", "the database has not been verified since the member started"));
        }
        return;
    }
    if (!always) {
        keep_backend(member);
    }
    if (index > r->file.index) {
        log_update(r, write_last(r, kv_backend(kv), index));
    }
    member->left_for_etcd = index == r->file.index;
}

void etcd_readable_checkpoint(struct member *member)
{
    const struct kv *kv = core_kv(member->core);
    const char *target;
    unsigned major, minor;
    if (!member->left_for_etcd) {
        return;
    }
    if (kv_downgrade(kv, &target) && version_parse(bytes_str(target), &major, &minor) &&
        version_cluster_at_least(kv, major, minor + 1)) {
        log_warn("the cluster version has not been lowered yet, so the older etcd cannot start on this data directory; "
                 "restart this member and wait until its storage version is the target version",
                 log_str("target-version", target));
    }
    if (version_cluster_at_least(kv, VERSION_MAJOR, VERSION_MINOR)) {
        return;
    }
    struct backend_read *read;
    char *reason = NULL;
    int error = backend_view_open(kv_backend(kv), &read);
    if (error == 0) {
        error = etcd_version_checkpoint(read, member->engine.log_jobs.wal, core_checkpoint_index(member->core),
                                        wal_fs_posix(), member->snap_dir, &reason);
        backend_view_close(read);
    }
    if (error != 0) {
        log_warn("failed to save a checkpoint for etcd; run kedgeutl export before starting etcd",
                 log_str("error", reason != NULL ? reason : error_text(error)));
    }
    free(reason);
}
