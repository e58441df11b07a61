/* The POSIX implementation of the WAL's file system interface (wal_fs.h). */
#include "base/check.h"
#include "base/os/deferred_unlink.h"
#include "base/os/dir.h"
#include "base/os/pinned_dir.h"
#include "raft/wal/wal_fs.h"
#include "raft/wal/wal_fs_append.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

struct posix_file {
    struct wal_file base;
    int fd;
    bool appended; /* WAL_FS_APPEND */
    bool direct;   /* WAL_FS_DIRECT, until the file system refuses it */
    struct wal_fs_append append;
};

/* Returns the descriptor after leaving direct append mode. Every operation except appending and syncing needs this. */
static int plain_fd(struct wal_file *file)
{
    struct posix_file *posix = (struct posix_file *)file;
    wal_fs_append_end(&posix->append, posix->fd);
    return posix->fd;
}

static int result(int status)
{
    return status < 0 ? -errno : 0;
}

static int posix_make_dir(const struct wal_fs *fs, const char *path)
{
    (void)fs;
    return pinned_dir_lost(path) ? -ENOENT : result(mkdir(path, 0700));
}

static int posix_remove_dir(const struct wal_fs *fs, const char *path)
{
    (void)fs;
    return pinned_dir_lost(path) ? -ENOENT : result(rmdir(path));
}

static int posix_list(const struct wal_fs *fs, const char *path, void (*each)(void *arg, const char *name), void *arg)
{
    (void)fs;
    DIR *dir = pinned_dir_lost(path) ? NULL : opendir(path);
    if (dir == NULL) {
        return -errno;
    }
    struct dirent *entry;
    while (errno = 0, (entry = readdir(dir)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            each(arg, entry->d_name);
        }
    }
    int error = -errno;
    closedir(dir);
    return error;
}

static int posix_rename(const struct wal_fs *fs, const char *from, const char *to)
{
    (void)fs;
    return pinned_dir_lost(from) || pinned_dir_lost(to) ? -ENOENT : result(rename(from, to));
}

static int posix_unlink(const struct wal_fs *fs, const char *path)
{
    (void)fs;
    return result(deferred_unlink(path));
}

static int posix_sync_dir(const struct wal_fs *fs, const char *path)
{
    (void)fs;
    return result(dir_sync(path));
}

/* btrfs copies on write, even into allocated space, unless the file is marked NOCOW while it is still empty. Other file
 * systems ignore or refuse the flag. */
static void write_in_place(int fd)
{
    int attributes;
    if (ioctl(fd, FS_IOC_GETFLAGS, &attributes) == 0 && (attributes & FS_NOCOW_FL) == 0) {
        attributes |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &attributes);
    }
}

static int posix_open(const struct wal_fs *fs, const char *path, unsigned flags, struct wal_file **out)
{
    int how = O_CLOEXEC | ((flags & WAL_FS_WRITE) ? O_RDWR : O_RDONLY) | ((flags & WAL_FS_CREATE) ? O_CREAT : 0) |
              ((flags & WAL_FS_TRUNCATE) ? O_TRUNC : 0);
    int fd = pinned_dir_open(path, how, (flags & WAL_FS_SHARED_MODE) ? 0666 : 0600);
    if (fd < 0) {
        return -errno;
    }
    bool direct = (flags & WAL_FS_DIRECT) && fcntl(fd, F_SETFL, O_DIRECT) == 0;
    if ((flags & WAL_FS_APPEND) && (flags & WAL_FS_CREATE)) {
        write_in_place(fd);
    }
    struct posix_file *file = mem_alloc(sizeof *file);
    *file =
        (struct posix_file){.base = {.fs = fs}, .fd = fd, .appended = (flags & WAL_FS_APPEND) != 0, .direct = direct};
    *out = &file->base;
    return 0;
}

static void posix_close(struct wal_file *file)
{
    close(plain_fd(file));
    free(file);
}

static int posix_size(struct wal_file *file, uint64_t *out)
{
    struct stat st;
    if (fstat(plain_fd(file), &st) < 0) {
        return -errno;
    }
    *out = (uint64_t)st.st_size;
    return 0;
}

/* EINVAL means that direct I/O is unsupported or misaligned, as it is after the file's last whole block. Falls back to
 * the page cache. */
static bool refused(struct posix_file *file)
{
    bool was_direct = file->direct && errno == EINVAL;
    file->direct = file->direct && !was_direct;
    return was_direct && fcntl(file->fd, F_SETFL, 0) == 0;
}

static int posix_read(struct wal_file *file, void *data, size_t len, uint64_t offset, size_t *got)
{
    size_t done = 0;
    while (done < len) {
        ssize_t n = pread(plain_fd(file), (uint8_t *)data + done, len - done, (off_t)(offset + done));
        if (n < 0 && errno != EINTR && !refused((struct posix_file *)file)) {
            return -errno;
        }
        if (n == 0) {
            break;
        }
        done += n < 0 ? 0 : (size_t)n;
    }
    *got = done;
    return 0;
}

static int posix_write(struct wal_file *file, struct iovec *iov, size_t count, uint64_t offset)
{
    struct posix_file *posix = (struct posix_file *)file;
    int error;
    posix->append.entry_bytes = file->entry_bytes;
    if (posix->appended && wal_fs_append(&posix->append, posix->fd, iov, count, offset, &error)) {
        return error;
    }
    while (count > 0) {
        ssize_t n = pwritev(plain_fd(file), iov, (int)(count > IOV_MAX ? IOV_MAX : count), (off_t)offset);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return -errno;
        }
        offset += (uint64_t)n;
        size_t left = (size_t)n;
        while (count > 0 && left >= iov->iov_len) {
            left -= iov->iov_len;
            iov++;
            count--;
        }
        if (count > 0) {
            iov->iov_base = (uint8_t *)iov->iov_base + left;
            iov->iov_len -= left;
        }
    }
    return 0;
}

/* Checks the free space first, because a failing fallocate takes all that is left. The backend's writes could fail
 * meanwhile, for no reason that is visible afterwards. */
static bool has_space_for(int fd, uint64_t end)
{
    struct stat st;
    uint64_t has = fstat(fd, &st) < 0 ? end : (uint64_t)st.st_blocks * 512;
    return end <= has || end - has <= dir_free_bytes(fd);
}

/* On a file system without fallocate, glibc reserves the space by writing a zero to each block that may be a gap. Other
 * C libraries fail there. */
static int posix_allocate(struct wal_file *file, uint64_t offset, uint64_t len)
{
    int status;
    if (!has_space_for(plain_fd(file), offset + len)) {
        return -ENOSPC;
    }
    do {
        status = posix_fallocate(plain_fd(file), (off_t)offset, (off_t)len);
    } while (status == EINTR);
    if (status != EOPNOTSUPP && status != ENOSYS) {
        return -status;
    }
    uint64_t size = 0;
    int error = posix_size(file, &size);
    if (error == 0 && size < offset + len) {
        error = result(ftruncate(plain_fd(file), (off_t)(offset + len)));
    }
    return error != 0 ? error : -EOPNOTSUPP;
}

static int posix_zero(struct wal_file *file, uint64_t offset, uint64_t len)
{
    int status;
    do {
        status = fallocate(plain_fd(file), FALLOC_FL_ZERO_RANGE, (off_t)offset, (off_t)len);
    } while (status < 0 && errno == EINTR);
    return status < 0 && errno == ENOSYS ? -EOPNOTSUPP : result(status);
}

static int posix_truncate(struct wal_file *file, uint64_t len)
{
    return result(ftruncate(plain_fd(file), (off_t)len));
}

static int posix_sync(struct wal_file *file)
{
    return result(fdatasync(((struct posix_file *)file)->fd));
}

static int posix_lock(struct wal_file *file)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(plain_fd(file), F_OFD_SETLK, &lock) == 0) {
        return 0;
    }
    if (errno == EINVAL || errno == ENOLCK) { /* no OFD locks here; fall back to flock, as etcd does */
        return flock(plain_fd(file), LOCK_EX | LOCK_NB) == 0 ? 0 : errno == EWOULDBLOCK ? -EAGAIN : -errno;
    }
    return errno == EACCES ? -EAGAIN : -errno;
}

static bool posix_is_missing(struct wal_file *file, const char *path)
{
    return dir_lacks(((struct posix_file *)file)->fd, path);
}

static int64_t posix_modified_ms(const struct wal_fs *fs, const char *path)
{
    struct stat status;
    (void)fs;
    return stat(path, &status) == 0 ? status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / 1000000 : 0;
}

const struct wal_fs *wal_fs_posix(void)
{
    static const struct wal_fs fs = {
        .make_dir = posix_make_dir,
        .remove_dir = posix_remove_dir,
        .list = posix_list,
        .rename = posix_rename,
        .unlink = posix_unlink,
        .sync_dir = posix_sync_dir,
        .open = posix_open,
        .close = posix_close,
        .size = posix_size,
        .read = posix_read,
        .write = posix_write,
        .allocate = posix_allocate,
        .zero = posix_zero,
        .truncate = posix_truncate,
        .sync = posix_sync,
        .lock = posix_lock,
        .is_missing = posix_is_missing,
        .modified_ms = posix_modified_ms,
    };
    return &fs;
}
