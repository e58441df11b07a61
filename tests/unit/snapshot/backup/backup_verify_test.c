/* A backup is damaged if bytes of it were read and are wrong. A target that does not give them says nothing about it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/containers/list.h"
#include "base/error.h"
#include "snapshot/backup/backup_segment.h"
#include "snapshot/backup/backup_verify.h"
#include "snapshot/stream/zstd.h"
#include "tests/support/snapshot_sample.h"
#include <errno.h>

#define SAMPLE "tests/data/etcd/snapshot.db.gz"

/* Has one thing, and fails once: at this read, if there are so many. */
struct target {
    struct backup_target target; /* first */
    struct snapshot_memory memory;
    struct snapshot_source source;
    struct buffer content;
    unsigned reads, fails_at;
};

static int read_or_fail(struct snapshot_source *source, uint64_t offset, uint8_t *to, size_t len, int *error_number)
{
    struct target *t = container_of(source, struct target, source);
    if (++t->reads == t->fails_at) {
        *error_number = EIO;
        return ERR_IO;
    }
    return t->memory.source.read(&t->memory.source, offset, to, len, error_number);
}

static int open_content(struct backup_target *target, const char *name, struct snapshot_source **out)
{
    struct target *t = (struct target *)target;
    (void)name;
    snapshot_memory_init(&t->memory, buffer_bytes(&t->content));
    t->source = (struct snapshot_source){.size = t->content.len, .read = read_or_fail};
    t->reads = 0;
    *out = &t->source;
    return 0;
}

static void close_content(struct backup_target *target, struct snapshot_source *source)
{
    (void)target, (void)source;
}

static int get_content(struct backup_target *target, const char *name, size_t max, struct buffer *out)
{
    struct target *t = (struct target *)target;
    (void)name, (void)max;
    buffer_append(out, t->content.data, t->content.len);
    return t->fails_at == 1 ? ERR_IO : 0;
}

static const struct backup_target_ops ops = {.get = get_content, .open = open_content, .close = close_content};

static void pack(struct bytes plain, struct buffer *out)
{
    struct zstd_packer *packer = zstd_packer_new();
    zstd_packer_add(packer, plain, out);
    zstd_packer_end(packer, out);
    zstd_packer_free(packer);
}

/* *keys: the file's own. */
static void seal(struct bytes plain, struct age_keys *keys, struct buffer *out)
{
    struct arena arena = {0};
    struct age_recipients recipients;
    assert_null(
        age_recipients_parse(&arena, "age13y7kwg67xrzpdmkxrf2ujl8skc7fajkf0csm2hkpe3an95hylcvqmprtaj", &recipients));
    struct age_sealer *sealer = age_sealer_new(&recipients, out);
    age_sealer_add(sealer, plain, out);
    age_sealer_end(sealer, out);
    age_sealer_keys(sealer, keys);
    age_sealer_free(sealer);
    arena_free(&arena);
}

static int verify(struct target *t, const struct age_keys *keys, char reason[256])
{
    struct backup_found found;
    return backup_verify(&t->target, "a", keys, NULL, &found, reason, 256);
}

/* Each of its reads fails once. */
static void expect_no_damage(struct target *t, const struct age_keys *keys)
{
    char reason[256] = "";
    int error = ERR_IO;
    for (t->fails_at = 1; error == ERR_IO; t->fails_at++) {
        error = verify(t, keys, reason);
        assert_true(error == 0 || strstr(reason, strerror(EIO)) != NULL);
    }
    assert_int_equal(error, 0);
    assert_true(t->reads >= 4 && t->fails_at == t->reads + 2);
}

static void test_what_cannot_be_read_is_not_damaged(void **state)
{
    (void)state;
    struct target t = {.target = {.ops = &ops}};
    struct buffer snapshot = {0}, packed = {0};
    struct age_keys keys;
    sample_unpack(SAMPLE, &snapshot);
    pack(buffer_bytes(&snapshot), &packed);
    const struct buffer *plain[] = {&snapshot, &packed};
    for (size_t i = 0; i < 2; i++) {
        t.content = *plain[i];
        expect_no_damage(&t, NULL);
        t.content = (struct buffer){0};
        seal(buffer_bytes(plain[i]), &keys, &t.content);
        expect_no_damage(&t, &keys);
        buffer_free(&t.content);
    }
    buffer_free(&snapshot);
    buffer_free(&packed);
}

/* The last frames' table, and the seal of the last chunk, which are read first. */
static void test_what_was_read_and_is_wrong_is_damaged(void **state)
{
    (void)state;
    struct target t = {.target = {.ops = &ops}};
    struct buffer snapshot = {0}, packed = {0};
    struct age_keys keys;
    char reason[256];
    sample_unpack(SAMPLE, &snapshot);
    pack(buffer_bytes(&snapshot), &packed);
    t.content = packed;
    packed.data[packed.len - 12] ^= 1;
    assert_int_equal(verify(&t, NULL, reason), ERR_CORRUPT_DATA);
    packed.data[packed.len - 12] ^= 1;
    t.content = (struct buffer){0};
    seal(buffer_bytes(&packed), &keys, &t.content);
    t.content.data[t.content.len - 1] ^= 1;
    assert_int_equal(verify(&t, &keys, reason), ERR_CORRUPT_DATA);
    assert_non_null(strstr(reason, "an encrypted chunk was modified"));
    buffer_free(&t.content);
    buffer_free(&snapshot);
    buffer_free(&packed);
}

static void test_a_piece_of_the_log_that_cannot_be_read_is_not_damaged(void **state)
{
    (void)state;
    struct target t = {.target = {.ops = &ops}};
    struct backup_store store = {.target = &t.target};
    const struct backup_segment chunk = {.name = "piece", .legacy = true};
    struct backup_content content = {0}, back;
    struct buffer packed = {0};
    struct age_keys keys;
    buffer_append(&content.segment, "some entries", 12);
    seal(backup_content_pack(&content, &(struct age_recipients){0}, &packed), &keys, &t.content);
    t.fails_at = 1;
    assert_int_equal(backup_segment_get(&store, &chunk, &keys, &back), ERR_IO);
    t.fails_at = 0;
    assert_int_equal(backup_segment_get(&store, &chunk, &keys, &back), 0);
    assert_int_equal(back.segment.len, 12);
    backup_content_free(&back);
    t.content.data[t.content.len - 1] ^= 1;
    assert_int_equal(backup_segment_get(&store, &chunk, &keys, &back), ERR_CORRUPT_DATA);
    backup_content_free(&content);
    buffer_free(&packed);
    buffer_free(&t.content);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_cannot_be_read_is_not_damaged),
        cmocka_unit_test(test_what_was_read_and_is_wrong_is_damaged),
        cmocka_unit_test(test_a_piece_of_the_log_that_cannot_be_read_is_not_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
