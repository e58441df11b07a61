/* Writes and rotates a log file. */
#include "server/process/log_file.h"

#include "base/check.h"
#include "base/os/deferred_unlink.h"
#include "base/rings.h"
#include "base/text/yaml.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#define MIB ((uint64_t)1 << 20)
#define DAY_S 86400

/* --- the setting -------------------------------------------------------------------------------------------------- */

/* Applies one key of the JSON, which was parsed as YAML. Unknown keys are ignored, as in etcd. */
static const char *take(struct arena *arena, struct log_rotation *out, const char *key, const struct yaml_value *value)
{
    const struct {
        const char *name;
        uint64_t *number;
        bool *truth;
    } settings[] = {{"maxsize", &out->max_bytes, NULL},
                    {"maxage", &out->max_age_days, NULL},
                    {"maxbackups", &out->max_backups, NULL},
                    {"localtime", NULL, &out->local_time},
                    {"compress", NULL, &out->compress}};
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        if (strcmp(key, settings[i].name) != 0) {
            continue;
        }
        bool truth = settings[i].truth != NULL;
        bool whole = value->text[strspn(value->text, "0123456789")] == '\0';
        if (value->kind != (truth ? YAML_TRUTH : YAML_NUMBER) || (!truth && !whole)) {
            return arena_printf(arena, "invalid log rotation config: %s: expected %s", key,
                                truth ? "true or false" : "a non-negative integer");
        }
        if (truth) {
            *settings[i].truth = strcmp(value->text, "true") == 0;
        } else {
            *settings[i].number = strtoull(value->text, NULL, 10);
        }
    }
    return NULL;
}

const char *log_rotation_parse(struct arena *arena, const char *json, struct log_rotation *out)
{
    struct yaml_file file;
    const char *error = yaml_parse(&file, arena, bytes_str(json));
    *out = (struct log_rotation){.enabled = true, .max_bytes = 100};
    if (error != NULL) {
        return arena_printf(arena, "invalid log rotation config: %s", error);
    }
    if (file.root->kind != YAML_MAP) {
        error = "invalid log rotation config: expected an object such as {\"maxsize\": 100}";
    }
    for (size_t i = 0; error == NULL && i < file.root->count; i++) {
        error = take(arena, out, file.root->items[i].key, file.root->items[i].value);
    }
    out->max_bytes = (out->max_bytes == 0 ? 100 : out->max_bytes) * RING_SIZE(MIB, MIB / 64);
    return error;
}

/* --- rotated files ------------------------------------------------------------------------------------------------ */

/* Returns the length of the path without its extension: of "/var/log/e" for "/var/log/e.log". */
static int stem_length(const char *path)
{
    const char *slash = strrchr(path, '/'), *dot = strrchr(slash == NULL ? path : slash, '.');
    return (int)(dot == NULL ? strlen(path) : (size_t)(dot - path));
}

static void compress_file(const char *path)
{
    char *packed = mem_printf("%s.gz", path);
    FILE *from = fopen(path, "re");
    int fd = open(packed, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    gzFile to = fd < 0 ? NULL : gzdopen(fd, "w");
    uint8_t chunk[16384];
    size_t n;
    bool good = from != NULL && to != NULL;
    while (good && (n = fread(chunk, 1, sizeof chunk, from)) > 0) {
        good = gzwrite(to, chunk, (unsigned)n) == (int)n;
    }
    good = good && ferror(from) == 0;
    good = to != NULL && gzclose(to) == Z_OK && good;
    if (from != NULL) {
        fclose(from);
    }
    deferred_unlink(good ? path : packed);
    free(packed);
}

static int newest_first(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*b)->d_name, (*a)->d_name); /* the time is in the name */
}

/* Whether `name` is a rotated copy of this log, rather than another file with the same prefix. */
static bool is_older(const char *name, const char *stem, size_t stem_len, const char *ending)
{
    int end = 0;
    unsigned parts[7];
    if (strncmp(name, stem, stem_len) != 0 ||
        sscanf(name + stem_len, "-%4u-%2u-%2uT%2u-%2u-%2u.%3u%n", &parts[0], &parts[1], &parts[2], &parts[3], &parts[4],
               &parts[5], &parts[6], &end) != 7) {
        return false;
    }
    const char *rest = name + stem_len + end;
    size_t len = strlen(ending);
    return strncmp(rest, ending, len) == 0 && (rest[len] == '\0' || strcmp(rest + len, ".gz") == 0);
}

static void remove_old(const struct log_file *file)
{
    const char *slash = strrchr(file->path, '/'), *name = slash == NULL ? file->path : slash + 1;
    char *directory = slash == NULL ? mem_strdup(".") : mem_printf("%.*s/", (int)(slash - file->path), file->path);
    int stem = stem_length(name);
    struct dirent **found;
    int count = scandir(directory, &found, NULL, newest_first);
    uint64_t kept = 0;
    for (int i = 0; i < count; i++) {
        if (is_older(found[i]->d_name, name, (size_t)stem, name + stem)) {
            char *path = mem_printf("%s/%s", directory, found[i]->d_name);
            struct stat info;
            bool aged = file->rotation.max_age_days > 0 && stat(path, &info) == 0 &&
                        (uint64_t)(time(NULL) - info.st_mtime) > file->rotation.max_age_days * DAY_S;
            if (aged || (file->rotation.max_backups > 0 && ++kept > file->rotation.max_backups)) {
                deferred_unlink(path);
            }
            free(path);
        }
        free(found[i]);
    }
    if (count >= 0) {
        free(found);
    }
    free(directory);
}

/* --- the file ----------------------------------------------------------------------------------------------------- */

int log_file_open(struct log_file *file)
{
    struct stat info;
    file->fd = open(file->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, file->rotation.enabled ? 0600 : 0644);
    file->bytes = file->fd >= 0 && fstat(file->fd, &info) == 0 ? (uint64_t)info.st_size : 0;
    return file->fd >= 0 ? 0 : errno;
}

static void rotate(struct log_file *file)
{
    struct timespec now;
    struct tm parts;
    char stamp[32];
    int stem = stem_length(file->path);
    clock_gettime(CLOCK_REALTIME, &now);
    (file->rotation.local_time ? localtime_r : gmtime_r)(&now.tv_sec, &parts);
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H-%M-%S", &parts);
    char *path = mem_printf("%.*s-%s.%03d%s", stem, file->path, stamp, (int)(now.tv_nsec / 1000000), file->path + stem);
    int old = file->fd;
    bool moved = rename(file->path, path) == 0 || errno == ENOENT; /* ENOENT: the file was deleted */
    if (moved && log_file_open(file) == 0) {
        close(old);
        if (file->rotation.compress) {
            compress_file(path);
        }
        remove_old(file);
    } else { /* keep the old file, and retry after another max_bytes */
        file->fd = old;
        file->bytes = 0;
        rename(path, file->path);
    }
    free(path);
}

void log_file_write(struct log_file *file, struct bytes lines)
{
    if (file->rotation.enabled && file->bytes > 0 && file->bytes + lines.len > file->rotation.max_bytes) {
        rotate(file);
    }
    while (lines.len > 0) {
        ssize_t n = write(file->fd, lines.data, lines.len);
        if (n <= 0 && errno != EINTR) {
            return;
        }
        size_t written = n < 0 ? 0 : (size_t)n;
        file->bytes += written;
        lines = bytes_skip(lines, written);
    }
}
