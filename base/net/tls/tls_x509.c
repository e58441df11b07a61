/* Reads the fields of a certificate and splits the names in it. */
#include "base/net/tls/tls_x509.h"
#include <arpa/inet.h>
#include <ctype.h>

struct bytes tls_bytes(const ASN1_STRING *string)
{
    return bytes_of(ASN1_STRING_get0_data(string), (size_t)ASN1_STRING_length(string));
}

static int lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

bool tls_equal_ignoring_case(struct bytes a, struct bytes b)
{
    size_t i = 0;
    while (a.len == b.len && i < a.len && lower(a.data[i]) == lower(b.data[i])) {
        i++;
    }
    return a.len == b.len && i == a.len;
}

/* The index of the first byte at or after `from` that is in the set, or the length. */
static size_t find(struct bytes text, size_t from, const char *set)
{
    while (from < text.len && (text.data[from] == '\0' || strchr(set, text.data[from]) == NULL)) {
        from++;
    }
    return from;
}

struct bytes tls_parent_domain(struct bytes name)
{
    return bytes_skip(name, find(name, 0, "."));
}

struct bytes tls_unmapped(struct bytes address)
{
    static const uint8_t prefix[12] = {[10] = 0xff, [11] = 0xff};
    bool mapped = address.len == 16 && bytes_has_prefix(address, bytes_of(prefix, sizeof prefix));
    return mapped ? bytes_skip(address, sizeof prefix) : address;
}

bool tls_same_name(const X509_NAME *a, const X509_NAME *b)
{
    struct bytes first, second;
    return X509_NAME_get0_der(a, &first.data, &first.len) == 1 &&
           X509_NAME_get0_der(b, &second.data, &second.len) == 1 && bytes_equal(first, second);
}

void *tls_extension(const X509 *certificate, int nid)
{
    return X509_get_version(certificate) == X509_VERSION_3 ? X509_get_ext_d2i(certificate, nid, NULL, NULL) : NULL;
}

int64_t tls_integer(const ASN1_INTEGER *integer)
{
    int64_t value;
    return integer != NULL && ASN1_INTEGER_get_int64(&value, integer) == 1 && value >= 0 ? value : -1;
}

bool tls_domain_valid(struct bytes name)
{
    uint8_t previous = '.';
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        if (c <= ' ' || c > '~' || (c == '.' && previous == '.')) {
            return false;
        }
        previous = c;
    }
    return name.len == 0 || previous != '.';
}

/* RFC 2821's Quoted-string. Returns its length, or 0 if it is malformed. */
static size_t unquote(struct bytes text, struct buffer *out)
{
    for (size_t i = 1; i < text.len; i++) {
        if (text.data[i] == '"') {
            return i + 1;
        }
        bool escaped = text.data[i] == '\\' && i + 1 < text.len;
        i += escaped;
        uint8_t c = text.data[i];
        if (c == '\0' || c == '\n' || c == '\r' || c >= 0x80 || (c == '\t' && !escaped)) {
            return 0;
        }
        buffer_append(out, &c, 1);
    }
    return 0;
}

/* RFC 2821's Dot-string, with backslash escapes. Returns its length, or 0 if it is malformed. */
static size_t read_atoms(struct bytes text, struct buffer *out)
{
    uint8_t previous = '.';
    size_t i = 0;
    for (; i < text.len && text.data[i] != '@'; i++) {
        bool escaped = text.data[i] == '\\' && i + 1 < text.len;
        i += escaped;
        uint8_t c = text.data[i];
        if ((!escaped && (c <= ' ' || c > '~' || strchr("\"(),:;<>[\\]", c) != NULL)) ||
            (c == '.' && previous == '.')) {
            return 0;
        }
        buffer_append(out, &c, 1);
        previous = c;
    }
    return previous == '.' ? 0 : i;
}

bool tls_mailbox(struct bytes address, struct buffer *local, struct bytes *domain)
{
    size_t at = bytes_has_prefix(address, bytes_str("\"")) ? unquote(address, local) : read_atoms(address, local);
    if (at == 0 || at == address.len || address.data[at] != '@') {
        return false;
    }
    *domain = bytes_skip(address, at + 1);
    return tls_domain_valid(*domain);
}

struct bytes tls_uri_host(struct bytes uri)
{
    size_t scheme = find(uri, 0, ":/?#");
    bool has_scheme = scheme < uri.len && uri.data[scheme] == ':' && isalpha(uri.data[0]);
    struct bytes rest = has_scheme ? bytes_skip(uri, scheme + 1) : uri;
    if (!bytes_has_prefix(rest, bytes_str("//"))) {
        return bytes_str("");
    }
    struct bytes host = bytes_of(rest.data + 2, find(rest, 2, "/?#") - 2);
    const uint8_t *user_end = memrchr(host.data, '@', host.len);
    return user_end == NULL ? host : bytes_skip(host, (size_t)(user_end - host.data) + 1);
}

bool tls_is_address(struct bytes host)
{
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr ignored;
    if (host.len == 0 || host.len >= sizeof text) {
        return false;
    }
    memcpy(text, host.data, host.len);
    return inet_pton(AF_INET, text, &ignored) == 1 || inet_pton(AF_INET6, text, &ignored) == 1;
}

bool tls_is_handled_name(const GENERAL_NAME *name)
{
    return name->type == GEN_DNS || name->type == GEN_EMAIL || name->type == GEN_URI || name->type == GEN_IPADD;
}
