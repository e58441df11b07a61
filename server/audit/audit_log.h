/* Writes audit lines (grpc/service/observe/audit.h) to their destination (audit_target.h) from a dedicated thread.
 * By default, lines are written within about 100 ms and requests never wait. Lines that cannot be written are
 * dropped, and a later line records how many. With --audit-strict no line is dropped, and each response waits for
 * its line (grpc/service/observe/audit_hold.h).
 *
 * Thread: the event loop, except for the writer thread. */
#ifndef SERVER_AUDIT_AUDIT_LOG_H
#define SERVER_AUDIT_AUDIT_LOG_H

#include "base/net/loop.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/observe/audit.h"
#include "server/audit/audit_target.h"
#include "server/config/config.h"
#include <pthread.h>

struct audit_log {
    struct audit audit;
    struct metrics_source metrics;

    /* private */
    struct loop *loop;
    struct loop_timer due;
    struct loop_hook hook;         /* with --audit-strict */
    struct audit_target target;    /* owned by the writer thread once it runs */
    uint64_t written, logged_ms;   /* lines written; when dropped lines were last logged */
    uint64_t safe_before, safe_ms; /* `safe` at the last check, and since when it has not advanced */
    _Atomic uint64_t lost, lost_unreported, safe;
    _Atomic int error; /* error of the last write to the destination; 0 = none */

    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t more;
    struct buffer waiting; /* protected by `lock` */
    bool reopen, ending;
};

/* Logs the error and exits if the destination cannot be used. Does nothing without --audit-log. */
void audit_log_start(struct audit_log *log, struct loop *loop, const struct config *config);
/* Is the destination a file? If so, SIGHUP reopens it. Otherwise the signal keeps its usual meaning. */
bool audit_log_is_file(const struct audit_log *log);
void audit_log_reopen(struct audit_log *log);
/* Call before exiting. Waits up to a second for the writer thread. */
void audit_log_end(struct audit_log *log);

#endif
