/* Segments are encoded in their own buffer. */
#include "snapshot/backup/backup_segment.h"

#include "base/random.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SPARE = 64 << 10, LARGE = 3 << 20 };

struct shape {
    size_t bytes, moments;
    bool plain, sealed, compressible;
};

static struct age_recipients recipient, nobody;
static struct age_keys keys;

static int make_keys(void **state)
{
    struct arena arena = {0};
    const char *identity, *name;
    (void)state;
    age_key_generate(&arena, &identity, &name);
    assert_null(age_recipients_parse(&arena, name, &recipient));
    assert_null(age_identities_parse(&arena, bytes_str(identity), &keys));
    arena_free(&arena);
    return 0;
}

static void fill(uint8_t *to, struct shape shape)
{
    struct random random;
    random_seed(&random, shape.bytes);
    for (size_t i = 0; i < shape.bytes; i++) {
        to[i] = shape.compressible && i >= 5000 && i % 50 != 0 ? to[i - 5000] : (uint8_t)random_next(&random);
    }
}

static struct bytes decrypt(struct bytes file, struct buffer *out)
{
    char reason[AGE_REASON_BYTES];
    struct snapshot_memory memory;
    struct age_opener *opener;
    int number = 0;
    snapshot_memory_init(&memory, file);
    assert_int_equal(age_opener_open(&memory.source, &keys, &opener, reason), 0);
    struct snapshot_source *source = age_opener_source(opener);
    assert_int_equal(source->read(source, 0, buffer_reserve(out, source->size), source->size, &number), 0);
    out->len = source->size;
    age_opener_free(opener);
    return buffer_bytes(out);
}

/* Returns the memory that the encoding took beside the segment. */
static size_t round_trip(struct shape shape)
{
    struct backup_content content = {.plain = shape.plain, .before_term = 7, .count = shape.moments}, back;
    struct buffer scratch = {0}, decrypted = {0};
    content.segment = (struct buffer){.len = shape.bytes, .capacity = shape.bytes + SPARE};
    content.segment.data = mem_alloc(content.segment.capacity);
    content.moments = mem_zalloc(shape.moments * sizeof *content.moments);
    content.moments[shape.moments - 1].index = 99;
    fill(content.segment.data, shape);
    struct bytes file = backup_content_pack(&content, shape.sealed ? &recipient : &nobody, &scratch);
    assert_null(backup_content_unpack(shape.sealed ? decrypt(file, &decrypted) : file, shape.plain, &back));
    fill(content.segment.data, shape);
    assert_int_equal(back.segment.len, shape.bytes);
    assert_true(bytes_equal(buffer_bytes(&back.segment), buffer_bytes(&content.segment)));
    assert_int_equal(back.before_term, 7);
    assert_int_equal(back.count, shape.moments);
    assert_int_equal(back.moments[shape.moments - 1].index, 99);
    size_t extra = scratch.capacity;
    backup_content_free(&content);
    backup_content_free(&back);
    buffer_free(&scratch);
    buffer_free(&decrypted);
    return extra;
}

static struct shape shape_of(unsigned kind, size_t bytes, size_t moments)
{
    return (struct shape){bytes, moments, .plain = kind & 1, .sealed = kind & 2, .compressible = kind & 4};
}

static void test_a_segment_of_any_size_is_encoded_without_a_second_copy(void **state)
{
    static const size_t sizes[] = {8, 65535, 65536, 65537, 131072, 200000, LARGE};
    (void)state;
    for (unsigned kind = 0; kind < 8; kind++) {
        for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
            assert_in_range(round_trip(shape_of(kind, sizes[i], 10)), 0, LARGE / 4);
        }
    }
}

static void test_a_table_of_times_may_exceed_the_spare_capacity(void **state)
{
    (void)state;
    for (unsigned kind = 0; kind < 8; kind++) {
        round_trip(shape_of(kind, 8, BACKUP_SEGMENT_MOMENTS));
        round_trip(shape_of(kind, 200000, BACKUP_SEGMENT_MOMENTS));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_segment_of_any_size_is_encoded_without_a_second_copy),
        cmocka_unit_test(test_a_table_of_times_may_exceed_the_spare_capacity),
    };
    return cmocka_run_group_tests(tests, make_keys, NULL);
}
