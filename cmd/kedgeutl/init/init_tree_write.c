/* Writes a tree of files under a temporary name and renames it into place. */
#include "cmd/kedgeutl/init/init_tree.h"

#include "base/os/atomic_file.h"
#include "base/os/dir.h"
#include "base/os/write_all.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns 0 or an errno. */
static int write_file(const char *path, mode_t mode, struct bytes content)
{
    int fd = dir_make_parents(path) == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode) : -1;
    if (fd < 0) {
        return errno;
    }
    int error = write_all(fd, content);
    if (error == 0 && (fsync(fd) != 0 || (dir_sync_of(path) != 0 && errno != EINVAL))) {
        error = errno;
    }
    close(fd);
    return error;
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *position)
{
    (void)status, (void)type, (void)position;
    return remove(path);
}

/* Returns 0 or an errno. rename(2) replaces nothing but an empty directory, so a concurrent run loses no file. */
static int write_and_rename(const struct init_tree *tree, const char *path)
{
    const char *slash = strrchr(path, '/');
    char *temporary = arena_printf(tree->arena, "%.*s.init-XXXXXX", slash == NULL ? 0 : (int)(slash + 1 - path), path);
    if (mkdtemp(temporary) == NULL) {
        return errno;
    }
    int error = 0;
    for (const struct init_file *file = tree->files; file != NULL && error == 0; file = file->next) {
        error =
            write_file(arena_printf(tree->arena, "%s/%s", temporary, file->path), file->mode, bytes_str(file->text));
    }
    if (error == 0 && atomic_file_commit(-1, temporary, path, ATOMIC_FILE_REPLACE) != 0) {
        error = errno;
    }
    if (error != 0) {
        nftw(temporary, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    }
    return error;
}

static bool has_entries(const char *path)
{
    DIR *directory = opendir(path);
    if (directory == NULL) {
        return false;
    }
    bool found = false;
    for (const struct dirent *entry; !found && (entry = readdir(directory)) != NULL;) {
        found = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
    }
    closedir(directory);
    return found;
}

static const char *target_problem(const char *path)
{
    struct stat target, current;
    if (lstat(path, &target) != 0) {
        return NULL;
    }
    if (!S_ISDIR(target.st_mode)) {
        return "exists and is not a directory";
    }
    if (has_entries(path)) {
        return "is not empty, and only --update changes an existing cluster";
    }
    /* The rename would leave the caller's shell in a deleted directory. */
    bool is_current = stat(".", &current) == 0 && current.st_dev == target.st_dev && current.st_ino == target.st_ino;
    return is_current ? "is the current directory" : NULL;
}

const char *init_tree_write(const struct init_tree *tree, const char *path)
{
    if (tree->error != NULL) {
        return tree->error;
    }
    const char *problem = target_problem(path);
    if (problem != NULL) {
        return arena_printf(tree->arena, "%s %s; name a new directory", path, problem);
    }
    sigset_t all, before; /* block signals, or an interruption would leave private keys on disk */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    int error = write_and_rename(tree, path);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error == 0 ? NULL : arena_printf(tree->arena, "cannot create %s: %s", path, strerror(error));
}

/* --- changing an existing directory ------------------------------------------------------------------------------- */

const char *init_tree_lock(const struct init_tree *tree)
{
    const int fd = open(tree->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return arena_printf(tree->arena, "cannot read %s: %s; name the directory that init wrote", tree->root,
                            strerror(errno));
    }
    int result = flock(fd, LOCK_EX | LOCK_NB);
    if (result != 0 && errno == EWOULDBLOCK) {
        fprintf(stderr, "Waiting for another kedgeutl init that uses %s.\n", tree->root);
        result = flock(fd, LOCK_EX);
    }
    return result == 0 ? NULL : arena_printf(tree->arena, "cannot lock %s: %s", tree->root, strerror(errno));
}

static void check_write(struct init_tree *tree, const char *path, int error)
{
    if (error != 0) {
        init_tree_fail(tree, arena_printf(tree->arena, "cannot write %s/%s: %s; fix that, and run this command again",
                                          tree->root, path, strerror(error)));
    }
}

static const char *under(const struct init_tree *tree, const char *directory, const char *path)
{
    return arena_printf(tree->arena, "%s/%s", directory, path);
}

static int move(const char *from, const char *to)
{
    return dir_make_parents(to) == 0 && atomic_file_commit(-1, from, to, ATOMIC_FILE_REPLACE) == 0 ? 0 : errno;
}

/* For a target on another file system than the staged copy. Returns 0 or an errno. */
static int write_beside(const struct init_tree *tree, const struct init_file *file, const char *target)
{
    const char *temporary = arena_printf(tree->arena, "%s.kedge-staging", target);
    unlink(temporary); /* from a run that was killed */
    int error = write_file(temporary, file->mode, bytes_str(file->text));
    error = error != 0 ? error : move(temporary, target);
    if (error != 0) {
        unlink(temporary);
    }
    return error;
}

/* Moves the file, or else the topmost of its directories that the root lacks. Returns 0 or an errno. */
static int put_in_place(const struct init_tree *tree, const char *staged, const struct init_file *file)
{
    const char *path = file->path;
    if (access(under(tree, staged, path), F_OK) != 0) { /* it has moved with its directory */
        return errno == ENOENT && access(under(tree, tree->root, path), F_OK) == 0 ? 0 : errno;
    }
    for (const char *slash = path; (slash = strchr(slash, '/')) != NULL; slash++) {
        const char *directory = arena_printf(tree->arena, "%.*s", (int)(slash - path), path);
        if (access(under(tree, tree->root, directory), F_OK) != 0) {
            return errno != ENOENT ? errno : move(under(tree, staged, directory), under(tree, tree->root, directory));
        }
    }
    const char *target = under(tree, tree->root, path);
    /* cluster.yaml may be a link into a repository. */
    char *linked = strchr(path, '/') == NULL ? realpath(target, NULL) : NULL;
    target = linked != NULL ? linked : target;
    int error = move(under(tree, staged, path), target);
    error = error == EXDEV ? write_beside(tree, file, target) : error;
    free(linked);
    return error;
}

static void replace_files(struct init_tree *tree, const char *staged, const char *saved)
{
    const char *previous =
        arena_printf(tree->arena, "%s/previous/%lu", tree->root, init_tree_highest_number(tree, "previous", "") + 1);
    for (const struct init_file *file = tree->files; file != NULL && tree->error == NULL; file = file->next) {
        if (file->text != NULL) {
            check_write(tree, file->path,
                        write_file(under(tree, staged, file->path), file->mode, bytes_str(file->text)));
        }
        if (file->old.data != NULL && file->path[0] != '.') {
            check_write(tree, file->path, write_file(under(tree, saved, file->path), file->mode, file->old));
            tree->previous = previous;
        }
    }
    if (tree->error == NULL && tree->previous != NULL) {
        check_write(tree, "previous", move(saved, previous));
    }
    for (const struct init_file *file = tree->files; file != NULL && tree->error == NULL; file = file->next) {
        if (file->text != NULL) {
            check_write(tree, file->path, put_in_place(tree, staged, file));
        } else {
            check_write(tree, file->path, move(under(tree, tree->root, file->path), under(tree, previous, file->path)));
            tree->previous = previous;
        }
    }
}

const char *init_tree_replace(struct init_tree *tree)
{
    if (tree->error != NULL) {
        return tree->error;
    }
    const char *staging = under(tree, tree->root, ".staging");
    sigset_t all, before; /* an interruption would leave a certificate with another one's key until the next run */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    if (nftw(staging, remove_entry, 8, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT) { /* from a run that was killed */
        check_write(tree, ".staging", errno);
    }
    replace_files(tree, under(tree, staging, "new"), under(tree, staging, "old"));
    nftw(staging, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return tree->error;
}
