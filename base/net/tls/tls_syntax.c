/* Rejects certificates that OpenSSL parses and Go does not, and finds critical extensions that Go does not handle.
 * Anonymous clients reach this code, so no check takes quadratic time. */
#include "base/net/tls/tls_x509.h"
#include <ctype.h>

static bool is_ascii(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] >= 0x80) {
            return false;
        }
    }
    return true;
}

static bool consists_of(struct bytes text, bool letters, const char *others)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c == '\0' || c >= 0x80 || !(isdigit(c) || (letters && isalpha(c)) || strchr(others, c) != NULL)) {
            return false;
        }
    }
    return true;
}

static int compare_objects(const ASN1_OBJECT *const *a, const ASN1_OBJECT *const *b)
{
    return OBJ_cmp(*a, *b);
}

/* Frees the stack, but not the objects. */
static bool has_duplicates(STACK_OF(ASN1_OBJECT) * objects)
{
    bool found = false;
    sk_ASN1_OBJECT_sort(objects);
    for (int i = 1; i < sk_ASN1_OBJECT_num(objects) && !found; i++) {
        found = OBJ_cmp(sk_ASN1_OBJECT_value(objects, i - 1), sk_ASN1_OBJECT_value(objects, i)) == 0;
    }
    sk_ASN1_OBJECT_free(objects);
    return found;
}

/* --- basic fields ------------------------------------------------------------------------------------------------- */

/* OpenSSL has already checked the encoding of UTF8String and BMPString. */
static bool name_valid(const X509_NAME *name)
{
    for (int i = 0; i < X509_NAME_entry_count(name); i++) {
        const ASN1_STRING *value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i));
        int type = ASN1_STRING_type(value);
        bool valid = type == V_ASN1_UTF8STRING || type == V_ASN1_T61STRING || type == V_ASN1_BMPSTRING ||
                     (type == V_ASN1_PRINTABLESTRING && consists_of(tls_bytes(value), true, " '()+,-./:=?*&")) ||
                     (type == V_ASN1_NUMERICSTRING && consists_of(tls_bytes(value), false, " ")) ||
                     (type == V_ASN1_IA5STRING && is_ascii(tls_bytes(value)));
        if (!valid) {
            return false;
        }
    }
    return true;
}

static bool time_valid(const ASN1_TIME *time)
{
    return ASN1_TIME_check(time) == 1 && consists_of(tls_bytes(time), false, "Z+-");
}

static const char *key_error(const X509 *certificate)
{
    ASN1_OBJECT *algorithm;
    X509_ALGOR *identifier;
    const unsigned char *key;
    const void *parameter;
    int len, type;
    X509_PUBKEY_get0_param(&algorithm, &key, &len, &identifier, X509_get_X509_PUBKEY(certificate));
    X509_ALGOR_get0(NULL, &type, &parameter, identifier);
    switch (OBJ_obj2nid(algorithm)) {
    case NID_rsaEncryption:
        if (type != V_ASN1_NULL) {
            return "RSA key missing NULL parameters";
        }
        break;
    case NID_X9_62_id_ecPublicKey: {
        if (type != V_ASN1_OBJECT) {
            return "invalid ECDSA parameters";
        }
        int curve = OBJ_obj2nid(parameter);
        if (curve != NID_secp224r1 && curve != NID_X9_62_prime256v1 && curve != NID_secp384r1 &&
            curve != NID_secp521r1) {
            return "unsupported elliptic curve";
        }
        if (len == 0 || key[0] != POINT_CONVERSION_UNCOMPRESSED) {
            return "elliptic curve point is not in uncompressed form";
        }
        break;
    }
    case NID_ED25519:
        break;
    default:
        return NULL; /* an unknown algorithm is an error only if the key is used */
    }
    return X509_get0_pubkey(certificate) == NULL ? "invalid public key" : NULL;
}

/* --- extensions --------------------------------------------------------------------------------------------------- */

/* A colon before the first slash must end a scheme. */
static bool scheme_valid(struct bytes uri)
{
    for (size_t i = 0; i < uri.len && strchr("/?#", uri.data[i]) == NULL; i++) {
        if (uri.data[i] == ':') {
            return isalpha(uri.data[0]) && consists_of(bytes_of(uri.data, i), true, "+-.");
        }
    }
    return true;
}

/* A host may escape only the percent sign itself. */
static bool host_escapes_valid(struct bytes host)
{
    for (size_t i = 0; i < host.len; i++) {
        if (host.data[i] == '%' && !bytes_has_prefix(bytes_skip(host, i), bytes_str("%25"))) {
            return false;
        }
    }
    return true;
}

static bool uri_valid(struct bytes uri)
{
    bool query = false;
    for (size_t i = 0; i < uri.len; i++) {
        uint8_t c = uri.data[i];
        query = c == '?' || (query && c != '#');
        bool escape_valid = i + 2 < uri.len && isxdigit(uri.data[i + 1]) && isxdigit(uri.data[i + 2]);
        if (c < ' ' || c > '~' || (c == '%' && !query && !escape_valid)) {
            return false;
        }
    }
    struct bytes host = tls_uri_host(uri);
    const uint8_t *colon = memrchr(host.data, ':', host.len);
    bool has_port = colon != NULL && host.data[host.len - 1] != ']';
    return scheme_valid(uri) && host_escapes_valid(host) && tls_domain_valid(host) &&
           consists_of(host, true, "-._~!$&'()*+,;=:[]<>\"%") &&
           (!has_port || consists_of(bytes_skip(host, (size_t)(colon - host.data) + 1), false, ""));
}

static const char *names_error(const GENERAL_NAMES *names)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_DNS && !is_ascii(tls_bytes(name->d.dNSName))) {
            return "SAN dNSName is malformed";
        }
        if (name->type == GEN_EMAIL && !is_ascii(tls_bytes(name->d.rfc822Name))) {
            return "SAN rfc822Name is malformed";
        }
        if (name->type == GEN_URI && !uri_valid(tls_bytes(name->d.uniformResourceIdentifier))) {
            return "SAN uniformResourceIdentifier is malformed";
        }
        if (name->type == GEN_IPADD && tls_bytes(name->d.iPAddress).len != 4 &&
            tls_bytes(name->d.iPAddress).len != 16) {
            return "cannot parse IP address: invalid length";
        }
    }
    return NULL;
}

/* An address, followed by a mask whose ones are contiguous. */
static bool network_valid(struct bytes network)
{
    if (network.len != 8 && network.len != 32) {
        return false;
    }
    bool ended = false;
    for (size_t bit = network.len * 4; bit < network.len * 8; bit++) {
        bool set = (network.data[bit / 8] & (0x80 >> (bit % 8))) != 0;
        if (set && ended) {
            return false;
        }
        ended = !set;
    }
    return true;
}

static bool constraint_valid(const GENERAL_NAME *constraint)
{
    if (!tls_is_handled_name(constraint)) {
        return true;
    }
    struct bytes text = tls_bytes(GENERAL_NAME_get0_value(constraint, NULL));
    if (constraint->type == GEN_IPADD) {
        return network_valid(text);
    }
    if (constraint->type == GEN_EMAIL && text.len > 0 && memchr(text.data, '@', text.len) != NULL) {
        struct buffer local = {0};
        bool valid = is_ascii(text) && tls_mailbox(text, &local, &text);
        buffer_free(&local);
        return valid;
    }
    if (constraint->type == GEN_URI && tls_is_address(text)) {
        return false;
    }
    return tls_domain_valid(bytes_skip(text, text.len > 1 && text.data[0] == '.'));
}

static bool all_constraints(const NAME_CONSTRAINTS *constraints, bool (*test)(const GENERAL_NAME *constraint))
{
    const STACK_OF(GENERAL_SUBTREE) * lists[] = {constraints->permittedSubtrees, constraints->excludedSubtrees};
    for (size_t list = 0; list < 2; list++) {
        for (int i = 0; i < sk_GENERAL_SUBTREE_num(lists[list]); i++) {
            if (!test(sk_GENERAL_SUBTREE_value(lists[list], i)->base)) {
                return false;
            }
        }
    }
    return true;
}

static const char *constraints_error(const NAME_CONSTRAINTS *constraints)
{
    if (sk_GENERAL_SUBTREE_num(constraints->permittedSubtrees) <= 0 &&
        sk_GENERAL_SUBTREE_num(constraints->excludedSubtrees) <= 0) {
        return "empty name constraints extension";
    }
    return all_constraints(constraints, constraint_valid) ? NULL : "invalid NameConstraints extension";
}

static const char *policies_error(const CERTIFICATEPOLICIES *policies)
{
    STACK_OF(ASN1_OBJECT) *ids = sk_ASN1_OBJECT_new(compare_objects);
    for (int i = 0; i < sk_POLICYINFO_num(policies); i++) {
        sk_ASN1_OBJECT_push(ids, sk_POLICYINFO_value(policies, i)->policyid);
    }
    return has_duplicates(ids) ? "invalid certificate policies" : NULL;
}

static const struct known_extension {
    int nid;
    const char *malformed;
    const char *critical; /* the error if it must not be critical */
} known_extensions[] = {
    {NID_key_usage, "invalid key usage", NULL},
    {NID_basic_constraints, "invalid basic constraints", NULL},
    {NID_subject_alt_name, "invalid subject alternative names", NULL},
    {NID_name_constraints, "invalid NameConstraints extension", NULL},
    {NID_crl_distribution_points, "invalid CRL distribution points", NULL},
    {NID_ext_key_usage, "invalid extended key usages", NULL},
    {NID_certificate_policies, "invalid certificate policies", NULL},
    {NID_policy_constraints, "invalid policy constraints extension", NULL},
    {NID_policy_mappings, "invalid policy mappings extension", NULL},
    {NID_inhibit_any_policy, "invalid inhibit any policy extension", NULL},
    {NID_authority_key_identifier, "invalid authority key identifier",
     "authority key identifier incorrectly marked critical"},
    {NID_subject_key_identifier, "invalid subject key identifier",
     "subject key identifier incorrectly marked critical"},
    {NID_info_access, "invalid authority info access", "authority info access incorrectly marked critical"},
};

static const struct known_extension *find_known(X509_EXTENSION *extension)
{
    int nid = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    for (size_t i = 0; i < sizeof known_extensions / sizeof *known_extensions; i++) {
        if (known_extensions[i].nid == nid) {
            return &known_extensions[i];
        }
    }
    return NULL;
}

static const char *value_error(const struct known_extension *known, const void *value)
{
    switch (known->nid) {
    case NID_basic_constraints: {
        const ASN1_INTEGER *path_length = ((const BASIC_CONSTRAINTS *)value)->pathlen;
        return path_length != NULL && tls_integer(path_length) < 0 ? known->malformed : NULL;
    }
    case NID_subject_alt_name:
        return names_error(value);
    case NID_name_constraints:
        return constraints_error(value);
    case NID_certificate_policies:
        return policies_error(value);
    default:
        return NULL;
    }
}

static const char *extension_error(X509_EXTENSION *extension)
{
    const struct known_extension *known = find_known(extension);
    if (known == NULL) {
        return NULL;
    }
    if (known->critical != NULL && X509_EXTENSION_get_critical(extension)) {
        return known->critical;
    }
    void *value = X509V3_EXT_d2i(extension);
    if (value == NULL) {
        return known->malformed;
    }
    const char *error = value_error(known, value);
    ASN1_item_free(value, ASN1_ITEM_ptr(X509V3_EXT_get(extension)->it));
    return error;
}

static int extension_count(const X509 *certificate)
{
    return X509_get_version(certificate) == X509_VERSION_3 ? X509_get_ext_count(certificate) : 0;
}

static const char *extensions_error(const X509 *certificate)
{
    STACK_OF(ASN1_OBJECT) *ids = sk_ASN1_OBJECT_new(compare_objects);
    for (int i = 0; i < extension_count(certificate); i++) {
        sk_ASN1_OBJECT_push(ids, X509_EXTENSION_get_object(X509_get_ext(certificate, i)));
    }
    const char *error = has_duplicates(ids) ? "certificate contains duplicate extension" : NULL;
    for (int i = 0; i < extension_count(certificate) && error == NULL; i++) {
        error = extension_error(X509_get_ext(certificate, i));
    }
    return error;
}

const char *tls_syntax_error(const X509 *certificate)
{
    const X509_ALGOR *outer;
    X509_get0_signature(NULL, &outer, certificate);
    if (X509_get_version(certificate) < X509_VERSION_1 || X509_get_version(certificate) > X509_VERSION_3) {
        return "invalid version";
    }
    if (ASN1_STRING_type(X509_get0_serialNumber(certificate)) == V_ASN1_NEG_INTEGER) {
        return "negative serial number";
    }
    if (X509_ALGOR_cmp(outer, X509_get0_tbs_sigalg(certificate)) != 0) {
        return "inner and outer signature algorithm identifiers don't match";
    }
    if (!name_valid(X509_get_issuer_name(certificate)) || !name_valid(X509_get_subject_name(certificate))) {
        return "invalid RDNSequence: invalid attribute value";
    }
    if (!time_valid(X509_get0_notBefore(certificate)) || !time_valid(X509_get0_notAfter(certificate))) {
        return "malformed validity";
    }
    const char *error = key_error(certificate);
    return error != NULL ? error : extensions_error(certificate);
}

/* SANs count as handled if Go knows one of their types, and name constraints if it knows all. */
static bool is_handled(const X509 *certificate, const struct known_extension *known)
{
    bool handled = known != NULL;
    if (handled && known->nid == NID_subject_alt_name) {
        GENERAL_NAMES *names = tls_extension(certificate, known->nid);
        handled = false;
        for (int i = 0; i < sk_GENERAL_NAME_num(names) && !handled; i++) {
            handled = tls_is_handled_name(sk_GENERAL_NAME_value(names, i));
        }
        GENERAL_NAMES_free(names);
    } else if (handled && known->nid == NID_name_constraints) {
        NAME_CONSTRAINTS *constraints = tls_extension(certificate, known->nid);
        handled = constraints != NULL && all_constraints(constraints, tls_is_handled_name);
        NAME_CONSTRAINTS_free(constraints);
    }
    return handled;
}

bool tls_has_unhandled_extension(const X509 *certificate)
{
    for (int i = 0; i < extension_count(certificate); i++) {
        X509_EXTENSION *extension = X509_get_ext(certificate, i);
        if (X509_EXTENSION_get_critical(extension) && !is_handled(certificate, find_known(extension))) {
            return true;
        }
    }
    return false;
}
