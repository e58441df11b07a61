/* Creates and removes temporary directories, including those that killed commands left behind. */
#include "cmd/files/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME_PREFIX "kedge-open."
#define LOCK "lock"

/* Also called from a signal handler, so it uses _Fork, which takes no locks, instead of fork. */
static bool remove_tree(const char *path)
{
    char *const arguments[] = {"rm", "-rf", "--", (char *)(uintptr_t)path, NULL};
    pid_t child = _Fork();
    if (child == 0) {
        execvp("rm", arguments);
        _exit(127);
    }
    int status = 0;
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

/* --- cleanup on a signal ------------------------------------------------------------------------------------------ */

static const int endings[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
static const char *_Atomic in_use;

static void on_ending(int number)
{
    remove_tree(in_use);
    signal(number, SIG_DFL);
    raise(number);
}

/* Replaces the handler `from` with `to`. Signals that are ignored, or that the command handles, are left alone. */
static void hand_endings(void (*from)(int), void (*to)(int))
{
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        struct sigaction action;
        if (sigaction(endings[i], NULL, &action) == 0 && action.sa_handler == from) {
            action.sa_handler = to;
            sigfillset(&action.sa_mask); /* rm inherits the mask, so a second Ctrl-C cannot interrupt it */
            sigaction(endings[i], &action, NULL);
        }
    }
}

/* --- the directory ------------------------------------------------------------------------------------------------ */

/* Removes the directories of killed commands, which are those whose lock is free. */
static void sweep(const struct scratch *s)
{
    DIR *parent = opendir(s->parent);
    for (struct dirent *entry; parent != NULL && (entry = readdir(parent)) != NULL;) {
        if (strncmp(entry->d_name, NAME_PREFIX, sizeof NAME_PREFIX - 1) != 0) {
            continue;
        }
        struct stat about;
        const char *path = arena_printf(s->arena, "%s/%s", s->parent, entry->d_name);
        if (lstat(path, &about) != 0 || !S_ISDIR(about.st_mode) || about.st_uid != geteuid()) {
            continue;
        }
        int lock = open(arena_printf(s->arena, "%s/" LOCK, path), O_RDWR | O_CLOEXEC);
        if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0) {
            remove_tree(path);
        }
        if (lock >= 0) {
            close(lock);
        }
    }
    if (parent != NULL) {
        closedir(parent);
    }
}

const char *scratch_make(struct scratch *s)
{
    const char *temporary = getenv("TMPDIR");
    s->parent = s->parent != NULL ? s->parent : temporary == NULL || *temporary == '\0' ? "/tmp" : temporary;
    sweep(s);
    char *path = arena_printf(s->arena, "%s/" NAME_PREFIX "XXXXXX", s->parent);
    if (mkdtemp(path) == NULL) {
        return arena_printf(s->arena, "cannot create a temporary directory in %s: %s", s->parent, strerror(errno));
    }
    in_use = s->path = path;
    hand_endings(SIG_DFL, on_ending);
    s->lock = open(arena_printf(s->arena, "%s/" LOCK, path), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return s->lock >= 0 && flock(s->lock, LOCK_EX | LOCK_NB) == 0
               ? NULL
               : arena_printf(s->arena, "%s/" LOCK ": %s", path, strerror(errno));
}

const char *scratch_remove(struct scratch *s)
{
    if (s->path == NULL) {
        return NULL;
    }
    const char *error = remove_tree(s->path) ? NULL : arena_printf(s->arena, "%s could not be removed", s->path);
    hand_endings(on_ending, SIG_DFL);
    close(s->lock);
    s->path = NULL;
    return error;
}
