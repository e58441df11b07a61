/* Paces the checks for a missing file, and logs their results. */
#include "server/storage/file_check.h"

#include "base/log.h"
#include "base/os/clock.h"
#include <stdlib.h>

bool file_check_due(const struct file_check *check)
{
    return clock_monotonic_ns() >= check->due_ns;
}

void file_check_report(struct file_check *check, struct loop *loop, char *missing_path)
{
    check->due_ns = clock_monotonic_ns() + (uint64_t)FILE_CHECK_MS * 1000000;
    if (check->missing == (missing_path != NULL)) {
        free(missing_path);
        return;
    }
    if (missing_path != NULL) {
        log_error("a data file was deleted, moved or replaced; this member accepts no more writes",
                  log_str("path", missing_path),
                  log_str("advice", "move the file back; if no other member has the data, run kedgectl snapshot save "
                                    "before you stop this one"));
    } else {
        log_info("a missing data file is back");
    }
    check->missing = missing_path != NULL;
    free(missing_path);
    loop_wake(loop);
}
