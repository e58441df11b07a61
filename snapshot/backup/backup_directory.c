/* A local directory as a backup target. A file is written as .NAME.CLUSTER.part under an flock, and gets its final name
 * once it is durable. That fails if that name is taken. Without an owner, the temporary name is .NAME.part.
 *
 * Backups are dropped from the page cache. They would otherwise evict the database's pages, and reading them back
 * from memory would not verify the disk. */
#include "snapshot/backup/backup_target.h"

#include "base/check.h"
#include "base/containers/list.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/atomic_file.h"
#include "base/os/deferred_unlink.h"
#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include "snapshot/backup/backup_segment.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PART ".part"
#define OLD_S 86400
#define NAMES_PER_POLL 2000
#define STRIDE ((uint64_t)8 << 20) /* data that was read is dropped from the page cache in strides of this size */

struct directory {
    struct backup_target target; /* must be the first field */
    char *path;
    char *part, *name; /* the temporary and final names of the file being written; NULL = none */
    int fd;
    off_t written, settled;         /* bytes written, and bytes written back to the disk */
    struct snapshot_file file;      /* the file that is open for reading */
    struct snapshot_source passing; /* wraps `file`, and drops what was read from the page cache */
    bool warned_of_parts;
};

static struct directory *of(struct backup_target *target)
{
    return container_of(target, struct directory, target);
}

/* Converts errno to an error code, and sets the reason: "could not write /backups/x: No space left on device". */
static int failed(struct directory *d, const char *what, const char *name)
{
    int number = errno;
    snprintf(d->target.reason, sizeof d->target.reason, "could not %s %.200s%s%s: %s", what, d->path,
             name == NULL ? "" : "/", name == NULL ? "" : name,
             number == EACCES ? "permission denied" : strerror(number));
    switch (number) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_DISK_FULL;
    case ENOENT:
        return ERR_ABSENT;
    default:
        return ERR_IO;
    }
}

static char *inside(const struct directory *d, const char *name)
{
    return mem_printf("%s/%s", d->path, name);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* As failed(), for a file that cannot be opened. ENOENT also comes from a dangling link, and from a directory that is gone
 * because its file system is not mounted. Neither means that the file does not exist. */
static int open_failed(struct directory *d, const char *name)
{
    struct stat st;
    int number = errno, error = failed(d, "open", name);
    if (number != ENOENT) {
        return number == EACCES ? ERR_PERMISSION_DENIED : error;
    }
    if (stat(d->path, &st) != 0) {
        failed(d, "read", NULL);
        return ERR_IO;
    }
    char *path = inside(d, name);
    bool absent = lstat(path, &st) != 0 && errno == ENOENT;
    free(path);
    return absent ? ERR_ABSENT : ERR_IO;
}

static void note_progress(struct directory *d)
{
    atomic_fetch_add(&d->target.moved, 1);
}

/* Most files are segments, and on a network file system each stat is a round trip. */
static bool needs_no_stat(const struct dirent *entry, const struct backup_listing *listing)
{
    struct backup_segment segment;
    return (entry->d_type == DT_REG || entry->d_type == DT_UNKNOWN) &&
           (listing->names_only || backup_segment_parse(entry->d_name, &segment));
}

/* A link is listed even if it is dangling, so that reading it reports the cause. */
static int add_entry(struct directory *d, int directory_fd, const struct dirent *entry, struct backup_listing *out)
{
    const char *name = entry->d_name;
    struct stat st;
    if (needs_no_stat(entry, out)) {
        backup_listing_add(out, name, 0);
        return 0;
    }
    if (fstatat(directory_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        /* It was just removed, or it is not kedge's file. */
        return errno == ENOENT || strncmp(name, "kedge-", 6) != 0 ? 0 : failed(d, "read", name);
    }
    if (S_ISLNK(st.st_mode) && fstatat(directory_fd, name, &st, 0) != 0) {
        backup_listing_add(out, name, 0);
    } else if (S_ISREG(st.st_mode)) {
        backup_listing_add(out, name, (uint64_t)st.st_size)->version =
            (uint64_t)st.st_ctim.tv_sec * 1000000000 + (uint64_t)st.st_ctim.tv_nsec;
    }
    return 0;
}

static int list_range(struct backup_target *target, const struct backup_range *range, struct backup_listing *out)
{
    struct directory *d = of(target);
    DIR *stream = opendir(d->path);
    if (stream == NULL) {
        return failed(d, "read", NULL);
    }
    int error = 0;
    while (error == 0) {
        errno = 0;
        const struct dirent *entry = readdir(stream);
        if (entry == NULL) {
            error = errno == 0 ? 0 : failed(d, "read", NULL);
            break;
        }
        note_progress(d);
        if (entry->d_name[0] != '.' && backup_range_has(range, entry->d_name)) {
            error = add_entry(d, dirfd(stream), entry, out);
        }
    }
    closedir(stream);
    backup_listing_sort(out);
    return error;
}

static int list(struct backup_target *target, struct backup_listing *out)
{
    return list_range(target, &(struct backup_range){"", ""}, out);
}

static int list_names(struct backup_target *target, struct backup_listing *out)
{
    out->names_only = true;
    return list(target, out);
}

static int read_all(struct directory *d, int fd, const char *name, size_t max, struct buffer *out)
{
    for (size_t all = 0;;) {
        ssize_t n = read(fd, buffer_reserve(out, 4096), 4096);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            return n == 0 ? 0 : failed(d, "read", name);
        }
        note_progress(d);
        out->len += (size_t)n;
        all += (size_t)n;
        if (all > max) {
            errno = EFBIG;
            failed(d, "read", name);
            return ERR_IO;
        }
    }
}

static int get(struct backup_target *target, const char *name, size_t max, struct buffer *out)
{
    struct directory *d = of(target);
    char *path = inside(d, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    free(path);
    if (fd < 0) {
        return open_failed(d, name);
    }
    int error = read_all(d, fd, name, max, out);
    close(fd);
    return error;
}

/* A read that enters a new stride evicts older ones, but keeps the last, because readers look back a little.
 * Thread-safe. */
static int read_passing(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number)
{
    struct snapshot_file *file = &container_of(source, struct directory, passing)->file;
    uint64_t stride = (offset + len) / STRIDE;
    if (stride > offset / STRIDE && stride >= 2) {
        uint64_t first = stride < 4 ? 0 : stride - 4;
        posix_fadvise(file->fd, (off_t)(first * STRIDE), (off_t)((stride - 1 - first) * STRIDE), POSIX_FADV_DONTNEED);
    }
    return file->source.read(&file->source, offset, to, len, error_number);
}

static int open_file(struct directory *d, const char *name)
{
    char *path = inside(d, name);
    int error = snapshot_file_open(&d->file, path);
    free(path);
    errno = -error;
    return error == 0 ? 0 : open_failed(d, name);
}

static int open_written(struct directory *d)
{
    char *path = inside(d, d->part);
    int fd = atomic_file_read_back(d->fd, path);
    free(path);
    errno = fd < 0 ? errno : -snapshot_file_take(&d->file, fd);
    return errno == 0 ? 0 : failed(d, "open", d->part);
}

static int open_source(struct backup_target *target, const char *name, struct snapshot_source **out)
{
    struct directory *d = of(target);
    int error = name != NULL ? open_file(d, name) : open_written(d);
    if (error != 0) {
        return error;
    }
    d->passing = (struct snapshot_source){.size = d->file.source.size, .read = read_passing};
    *out = &d->passing;
    return 0;
}

static void close_source(struct backup_target *target, struct snapshot_source *source)
{
    struct directory *d = of(target);
    CHECK(source == &d->passing);
    posix_fadvise(d->file.fd, 0, 0, POSIX_FADV_DONTNEED);
    snapshot_file_close(&d->file);
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static void drop(struct directory *d)
{
    if (d->fd >= 0) {
        close(d->fd);
    }
    d->fd = -1;
    free(d->part);
    free(d->name);
    d->part = d->name = NULL;
}

static void abort_writing(struct backup_target *target)
{
    struct directory *d = of(target);
    if (d->part != NULL) {
        char *path = inside(d, d->part);
        unlink(path);
        deferred_unlink_close(d->fd, path);
        d->fd = -1;
        free(path);
        drop(d);
    }
}

static char *part_name(const struct directory *d, const char *name)
{
    uint64_t cluster_id = d->target.owner.cluster_id;
    return cluster_id == 0 ? mem_printf(".%s" PART, name) : mem_printf(".%s.%016" PRIx64 PART, name, cluster_id);
}

static bool has_name(int fd, const char *path)
{
    struct stat is, named;
    if (lstat(path, &named) != 0) {
        return errno != ENOENT;
    }
    return fstat(fd, &is) != 0 || (is.st_ino == named.st_ino && is.st_dev == named.st_dev);
}

/* Opens and locks the temporary file, or returns -1 with errno. The previous lock holder may have removed the file
 * (sweep) or given it its final name (another writer). In that case it is opened again. */
static int open_part(const char *path, int flags)
{
    for (;;) {
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | flags, 0600);
        if (fd < 0) {
            return -1;
        }
        /* A file system without locks is fine, because sweep skips the files that it cannot lock. */
        if (flock(fd, LOCK_EX) != 0 || has_name(fd, path)) {
            return fd;
        }
        close(fd);
    }
}

static int begin(struct backup_target *target, const char *name)
{
    struct directory *d = of(target);
    CHECK(d->part == NULL);
    d->written = d->settled = 0;
    d->name = mem_strdup(name);
    d->part = part_name(d, name);
    char *path = inside(d, d->part);
    d->fd = open_part(path, O_EXCL);
    int error = d->fd < 0 ? failed(d, "create", d->part) : 0;
    free(path);
    if (error != 0) {
        drop(d);
        return error;
    }
    return 0;
}

/* Paces writeback in chunks, because the WAL may be on the same disk. */
static int settle(struct directory *d)
{
    if (d->written - d->settled < WRITEBACK_BYTES) {
        return 0;
    }
    errno = writeback_file(d->fd, d->settled, d->written);
    if (errno != 0) {
        return failed(d, "write", d->part);
    }
    d->settled = d->written;
    posix_fadvise(d->fd, 0, d->settled, POSIX_FADV_DONTNEED);
    return 0;
}

static int write_part(struct backup_target *target, struct bytes part)
{
    struct directory *d = of(target);
    errno = write_all(d->fd, part);
    d->written += (off_t)part.len;
    return errno != 0 ? failed(d, "write", d->part) : settle(d);
}

static int finish(struct backup_target *target)
{
    struct directory *d = of(target);
    if (fsync(d->fd) != 0 || atomic_file_flush(d->fd) != 0) {
        return failed(d, "sync", d->part);
    }
    posix_fadvise(d->fd, 0, 0, POSIX_FADV_DONTNEED);
    return 0;
}

static int commit(struct backup_target *target)
{
    struct directory *d = of(target);
    char *from = inside(d, d->part), *to = inside(d, d->name);
    int error = atomic_file_commit(-1, from, to, ATOMIC_FILE_NEW) == 0 ? 0 : failed(d, "rename", d->part);
    free(from);
    free(to);
    if (error != 0) {
        return error;
    }
    drop(d);
    return 0;
}

static int put(struct backup_target *target, const char *name, struct bytes content)
{
    struct directory *d = of(target);
    char *part = part_name(d, name), *from = inside(d, part), *to = inside(d, name);
    struct directory writer = {.path = d->path, .part = part};
    int error = 0;
    writer.fd = open_part(from, 0); /* truncated only under the lock: another member may be writing it */
    if (writer.fd < 0) {
        error = failed(d, "create", part);
    } else {
        errno = ftruncate(writer.fd, 0) != 0 ? errno : writeback_write(writer.fd, content.data, content.len);
        error = errno != 0 ? failed(&writer, "write", part) : finish(&writer.target);
        if (error != 0) {
            memcpy(d->target.reason, writer.target.reason, sizeof d->target.reason);
        } else if (atomic_file_commit(-1, from, to, ATOMIC_FILE_REPLACE) != 0) {
            error = failed(d, "rename", part);
        }
        if (error != 0) {
            unlink(from);
        }
        close(writer.fd);
    }
    free(part);
    free(from);
    free(to);
    return error;
}

static int remove_item(struct backup_target *target, const char *name)
{
    struct directory *d = of(target);
    char *path = inside(d, name);
    int error = deferred_unlink(path) != 0 && errno != ENOENT ? failed(d, "remove", name) : 0;
    free(path);
    note_progress(d);
    return error;
}

/* --- abandoned files ---------------------------------------------------------------------------------------------- */

static bool is_part(const char *name)
{
    size_t len = strlen(name);
    return strncmp(name, ".kedge-", 7) == 0 && len > strlen(PART) && strcmp(name + len - strlen(PART), PART) == 0;
}

/* The name of a WAL segment starts with its cluster's ID, and that of any other partial file ends with it. */
static bool is_own_part(const struct directory *d, const char *name)
{
    char segment[32], ending[32];
    snprintf(segment, sizeof segment, ".kedge-%016" PRIx64 "-log-", d->target.owner.cluster_id);
    snprintf(ending, sizeof ending, ".%016" PRIx64 PART, d->target.owner.cluster_id);
    return strncmp(name, segment, strlen(segment)) == 0 || strstr(name, ending) != NULL;
}

static void sweep_part(struct directory *d, int directory_fd, const char *name)
{
    struct stat st;
    if (is_own_part(d, name)) {
        int fd = openat(directory_fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0) {
            unlinkat(directory_fd, name, 0);
        }
        if (fd >= 0) {
            close(fd);
        }
    } else if (!d->warned_of_parts && fstatat(directory_fd, name, &st, 0) == 0 && st.st_mtime < time(NULL) - OLD_S) {
        d->warned_of_parts = true;
        log_warn("the backup directory holds an old partial file that may not be this cluster's", log_str("name", name),
                 log_str("advice", "delete it if no program is writing it"));
    }
}

static int sweep(struct backup_target *target)
{
    struct directory *d = of(target);
    DIR *stream = opendir(d->path);
    if (stream == NULL) {
        return failed(d, "read", NULL);
    }
    for (struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        if (is_part(entry->d_name)) {
            sweep_part(d, dirfd(stream), entry->d_name);
        }
    }
    closedir(stream);
    return 0;
}

static void free_directory(struct backup_target *target)
{
    struct directory *d = of(target);
    abort_writing(target);
    free(d->path);
    free(d);
}

struct backup_target *backup_directory_new(const char *path)
{
    static const struct backup_target_ops ops = {
        .list = list,
        .list_range = list_range,
        .list_names = list_names,
        .get = get,
        .put = put,
        .remove = remove_item,
        .begin = begin,
        .write = write_part,
        .finish = finish,
        .commit = commit,
        .abort = abort_writing,
        .open = open_source,
        .close = close_source,
        .sweep = sweep,
        .free = free_directory,
    };
    struct directory *d = mem_zalloc(sizeof *d);
    d->target.ops = &ops;
    d->target.names_per_poll = NAMES_PER_POLL;
    d->path = mem_strdup(path);
    d->fd = -1;
    return &d->target;
}
