/* What scripts for the client port consist of, and how a random operation is generated. */
#include "tests/support/script_client.h"

#include "base/check.h"
#include "grpc/gateway/gateway_routes.h"

static struct call_route routes[128];
static size_t route_count;

const char script_flags[] =
    "--audit-log=DIR/audit --audit=all --audit=deletes --audit-strict --max-request-bytes=4096 --max-txn-ops=4 "
    "--max-txn-ops=5000 --quota-backend-bytes=20000 --max-concurrent-streams=2 --auth-token-ttl=2 --metrics=extensive "
    "--cors=http://a.example:1 --host-whitelist=localhost --enable-grpc-gateway=false --watch-progress=etcd "
    "--watch-progress-notify-interval=1s --warning-apply-duration=1ns --warning-unary-request-duration=1ns "
    "--grpc-keepalive-interval=2s --grpc-keepalive-timeout=1s --strict-reconfig-check=false --snapshot-count=5 "
    "--max-wals=1 --snapshot-catchup-entries=1 --auto-compaction-retention=2s --corrupt-check-time=2s "
    "--enable-distributed-tracing "
    "--distributed-tracing-address=127.0.0.1:12379 --distributed-tracing-sampling-rate=1000000 --client-cert-auth "
    "--feature-gates=LeaseCheckpoint=true,CompactHashCheck=true --cluster-name=<b>";

static const char gateway_paths[] =
    "kv/range kv/put kv/deleterange kv/txn kv/compaction watch watch watch lease/grant lease/revoke lease/keepalive "
    "lease/timetolive lease/leases cluster/member/add cluster/member/remove cluster/member/update cluster/member/list "
    "cluster/member/promote maintenance/alarm maintenance/status maintenance/defragment maintenance/hash "
    "maintenance/hashkv maintenance/snapshot maintenance/transfer-leadership maintenance/downgrade auth/enable "
    "auth/disable auth/status auth/authenticate auth/user/add auth/user/get auth/user/list auth/user/delete "
    "auth/user/changepw auth/user/grant auth/user/revoke auth/role/add auth/role/get auth/role/list auth/role/delete "
    "auth/role/grant auth/role/revoke election/campaign election/proclaim election/leader election/observe "
    "election/resign lock/lock lock/unlock";

static const char http_paths[] =
    "/health /health?serializable=true /health?exclude=NOSPACE /livez /livez?verbose /readyz?verbose "
    "/readyz?exclude=linearizable_read /readyz/non_learner /readyz/data_corruption /version /metrics /status "
    "/status?format=json /status?format=html /status/troubleshooting /debug/vars /v3 /v3beta/kv/range //a/../health "
    "/%68ealth /absent";

const struct script_pool script_pools[] = {
    {"key prefix", "a a a b c a/1 a/2 k$i k1 z \\x00 $owner /registry/pods/n/p /registry/leases/n/l a*600"},
    {"range_end", "b c m a0 l \\x00 \\x00 a /registry0"},
    {"value", "v v w x*0 x*5000 x*70000 x*300000"},
    {"lease ID", "1 1 1 2 2 3 0 -1 $lease $member"},
    {"targetID memberID .to", "1 1 2 2 3"},
    {"TTL", "1 2 5 60 0 9000000001"},
    {"revision start_revision mod_revision create_revision since", "0 1 2 3 $rev $rev-1 $rev+1 -1"},
    {"rev", "$won"},
    {"watch_id", "0 0 1 2 7 -1"},
    {"name user role .user", "alice alice alice bob root a a\\xff x*0 x*600"},
    {"password .password", "pw pw other $rootpassword x*0 x*73 x*5000 x*70000"},
    {"hashedPassword", "x*0 x*0 JDJhJDA0JA== !"},
    {"peerURLs", "http://127.0.0.1:22380 http://127.0.0.1:42380 https://a.example:1 unix://a:1 a"},
    {"version", "0 1 2 3.6 3.6.0 3.7 3.8"},
    {"service", "x*0 a"},
    {"@token @authorization @grpc-metadata-token", "$root $root $alice $alice $token $forged Bearer\\_$root a.1 a.b.c"},
    {"@grpc-timeout", "1n 1m 100m 1S 10S 0S 99999999H 1x"},
    {"@hasleader @kedge-status @kedge-local-login", "true true 1"},
    {"@traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 00-0"},
    {"@origin", "http://a.example:1 http://localhost https://b.example null"},
    {"@host", "localhost:1 [::1]:1 b.example"},
    {"@accept", "text/html application/json text/event-stream"},
    {"@accept-encoding @grpc-encoding", "gzip gzip identity zstd"},
    {"@cookie", "token=$root a=b;\\_token=\"$alice\""},
    {"@sec-websocket-protocol", "Bearer,\\_$root Bearer,$alice a"},
    {"@user-agent @client-api-version @a-bin", "3.7 grpc-go/1 \\xff\"< x*300 x*20000"},
    {"@content-type", "application/grpc+proto application/grpcx text/plain"},
    {"@connection @expect", "close keep-alive 100-continue"},
    {".on .back", "0 1 1 2 3"},
    {".steps", "0 0 1 2 3 4 5 6 8"},
    {".times", "2 3 5 20"},
    {".cut", "1 2 5 100"},
    {".window", "0 200 5000"},
    {".tls", "x*0 alice root <b>\\xc3\\xa4\\n \\xff"},
    {".port", "metrics"},
    {".method", "GET POST HEAD OPTIONS PUT"},
    {".opcode", "1 0 128 130 136 137 138"},
    {".type", "0 1 2 3 4 5 6 6 7 8 9"},
    {".flags", "0 0 1 4 5 8"},
    {".stream", "0 0 1 3 5"},
    {".body", "x*0 \\x00*4 \\x00*5 \\x00*8 \\x01\\x00\\x00\\x00\\x01x \\x00\\x7f\\xff\\xff\\xff {} {\"key\":\"YQ==\"}"},
    {".endpoints", "a abc ba d ea e"},
    {".timeout", "1 100 3000"},
    {".members", "3"},
    {".absent", "1 2"},
    {".jwt", "HS256 HS256 ES256 EdDSA RS256 PS256"},
    {NULL, NULL},
};

static void add_route(void *arg, const struct call_route *route, const struct call_counts *counts)
{
    (void)arg, (void)counts;
    CHECK(route_count < sizeof routes / sizeof routes[0]);
    routes[route_count++] = *route;
}

void script_learn_routes(const struct server *server)
{
    server_each_route(server, add_route, NULL);
}

static const char *short_name(const struct call_route *route)
{
    return strrchr(route->path, '.') + 1;
}

const struct call_route *script_route(struct bytes name)
{
    for (size_t i = 0; i < route_count; i++) {
        if (script_is(name, short_name(&routes[i])) || script_is(name, routes[i].path)) {
            return &routes[i];
        }
    }
    return NULL;
}

const struct call_route *script_gateway_route(struct bytes path)
{
    const struct gateway_route *found = gateway_find(path);
    return found == NULL ? NULL : script_route(bytes_str(found->method));
}

static const struct script_vocabulary vocabulary = {.pools = script_pools};

/* Adds a few of these options. Those that end with "=" get a value. */
static void generate_options(struct random *random, const char *options, struct buffer *out)
{
    struct buffer name = {0};
    while (random_below(random, 2) == 0) {
        name.len = 0;
        script_pick(random, options, &name);
        const bool has_value = name.data[name.len - 1] == '=';
        name.len -= has_value;
        buffer_append(&name, "", 1);
        if (has_value) {
            script_generate_option(&vocabulary, random, (const char *)name.data, out);
        } else {
            buffer_printf(out, " %s", (const char *)name.data);
        }
    }
    buffer_free(&name);
}

#define ANY_OPTIONS ".steps= .steps= .steps= .times= .on= .to= .tls= "
#define MESSAGE_OPTIONS ANY_OPTIONS ".open .end .cut= .empty .body= @user-agent= @grpc-timeout= @grpc-timeout= "
#define HTTP_OPTIONS "@authorization= @authorization= @origin= @host= @accept= @connection= @expect= .h2 .old "

static void generate_call(struct random *random, const char *operations, const char *options, struct buffer *out)
{
    static const char frequent[] = "KV/Put KV/Put KV/Range KV/Txn KV/Txn KV/DeleteRange KV/RangeStream Watch/Watch "
                                   "Watch/Watch Lease/LeaseGrant Lease/LeaseKeepAlive Lock/Lock Election/Campaign";
    script_pick(random, operations, out);
    buffer_printf(out, " ");
    const size_t at = out->len;
    if (random_below(random, 2) == 0) {
        script_pick(random, frequent, out);
    } else {
        buffer_printf(out, "%s", short_name(&routes[random_below(random, route_count)]));
    }
    script_generate_message(&vocabulary, random, script_route(bytes_skip(buffer_bytes(out), at))->request, out);
    generate_options(random, options, out);
}

static void generate_gateway(struct random *random, struct buffer *out)
{
    const bool websocket = random_below(random, 4) == 0;
    buffer_printf(out, "%s /v3/", websocket ? "socket" : "json");
    const size_t at = out->len - strlen("/v3/");
    script_pick(random, websocket ? "watch watch lease/keepalive kv/put" : gateway_paths, out);
    script_generate_message(&vocabulary, random, script_gateway_route(bytes_skip(buffer_bytes(out), at))->request, out);
    generate_options(
        random, MESSAGE_OPTIONS HTTP_OPTIONS "@cookie= @sec-websocket-protocol= @grpc-metadata-token= .chunked", out);
}

static void generate_simple(struct random *random, const char *operations, const char *arguments, const char *options,
                            struct buffer *out)
{
    script_pick(random, operations, out);
    buffer_printf(out, " ");
    script_pick(random, arguments, out);
    generate_options(random, options, out);
}

void script_generate(struct random *random, struct buffer *out)
{
    const uint64_t kind = random_below(random, 100);
    if (kind < 40) {
        generate_call(random, "grpc",
                      MESSAGE_OPTIONS "@token= @token= @token= @token= @authorization= @hasleader= @traceparent= .gzip "
                                      ".window= @grpc-encoding= @content-type= @a-bin= @client-api-version= "
                                      "@kedge-status= @kedge-local-login=",
                      out);
    } else if (kind < 54) {
        generate_call(random, "send cancel", ".steps= .times= .back= .end .cut= .empty .body= .gzip .opcode=", out);
    } else if (kind < 58) {
        generate_call(random, "call call call more abort hold release block", ".steps= .timeout= .end .leader", out);
    } else if (kind < 70) {
        generate_gateway(random, out);
    } else if (kind < 75) {
        generate_simple(random, "http", http_paths, ANY_OPTIONS HTTP_OPTIONS "@accept-encoding= .method= .port=", out);
    } else if (kind < 81) {
        generate_simple(random, "close close shutdown stall starve read", ".on=0 .on=0 .on=1 .on=2", ".steps=", out);
    } else if (kind < 84) {
        generate_simple(random, "frame frame raw", ".on=0 .on=1", ".type= .flags= .stream= .body= .body= .times=", out);
    } else if (kind < 89) {
        generate_simple(random, "wait wait jump", "1 100 600 1100 3000 8000 31000", ".steps=", out);
    } else if (kind < 95) {
        generate_simple(random, "pause pause resume", "log log store worker pool pool audit", ".steps= .to=", out);
    } else if (kind < 97) {
        generate_simple(random, "freeze freeze thaw stop slow", "1 1 2 3 100000", ".steps=", out);
    } else if (kind < 98) {
        generate_simple(random, "dial", ".status .fast .keepalive .window .limit=100",
                        ".endpoints= .user= .password=", out);
    } else {
        generate_simple(random, "start", script_flags, ".members= .absent= .early .scarce .auth .jwt=", out);
    }
}
