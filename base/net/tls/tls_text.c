/* Describes handshake failures with the texts that etcd and its clients use (tls.md "What is logged"). */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <openssl/err.h>
#include <stdarg.h>
#include <stdio.h>

/* The other side's alert, as Go names it. */
static const char *alert_text(int alert)
{
    static const struct {
        int alert;
        const char *text;
    } all[] = {
        {10, "unexpected message"},
        {20, "bad record MAC"},
        {40, "handshake failure"},
        {42, "bad certificate"},
        {43, "unsupported certificate"},
        {44, "revoked certificate"},
        {45, "expired certificate"},
        {46, "unknown certificate"},
        {47, "illegal parameter"},
        {48, "unknown certificate authority"},
        {49, "access denied"},
        {50, "error decoding message"},
        {51, "error decrypting message"},
        {70, "protocol version not supported"},
        {71, "insufficient security level"},
        {80, "internal error"},
        {86, "inappropriate fallback"},
        {90, "user canceled"},
        {109, "missing extension"},
        {110, "unsupported extension"},
        {112, "unrecognized name"},
        {116, "certificate required"},
        {120, "no application protocol"},
    };
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (all[i].alert == alert) {
            return all[i].text;
        }
    }
    return NULL;
}

static bool is_about_certificate(int alert)
{
    return (alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) || alert == SSL_AD_UNKNOWN_CA ||
           alert == SSL_AD_CERTIFICATE_REQUIRED;
}

static bool is_not_tls(int reason)
{
    return reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST ||
           reason == SSL_R_HTTPS_PROXY_REQUEST || reason == SSL_R_BAD_RECORD_TYPE ||
           reason == SSL_R_PACKET_LENGTH_TOO_LONG;
}

static const char *own_text(int reason)
{
    switch (reason) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "client didn't provide a certificate";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
        return "server selected unsupported protocol version";
    case SSL_R_NO_SUITABLE_KEY_SHARE:
    case SSL_R_NO_SHARED_GROUPS:
        return "no key exchanges supported by both client and server";
    default:
        return NULL;
    }
}

void tls_refuse(struct tls_verify_result *diagnosis, enum net_failure kind, const char *format, ...)
{
    va_list args;
    if (diagnosis->failure != NULL) {
        return;
    }
    diagnosis->kind = kind;
    va_start(args, format);
    CHECK(vasprintf(&diagnosis->failure, format, args) >= 0);
    va_end(args);
}

static void refuse_suites(SSL *ssl, struct tls_verify_result *diagnosis)
{
    const unsigned char *list = NULL;
    struct buffer offered = {0};
    size_t len = SSL_get0_raw_cipherlist(ssl, &list);
    tls_hello_numbers(bytes_of(list, list == NULL ? 0 : len), &offered);
    tls_refuse(diagnosis, NET_FAILURE_HANDSHAKE,
               "tls: no cipher suite supported by both client and server; client offered: %.*s", (int)offered.len,
               (const char *)offered.data);
    buffer_free(&offered);
}

void tls_explain(SSL *ssl, struct tls_verify_result *diagnosis)
{
    unsigned long error = ERR_peek_error();
    int reason = ERR_GET_REASON(error);
    const char *alert = reason > SSL_AD_REASON_OFFSET ? alert_text(reason - SSL_AD_REASON_OFFSET) : NULL;
    const char *own = own_text(reason);
    const char *text = ERR_reason_error_string(error);
    diagnosis->no_certificate = reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE;
    if (reason == SSL_R_NO_SHARED_CIPHER) {
        refuse_suites(ssl, diagnosis);
    } else if (is_not_tls(reason)) {
        tls_refuse(diagnosis, NET_FAILURE_NOT_TLS, "tls: first record does not look like a TLS handshake");
    } else if (alert != NULL) {
        tls_refuse(diagnosis,
                   is_about_certificate(reason - SSL_AD_REASON_OFFSET) ? NET_FAILURE_REJECTED : NET_FAILURE_HANDSHAKE,
                   "remote error: tls: %s", alert);
    } else {
        tls_refuse(diagnosis, NET_FAILURE_HANDSHAKE, "tls: %s",
                   own != NULL    ? own
                   : text != NULL ? text
                                  : "the handshake failed");
    }
}
