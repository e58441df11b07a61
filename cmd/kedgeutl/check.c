/* kedgeutl check: verifies every page and record of a stopped member's database. */
#include "base/error.h"
#include "base/text/redact.h"
#include "cmd/files/data.h"
#include "cmd/kedgeutl/commands.h"
#include "kv/backend/backend.h"
#include "kv/backend/lmdb/lmdb_check.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Returns the database of a data directory. If the argument is a file, it is the database itself. */
static const char *backend_path(struct cli_call *call)
{
    struct stat st;
    const char *given = call->args[0];
    bool is_directory = stat(given, &st) != 0 || S_ISDIR(st.st_mode);
    return is_directory ? data_backend_in_use(call, given) : given;
}

/* Waits up to --timeout for the database's lock, and keeps it until the process exits. */
static int lock_backend(struct cli_call *call, const char *path)
{
    int64_t wait_ns = cli_number(call, "timeout");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return cli_fail(CLI_ERROR, "%s: %s", redact_url(&call->arena, path), strerror(errno));
    }
    while (flock(fd, LOCK_SH | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK || wait_ns <= 0) {
            close(fd);
            return cli_fail(CLI_BAD_CONNECTION, "%s is in use: stop the member first", path);
        }
        nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
        wait_ns -= 100000000;
    }
    return CLI_OK;
}

int commands_check(struct cli_call *call)
{
    struct lmdb_check found = {0};
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "check command requires the data directory as its argument");
    }
    const char *path = backend_path(call);
    int status = lock_backend(call, path);
    if (status != CLI_OK) {
        return status;
    }
    if (backend_check_file(path, &found) != 0) {
        return cli_fail(CLI_ERROR, "%s: corrupt %s at offset %llu: %s", path, lmdb_check_class_name(found.class),
                        (unsigned long long)found.offset, found.reason);
    }
    printf("%s is intact: %llu records, %llu pages of %u bytes (%llu free), commit %llu\n", path,
           (unsigned long long)found.rows, (unsigned long long)found.pages, found.page_bytes,
           (unsigned long long)found.free_pages, (unsigned long long)found.txn);
    return CLI_OK;
}
