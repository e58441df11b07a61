/* Whole members, driven through their client and metrics ports by a script (tests/support/script.h). Besides crashes,
 * leaks and broken invariants, it checks that:
 *
 * - every gRPC response can be decoded;
 * - no call outlives its connection, and every member can stop;
 * - with authentication, a script without root's credentials never sees or changes a value that only root may access.
 *
 * The operations follow. script_client.h describes their options.
 *
 *     start [.members=3] [.absent=N] [.early] [.scarce] [.auth] [.jwt=METHOD] [FLAG...]    counts once, before all others
 *     grpc|send|cancel SERVICE/METHOD FIELDS       json|socket PATH FIELDS      http PATH [.method=M]
 *     raw, frame, close|shutdown|stall|starve|read
 *     dial, call|more|abort|hold|release|block SERVICE/METHOD FIELDS            with kedge's client
 *     forge .header=JSON .claims=JSON [.signature=TEXT]                         sets $forged
 *     wait MS, jump MS (without the timers in between), slow NS (for each read of the clock)
 *     pause|resume log|store|worker|pool|audit [.to=MEMBER]     freeze|thaw|stop MEMBER
 *
 * After each line the members run until they rest, or for .steps=N. .times=N repeats the line before that. */
#include "base/check.h"
#include "grpc/server_impl.h"
#include "grpc/v3election.pb-c.h"
#include "grpc/v3lock.pb-c.h"
#include "server/security/token_key.h"
#include "tests/support/script_client.h"
#include <inttypes.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed);
size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_size, const uint8_t *second, size_t second_size,
                                 uint8_t *out, size_t max_size, unsigned seed);

/* What one input may use. */
#define BYTES_MAX ((size_t)3 << 20)
#define OPERATIONS_MAX 600
#define MEMBER_MS_MAX 90000

#define SECRET "onlyRootMayReadThis"
#define SECRET_BASE64 "b25seVJvb3RNYXlSZWFkVGhpcw"
#define ROOT_PASSWORD "a password that no mutation finds"

static struct {
    struct script script;
    size_t members, operations;
    uint64_t waited_ms;
    const char *sign_method;                 /* NULL: tokens are simple */
    bool guards_secret;                      /* authentication is on, and the script has not been root */
    struct bytes root, alice, token, forged; /* tokens */
    struct bytes owner;                      /* the key of the last lock or election that was won */
    int64_t owner_revision, lease;
    uint64_t added_member;
} run;

/* --- the vocabulary ----------------------------------------------------------------------------------------------- */

static void variable(struct bytes name, struct buffer *out)
{
    const struct serving *first = member_fixture_member(1);
    const struct bytes text = script_is(name, "root")           ? run.root
                              : script_is(name, "rootpassword") ? bytes_str(ROOT_PASSWORD)
                              : script_is(name, "alice")        ? run.alice
                              : script_is(name, "token")        ? run.token
                              : script_is(name, "forged")       ? run.forged
                              : script_is(name, "owner")        ? run.owner
                                                                : (struct bytes){0};
    buffer_append(out, text.data, text.len);
    run.guards_secret &= !bytes_has_prefix(name, bytes_str("root")) && !script_is(name, "forged");
    if (script_is(name, "rev") && first != NULL) {
        buffer_printf(out, "%" PRId64, kv_stats(core_kv(first->member.core)).revision);
    } else if (script_is(name, "won") || script_is(name, "lease")) {
        buffer_printf(out, "%" PRId64, script_is(name, "won") ? run.owner_revision : run.lease);
    } else if (script_is(name, "member")) {
        buffer_printf(out, "%" PRIu64, run.added_member);
    }
}

static const struct script_vocabulary vocabulary = {
    .pools = script_pools, .variable = variable, .generate = script_generate};

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
    return script_mutate(&vocabulary, data, size, max_size, seed);
}

size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_size, const uint8_t *second, size_t second_size,
                                 uint8_t *out, size_t max_size, unsigned seed)
{
    return script_cross(bytes_of(first, first_size), bytes_of(second, second_size), out, max_size, seed);
}

/* --- what the members send ---------------------------------------------------------------------------------------- */

static struct bytes keep(const void *data, size_t len)
{
    return arena_copy(&run.script.arena, bytes_of(data, len));
}

static void on_connected(enum member_port port, struct bytes common_name)
{
    run.guards_secret &= port != MEMBER_PEER_PORT && !script_is(common_name, "root");
}

static void on_received(struct bytes all)
{
    if (run.guards_secret && all.len > 0) {
        CHECK(memmem(all.data, all.len, SECRET, strlen(SECRET)) == NULL &&
                  memmem(all.data, all.len, SECRET_BASE64, strlen(SECRET_BASE64)) == NULL,
              "a client without the permission has read the secret");
    }
}

static void on_response(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    if (type == &etcdserverpb__authenticate_response__descriptor) {
        const char *token = ((const Etcdserverpb__AuthenticateResponse *)message)->token;
        run.token = keep(token, strlen(token));
    } else if (type == &etcdserverpb__lease_grant_response__descriptor) {
        run.lease = ((const Etcdserverpb__LeaseGrantResponse *)message)->id;
    } else if (type == &etcdserverpb__member_add_response__descriptor) {
        run.added_member = ((const Etcdserverpb__MemberAddResponse *)message)->member->id;
    } else if (type == &v3lockpb__lock_response__descriptor) {
        const ProtobufCBinaryData key = ((const V3lockpb__LockResponse *)message)->key;
        run.owner = keep(key.data, key.len);
    } else if (type == &v3electionpb__campaign_response__descriptor) {
        const V3electionpb__LeaderKey *leader = ((const V3electionpb__CampaignResponse *)message)->leader;
        run.owner = keep(leader->key.data, leader->key.len);
        run.owner_revision = leader->rev;
    }
}

static void check_secret_is_unchanged(struct kv *kv)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct bytes record = {0};
    int error = 0;
    request.key = (ProtobufCBinaryData){.len = 1, .data = (uint8_t[]){'z'}};
    while (!kv_get(kv, &request, &run.script.arena, 0, &record, &error)) {
    }
    CHECK(record.len > 0 && memmem(record.data, record.len, SECRET, strlen(SECRET)) != NULL,
          "a client without the permission has changed the secret");
}

/* --- signed tokens ------------------------------------------------------------------------------------------------ */

/* The content of the key file. Each kind of key is generated once. */
static struct bytes key_for(const char *method)
{
    static struct buffer keys[3];
    if (method[0] == 'H') {
        return bytes_str("a shared secret of sufficient length");
    }
    struct buffer *pem = &keys[method[0] != 'E' ? 0 : method[1] == 'S' ? 1 : 2];
    if (pem->len == 0) {
        EVP_PKEY *key = pem == &keys[0]   ? EVP_RSA_gen(1024)
                        : pem == &keys[1] ? EVP_EC_gen("P-256")
                                          : EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
        BIO *out = BIO_new(BIO_s_mem());
        char *text;
        CHECK(key != NULL && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1);
        const long len = BIO_get_mem_data(out, &text);
        buffer_append(pem, text, (size_t)len);
        BIO_free(out);
        EVP_PKEY_free(key);
    }
    return buffer_bytes(pem);
}

static void put_base64(struct buffer *out, struct bytes content)
{
    uint8_t *text = buffer_reserve(out, content.len / 3 * 4 + 5);
    out->len += (size_t)EVP_EncodeBlock(text, content.data, (int)content.len);
}

/* The members' key signs it, so that its claims are parsed. */
static void forge(struct bytes line)
{
    struct arena *arena = &run.script.arena;
    const char *reason, *path = arena_printf(arena, "%s/key", member_system.dir);
    struct token_key *key = token_key_open(run.sign_method, "", path, arena, &reason);
    const struct bytes header = script_option(&run.script, line, ".header");
    const struct bytes given = script_option(&run.script, line, ".signature");
    struct buffer token = {0}, signature = {0};
    CHECK(key != NULL, "%s", reason);
    put_base64(&token,
               header.data != NULL ? header : bytes_str(arena_printf(arena, "{\"alg\":\"%s\"}", run.sign_method)));
    buffer_append(&token, ".", 1);
    put_base64(&token, script_option(&run.script, line, ".claims"));
    token_key_sign(key, buffer_bytes(&token), &signature);
    buffer_append(&token, ".", 1);
    put_base64(&token, given.data != NULL ? given : buffer_bytes(&signature));
    run.forged = keep(token.data, token.len);
    buffer_free(&token);
    buffer_free(&signature);
    token_key_free(key);
}

/* --- operations --------------------------------------------------------------------------------------------------- */

static bool is_among(struct bytes word, const char *words)
{
    for (struct bytes rest = bytes_str(words), one; (one = script_word(&rest)).len > 0;) {
        if (bytes_equal(one, word)) {
            return true;
        }
    }
    return false;
}

static unsigned threads_named(struct bytes name)
{
    return script_is(name, "log")      ? MEMBER_LOG
           : script_is(name, "store")  ? MEMBER_STORE
           : script_is(name, "worker") ? MEMBER_WORKER
           : script_is(name, "pool")   ? MEMBER_POOL
                                       : MEMBER_AUDIT;
}

static void control(struct bytes what, struct bytes argument, struct bytes line)
{
    const uint64_t number = strtoull((const char *)argument.data, NULL, 10);
    struct serving *member = member_fixture_member(number);
    if (script_is(what, "wait") && number <= MEMBER_MS_MAX / (run.members * run.members) - run.waited_ms) {
        run.waited_ms += number;
        member_fixture_advance(number);
    } else if (script_is(what, "jump") || script_is(what, "wait")) {
        member_system.now_ns += number % 100000000 * 1000000;
    } else if (script_is(what, "slow")) {
        member_system.read_ns = number % 400000;
    } else if (script_is(what, "pause")) {
        member_system.paused |= threads_named(argument);
        member_system.paused_member = script_number(&run.script, line, ".to", 0);
    } else if (script_is(what, "resume")) {
        member_system.paused &= ~threads_named(argument);
    } else if (script_is(what, "freeze") || script_is(what, "thaw")) {
        member_fixture_freeze(number, script_is(what, "freeze"));
    } else if (script_is(what, "stop") && member != NULL) {
        serve_stop(member);
        loop_again(&member->loop);
    }
}

static void operate(struct bytes line)
{
    struct bytes rest = line;
    const struct bytes what = script_word(&rest), argument = script_value(&run.script, script_word(&rest));
    const struct call_route *route =
        is_among(what, "json socket") ? script_gateway_route(argument) : script_route(argument);
    if (route != NULL && script_is(what, "grpc")) {
        script_client_grpc(route, rest);
    } else if (script_is(what, "send")) {
        script_client_send(route, rest);
    } else if (script_is(what, "cancel")) {
        script_client_cancel(route, rest);
    } else if (script_is(what, "socket")) {
        script_client_websocket(route, argument, rest);
    } else if (is_among(what, "json http")) {
        const struct bytes method = script_option(&run.script, rest, ".method");
        const char *usual = script_is(what, "json") ? "POST" : "GET";
        script_client_http(route, method.data != NULL ? method : bytes_str(usual), argument, rest);
    } else if (script_is(what, "raw")) {
        script_client_raw(line);
    } else if (script_is(what, "frame")) {
        script_client_frame(line);
    } else if (is_among(what, "close shutdown stall starve read")) {
        script_client_connection(what, line);
    } else if (script_is(what, "dial")) {
        script_library_dial(line);
    } else if (route != NULL && is_among(what, "call more abort hold release block")) {
        script_library_call(what, route, rest);
    } else if (script_is(what, "forge") && run.sign_method != NULL) {
        forge(line);
    } else {
        control(what, argument, line);
    }
}

static void play(struct bytes text)
{
    run.script.rest = text;
    for (struct bytes line; run.operations < OPERATIONS_MAX && script_line(&run.script, &line);) {
        if (member_fixture_verbose()) {
            fprintf(stderr, "> %.*s\n", (int)line.len, (const char *)line.data);
        }
        uint64_t times = script_number(&run.script, line, ".times", 1);
        do {
            operate(line);
        } while (++run.operations < OPERATIONS_MAX && times-- > 1);
        const uint64_t steps = script_number(&run.script, line, ".steps", UINT64_MAX);
        for (uint64_t i = 0; i < steps % 16 && steps != UINT64_MAX; i++) {
            member_fixture_step();
        }
        if (steps == UINT64_MAX) {
            member_fixture_run();
        }
    }
}

/* --- an input ----------------------------------------------------------------------------------------------------- */

/* Alice may read and write the keys from "a" to "m", which leaves out the secret. */
static void enable_authentication(void)
{
    play(
        bytes_str("grpc KV/Put .on=7 .steps=0 key=z value=" SECRET "\n"
                  "grpc Auth/RoleAdd .on=7 .steps=0 name=alice\n"
                  "grpc Auth/RoleGrantPermission .on=7 .steps=0 name=alice perm{permType=READWRITE key=a range_end=m}\n"
                  "grpc Auth/UserAdd .on=7 .steps=0 name=alice password=pw\n"
                  "grpc Auth/UserAdd .on=7 name=root password=$rootpassword\n"
                  "grpc Auth/UserGrantRole .on=7 .steps=0 user=alice role=alice\n"
                  "grpc Auth/UserGrantRole .on=7 user=root role=root\n"
                  "grpc Auth/AuthEnable .on=7\n"
                  "grpc Auth/Authenticate .on=7 name=root password=$rootpassword"));
    run.root = run.token;
    play(bytes_str("grpc Auth/Authenticate .on=7 name=alice password=pw\nclose .on=7"));
    run.alice = run.token;
    run.guards_secret = run.alice.len > 0;
}

/* With the real limits, it would take thousands of calls or hundreds of megabytes to make a request wait. */
static void lower_limits(struct server *server)
{
    for (size_t i = 0; i < CALL_LANES; i++) {
        server->lanes[i].limit = (struct server_lane){.operations = 2, .bytes = 20000};
    }
    for (size_t i = 0; i < SHARE_KINDS; i++) {
        server->request_memory.shares[i].limit = 100000;
    }
}

static void start(struct bytes line)
{
    struct script *script = &run.script;
    const char *chosen[40] = {0};
    size_t count = 0;
    for (struct bytes rest = line, word; count < 37 && (word = script_word(&rest)).len > 0;) {
        if (is_among(word, script_flags)) {
            chosen[count++] = (const char *)script_value(script, word).data;
        }
    }
    if (memmem(line.data, line.len, "--audit", strlen("--audit")) != NULL) {
        chosen[count++] = "--audit-log=DIR/audit"; /* the other audit flags require it */
    }
    const struct bytes method = script_option(script, line, ".jwt");
    if (is_among(method, "HS256 ES256 EdDSA RS256 PS256")) {
        run.sign_method = (const char *)method.data;
        chosen[count] =
            arena_printf(&script->arena, "--auth-token=jwt,sign-method=%s,priv-key=DIR/key", run.sign_method);
    }
    run.members = script_number(script, line, ".members", 1) == 3 ? 3 : 1;
    const size_t running = run.members - script_number(script, line, ".absent", 0) % run.members;
    member_fixture_open(
        &(struct member_fixture_options){.members = run.members,
                                         .running = running,
                                         .flags = chosen,
                                         .key = run.sign_method == NULL ? (struct bytes){0} : key_for(run.sign_method),
                                         .step = script_client_step,
                                         .loop = script_library_open(script)});
    for (uint64_t id = 1; id <= running && script_number(script, line, ".scarce", 0) != 0; id++) {
        lower_limits(member_fixture_member(id)->server);
    }
    if (running > run.members / 2 && script_number(script, line, ".early", 0) == 0) {
        member_fixture_elect();
        if (script_number(script, line, ".auth", 0) != 0) {
            enable_authentication();
        }
    }
}

static struct bytes start_line(struct script *script)
{
    for (struct bytes line; script_line(script, &line);) {
        if (bytes_has_prefix(line, bytes_str("start"))) {
            return line;
        }
    }
    return bytes_str("");
}

static void finish(void)
{
    script_library_close();
    script_client_close();
    member_system.paused = 0;
    for (uint64_t id = 1; id <= run.members; id++) {
        member_fixture_freeze(id, false);
    }
    member_fixture_run();
    for (uint64_t id = 1; id <= run.members; id++) {
        const struct serving *member = member_fixture_member(id);
        struct server_stats stats = {0};
        if (member != NULL) {
            server_stats(member->server, &stats);
        }
        CHECK(stats.streams == 0, "a stream outlives its connection");
        if (member != NULL && run.guards_secret) {
            check_secret_is_unchanged(core_kv(member->member.core));
        }
    }
    member_fixture_close();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct script_observer observer = {on_connected, on_response, on_received};
    memset(&run, 0, sizeof run);
    run.script = (struct script){.vocabulary = &vocabulary, .rest = bytes_of(data, size), .budget = BYTES_MAX};
    script_client_open(&run.script, &observer);
    start(start_line(&run.script));
    play(bytes_of(data, size));
    finish();
    arena_free(&run.script.arena);
    return 0;
}

/* The methods come from a member, so that a new one is fuzzed without a change here. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc, (void)argv;
    member_fixture_open(&(struct member_fixture_options){.members = 1, .running = 1});
    script_learn_routes(member_fixture_member(1)->server);
    member_fixture_close();
    return 0;
}
