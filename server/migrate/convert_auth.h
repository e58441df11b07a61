/* Implements --migrate-disable-auth. The change is an entry in the WAL, not an edit of the database: a repair, or etcd
 * under --etcd-readable, applies the WAL to an older database and would otherwise deny all later writes. */
#ifndef SERVER_MIGRATE_CONVERT_AUTH_H
#define SERVER_MIGRATE_CONVERT_AUTH_H

#include "server/migrate/convert.h"
#include "server/migrate/convert_backend.h"

/* Checks that the member is alone in its cluster, so that it may commit an entry without peers. `at` describes the database.
 * Returns 0, or an error with a heap-allocated *reason. */
int convert_auth_check(const struct convert_config *config, const struct convert_position *at, char **reason);

/* Appends the entry of `auth disable` to the WAL. Returns 0, or an error with a heap-allocated *reason. */
int convert_auth_disable(const struct convert_config *config, char **reason);

#endif
