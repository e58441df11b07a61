/* A token bucket for each source of a repeated log line. */
#include "base/log_limit.h"

#include "base/os/clock.h"
#include <pthread.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

bool log_limit_allows(struct log_limit *limit, uint64_t source, uint64_t now_ms, uint64_t *others)
{
    struct log_limit_slot *slot = &limit->slots[source % LOG_LIMIT_SLOTS];
    pthread_mutex_lock(&lock);
    if (slot->rested_ms < now_ms) {
        slot->rested_ms = now_ms;
    }
    const bool allowed = slot->rested_ms - now_ms <= (uint64_t)(LOG_LIMIT_BURST - 1) * LOG_LIMIT_EACH_MS;
    if (allowed) {
        slot->rested_ms += LOG_LIMIT_EACH_MS;
        *others = slot->others;
        slot->others = 0;
    } else {
        slot->others++;
    }
    pthread_mutex_unlock(&lock);
    return allowed;
}

uint64_t log_source(const char *address, const char *cause)
{
    const char *port = strrchr(address, ':');
    uint64_t hash = 0;
    for (const char *c = address; *c != '\0' && c != port; c++) {
        hash = hash * 131 + (uint8_t)*c;
    }
    for (const char *c = cause; *c != '\0'; c++) {
        if (*c < '0' || *c > '9') {
            hash = hash * 131 + (uint8_t)*c;
        }
    }
    return hash;
}

void log_limit_write(struct log_limit *limit, uint64_t source, enum log_level level, const char *file, int line,
                     const char *message, struct log_field *fields, size_t count)
{
    uint64_t others = 0;
    if (!log_enabled(LOG_DEBUG) && !log_limit_allows(limit, source, clock_monotonic_ns() / 1000000, &others)) {
        return;
    }
    if (others > 0) { /* a single failure keeps exactly etcd's fields */
        fields[count++] = log_uint("others", others);
    }
    log_write(level, file, line, message, fields, count);
}
