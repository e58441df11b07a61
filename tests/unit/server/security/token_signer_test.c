/* Signed tokens (tests/e2e/auth/token_test.py has an etcd read ours, and us read its). */
#include "base/error.h"
#include "server/security/token_key.h"
#include "server/security/token_signer.h"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define DIRECTORY_BYTES 32

struct bed {
    char directory[DIRECTORY_BYTES];
    struct arena arena;
};

static void open_bed(struct bed *bed)
{
    *bed = (struct bed){.directory = "/tmp/tokens-XXXXXX"};
    assert_non_null(mkdtemp(bed->directory));
}

static void close_bed(struct bed *bed)
{
    assert_int_equal(system(arena_printf(&bed->arena, "rm -r %s", bed->directory)), 0);
    arena_free(&bed->arena);
}

/* Writes KIND.key and KIND.pub into the folder. */
static void make_pair(struct bed *bed, const char *kind, EVP_PKEY *key)
{
    assert_non_null(key);
    FILE *file = fopen(arena_printf(&bed->arena, "%s/%s.key", bed->directory, kind), "we");
    assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    fclose(file);
    file = fopen(arena_printf(&bed->arena, "%s/%s.pub", bed->directory, kind), "we");
    assert_int_equal(PEM_write_PUBKEY(file, key), 1);
    fclose(file);
    EVP_PKEY_free(key);
}

/* @ in the options stands for the folder. */
static const char *try_open(struct bed *bed, const char *options, struct auth_signer **signer)
{
    const char *text = "";
    for (const char *c = options; *c != '\0'; c++) {
        text = *c == '@' ? arena_printf(&bed->arena, "%s%s", text, bed->directory)
                         : arena_printf(&bed->arena, "%s%c", text, *c);
    }
    return token_signer_open(text, &bed->arena, signer);
}

static struct auth_signer *must_open(struct bed *bed, const char *options)
{
    struct auth_signer *signer;
    const char *reason = try_open(bed, options, &signer);
    assert_string_equal(reason == NULL ? "" : reason, "");
    return signer;
}

static char *sign(struct bed *bed, const struct auth_signer *signer)
{
    char *token = NULL;
    const struct auth_who who = {.name = "al\"ice<", .revision = 7};
    assert_int_equal(signer->sign(signer, &who, bytes_str("hash"), &bed->arena, &token), 0);
    return token;
}

static int read_token(struct auth_signer *signer, const char *token)
{
    struct auth_who who = {0};
    int error = signer->read(signer, bytes_str(token), &who);
    if (error == 0) {
        assert_string_equal(who.name, "al\"ice<");
        assert_int_equal(who.revision, 7);
        assert_false(signer->issued_for(signer, bytes_str(token), bytes_str("another hash")));
    }
    return error;
}

static void test_each_method_reads_what_it_signs_and_nothing_else(void **state)
{
    (void)state;
    static const char *const options[] = {
        "jwt,sign-method=HS256,priv-key=@/rsa.key",  "jwt,sign-method=HS512,priv-key=@/rsa.key",
        "jwt,sign-method=RS256,priv-key=@/rsa.key",  "jwt,sign-method=RS512,priv-key=@/rsa.key,pub-key=@/rsa.pub",
        "jwt,sign-method=PS384,priv-key=@/rsa.key",  "jwt,sign-method=ES256,priv-key=@/p256.key",
        "jwt,sign-method=ES512,priv-key=@/p521.key", "jwt,sign-method=EdDSA,priv-key=@/ed.key"};
    enum { COUNT = sizeof options / sizeof options[0] };
    struct bed bed;
    struct auth_signer *signers[COUNT];
    open_bed(&bed);
    make_pair(&bed, "rsa", EVP_RSA_gen(2048));
    make_pair(&bed, "p256", EVP_EC_gen("P-256"));
    make_pair(&bed, "p521", EVP_EC_gen("P-521"));
    make_pair(&bed, "ed", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    for (size_t i = 0; i < COUNT; i++) {
        signers[i] = must_open(&bed, options[i]);
    }
    for (size_t i = 0; i < COUNT; i++) {
        char *token = sign(&bed, signers[i]);
        for (size_t j = 0; j < COUNT; j++) {
            assert_int_equal(read_token(signers[j], token), i == j ? 0 : ERR_INVALID_AUTH_TOKEN);
            assert_int_equal(read_token(signers[j], token), i == j ? 0 : ERR_INVALID_AUTH_TOKEN);
        }
        assert_true(signers[i]->issued_for(signers[i], bytes_str(token), bytes_str("hash")));
        size_t middle = strlen(token) / 2;
        token[middle] = token[middle] == 'a' ? 'b' : 'a';
        assert_int_equal(read_token(signers[i], token), ERR_INVALID_AUTH_TOKEN);
    }
    for (size_t i = 0; i < COUNT; i++) {
        token_signer_free(signers[i]);
    }
    close_bed(&bed);
}

static void test_a_public_key_alone_only_reads_and_a_token_ends(void **state)
{
    (void)state;
    struct bed bed;
    open_bed(&bed);
    make_pair(&bed, "ed", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    struct auth_signer *reader = must_open(&bed, "jwt,sign-method=EdDSA,pub-key=@/ed.pub");
    struct auth_signer *writer = must_open(&bed, "jwt,sign-method=EdDSA,priv-key=@/ed.key");
    struct auth_signer *late = must_open(&bed, "jwt,sign-method=EdDSA,priv-key=@/ed.key,ttl=-1s");
    char *none;
    const struct auth_who who = {.name = "a", .revision = 1};
    assert_int_equal(read_token(reader, sign(&bed, writer)), 0);
    assert_int_equal(read_token(reader, sign(&bed, late)), ERR_INVALID_AUTH_TOKEN);
    assert_int_equal(reader->sign(reader, &who, bytes_str("hash"), &bed.arena, &none), ERR_VERIFY_ONLY);
    static const char *const bad[] = {"", ".", "..", "a.b", "........", "aaaaaaaa.bbbbbbbb.cccccccc.d", "e30.e30.e30"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(read_token(reader, bad[i]), ERR_INVALID_AUTH_TOKEN);
    }
    token_signer_free(reader);
    token_signer_free(writer);
    token_signer_free(late);
    close_bed(&bed);
}

/* PR15676: claims that are missing, or of another kind. */
static void test_a_token_must_say_a_user_and_a_revision(void **state)
{
    (void)state;
    static const char *const claims[] = {"{\"username\":\"al\\\"ice\\u003c\",\"revision\":7}",
                                         "{\"username\":\"root\\u0000a\",\"revision\":1}",
                                         "{\"username\":\"a\"}",
                                         "{\"revision\":1}",
                                         "{\"username\":1,\"revision\":1}",
                                         "{\"username\":\"a\",\"revision\":\"1\"}",
                                         "{\"username\":\"a\",\"revision\":-1}",
                                         "{\"username\":\"a\",\"revision\":1,\"exp\":\"never\"}",
                                         "[\"username\",\"a\"]",
                                         "{\"username\":\"a\",\"revision\":1"};
    struct bed bed;
    open_bed(&bed);
    make_pair(&bed, "secret", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    const char *reason = NULL, *secret = arena_printf(&bed.arena, "%s/secret.key", bed.directory);
    struct token_key *key = token_key_open("HS256", "", secret, &bed.arena, &reason);
    struct auth_signer *reader = must_open(&bed, "jwt,sign-method=HS256,priv-key=@/secret.key");
    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        unsigned char head[64], body[128], sign[64];
        EVP_EncodeBlock(head, (const unsigned char *)"{\"alg\":\"HS256\"   }", 18);
        EVP_EncodeBlock(body, (const unsigned char *)claims[i], (int)strlen(claims[i]));
        const char *text = arena_printf(&bed.arena, "%s.%s", (char *)head, (char *)body);
        struct buffer signature = {0};
        token_key_sign(key, bytes_str(text), &signature);
        EVP_EncodeBlock(sign, signature.data, (int)signature.len);
        buffer_free(&signature);
        int error = read_token(reader, arena_printf(&bed.arena, "%s.%s", text, (char *)sign));
        assert_int_equal(error, i == 0 ? 0 : ERR_INVALID_AUTH_TOKEN);
    }
    token_signer_free(reader);
    token_key_free(key);
    close_bed(&bed);
}

static void test_bad_options_are_told_with_what_would_be_right(void **state)
{
    (void)state;
    static const struct {
        const char *options, *reason;
    } cases[] = {
        {"wrong", "use simple or jwt"},
        {"jwt", "use HS256"},
        {"jwt,sign-method=none", "use HS256"},
        {"jwt,sign-method", "expected name=value"},
        {"jwt,sign-method=RS256=x", "expected name=value"},
        {"jwt,sign-method=RS256,sign-method=RS256", "duplicate option"},
        {"jwt,sign-method=RS256", "a key is required"},
        {"jwt,sign-method=HS256,pub-key=@/ed.pub", "priv-key=FILE"},
        {"jwt,sign-method=RS256,priv-key=@/absent", "No such file"},
        {"jwt,sign-method=RS256,priv-key=@/ed.key", "no private key of type RSA"},
        {"jwt,sign-method=EdDSA,priv-key=@/ed.pub", "no private key of type ED25519"},
        {"jwt,sign-method=ES256,priv-key=@/p521.key", "521-bit curve"},
        {"jwt,sign-method=EdDSA,priv-key=@/ed.key,pub-key=@/other.pub", "not a key pair"},
        {"jwt,sign-method=EdDSA,priv-key=@/ed.key,ttl=soon", "invalid duration"},
    };
    struct bed bed;
    open_bed(&bed);
    make_pair(&bed, "ed", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    make_pair(&bed, "other", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    make_pair(&bed, "p521", EVP_EC_gen("P-521"));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct auth_signer *signer;
        const char *reason = try_open(&bed, cases[i].options, &signer);
        assert_non_null(reason);
        if (strstr(reason, cases[i].reason) == NULL) {
            fail_msg("%s: %s", cases[i].options, reason);
        }
    }
    assert_null(must_open(&bed, "simple"));
    close_bed(&bed);
}

static void test_an_rsa_key_of_any_size_signs_or_is_refused(void **state)
{
    (void)state;
    struct bed bed;
    struct auth_signer *signer;
    EVP_PKEY *large = NULL;
    EVP_PKEY_CTX *settings = EVP_PKEY_CTX_new_id(EVP_PKEY_RSA, NULL);
    assert_true(EVP_PKEY_keygen_init(settings) == 1 && EVP_PKEY_CTX_set_rsa_keygen_bits(settings, 8256) == 1 &&
                EVP_PKEY_CTX_set_rsa_keygen_primes(settings, 5) == 1 && EVP_PKEY_keygen(settings, &large) == 1);
    EVP_PKEY_CTX_free(settings);
    open_bed(&bed);
    make_pair(&bed, "large", large);
    make_pair(&bed, "small", EVP_RSA_gen(1024));
    assert_non_null(strstr(try_open(&bed, "jwt,sign-method=PS512,priv-key=@/small.key", &signer), "1024-bit key"));
    static const char *const usable[] = {"jwt,sign-method=PS384,priv-key=@/small.key",
                                         "jwt,sign-method=RS256,priv-key=@/large.key"};
    for (size_t i = 0; i < 2; i++) {
        signer = must_open(&bed, usable[i]);
        assert_int_equal(read_token(signer, sign(&bed, signer)), 0);
        token_signer_free(signer);
    }
    close_bed(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_rsa_key_of_any_size_signs_or_is_refused),
        cmocka_unit_test(test_each_method_reads_what_it_signs_and_nothing_else),
        cmocka_unit_test(test_a_public_key_alone_only_reads_and_a_token_ends),
        cmocka_unit_test(test_a_token_must_say_a_user_and_a_revision),
        cmocka_unit_test(test_bad_options_are_told_with_what_would_be_right),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
