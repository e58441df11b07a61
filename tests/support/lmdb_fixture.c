#include "tests/support/lmdb_fixture.h"

#include "base/error.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

int lmdb_fixture_setup(void **state)
{
    struct lmdb_fixture *f = mem_zalloc(sizeof *f);
    snprintf(f->directory, sizeof f->directory, "/tmp/kedge-lmdb-XXXXXX");
    assert_non_null(mkdtemp(f->directory));
    snprintf(f->path, sizeof f->path, "%s/db", f->directory);
    snprintf(f->copy, sizeof f->copy, "%s/copy", f->directory);
    *state = f;
    return 0;
}

int lmdb_fixture_teardown(void **state)
{
    struct lmdb_fixture *f = *state;
    char command[128];
    snprintf(command, sizeof command, "rm -rf '%s'", f->directory);
    assert_int_equal(system(command), 0);
    free(f);
    return 0;
}

int lmdb_fixture_try(const char *path, uint64_t map_bytes, struct backend **b, char **reason)
{
    struct backend_lmdb_config config = {.path = path, .map_bytes = map_bytes};
    return backend_open_lmdb(&config, b, reason);
}

struct backend *lmdb_fixture_open_at(const char *path, uint64_t map_bytes)
{
    struct backend *b = NULL;
    char *reason = NULL;
    int error = lmdb_fixture_try(path, map_bytes, &b, &reason);
    if (error != 0) {
        fail_msg("%s: %s", error_name(error), reason == NULL ? "" : reason);
    }
    return b;
}

struct backend *lmdb_fixture_open(struct lmdb_fixture *f, uint64_t map_bytes)
{
    return lmdb_fixture_open_at(f->path, map_bytes);
}

int lmdb_fixture_put(struct backend *b, uint64_t first, size_t count, size_t size)
{
    struct backend_op *ops = mem_zalloc(count * sizeof *ops);
    uint8_t *keys = mem_alloc(count * 17), *value = mem_alloc(size * count);
    for (size_t i = 0; i < count; i++) {
        put_be64(keys + 17 * i, first + i);
        keys[17 * i + 8] = '_';
        put_be64(keys + 17 * i + 9, 0);
        memset(value + size * i, (int)(first + i), size);
        ops[i] = (struct backend_op){.kind = BACKEND_PUT,
                                     .table = BACKEND_KEY,
                                     .key = bytes_of(keys + 17 * i, 17),
                                     .value = bytes_of(value + size * i, size)};
    }
    struct backend_batch batch = {.ops = ops, .count = count, .index = first + count, .term = 1};
    int error = backend_commit(b, &batch);
    free(ops);
    free(keys);
    free(value);
    return error;
}
