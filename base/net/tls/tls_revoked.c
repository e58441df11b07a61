/* Certificate revocation lists (CRLs). As in etcd, only the serial numbers matter; the list's signature is not
 * checked. */
#include "base/net/tls/tls_impl.h"
#include <errno.h>
#include <stdio.h>

static bool has_serial(STACK_OF(X509_REVOKED) * revoked, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_REVOKED_num(revoked); i++) {
        if (ASN1_INTEGER_cmp(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(revoked, i)),
                             X509_get0_serialNumber(certificate)) == 0) {
            return true;
        }
    }
    return false;
}

static void report_revoked(const X509 *certificate, struct tls_verify_result *diagnosis)
{
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    struct buffer hex = {0};
    for (int i = 0; i < ASN1_STRING_length(serial); i++) {
        buffer_printf(&hex, "%02x", ASN1_STRING_get0_data(serial)[i]);
    }
    tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, "transport: certificate serial %.*s revoked", (int)hex.len,
               (const char *)hex.data);
    buffer_free(&hex);
}

static bool none_revoked(X509_CRL *list, SSL *ssl, struct tls_verify_result *diagnosis)
{
    STACK_OF(X509_REVOKED) *revoked = X509_CRL_get_REVOKED(list);
    STACK_OF(X509) *others = SSL_get_peer_cert_chain(ssl); /* on a server, this excludes the leaf */
    const X509 *found = has_serial(revoked, diagnosis->shown) ? diagnosis->shown : NULL;
    for (int i = 0; i < sk_X509_num(others) && found == NULL; i++) {
        found = has_serial(revoked, sk_X509_value(others, i)) ? sk_X509_value(others, i) : NULL;
    }
    if (found != NULL) {
        report_revoked(found, diagnosis);
    }
    return found == NULL;
}

bool tls_not_revoked(SSL *ssl, struct tls_verify_result *diagnosis)
{
    const char *path = diagnosis->tls->options.crl_file;
    if (*path == '\0' || diagnosis->shown == NULL) {
        return true;
    }
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        tls_refuse(diagnosis, NET_FAILURE_OTHER, "open %s: %s", path,
                   errno == ENOENT ? "no such file or directory" : strerror(errno));
        return false;
    }
    X509_CRL *list = d2i_X509_CRL_fp(file, NULL);
    fclose(file);
    if (list == NULL) {
        tls_refuse(diagnosis, NET_FAILURE_OTHER, "x509: malformed crl");
        return false;
    }
    bool good = none_revoked(list, ssl, diagnosis);
    X509_CRL_free(list);
    return good;
}
