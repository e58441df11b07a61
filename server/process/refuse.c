/* Logs a fatal startup error. */
#include "server/process/refuse.h"

#include "base/log.h"
#include <stddef.h>

void refuse_start(const char *what, const char *path, const char *reason, const char *advice)
{
    if (advice == NULL) {
        log_fatal(what, log_str("path", path), log_str("error", reason));
    }
    log_fatal(what, log_str("path", path), log_str("error", reason), log_str("advice", advice));
}
