/* Name constraints. As in Go, a CA's constraints apply to the SANs of every certificate below it, and never to a
 * subject or a common name. */
#include "base/net/tls/tls_x509.h"
#include "base/text/gotext.h"
#include <arpa/inet.h>

/* A SAN, split for comparison. */
struct name {
    int type;
    struct bytes text;
    struct bytes domain; /* of any type but GEN_IPADD */
    struct buffer local; /* of an email address */
};

/* "a.b" covers itself and its subdomains, ".a.b" only its subdomains. An exclusion also covers a wildcard that could
 * stand for the excluded name. */
static bool covers_domain(struct bytes constraint, struct bytes domain, bool excluded)
{
    if (constraint.len == 0) {
        return true;
    }
    if (constraint.len <= domain.len) {
        size_t start = domain.len - constraint.len;
        if (tls_equal_ignoring_case(bytes_skip(domain, start), constraint) &&
            (start == 0 || constraint.data[0] == '.' || domain.data[start - 1] == '.')) {
            return true;
        }
    }
    struct bytes parent = tls_parent_domain(domain);
    return excluded && parent.len > 0 && domain.data[0] == '*' &&
           tls_equal_ignoring_case(parent, tls_parent_domain(constraint));
}

static bool covers_address(struct bytes network, struct bytes address)
{
    if (network.len != 2 * address.len ||
        tls_unmapped(bytes_of(network.data, address.len)).len != tls_unmapped(address).len) {
        return false;
    }
    for (size_t i = 0; i < address.len; i++) {
        if (((network.data[i] ^ address.data[i]) & network.data[address.len + i]) != 0) {
            return false;
        }
    }
    return true;
}

static bool covers(struct bytes constraint, const struct name *name, bool excluded)
{
    if (name->type == GEN_IPADD) {
        return covers_address(constraint, name->text);
    }
    if (name->type != GEN_EMAIL || constraint.len == 0 || memchr(constraint.data, '@', constraint.len) == NULL) {
        return covers_domain(constraint, name->domain, excluded);
    }
    struct buffer local = {0};
    struct bytes domain;
    bool same = tls_mailbox(constraint, &local, &domain) && tls_equal_ignoring_case(domain, name->domain) &&
                bytes_equal(buffer_bytes(&local), buffer_bytes(&name->local));
    buffer_free(&local);
    return same;
}

/* Returns false if the name cannot be compared with constraints. */
static bool split(struct name *name)
{
    if (name->type == GEN_EMAIL) {
        return tls_mailbox(name->text, &name->local, &name->domain);
    }
    if (name->type == GEN_URI) {
        struct bytes host = tls_uri_host(name->text);
        const uint8_t *colon = memchr(host.data, ':', host.len);
        name->domain = bytes_of(host.data, colon == NULL ? host.len : (size_t)(colon - host.data));
        return host.len > 0 && host.data[0] != '[' && !tls_is_address(name->domain) && tls_domain_valid(name->domain);
    }
    name->domain = name->text;
    return name->type == GEN_IPADD || tls_domain_valid(name->domain);
}

/* Quotes a name, or a constraint on names of that type. */
static const char *quoted(struct arena *arena, int type, struct bytes value)
{
    char address[INET6_ADDRSTRLEN];
    if (type != GEN_IPADD) {
        return gotext_quoted(arena, arena_printf(arena, "%.*s", (int)value.len, (const char *)value.data));
    }
    inet_ntop(value.len <= 8 ? AF_INET : AF_INET6, value.data, address, sizeof address);
    if (value.len == 4 || value.len == 16) {
        return gotext_quoted(arena, address);
    }
    int prefix = 0;
    for (size_t i = value.len / 2; i < value.len; i++) {
        prefix += __builtin_popcount(value.data[i]);
    }
    return arena_printf(arena, "\"%s/%d\"", address, prefix);
}

static const char *describe(struct arena *arena, const struct name *name)
{
    const char *type = name->type == GEN_DNS     ? "DNS name"
                       : name->type == GEN_IPADD ? "IP address"
                       : name->type == GEN_URI   ? "URI"
                                                 : "email address";
    return arena_printf(arena, "%s %s", type, quoted(arena, name->type, name->text));
}

/* A list of permitted names restricts only the types that occur in it. */
static const char *list_error(struct arena *arena, const STACK_OF(GENERAL_SUBTREE) * list, bool excluded,
                              const struct name *name, int64_t *budget)
{
    bool restricted = false;
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(list); i++) {
        int type;
        const void *value = GENERAL_NAME_get0_value(sk_GENERAL_SUBTREE_value(list, i)->base, &type);
        if (--*budget < 0) {
            return "too many name constraints to check";
        }
        restricted = restricted || type == name->type;
        if (type == name->type && covers(tls_bytes(value), name, excluded)) {
            return excluded ? arena_printf(arena, "%s is excluded by constraint %s", describe(arena, name),
                                           quoted(arena, type, tls_bytes(value)))
                            : NULL;
        }
    }
    return restricted && !excluded ? arena_printf(arena, "%s is not permitted by any constraint", describe(arena, name))
                                   : NULL;
}

static const char *name_error(struct arena *arena, const NAME_CONSTRAINTS *constraints, const GENERAL_NAME *san,
                              int64_t *budget)
{
    if (!tls_is_handled_name(san)) {
        return NULL;
    }
    struct name name = {.type = san->type, .text = tls_bytes(GENERAL_NAME_get0_value(san, NULL))};
    const char *error = split(&name)
                            ? list_error(arena, constraints->permittedSubtrees, false, &name, budget)
                            : arena_printf(arena, "%s cannot be matched against constraints", describe(arena, &name));
    if (error == NULL) {
        error = list_error(arena, constraints->excludedSubtrees, true, &name, budget);
    }
    buffer_free(&name.local);
    return error;
}

const char *tls_constraints_error(struct arena *arena, X509 *const *chain, size_t count, int64_t *budget)
{
    const char *error = NULL;
    for (size_t ca = 1; ca < count && error == NULL; ca++) {
        NAME_CONSTRAINTS *constraints = tls_extension(chain[ca], NID_name_constraints);
        for (size_t below = 0; constraints != NULL && below < ca && error == NULL; below++) {
            GENERAL_NAMES *names = tls_extension(chain[below], NID_subject_alt_name);
            for (int i = 0; i < sk_GENERAL_NAME_num(names) && error == NULL; i++) {
                error = name_error(arena, constraints, sk_GENERAL_NAME_value(names, i), budget);
            }
            GENERAL_NAMES_free(names);
        }
        NAME_CONSTRAINTS_free(constraints);
    }
    return error;
}
