/* Reads and writes the takeover file. */
#include "raft/wal/takeover_file.h"

#include "base/error.h"
#include "raft/wal/wal_impl.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#define PREFIX "restore"
#define VALUE "-%016" PRIx64
#define MAX_MS (INT64_MAX >> 8)
enum { DIGITS = 16, VALUES = 7 };

bool takeover_file_parse(const char *name, struct takeover_file *out)
{
    uint64_t values[VALUES];
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) {
        return false;
    }
    name += strlen(PREFIX);
    for (size_t i = 0; i < VALUES; i++, name += 1 + DIGITS) {
        if (*name != '-' || strspn(name + 1, "0123456789abcdef") != DIGITS) {
            return false;
        }
        values[i] = strtoull(name + 1, NULL, 16);
    }
    *out = (struct takeover_file){values[0], (int64_t)values[1], values[2],
                                  values[3], values[4],          {values[5], (int64_t)values[6]}};
    return *name == '\0' && out->command_ms > 0 && out->command_ms <= MAX_MS && out->boot.wall_ms >= -MAX_MS &&
           out->boot.wall_ms <= MAX_MS;
}

static char *path_of(const char *snap_dir, const struct takeover_file *record)
{
    return mem_printf("%s/" PREFIX VALUE VALUE VALUE VALUE VALUE VALUE VALUE, snap_dir, record->member_id,
                      (uint64_t)record->command_ms, record->source, record->members, record->replaced, record->boot.id,
                      (uint64_t)record->boot.wall_ms);
}

struct search {
    uint64_t member_id; /* 0 = any */
    struct takeover_file *found;
};

static void note_name(void *arg, const char *name)
{
    const struct search *search = arg;
    struct takeover_file record;
    if (takeover_file_parse(name, &record) && (search->member_id == 0 || record.member_id == search->member_id)) {
        *search->found = record;
    }
}

int takeover_file_read(const struct wal_fs *fs, const char *snap_dir, uint64_t member_id, struct takeover_file *out)
{
    *out = (struct takeover_file){0};
    const int error = fs->list(fs, snap_dir, note_name, &(struct search){member_id, out});
    return error == 0 || error == -ENOENT ? 0 : ERR_IO;
}

static int change(const struct wal_fs *fs, const char *snap_dir, const struct takeover_file *record, bool create)
{
    char *path = path_of(snap_dir, record);
    struct wal_file *file;
    int error = create ? wal_make_dir(fs, snap_dir) : fs->unlink(fs, path);
    if (create && error == 0 && (error = fs->open(fs, path, WAL_FS_WRITE | WAL_FS_CREATE, &file)) == 0) {
        fs->close(file);
    }
    free(path);
    error = error != 0 ? error : fs->sync_dir(fs, snap_dir);
    return error == 0 ? 0 : wal_error(error) == ERR_DISK_FULL ? ERR_DISK_FULL : ERR_IO;
}

int takeover_file_write(const struct wal_fs *fs, const char *snap_dir, const struct takeover_file *record)
{
    struct takeover_file old;
    int error = takeover_file_read(fs, snap_dir, 0, &old);
    while (error == 0 && old.command_ms != 0) {
        error = change(fs, snap_dir, &old, false);
        error = error != 0 ? error : takeover_file_read(fs, snap_dir, 0, &old);
    }
    return error != 0 || record->command_ms == 0 ? error : change(fs, snap_dir, record, true);
}
