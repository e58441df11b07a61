/* kedge --check-config: runs the startup checks, and a few more, without starting or changing anything. */
#ifndef SERVER_CHECK_CHECK_H
#define SERVER_CHECK_CHECK_H

/* Prints the report on stdout. Returns the exit status: 1 if there is an error, otherwise 0. The process must not have
 * started a thread. */
int check_config(int argc, char **argv);

#endif
