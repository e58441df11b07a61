/* Restarts a running member that has found corruption, so that the next start repairs it (core/start/start.h). The
 * process executes itself again, with the same process ID, arguments and environment. */
#ifndef SERVER_PROCESS_RESTART_H
#define SERVER_PROCESS_RESTART_H

#include "base/net/loop.h"
#include "core/job.h"
#include "core/member/marks.h"
#include "core/repair/self_heal.h"

/* What a restart needs to know of the member. The pointers must stay valid while restarts are allowed. */
struct restart_member {
    uint64_t id;
    const char *data_dir, *member_dir;
    enum self_heal self_heal;
    const struct repair_log *repairs;
    struct loop *loop;
};

/* Copies the arguments and the environment, and notes the inherited descriptors. Call it first in main. */
void repair_restart_remember(int argc, char **argv);
/* Whether this run of the program is such a restart. */
bool repair_restart_happened(void);
/* Allows restarts for this member; NULL forbids them, which is the initial state. With --self-heal=off, only lost
 * entries cause a restart. */
void repair_restart_allow(const struct restart_member *member);
/* Call if a restart has already failed to repair this database. The next fault in it then makes the process exit. */
void repair_restart_exempt_database(void);
/* The timer fires when repair_restart_damaged wants a restart. Its owner transfers leadership, and then calls
 * repair_restart_exec. */
void repair_restart_attach(struct loop_timer *leave);
/* Call when the process is asked to stop. It will not restart, but still records corruption for the next start. */
void repair_restart_cancel(void);

/* Records that a repair is needed, and restarts at once. Any thread. Returns only if restarts are not allowed: the
 * caller then exits with its own message. */
void repair_restart(enum core_damage damage, const char *reason);

/* Whether a restart for this kind of repair is allowed. */
bool repair_restart_allowed(enum repair_kind kind);
/* Records that a repair is needed, so that the next start does it. False if restarts are not allowed, or the record
 * cannot be written. */
bool repair_restart_record(enum core_damage damage, const char *reason);

/* For backend_lmdb_config.corrupt_record. Keeps the first report for repair_restart_take_corruption. Any thread. */
bool repair_restart_corrupt_record(const char *reason);
/* Returns the first corrupt-record report since the last call, or NULL. The caller frees it. */
char *repair_restart_take_corruption(void);

/* For core_env.damaged. If only the database is affected, the member transfers leadership before it restarts. */
void repair_restart_damaged(struct core_env *env, enum core_damage damage, const char *reason);

/* Executes the program again. Returns only after repair_restart_cancel. */
void repair_restart_exec(void);

#endif
