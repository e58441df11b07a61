/* Computes connection limits from the file descriptor limit. */
#include "server/process/fd_limits.h"

#include "base/check.h"
#include "base/log.h"
#include <sys/resource.h>

/* Descriptors that are kept back from clients (limits.tsv). */
#define RESERVED 150
/* The part of RESERVED that the member itself uses. */
#define OWN 64
/* Connections for lease requests to the leader, if there are at least AMPLE descriptors. */
#define LEASE_CONNECTIONS 512
#define AMPLE 16384

void fd_limits_raise(void)
{
    struct rlimit limit;
    CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    if (limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit); /* on failure, keep the current limit */
    }
}

static size_t process_limit(void)
{
    struct rlimit limit;
    CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    if (limit.rlim_cur <= RESERVED) {
        log_fatal("file descriptor limit is too low", log_uint("limit", limit.rlim_cur),
                  log_uint("needed-more-than", RESERVED));
    }
    return (size_t)limit.rlim_cur;
}

unsigned fd_limits_for_leases(void)
{
    return process_limit() >= AMPLE ? LEASE_CONNECTIONS : 0;
}

/* Lease connections count twice, because those to a former leader may still be open. */
static size_t all(void)
{
    return process_limit() - 2 * (size_t)fd_limits_for_leases();
}

size_t fd_limits_for_connections(void)
{
    return all() - OWN;
}

size_t fd_limits_for_clients(void)
{
    return all() - RESERVED;
}

size_t fd_limits_for_http(size_t ports)
{
    return (RESERVED - OWN + fd_limits_for_clients() / 4) / ports;
}
