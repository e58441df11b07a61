/* Creates the data directory and checks its permissions. */
#include "server/startup/data_dir.h"

#include "base/os/dir.h"
#include "base/os/permission.h"
#include "base/os/pinned_dir.h"
#include "base/text/shell.h"
#include "core/member/repair_log.h"
#include "server/cluster/advice.h"
#include "server/migrate/convert.h"
#include "server/migrate/etcd_readable_file.h"
#include "server/process/refuse.h"
#include "server/storage/index_cache_file.h"
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- permissions -------------------------------------------------------------------------------------------------- */

/* Returns advice on how to give this process access to the directory `top`. */
static const char *remedy(struct arena *arena, const struct permission *lacking, const char *top)
{
    const char *directory = shell_quote(arena, top), *refusing = shell_quote(arena, lacking->path);
    unsigned user = getuid(), group = getgid();
    bool above = strncmp(lacking->path, top, strlen(top)) != 0;
    if (lacking->read_only) {
        return "mount it read-write";
    }
    if (lacking->own) {
        return arena_printf(arena, "run `chmod -R u+rwX %s`", above ? refusing : directory);
    }
    if (above && access(top, F_OK) != 0 && errno == ENOENT) {
        return arena_printf(arena, "as root, run `mkdir -p %s && chown %u:%u %s`", directory, user, group, directory);
    }
    return above ? arena_printf(arena, "as root, run `chmod o+x %s`", refusing)
                 : arena_printf(arena, "as root, run `chown -R %u:%u %s`", user, group, directory);
}

/* `path` is inside the directory `top`, and `flag` is the flag that sets `top`. */
static void check_path(struct member *member, const char *path, int mode, const char *top, const char *flag)
{
    struct permission lacking;
    struct arena *arena = &member->arena;
    if (!permission_given(arena, path, mode, &lacking)) {
        refuse_start(
            "cannot access the member's data", path, lacking.text,
            arena_printf(arena, "%s, or choose another directory with --%s", remedy(arena, &lacking, top), flag));
    }
}

/* Checks the files that a member opens for writing: the database, its lock file, checkpoints and WAL segments. */
static void check_files(struct member *member, const char *dir, const char *top, const char *flag)
{
    check_path(member, dir, R_OK | W_OK | X_OK, top, flag);
    DIR *stream = opendir(dir);
    for (struct dirent *entry; stream != NULL && (entry = readdir(stream)) != NULL;) {
        const char *path = arena_printf(&member->arena, "%s/%s", dir, entry->d_name);
        if (entry->d_type == DT_REG) {
            check_path(member, path, R_OK | W_OK, top, flag);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    }
}

static void check_permissions(struct member *member)
{
    const struct config *config = member->config;
    bool own_wal = *config->wal_dir != '\0';
    check_path(member, config->data_dir, R_OK | W_OK | X_OK, config->data_dir, "data-dir");
    check_path(member, member->member_dir, R_OK | W_OK | X_OK, config->data_dir, "data-dir");
    check_files(member, member->snap_dir, config->data_dir, "data-dir");
    check_files(member, member->wal_dir, own_wal ? config->wal_dir : config->data_dir,
                own_wal ? "wal-dir" : "data-dir");
}

/* --- creating ----------------------------------------------------------------------------------------------------- */

static void make_above(const char *path)
{
    if (dir_make_parents(path) != 0) {
        refuse_start("cannot create the parent directories", path, strerror(errno), NULL);
    }
}

static void check_existing_dir(const char *path)
{
    struct stat info;
    if (stat(path, &info) != 0) {
        refuse_start("cannot create directory", path, strerror(errno), NULL);
    }
    if (!S_ISDIR(info.st_mode)) {
        refuse_start("cannot create directory", path, "the path exists and is not a directory", NULL);
    }
    if ((info.st_mode & 0777) != 0700) {
        log_warn("check file permission",
                 log_str("error", "directory exists, but is accessible to other users; 0700 is recommended to prevent "
                                  "possible unprivileged access"),
                 log_str("path", path));
    }
}

static void make_dir(const char *path)
{
    if (mkdir(path, 0700) == 0) {
        return;
    }
    if (errno != EEXIST) {
        refuse_start("cannot create directory", path, strerror(errno), NULL);
    }
    check_existing_dir(path);
}

/* Rejects --data-dir=DATA/member or DATA/member/snap, given instead of DATA. An empty member would start there. */
static void check_level(const struct member *member)
{
    static const char *const stores[][2] = {{"snap/db", ".."}, {"../snap/db", "../.."}};
    struct arena *arena = &((struct member *)(uintptr_t)member)->arena;
    const char *dir = member->config->data_dir;
    for (size_t i = 0; i < 2 && access(member->member_dir, F_OK) != 0; i++) {
        const char *backend = arena_printf(arena, "%s/%s", dir, stores[i][0]);
        char *above =
            access(backend, F_OK) == 0 ? realpath(arena_printf(arena, "%s/%s", dir, stores[i][1]), NULL) : NULL;
        if (above != NULL) {
            refuse_start("the data directory is inside another data directory", dir,
                         arena_printf(arena, "it contains a member's database: %s", backend),
                         arena_printf(arena, "start it with `--data-dir=%s`", shell_quote(arena, above)));
        }
    }
}

/* Corrupt segments are set aside by renaming, so within their file system. member/wal may be a link or a mount. */
static bool wal_is_apart(const struct member *member)
{
    struct stat data, wal;
    return *member->config->wal_dir != '\0' || (stat(member->config->data_dir, &data) == 0 &&
                                                stat(member->wal_dir, &wal) == 0 && data.st_dev != wal.st_dev);
}

const char *data_dir_unused_wal(struct member *member)
{
    bool there = false;
    const char *usual = arena_printf(&member->arena, "%s/wal", member->member_dir);
    return *member->config->wal_dir != '\0' && wal_exists(wal_fs_posix(), usual, &there, NULL) == 0 && there ? usual
                                                                                                             : NULL;
}

void data_dir_set_paths(struct member *member)
{
    const struct config *config = member->config;
    struct arena *arena = &member->arena;
    member->member_dir = arena_printf(arena, "%s/member", config->data_dir);
    member->snap_dir = arena_printf(arena, "%s/snap", member->member_dir);
    member->wal_dir = config->wal_dir[0] != '\0' ? config->wal_dir : arena_printf(arena, "%s/wal", member->member_dir);
    member->db_path = arena_printf(arena, "%s/db", member->snap_dir);
    member->backend_path =
        config->etcd_readable ? arena_printf(arena, "%s/" READABLE_BACKEND, member->snap_dir) : member->db_path;
    struct repair_log *repairs = arena_alloc(arena, sizeof *repairs);
    member->repairs = repairs;
    *repairs = (struct repair_log){
        .fs = wal_fs_posix(), .data_dir = config->data_dir, .wal_dir = wal_is_apart(member) ? member->wal_dir : NULL};
}

void data_dir_inspect(struct member *member)
{
    check_permissions(member);
    check_level(member);
    const char *const dirs[] = {member->config->data_dir, member->member_dir, member->snap_dir};
    for (size_t i = 0; i < sizeof dirs / sizeof dirs[0]; i++) {
        struct stat info;
        if (lstat(dirs[i], &info) == 0 || errno != ENOENT) {
            check_existing_dir(dirs[i]);
        }
    }
}

void data_dir_prepare(struct member *member)
{
    const struct config *config = member->config;
    data_dir_set_paths(member);
    check_permissions(member);
    check_level(member);
    make_above(config->data_dir);
    make_dir(config->data_dir);
    make_above(member->wal_dir);
    make_dir(member->member_dir);
    make_dir(member->snap_dir);
}

void data_dir_remove_leftovers(const struct member *member)
{
    DIR *stream = opendir(member->snap_dir);
    if (stream == NULL) {
        refuse_start("cannot list directory", member->snap_dir, strerror(errno), NULL);
    }
    for (struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        bool leftover = strncmp(entry->d_name, "tmp", 3) == 0 || strncmp(entry->d_name, "db.tmp", 6) == 0;
        bool in_use =
            member->config->etcd_readable && bytes_has_prefix(bytes_str(entry->d_name), bytes_str(READABLE_BACKEND));
        if (leftover && !in_use &&
            strcmp(entry->d_name, INDEX_CACHE_FILE_NAME) != 0) { /* the index cache is left to index_cache_file_trim */
            unlinkat(dirfd(stream), entry->d_name, 0);
        }
    }
    closedir(stream);
}

void data_dir_pin(const struct member *member)
{
    const char *const paths[] = {member->config->data_dir, member->member_dir, member->snap_dir, member->wal_dir};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        if (pinned_dir_add(paths[i]) != 0) {
            refuse_start("cannot open directory", paths[i], strerror(errno), NULL);
        }
    }
}

bool data_dir_needs_conversion(const struct member *member)
{
    bool converted = member->config->etcd_readable && access(member->backend_path, F_OK) == 0;
    return !converted && convert_is_needed(member->db_path);
}

bool data_dir_has_spare(const struct member *member)
{
    return member->config->etcd_readable && convert_is_needed(member->db_path);
}
