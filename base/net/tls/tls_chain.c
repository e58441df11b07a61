/* Searches depth first for a valid chain from a leaf to a trusted certificate. The order of the candidates and the
 * limit on their number are Go's, so both give up on the same chains and report the same error. */
#include "base/net/tls/tls_x509.h"
#include "base/text/gotext.h"
#include <time.h>

#define MAX_SIGNATURE_CHECKS 100
#define MAX_COMPARISONS 1000000 /* limit on name constraint and policy comparisons */
#define MAX_NAME_BYTES 256      /* limit for an issuer's name in an error text */

struct search {
    struct arena *arena;
    X509_STORE_CTX *store;
    STACK_OF(X509) * intermediates;
    int usage;
    time_t now;
    X509 *chain[MAX_SIGNATURE_CHECKS + 1];
    size_t count;
    int signature_checks;
    int64_t comparisons_left;
    bool found;
    const X509 *anchor;           /* of the chain that was found */
    struct tls_validity validity; /* likewise */
    const char *rejected;         /* why a chain that reached a trusted certificate is not valid */
};

/* The failures among the possible issuers of one certificate. */
struct failures {
    struct tls_chain_error last; /* the error of the last issuer whose signature was valid */
    const char *hint;            /* the first syntax or signature error, with its prefix */
    const X509 *hint_issuer;
};

static struct tls_chain_error invalid(const char *text)
{
    return (struct tls_chain_error){.text = text, .kind = TLS_CHAIN_INVALID};
}

/* --- one certificate ---------------------------------------------------------------------------------------------- */

static time_t seconds_of(const ASN1_TIME *time)
{
    struct tm tm = {0};
    ASN1_TIME_to_tm(time, &tm);
    return timegm(&tm);
}

static const char *format_time(struct arena *arena, time_t seconds)
{
    char text[32];
    struct tm tm;
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&seconds, &tm));
    return arena_printf(arena, "%s", text);
}

/* Checks a certificate as the next one in the chain. */
static struct tls_chain_error check_certificate(const struct search *s, const X509 *certificate, bool intermediate)
{
    if (tls_has_unhandled_extension(certificate)) {
        return invalid("unhandled critical extension");
    }
    time_t start = seconds_of(X509_get0_notBefore(certificate)), end = seconds_of(X509_get0_notAfter(certificate));
    if (s->now < start || s->now >= end) { /* >=, because `now` is rounded down to a second */
        bool early = s->now < start;
        return (struct tls_chain_error){
            .text = arena_printf(s->arena, "certificate has expired or is not yet valid: current time %s is %s %s",
                                 format_time(s->arena, s->now), early ? "before" : "after",
                                 format_time(s->arena, early ? start : end)),
            .kind = TLS_CHAIN_EXPIRED};
    }
    BASIC_CONSTRAINTS *constraints = tls_extension(certificate, NID_basic_constraints);
    bool is_ca = constraints != NULL && constraints->ca != 0;
    int64_t path_length = constraints == NULL ? -1 : tls_integer(constraints->pathlen);
    BASIC_CONSTRAINTS_free(constraints);
    if (intermediate && !is_ca) {
        return invalid("certificate is not authorized to sign other certificates");
    }
    bool too_long = path_length >= 0 && (int64_t)s->count - 1 > path_length;
    return invalid(too_long ? "too many intermediates for path length constraint" : NULL);
}

static bool allows_usage(const X509 *certificate, int usage)
{
    EXTENDED_KEY_USAGE *usages = tls_extension(certificate, NID_ext_key_usage);
    bool allowed = sk_ASN1_OBJECT_num(usages) <= 0;
    for (int i = 0; i < sk_ASN1_OBJECT_num(usages) && !allowed; i++) {
        int nid = OBJ_obj2nid(sk_ASN1_OBJECT_value(usages, i));
        allowed = nid == usage || nid == NID_anyExtendedKeyUsage;
    }
    EXTENDED_KEY_USAGE_free(usages);
    return allowed;
}

/* --- a complete chain --------------------------------------------------------------------------------------------- */

/* The trusted CA is left out, because it can be extended while the connection is open. */
static struct tls_validity validity_of(const struct search *s)
{
    size_t first = 0;
    for (size_t i = 1; i + 1 < s->count; i++) {
        if (seconds_of(X509_get0_notAfter(s->chain[i])) < seconds_of(X509_get0_notAfter(s->chain[first]))) {
            first = i;
        }
    }
    return (struct tls_validity){.not_before = seconds_of(X509_get0_notBefore(s->chain[first])),
                                 .not_after = seconds_of(X509_get0_notAfter(s->chain[first])),
                                 .of_issuer = first > 0};
}

static void check_chain(struct search *s)
{
    const char *error = NULL;
    if (!tls_policies_valid(s->chain, s->count, &s->comparisons_left)) {
        error = "no valid chains built: 1 candidate chains with invalid policies";
    }
    for (size_t i = 0; i < s->count && error == NULL; i++) {
        error = allows_usage(s->chain[i], s->usage) ? NULL : "certificate specifies an incompatible key usage";
    }
    if (error != NULL) {
        s->rejected = s->rejected != NULL ? s->rejected : error;
        return;
    }
    error = tls_constraints_error(s->arena, s->chain, s->count, &s->comparisons_left);
    s->found = error == NULL;
    s->anchor = s->chain[s->count - 1];
    s->validity = validity_of(s);
    if (error != NULL) {
        s->rejected = arena_printf(
            s->arena, "a root or intermediate certificate is not authorized to sign for this name: %s", error);
    }
}

/* --- the search --------------------------------------------------------------------------------------------------- */

static struct bytes encoded_names(const X509 *certificate)
{
    int at = X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1);
    return at < 0 ? (struct bytes){0} : tls_bytes(X509_EXTENSION_get_data(X509_get_ext(certificate, at)));
}

/* A cross-signed certificate counts as the same one, so that the search does not run in circles. */
static bool is_in_chain(const struct search *s, const X509 *candidate)
{
    for (size_t i = 0; i < s->count; i++) {
        const X509 *other = s->chain[i];
        if (tls_same_name(X509_get_subject_name(candidate), X509_get_subject_name(other)) &&
            bytes_equal(tls_bytes(X509_get0_pubkey_bitstr(candidate)), tls_bytes(X509_get0_pubkey_bitstr(other))) &&
            bytes_equal(encoded_names(candidate), encoded_names(other))) {
            return true;
        }
    }
    return false;
}

/* Key IDs only order the candidates: 0 if they are equal, 1 if one is missing, 2 if they differ. */
static int rank(X509 *certificate, X509 *candidate)
{
    const ASN1_OCTET_STRING *wanted = X509_get0_authority_key_id(certificate),
                            *id = X509_get0_subject_key_id(candidate);
    if (wanted == NULL || id == NULL) {
        return wanted == id ? 0 : 1;
    }
    return ASN1_OCTET_STRING_cmp(wanted, id) == 0 ? 0 : 2;
}

static bool is_over(const struct search *s)
{
    return s->found || s->signature_checks > MAX_SIGNATURE_CHECKS;
}

static void note_hint(struct failures *failures, const X509 *issuer, const char *hint)
{
    if (failures->hint == NULL) {
        failures->hint = hint;
        failures->hint_issuer = issuer;
    }
}

static struct tls_chain_error extend(struct search *s);

static void try_issuer(struct search *s, X509 *issuer, bool trusted, struct failures *failures)
{
    if (++s->signature_checks > MAX_SIGNATURE_CHECKS || is_in_chain(s, issuer)) {
        return;
    }
    const char *error = trusted ? tls_syntax_error(issuer) : NULL;
    error =
        error != NULL ? arena_printf(s->arena, "x509: %s", error) : tls_signature_error(s->chain[s->count - 1], issuer);
    if (error != NULL) {
        note_hint(failures, issuer, error);
        return;
    }
    failures->last = check_certificate(s, issuer, !trusted);
    if (failures->last.text != NULL) {
        return;
    }
    s->chain[s->count++] = issuer;
    if (trusted) {
        check_chain(s);
    } else {
        failures->last = extend(s);
    }
    s->count--;
}

static void try_issuers(struct search *s, const STACK_OF(X509) * candidates, bool trusted, struct failures *failures)
{
    X509 *certificate = s->chain[s->count - 1];
    for (int wanted = 0; wanted <= 2; wanted++) {
        for (int i = 0; i < sk_X509_num(candidates) && !is_over(s); i++) {
            X509 *candidate = sk_X509_value(candidates, i);
            if (tls_same_name(X509_get_issuer_name(certificate), X509_get_subject_name(candidate)) &&
                rank(certificate, candidate) == wanted) {
                try_issuer(s, candidate, trusted, failures);
            }
        }
    }
}

static const char *name_of_authority(struct arena *arena, const X509 *authority)
{
    const X509_NAME *subject = X509_get_subject_name(authority);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    at = at >= 0 ? at : X509_NAME_get_index_by_NID(subject, NID_organizationName, -1);
    if (at < 0) {
        return "";
    }
    struct bytes name = tls_bytes(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    return arena_printf(arena, "%.*s", (int)(name.len < MAX_NAME_BYTES ? name.len : MAX_NAME_BYTES),
                        (const char *)name.data);
}

static struct tls_chain_error unknown_authority(struct arena *arena, const struct failures *failures)
{
    const char *text = "certificate signed by unknown authority";
    if (failures->hint != NULL) {
        text =
            arena_printf(arena, "%s (possibly because of %s while trying to verify candidate authority certificate %s)",
                         text, gotext_quoted(arena, failures->hint),
                         gotext_quoted(arena, name_of_authority(arena, failures->hint_issuer)));
    }
    return (struct tls_chain_error){.text = text, .kind = TLS_CHAIN_UNKNOWN_CA};
}

/* The trusted certificates with this subject, which the caller frees. A system's bundle can mark a certificate as
 * distrusted, or as trusted only for other purposes. */
static STACK_OF(X509) * find_trusted(const struct search *s, const X509_NAME *subject)
{
    int purpose = s->usage == NID_client_auth ? X509_TRUST_SSL_CLIENT : X509_TRUST_SSL_SERVER;
    STACK_OF(X509) *found = X509_STORE_CTX_get1_certs(s->store, subject);
    for (int i = sk_X509_num(found) - 1; i >= 0; i--) {
        if (X509_check_trust(sk_X509_value(found, i), purpose, 0) == X509_TRUST_REJECTED) {
            X509_free(sk_X509_delete(found, i));
        }
    }
    return found;
}

/* Tries every issuer of the chain's last certificate. The result matters only if no chain reached a trusted one. */
static struct tls_chain_error extend(struct search *s)
{
    struct failures failures = {0};
    STACK_OF(X509) *trusted = find_trusted(s, X509_get_issuer_name(s->chain[s->count - 1]));
    try_issuers(s, trusted, true, &failures);
    try_issuers(s, s->intermediates, false, &failures);
    if (s->signature_checks > MAX_SIGNATURE_CHECKS) {
        failures.last = invalid("signature check attempts limit reached while verifying certificate chain");
    } else if (failures.last.text == NULL) {
        failures.last = unknown_authority(s->arena, &failures);
    }
    sk_X509_pop_free(trusted, X509_free);
    return failures.last;
}

static bool contains(const STACK_OF(X509) * certificates, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        if (X509_cmp(sk_X509_value(certificates, i), certificate) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_trusted(const struct search *s, const X509 *certificate)
{
    STACK_OF(X509) *trusted = find_trusted(s, X509_get_subject_name(certificate));
    bool found = contains(trusted, certificate);
    sk_X509_pop_free(trusted, X509_free);
    return found;
}

/* The certificates that were sent after the leaf, each once. The caller frees the stack only. */
static STACK_OF(X509) * distinct_intermediates(const X509_STORE_CTX *store)
{
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(store);
    STACK_OF(X509) *distinct = sk_X509_new_null();
    for (int i = 1; i < sk_X509_num(sent); i++) {
        if (!contains(distinct, sk_X509_value(sent, i))) {
            sk_X509_push(distinct, sk_X509_value(sent, i));
        }
    }
    return distinct;
}

struct tls_chain_error tls_chain_verify(struct arena *arena, X509_STORE_CTX *store, int usage)
{
    struct search s = {
        .arena = arena, .store = store, .usage = usage, .now = time(NULL), .comparisons_left = MAX_COMPARISONS};
    X509 *leaf = X509_STORE_CTX_get0_cert(store);
    struct tls_chain_error error = check_certificate(&s, leaf, false);
    if (error.text != NULL) {
        return error;
    }
    s.chain[s.count++] = leaf;
    if (is_trusted(&s, leaf)) {
        check_chain(&s);
    } else {
        s.intermediates = distinct_intermediates(store);
        error = extend(&s);
        sk_X509_free(s.intermediates);
    }
    return s.found              ? (struct tls_chain_error){.anchor = s.anchor, .validity = s.validity}
           : s.rejected != NULL ? invalid(s.rejected)
                                : error;
}
