/* Locks the member's memory for --memory-mlock. */
#ifndef SERVER_STARTUP_LOCK_MEMORY_H
#define SERVER_STARTUP_LOCK_MEMORY_H

#include "server/config/config.h"

/* Call it once the database is mapped. Exits if the process may not lock that much. */
void lock_memory(const struct config *config);

#endif
