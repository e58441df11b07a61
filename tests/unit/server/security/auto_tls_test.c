/* The addresses in a self-signed certificate. */
#include "server/security/auto_tls.h"
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static void test_ipv6_addresses_are_named_without_brackets_or_zone(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct url_list urls, none = {0};
    char directory[] = "/tmp/kedge-auto-tls.XXXXXX";
    assert_non_null(mkdtemp(directory));
    assert_null(url_list_parse(&arena, "https://[::1]:2379,https://[fe80::1%25lo]:2379", &urls));
    const struct auto_tls_pair pair = auto_tls_pair(&arena, directory, &urls, &none, 1);
    FILE *file = fopen(pair.cert_file, "r");
    assert_non_null(file);
    X509 *certificate = PEM_read_X509(file, NULL, NULL, NULL);
    fclose(file);
    assert_int_equal(unlink(pair.cert_file) | unlink(pair.key_file) | rmdir(directory), 0);
    assert_non_null(certificate);
    assert_int_equal(X509_check_ip_asc(certificate, "::1", 0), 1);
    assert_int_equal(X509_check_ip_asc(certificate, "fe80::1", 0), 1);
    assert_int_equal(X509_check_ip_asc(certificate, "::2", 0), 0);
    X509_free(certificate);
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ipv6_addresses_are_named_without_brackets_or_zone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
