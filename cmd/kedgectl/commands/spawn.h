/* Runs a child process for lock or watch. The child has no standard input. Errors use the texts of Go's os/exec. */
#ifndef CMD_KEDGECTL_COMMANDS_SPAWN_H
#define CMD_KEDGECTL_COMMANDS_SPAWN_H

#include "base/arena.h"
#include <sys/types.h>

/* Runs the command in a child process, which calls `prepare` first. Returns the PID, or -1 with an errno in *error. */
pid_t spawn_start(char *const *command, void (*prepare)(void *arg), void *arg, int *error);
/* Formats an error from spawn_start for the named command. */
const char *spawn_error(struct arena *arena, const char *name, int error);
/* Formats a wait status: "exit status 3", "signal: killed". Returns NULL for success. */
const char *spawn_exit_text(struct arena *arena, int status);

#endif
