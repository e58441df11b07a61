/* Checks that a client's own certificate has no common name. */
#include "base/net/tls/tls_identity.h"
#include "base/net/tls/tls_impl.h"
#include "base/text/escape.h"

char *tls_identity_check_anonymous(struct tls *tls)
{
    char shown[ESCAPE_NAME], *error = NULL;
    pthread_mutex_lock(&tls->lock);
    const X509 *own = SSL_CTX_get0_certificate(tls->context);
    struct bytes name = own == NULL ? (struct bytes){0} : tls_common_name(own);
    pthread_mutex_unlock(&tls->lock);
    if (name.len > 0) {
        error = mem_printf("cert has non empty Common Name (%s): %s: every client of the proxy would act as that user; "
                           "use a certificate without a common name",
                           escape_text_into(shown, sizeof shown, name), tls->options.cert_file);
    }
    OPENSSL_free((void *)(uintptr_t)name.data);
    return error;
}
