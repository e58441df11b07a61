/* Any committed entries (tests/support/script_entry.h), applied to the state machine:
 *
 *     apply ENTRY... .budget=N .defer=BYTES    with a waiting client, in slices of that budget
 *     commit                                   and finish the compaction
 *     crash                                    loses what is not committed, and applies it again
 *
 * No entry may abort, and one that fails must not change the revision. In the end the backend must open, and must equal
 * that of a member which applied the same log in one go. A snapshot of it must be valid. */
#include "base/check.h"
#include "base/log.h"
#include "base/pb/pb.h"
#include "base/violation.h"
#include "tests/support/kv_fixture.h"
#include "tests/support/memory_member.h"
#include "tests/support/script_entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed);
size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_size, const uint8_t *second, size_t second_size,
                                 uint8_t *out, size_t max_size, unsigned seed);

static struct kv_fixture bed;

static void variable(struct bytes name, struct buffer *out)
{
    buffer_printf(out, "%lld", script_is(name, "rev") ? (long long)kv_revision(bed.kv) : 7);
}

static void generate(struct random *random, struct buffer *out);

static const struct script_pool pools[] = {
    SCRIPT_ENTRY_POOLS, {".budget", "1 2 3 7 100"}, {".defer", "1 20 1000"}, {NULL, NULL}};
static const struct script_vocabulary vocabulary = {.pools = pools, .variable = variable, .generate = generate};

static void generate(struct random *random, struct buffer *out)
{
    if (random_below(random, 8) == 0) {
        script_pick(random, "commit crash", out);
        return;
    }
    buffer_printf(out, "apply");
    script_generate_entry(&vocabulary, random, out);
    if (random_below(random, 2) == 0) {
        script_generate_option(&vocabulary, random, random_below(random, 2) == 0 ? ".budget" : ".defer", out);
    }
}

static void apply(struct script *script, struct bytes line)
{
    struct script_entry entries[SCRIPT_ENTRIES_MAX];
    const size_t count = script_entries(script, line, entries);
    bed.budget = script_number(script, line, ".budget", 0) % 1000;
    bed.defer_above_bytes = script_number(script, line, ".defer", 0);
    for (size_t i = 0; i < count; i++) {
        const int64_t revision = kv_revision(bed.kv);
        int error;
        const ProtobufCMessage *response =
            kv_fixture_entry(&bed, (enum kv_entry_type)entries[i].type, entries[i].data, &error);
        CHECK(error == 0 || error == ERR_NO_SPACE || (response == NULL && kv_revision(bed.kv) == revision));
        if (response != NULL) {
            pb_pack(response, &bed.arena);
        }
        kv_fixture_forget(&bed);
    }
}

static void commit(struct kv_fixture *member)
{
    kv_fixture_compact_run(member);
    kv_fixture_commit(member);
}

static bool add_record(void *out, struct bytes key, struct bytes value)
{
    buffer_printf(out, "%zu %zu ", key.len, value.len);
    buffer_append(out, key.data, key.len);
    buffer_append(out, value.data, value.len);
    return true;
}

/* kedge's own table is left out, because it may depend on restarts. */
static void compare(struct backend *one, struct backend *other)
{
    for (enum backend_table table = 0; table < BACKEND_KEDGE; table++) {
        struct buffer records[2] = {0};
        for (int i = 0; i < 2; i++) {
            struct backend_read *read;
            CHECK(backend_read_begin(i == 0 ? one : other, &read) == 0);
            CHECK(backend_scan(read, table, (struct bytes){0}, add_record, &records[i]) == 0);
            backend_read_end(read);
        }
        CHECK(bytes_equal(buffer_bytes(&records[0]), buffer_bytes(&records[1])), "table %d differs", (int)table);
        buffer_free(&records[0]);
        buffer_free(&records[1]);
    }
}

static void check_second_member(void)
{
    struct kv_fixture second;
    kv_fixture_open(&second, NULL);
    second.log = bed.log;
    second.log_count = bed.log_count;
    kv_fixture_replay(&second);
    commit(&second);
    compare(bed.backend, second.backend);
    second.log = NULL;
    second.log_count = 0;
    kv_fixture_close(&second);
}

static void check_snapshot(void)
{
    struct buffer file = {0};
    struct kv *kv;
    char *reason = NULL;
    memory_snapshot_of(bed.backend, &file);
    CHECK(memory_snapshot_open(&file, (struct raft_position){bed.index, bed.term}, &bed.config, &kv, &reason) == 0,
          "%s", reason);
    memory_kv_close(kv);
    buffer_free(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct script script = {.vocabulary = &vocabulary, .rest = bytes_of(data, size), .budget = 300000};
    log_configure(LOG_FATAL, LOG_CONSOLE);
    violations_tolerate();
    kv_fixture_open(&bed, NULL);
    kv_fixture_put(&bed, "a", "value", 0);
    for (struct bytes line; script_line(&script, &line);) {
        const struct bytes operation = script_word(&line);
        if (script_is(operation, "apply")) {
            apply(&script, line);
        } else if (script_is(operation, "commit")) {
            commit(&bed);
        } else if (script_is(operation, "crash")) {
            kv_fixture_crash(&bed, 0);
            kv_fixture_replay(&bed);
        }
    }
    commit(&bed);
    kv_fixture_crash(&bed, 0);
    check_second_member();
    check_snapshot();
    kv_fixture_close(&bed);
    arena_free(&script.arena);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
    return script_mutate(&vocabulary, data, size, max_size, seed);
}

size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_size, const uint8_t *second, size_t second_size,
                                 uint8_t *out, size_t max_size, unsigned seed)
{
    return script_cross(bytes_of(first, first_size), bytes_of(second, second_size), out, max_size, seed);
}
