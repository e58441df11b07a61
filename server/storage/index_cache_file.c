/* Reads and writes the index cache file. */
#include "server/storage/index_cache_file.h"

#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include "base/os/thread.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include "kv/index/index_cache_format.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SPARE_BYTES ((off_t)256 << 20)

struct index_cache_reading {
    pthread_t thread;
    int fd;
    struct index_cache *cache;
};

static char *path_of(const char *snap_dir, const char *ending)
{
    return mem_printf("%s/" INDEX_CACHE_FILE_NAME "%s", snap_dir, ending);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static bool read_chunk(void *arg, uint8_t *to, size_t len)
{
    const struct index_cache_reading *saved = arg;
    while (len > 0) {
        ssize_t n = read(saved->fd, to, len);
        if (n == 0 || (n < 0 && errno != EINTR)) {
            return false;
        }
        to += n < 0 ? 0 : n;
        len -= n < 0 ? 0 : (size_t)n;
    }
    return true;
}

static void *run(void *arg)
{
    struct index_cache_reading *saved = arg;
    saved->cache = index_cache_read(read_chunk, saved);
    return NULL;
}

struct index_cache_reading *index_cache_file_begin(const char *snap_dir)
{
    char *path = path_of(snap_dir, "");
    int fd = open(path, O_RDWR | O_CLOEXEC);
    free(path);
    if (fd < 0) {
        return NULL;
    }
    struct index_cache_reading *saved = mem_zalloc(sizeof *saved);
    saved->fd = fd;
    thread_start(&saved->thread, "index-cache", run, saved);
    return saved;
}

struct kv_rows *index_cache_file_rows(const struct index_cache_reading *saved)
{
    return saved == NULL ? kv_rows_new() : kv_rows_count();
}

/* Truncates a chunk that a crash left incomplete, because it would hide the chunks appended after it. */
static void cut_end(struct index_cache_reading *saved)
{
    if (saved->cache != NULL && ftruncate(saved->fd, (off_t)saved->cache->bytes) != 0) {
        index_cache_free(saved->cache);
        saved->cache = NULL;
    }
}

void index_cache_file_end(struct index_cache_reading *saved, struct kv_rows *rows)
{
    if (saved != NULL) {
        pthread_join(saved->thread, NULL);
        cut_end(saved);
        close(saved->fd);
        kv_rows_from_cache(rows, saved->cache);
        free(saved);
    }
}

void index_cache_file_trim(const char *snap_dir, const struct kv *kv)
{
    char *path = path_of(snap_dir, "");
    if (!kv_index_cache_exists(kv) && deferred_unlink(path) == 0) {
        log_info("the index cache does not match the database; rebuilding the index");
    }
    free(path);
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static int open_new(struct index_cache_file *file)
{
    char *path = path_of(file->snap_dir, ".new");
    file->fd = pinned_dir_open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int error = file->fd < 0 ? errno : 0;
    file->open = file->fd >= 0;
    file->written = file->settled = 0;
    free(path);
    return error;
}

/* The cache only saves time, so it must leave space for the WAL and the database. A small database needs little. */
static bool has_space(const struct index_cache_file *file, size_t bytes)
{
    char *backend = mem_printf("%s/db", file->snap_dir);
    struct stat info;
    bool exists = stat(backend, &info) == 0;
    free(backend);
    return exists &&
           dir_free_bytes(file->fd) > bytes + (uint64_t)(info.st_size < SPARE_BYTES ? info.st_size : SPARE_BYTES);
}

/* Paces the writeback, because the WAL is on the same disk. */
static int write_new(struct index_cache_file *file, struct bytes chunk)
{
    int error = has_space(file, chunk.len) ? write_all(file->fd, chunk) : ENOSPC;
    file->written += (int64_t)chunk.len;
    if (error == 0 && !file->ending && file->written - file->settled >= WRITEBACK_BYTES) {
        error = writeback_file(file->fd, file->settled, file->written);
        file->settled = file->written;
    }
    return error;
}

static int place_new(struct index_cache_file *file)
{
    char *from = path_of(file->snap_dir, ".new"), *to = path_of(file->snap_dir, "");
    int error = deferred_unlink_rename(from, to) == 0 ? 0 : errno;
    if (error == 0) {
        close(file->fd);
        file->open = false;
    }
    free(from);
    free(to);
    return error;
}

static int write_behind(const struct index_cache_file *file, struct bytes chunk)
{
    char *path = path_of(file->snap_dir, "");
    int fd = pinned_dir_open(path, O_WRONLY | O_APPEND | O_CLOEXEC, 0);
    int error = fd < 0 ? errno : write_all(fd, chunk);
    if (fd >= 0) {
        close(fd);
    }
    if (error != 0) {
        deferred_unlink(path);
    }
    free(path);
    return error;
}

static int keep(struct index_cache_file *file, const struct kv_cache_chunk *chunk)
{
    struct bytes bytes = buffer_bytes(&chunk->bytes);
    if (chunk->kind == KV_CACHE_CHUNK_APPENDED) {
        return write_behind(file, bytes);
    }
    if (chunk->kind == KV_CACHE_CHUNK_FIRST) {
        index_cache_file_close(file);
    }
    int error = file->open ? 0 : open_new(file);
    error = error != 0 ? error : write_new(file, bytes);
    return error != 0 || !chunk->last ? error : place_new(file);
}

int index_cache_file_append(struct index_cache_file *file, const struct kv_cache_chunk *chunk)
{
    int error = keep(file, chunk);
    if (error != 0) {
        log_info("failed to save the index cache; the next start will be slower", log_str("path", file->snap_dir),
                 log_str("error", strerror(error)));
        index_cache_file_close(file);
    }
    return error == 0 ? 0 : ERR_IO;
}

void index_cache_file_close(struct index_cache_file *file)
{
    if (file->open) {
        char *path = path_of(file->snap_dir, ".new");
        close(file->fd);
        deferred_unlink(path);
        file->open = false;
        free(path);
    }
}

void index_cache_file_write(const char *snap_dir, struct kv *kv)
{
    struct index_cache_file file = {.snap_dir = snap_dir, .ending = true};
    struct kv_cache_chunk chunk = {0};
    bool kept = true;
    kv_index_cache_stop(kv); /* abandon a cache in progress: its first chunks went to another file */
    if (kv_all_stored(kv) && kv_index_cache_due(kv, true)) {
        kv_index_cache_begin(kv);
    }
    while (kept && kv_index_cache_step(kv, SIZE_MAX, &chunk)) {
        kept = index_cache_file_append(&file, &chunk) == 0;
        kv_index_cache_state(kv, &chunk, kept);
        buffer_free(&chunk.bytes);
        chunk = (struct kv_cache_chunk){0};
    }
}

void index_cache_file_remove(const char *snap_dir)
{
    char *path = path_of(snap_dir, "");
    deferred_unlink(path);
    free(path);
}
