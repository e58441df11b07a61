/* What a start does with the store, without a server: `start DIRECTORY [KEYS [VALUE_BYTES [VERSIONS]]]`. Makes a store of
 * so many keys in the folder if there is none, opens it as a member does that was killed and as one that was stopped,
 * and prints time and CPU. */
#include "base/check.h"
#include "base/error.h"
#include "kv/backend/backend.h"
#include "kv/kv.h"
#include "kv/recovery/index_cache_load.h"
#include "server/storage/index_cache_file.h"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { BATCH = 100000, KEY_BYTES = 64, LARGE = 256 << 20 };

static double seconds(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static struct backend *open_backend(const char *path, struct kv_rows *rows, bool left)
{
    const struct backend_lmdb_config config = {
        .path = path, .rows = rows == NULL ? NULL : kv_rows_reader(rows), .check_later_above = left ? LARGE : 0};
    struct backend *backend;
    char *reason = NULL;
    int error = backend_open_lmdb(&config, &backend, &reason);
    CHECK(error == 0, "%s", reason == NULL ? error_text(error) : reason);
    return backend;
}

/* Keys are written in an order that is not theirs: every 7919th. */
static struct row *make_row(struct arena *arena, uint64_t i, uint64_t keys, struct bytes value)
{
    char key[KEY_BYTES];
    int len = snprintf(key, sizeof key, "/registry/bench/%016llu", (unsigned long long)(i * 7919 % keys));
    int64_t main = (int64_t)i + 2, version = (int64_t)(i / keys) + 1;
    const struct row_fields fields = {.key = bytes_of(key, (size_t)len),
                                      .value = value,
                                      .create_revision = (int64_t)(i % keys) + 2,
                                      .mod_revision = main,
                                      .version = version};
    return row_new(arena, (struct revision){.main = main}, false, &fields);
}

static void digest(struct index_digest *to, const struct row *row, uint64_t keys)
{
    uint64_t i = (uint64_t)row->revision.main - 2;
    const struct index_change change = {.main = row->revision.main,
                                        .created = (int64_t)(i % keys) + 2,
                                        .version = (int64_t)(i / keys) + 1,
                                        .len = row->len};
    index_digest_add(to, index_hash(row_key(row)), &change);
}

static void fill(const char *path, uint64_t keys, size_t value_bytes, uint64_t versions)
{
    struct backend *backend = open_backend(path, NULL, false);
    struct backend_op *ops = mem_alloc((BATCH + 1) * sizeof *ops);
    struct index_digest all = {0};
    uint8_t digest_row[INDEX_DIGEST_ROW_SIZE];
    uint8_t *value = mem_zalloc(value_bytes);
    for (uint64_t i = 0; i < keys * versions;) {
        struct arena arena = {0};
        struct backend_batch batch = {.ops = ops, .term = 1};
        for (; batch.count < BATCH && i < keys * versions; i++) {
            const struct row *row = make_row(&arena, i, keys, bytes_of(value, value_bytes));
            ops[batch.count++] = (struct backend_op){.kind = BACKEND_PUT,
                                                     .table = BACKEND_KEY,
                                                     .key = bytes_of(row->revision_bytes, row->revision_len),
                                                     .value = row_bytes(row)};
            digest(&all, row, keys);
        }
        batch.index = i;
        ops[batch.count++] = index_digest_row(i, &all, &(struct compaction_progress){0}, digest_row);
        CHECK(backend_commit(backend, &batch) == 0);
        arena_free(&arena);
    }
    free(ops);
    free(value);
    backend_close(backend);
}

static void backend_batches(struct kv *kv, struct backend *backend)
{
    struct backend_batch batch;
    while (kv_batch_close(kv, &batch)) {
        CHECK(backend_commit(backend, &batch) == 0);
        kv_batch_done(kv, 0);
    }
}

/* Leaves the index for the next one, as a member does that stops. */
static void start(const char *directory, const char *path, const char *what)
{
    double begun = seconds(CLOCK_MONOTONIC), cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    struct index_cache_reading *saved = index_cache_file_begin(directory);
    const struct kv_config config = {.member_id = 1, .rows = index_cache_file_rows(saved)};
    struct backend *backend = open_backend(path, config.rows, saved != NULL);
    index_cache_file_end(saved, config.rows);
    double read = seconds(CLOCK_MONOTONIC), read_cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    struct kv *kv;
    char *reason = NULL;
    CHECK(kv_open(&config, backend, &kv, &reason) == 0, "%s", reason);
    double built = seconds(CLOCK_MONOTONIC), built_cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    CHECK(backend_lmdb_check(backend, NULL, NULL, NULL) == 0);
    double checked = seconds(CLOCK_MONOTONIC), checked_cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    backend_batches(kv, backend);
    index_cache_file_write(directory, kv);
    double left = seconds(CLOCK_MONOTONIC), left_cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    printf("%s, %llu keys, %llu changes: read %.2f s (%.2f s of CPU), built %.2f s (%.2f), "
           "then checked %.2f s (%.2f), index left %.2f s (%.2f)\n",
           what, (unsigned long long)kv_stats(kv).keys, (unsigned long long)kv_stats(kv).revisions, read - begun,
           read_cpu - cpu, built - read, built_cpu - read_cpu, checked - built, checked_cpu - built_cpu, left - checked,
           left_cpu - checked_cpu);
    kv_close(kv);
    backend_close(backend);
}

int main(int argc, char **argv)
{
    CHECK(argc >= 2, "which folder?");
    char *path = mem_printf("%s/db", argv[1]);
    if (access(path, F_OK) != 0) {
        fill(path, argc > 2 ? strtoull(argv[2], NULL, 10) : 1000000, argc > 3 ? strtoull(argv[3], NULL, 10) : 32,
             argc > 4 ? strtoull(argv[4], NULL, 10) : 1);
    }
    char *left = mem_printf("%s/" INDEX_CACHE_FILE_NAME, argv[1]);
    unlink(left);
    free(left);
    start(argv[1], path, "after a kill");
    start(argv[1], path, "after a stop");
    free(path);
    return 0;
}
