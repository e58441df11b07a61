/* The thread that writes the audit log, and the audit log's metrics. */
#include "server/audit/audit_log.h"

#include "base/check.h"
#include "base/log.h"
#include "base/net/address.h"
#include "base/os/thread.h"
#include "base/text/size.h"
#include "grpc/service/observe/audit_hold.h"
#include "server/member/member.h"
#include <stdlib.h>

#define LATE_MS 100
#define WAITING_BYTES ((size_t)8 << 20)
#define STUCK_MS 5000 /* a destination that accepts nothing for this long is considered stuck */
#define AGAIN_S 1     /* delay before a failed write is retried */
#define END_MS 1000

/* --- on the writer thread ----------------------------------------------------------------------------------------- */

static void lose(struct audit_log *log, uint64_t count)
{
    atomic_fetch_add(&log->lost, count);
    atomic_fetch_add(&log->lost_unreported, count);
}

static uint64_t count_lines(struct bytes lines)
{
    uint64_t count = 0;
    for (size_t i = 0; i < lines.len; i++) {
        count += lines.data[i] == '\n';
    }
    return count;
}

/* Waits before a retry. Returns false if the process is exiting. */
static bool may_try_again(struct audit_log *log)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += AGAIN_S;
    pthread_mutex_lock(&log->lock);
    while (!log->ending && !log->reopen && pthread_cond_timedwait(&log->more, &log->lock, &until) == 0) {
    }
    bool ending = log->ending, reopen = log->reopen;
    log->reopen = false;
    pthread_mutex_unlock(&log->lock);
    if (reopen) {
        audit_target_close(&log->target);
    }
    return !ending;
}

static void write_lines(struct audit_log *log, struct bytes lines)
{
    bool strict = log->audit.strict;
    while (lines.len > 0) {
        int error;
        size_t taken = audit_target_write(&log->target, lines, &error);
        lines = bytes_skip(lines, taken);
        atomic_fetch_add(&log->safe, taken);
        atomic_store(&log->error, error);
        if (strict) {
            loop_wake(log->loop);
        }
        if (error != 0 && !(strict && may_try_again(log))) {
            lose(log, count_lines(lines));
            return;
        }
    }
}

static void *run(void *arg)
{
    struct audit_log *log = arg;
    struct buffer lines = {0};
    pthread_mutex_lock(&log->lock);
    while (!log->ending || log->waiting.len > 0) {
        if (log->waiting.len == 0 && !log->reopen) {
            pthread_cond_wait(&log->more, &log->lock);
            continue;
        }
        struct buffer taken = log->waiting;
        bool reopen = log->reopen;
        log->waiting = lines;
        log->reopen = false;
        pthread_mutex_unlock(&log->lock);
        lines = taken;
        write_lines(log, buffer_bytes(&lines));
        if (reopen) { /* lines queued before the reopen request belong in the old file */
            audit_target_close(&log->target);
        }
        lines.len = 0;
        pthread_mutex_lock(&log->lock);
    }
    pthread_mutex_unlock(&log->lock);
    buffer_free(&lines);
    return NULL;
}

/* --- on the event loop -------------------------------------------------------------------------------------------- */

/* Records dropped lines in the audit log, and at most once every ten seconds in the server log. */
static void report_losses(struct audit_log *log, struct buffer *into)
{
    uint64_t lost = atomic_exchange(&log->lost_unreported, 0), now_ms = loop_now_ms(log->loop);
    if (lost == 0) {
        return;
    }
    char text[32];
    snprintf(text, sizeof text, "%llu", (unsigned long long)lost);
    audit_event(&log->audit, member_wall_ms(), "lines were lost", text);
    buffer_append(into, log->audit.lines.data, log->audit.lines.len);
    log->audit.lines.len = 0;
    log->audit.count = 0;
    if (now_ms >= log->logged_ms + 10000) {
        log->logged_ms = now_ms;
        log_warn("audit log lines were dropped: the destination is too slow or not writable",
                 log_str("audit-log", log->target.name), log_uint("lines", lost));
    }
}

/* Usually the queue is empty, so the buffers are swapped instead of copied. */
static void add_waiting(struct audit_log *log, struct buffer *lines)
{
    struct buffer before = log->waiting;
    if (before.len > 0) {
        buffer_append(&log->waiting, lines->data, lines->len);
    } else {
        log->waiting = *lines;
        *lines = before;
    }
}

/* The revocation of one lease with very many keys must not count as a slow destination. */
static uint64_t waiting_limit(const struct audit_log *log)
{
    return WAITING_BYTES + log->audit.longest_record;
}

static void hand_over(struct audit_log *log)
{
    struct buffer lines = log->audit.lines;
    uint64_t count = log->audit.count;
    log->audit.lines = (struct buffer){0};
    log->audit.count = 0;
    pthread_mutex_lock(&log->lock);
    if (!log->audit.strict && log->waiting.len + lines.len > waiting_limit(log)) {
        lose(log, count);
    } else {
        add_waiting(log, &lines);
        if (log->audit.broken == NULL) {
            report_losses(log, &log->waiting);
        }
        log->written += count;
        pthread_cond_signal(&log->more);
    }
    pthread_mutex_unlock(&log->lock);
    lines.len = 0;
    buffer_free(&log->audit.lines);
    log->audit.lines = lines; /* reuse the buffer */
}

static void due(struct loop_timer *timer)
{
    hand_over(container_of(timer, struct audit_log, due));
}

static void begun(struct audit *audit)
{
    struct audit_log *log = container_of(audit, struct audit_log, audit);
    if (audit->strict) {
        loop_again(log->loop);
    } else if (audit->lines.len >= AUDIT_MANY_BYTES) {
        loop_timer_set(log->loop, &log->due, loop_now_ms(log->loop));
    } else if (log->due.node.slot == 0) {
        loop_timer_set(log->loop, &log->due, loop_now_ms(log->loop) + LATE_MS);
    }
}

/* Returns the reason why a new line would not be written promptly, or NULL. */
static const char *obstacle(struct audit_log *log, uint64_t safe)
{
    uint64_t now_ms = loop_now_ms(log->loop), behind = log->audit.end - safe;
    int error = atomic_load(&log->error);
    if (safe != log->safe_before || behind == 0 || log->safe_ms == 0) {
        log->safe_before = safe;
        log->safe_ms = now_ms;
    }
    return error != 0 ? address_error(error)
           : behind > waiting_limit(log) || (behind > 0 && now_ms > log->safe_ms + STUCK_MS)
               ? "the destination is too slow"
               : NULL;
}

/* Runs in each iteration: passes new lines to the writer, and releases the responses whose lines are written. */
static bool settle(struct loop_hook *hook)
{
    struct audit_log *log = container_of(hook, struct audit_log, hook);
    bool was_broken = log->audit.broken != NULL;
    if (log->audit.lines.len > 0) {
        hand_over(log);
    }
    uint64_t safe = atomic_load(&log->safe);
    audit_mark_written(&log->audit, safe, obstacle(log, safe));
    if (log->audit.broken != NULL && !was_broken) {
        log_warn("rejecting writes because the audit log is not writable (--audit-strict)",
                 log_str("audit-log", log->target.name), log_str("error", log->audit.broken));
    } else if (log->audit.broken == NULL && was_broken) {
        log_info("the audit log is writable again; accepting writes", log_str("audit-log", log->target.name));
        lose(log, log->audit.unmade);
        log->audit.unmade = 0;
    }
    return false;
}

static void print_metrics(struct metrics_source *source, struct buffer *out)
{
    struct audit_log *log = container_of(source, struct audit_log, metrics);
    if (log->target.name != NULL) {
        metrics_counter(out, "kedge_audit_lines_total", "Audit log lines generated.", log->written);
        metrics_counter(out, "kedge_audit_lost_lines_total", "Audit log lines dropped.",
                        atomic_load(&log->lost) + log->audit.unmade);
    }
}

static enum audit_level level_of(const char *name)
{
    return strcmp(name, "deletes") == 0 ? AUDIT_DELETES : strcmp(name, "all") == 0 ? AUDIT_ALL : AUDIT_WRITES;
}

void audit_log_start(struct audit_log *log, struct loop *loop, const struct config *config)
{
    *log = (struct audit_log){.loop = loop, .target.fd = -1, .metrics = {.print = print_metrics}};
    if (*config->audit_log == '\0') {
        return;
    }
    log->target.name = config->audit_log;
    log->target.durable = config->audit_strict;
    size_parse(config->audit_log_max, &log->target.max_bytes); /* already validated */
    log->due.fire = due;
    log->audit.level = level_of(config->audit);
    log->audit.member = config->name;
    log->audit.begun = begun;
    log->audit.strict = config->audit_strict;
    list_init(&log->audit.held);
    list_init(&log->hook.node);
    int error = audit_target_open(&log->target);
    if (error != 0) {
        log_fatal("failed to open the audit log", log_str("audit-log", log->target.name),
                  log_str("error", address_error(error)),
                  log_str("advice", "--audit-log must be a file, - for standard output, or unix:SOCKET"));
    }
    pthread_mutex_init(&log->lock, NULL);
    pthread_cond_init(&log->more, NULL);
    thread_start(&log->thread, "audit", run, log);
    if (log->audit.strict) {
        log->hook.run = settle;
        loop_hook_add(loop, &log->hook);
    }
    audit_event(&log->audit, member_wall_ms(), "started", "");
}

bool audit_log_is_file(const struct audit_log *log)
{
    return audit_target_is_file(&log->target);
}

void audit_log_reopen(struct audit_log *log)
{
    hand_over(log);
    pthread_mutex_lock(&log->lock);
    log->reopen = true;
    pthread_cond_signal(&log->more);
    pthread_mutex_unlock(&log->lock);
}

void audit_log_end(struct audit_log *log)
{
    if (log->target.name == NULL) {
        return;
    }
    audit_event(&log->audit, member_wall_ms(), "stopped", "");
    loop_timer_stop(log->loop, &log->due);
    loop_hook_remove(log->loop, &log->hook);
    hand_over(log);
    pthread_mutex_lock(&log->lock);
    log->ending = true;
    pthread_cond_signal(&log->more);
    pthread_mutex_unlock(&log->lock);
    bool ended = thread_join_within(log->thread, END_MS);
    uint64_t lost = atomic_load(&log->lost_unreported) + log->audit.unmade;
    if (!ended || lost > 0) {
        log_warn("failed to write the last lines of the audit log", log_str("audit-log", log->target.name),
                 log_uint("lines", lost));
    }
    if (ended) {
        audit_free(&log->audit);
        buffer_free(&log->waiting);
        audit_target_close(&log->target);
    }
}
