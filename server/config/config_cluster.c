/* Parses --initial-cluster and validates it as etcd 3.7.1 does before it bootstraps a member (config.ServerConfig:
 * VerifyBootstrap, VerifyJoinExisting; pkg/netutil: URLStringsEqual). */
#include "base/net/address.h"
#include "base/text/gotext.h"
#include "server/config/config.h"
#include "server/config/flags.h"
#include <arpa/inet.h>
#include <stdlib.h>
#include <unistd.h>

#define RESOLVE_TIMEOUT_S 30

/* --- parsing ------------------------------------------------------------------------------------------------------ */

static struct config_member *find_member(const struct config *c, const char *name)
{
    for (size_t i = 0; i < c->initial_member_count; i++) {
        if (strcmp(c->initial_members[i].name, name) == 0) {
            return &c->initial_members[i];
        }
    }
    return NULL;
}

static int compare_members(const void *a, const void *b)
{
    return strcmp(((const struct config_member *)a)->name, ((const struct config_member *)b)->name);
}

/* Strips surrounding spaces, which people often write after commas. */
static const char *trimmed(struct arena *arena, const char *text, size_t len)
{
    for (; len > 0 && *text == ' '; len--) {
        text++;
    }
    while (len > 0 && text[len - 1] == ' ') {
        len--;
    }
    return arena_printf(arena, "%.*s", (int)len, text);
}

/* Adds one "name=url". A repeated name adds a URL to that member. */
static const char *add_member(struct config *c, const char *text, size_t len)
{
    const char *equals = memchr(text, '=', len);
    size_t name_len = equals == NULL ? len : (size_t)(equals - text);
    const char *name = trimmed(&c->arena, text, name_len);
    const char *url = equals == NULL ? "" : trimmed(&c->arena, equals + 1, len - name_len - 1);
    struct config_member *member = find_member(c, name);
    if (member == NULL) {
        member = &c->initial_members[c->initial_member_count++];
        *member = (struct config_member){.name = name};
    }
    size_t count = member->peer_urls.count;
    char **texts = arena_alloc(&c->arena, (count + 1) * sizeof *texts);
    for (size_t i = 0; i < count; i++) {
        texts[i] = (char *)member->peer_urls.items[i].text;
    }
    texts[count] = (char *)url;
    return url_list_of(&c->arena, texts, count + 1, &member->peer_urls);
}

const char *config_parse_members(struct config *c)
{
    size_t capacity = 1;
    for (const char *p = c->initial_cluster; *p != '\0'; p++) {
        capacity += *p == ',';
    }
    c->initial_members = arena_zalloc(&c->arena, capacity * sizeof *c->initial_members);
    c->initial_member_count = 0;
    for (const char *p = c->initial_cluster; *p != '\0'; p += *p == ',') {
        size_t len = strcspn(p, ",");
        const char *error = len == 0 ? NULL : add_member(c, p, len);
        if (error != NULL) {
            return arena_printf(&c->arena, "error setting up initial cluster: %s (expected NAME=http://HOST:PORT,…)",
                                error);
        }
        p += len;
    }
    qsort(c->initial_members, c->initial_member_count, sizeof *c->initial_members, compare_members);
    return NULL;
}

static const char *member_text(struct arena *arena, const char *before, const char *name, const struct url_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        before = arena_printf(arena, "%s%s%s=%s", before, *before == '\0' ? "" : ",", name, urls->items[i].text);
    }
    return before;
}

const char *config_members_text(struct arena *arena, const struct config_member *members, size_t count)
{
    const char *text = "";
    for (size_t i = 0; i < count; i++) {
        text = member_text(arena, text, members[i].name, &members[i].peer_urls);
    }
    return text;
}

const struct config_member *config_self(const struct config *c)
{
    return find_member(c, c->name);
}

/* --- discovery ---------------------------------------------------------------------------------------------------- */

const char *config_check_discovery(struct config *c)
{
    struct config_discovery *d = &c->discovery;
    if (d->endpoints.count == 1 && *d->endpoints.items[0] == '\0') {
        d->endpoints.count = 0; /* the flag's default */
    }
    bool by_dns = *d->srv != '\0', by_cluster = d->endpoints.count > 0;
    if (by_cluster && strcmp(d->fallback, "proxy") == 0) { /* etcd 3.5's default, harmless without discovery */
        return "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"";
    }
    if ((by_dns || *d->srv_name != '\0' || by_cluster) && strcmp(c->initial_cluster, CONFIG_INITIAL_CLUSTER) == 0) {
        c->initial_cluster = "";
    }
    if ((*c->initial_cluster != '\0') + by_dns + by_cluster > 1) {
        return "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", "
               "\"discovery-endpoints\" or \"discovery-srv\"";
    }
    if ((*d->token != '\0') != by_cluster) {
        return "both --discovery-token and --discovery-endpoints must be set";
    }
    for (size_t i = 0; i < d->endpoints.count; i++) {
        if (d->endpoints.items[i][strspn(d->endpoints.items[i], " \t")] == '\0') {
            return "--discovery-endpoints must not contain empty endpoints";
        }
    }
    return (*d->cert != '\0') == (*d->key != '\0') ? NULL : "--discovery-cert and --discovery-key must be set together";
}

/* --- comparing URLs ----------------------------------------------------------------------------------------------- */

/* Formats the URLs as Go prints a list of strings: ["a" "b"]. */
static const char *quoted_list(struct arena *arena, const struct url_list *urls)
{
    const char *text = "[";
    for (size_t i = 0; i < urls->count; i++) {
        text = arena_printf(arena, "%s%s%s", text, i == 0 ? "" : " ", gotext_quoted(arena, urls->items[i].text));
    }
    return arena_printf(arena, "%s]", text);
}

static bool is_name(const struct url *url)
{
    unsigned char address[sizeof(struct in6_addr)];
    return (url->scheme == URL_HTTP || url->scheme == URL_HTTPS) && strcmp(url->host, "localhost") != 0 &&
           inet_pton(AF_INET, url->host, address) != 1 && inet_pton(AF_INET6, url->host, address) != 1;
}

/* Copies the URL to *out with its host name replaced by an address. Returns NULL or the resolver's error. */
static const char *resolve(struct arena *arena, const struct url *url, struct url *out)
{
    struct address address;
    char text[160];
    *out = *url;
    if (!is_name(url)) {
        return NULL;
    }
    int error = address_resolve(url->host, url->port, false, &address);
    if (error != 0) {
        return arena_printf(arena, "failed to resolve %s (%s)", url->host, gai_strerror(error));
    }
    address_format(&address, text, sizeof text);
    out->text = arena_printf(arena, "%s://%s", url->scheme == URL_HTTP ? "http" : "https", text);
    return NULL;
}

static const char *resolve_all(struct arena *arena, const struct url_list *urls, unsigned *seconds, char ***out)
{
    *out = arena_alloc(arena, (urls->count + 1) * sizeof **out);
    for (size_t i = 0; i < urls->count; i++) {
        struct url url;
        const char *error;
        while ((error = resolve(arena, &urls->items[i], &url)) != NULL && *seconds > 0) {
            --*seconds;
            sleep(1);
        }
        if (error != NULL) {
            return error;
        }
        (*out)[i] = (char *)url.text;
    }
    return NULL;
}

const char *config_same_urls(struct arena *arena, const struct url_list *a, const struct url_list *b,
                             unsigned timeout_s)
{
    if (a->count != b->count) {
        return arena_printf(arena, "len(%s) != len(%s)", quoted_list(arena, a), quoted_list(arena, b));
    }
    if (url_list_equal(a, b)) {
        return NULL;
    }
    char **texts[2];
    struct url_list resolved[2];
    const char *error = resolve_all(arena, a, &timeout_s, &texts[0]);
    error = error != NULL ? error : resolve_all(arena, b, &timeout_s, &texts[1]);
    error = error != NULL ? error : url_list_of(arena, texts[0], a->count, &resolved[0]);
    error = error != NULL ? error : url_list_of(arena, texts[1], b->count, &resolved[1]);
    for (size_t i = 0; error == NULL && i < a->count; i++) {
        const char *x = resolved[0].items[i].text, *y = resolved[1].items[i].text;
        if (strcmp(x, y) != 0) {
            error = arena_printf(arena, "resolved urls: %s != %s", gotext_quoted(arena, x), gotext_quoted(arena, y));
        }
    }
    return error;
}

/* --- checks ------------------------------------------------------------------------------------------------------- */

/* Lists the URLs that are in a but not in b, each preceded by `prefix`. Returns NULL if there are none. */
static const char *missing(struct arena *arena, const char *prefix, const struct url_list *a, const struct url_list *b)
{
    const char *text = NULL;
    for (size_t i = 0; i < a->count; i++) {
        if (!url_list_has(b, a->items[i].text)) {
            text = arena_printf(arena, "%s%s%s%s", text == NULL ? "" : text, text == NULL ? "" : ",", prefix,
                                a->items[i].text);
        }
    }
    return text;
}

const char *config_duplicate_name_advice(struct config *c)
{
    const struct config_member *self = config_self(c);
    const char *list = self == NULL || self->peer_urls.count < 2
                           ? NULL
                           : missing(&c->arena, "", &self->peer_urls, &c->initial_advertise_peer_urls);
    return list == NULL ? NULL
                        : arena_printf(&c->arena,
                                       "In --initial-cluster, the name %s also has %s. If that is another member, give "
                                       "it a --name of its own, both in --initial-cluster and on its command line",
                                       gotext_quoted(&c->arena, c->name), list);
}

static const char *check_advertised(struct config *c, const struct config_member *self)
{
    const struct url_list *own = &self->peer_urls, *advertised = &c->initial_advertise_peer_urls;
    const char *why = config_same_urls(&c->arena, advertised, own, RESOLVE_TIMEOUT_S);
    if (why == NULL) {
        return NULL;
    }
    const char *advertised_text = url_list_text(&c->arena, advertised), *list;
    if ((list = missing(&c->arena, arena_printf(&c->arena, "%s=", c->name), own, advertised)) != NULL) {
        const char *twin = config_duplicate_name_advice(c);
        return arena_printf(&c->arena,
                            "--initial-cluster has %s but missing from --initial-advertise-peer-urls=%s (%s)%s%s", list,
                            advertised_text, why, twin == NULL ? "" : ". ", twin == NULL ? "" : twin);
    }
    const char *self_text = member_text(&c->arena, "", c->name, advertised);
    if ((list = missing(&c->arena, "", advertised, own)) != NULL) {
        return arena_printf(&c->arena, "--initial-advertise-peer-urls has %s but missing from --initial-cluster=%s",
                            list, self_text);
    }
    return arena_printf(&c->arena, "failed to resolve %s to match --initial-cluster=%s (%s)", advertised_text,
                        self_text, why);
}

static bool url_twice(const struct config *c)
{
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct url_list *urls = &c->initial_members[i].peer_urls;
        for (size_t j = 0; j < urls->count; j++) {
            if (j > 0 && strcmp(urls->items[j].text, urls->items[j - 1].text) == 0) {
                return true;
            }
            for (size_t k = 0; k < i; k++) {
                if (url_list_has(&c->initial_members[k].peer_urls, urls->items[j].text)) {
                    return true;
                }
            }
        }
    }
    return false;
}

/* Rejects unixs:// peer URLs, because peers never use TLS over Unix sockets. etcd silently skips TLS there. */
static const char *check_schemes(struct config *c)
{
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct url_list *urls = &c->initial_members[i].peer_urls;
        for (size_t j = 0; j < urls->count; j++) {
            if (urls->items[j].scheme == URL_UNIXS) {
                return arena_printf(&c->arena, "--initial-cluster %s=%s: %s", c->initial_members[i].name,
                                    urls->items[j].text, FLAG_UNSUPPORTED);
            }
        }
    }
    return NULL;
}

const char *config_check_bootstrap(struct config *c)
{
    const struct config_member *self = config_self(c);
    if (self == NULL) {
        return arena_printf(&c->arena, "couldn't find local name %s in the initial cluster configuration",
                            gotext_quoted(&c->arena, c->name));
    }
    const char *error = strcmp(c->initial_cluster_state, "new") == 0 ? check_advertised(c, self) : NULL;
    if (error == NULL && url_twice(c)) {
        error = arena_printf(&c->arena, "initial cluster %s has duplicate url",
                             config_members_text(&c->arena, c->initial_members, c->initial_member_count));
    }
    return error != NULL ? error : check_schemes(c);
}
