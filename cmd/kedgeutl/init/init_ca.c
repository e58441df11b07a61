/* Creates or loads the CA of `kedgeutl init`, and issues member and client certificates. */
#include "cmd/kedgeutl/init/init_ca.h"

#include "base/check.h"
#include "server/security/x509_issue.h"
#include <errno.h>
#include <limits.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <time.h>

enum { CLOCK_SKEW_S = 3600 };

static EVP_PKEY *new_key(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    CHECK(key != NULL);
    return key;
}

/* Frees the BIO. */
static const char *text_of(struct arena *arena, BIO *memory)
{
    char *data;
    long len = BIO_get_mem_data(memory, &data);
    const char *text = arena_printf(arena, "%.*s", (int)len, data);
    BIO_free(memory);
    return text;
}

const char *init_certificate_pem(struct arena *arena, const X509 *certificate)
{
    BIO *out = BIO_new(BIO_s_mem());
    CHECK(out != NULL && PEM_write_bio_X509(out, certificate) == 1);
    return text_of(arena, out);
}

static void add_certificate(struct init_tree *tree, const char *directory, const char *name, const X509 *certificate)
{
    init_tree_add(tree, directory, name, INIT_PUBLIC, init_certificate_pem(tree->arena, certificate));
}

static void add_key(struct init_tree *tree, const char *directory, const char *name, const EVP_PKEY *key)
{
    BIO *out = BIO_new(BIO_s_mem());
    CHECK(out != NULL && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1);
    init_tree_add(tree, directory, name, INIT_SECRET, text_of(tree->arena, out));
}

static const char *date_of(struct arena *arena, const struct tm *utc)
{
    return arena_printf(arena, "%04d-%02d-%02d", utc->tm_year + 1900, utc->tm_mon + 1, utc->tm_mday);
}

static time_t issued_expiry(const struct init_ca *ca)
{
    return time(NULL) + (time_t)ca->days * INIT_DAY_S;
}

const char *init_ca_issued_expiry(const struct init_ca *ca, struct arena *arena)
{
    struct tm utc;
    const time_t expiry = issued_expiry(ca);
    return date_of(arena, gmtime_r(&expiry, &utc));
}

/* --- the CA ------------------------------------------------------------------------------------------------------- */

static X509 *self_sign(const X509_NAME *subject, EVP_PKEY *key, int backdated_s)
{
    const struct x509_profile profile = {.key_usage = "critical,keyCertSign,cRLSign",
                                         .basic_constraints = "critical,CA:TRUE,pathlen:0",
                                         .days = INIT_CA_DAYS,
                                         .backdated_s = backdated_s,
                                         .digest = EVP_sha256()};
    return x509_issue(subject, key, &profile, NULL, NULL);
}

void init_ca_create(struct init_ca *ca, struct init_tree *tree, const char *cluster_name)
{
    X509_NAME *subject = x509_subject(cluster_name, "kedge-ca");
    ca->key = new_key();
    ca->certificate = self_sign(subject, ca->key, CLOCK_SKEW_S);
    X509_NAME_free(subject);
    add_certificate(tree, "ca", "ca.crt", ca->certificate);
    add_key(tree, "ca", "ca.key", ca->key);
}

/* How long ago the certificate became valid. */
static int age_s(const X509 *certificate)
{
    int days = 0, seconds = 0;
    ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate), NULL);
    return days < 0 || seconds < 0 ? 0 : days < INT_MAX / INIT_DAY_S - 1 ? days * INIT_DAY_S + seconds : INT_MAX;
}

/* Members take the CA whose validity starts last for the new one, so it is backdated less than the old one. */
void init_ca_create_successor(struct init_ca *ca, const struct init_ca *old, struct init_tree *tree)
{
    char cluster[65] = "";
    uint16_t random;
    struct tm utc;
    const time_t now = time(NULL);
    const int half_age_s = age_s(old->certificate) / 2;
    CHECK(RAND_bytes((unsigned char *)&random, sizeof random) == 1);
    X509_NAME_get_text_by_NID(X509_get_subject_name(old->certificate), NID_organizationName, cluster, sizeof cluster);
    X509_NAME *subject =
        x509_subject(*cluster == '\0' ? NULL : cluster,
                     arena_printf(tree->arena, "kedge-ca-%s-%04x", date_of(tree->arena, gmtime_r(&now, &utc)), random));
    ca->key = new_key();
    ca->certificate = self_sign(subject, ca->key, half_age_s < CLOCK_SKEW_S ? half_age_s : CLOCK_SKEW_S);
    X509_NAME_free(subject);
    add_certificate(tree, ".", "ca.crt", ca->certificate);
    add_key(tree, ".", "ca.key", ca->key);
}

static const char *read_pair(struct init_ca *ca, struct arena *arena, const char *cert_path, const char *key_path)
{
    FILE *file = fopen(cert_path, "re");
    if (file == NULL) {
        return arena_printf(arena, "cannot read the CA certificate %s: %s", cert_path, strerror(errno));
    }
    ca->certificate = PEM_read_X509(file, NULL, NULL, INIT_NO_PASSWORD);
    fclose(file);
    if (ca->certificate == NULL) {
        return arena_printf(arena, "%s is not a PEM certificate", cert_path);
    }
    file = fopen(key_path, "re");
    if (file == NULL) {
        const int error = errno;
        ca->missing_key = arena_printf(arena, "cannot read the CA key %s: %s; put it back to issue certificates",
                                       key_path, strerror(error));
        return error == ENOENT ? NULL : ca->missing_key;
    }
    ca->key = PEM_read_PrivateKey(file, NULL, NULL, INIT_NO_PASSWORD);
    fclose(file);
    return ca->key != NULL ? NULL : arena_printf(arena, "%s is not an unencrypted PEM private key", key_path);
}

const char *init_ca_load(struct init_ca *ca, struct arena *arena, const char *directory)
{
    const char *cert_path = arena_printf(arena, "%s/ca.crt", directory);
    const char *key_path = arena_printf(arena, "%s/ca.key", directory);
    const char *error = read_pair(ca, arena, cert_path, key_path);
    if (error != NULL) {
        return error;
    }
    if (ca->key != NULL && X509_check_private_key(ca->certificate, ca->key) != 1) {
        return arena_printf(
            arena, "%s is not the key of %s; if the CA was rotated in another copy of the directory, get its key",
            key_path, cert_path);
    }
    struct tm utc;
    const ASN1_TIME *not_after = X509_get0_notAfter(ca->certificate);
    if (X509_check_ca(ca->certificate) != 1 || X509_self_signed(ca->certificate, 1) != 1 ||
        X509_get0_subject_key_id(ca->certificate) == NULL || !EVP_PKEY_is_a(X509_get0_pubkey(ca->certificate), "EC") ||
        ASN1_TIME_to_tm(not_after, &utc) != 1) {
        return arena_printf(arena, "%s is not a self-signed ECDSA CA, as init creates it", cert_path);
    }
    return NULL;
}

bool init_ca_lasts(const struct init_ca *ca, const X509 *certificate)
{
    const time_t days = ca->days > INIT_RENEW_DAYS ? ca->days : INIT_RENEW_DAYS;
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), time(NULL) + days * INIT_DAY_S) > 0;
}

void init_ca_set_days(struct init_ca *ca, struct arena *arena, int days)
{
    ca->days = days;
    if (ca->key != NULL && !init_ca_lasts(ca, ca->certificate)) {
        struct tm utc;
        CHECK(ASN1_TIME_to_tm(X509_get0_notAfter(ca->certificate), &utc) == 1);
        /* It keeps its start, or it would look newer than its successor in a rotation. */
        X509 *extended = self_sign(X509_get_subject_name(ca->certificate), ca->key, age_s(ca->certificate));
        X509_free(ca->certificate);
        ca->certificate = extended;
        ca->old_expiry = date_of(arena, &utc);
    }
}

void init_ca_free(struct init_ca *ca)
{
    X509_free(ca->certificate);
    EVP_PKEY_free(ca->key);
}

const char *init_certificate_subject(struct arena *arena, const X509 *certificate)
{
    BIO *out = BIO_new(BIO_s_mem());
    CHECK(out != NULL && X509_NAME_print_ex(out, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253) >= 0);
    return text_of(arena, out);
}

/* --- issuing certificates ----------------------------------------------------------------------------------------- */

static void issue(const struct init_ca *ca, struct init_tree *tree, const char *directory, const char *file,
                  const char *common_name, const char *alt_names)
{
    const struct x509_profile profile = {
        .key_usage = "critical,digitalSignature",
        .extended_key_usage = alt_names == NULL ? "clientAuth" : "serverAuth,clientAuth",
        .basic_constraints = "critical,CA:FALSE",
        .alt_names = alt_names,
        .days = ca->days,
        .backdated_s = CLOCK_SKEW_S,
        .digest = EVP_sha256(),
    };
    EVP_PKEY *key = new_key();
    X509_NAME *subject = x509_subject(NULL, common_name);
    X509 *certificate = x509_issue(subject, key, &profile, ca->certificate, ca->key);
    add_certificate(tree, directory, arena_printf(tree->arena, "%s.crt", file), certificate);
    add_key(tree, directory, arena_printf(tree->arena, "%s.key", file), key);
    X509_free(certificate);
    X509_NAME_free(subject);
    EVP_PKEY_free(key);
}

/* `names` has a comma before and after each name. */
static const char *with_host(struct arena *arena, const char *names, const char *host)
{
    const char *entry = arena_printf(arena, ",%s:%s,", init_host_is_address(host) ? "IP" : "DNS", host);
    return strstr(names, entry) != NULL ? names : arena_printf(arena, "%s%s", names, entry + 1);
}

void init_ca_issue_member(const struct init_ca *ca, struct init_tree *tree, const char *directory,
                          const struct init_member *member)
{
    /* For SSH tunnels, and because members on one machine connect to each other from 127.0.0.1 or ::1. */
    static const char *const loopback[] = {"localhost", "127.0.0.1", "::1"};
    struct arena *arena = tree->arena;
    const char *names = ",";
    for (size_t i = 0; i < member->peer_urls.count; i++) {
        names = with_host(arena, names, member->peer_urls.items[i].host);
    }
    for (size_t i = 0; i < member->client_urls.count; i++) {
        names = with_host(arena, names, member->client_urls.items[i].host);
    }
    for (size_t i = 0; i < sizeof loopback / sizeof loopback[0]; i++) {
        names = with_host(arena, names, loopback[i]);
    }
    issue(ca, tree, directory, "member", INIT_MEMBER_CN,
          arena_printf(arena, "%.*s", (int)strlen(names) - 2, names + 1));
}

void init_ca_issue_client(const struct init_ca *ca, struct init_tree *tree, const char *directory, const char *user)
{
    issue(ca, tree, directory, "client", user, NULL);
}
