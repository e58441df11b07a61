/* A store on disk in a folder of its own, as the state of a test. */
#ifndef SUPPORT_LMDB_BED_H
#define SUPPORT_LMDB_BED_H

#include "kv/backend/backend.h"

struct lmdb_fixture {
    char directory[64];
    char path[80];
    char copy[80]; /* a name for a second store */
};

int lmdb_fixture_setup(void **state);
int lmdb_fixture_teardown(void **state);

int lmdb_fixture_try(const char *path, uint64_t map_bytes, struct backend **b, char **reason);
struct backend *lmdb_fixture_open(struct lmdb_fixture *f, uint64_t map_bytes); /* or the test fails */
struct backend *lmdb_fixture_open_at(const char *path, uint64_t map_bytes);
/* Rows first … first + count - 1, each of `size` bytes that are its number's low byte. */
int lmdb_fixture_put(struct backend *b, uint64_t first, size_t count, size_t size);

#endif
