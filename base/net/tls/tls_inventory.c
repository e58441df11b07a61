/* Describes the certificates that a TLS context has loaded, so that their expiry can be monitored. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <openssl/err.h>

#define NAME_BYTES 200

/* "CN=m1,O=example". The RFC 2253 format escapes everything but printable ASCII. */
static const char *name_text(struct arena *arena, const X509_NAME *name)
{
    BIO *out = BIO_new(BIO_s_mem());
    char text[NAME_BYTES];
    CHECK(out != NULL);
    X509_NAME_print_ex(out, name, 0, XN_FLAG_RFC2253);
    int len = BIO_read(out, text, sizeof text);
    BIO_free(out);
    return arena_printf(arena, "%.*s", len > 0 ? len : 0, text);
}

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm tm = {0};
    return ASN1_TIME_to_tm(time, &tm) == 1 ? timegm(&tm) : 0;
}

static void add(struct tls_inventory *inventory, const X509 *certificate, enum tls_position position, const char *file)
{
    inventory->items[inventory->count++] =
        (struct tls_certificate){.position = position,
                                 .subject = name_text(&inventory->arena, X509_get_subject_name(certificate)),
                                 .issuer = name_text(&inventory->arena, X509_get_issuer_name(certificate)),
                                 .file = file,
                                 .not_before = seconds_of(X509_get0_notBefore(certificate)),
                                 .not_after = seconds_of(X509_get0_notAfter(certificate))};
    tls_key_id_of(certificate, &inventory->items[inventory->count - 1].key);
}

/* Follows the issuers' names from the leaf. The limit ends the walk at a self-signed certificate or in a cycle. */
static bool is_in_chain(const struct tls_inventory *inventory, const struct tls_certificate *ca)
{
    enum { MAX_DEPTH = 10 };
    const struct tls_certificate *at = inventory->items[0].position == TLS_LEAF ? inventory->items : NULL;
    for (int depth = 0; at != NULL && at != ca && depth < MAX_DEPTH; depth++) {
        const struct tls_certificate *issuer = NULL;
        for (size_t i = 1; i < inventory->count; i++) {
            const struct tls_certificate *candidate = &inventory->items[i];
            if (strcmp(candidate->subject, at->issuer) == 0 &&
                (issuer == NULL || candidate->not_after > issuer->not_after)) {
                issuer = candidate;
            }
        }
        at = issuer;
    }
    return at == ca;
}

static void compare_cas(struct tls_inventory *inventory, size_t first_ca)
{
    int64_t latest = 0;
    const struct tls_certificate *newest = NULL;
    for (size_t i = first_ca; i < inventory->count; i++) {
        latest = inventory->items[i].not_after > latest ? inventory->items[i].not_after : latest;
        newest = newest == NULL || inventory->items[i].not_before > newest->not_before ? &inventory->items[i] : newest;
    }
    for (size_t i = first_ca; i < inventory->count; i++) {
        struct tls_certificate *ca = &inventory->items[i];
        ca->in_chain = is_in_chain(inventory, ca);
        ca->superseded = ca->not_after < latest && !ca->in_chain;
        ca->old = ca->not_before < newest->not_before && memcmp(&ca->key, &newest->key, sizeof ca->key) != 0;
    }
}

void tls_inventory_update(struct tls *tls, SSL_CTX *context, bool ca_damaged)
{
    const struct tls_options *o = &tls->options;
    struct tls_inventory fresh = {.ca_damaged = ca_damaged};
    const X509 *leaf = SSL_CTX_get0_certificate(context);
    STACK_OF(X509) *chain = NULL;
    /* The system's CAs are left out, because the operator does not renew them. */
    STACK_OF(X509) *cas = *o->ca_file == '\0' ? NULL : X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    SSL_CTX_get0_chain_certs(context, &chain);
    int intermediates = chain == NULL ? 0 : sk_X509_num(chain), authorities = cas == NULL ? 0 : sk_X509_num(cas);
    fresh.items = arena_alloc(&fresh.arena, ((size_t)intermediates + (size_t)authorities + 1) * sizeof *fresh.items);
    if (leaf != NULL) {
        add(&fresh, leaf, TLS_LEAF, o->cert_file);
    }
    for (int i = 0; i < intermediates; i++) {
        add(&fresh, sk_X509_value(chain, i), TLS_INTERMEDIATE, o->cert_file);
    }
    size_t first_ca = fresh.count;
    for (int i = 0; i < authorities; i++) {
        add(&fresh, sk_X509_value(cas, i), TLS_CA, o->ca_file);
    }
    compare_cas(&fresh, first_ca);
    sk_X509_pop_free(cas, X509_free);
    ERR_clear_error();

    pthread_mutex_lock(&tls->inventory_lock);
    arena_free(&tls->inventory.arena);
    tls->inventory = fresh;
    pthread_mutex_unlock(&tls->inventory_lock);
}

struct tls_certificate *tls_certificates(struct tls *tls, struct arena *arena, size_t *count)
{
    pthread_mutex_lock(&tls->inventory_lock);
    *count = tls->inventory.count;
    struct tls_certificate *copy = arena_alloc(arena, (*count + 1) * sizeof *copy);
    for (size_t i = 0; i < *count; i++) {
        copy[i] = tls->inventory.items[i];
        copy[i].subject = arena_printf(arena, "%s", copy[i].subject);
        copy[i].issuer = arena_printf(arena, "%s", copy[i].issuer);
    }
    pthread_mutex_unlock(&tls->inventory_lock);
    return copy;
}
