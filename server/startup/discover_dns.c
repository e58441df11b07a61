/* DNS SRV discovery as in etcd 3.7.1 (client/pkg/srv: GetCluster), with one difference: the generated names of the
 * other members are numbered across both record types, so that no two members get the same name. */
#include "base/check.h"
#include "base/net/address.h"
#include "base/net/srv.h"
#include "server/startup/discover.h"

struct finding {
    struct config *c;
    const char **own; /* addresses of the advertised peer URLs, as "10.0.0.1:2380" */
    struct buffer cluster;
    const char **nodes; /* the NAME=URL entries of `cluster`, for logging */
    size_t count, strangers;
    const char *wrong; /* the last error; NULL = none */
};

static const char *address_of(struct arena *arena, const char *host, unsigned port, const char **wrong)
{
    struct address address;
    char text[160];
    int error = address_resolve(host, (int)port, false, &address);
    if (error != 0) {
        *wrong = arena_printf(arena, "lookup %s: %s", host, error == EAI_NONAME ? "no such host" : gai_strerror(error));
        return NULL;
    }
    address_format(&address, text, sizeof text);
    return arena_printf(arena, "%s", text);
}

/* Returns the index of the advertised peer URL with this address, or -1 if the address is another member's. */
static int find_own(const struct finding *f, const char *address)
{
    for (size_t i = 0; i < f->c->initial_advertise_peer_urls.count; i++) {
        if (strcmp(f->own[i], address) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static void add(struct finding *f, const char *scheme, const char *service, const struct srv_record *record)
{
    struct arena *arena = &f->c->arena;
    const char *address = address_of(arena, record->host, record->port, &f->wrong);
    if (address == NULL) {
        return; /* skip a member whose name does not resolve yet, so that the others can start */
    }
    const char *url = arena_printf(arena, "%s://%s", scheme, srv_address(arena, record->host, record->port));
    int own = find_own(f, address);
    const struct url *advertised = own < 0 ? NULL : &f->c->initial_advertise_peer_urls.items[own];
    if (advertised != NULL && (advertised->scheme == URL_HTTPS) != (strcmp(scheme, "https") == 0)) {
        f->wrong = arena_printf(arena, "bootstrap at %s from DNS for %s has scheme mismatch with expected peer %s", url,
                                service, advertised->text);
        return;
    }
    const char *name = advertised != NULL ? f->c->name : arena_printf(arena, "%zu", f->strangers++);
    f->nodes[f->count] = arena_printf(arena, "%s=%s", name, url);
    buffer_printf(&f->cluster, "%s%s", f->count == 0 ? "" : ",", f->nodes[f->count]);
    f->count++;
}

/* Adds the members in the SRV records for this scheme. Returns NULL, or the error if none could be added. */
static const char *look_up(struct finding *f, const char *scheme, const char *service)
{
    struct arena *arena = &f->c->arena;
    struct srv_list found;
    const char *suffix = f->c->discovery.srv_name;
    size_t before = f->count;
    service = arena_printf(arena, "%s%s%s", service, *suffix == '\0' ? "" : "-", suffix);
    f->wrong = srv_lookup(arena, service, f->c->discovery.srv, &found);
    const char **nodes = arena_zalloc(arena, (before + found.count + 1) * sizeof *nodes);
    for (size_t i = 0; i < before; i++) {
        nodes[i] = f->nodes[i];
    }
    f->nodes = nodes;
    for (size_t i = 0; i < found.count; i++) {
        add(f, scheme, service, &found.items[i]);
    }
    const char *error = f->count > before || f->wrong == NULL
                            ? NULL
                            : arena_printf(arena, "error querying DNS SRV records for _%s %s", service, f->wrong);
    log_info(arena_printf(arena, "get cluster for %s SRV", service), log_str("service-scheme", scheme),
             log_str("service-name", service), log_str("server-name", f->c->name),
             log_str("discovery-srv", f->c->discovery.srv), log_strs("found-cluster", f->nodes),
             log_str("error", error == NULL ? "" : error));
    return error;
}

static const char *find(struct finding *f)
{
    struct config *c = f->c;
    const struct url_list *advertised = &c->initial_advertise_peer_urls;
    f->own = arena_alloc(&c->arena, (advertised->count + 1) * sizeof *f->own);
    for (size_t i = 0; i < advertised->count; i++) {
        f->own[i] = address_of(&c->arena, advertised->items[i].host, advertised->items[i].port, &f->wrong);
        if (f->own[i] == NULL) {
            return f->wrong;
        }
    }
    const char *secure = look_up(f, "https", "etcd-server-ssl"), *plain = look_up(f, "http", "etcd-server");
    if (f->count == 0) {
        return secure == NULL || plain == NULL ? "no member address could be resolved"
                                               : arena_printf(&c->arena, "%s\n%s", secure, plain);
    }
    c->initial_cluster = arena_printf(&c->arena, "%.*s", (int)f->cluster.len, (const char *)f->cluster.data);
    return config_parse_members(c);
}

const char *discover_by_dns(struct config *c)
{
    struct finding f = {.c = c};
    const char *error = find(&f);
    buffer_free(&f.cluster);
    if (error != NULL) {
        return arena_printf(&c->arena, "error setting up initial cluster: %s", error);
    }
    if (config_self(c) == NULL) {
        return arena_printf(&c->arena,
                            "error setting up initial cluster: cannot find local etcd member \"%s\" in SRV records: "
                            "none resolves to --initial-advertise-peer-urls %s (found: %s)",
                            c->name, url_list_text(&c->arena, &c->initial_advertise_peer_urls), c->initial_cluster);
    }
    return NULL;
}
