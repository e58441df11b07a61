/* The commands and flags of `kedge gateway` and `kedge grpc-proxy`. The flags are those of etcd 3.7.1
 * (server-flags.tsv). */
#include "server/proxy/proxy.h"
#include <string.h>

#define LISTEN                                                                                                         \
    {                                                                                                                  \
        "listen-addr", 0, CLI_STRING, "127.0.0.1:23790", NULL, false, "address to listen on for clients"               \
    }
#define ENDPOINTS                                                                                                      \
    {                                                                                                                  \
        "endpoints", 0, CLI_STRINGS, "127.0.0.1:2379", NULL, false, "comma-separated client endpoints of the members"  \
    }
#define DOMAIN                                                                                                         \
    {                                                                                                                  \
        "discovery-srv", 0, CLI_STRING, "", NULL, false,                                                               \
            "domain whose DNS SRV records list the members; replaces --endpoints"                                      \
    }
#define DOMAIN_NAME                                                                                                    \
    {                                                                                                                  \
        "discovery-srv-name", 0, CLI_STRING, "", NULL, false,                                                          \
            "suffix for the SRV service name (_etcd-client-NAME._tcp), to run several clusters in one domain"          \
    }
#define INSECURE                                                                                                       \
    {                                                                                                                  \
        "insecure-discovery", 0, CLI_BOOL, "false", NULL, false, "accept SRV records of endpoints that do not use TLS" \
    }

/* clang-format off */
static const struct cli_flag gateway_flags[] = {
    LISTEN,
    ENDPOINTS,
    {"retry-delay", 0, CLI_DURATION, "1m0s", NULL, false, "time to wait before retrying an unreachable endpoint"},
    DOMAIN,
    DOMAIN_NAME,
    INSECURE,
    {"trusted-ca-file", 0, CLI_STRING, "", NULL, false,
     "if set, SRV records of endpoints without TLS are always ignored; verifying the members' certificates is left "
     "to the clients"},
    {0},
};

#define TEXT(name, help) {name, 0, CLI_STRING, "", NULL, false, help}
#define TIME(name, preset, help) {name, 0, CLI_DURATION, preset, NULL, false, help}
#define SWITCH(name, later, help) {name, 0, CLI_BOOL, "false", NULL, later, help}
static const struct cli_flag grpc_flags[] = {
    LISTEN,
    ENDPOINTS,
    DOMAIN,
    DOMAIN_NAME,
    INSECURE,
    {"advertise-client-url", 0, CLI_STRING, "127.0.0.1:23790", NULL, false,
     "address to return to clients as the only entry of the member list; empty = return the cluster's members"},
    TEXT("metrics-addr", "additional address that serves only HTTP: http://HOST:PORT or https://HOST:PORT"),
    TEXT("namespace", "prefix to add to all keys; clients see only the keys under it, with the prefix removed"),
    TEXT("cert", "client certificate to present to the members"),
    TEXT("key", "private key for --cert"),
    TEXT("cacert", "CA bundle for verifying the members; empty = the system's CAs"),
    SWITCH("insecure-skip-tls-verify", false, "do not verify the members' certificates"),
    TEXT("cert-file", "TLS server certificate for client connections"),
    TEXT("key-file", "private key for --cert-file"),
    TEXT("trusted-ca-file", "CA bundle for verifying client certificates; if set, clients must present a certificate"),
    TEXT("client-crl-file", "certificate revocation list (CRL) for client certificates, in DER format"),
    {"listen-cipher-suites", 0, CLI_STRINGS, "", NULL, false,
     "comma-separated TLS 1.2 cipher suites to allow for clients, by their Go names"},
    {"tls-min-version", 0, CLI_STRING, "TLS1.2", "TLS1.2|TLS1.3", false, "minimum TLS version for client connections"},
    {"tls-max-version", 0, CLI_STRING, "", "TLS1.2|TLS1.3", false,
     "maximum TLS version for client connections; empty = the latest"},
    TIME("dial-keepalive-time", "0s", "idle time after which the proxy pings a member; 0 = never"),
    TIME("dial-keepalive-timeout", "20s",
         "time to wait for a member to respond to a ping before closing the connection"),
    SWITCH("permit-without-stream", false, "no effect: members are pinged while there are active requests"),
    TIME("grpc-keepalive-min-time", "5s",
         "minimum interval between a client's pings; a client that pings more often is disconnected"),
    TIME("grpc-keepalive-interval", "2h0m0s", "idle time after which the proxy pings a client"),
    TIME("grpc-keepalive-timeout", "20s",
         "time to wait for a client to respond to a ping before closing the connection"),
    {"max-send-bytes", 0, CLI_INT, "1572864", NULL, false, "maximum size of a request to a member, in bytes"},
    {"max-recv-bytes", 0, CLI_INT, "2147483647", NULL, false, "maximum size of a response from a member, in bytes"},
    {"max-concurrent-streams", 0, CLI_UINT, "4294967295", NULL, false,
     "maximum number of concurrent streams per client connection"},
    SWITCH("enable-pprof", false, "no effect: /debug/pprof is specific to Go"),
    SWITCH("debug", false, "enable debug logging"),
    {"data-dir", 0, CLI_STRING, "default.proxy", NULL, false, "directory in which --auto-tls stores its certificate"},
    SWITCH("auto-tls", false, "generate a self-signed certificate for client connections, unless --cert-file is set"),
    {"self-signed-cert-validity", 0, CLI_UINT, "1", NULL, false, "validity of the generated certificate, in years"},
    {"endpoints-auto-sync-interval", 0, CLI_DURATION, "0s", NULL, false,
     "interval at which to refresh the endpoints from the cluster's member list; 0 = never"},
    {"resolver-prefix", 0, CLI_STRING, "", NULL, false,
     "key prefix under which proxies register; member list requests then return the registered proxies"},
    {"resolver-ttl", 0, CLI_INT, "0", NULL, false,
     "time in seconds after which the registration of a stopped proxy expires"},
    {"experimental-leasing-prefix", 0, CLI_STRING, "", NULL, true,
     "key prefix for leasing, in which the proxy owns keys and serves them without contacting the cluster, and other "
     "writers must ask it first"},
    SWITCH("experimental-serializable-ordering", false,
           "ensure that serializable reads never return an older revision, whichever member serves them"),
    SWITCH("experimental-enable-grpc-logging", false, "log all gRPC requests and responses, except those about users"),
    {0},
};

static const struct cli_command commands[] = {
    {.path = "gateway", .args = "", .brief = "TCP proxy commands"},
    {.path = "gateway start", .args = "", .brief = "Start a TCP proxy in front of a cluster",
     .about = "The gateway forwards bytes unchanged and does not terminate TLS. Each new connection goes to the next "
              "reachable member.",
     .flags = gateway_flags, .run = proxy_run_gateway},
    {.path = "grpc-proxy", .args = "", .brief = "gRPC proxy commands"},
    {.path = "grpc-proxy start", .args = "", .brief = "Start a gRPC proxy in front of a cluster",
     .about = "The proxy forwards each request to a member and caches nothing. Identical watches with the same "
              "auth token share one watch on a member.\n\nOver HTTP it serves /health, /metrics (from one member) and "
              "/proxy/metrics (its own).",
     .flags = grpc_flags, .run = proxy_run_grpc},
    {.path = "help", .args = "[command]", .brief = "Show help for a command", .hidden = true, .run = cli_run_help},
};
/* clang-format on */

const struct cli_program proxy_commands = {
    .name = "kedge",
    .other_name = "etcd",
    .brief = "Proxies between clients and a cluster",
    .commands = commands,
    .command_count = sizeof commands / sizeof commands[0],
};

bool proxy_is_command(int argc, char **argv)
{
    return argc > 1 && (strcmp(argv[1], "gateway") == 0 || strcmp(argv[1], "grpc-proxy") == 0);
}
