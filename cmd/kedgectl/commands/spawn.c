/* Starts and waits for the child process of lock and watch (see spawn.h). */
#include "cmd/kedgectl/commands/spawn.h"
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

__attribute__((noreturn)) static void run_child(char *const *command, void (*prepare)(void *arg), void *arg,
                                                int error_pipe)
{
    int null = open("/dev/null", O_RDONLY);
    if (null >= 0) {
        dup2(null, STDIN_FILENO);
        close(null);
    }
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    signal(SIGCHLD, SIG_DFL);
    prepare(arg);
    execvp(command[0], command);
    int error = errno;
    ssize_t written = write(error_pipe, &error, sizeof error);
    (void)written;
    _exit(127);
}

pid_t spawn_start(char *const *command, void (*prepare)(void *arg), void *arg, int *error)
{
    int error_pipe[2];
    *error = 0;
    if (pipe2(error_pipe, O_CLOEXEC) != 0) {
        *error = errno;
        return -1;
    }
    fflush(stdout); /* not all streams: a thread that waits for standard input holds its lock */
    pid_t child = fork();
    if (child == 0) {
        run_child(command, prepare, arg, error_pipe[1]);
    }
    close(error_pipe[1]);
    if (child < 0) {
        *error = errno;
    } else if (read(error_pipe[0], error, sizeof *error) != (ssize_t)sizeof *error) { /* EOF: the exec succeeded */
        *error = 0;
    }
    close(error_pipe[0]);
    if (child > 0 && *error != 0) {
        waitpid(child, NULL, 0);
    }
    return *error == 0 ? child : -1;
}

const char *spawn_error(struct arena *arena, const char *name, int error)
{
    char text[256];
    snprintf(text, sizeof text, "%s", strerror(error));
    text[0] = (char)tolower((unsigned char)text[0]);
    if (strchr(name, '/') != NULL) {
        return arena_printf(arena, "fork/exec %s: %s", name, text);
    }
    /* One inaccessible directory in PATH is enough for execvp to fail with EACCES. etcdctl skips it. */
    bool not_found = error == ENOENT || error == EACCES;
    return arena_printf(arena, "exec: \"%s\": %s", name, not_found ? "executable file not found in $PATH" : text);
}

const char *spawn_exit_text(struct arena *arena, int status)
{
    char text[128];
    if (WIFEXITED(status)) {
        return WEXITSTATUS(status) == 0 ? NULL : arena_printf(arena, "exit status %d", WEXITSTATUS(status));
    }
    snprintf(text, sizeof text, "%s", strsignal(WTERMSIG(status)));
    text[0] = (char)tolower((unsigned char)text[0]);
    return arena_printf(arena, "signal: %s%s", text, WCOREDUMP(status) ? " (core dumped)" : "");
}
