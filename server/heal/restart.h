/* Restarts a running member that has found damage, so that the next start repairs it (core/member/heal.h). The process
 * executes itself again, with the same process ID, arguments and environment. */
#ifndef SERVER_HEAL_RESTART_H
#define SERVER_HEAL_RESTART_H

#include "core/member/repair_log.h"

struct leadership;
struct member;

/* Copies the arguments and the environment. Call before anything changes them. */
void heal_restart_remember(int argc, char **argv);
/* Call once the member has its paths. Until then, heal_restart does nothing. */
void heal_restart_init(struct member *member);
/* Call once the member runs. */
void heal_restart_attach(struct leadership *leadership);

/* Records that a repair is needed, and restarts at once. Any thread. Returns only with --self-heal=off, or if the
 * restart failed: the caller then exits with its own message. */
void heal_restart(enum repair_kind kind, const char *reason);

/* The same for damage with which the member can go on for a moment: it transfers leadership first, and restarts in a
 * later turn. On the core's thread. Returns false and leaves the member running if a restart would not repair it: with
 * --self-heal=off, or if it is the only member and its WAL no longer has every entry. */
bool heal_restart_after_transfer(enum repair_kind kind, const char *reason);

/* Executes the program again. Returns only if that failed. */
void heal_restart_exec(void);

#endif
