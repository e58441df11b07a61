/* File operations for kedgeutl export: creates, fills, syncs and renames the output directory. */
#include "cmd/kedgeutl/export/export_files.h"

#include "base/os/atomic_file.h"
#include "base/os/dir.h"
#include "base/os/owner.h"
#include "base/os/write_all.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define INSIDE "export.part"

bool export_files_failed(struct export_files *files, const char *what, const char *path)
{
    files->reason = arena_printf(files->arena, "%s %s: %s", what, path, strerror(errno));
    return false;
}

static const char *join(struct export_files *files, const char *directory, const char *name)
{
    return arena_printf(files->arena, "%s/%s", directory, name);
}

/* --- removing ----------------------------------------------------------------------------------------------------- */

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    (void)kind;
    (void)at;
    return remove(path);
}

static void remove_part(const struct export_files *files)
{
    enum { OPEN_DIRECTORIES = 8 };
    nftw(files->part, remove_one, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS);
}

void export_files_abort(struct export_files *files)
{
    remove_part(files);
}

/* --- creating ----------------------------------------------------------------------------------------------------- */

/* Whether the directory is empty, apart from the leftovers of an earlier attempt. */
static bool is_empty(const char *path)
{
    DIR *stream = opendir(path);
    bool empty = stream != NULL;
    for (struct dirent *entry; empty && (entry = readdir(stream)) != NULL;) {
        empty =
            strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 || strcmp(entry->d_name, INSIDE) == 0;
    }
    if (stream != NULL) {
        closedir(stream);
    }
    return empty;
}

static bool make_directory(struct export_files *files, const char *path)
{
    return mkdir(path, 0700) == 0 || export_files_failed(files, "cannot create", path);
}

static bool make_directories(struct export_files *files)
{
    return make_directory(files, files->part) && make_directory(files, join(files, files->part, "member")) &&
           make_directory(files, join(files, files->part, "member/snap")) &&
           make_directory(files, join(files, files->part, "member/wal"));
}

static const char *without_slash(struct arena *arena, const char *path)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') {
        len--;
    }
    return arena_printf(arena, "%.*s", (int)len, path);
}

bool export_files_begin(struct export_files *files, struct arena *arena, const char *out)
{
    struct stat st;
    *files = (struct export_files){.arena = arena, .out = without_slash(arena, out)};
    files->inside = lstat(files->out, &st) == 0;
    if (files->inside && !is_empty(files->out)) {
        files->reason = arena_printf(arena, "data-dir \"%s\" not empty or could not be read", files->out);
        return false;
    }
    files->part = files->inside ? join(files, files->out, INSIDE) : arena_printf(arena, "%s.part", files->out);
    remove_part(files);
    if (!make_directories(files)) {
        remove_part(files);
        return false;
    }
    return true;
}

/* --- files -------------------------------------------------------------------------------------------------------- */

int export_files_create(struct export_files *files, const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        export_files_failed(files, "cannot create", path);
    }
    return fd;
}

bool export_files_close(struct export_files *files, int fd, const char *path)
{
    bool good = fsync(fd) == 0 || export_files_failed(files, "cannot sync", path);
    close(fd);
    return good;
}

bool export_files_write(struct export_files *files, int fd, const char *path, const void *data, size_t len)
{
    errno = write_all(fd, bytes_of(data, len));
    return errno == 0 || export_files_failed(files, "cannot write", path);
}

static bool is_zero(const char *data, size_t len)
{
    return data[0] == 0 && memcmp(data, data + 1, len - 1) == 0;
}

/* A WAL segment is mostly zeros, so the copy is a sparse file. */
static bool copy_content(struct export_files *files, int from, const char *from_path, int to, const char *to_path)
{
    enum { CHUNK_BYTES = 1 << 16 };
    static char chunk[CHUNK_BYTES];
    ssize_t n;
    off_t size = 0;
    while ((n = read(from, chunk, sizeof chunk)) > 0) {
        bool hole = is_zero(chunk, (size_t)n);
        size += n;
        if (hole ? lseek(to, n, SEEK_CUR) < 0 : !export_files_write(files, to, to_path, chunk, (size_t)n)) {
            return hole ? export_files_failed(files, "cannot write", to_path) : false;
        }
    }
    if (n < 0) {
        return export_files_failed(files, "cannot read", from_path);
    }
    return ftruncate(to, size) == 0 || export_files_failed(files, "cannot write", to_path);
}

static bool copy_file(struct export_files *files, const char *from_path, const char *to_path)
{
    int from = open(from_path, O_RDONLY | O_CLOEXEC);
    if (from < 0) {
        return export_files_failed(files, "cannot open", from_path);
    }
    int to = export_files_create(files, to_path);
    bool good = to >= 0 && copy_content(files, from, from_path, to, to_path);
    close(from);
    if (to >= 0) {
        good = export_files_close(files, to, to_path) && good;
    }
    return good;
}

static bool ends_with(const char *name, const char *ending)
{
    size_t len = strlen(name), end = strlen(ending);
    return len >= end && strcmp(name + len - end, ending) == 0;
}

bool export_files_copy(struct export_files *files, const char *from, const char *ending, const char *to)
{
    bool good = true;
    DIR *stream = opendir(from);
    if (stream == NULL) {
        return export_files_failed(files, "cannot list", from);
    }
    for (struct dirent *entry; good && (entry = readdir(stream)) != NULL;) {
        if (ends_with(entry->d_name, ending)) {
            good = copy_file(files, join(files, from, entry->d_name),
                             join(files, join(files, files->part, to), entry->d_name));
        }
    }
    closedir(stream);
    return good;
}

/* --- committing --------------------------------------------------------------------------------------------------- */

static bool sync_directory(struct export_files *files, const char *path)
{
    return dir_sync(path) == 0 || export_files_failed(files, "cannot sync", path);
}

bool export_files_end(struct export_files *files, const char *source)
{
    static const char *const directories[] = {"member/snap", "member/wal", "member", "."};
    const char *from = files->inside ? join(files, files->part, "member") : files->part;
    const char *to = files->inside ? join(files, files->out, "member") : files->out;
    for (size_t i = 0; i < sizeof directories / sizeof directories[0]; i++) {
        if (!sync_directory(files, join(files, files->part, directories[i]))) {
            return false;
        }
    }
    if (owner_copy(files->inside ? files->out : source, from) != 0) {
        return export_files_failed(files, "cannot change the owner of", from);
    }
    if (atomic_file_commit(-1, from, to, ATOMIC_FILE_REPLACE) != 0) {
        return export_files_failed(files, "cannot rename to", to);
    }
    if (files->inside) {
        rmdir(files->part);
    }
    return true;
}
