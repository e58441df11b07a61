/* DNS SRV lookups. */
#include "base/net/srv.h"
#include "base/net/address.h"
#include <arpa/nameser.h>
#include <resolv.h>
#include <stdlib.h>
#include <string.h>

#define FIXED_BYTES 6 /* priority, weight, port; the host's name follows */

static int by_priority(const void *a, const void *b)
{
    const struct srv_record *x = a, *y = b;
    int names = strcmp(x->host, y->host);
    return x->priority != y->priority ? (int)x->priority - (int)y->priority
           : names != 0               ? names
                                      : (int)x->port - (int)y->port;
}

static bool take(struct arena *arena, ns_msg message, const ns_rr *record, struct srv_record *out)
{
    char host[NS_MAXDNAME];
    const uint8_t *data = ns_rr_rdata(*record);
    if (ns_rr_rdlen(*record) <= FIXED_BYTES ||
        ns_name_uncompress(ns_msg_base(message), ns_msg_end(message), data + FIXED_BYTES, host, sizeof host) < 0) {
        return false;
    }
    if (strcmp(host, ".") == 0 || res_hnok(host) == 0) {
        return false; /* "." means that the service is unavailable; other invalid host names are skipped too */
    }
    *out = (struct srv_record){.host = arena_printf(arena, "%s", host),
                               .priority = (uint16_t)ns_get16(data),
                               .weight = (uint16_t)ns_get16(data + 2),
                               .port = (uint16_t)ns_get16(data + 4)};
    return true;
}

bool srv_parse(struct arena *arena, struct bytes message, struct srv_list *out)
{
    ns_msg parsed;
    ns_rr record;
    *out = (struct srv_list){0};
    if (message.len > UINT16_MAX || ns_initparse(message.data, (int)message.len, &parsed) != 0) {
        return false;
    }
    size_t capacity = ns_msg_count(parsed, ns_s_an);
    out->items = arena_alloc(arena, (capacity + 1) * sizeof *out->items);
    for (size_t i = 0; i < capacity; i++) {
        if (ns_parserr(&parsed, ns_s_an, (int)i, &record) != 0) {
            out->count = 0;
            return false;
        }
        if (ns_rr_type(record) == ns_t_srv && take(arena, parsed, &record, &out->items[out->count])) {
            out->count++;
        }
    }
    qsort(out->items, out->count, sizeof *out->items, by_priority);
    return true;
}

/* Returns " on 127.0.0.1:53" for the first name server, or "" if that has no IPv4 address. */
static const char *asked(struct arena *arena, const struct __res_state *resolver)
{
    struct address server = {.len = sizeof(struct sockaddr_in)};
    char text[64];
    if (resolver->nscount == 0 || resolver->nsaddr_list[0].sin_family != AF_INET) {
        return "";
    }
    memcpy(&server.storage, &resolver->nsaddr_list[0], sizeof resolver->nsaddr_list[0]);
    address_format(&server, text, sizeof text);
    return arena_printf(arena, " on %s", text);
}

const char *srv_lookup(struct arena *arena, const char *service, const char *domain, struct srv_list *out)
{
    struct __res_state resolver = {0};
    const char *name = arena_printf(arena, "_%s._tcp.%s", service, domain), *why = NULL;
    uint8_t *answer = arena_alloc(arena, UINT16_MAX);
    *out = (struct srv_list){0};
    if (res_ninit(&resolver) != 0) {
        return arena_printf(arena, "lookup %s: cannot read the resolver configuration", name);
    }
    int len = res_nsearch(&resolver, name, ns_c_in, ns_t_srv, answer, UINT16_MAX);
    if (len < 0) {
        why = resolver.res_h_errno == TRY_AGAIN ? "server misbehaving" : "no such host";
    } else if (len > UINT16_MAX || !srv_parse(arena, (struct bytes){answer, (size_t)len}, out)) {
        why = "cannot unmarshal DNS message";
    } else if (out->count == 0) {
        why = "no such host";
    }
    const char *error = why == NULL ? NULL : arena_printf(arena, "lookup %s%s: %s", name, asked(arena, &resolver), why);
    res_nclose(&resolver);
    return error;
}

const char *srv_address(struct arena *arena, const char *host, unsigned port)
{
    return arena_printf(arena, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
}

const char *srv_clients(struct arena *arena, const char *domain, const char *name, struct srv_clients *out)
{
    static const char *const kinds[][2] = {{"https", "etcd-client-ssl"}, {"http", "etcd-client"}};
    struct srv_list found[2];
    const char *errors[2], *dash = *name == '\0' ? "" : "-";
    for (size_t k = 0; k < 2; k++) {
        const char *service = arena_printf(arena, "%s%s%s", kinds[k][1], dash, name);
        errors[k] = srv_lookup(arena, service, domain, &found[k]);
    }
    size_t count = found[0].count + found[1].count;
    *out = (struct srv_clients){.urls = arena_zalloc(arena, (count + 1) * sizeof *out->urls),
                                .records = arena_alloc(arena, (count + 1) * sizeof *out->records)};
    for (size_t k = 0; k < 2; k++) {
        for (size_t i = 0; i < found[k].count; i++) {
            const struct srv_record *record = &found[k].items[i];
            out->urls[out->count] =
                arena_printf(arena, "%s://%s", kinds[k][0], srv_address(arena, record->host, record->port));
            out->records[out->count++] = *record;
        }
    }
    return count > 0 ? NULL : arena_printf(arena, "dns lookup errors: %s and %s", errors[0], errors[1]);
}

void srv_clients_secure(struct srv_clients *clients, void (*left_out)(const char *url))
{
    size_t kept = 0;
    for (size_t i = 0; i < clients->count; i++) {
        if (strncmp(clients->urls[i], "https:", 6) == 0) {
            clients->urls[kept] = clients->urls[i];
            clients->records[kept++] = clients->records[i];
        } else {
            left_out(clients->urls[i]);
        }
    }
    clients->urls[kept] = NULL;
    clients->count = kept;
}
