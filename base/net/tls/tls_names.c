/* The names in a certificate (Common Name and SANs), and host name verification. */
#include "base/net/tls/tls_impl.h"
#include "base/net/tls/tls_x509.h"
#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

/* Rejects a name with a NUL, because other code treats names as C strings and would see only the part before it. */
static bool is_text(struct bytes name)
{
    return name.len == 0 || memchr(name.data, '\0', name.len) == NULL;
}

struct bytes tls_common_name(const X509 *certificate)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    unsigned char *text = NULL;
    int last = -1, len = -1;
    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) {
        last = at;
    }
    if (last >= 0) {
        len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    }
    if (len < 0) {
        return bytes_of(OPENSSL_zalloc(1), 0);
    }
    struct bytes name = bytes_of(text, (size_t)len);
    return is_text(name) ? name : bytes_of(text, 0);
}

static bool common_name_is(const X509 *certificate, const char *name)
{
    struct bytes own = tls_common_name(certificate);
    bool same = bytes_equal(own, bytes_str(name));
    OPENSSL_free((void *)(uintptr_t)own.data);
    return same;
}

/* Letters, digits, '_' and '-' in labels that are not empty and do not start with '-'. */
static bool is_host_name(struct bytes name)
{
    uint8_t previous = '.';
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        if (c == '.' || c == '-' ? previous == '.' : !(c < 0x80 && isalnum(c)) && c != '_') {
            return false;
        }
        previous = c;
    }
    return previous != '.';
}

/* A wildcard stands for exactly the first label. Names that are not valid host names only match literally. */
static bool name_matches(struct bytes pattern, struct bytes host)
{
    struct bytes name = bytes_of(host.data, host.len - (host.len > 0 && host.data[host.len - 1] == '.'));
    bool wildcard = bytes_has_prefix(pattern, bytes_str("*."));
    if (!is_host_name(name) || !is_host_name(bytes_skip(pattern, wildcard ? 2 : 0))) {
        return name.len > 0 && tls_equal_ignoring_case(pattern, host);
    }
    return wildcard ? tls_equal_ignoring_case(bytes_skip(pattern, 1), tls_parent_domain(name))
                    : tls_equal_ignoring_case(pattern, name);
}

/* Returns the address in `storage`, or nothing if host is a name. */
static struct bytes parse_address(const char *host, uint8_t storage[16])
{
    char text[INET6_ADDRSTRLEN];
    size_t len = strlen(host);
    if (len > 2 && len - 2 < sizeof text && host[0] == '[' && host[len - 1] == ']') {
        snprintf(text, sizeof text, "%.*s", (int)len - 2, host + 1);
        host = text;
    }
    len = inet_pton(AF_INET, host, storage) == 1 ? 4 : inet_pton(AF_INET6, host, storage) == 1 ? 16 : 0;
    return tls_unmapped(bytes_of(storage, len));
}

bool tls_names_have(const X509 *certificate, const char *host)
{
    uint8_t storage[16];
    struct bytes address = parse_address(host, storage);
    GENERAL_NAMES *all = tls_extension(certificate, NID_subject_alt_name);
    bool found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(all) && !found; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);
        found = address.len > 0
                    ? name->type == GEN_IPADD && bytes_equal(tls_unmapped(tls_bytes(name->d.iPAddress)), address)
                    : name->type == GEN_DNS && name_matches(tls_bytes(name->d.dNSName), bytes_str(host));
    }
    GENERAL_NAMES_free(all);
    return found;
}

bool tls_names_allowed(X509 *leaf, const struct tls_options *o)
{
    bool good = o->host_count == 0 && o->name_count == 0;
    for (size_t i = 0; i < o->host_count && !good; i++) {
        good = tls_names_have(leaf, o->hosts[i]);
    }
    for (size_t i = 0; i < o->name_count && !good; i++) {
        good = common_name_is(leaf, o->names[i]);
    }
    return good;
}

static const char *text_of(struct arena *arena, const GENERAL_NAME *name, bool addresses)
{
    char text[INET6_ADDRSTRLEN];
    if (!addresses && name->type == GEN_DNS) {
        return arena_printf(arena, "%.*s", ASN1_STRING_length(name->d.dNSName),
                            (const char *)ASN1_STRING_get0_data(name->d.dNSName));
    }
    if (!addresses || name->type != GEN_IPADD) {
        return NULL;
    }
    int len = ASN1_STRING_length(name->d.iPAddress);
    const unsigned char *address = ASN1_STRING_get0_data(name->d.iPAddress);
    return len != 4 && len != 16
               ? NULL
               : arena_printf(arena, "%s", inet_ntop(len == 4 ? AF_INET : AF_INET6, address, text, sizeof text));
}

const char *const *tls_names(struct arena *arena, const X509 *certificate, bool addresses)
{
    GENERAL_NAMES *all = tls_extension(certificate, NID_subject_alt_name);
    int count = all == NULL ? 0 : sk_GENERAL_NAME_num(all);
    const char **out = arena_zalloc(arena, ((size_t)count + 1) * sizeof *out);
    for (int i = 0, used = 0; i < count; i++) {
        out[used] = text_of(arena, sk_GENERAL_NAME_value(all, i), addresses);
        used += out[used] != NULL;
    }
    GENERAL_NAMES_free(all);
    return out;
}

const char *tls_names_text(struct arena *arena, const char *const *names)
{
    struct buffer list = {0};
    for (; *names != NULL; names++) {
        buffer_printf(&list, "%s%s", list.len == 0 ? "" : ", ", *names);
    }
    buffer_append(&list, "", 1);
    const char *text = (const char *)arena_copy(arena, buffer_bytes(&list)).data;
    buffer_free(&list);
    return text;
}

/* Returns true if the certificate has no SANs, but its common name matches the host. */
static bool is_legacy(const X509 *leaf, const char *host)
{
    struct bytes name = tls_common_name(leaf);
    bool same = X509_get_ext_by_NID(leaf, NID_subject_alt_name, -1) < 0 && name.len == strlen(host) &&
                strncasecmp((const char *)name.data, host, name.len) == 0;
    OPENSSL_free((void *)(uintptr_t)name.data);
    return same;
}

void tls_names_refuse(struct tls_verify_result *diagnosis, const X509 *certificate, const char *host)
{
    struct arena arena = {0};
    struct in6_addr ignored;
    bool address = inet_pton(AF_INET, host, &ignored) == 1 || inet_pton(AF_INET6, host, &ignored) == 1;
    const char *valid = tls_names_text(&arena, tls_names(&arena, certificate, address));
    if (is_legacy(certificate, host)) {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE,
                   TLS_UNVERIFIED "certificate relies on legacy Common Name field, use SANs instead");
    } else if (*valid != '\0') {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE, TLS_UNVERIFIED "certificate is valid for %s, not %s", valid,
                   host);
    } else if (address) {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE,
                   TLS_UNVERIFIED "cannot validate certificate for %s because it doesn't contain any IP SANs", host);
    } else {
        tls_refuse(diagnosis, NET_FAILURE_CERTIFICATE,
                   TLS_UNVERIFIED "certificate is not valid for any names, but wanted to match %s", host);
    }
    arena_free(&arena);
}
