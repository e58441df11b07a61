/* etcd's two proxies, `kedge gateway start` and `kedge grpc-proxy start`. Both run between clients and a cluster.
 * Neither stores data or reads environment variables. */
#ifndef SERVER_PROXY_PROXY_H
#define SERVER_PROXY_PROXY_H

#include "base/cli/cli.h"
#include "base/net/srv.h"

extern const struct cli_program proxy_commands;

/* Is this a gateway or grpc-proxy command line? */
bool proxy_is_command(int argc, char **argv);

cli_run proxy_run_gateway, proxy_run_grpc;

/* The values of a list flag, NULL-terminated even if there are none. */
const char *const *proxy_texts(const struct cli_call *call, const char *flag);
/* Finds the servers through --discovery-srv or --endpoints. If ca_file is set, only TLS endpoints are accepted from
 * DNS. Returns 0, or the exit status after logging an error. */
int proxy_find_servers(struct cli_call *call, const char *ca_file, struct srv_clients *out);
/* Splits an address such as "http://10.0.0.1:2379", "[::1]:2379" or "host:2379". Returns false if it has no port. */
bool proxy_read_address(struct arena *arena, const char *text, const char **host, uint16_t *port);

#endif
