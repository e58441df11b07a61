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
#include <sys/stat.h>
#include <unistd.h>

struct init_file {
    struct init_file *next;
    const char *path, *text;
    mode_t mode;
};

void init_tree_add(struct init_tree *tree, const char *directory, const char *name, mode_t mode, const char *text)
{
    struct init_file *file = arena_alloc(tree->arena, sizeof *file);
    *file = (struct init_file){tree->files, arena_printf(tree->arena, "%s/%s", directory, name), text, mode};
    tree->files = file;
}

/* Returns 0 or an errno. */
static int write_file(const char *path, const struct init_file *file)
{
    int fd = dir_make_parents(path) == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file->mode) : -1;
    if (fd < 0) {
        return errno;
    }
    int error = write_all(fd, bytes_str(file->text));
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
        error = write_file(arena_printf(tree->arena, "%s/%s", temporary, file->path), file);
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
        return "is not empty, and init never overwrites anything";
    }
    /* The rename would leave the caller's shell in a deleted directory. */
    bool is_current = stat(".", &current) == 0 && current.st_dev == target.st_dev && current.st_ino == target.st_ino;
    return is_current ? "is the current directory" : NULL;
}

const char *init_tree_write(const struct init_tree *tree, const char *path)
{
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

const char *init_tree_replace(const struct init_tree *tree, const char *path)
{
    enum { WRITE, RENAME, CLEAN_UP };
    const char *problem = NULL;
    sigset_t all, before; /* an interruption would leave a certificate with another one's key */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    for (int pass = WRITE; pass <= CLEAN_UP; pass++) {
        for (const struct init_file *file = tree->files; file != NULL; file = file->next) {
            const char *target = arena_printf(tree->arena, "%s/%s", path, file->path);
            const char *temporary = arena_printf(tree->arena, "%s.new", target);
            int error = 0;
            if (pass != RENAME) {
                unlink(temporary);
            }
            if (problem == NULL && pass == WRITE) {
                error = write_file(temporary, file);
            } else if (problem == NULL && pass == RENAME) {
                error = atomic_file_commit(-1, temporary, target, ATOMIC_FILE_REPLACE) == 0 ? 0 : errno;
            }
            problem = error == 0 ? problem : arena_printf(tree->arena, "cannot write %s: %s", target, strerror(error));
        }
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return problem;
}

unsigned long init_tree_highest_number(const char *root, const char *prefix)
{
    unsigned long highest = 0;
    DIR *directory = opendir(root);
    if (directory == NULL) {
        return 0;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        bool matches = strncmp(entry->d_name, prefix, strlen(prefix)) == 0;
        unsigned long number = matches ? strtoul(entry->d_name + strlen(prefix), NULL, 10) : 0;
        highest = number > highest ? number : highest;
    }
    closedir(directory);
    return highest;
}
