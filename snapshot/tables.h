/* Maps etcd's buckets, in bbolt's order (by name), to the backend's tables. */
#ifndef SNAPSHOT_TABLES_H
#define SNAPSHOT_TABLES_H

#include "kv/backend/backend.h"

enum { SNAPSHOT_TABLES = 10 };
extern const enum backend_table snapshot_tables[SNAPSHOT_TABLES];

/* The results, other than errors, of functions that do a bounded slice of work. */
enum snapshot_progress { SNAPSHOT_DONE = 0, SNAPSHOT_MORE = 1 };

#endif
