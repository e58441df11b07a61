/* Creates a restore's temporary directories, renames them into place, and cleans up after interrupted restores. */
#include "snapshot/restore/restore_place.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "base/os/atomic_file.h"
#include "base/os/dir.h"
#include "base/os/owner.h"
#include "raft/wal/wal.h"
#include "snapshot/restore/restore.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PART ".part"
#define MARK "wal-dir"
/* What a member writes into its WAL directory. The last is the file of core/member/history_file.h. */
#define WAL_FILES "*.wal", "*.wal.broken", "0.tmp", "1.tmp", "history-*"

static int refuse(struct restore_place *p, int error, const char *what, const char *path, const char *why)
{
    snprintf(p->reason, sizeof p->reason, "%s \"%s\" %s", what, path, why);
    return error;
}

static int failed(struct restore_place *p, const char *path)
{
    int error = errno == ENOSPC || errno == EDQUOT ? ERR_DISK_FULL : ERR_IO;
    snprintf(p->reason, sizeof p->reason, "%s: %s", path, strerror(errno));
    return error;
}

/* --- inspecting and removing directories -------------------------------------------------------------------------- */

static bool is_dir(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* A * at the start or the end of the pattern matches one or more characters. */
static bool matches(const char *name, const char *pattern)
{
    const size_t len = strlen(name), fixed = strlen(pattern) - 1;
    if (pattern[0] == '*') {
        return len > fixed && strcmp(name + len - fixed, pattern + 1) == 0;
    }
    return pattern[fixed] == '*' ? len > fixed && strncmp(name, pattern, fixed) == 0 : strcmp(name, pattern) == 0;
}

static bool equals(const char *name, const char *other)
{
    return strcmp(name, other) == 0;
}

typedef bool name_test(const char *name, const char *listed);

static bool is_one_of(const char *name, name_test *test, const char *const *names)
{
    for (; *names != NULL; names++) {
        if (test(name, *names)) {
            return true;
        }
    }
    return false;
}

/* True if the directory is readable and every entry is one of `names`. */
static bool holds_only(const char *path, name_test *test, const char *const *names)
{
    bool only = true;
    DIR *stream = opendir(path);
    if (stream == NULL) {
        return false;
    }
    for (struct dirent *entry; only && (entry = readdir(stream)) != NULL;) {
        only = equals(entry->d_name, ".") || equals(entry->d_name, "..") || is_one_of(entry->d_name, test, names);
    }
    closedir(stream);
    return only;
}

static int remove_entry(int dir, const char *name);

/* Empties the directory, and closes `fd`. */
static int remove_entries(int fd)
{
    DIR *stream = fdopendir(fd);
    int rc = stream == NULL ? -1 : 0;
    for (struct dirent *entry; rc == 0 && (entry = readdir(stream)) != NULL;) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            rc = remove_entry(dirfd(stream), entry->d_name);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    } else {
        close(fd);
    }
    return rc;
}

static int remove_entry(int dir, const char *name)
{
    if (unlinkat(dir, name, 0) == 0 || errno == ENOENT) {
        return 0;
    }
    if (errno != EISDIR && errno != EPERM) {
        return -1;
    }
    int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 || remove_entries(fd) != 0 ? -1 : unlinkat(dir, name, AT_REMOVEDIR);
}

/* Removes the staging directory of an interrupted restore. Anything else with that name is refused, not removed. */
static int remove_stage(struct restore_place *p, const char *path, const char *const *names)
{
    if (access(path, F_OK) != 0) {
        return 0;
    }
    if (!is_dir(path) || !holds_only(path, matches, names)) {
        return refuse(p, ERR_INVALID, "directory", path,
                      "already exists and was not left by an earlier restore: move it elsewhere");
    }
    return remove_entry(AT_FDCWD, path) == 0 ? 0 : failed(p, path);
}

/* --- a separate WAL directory ------------------------------------------------------------------------------------- */

/* True if an interrupted restore's staging directory names this WAL directory, and no member has used the WAL since. */
static bool log_is_left_over(const struct restore_place *p)
{
    char *path = mem_printf("%s/" MARK, p->stage), text[4096];
    FILE *file = fopen(path, "r");
    size_t len = file == NULL ? 0 : fread(text, 1, sizeof text, file);
    bool named = bytes_equal(bytes_of(text, len), bytes_str(p->wal_dir));
    if (file != NULL) {
        fclose(file);
    }
    free(path);
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = p->wal_dir};
    struct wal_contents log;
    if (!named || wal_verify(&config, &log, NULL) != 0) {
        return false;
    }
    bool untouched = log.last_index == log.snapshot.index && log.hard_state.term == 1;
    wal_contents_free(&log);
    return untouched;
}

static int check_log_dir(struct restore_place *p)
{
    if (p->wal_dir == NULL || access(p->wal_dir, F_OK) != 0) {
        return 0;
    }
    if (!log_is_left_over(p)) {
        return refuse(p, ERR_INVALID, "wal-dir", p->wal_dir, "exists");
    }
    return remove_entry(AT_FDCWD, p->wal_dir) == 0 ? 0 : failed(p, p->wal_dir);
}

static int mark_log_dir(struct restore_place *p)
{
    char *path = mem_printf("%s/" MARK, p->stage);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    size_t len = strlen(p->wal_dir);
    bool good = fd >= 0 && write(fd, p->wal_dir, len) == (ssize_t)len && fsync(fd) == 0;
    int error = good ? 0 : failed(p, path);
    if (fd >= 0) {
        close(fd);
    }
    free(path);
    return error;
}

/* --- creating the staging directory ------------------------------------------------------------------------------- */

/* Like mkdir -p. */
static int make_dirs(struct restore_place *p, const char *path)
{
    char *copy = mem_strdup(path);
    int rc = 0;
    for (char *slash = strchr(copy + 1, '/'); rc == 0 && slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        rc = mkdir(copy, 0700) == 0 || errno == EEXIST ? 0 : -1;
        *slash = '/';
    }
    rc = rc == 0 && (mkdir(copy, 0700) == 0 || errno == EEXIST) ? 0 : -1;
    free(copy);
    return rc == 0 ? 0 : failed(p, path);
}

static int make_parents(struct restore_place *p, const char *path)
{
    char *copy = mem_strdup(path), *slash = strrchr(copy, '/');
    int error = 0;
    if (slash != NULL && slash != copy) {
        *slash = '\0';
        error = make_dirs(p, copy);
    }
    free(copy);
    return error;
}

/* Copies a path without its trailing slashes, so that ".part" can be appended. */
static char *trimmed(const char *path)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') {
        len--;
    }
    return mem_printf("%.*s", (int)len, path);
}

/* True if the separate WAL directory is inside the data directory. */
static bool log_is_inside(const struct restore_place *p)
{
    size_t len = strlen(p->data_dir);
    return p->wal_dir != NULL && strncmp(p->wal_dir, p->data_dir, len) == 0 && p->wal_dir[len] == '/';
}

/* The WAL directory's path relative to DIR/member, or NULL if it is elsewhere. A WAL below DIR/member is built and
 * renamed together with that directory. */
static const char *below_member(const struct restore_place *p, const char *wal_dir)
{
    static const char member[] = "/member/";
    size_t len = strlen(p->data_dir);
    bool inside = strncmp(wal_dir, p->data_dir, len) == 0 && strncmp(wal_dir + len, member, sizeof member - 1) == 0;
    return inside && strstr(wal_dir + len, "..") == NULL ? wal_dir + len + sizeof member - 1 : NULL;
}

static void set_paths(struct restore_place *p, const char *data_dir, const char *wal_dir)
{
    p->data_dir = trimmed(data_dir);
    char *log = wal_dir == NULL ? mem_printf("%s/member/wal", p->data_dir) : trimmed(wal_dir);
    const char *below = below_member(p, log);
    p->wal_dir = below != NULL ? NULL : mem_strdup(log);
    if (log_is_inside(p) || (p->aside != NULL && make_parents(p, p->data_dir) == 0)) {
        p->made_data_dir = mkdir(p->data_dir, 0700) == 0; /* a failure recurs later, and is reported then */
    }
    p->inside = is_dir(p->data_dir);
    p->stage = p->inside ? mem_printf("%s/" SNAPSHOT_RESTORE_STAGE, p->data_dir) : mem_printf("%s" PART, p->data_dir);
    p->member = mem_printf("%s/member", p->stage);
    p->target = mem_printf("%s/member", p->data_dir);
    p->snap = mem_printf("%s/snap", p->member);
    p->wal = below != NULL ? mem_printf("%s/%s", p->member, below)
                           : mem_printf("%s%s", p->wal_dir, p->aside != NULL ? "/" SNAPSHOT_RESTORE_STAGE : PART);
    p->backend = mem_printf("%s/db", p->snap);
    free(log);
}

/* Whether the data directory has only the leftovers of an interrupted restore, the lost+found of a new volume, and the
 * files that self-repair has set aside. */
static bool is_free(const struct restore_place *p)
{
    char *log = NULL, *part = NULL;
    if (log_is_inside(p)) {
        const char *below = p->wal_dir + strlen(p->data_dir) + 1;
        log = mem_printf("%.*s", (int)strcspn(below, "/"), below);
        part = mem_printf("%s" PART, log);
    }
    const char *const names[] = {SNAPSHOT_RESTORE_STAGE, "lost+found", "damaged", log, part, NULL};
    bool free_now = access(p->data_dir, F_OK) != 0 || holds_only(p->data_dir, equals, names);
    free(log);
    free(part);
    return free_now;
}

static int clear(struct restore_place *p)
{
    static const char *const stage[] = {"member", MARK, NULL}, *const log[] = {"*.wal", "*.tmp", NULL};
    if (p->aside == NULL && !is_free(p)) {
        return refuse(p, ERR_INVALID, "data-dir", p->data_dir, "not empty or could not be read");
    }
    int error = p->aside == NULL ? check_log_dir(p) : 0;
    error = error != 0 ? error : remove_stage(p, p->stage, stage);
    return error == 0 && p->wal_dir != NULL ? remove_stage(p, p->wal, log) : error;
}

int restore_place_begin(struct restore_place *p, const char *data_dir, const char *wal_dir, const char *aside)
{
    *p = (struct restore_place){.aside = aside};
    set_paths(p, data_dir, wal_dir);
    return clear(p);
}

int restore_place_make(struct restore_place *p)
{
    p->staged = true;
    int error = make_dirs(p, p->snap);
    error = error != 0 ? error : make_parents(p, p->wal);
    if (error == 0 && p->wal_dir != NULL) {
        error = error != 0 ? error : mark_log_dir(p);
    }
    return error;
}

/* --- renaming into place ------------------------------------------------------------------------------------------ */

static int sync_dir(struct restore_place *p, const char *path)
{
    return dir_sync(path) == 0 ? 0 : failed(p, path);
}

static int rename_durably(struct restore_place *p, const char *from, const char *to)
{
    return atomic_file_commit(-1, from, to, ATOMIC_FILE_REPLACE) == 0 ? 0 : failed(p, to);
}

static bool is_wal_file(const char *name)
{
    static const char *const names[] = {WAL_FILES, NULL};
    return is_one_of(name, matches, names);
}

/* Moves a WAL into another directory. Anything else stays, because the directory may be shared with other programs. */
static int move_wal(struct restore_place *p, const char *from, const char *to)
{
    struct dirent **entries;
    const int count = scandir(from, &entries, NULL, alphasort);
    if (count < 0) {
        return failed(p, from);
    }
    int error = 0;
    for (int i = 0; i < count; i++) {
        char *source = mem_printf("%s/%s", from, entries[i]->d_name),
             *target = mem_printf("%s/%s", to, entries[i]->d_name);
        error = error != 0 || is_dir(source) || !is_wal_file(entries[i]->d_name) ? error
                                                                                 : rename_durably(p, source, target);
        free(source);
        free(target);
        free(entries[i]);
    }
    free(entries);
    return error != 0 ? error : sync_dir(p, from);
}

/* Moves the member's old database, or its old WAL, to damaged/ASIDE in the same directory. */
static int set_aside(struct restore_place *p, bool of_wal)
{
    const char *top = of_wal ? p->wal_dir : p->data_dir;
    char *damaged = mem_printf("%s/damaged", top), *dir = mem_printf("%s/%s", damaged, p->aside);
    char *member = mem_printf("%s/member", dir);
    int error = dir_make_parents(member) == 0 && owner_copy(p->data_dir, damaged) == 0 ? 0 : failed(p, dir);
    if (error == 0) {
        error = of_wal ? move_wal(p, top, dir) : rename_durably(p, p->target, member);
    }
    free(damaged);
    free(dir);
    free(member);
    return error;
}

static int set_old_data_aside(struct restore_place *p)
{
    const int error = rmdir(p->target) == 0 || errno == ENOENT ? 0 : set_aside(p, false);
    FAILPOINT(restoreAfterSetAside);
    return error != 0 || p->wal_dir == NULL ? error : set_aside(p, true);
}

static int place_log(struct restore_place *p)
{
    if (p->aside != NULL) {
        static const char *const own[] = {WAL_FILES, "damaged", "lost+found", NULL};
        const int error = move_wal(p, p->wal, p->wal_dir);
        rmdir(p->wal);
        /* A new disk belongs to root. A directory that other programs use keeps its owner. */
        const bool give = error == 0 && holds_only(p->wal_dir, matches, own);
        return !give || owner_copy(p->data_dir, p->wal_dir) == 0 ? error : failed(p, p->wal_dir);
    }
    int error = rename_durably(p, p->wal, p->wal_dir);
    p->log_placed = error == 0;
    return error;
}

/* Removes the wal-dir file and the empty staging directory. A failure is harmless. */
static void clear_rest(const struct restore_place *p)
{
    char *mark = mem_printf("%s/" MARK, p->inside ? p->stage : p->data_dir);
    unlink(mark);
    free(mark);
    if (p->inside) {
        rmdir(p->stage);
    }
}

/* A data directory that was there before the restore shows which user the member runs as. */
static int keep_owner(struct restore_place *p)
{
    if (owner_copy(p->data_dir, p->member) != 0) {
        return failed(p, p->member);
    }
    return p->wal_dir == NULL || owner_copy(p->data_dir, p->wal) == 0 ? 0 : failed(p, p->wal);
}

int restore_place_end(struct restore_place *p)
{
    int error = keep_owner(p);
    error = error != 0 ? error : sync_dir(p, p->snap);
    error = error != 0 ? error : sync_dir(p, p->member);
    error = error != 0 ? error : sync_dir(p, p->stage);
    FAILPOINT(restoreBeforePlace);
    error = error != 0 || p->aside == NULL ? error : set_old_data_aside(p);
    if (error == 0 && p->wal_dir != NULL) {
        error = place_log(p);
        FAILPOINT(restoreBetweenPlaces);
    }
    if (error == 0) {
        error = p->inside ? rename_durably(p, p->member, p->target) : rename_durably(p, p->stage, p->data_dir);
    }
    p->done = error == 0;
    if (p->done) {
        clear_rest(p);
    }
    return error;
}

void restore_place_free(struct restore_place *p)
{
    if (p->staged && !p->done) {
        if (p->wal_dir != NULL) {
            remove_entry(AT_FDCWD, p->log_placed ? p->wal_dir : p->wal);
        }
        remove_entry(AT_FDCWD, p->stage);
    }
    if (p->made_data_dir && !p->done) {
        rmdir(p->data_dir);
    }
    free(p->data_dir);
    free(p->wal_dir);
    free(p->stage);
    free(p->member);
    free(p->target);
    free(p->snap);
    free(p->wal);
    free(p->backend);
}
