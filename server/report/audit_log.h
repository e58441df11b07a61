/* The lines of grpc/service/observe/audit.h on their way to where they belong (audit_target.h). A thread of its own writes them.
 *
 * As a rule they come a tenth of a second late at most, and what cannot be written is lost: a line says how many were, and
 * nobody waits. With --audit-strict none is lost, and answers wait for their lines (grpc/service/observe/audit_hold.h).
 *
 * Thread: the loop's, but for the one that it has. */
#ifndef SERVER_REPORT_AUDIT_LOG_H
#define SERVER_REPORT_AUDIT_LOG_H

#include "base/net/loop.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/observe/audit.h"
#include "server/config/config.h"
#include "server/report/audit_target.h"
#include <pthread.h>

struct audit_log {
    struct audit audit;
    struct metrics_source metrics;

    /* private */
    struct loop *loop;
    struct loop_timer due;
    struct loop_hook hook;         /* with --audit-strict */
    struct audit_target target;    /* the thread's, once it runs */
    uint64_t written, told_ms;     /* lines; when losses were last told */
    uint64_t safe_before, safe_ms; /* what was safe at the last look, and since when no more came */
    _Atomic uint64_t lost, lost_untold, safe;
    _Atomic int error; /* why the target does not take what it was given last; 0 = it does */

    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t more;
    struct buffer waiting; /* with the lock */
    bool anew, ending;
};

/* Whatever is wrong with the target ends the process, and the log says what. No effect without --audit-log. */
void audit_log_start(struct audit_log *log, struct loop *loop, const struct config *config);
/* The file may have been renamed: it is opened anew. False: there is no file, and the signal means what it always does. */
bool audit_log_is_file(const struct audit_log *log);
void audit_log_anew(struct audit_log *log);
/* Before the process ends: waits for the thread, a second at most. */
void audit_log_end(struct audit_log *log);

#endif
