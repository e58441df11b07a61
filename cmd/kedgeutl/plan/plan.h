/* The second half of `kedgeutl init --update`: compares the directory with the running cluster, and prints the commands
 * that remain. It only reads from the cluster. */
#ifndef CMD_KEDGEUTL_PLAN_PLAN_H
#define CMD_KEDGEUTL_PLAN_PLAN_H

#include "cmd/kedgeutl/init/init_cluster.h"

/* Prints a shell script to stdout and explanations to stderr, and writes the script's functions to `root`/steps.sh.
 * With `force`, the script overwrites edits on the hosts. Returns NULL, or an error in the arena; it then prints no
 * command. */
const char *plan_run(struct arena *arena, const char *root, const struct init_cluster *cluster, bool force);

#endif
