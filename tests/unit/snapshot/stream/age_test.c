/* Files in age's format: keys as text, all lengths, and that nothing in one can be changed unnoticed. That the official
 * program reads and writes the same is for tests/e2e/backup/age_test.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/random.h"
#include "snapshot/stream/age.h"
#include <stdlib.h>

#define CHUNK ((size_t)64 << 10)
#define SEALED_CHUNK (CHUNK + 16)

static const char *const public_keys[] = {
    "age13y7kwg67xrzpdmkxrf2ujl8skc7fajkf0csm2hkpe3an95hylcvqmprtaj",
    "age1zk0s8a2jtr22st9xr24zm6jvg96xvm7uyttksc2vuygn2mz2qs4s2c8hcs",
};
static const char *const secret_keys[] = {
    "AGE-SECRET-KEY-14HLXU30J9PVPVQ8DND5WQJPE5QA63SDT6FPXRTPTVVNLPTLW5YEQWM5GC8",
    "AGE-SECRET-KEY-1KE8JEJL02X8QG46HAZK6AK20E0XLMFDKHM0RGLTFP8L8A2C2Z2ZSZZF8Z3",
};

static struct age_recipients recipients_of(const char *text)
{
    struct arena arena = {0};
    struct age_recipients recipients;
    assert_null(age_recipients_parse(&arena, text, &recipients));
    arena_free(&arena);
    return recipients;
}

static struct age_keys identities_of(const char *text)
{
    struct arena arena = {0};
    struct age_keys keys;
    assert_null(age_identities_parse(&arena, bytes_str(text), &keys));
    arena_free(&arena);
    return keys;
}

static struct buffer random_content(struct random *random, size_t len)
{
    struct buffer content = {0};
    uint8_t *p = buffer_reserve(&content, len + 1);
    for (size_t i = 0; i < len; i++) {
        p[i] = (uint8_t)random_below(random, 256);
    }
    content.len = len;
    return content;
}

static struct buffer seal(struct random *random, struct bytes content, struct age_keys *own)
{
    struct age_recipients recipients = recipients_of(public_keys[0]);
    struct buffer out = {0};
    struct age_sealer *sealer = age_sealer_new(&recipients, &out);
    while (content.len > 0) {
        size_t n = 1 + random_below(random, 100000);
        n = n < content.len ? n : content.len;
        age_sealer_add(sealer, bytes_of(content.data, n), &out);
        content = bytes_skip(content, n);
    }
    age_sealer_end(sealer, &out);
    if (own != NULL) {
        age_sealer_keys(sealer, own);
    }
    age_sealer_free(sealer);
    return out;
}

/* Is all of it read without an error, and the same? */
static bool opens(struct bytes sealed, const struct age_keys *keys, struct bytes content)
{
    struct snapshot_memory memory;
    char reason[AGE_REASON_BYTES] = "";
    int number;
    snapshot_memory_init(&memory, sealed);
    struct age_opener *opener;
    if (age_opener_open(&memory.source, keys, &opener, reason) != 0) {
        assert_string_not_equal(reason, "");
        return false;
    }
    struct snapshot_source *source = age_opener_source(opener);
    uint8_t *back = mem_alloc((size_t)source->size + 1);
    bool good = source->read(source, 0, back, (size_t)source->size, &number) == 0;
    assert_true(good || *age_opener_corruption(opener) != '\0');
    good = good && bytes_equal(bytes_of(back, (size_t)source->size), content);
    free(back);
    age_opener_free(opener);
    return good;
}

static void test_keys_are_taken_as_age_keygen_writes_them(void **state)
{
    (void)state;
    static const char *const wrong[] = {
        "",
        "age1",
        "age13y7kwg67xrzpdmkxrf2ujl8skc7fajkf0csm2hkpe3an95hylcvqmprtak",
        "AGE13Y7KWG67XRZPDMKXRF2UJL8SKC7FAJKF0CSM2HKPE3AN95HYLCVQMPRTAJ",
        "age13y7kwg67xrzpdmkxrf2ujl8skc7fajkf0csm2hkpe3an95hylcvqmprtaj,",
        "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z", /* it would seal for everybody */
        "ssh-ed25519 AAAA",
    };
    struct arena arena = {0};
    struct age_recipients recipients = recipients_of(public_keys[0]);
    struct age_keys keys;
    assert_string_equal(recipients.names, "age13y7kwg67xrzp");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_non_null(age_recipients_parse(&arena, wrong[i], &recipients));
    }
    assert_non_null(age_identities_parse(&arena, bytes_str("# public key: age1\n\n"), &keys));
    const char *error = age_identities_parse(&arena, bytes_str("# a\nAGE-SECRET-KEY-1SECRET\n"), &keys);
    assert_non_null(strstr(error, "line 2"));
    assert_null(strstr(error, "SECRET\n"));
    arena_free(&arena);
}

static void test_what_was_sealed_opens_at_every_length(void **state)
{
    (void)state;
    static const size_t lengths[] = {0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 3 * CHUNK, 5 * CHUNK + 77};
    struct random random;
    random_seed(&random, 3);
    struct age_keys keys = identities_of(secret_keys[0]), other = identities_of(secret_keys[1]), own;
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        struct buffer content = random_content(&random, lengths[i]),
                      sealed = seal(&random, buffer_bytes(&content), &own);
        assert_true(opens(buffer_bytes(&sealed), &keys, buffer_bytes(&content)));
        assert_true(opens(buffer_bytes(&sealed), &own, buffer_bytes(&content)));
        assert_false(opens(buffer_bytes(&sealed), &other, buffer_bytes(&content)));
        buffer_free(&content);
        buffer_free(&sealed);
    }
}

static void test_each_recipient_opens_it(void **state)
{
    (void)state;
    char *both = mem_printf("%s,%s", public_keys[0], public_keys[1]);
    struct age_recipients recipients = recipients_of(both);
    struct buffer out = {0};
    struct age_sealer *sealer = age_sealer_new(&recipients, &out);
    age_sealer_add(sealer, bytes_str("hello"), &out);
    age_sealer_end(sealer, &out);
    age_sealer_free(sealer);
    for (int i = 0; i < 2; i++) {
        struct age_keys keys = identities_of(secret_keys[i]);
        assert_true(opens(buffer_bytes(&out), &keys, bytes_str("hello")));
    }
    assert_string_equal(recipients.names, "age13y7kwg67xrzp,age1zk0s8a2jtr22");
    buffer_free(&out);
    free(both);
}

static void test_pieces_are_read_anywhere(void **state)
{
    (void)state;
    struct random random;
    random_seed(&random, 5);
    struct buffer content = random_content(&random, 9 * CHUNK + 123),
                  sealed = seal(&random, buffer_bytes(&content), NULL);
    struct age_keys keys = identities_of(secret_keys[0]);
    struct snapshot_memory memory;
    char reason[AGE_REASON_BYTES];
    snapshot_memory_init(&memory, buffer_bytes(&sealed));
    struct age_opener *opener;
    assert_int_equal(age_opener_open(&memory.source, &keys, &opener, reason), 0);
    struct snapshot_source *source = age_opener_source(opener);
    uint8_t *chunk = mem_alloc(2 * CHUNK);
    assert_int_equal(source->size, content.len);
    for (int i = 0; i < 300; i++) {
        size_t at = random_below(&random, content.len), len = random_below(&random, 2 * CHUNK);
        int number;
        len = len < content.len - at ? len : content.len - at;
        assert_int_equal(source->read(source, at, chunk, len, &number), 0);
        assert_memory_equal(chunk, content.data + at, len);
    }
    free(chunk);
    age_opener_free(opener);
    buffer_free(&content);
    buffer_free(&sealed);
}

static void test_whatever_is_changed_is_found(void **state)
{
    (void)state;
    struct random random;
    random_seed(&random, 7);
    struct buffer content = random_content(&random, 3 * CHUNK + 10),
                  sealed = seal(&random, buffer_bytes(&content), NULL);
    struct age_keys keys = identities_of(secret_keys[0]);
    struct bytes plain = buffer_bytes(&content);
    size_t payload = sealed.len - 3 * SEALED_CHUNK - 26, chunks = payload;
    for (size_t i = 0; i < chunks; i++) { /* all of the header */
        uint8_t before = sealed.data[i];
        sealed.data[i] ^= (uint8_t)(1u << random_below(&random, 8));
        assert_false(opens(buffer_bytes(&sealed), &keys, plain));
        sealed.data[i] = before == 0; /* of the salt any byte may be 0 */
        assert_false(opens(buffer_bytes(&sealed), &keys, plain));
        buffer_free(&sealed);
        sealed = seal(&random, plain, NULL);
    }
    for (size_t i = 0; i < 4; i++) { /* each chunk: flipped, cut off behind it, cut off in it */
        size_t at = chunks + i * SEALED_CHUNK, len = i == 3 ? 26 : SEALED_CHUNK;
        sealed.data[at + random_below(&random, len)] ^= 1;
        assert_false(opens(buffer_bytes(&sealed), &keys, plain));
        buffer_free(&sealed);
        sealed = seal(&random, plain, NULL);
        assert_false(opens(bytes_of(sealed.data, at), &keys, plain));
        assert_false(opens(bytes_of(sealed.data, at + random_below(&random, len)), &keys, plain));
    }
    uint8_t *kept = mem_alloc(SEALED_CHUNK); /* two of them in each other's place */
    memcpy(kept, sealed.data + chunks, SEALED_CHUNK);
    memcpy(sealed.data + chunks, sealed.data + chunks + SEALED_CHUNK, SEALED_CHUNK);
    memcpy(sealed.data + chunks + SEALED_CHUNK, kept, SEALED_CHUNK);
    assert_false(opens(buffer_bytes(&sealed), &keys, plain));
    free(kept);
    buffer_free(&content);
    buffer_free(&sealed);
}

static void test_a_generated_identity_opens_what_its_recipient_sealed(void **state)
{
    (void)state;
    struct arena arena = {0};
    for (int i = 0; i < 8; i++) {
        const char *identity, *recipient;
        struct age_keys keys;
        struct buffer sealed = {0};
        age_key_generate(&arena, &identity, &recipient);
        const struct age_recipients recipients = recipients_of(recipient);
        assert_null(age_identities_parse(&arena, bytes_str(identity), &keys));
        struct age_sealer *sealer = age_sealer_new(&recipients, &sealed);
        age_sealer_add(sealer, bytes_str("text"), &sealed);
        age_sealer_end(sealer, &sealed);
        age_sealer_free(sealer);
        assert_true(opens(buffer_bytes(&sealed), &keys, bytes_str("text")));
        buffer_free(&sealed);
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_keys_are_taken_as_age_keygen_writes_them),
        cmocka_unit_test(test_a_generated_identity_opens_what_its_recipient_sealed),
        cmocka_unit_test(test_what_was_sealed_opens_at_every_length),
        cmocka_unit_test(test_each_recipient_opens_it),
        cmocka_unit_test(test_pieces_are_read_anywhere),
        cmocka_unit_test(test_whatever_is_changed_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
