/* etcd's two proxies, `kedge gateway start` and `kedge grpc-proxy start`. Both run between clients and a cluster.
 * Neither stores data or reads environment variables. */
#ifndef SERVER_PROXY_PROXY_H
#define SERVER_PROXY_PROXY_H

#include "base/cli/cli.h"
#include "base/net/srv.h"

extern const struct cli_program proxy_commands;

/* Is this command line one of theirs, and not a member's? */
bool proxy_is_meant(int argc, char **argv);

cli_run proxy_run_gateway, proxy_run_grpc;

/* Of a flag with several texts, NULL-terminated, also where there is none. */
const char *const *proxy_texts(const struct cli_call *call, const char *flag);
/* The servers of --discovery-srv and its like, or of --endpoints. ca_file: with one, only members with TLS are taken from DNS. 0, or the
 * exit status after a message. */
int proxy_find_servers(struct cli_call *call, const char *ca_file, struct srv_clients *out);
/* "http://10.0.0.1:2379", "[::1]:2379", "host:2379": false if there is no port. */
bool proxy_read_address(struct arena *arena, const char *text, const char **host, uint16_t *port);

#endif
