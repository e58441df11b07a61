/* Reads the metadata that decides whether an etcd database can be converted. Nothing is written. */
#ifndef SERVER_MIGRATE_CONVERT_SOURCE_H
#define SERVER_MIGRATE_CONVERT_SOURCE_H

#include "base/bytes.h"

struct convert_source {
    bool auth_enabled;
    char cluster_version[32]; /* "" = none decided yet */
    /* etcd exited before its first commit: there are no records and no position. The WAL has everything. */
    bool is_fresh;
};

/* Whether the file is a bbolt database. */
bool convert_source_is_etcd(const char *path);

/* Reads up to the first key. Returns 0, or ERR_CORRUPT_DATA or ERR_IO with a heap-allocated *reason. */
int convert_source_read(const char *path, struct convert_source *out, char **reason);

#endif
