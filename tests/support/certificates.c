#include "tests/support/certificates.h"
#include "base/check.h"
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void extend(X509 *x509, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, x509, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    CHECK(extension != NULL && X509_add_ext(x509, extension, -1) == 1, "%s", value);
    X509_EXTENSION_free(extension);
}

static EVP_PKEY *make_key(const char *kind)
{
    return kind == NULL                  ? EVP_EC_gen("P-256")
           : strcmp(kind, "RSA") == 0    ? EVP_RSA_gen(2048)
           : strncmp(kind, "P-", 2) == 0 ? EVP_EC_gen(kind)
                                         : EVP_PKEY_Q_keygen(NULL, NULL, kind);
}

struct certificate certificate_make(const struct certificate_wish *wish)
{
    struct certificate made = {.x509 = X509_new(), .key = make_key(wish->key)};
    const struct certificate *issuer = wish->issuer == NULL ? &made : wish->issuer;
    X509_NAME *subject = X509_get_subject_name(made.x509);
    bool now = wish->from_s == 0 && wish->to_s == 0;
    X509_set_version(made.x509, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(made.x509), wish->serial == 0 ? 1 : wish->serial);
    X509_gmtime_adj(X509_getm_notBefore(made.x509), now ? -3600 : wish->from_s);
    X509_gmtime_adj(X509_getm_notAfter(made.x509), now ? 3600 : wish->to_s);
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const unsigned char *)wish->name,
                               wish->name_bytes == 0 ? -1 : wish->name_bytes, -1, 0);
    X509_set_issuer_name(made.x509, X509_get_subject_name(issuer->x509));
    X509_set_pubkey(made.x509, made.key);
    extend(made.x509, issuer->x509, NID_basic_constraints, wish->authority ? "critical,CA:TRUE" : "critical,CA:FALSE");
    if (wish->names != NULL) {
        extend(made.x509, issuer->x509, NID_subject_alt_name, wish->names);
    }
    if (wish->use != NULL) {
        extend(made.x509, issuer->x509, NID_ext_key_usage, wish->use);
    }
    CHECK(X509_sign(made.x509, issuer->key, EVP_PKEY_is_a(issuer->key, "ED25519") ? NULL : EVP_sha256()) > 0);
    return made;
}

void certificate_free(struct certificate *certificate)
{
    X509_free(certificate->x509);
    EVP_PKEY_free(certificate->key);
    *certificate = (struct certificate){0};
}

static FILE *create(const char *directory, const char *name, const char *ending, char path[512])
{
    char part[512];
    snprintf(path, 512, "%s/%s%s", directory, name, ending);
    snprintf(part, sizeof part, "%s.part", path);
    FILE *file = fopen(part, "we");
    CHECK(file != NULL, "%s", part);
    return file;
}

/* As renewals do it: the new file takes the old one's name. */
static void settle(FILE *file, const char *path)
{
    char part[600];
    snprintf(part, sizeof part, "%s.part", path);
    CHECK(fclose(file) == 0 && rename(part, path) == 0, "%s", path);
}

void certificate_save(const struct certificate *certificate, const char *directory, const char *name)
{
    char path[512];
    FILE *file = create(directory, name, ".crt", path);
    CHECK(PEM_write_X509(file, certificate->x509) == 1);
    settle(file, path);
    file = create(directory, name, ".key", path);
    CHECK(PEM_write_PrivateKey(file, certificate->key, NULL, NULL, 0, NULL, NULL) == 1);
    settle(file, path);
}

void certificate_revoke(const struct certificate *certificate, const struct certificate *issuer, const char *directory,
                        const char *name)
{
    char path[512];
    X509_CRL *list = X509_CRL_new();
    X509_REVOKED *revoked = X509_REVOKED_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    X509_CRL_set_version(list, 1);
    X509_CRL_set_issuer_name(list, X509_get_subject_name(issuer->x509));
    X509_CRL_set1_lastUpdate(list, now);
    X509_REVOKED_set_serialNumber(revoked, X509_get_serialNumber(certificate->x509));
    X509_REVOKED_set_revocationDate(revoked, now);
    X509_CRL_add0_revoked(list, revoked);
    CHECK(X509_CRL_sign(list, issuer->key, EVP_sha256()) > 0);
    FILE *file = create(directory, name, "", path);
    CHECK(i2d_X509_CRL_fp(file, list) == 1);
    settle(file, path);
    ASN1_TIME_free(now);
    X509_CRL_free(list);
}
