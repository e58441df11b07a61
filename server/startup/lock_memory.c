/* Implements --memory-mlock. */
#include "server/startup/lock_memory.h"

#include <errno.h>
#include <sys/mman.h>

/* What was read stays; what was not does not come in for it. The store's map alone is larger than any limit, so without
 * the right to lock memory this ends the member, as in etcd. */
void lock_memory(const struct config *config)
{
    if (config->memory_mlock && mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) != 0) {
        log_fatal("mlock error", log_str("error", strerror(errno)),
                  log_str("advice", "--memory-mlock needs CAP_IPC_LOCK or an unlimited memlock limit "
                                    "(LimitMEMLOCK=infinity in a systemd unit)"));
    }
}
