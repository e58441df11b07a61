/* A large store in little time: `fill DATA_DIR GIB [VALUE_BYTES]` puts so much into the store of a member that is stopped, as if
 * it had applied it. Three of four values are text, the others cannot be packed, a thousand in a row. */
#include "base/check.h"
#include "base/error.h"
#include "base/random.h"
#include "core/member/replay.h"
#include "kv/mvcc/row.h"
#include "kv/recovery/index_cache_load.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEY_BYTES = 64, RUN = 1000, BATCH_BYTES = 64 << 20, BATCH_ROWS = 1 << 17 };

struct filling {
    struct backend *backend;
    struct raft_position at;
    int64_t revision; /* the last one */
    struct index_digest digest;
    struct random random;
    struct backend_op ops[BATCH_ROWS + 1];
};

static struct backend *open_backend(const char *path)
{
    const struct backend_lmdb_config config = {.path = path, .unsafe_no_sync = true};
    struct backend *backend;
    char *reason = NULL;
    int error = backend_open_lmdb(&config, &backend, &reason);
    CHECK(error == 0, "%s", reason == NULL ? error_text(error) : reason);
    return backend;
}

/* Where the member is; it must be a new one. */
static void find_place(struct filling *f)
{
    struct replay *replay;
    CHECK(replay_open(f->backend, &replay, NULL) == 0);
    f->at = replay_at(replay);
    f->revision = replay_revision(replay);
    CHECK(f->revision == 1, "the store has keys already");
    replay_free(replay);
}

static struct bytes make_value(struct filling *f, struct arena *arena, size_t len)
{
    static const char text[] =
        "{\"kind\":\"ConfigMap\",\"metadata\":{\"namespace\":\"default\",\"labels\":{\"app\":\"web\"}}},";
    uint8_t *value = arena_alloc(arena, len + 8);
    bool is_text = f->revision / RUN % 4 != 0;
    for (size_t i = 0; i < len; i += 8) {
        put_le64(value + i,
                 is_text ? get_le64((const uint8_t *)text + i % (sizeof text - 8)) : random_next(&f->random));
    }
    return bytes_of(value, len);
}

static const struct row *make_row(struct filling *f, struct arena *arena, size_t value_bytes)
{
    char key[KEY_BYTES];
    int64_t main = ++f->revision;
    int len = snprintf(key, sizeof key, "/registry/fill/%016" PRId64, main);
    const struct row_fields fields = {.key = bytes_of(key, (size_t)len),
                                      .value = make_value(f, arena, value_bytes),
                                      .create_revision = main,
                                      .mod_revision = main,
                                      .version = 1};
    const struct row *row = row_new(arena, (struct revision){.main = main}, false, &fields);
    const struct index_change change = {.main = main, .created = main, .version = 1, .len = row->len};
    index_digest_add(&f->digest, index_hash(row_key(row)), &change);
    return row;
}

/* Returns how much it was. */
static uint64_t commit_some(struct filling *f, size_t value_bytes)
{
    struct arena arena = {0};
    struct backend_batch batch = {.ops = f->ops, .index = f->at.index, .term = f->at.term};
    uint8_t digest_row[INDEX_DIGEST_ROW_SIZE];
    uint64_t bytes = 0;
    while (bytes < BATCH_BYTES && batch.count < BATCH_ROWS) {
        const struct row *row = make_row(f, &arena, value_bytes);
        f->ops[batch.count++] = (struct backend_op){.kind = BACKEND_PUT,
                                                    .table = BACKEND_KEY,
                                                    .key = bytes_of(row->revision_bytes, row->revision_len),
                                                    .value = row_bytes(row)};
        bytes += row->len;
    }
    f->ops[batch.count++] = index_digest_row(f->at.index, &f->digest, &(struct compaction_progress){0}, digest_row);
    CHECK(backend_commit(f->backend, &batch) == 0);
    arena_free(&arena);
    return bytes;
}

int main(int argc, char **argv)
{
    CHECK(argc > 2, "fill DATA_DIR GIB [VALUE_BYTES]");
    struct filling *f = mem_zalloc(sizeof *f);
    char *path = mem_printf("%s/member/snap/db", argv[1]);
    uint64_t wanted = (uint64_t)(strtod(argv[2], NULL) * (double)(1 << 30)), done = 0;
    size_t value_bytes = argc > 3 ? strtoull(argv[3], NULL, 10) : 8000;
    random_seed(&f->random, 1);
    f->backend = open_backend(path);
    find_place(f);
    while (done < wanted) {
        done += commit_some(f, value_bytes);
    }
    printf("%" PRId64 " keys, %.1f GB\n", f->revision - 1, (double)done / 1e9);
    backend_close(f->backend);
    free(path);
    free(f);
    return 0;
}
