#include "server/scrub/pass.h"

#include "base/error.h"
#include "base/log.h"
#include "base/os/direct_file.h"
#include "base/os/pinned_dir.h"
#include "base/os/thread.h"
#include "raft/wal/wal_salvage.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SLICE_BYTES ((size_t)1 << 20)
#define BYTES_PER_MS 32000 /* the speed limit */
#define REST_FACTOR 3      /* sleep three times as long as a read took, so even a slow disk is mostly idle */
#define REST_MOST_MS 10000
#define RETRY_MS 100
#define REPLACED_TRIES 600 /* a snapshot or defragmentation replaces the file just before the core switches to it */

/* Sleeps. Returns false if the pass was canceled. */
static bool rest(struct scrub_pass *pass, uint64_t ms)
{
    struct list none;
    list_init(&none);
    return mailbox_wait_ms(&pass->box, &none, (uint32_t)(ms < REST_MOST_MS ? ms : REST_MOST_MS));
}

static bool pace(struct scrub_pass *pass, uint64_t bytes, uint64_t began_ns)
{
    uint64_t took_ns = clock_monotonic_ns() - began_ns;
    uint64_t by_time_ms = took_ns * REST_FACTOR / 1000000, by_size_ms = bytes / BYTES_PER_MS;
    return rest(pass, by_time_ms > by_size_ms ? by_time_ms : by_size_ms);
}

static void log_unconfirmed(const char *reason)
{
    log_warn("a scrub found corruption that was gone when it read the file again", log_str("error", reason));
}

/* --- the database ------------------------------------------------------------------------------------------------- */

static int check_slice(struct scrub_pass *pass, struct backend_scrub *scrub)
{
    struct list lent;
    list_init(&lent);
    atomic_store(&pass->wants_read, true);
    loop_wake(pass->loop);
    if (!mailbox_wait(&pass->box, &lent)) {
        return ERR_STOPPED;
    }
    list_remove(&pass->lent);
    if (pass->read == NULL) {
        snprintf(scrub->reason, sizeof scrub->reason, "cannot start a read transaction");
        return ERR_AGAIN;
    }
    uint64_t began_ns = clock_monotonic_ns(), before = scrub->read_bytes;
    int error = backend_lmdb_scrub(pass->read, scrub);
    backend_read_end(pass->read);
    return pace(pass, scrub->read_bytes - before, began_ns) ? error : ERR_STOPPED;
}

static int check_slice_patiently(struct scrub_pass *pass, struct backend_scrub *scrub)
{
    int error = check_slice(pass, scrub);
    for (unsigned i = 0; error == ERR_AGAIN && i < REPLACED_TRIES; i++) {
        error = rest(pass, RETRY_MS) ? check_slice(pass, scrub) : ERR_STOPPED;
    }
    return error;
}

static int check_database(struct scrub_pass *pass)
{
    struct backend_scrub scrub = {.slice_bytes = SLICE_BYTES, .last_revision = pass->revision};
    int error = 0;
    while (error == 0 && !scrub.done) {
        error = check_slice_patiently(pass, &scrub);
        memcpy(pass->reason, scrub.reason, sizeof pass->reason);
        if (error == ERR_CORRUPT_DATA && (error = check_slice_patiently(pass, &scrub)) == 0) {
            log_unconfirmed(pass->reason);
        }
        pass->checked_bytes = scrub.checked_bytes;
    }
    memcpy(pass->reason, scrub.reason, sizeof pass->reason);
    pass->cached = scrub.cached;
    return error;
}

/* --- the WAL ------------------------------------------------------------------------------------------------------ */

/* The part of a wal_fs that wal_check_segment uses, with direct and paced reads. It has one file open at a time. */
struct paced_fs {
    struct wal_fs fs;
    struct wal_file file;
    struct direct_file direct;
    struct scrub_pass *pass;
};

static int paced_open(const struct wal_fs *fs, const char *path, unsigned flags, struct wal_file **out)
{
    struct paced_fs *paced = container_of((struct wal_fs *)(uintptr_t)fs, struct paced_fs, fs);
    (void)flags;
    paced->file.fs = fs;
    *out = &paced->file;
    return direct_file_open(&paced->direct, path) == 0 ? 0 : -errno;
}

static void paced_close(struct wal_file *file)
{
    struct paced_fs *paced = container_of(file, struct paced_fs, file);
    paced->pass->cached = paced->pass->cached || !paced->direct.direct;
    close(paced->direct.fd);
}

static int paced_size(struct wal_file *file, uint64_t *out)
{
    struct stat st;
    if (fstat(container_of(file, struct paced_fs, file)->direct.fd, &st) != 0) {
        return -errno;
    }
    *out = (uint64_t)st.st_size;
    return 0;
}

static int paced_read(struct wal_file *file, void *data, size_t len, uint64_t offset, size_t *got)
{
    struct paced_fs *paced = container_of(file, struct paced_fs, file);
    size_t skip = offset % DIRECT_FILE_BLOCK, span = ((skip + len) / DIRECT_FILE_BLOCK + 1) * DIRECT_FILE_BLOCK;
    uint8_t *blocks = aligned_alloc(DIRECT_FILE_BLOCK, span);
    if (blocks == NULL) {
        return -ENOMEM;
    }
    uint64_t began_ns = clock_monotonic_ns();
    ssize_t count = direct_file_read(&paced->direct, blocks, span, offset - skip);
    int error = count < 0 ? -errno : 0;
    size_t usable = count > (ssize_t)skip ? (size_t)count - skip : 0;
    *got = usable < len ? usable : len;
    if (*got > 0) {
        memcpy(data, blocks + skip, *got);
    }
    free(blocks);
    paced->pass->checked_bytes += *got;
    return pace(paced->pass, *got, began_ns) ? error : -ECANCELED;
}

static uint64_t segment_bytes(const struct wal_segment_file *segments, size_t count)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += segments[i].bytes;
    }
    return bytes;
}

static int check_segments(struct scrub_pass *pass)
{
    struct paced_fs paced = {.fs = {.open = paced_open, .close = paced_close, .size = paced_size, .read = paced_read},
                             .pass = pass};
    struct wal_segment_file *segments = NULL;
    size_t count = 0;
    uint32_t crc = 0;
    char *reason = NULL;
    int error = wal_list_segments(pass->wal, &segments, &count, &reason);
    pass->total_bytes = pass->checked_bytes + segment_bytes(segments, count);
    for (size_t i = 0; error == 0 && i < count; i++) {
        uint64_t before = pass->checked_bytes;
        error = wal_check_segment(&paced.fs, &segments[i], &crc, &reason);
        pass->checked_bytes = before + segments[i].bytes;
        if (error == ERR_ABSENT) {
            free(reason);
            reason = NULL;
            crc = 0;
            error = 0;
        }
    }
    snprintf(pass->reason, sizeof pass->reason, "%s", reason != NULL ? reason : "");
    free(reason);
    wal_segment_files_free(segments, count);
    return error;
}

/* The second attempt lists the segments again, since a repair may have replaced them during the first. */
static int check_wal(struct scrub_pass *pass)
{
    char first[sizeof pass->reason];
    uint64_t before = pass->checked_bytes;
    int error = check_segments(pass);
    if (error == ERR_CORRUPT_DATA) {
        memcpy(first, pass->reason, sizeof first);
        pass->checked_bytes = before;
        if ((error = check_segments(pass)) == 0) {
            log_unconfirmed(first);
        }
    }
    return error;
}

/* --- the thread --------------------------------------------------------------------------------------------------- */

static void estimate_total(struct scrub_pass *pass)
{
    struct wal_segment_file *segments = NULL;
    size_t count = 0;
    if (wal_list_segments(pass->wal, &segments, &count, NULL) == 0) {
        pass->total_bytes += segment_bytes(segments, count);
        wal_segment_files_free(segments, count);
    }
}

/* Not synced: if a crash loses the timestamp, the next scrub merely runs earlier. */
static void record_time(const char *path)
{
    int fd = pinned_dir_open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || futimens(fd, NULL) != 0) {
        log_warn("failed to record the time of the scrub", log_str("path", path), log_str("error", strerror(errno)));
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* The database comes first, because a repair of the WAL discards the entries that the database has applied. */
static enum scrub_result check_all(struct scrub_pass *pass)
{
    int error = check_database(pass);
    if (error != 0) {
        return error == ERR_CORRUPT_DATA ? SCRUB_DATABASE_CORRUPT : SCRUB_FAILED;
    }
    error = check_wal(pass);
    if (error != 0) {
        return error == ERR_CORRUPT_DATA ? SCRUB_WAL_CORRUPT : SCRUB_FAILED;
    }
    record_time(pass->scrubbed_path);
    return SCRUB_CLEAN;
}

static void *run(void *arg)
{
    struct scrub_pass *pass = arg;
    thread_set_background();
    estimate_total(pass);
    pass->result = check_all(pass);
    atomic_store(&pass->ended, true);
    loop_wake(pass->loop);
    return NULL;
}

bool scrub_pass_start(struct scrub_pass *pass)
{
    pass->total_bytes = pass->database_bytes;
    list_init(&pass->lent);
    mailbox_init(&pass->box, NULL, NULL);
    int error = thread_try_start(&pass->thread, "scrub", run, pass);
    if (error != 0) {
        pass->result = SCRUB_FAILED;
        snprintf(pass->reason, sizeof pass->reason, "cannot start a thread: %s", strerror(error));
        mailbox_destroy(&pass->box);
    }
    return error == 0;
}

bool scrub_pass_poll(struct scrub_pass *pass, struct backend *backend)
{
    if (atomic_exchange(&pass->wants_read, false)) {
        if (backend_read_begin(backend, &pass->read) != 0) {
            pass->read = NULL;
        }
        mailbox_post(&pass->box, &pass->lent);
    }
    return atomic_load(&pass->ended);
}

void scrub_pass_stop(struct scrub_pass *pass)
{
    mailbox_close(&pass->box);
    pthread_join(pass->thread, NULL);
    mailbox_destroy(&pass->box);
}
