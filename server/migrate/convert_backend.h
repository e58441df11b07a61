/* Validates a newly converted database before it is renamed into place. */
#ifndef SERVER_MIGRATE_CONVERT_BACKEND_H
#define SERVER_MIGRATE_CONVERT_BACKEND_H

#include "kv/backend/backend.h"
#include "raft/wal/wal.h"

struct convert_backend_config {
    const char *path, *snap_dir, *wal_dir;
    const struct wal_contents *log; /* the WAL that the database must match */
};

/* Describes the converted database. */
struct convert_position {
    uint64_t index, term;
    uint64_t rows; /* records in the key table */
    uint64_t members;
    bool lists_self;  /* false for a new member that has not caught up */
    char version[32]; /* storage version; "3.5.0" if absent, as etcd assumes */
};

/* Opens and verifies the database, checks it against the WAL and closes it.
 * Returns 0, or an error with a heap-allocated *reason. */
int convert_backend_finish(const struct convert_backend_config *config, struct convert_position *out, char **reason);

/* Durably creates a database that has only these records, for an etcd that had not committed anything. */
int convert_backend_make_empty(const struct convert_backend_config *config, struct backend_op *rows, size_t count,
                               char **reason);

#endif
