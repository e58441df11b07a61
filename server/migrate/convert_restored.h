/* Completes a restore by etcdctl 3.4. That tool resets the database's index, but leaves the old cluster's term and
 * members in it. Only the WAL has the new members. */
#ifndef SERVER_MIGRATE_CONVERT_RESTORED_H
#define SERVER_MIGRATE_CONVERT_RESTORED_H

#include "server/migrate/convert_backend.h"

/* Gives such a database the term and the members of the WAL, and leaves any other one as it is.
 * Returns 0, or an error with a heap-allocated *reason. */
int convert_restored_complete(const struct convert_backend_config *config, struct backend *backend, char **reason);

#endif
