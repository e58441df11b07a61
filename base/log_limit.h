/* Limits a log line that a peer or a client can cause again and again. For each source, a call site logs the first ten
 * lines, and then one a minute. The field `others` counts the lines that were left out since the previous one.
 *
 * Any thread. */
#ifndef BASE_LOG_LIMIT_H
#define BASE_LOG_LIMIT_H

#include "base/log.h"

enum { LOG_LIMIT_BURST = 10, LOG_LIMIT_EACH_MS = 60000, LOG_LIMIT_SLOTS = 31 };

/* Starts zeroed. Sources may share a slot, so that no number of them can fill the log. */
struct log_limit {
    struct log_limit_slot {
        uint64_t rested_ms; /* when it may log a whole burst again */
        uint64_t others;
    } slots[LOG_LIMIT_SLOTS];
};

/* Whether to log this time. If so, *others is the number of refusals since the last time. */
bool log_limit_allows(struct log_limit *limit, uint64_t source, uint64_t now_ms, uint64_t *others);

/* A source for a remote address and a cause. It ignores what differs between attempts: the port, and the digits in the
 * cause. */
uint64_t log_source(const char *address, const char *cause);

/* log_line with a limit, unless debug lines are logged. `source`, such as a member ID, keeps one failure from hiding another. */
#define log_limited(level, source, message, ...)                                                                       \
    do {                                                                                                               \
        static struct log_limit limit_;                                                                                \
        if (log_enabled(level)) {                                                                                      \
            struct log_field fields_[] = {__VA_ARGS__, {0}};                                                           \
            log_limit_write(&limit_, source, level, __FILE__, __LINE__, message, fields_,                              \
                            sizeof fields_ / sizeof fields_[0] - 1);                                                   \
        }                                                                                                              \
    } while (0)

/* `fields` has room for one more than `count`. */
void log_limit_write(struct log_limit *limit, uint64_t source, enum log_level level, const char *file, int line,
                     const char *message, struct log_field *fields, size_t count);

#endif
