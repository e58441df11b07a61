/* Executes the server again in the same process. */
#include "server/process/restart.h"

#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "kv/backend/lmdb/lmdb_guard.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The running program, even if an upgrade has replaced its file since. */
#define RESTARTED "_KEDGE_RESTARTED" /* an environment variable */
#define SELF "/proc/self/exe"
#define INHERITED_FDS 64
#define RANGE_CLOEXEC 4U /* CLOSE_RANGE_CLOEXEC, which older headers lack */

static struct {
    char **arguments, **environment;
    const char *program;
    uint64_t inherited; /* bit n: descriptor n was inherited from the parent, such as flock(1) */
    sigset_t mask;

    struct restart_member allowed, *_Atomic member; /* &allowed, or NULL */
    char mark_path[PATH_MAX];                       /* of a corrupt database, for the signal handler */
    struct loop_timer *leave;
    bool leaving;
    char *_Atomic corruption; /* first report of a corrupt record */
    atomic_bool cancelled, database_exempt;
} process;

/* The copy has space for one more string. */
static char **copy_texts(char **texts, size_t count)
{
    char **copy = mem_zalloc((count + 2) * sizeof *copy);
    for (size_t i = 0; i < count; i++) {
        copy[i] = mem_strdup(texts[i]);
    }
    return copy;
}

bool repair_restart_happened(void)
{
    return getenv(RESTARTED) != NULL;
}

void repair_restart_remember(int argc, char **argv)
{
    size_t variables = 0;
    while (environ[variables] != NULL) {
        variables++;
    }
    process.arguments = copy_texts(argv, (size_t)argc);
    process.environment = copy_texts(environ, variables);
    process.environment[variables] = repair_restart_happened() ? NULL : mem_strdup(RESTARTED "=1");
    process.program = (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
    pthread_sigmask(SIG_SETMASK, NULL, &process.mask);
    for (int fd = STDERR_FILENO + 1; fd < INHERITED_FDS; fd++) {
        process.inherited |= (uint64_t)(fcntl(fd, F_GETFD) == 0) << fd;
    }
    if (argc > 0 && process.program != NULL && strcmp(process.program, SELF) == 0) {
        const char *slash = strrchr(argv[0], '/');
        prctl(PR_SET_NAME, slash != NULL ? slash + 1 : argv[0]); /* or the process list would show "exe" */
    }
}

/* --- exec: safe in a signal handler ------------------------------------------------------------------------------- */

/* Sets close-on-exec, because other threads still use the descriptors. LMDB does not set it on its data file. */
static void close_descriptors_on_exec(void)
{
    struct rlimit limit;
    if (syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, RANGE_CLOEXEC) != 0 && getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        for (rlim_t fd = STDERR_FILENO + 1; fd < limit.rlim_cur && fd < 1 << 20; fd++) {
            fcntl((int)fd, F_SETFD, FD_CLOEXEC);
        }
    }
    for (int fd = STDERR_FILENO + 1; fd < INHERITED_FDS; fd++) {
        if ((process.inherited >> fd & 1) != 0) {
            fcntl(fd, F_SETFD, 0);
        }
    }
}

static void execute(void)
{
    close_descriptors_on_exec();
    pthread_sigmask(SIG_SETMASK, &process.mask, NULL);
    execve(SELF, process.arguments, process.environment);
    if (process.program != NULL) {
        execve(process.program, process.arguments, process.environment); /* /proc is not mounted */
    }
}

/* The mark need not be synced: a crash of the machine also empties the page cache, so the next start reads the disk. */
static void restart_after_memory_fault(void)
{
    if (!repair_restart_allowed(REPAIR_DATABASE)) {
        return;
    }
    if (open(process.mark_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) >= 0 && !process.cancelled) {
        execute();
    }
}

void repair_restart_exec(void)
{
    log_finish();
    if (!process.cancelled) {
        execute();
        log_fatal("failed to restart the member; start it again to repair it", log_str("error", strerror(errno)));
    }
}

/* --- deciding ----------------------------------------------------------------------------------------------------- */

void repair_restart_allow(const struct restart_member *member)
{
    process.member = NULL;
    if (member != NULL && process.arguments != NULL) {
        snprintf(process.mark_path, sizeof process.mark_path, "%s/%s", member->member_dir,
                 marks_explain(NULL, MEMBER_FOUND_CORRUPTION).file);
        lmdb_guard_on_corruption(restart_after_memory_fault);
        process.allowed = *member;
        process.member = &process.allowed;
    }
}

void repair_restart_exempt_database(void)
{
    process.database_exempt = true;
}

void repair_restart_attach(struct loop_timer *leave)
{
    process.leave = leave;
}

void repair_restart_cancel(void)
{
    process.cancelled = true;
}

bool repair_restart_allowed(enum repair_kind kind)
{
    const struct restart_member *member = process.member;
    /* A member that has lost entries records that in every mode. The start procedure then decides what follows. */
    return member != NULL && (kind == REPAIR_REPLACE || member->self_heal != SELF_HEAL_OFF) &&
           (kind != REPAIR_DATABASE || !process.database_exempt);
}

/* Without the mark, the next start would not know what to repair. The record matters less. */
bool repair_restart_record(enum core_damage damage, const char *reason)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    const struct restart_member *member = process.member;
    if (member == NULL || !repair_restart_allowed(marks_repair_for(damage))) {
        return false;
    }
    pthread_mutex_lock(&lock);
    int error = marks_note_damage(member->repairs, damage, member->id, clock_wall_ns() / 1000000, reason);
    pthread_mutex_unlock(&lock);
    if (error != 0) {
        log_error("failed to record that the member needs a repair", log_str("data-dir", member->data_dir),
                  log_str("error", error_text(error)));
    }
    return error == 0;
}

static bool prepare(enum core_damage damage, const char *reason)
{
    if (!repair_restart_record(damage, reason)) {
        return false;
    }
    log_warn("restarting the member to repair it", log_str("kind", repair_kind_name(marks_repair_for(damage))),
             log_str("cause", reason));
    return true;
}

void repair_restart(enum core_damage damage, const char *reason)
{
    if (prepare(damage, reason)) {
        repair_restart_exec();
    }
}

/* For corruption that the member can survive briefly: it transfers leadership first, and restarts later. */
static bool restart_after_transfer(enum core_damage damage, const char *reason)
{
    const struct restart_member *member = process.member;
    if (member == NULL || process.leave == NULL || !prepare(damage, reason)) {
        return false;
    }
    if (!process.leaving) {
        process.leaving = true;
        loop_timer_set(member->loop, process.leave, loop_now_ms(member->loop));
    }
    return true;
}

bool repair_restart_corrupt_record(const char *reason)
{
    if (!repair_restart_allowed(REPAIR_DATABASE)) {
        return false;
    }
    char *none = NULL, *copy = mem_strdup(reason);
    if (!atomic_compare_exchange_strong(&process.corruption, &none, copy)) {
        free(copy);
    }
    return true;
}

char *repair_restart_take_corruption(void)
{
    return atomic_exchange(&process.corruption, NULL);
}

void repair_restart_damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    (void)env;
    if (damage != CORE_DAMAGE_HASH && damage != CORE_DAMAGE_DATABASE) {
        repair_restart(damage, reason);
    } else if (restart_after_transfer(damage, reason)) {
        return;
    }
    if (damage == CORE_DAMAGE_DIVERGED || damage == CORE_DAMAGE_UNSEEN_WRITES) {
        log_fatal("the member has writes that another cluster history lacks; make sure that the data directory is "
                  "writable, and start the member again",
                  log_str("error", reason));
    }
    log_fatal("the member's data is corrupt", log_str("error", reason));
}
