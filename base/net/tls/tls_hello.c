/* Inspects the ClientHello and reports unsupported versions, cipher suites and protocols with Go's error texts. */
#include "base/net/tls/tls_impl.h"
#include "base/text/gotext.h"

#define LATEST 0x0304

static unsigned number_at(struct bytes list, size_t at)
{
    return (unsigned)list.data[at] << 8 | list.data[at + 1];
}

void tls_hello_numbers(struct bytes list, struct buffer *out)
{
    buffer_append(out, "[", 1);
    for (size_t at = 0; at + 2 <= list.len; at += 2) {
        buffer_printf(out, at == 0 ? "%x" : " %x", number_at(list, at));
    }
    buffer_append(out, "]", 1);
}

void tls_hello_protocols(struct bytes list, struct buffer *out)
{
    buffer_append(out, "[", 1);
    for (size_t at = 0; at < list.len && list.data[at] < list.len - at; at += 1 + (size_t)list.data[at]) {
        if (at > 0) {
            buffer_append(out, " ", 1);
        }
        gotext_quote(out, bytes_of(list.data + at + 1, list.data[at]));
    }
    buffer_append(out, "]", 1);
}

bool tls_hello_versions(struct bytes extension, unsigned legacy, unsigned min, unsigned max, struct buffer *offered)
{
    static const uint8_t all[] = {3, 4, 3, 3, 3, 2, 3, 1};
    struct bytes list = bytes_of(all, sizeof all);
    if (extension.len > 0) {
        size_t len = extension.data[0] < extension.len ? extension.data[0] : extension.len - 1;
        list = bytes_of(extension.data + 1, len);
    }
    while (extension.len == 0 && list.len > 0 && number_at(list, 0) > legacy) {
        list = bytes_skip(list, 2); /* without the extension, it offers all versions up to `legacy` */
    }
    for (size_t at = 0; at + 2 <= list.len; at += 2) {
        if (number_at(list, at) >= min && number_at(list, at) <= max) {
            return true;
        }
    }
    tls_hello_numbers(list, offered);
    return false;
}

/* The ClientHello callback. It checks the versions before OpenSSL does, to fail with Go's error text. */
static int check_hello(SSL *ssl, int *alert, void *arg)
{
    struct buffer offered = {0};
    const unsigned char *data = NULL;
    size_t len = 0;
    long min = SSL_get_min_proto_version(ssl), max = SSL_get_max_proto_version(ssl);
    (void)arg;
    SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_supported_versions, &data, &len);
    if (tls_hello_versions(bytes_of(data, len), SSL_client_hello_get0_legacy_version(ssl), (unsigned)min,
                           max == 0 ? LATEST : (unsigned)max, &offered)) {
        return SSL_CLIENT_HELLO_SUCCESS;
    }
    tls_refuse(SSL_get_app_data(ssl), NET_FAILURE_HANDSHAKE, "tls: client offered only unsupported versions: %.*s",
               (int)offered.len, (const char *)offered.data);
    buffer_free(&offered);
    *alert = SSL_AD_PROTOCOL_VERSION;
    return SSL_CLIENT_HELLO_ERROR;
}

static int choose_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_len, const unsigned char *in,
                           unsigned in_len, void *arg)
{
    const struct tls_options *options = arg;
    const char *known = options->http2 ? "\2h2\10http/1.1" : "\10http/1.1\2h2";
    struct buffer offered = {0};
    if (SSL_select_next_proto((unsigned char **)(uintptr_t)out, out_len, (const unsigned char *)known,
                              (unsigned)strlen(known), in, in_len) == OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_OK;
    }
    tls_hello_protocols(bytes_of(in, in_len), &offered);
    tls_refuse(SSL_get_app_data(ssl), NET_FAILURE_HANDSHAKE,
               "tls: client requested unsupported application protocols (%.*s)", (int)offered.len,
               (const char *)offered.data);
    buffer_free(&offered);
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

void tls_hello_init(SSL_CTX *context, const struct tls_options *options)
{
    SSL_CTX_set_client_hello_cb(context, check_hello, NULL);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, (void *)(uintptr_t)options);
}
