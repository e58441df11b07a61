/* Implements --memory-mlock. */
#include "server/startup/lock_memory.h"

#include <errno.h>
#include <sys/mman.h>

/* MCL_ONFAULT locks pages once they are touched, without reading the rest. The database's map exceeds any memlock
 * limit, so without the privilege to lock memory the member exits, as etcd does. */
void lock_memory(const struct config *config)
{
    if (config->memory_mlock && mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) != 0) {
        log_fatal("mlock error", log_str("error", strerror(errno)),
                  log_str("advice", "--memory-mlock needs CAP_IPC_LOCK or an unlimited memlock limit "
                                    "(LimitMEMLOCK=infinity in a systemd unit)"));
    }
}
