/* Loads the certificate, the private key and the trusted CAs from PEM files into a TLS context. */
#include "base/log.h"
#include "base/net/tls/tls_impl.h"
#include "base/os/read_file.h"
#include "base/text/pem.h"
#include <errno.h>
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define MAX_FILE_BYTES ((size_t)64 << 20)
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

__attribute__((format(printf, 2, 3))) static bool refuse(char **reason, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (vasprintf(reason, format, args) < 0) {
        abort();
    }
    va_end(args);
    ERR_clear_error();
    return false;
}

typedef bool pem_loader(SSL_CTX *context, struct pem_reader *pem, const struct tls_options *o, char **reason);

static bool load(SSL_CTX *context, const char *path, pem_loader *loader, const struct tls_options *o, bool *damaged,
                 char **reason)
{
    struct buffer text = {0};
    const char *call;
    int error = read_file(path, MAX_FILE_BYTES, &text, &call);
    bool loaded = error == 0 || refuse(reason, "%s %s: %s", call, path,
                                       error == ENOENT ? "no such file or directory" : strerror(error));
    if (loaded) {
        size_t mark = bytes_has_prefix(buffer_bytes(&text), bytes_str(BYTE_ORDER_MARK)) ? strlen(BYTE_ORDER_MARK) : 0;
        struct pem_reader pem = {.data = text.data + mark, .len = text.len - mark};
        loaded = loader(context, &pem, o, reason);
        *damaged = pem.damaged > 0;
        if (loaded && *damaged) {
            log_warn("ignored a damaged PEM block; repair or remove it", log_str("path", path));
        }
    }
    OPENSSL_cleanse(text.data, text.len);
    buffer_free(&text);
    return loaded;
}

/* Advances der past the certificate. Returns NULL if it is malformed. */
static X509 *parse_certificate(struct bytes *der)
{
    const unsigned char *at = der->data;
    X509 *certificate = X509_new_ex(tls_library(), NULL);
    if (d2i_X509(&certificate, &at, (long)der->len) == NULL) {
        X509_free(certificate);
        return NULL;
    }
    *der = bytes_skip(*der, (size_t)(at - der->data));
    return certificate;
}

static bool has_label(const struct pem_block *block, const char *label)
{
    return bytes_equal(block->label, bytes_str(label));
}

static bool load_chain(SSL_CTX *context, struct pem_reader *pem, const struct tls_options *o, char **reason)
{
    size_t count = 0;
    for (struct pem_block block; pem_next(pem, &block);) {
        if (!has_label(&block, "CERTIFICATE") && !has_label(&block, "X509 CERTIFICATE") &&
            !(count == 0 && has_label(&block, "TRUSTED CERTIFICATE"))) {
            continue;
        }
        X509 *certificate = parse_certificate(&block.content);
        if (certificate == NULL) {
            return refuse(reason, "x509: malformed certificate (%s)", o->cert_file);
        }
        bool added = count++ == 0 ? SSL_CTX_use_certificate(context, certificate) == 1
                                  : SSL_CTX_add1_chain_cert(context, certificate) == 1;
        X509_free(certificate);
        if (!added) {
            return refuse(reason, "tls: the certificate's key is too short or of an unsupported type (%s)",
                          o->cert_file);
        }
    }
    return count > 0 || refuse(reason, "tls: failed to find any PEM data in certificate input (%s)", o->cert_file);
}

static bool is_private_key(const struct pem_block *block)
{
    struct bytes label = block->label, suffix = bytes_str(" PRIVATE KEY");
    return has_label(block, "PRIVATE KEY") ||
           (label.len >= suffix.len && bytes_equal(bytes_skip(label, label.len - suffix.len), suffix));
}

/* As in Go, the content decides between PKCS #1, PKCS #8 and SEC 1, whatever the label says. */
static bool load_key(SSL_CTX *context, struct pem_reader *pem, const struct tls_options *o, char **reason)
{
    struct pem_block block;
    bool found = false;
    while (!found && pem_next(pem, &block)) {
        found = is_private_key(&block);
    }
    EVP_PKEY *key = found ? d2i_AutoPrivateKey(NULL, &block.content.data, (long)block.content.len) : NULL;
    if (key == NULL) {
        return refuse(reason, "tls: failed to parse private key (%s)", o->key_file);
    }
    bool matches = SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1;
    EVP_PKEY_free(key);
    return matches || refuse(reason, "tls: private key does not match public key (%s, %s)", o->cert_file, o->key_file);
}

/* Every block must be a certificate: skipping one would reject clients that the operator means to trust. */
static bool load_authorities(SSL_CTX *context, struct pem_reader *pem, const struct tls_options *o, char **reason)
{
    bool added = false;
    for (struct pem_block block; pem_next(pem, &block);) {
        X509 *authority = parse_certificate(&block.content);
        added = authority != NULL && block.content.len == 0 &&
                X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority) == 1 &&
                (!o->server || SSL_CTX_add_client_CA(context, authority) == 1);
        X509_free(authority);
        if (!added) {
            break;
        }
    }
    return added ||
           refuse(reason,
                  "x509: malformed certificate (%s: the file must contain certificates and no other PEM blocks)",
                  o->ca_file);
}

/* OpenSSL's default paths are those of the system that it was built for. They may be missing if a static program runs
 * on another distribution, or on Debian without the openssl package. The fallback is the bundles that Go reads. */
static bool load_system_authorities(SSL_CTX *context, char **reason)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Red Hat */
        "/etc/ssl/cert.pem",
    };
    bool chosen = getenv(X509_get_default_cert_file_env()) != NULL || getenv(X509_get_default_cert_dir_env()) != NULL;
    if (SSL_CTX_set_default_verify_paths(context) != 1) {
        return refuse(reason, "x509: no system certificates");
    }
    for (size_t i = 0;
         !chosen && access(X509_get_default_cert_dir(), F_OK) != 0 && i < sizeof bundles / sizeof *bundles; i++) {
        chosen = SSL_CTX_load_verify_file(context, bundles[i]) == 1;
    }
    ERR_clear_error();
    return true;
}

bool tls_files_load(SSL_CTX *context, const struct tls_options *o, bool *ca_damaged, char **reason)
{
    bool damaged;
    if (*o->cert_file != '\0' && !(load(context, o->cert_file, load_chain, o, &damaged, reason) &&
                                   load(context, o->key_file, load_key, o, &damaged, reason))) {
        return false;
    }
    if (!o->verify) {
        return true;
    }
    return *o->ca_file == '\0' ? load_system_authorities(context, reason)
                               : load(context, o->ca_file, load_authorities, o, ca_damaged, reason);
}
