/* What tests/interop/chains cannot reach: the system's trusted CAs, and certificates that kedge would not present. */
#include "base/net/tls/tls_impl.h"
#include "tests/support/certificates.h"
#include <openssl/err.h>
#include <openssl/pem.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define FLIGHTS 4

static struct certificate authority, leaf;
static char directory[] = "/tmp/kedge-roots.XXXXXX", bundle[64], hashed[64];

/* Returns "ok", or why kedge rejects an OpenSSL peer that presents the leaf. kedge trusts the system's CAs. */
static const char *verdict(bool server)
{
    static char text[512];
    const struct tls_options options = {
        .cert_file = "", .key_file = "", .ca_file = "", .crl_file = "", .verify = true, .server = server};
    char *reason = NULL, host[] = "localhost";
    struct tls *tls = tls_new(&options, &reason);
    assert_non_null(tls);
    struct tls_verify_result diagnosis = {.tls = tls, .host = server ? NULL : host};
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    SSL_CTX_set_security_level(context, 0);
    SSL_CTX_set_max_proto_version(context, TLS1_2_VERSION); /* TLS 1.3 cannot sign with a very short RSA key */
    assert_int_equal(SSL_CTX_use_cert_and_key(context, leaf.x509, leaf.key, NULL, 1), 1);
    SSL *own = tls_session(tls), *other = SSL_new(context);
    BIO *own_bio, *other_bio;
    assert_int_equal(BIO_new_bio_pair(&own_bio, 0, &other_bio, 0), 1);
    SSL_set_bio(own, own_bio, own_bio);
    SSL_set_bio(other, other_bio, other_bio);
    SSL_set_app_data(own, &diagnosis);
    SSL_set_accept_state(server ? own : other);
    SSL_set_connect_state(server ? other : own);
    assert_true(!server || SSL_use_cert_and_key(own, authority.x509, authority.key, NULL, 1) == 1);
    for (int i = 0; i < FLIGHTS && diagnosis.failure == NULL; i++) {
        SSL_do_handshake(other);
        SSL_do_handshake(own);
    }
    assert_true(diagnosis.failure != NULL || SSL_is_init_finished(own));
    snprintf(text, sizeof text, "%s", diagnosis.failure == NULL ? "ok" : diagnosis.failure);
    SSL_free(own);
    SSL_free(other);
    SSL_CTX_free(context);
    X509_free(diagnosis.shown);
    free(diagnosis.failure);
    tls_free(tls);
    ERR_clear_error();
    return text;
}

/* Makes this file the only one with a trusted CA. */
static void install(const char *path, int (*encode)(FILE *, const X509 *))
{
    unlink(bundle);
    unlink(hashed);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(encode(file, authority.x509), 1);
    fclose(file);
}

static void test_system_roots_come_from_the_file_or_the_directory(void **state)
{
    (void)state;
    assert_non_null(strstr(verdict(false), "unknown authority"));
    install(bundle, PEM_write_X509);
    assert_string_equal(verdict(false), "ok");
    install(hashed, PEM_write_X509);
    assert_string_equal(verdict(false), "ok");
    assert_string_equal(verdict(true), "ok");
}

/* Fedora's ca-bundle.trust.crt lists distrusted CAs and CAs for email in this form. */
static void test_a_system_root_is_trusted_only_for_its_purposes(void **state)
{
    (void)state;
    X509_add1_trust_object(authority.x509, OBJ_nid2obj(NID_server_auth));
    install(bundle, PEM_write_X509_AUX);
    assert_string_equal(verdict(false), "ok");
    assert_non_null(strstr(verdict(true), "unknown authority"));
    X509_trust_clear(authority.x509);
    X509_add1_reject_object(authority.x509, OBJ_nid2obj(NID_server_auth));
    install(hashed, PEM_write_X509_AUX);
    assert_non_null(strstr(verdict(false), "unknown authority"));
}

static void use_rsa_key(unsigned bits)
{
    EVP_PKEY_free(leaf.key);
    leaf.key = EVP_RSA_gen(bits);
    assert_int_equal(X509_set_pubkey(leaf.x509, leaf.key), 1);
    assert_true(X509_sign(leaf.x509, authority.key, EVP_sha256()) > 0);
}

static void test_a_leaf_with_a_short_rsa_key_is_rejected(void **state)
{
    (void)state;
    install(bundle, PEM_write_X509);
    use_rsa_key(1024);
    assert_string_equal(verdict(true), "ok");
    assert_string_equal(verdict(false), "ok");
    use_rsa_key(768);
    assert_non_null(strstr(verdict(true), "fewer than 1024 bits"));
    assert_non_null(strstr(verdict(false), "fewer than 1024 bits"));
}

static int set_up(void **state)
{
    (void)state;
    authority = certificate_make(&(struct certificate_wish){.name = "ca", .authority = true});
    leaf = certificate_make(&(struct certificate_wish){.name = "leaf", .issuer = &authority, .names = "DNS:localhost"});
    snprintf(bundle, sizeof bundle, "%s/bundle.pem", directory);
    snprintf(hashed, sizeof hashed, "%s/%08lx.0", directory, X509_subject_name_hash(authority.x509));
    return setenv("SSL_CERT_FILE", bundle, 1) | setenv("SSL_CERT_DIR", directory, 1);
}

static int tear_down(void **state)
{
    (void)state;
    unlink(bundle);
    unlink(hashed);
    certificate_free(&leaf);
    certificate_free(&authority);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_system_roots_come_from_the_file_or_the_directory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_system_root_is_trusted_only_for_its_purposes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_leaf_with_a_short_rsa_key_is_rejected, set_up, tear_down),
    };
    if (mkdtemp(directory) == NULL) {
        return 1;
    }
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rmdir(directory);
    return failed;
}
