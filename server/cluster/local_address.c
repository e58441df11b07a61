/* Chooses the source address of connections to peers. */
#include "server/cluster/local_address.h"
#include <netinet/in.h>

static bool is_loopback_or_unspecified(const struct address *address)
{
    if (address->any.sa_family == AF_INET) {
        uint32_t ip = ntohl(((const struct sockaddr_in *)&address->storage)->sin_addr.s_addr);
        return ip == INADDR_ANY || ip >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    }
    const struct in6_addr *ip = &((const struct sockaddr_in6 *)&address->storage)->sin6_addr;
    return IN6_IS_ADDR_UNSPECIFIED(ip) || IN6_IS_ADDR_LOOPBACK(ip);
}

const char *local_address_find(const struct config *config, struct address *out)
{
    const struct url_list *urls = &config->initial_advertise_peer_urls;
    for (size_t i = 0; i < urls->count && gates_on(&config->gates, GATE_SET_MEMBER_LOCAL_ADDR); i++) {
        const struct url *url = &urls->items[i];
        if ((url->scheme == URL_HTTP || url->scheme == URL_HTTPS) && address_literal(url->host, 0, out) == 0 &&
            !is_loopback_or_unspecified(out)) {
            return url->host;
        }
    }
    return NULL;
}
