/* Certificates of strangers: whatever their names are, they are compared and written down. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include "base/net/tls/tls_x509.h"
#include <openssl/err.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void refuse(X509 *certificate, const char *host)
{
    struct tls_verify_result diagnosis = {0};
    if (!tls_names_have(certificate, host)) {
        tls_names_refuse(&diagnosis, certificate, host);
        CHECK(diagnosis.failure != NULL);
    }
    free(diagnosis.failure);
}

/* The certificate is its own issuer, so its constraints and policies apply to it. */
static void verify(struct arena *arena, X509 *certificate)
{
    X509 *const chain[] = {certificate, certificate, certificate};
    int64_t budget = 10000;
    if (tls_syntax_error(certificate) == NULL) {
        tls_has_unhandled_extension(certificate);
        tls_signature_error(certificate, certificate);
        tls_constraints_error(arena, chain, 3, &budget);
        tls_policies_valid(chain, 3, &budget);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"a"};
    static const struct tls_options options = {.names = names, .name_count = 1};
    X509 *certificate = d2i_X509(NULL, &data, (long)size);
    struct arena arena = {0};
    if (certificate != NULL) {
        OPENSSL_free((void *)(uintptr_t)tls_common_name(certificate).data);
        tls_names_text(&arena, tls_names(&arena, certificate, false));
        tls_names_text(&arena, tls_names(&arena, certificate, true));
        tls_names_allowed(certificate, &options);
        refuse(certificate, "localhost");
        refuse(certificate, "127.0.0.1");
        refuse(certificate, "");
        verify(&arena, certificate);
    }
    X509_free(certificate);
    arena_free(&arena);
    ERR_clear_error();
    return 0;
}
