/* Reads and writes the history file. */
#include "core/member/history_file.h"

#include "base/error.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#define DIGITS 16

struct found {
    uint64_t id; /* from the last history file seen */
    size_t count;
};

static void note_name(void *arg, const char *name)
{
    struct found *found = arg;
    if (!bytes_has_prefix(bytes_str(name), bytes_str(HISTORY_FILE_PREFIX))) {
        return;
    }
    const char *digits = name + strlen(HISTORY_FILE_PREFIX);
    if (strspn(digits, "0123456789abcdef") == DIGITS && digits[DIGITS] == '\0') {
        found->id = strtoull(digits, NULL, 16);
        found->count++;
    }
}

/* This function and the next two return 0 or a negative errno value. */
static int find(const struct wal_fs *fs, const char *wal_dir, struct found *found)
{
    *found = (struct found){0};
    int error = fs->list(fs, wal_dir, note_name, found);
    return error == -ENOENT ? 0 : error;
}

static int create(const struct wal_fs *fs, const char *path)
{
    struct wal_file *file;
    int error = fs->open(fs, path, WAL_FS_WRITE | WAL_FS_CREATE, &file);
    if (error == 0) {
        fs->close(file);
    }
    return error;
}

static int replace_one(const struct wal_fs *fs, const char *wal_dir, const struct found *found, uint64_t id)
{
    char *from = mem_printf("%s/" HISTORY_FILE_PREFIX "%016" PRIx64, wal_dir, found->id);
    char *to = mem_printf("%s/" HISTORY_FILE_PREFIX "%016" PRIx64, wal_dir, id);
    int error = 0;
    if (found->count > 1 || id == 0) {
        error = fs->unlink(fs, from);
    } else if (found->count == 0) {
        error = create(fs, to);
    } else if (found->id != id) {
        error = fs->rename(fs, from, to);
    }
    free(from);
    free(to);
    return error;
}

int history_file_read(const struct wal_fs *fs, const char *wal_dir, uint64_t *id)
{
    struct found found;
    int error = find(fs, wal_dir, &found) != 0 ? ERR_IO : found.count > 1 ? ERR_CORRUPT_DATA : 0;
    *id = error == 0 ? found.id : 0;
    return error;
}

int history_file_write(const struct wal_fs *fs, const char *wal_dir, uint64_t id)
{
    struct found found;
    int error = find(fs, wal_dir, &found);
    if (error == 0 && found.count == 0 && id == 0) {
        return 0;
    }
    while (error == 0 && found.count > 1) {
        error = replace_one(fs, wal_dir, &found, id);
        error = error != 0 ? error : find(fs, wal_dir, &found);
    }
    error = error != 0 ? error : replace_one(fs, wal_dir, &found, id);
    error = error != 0 ? error : fs->sync_dir(fs, wal_dir);
    return error == 0 ? 0 : error == -ENOSPC || error == -EDQUOT ? ERR_DISK_FULL : ERR_IO;
}
