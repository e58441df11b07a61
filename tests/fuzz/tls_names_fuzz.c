/* Certificates of strangers: whatever their names are, they are compared and written down. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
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
    }
    X509_free(certificate);
    arena_free(&arena);
    ERR_clear_error();
    return 0;
}
