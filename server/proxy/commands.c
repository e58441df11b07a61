/* The flags are those of etcd 3.7.1 (facts: server-flags.tsv). */
#include "server/proxy/proxy.h"
#include <string.h>

#define LISTEN                                                                                                         \
    {                                                                                                                  \
        "listen-addr", 0, CLI_STRING, "127.0.0.1:23790", NULL, false, "address for clients"                            \
    }
#define ENDPOINTS                                                                                                      \
    {                                                                                                                  \
        "endpoints", 0, CLI_STRINGS, "127.0.0.1:2379", NULL, false, "members' client addresses, separated by commas"   \
    }
#define DOMAIN                                                                                                         \
    {                                                                                                                  \
        "discovery-srv", 0, CLI_STRING, "", NULL, false,                                                               \
            "domain whose SRV records name the members, in place of --endpoints"                                       \
    }
#define DOMAIN_NAME                                                                                                    \
    {                                                                                                                  \
        "discovery-srv-name", 0, CLI_STRING, "", NULL, false,                                                          \
            "for several clusters in one domain: _etcd-client-NAME._tcp"                                               \
    }
#define INSECURE                                                                                                       \
    {                                                                                                                  \
        "insecure-discovery", 0, CLI_BOOL, "false", NULL, false, "take members without TLS from SRV records"           \
    }

/* clang-format off */
static const struct cli_flag gateway_flags[] = {
    LISTEN,
    ENDPOINTS,
    {"retry-delay", 0, CLI_DURATION, "1m0s", NULL, false, "time after which a member that could not be reached is tried again"},
    DOMAIN,
    DOMAIN_NAME,
    INSECURE,
    {"trusted-ca-file", 0, CLI_STRING, "", NULL, false, "with any, members without TLS are never taken from SRV records; who a member is, clients judge"},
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
     "the one member that clients are told of when they ask for all; empty = they learn of the cluster's"},
    TEXT("metrics-addr", "a further address for HTTP alone: http://HOST:PORT or https://HOST:PORT"),
    TEXT("namespace", "clients see the keys that begin so, without this beginning"),
    TEXT("cert", "certificate to show to members"),
    TEXT("key", "its key"),
    TEXT("cacert", "authorities that sign members; else the system's"),
    SWITCH("insecure-skip-tls-verify", false, "do not check members' certificates"),
    TEXT("cert-file", "certificate for clients"),
    TEXT("key-file", "its key"),
    TEXT("trusted-ca-file", "authorities that sign clients, who must show a certificate then"),
    TEXT("client-crl-file", "list of revoked client certificates, DER"),
    {"listen-cipher-suites", 0, CLI_STRINGS, "", NULL, false, "for clients over TLS 1.2, by their names in Go"},
    {"tls-min-version", 0, CLI_STRING, "TLS1.2", "TLS1.2|TLS1.3", false, "oldest version of TLS for clients"},
    {"tls-max-version", 0, CLI_STRING, "", "TLS1.2|TLS1.3", false, "newest one; empty = the latest"},
    TIME("dial-keepalive-time", "0s", "silence after which a member is pinged; 0 = never"),
    TIME("dial-keepalive-timeout", "20s", "further silence after which the connection is given up"),
    SWITCH("permit-without-stream", false, "of no meaning: members are pinged while there are calls"),
    TIME("grpc-keepalive-min-time", "5s", "a client that pings more often is disconnected"),
    TIME("grpc-keepalive-interval", "2h0m0s", "silence after which a client is pinged"),
    TIME("grpc-keepalive-timeout", "20s", "further silence after which it is disconnected"),
    {"max-send-bytes", 0, CLI_INT, "1572864", NULL, false, "largest request that is passed on"},
    {"max-recv-bytes", 0, CLI_INT, "2147483647", NULL, false, "largest answer that is taken from a member"},
    {"max-concurrent-streams", 0, CLI_UINT, "4294967295", NULL, false, "calls that a client may have open on a connection"},
    SWITCH("enable-pprof", false, "of no meaning: /debug/pprof is of Go's runtime"),
    SWITCH("debug", false, "log more"),
    {"data-dir", 0, CLI_STRING, "default.proxy", NULL, false, "where --auto-tls keeps its certificate"},
    SWITCH("auto-tls", false, "make a certificate for clients, if none is given"),
    {"self-signed-cert-validity", 0, CLI_UINT, "1", NULL, false, "years for which that one is valid"},
    {"endpoints-auto-sync-interval", 0, CLI_DURATION, "0s", NULL, false, "time between two questions for the cluster's members, which are called from then on; 0 = never"},
    {"resolver-prefix", 0, CLI_STRING, "", NULL, false, "key below which proxies register; clients that ask for all members are told of those there"},
    {"resolver-ttl", 0, CLI_INT, "0", NULL, false, "seconds after which one that has ended is forgotten"},
    {"experimental-leasing-prefix", 0, CLI_STRING, "", NULL, true, "keys that the proxy would own and read without the cluster; whoever writes them elsewhere would have to ask it first"},
    SWITCH("experimental-serializable-ordering", false, "serializable reads never go back, whichever member answers"),
    SWITCH("experimental-enable-grpc-logging", false, "log all messages of all calls, but for those about users"),
    {0},
};

static const struct cli_command commands[] = {
    {.path = "gateway", .args = "", .brief = "Pass connections on to the members"},
    {.path = "gateway start", .args = "", .brief = "Pass connections on to the members",
     .about = "Bytes go through as they are, TLS included. Each new connection gets the next member that can be reached.",
     .flags = gateway_flags, .run = proxy_run_gateway},
    {.path = "grpc-proxy", .args = "", .brief = "Pass calls on to the members"},
    {.path = "grpc-proxy start", .args = "", .brief = "Pass calls on to the members",
     .about = "Each call of each client goes to a member as it is, and comes back so: nothing is remembered. Equal watches, with the "
              "same token, share one at a member.\n\nBy HTTP it has /health, /metrics of one member, and /proxy/metrics of its own.",
     .flags = grpc_flags, .run = proxy_run_grpc},
    {.path = "help", .args = "[command]", .brief = "Say what a command does", .hidden = true, .run = cli_run_help},
};
/* clang-format on */

const struct cli_program proxy_commands = {
    .name = "kedge",
    .other_name = "etcd",
    .brief = "Programs between clients and a cluster",
    .commands = commands,
    .command_count = sizeof commands / sizeof commands[0],
};

bool proxy_is_meant(int argc, char **argv)
{
    return argc > 1 && (strcmp(argv[1], "gateway") == 0 || strcmp(argv[1], "grpc-proxy") == 0);
}
