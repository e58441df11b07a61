/* A whole member whose peers are played by a script (tests/support/script.h, member_peers.h). It starts as a founding
 * member of three, without a leader.
 *
 *     flags N                      only in the first line: one of the sets of flags below
 *     become leader|follower|candidate
 *     raft TYPE FIELD... ENTRY...  a raftpb.Message. Fields that are left out fit the member's state.
 *                                  .via=message|post|msgapp|entries; a MsgSnap carries the member's own database,
 *                                  with .table .key .value put into it and the byte at .flip inverted
 *     peer PATH, client PATH       an HTTP request, with .method, @headers, and .body or the route's protobuf fields
 *     reply PATH                   the response to the member's next .count requests: .status, @headers, .body or
 *                                  fields, or .raw; .close
 *     stream message|msgapp .raw   any bytes on a stream
 *     drop PATH, deaf PATH         closes, or stops reading from, the connections with this path prefix
 *     silent ID, down ID           the peer stops answering messages, or closes its port; .off reverses it
 *     wait MS, jump MS             time passes, timer by timer or at once
 *     pause THREADS                enum member_threads that do no work from now on
 *
 * Any operation takes .from (the peer) and .steps (how long the member runs after it; by default until it is idle). One
 * that sends takes .piece (bytes in a step), .cut (bytes to leave out at the end) and .close. */
#include "base/check.h"
#include "core/backup/orders.pb-c.h"
#include "core/core_impl.h"
#include "kv/lease.pb-c.h"
#include "raft/codec.h"
#include "raft/raft.pb-c.h"
#include "tests/support/member_peers.h"
#include "tests/support/memory_member.h"
#include "tests/support/script_entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed);
size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_size, const uint8_t *second, size_t second_size,
                                 uint8_t *out, size_t max_size, unsigned seed);

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define LINES_MAX 64
#define WAIT_MS_MAX 20000 /* of one input */
#define HEARTBEAT_MS 400

static struct script script;
static uint64_t wait_left_ms;

static const char *const flag_sets[][5] = {
    {NULL},
    {"--snapshot-count=5", "--snapshot-catchup-entries=1", "--strict-reconfig-check=false", NULL},
    {"--pre-vote=false", "--self-heal=off", "--leader-priority=1", NULL},
    {"--corrupt-check-time=2s", "--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=2s", NULL},
};

/* The requests that go between members, in either direction. */
static const struct route {
    const char *path, *method, *body;
    const ProtobufCMessageDescriptor *request, *response;
} routes[] = {
    {"/raft/stream/message/", "GET", NULL, NULL, NULL},
    {"/raft/stream/msgapp/", "GET", NULL, NULL, NULL},
    {"/raft/probing", "GET", NULL, NULL, NULL},
    {"/raft/snapshot", "POST", NULL, NULL, NULL},
    {"/raft", "POST", NULL, &raftpb__message__descriptor, NULL},
    {"/version", "GET", NULL, NULL, NULL},
    {"/members", "GET", NULL, NULL, NULL},
    {"/members/promote/4", "POST", NULL, NULL, NULL},
    {"/members/hashkv", "GET", "{\"revision\":$rev}", NULL, NULL},
    {"/leases", "POST", NULL, &etcdserverpb__lease_keep_alive_request__descriptor,
     &etcdserverpb__lease_keep_alive_response__descriptor},
    {"/leases/internal", "POST", NULL, &leasepb__lease_internal_request__descriptor,
     &leasepb__lease_internal_response__descriptor},
    {"/leases/batch", "POST", NULL, &leasepb__lease_batch_request__descriptor,
     &leasepb__lease_batch_response__descriptor},
    {"/downgrade/enabled", "GET", NULL, NULL, NULL},
    {"/kedge/vitals", "GET", NULL, NULL, &kedgepb__vitals__descriptor},
    {"/kedge/stopping", "POST", NULL, NULL, NULL},
    {"/kedge/repair/status", "GET", NULL, NULL, NULL},
    {"/kedge/repair/snapshot?min-index=1", "GET", NULL, NULL, NULL},
    {"/kedge/repair/replace", "POST", "http://127.0.0.1:32380", NULL, NULL},
    {"/kedge/backup", "POST", NULL, &kedgepb__backup_order__descriptor, NULL},
    {"/kedge/backup/request", "POST", NULL, &kedgepb__backup_order__descriptor, &kedgepb__backup_grant__descriptor},
    {"/kedge/forward/permit", "POST", "0123456789abcdef0123456789abcdef", NULL, NULL},
    {"/kedge/forward/confirm", "POST", "0123456789abcdef0123456789abcdef", NULL, NULL},
};

/* Clients' requests that make the member talk to its peers. */
static const struct route client_routes[] = {
    {"/v3/kv/put", "POST", "{\"key\":\"YQ==\",\"prev_kv\":true}", NULL, NULL},
    {"/v3/kv/range", "POST", "{\"key\":\"YQ==\"}", NULL, NULL},
    {"/v3/kv/txn", "POST",
     "{\"success\":[{\"request_put\":{\"key\":\"YQ==\"}},{\"request_range\":{\"key\":\"YQ==\"}}]}", NULL, NULL},
    {"/v3/watch", "POST", "{\"create_request\":{\"key\":\"AA==\",\"range_end\":\"AA==\",\"prev_kv\":true}}", NULL,
     NULL},
    {"/v3/lock/lock", "POST", "{\"name\":\"YQ==\",\"lease\":1}", NULL, NULL},
    {"/v3/lease/grant", "POST", "{\"ID\":1,\"TTL\":2}", NULL, NULL},
    {"/v3/lease/keepalive", "POST", "{\"ID\":1}", NULL, NULL},
    {"/v3/lease/timetolive", "POST", "{\"ID\":1,\"keys\":true}", NULL, NULL},
    {"/v3/cluster/member/add", "POST", "{\"peerURLs\":[\"http://127.0.0.1:42380\"],\"isLearner\":true}", NULL, NULL},
    {"/v3/cluster/member/remove", "POST", "{\"ID\":3}", NULL, NULL},
    {"/v3/cluster/member/promote", "POST", "{\"ID\":4}", NULL, NULL},
    {"/v3/cluster/member/list", "POST", "{}", NULL, NULL},
    {"/v3/maintenance/transfer-leadership", "POST", "{\"targetID\":2}", NULL, NULL},
    {"/v3/maintenance/status", "POST", "{}", NULL, NULL},
    {"/status", "GET", NULL, NULL, NULL},
    {"/status?format=html", "GET", NULL, NULL, NULL},
    {"/metrics", "GET", NULL, NULL, NULL},
};

static const struct route *route_of(const struct route *table, size_t count, struct bytes path)
{
    static const struct route other = {.method = "GET"};
    for (size_t i = 0; i < count; i++) {
        if (script_is(path, table[i].path)) {
            return &table[i];
        }
    }
    return &other;
}

/* --- parts of a line ---------------------------------------------------------------------------------------------- */

static void variable(struct bytes name, struct buffer *out)
{
    const struct core *core = member_peers_core();
    const struct raft_status status = core_raft_status(core);
    const struct {
        const char *name;
        uint64_t value;
    } numbers[] = {{"term", status.term},
                   {"last", status.last_index},
                   {"commit", status.commit},
                   {"rev", (uint64_t)kv_revision(core->kv)},
                   {"id", core->proposals.next_id}};
    for (size_t i = 0; i < COUNT(numbers); i++) {
        if (script_is(name, numbers[i].name)) {
            buffer_printf(out, "%llu", (unsigned long long)numbers[i].value);
        }
    }
    if (script_is(name, "read")) {
        buffer_append(out, member_peers.read_context, sizeof member_peers.read_context);
    }
}

static uint64_t number(struct bytes line, const char *name, uint64_t otherwise)
{
    return script_number(&script, line, name, otherwise);
}

static struct bytes option(struct bytes line, const char *name, const char *otherwise)
{
    const struct bytes value = script_option(&script, line, name);
    return value.data != NULL || otherwise == NULL ? value : script_value(&script, bytes_str(otherwise));
}

/* Moves a buffer into the script's arena. */
static struct bytes keep(struct buffer *buffer)
{
    buffer_reserve(buffer, 1);
    const struct bytes copy = arena_copy(&script.arena, bytes_of(buffer->data, buffer->len + 1));
    buffer_free(buffer);
    return bytes_of(copy.data, copy.len - 1);
}

static struct bytes headers_of(struct bytes line)
{
    struct buffer out = {0};
    for (struct bytes word, value; (word = script_word(&line)).len > 0;) {
        const struct bytes name = script_name(word, &value);
        if (word.data[0] == '@' && value.data != NULL) {
            value = script_value(&script, value);
            buffer_printf(&out, "%.*s: %.*s\r\n", (int)name.len - 1, name.data + 1, (int)value.len, value.data);
        }
    }
    return keep(&out);
}

static struct bytes body_of(struct bytes line, const char *usual, const ProtobufCMessageDescriptor *type)
{
    const struct bytes body = option(line, ".body", usual);
    return body.data != NULL || type == NULL ? body : script_message(&script, type, line);
}

/* The member's leader, unless the line or the member's state says otherwise. */
static uint64_t sender(struct bytes line)
{
    const uint64_t leader = core_raft_status(member_peers_core()).leader;
    return number(line, ".from", leader > 1 ? leader : 2);
}

static void shape(struct link *link, struct bytes line)
{
    if (link != NULL) {
        const uint64_t cut = number(line, ".cut", 0), unsent = link->out.len - link->sent;
        link->out.len -= cut < unsent ? cut : unsent;
        link->chunk = number(line, ".piece", 0);
        link->last = number(line, ".close", 0) != 0;
    }
}

static void put_u64(struct buffer *out, uint64_t value)
{
    put_be64(buffer_reserve(out, 8), value);
    out->len += 8;
}

static void put_sized(struct buffer *out, struct bytes bytes)
{
    put_u64(out, bytes.len);
    buffer_append(out, bytes.data, bytes.len);
}

/* --- Raft messages ------------------------------------------------------------------------------------------------ */

static struct raft_message usual_message(struct bytes line, enum raft_message_type type)
{
    const struct core *core = member_peers_core();
    const struct raft_status status = core_raft_status(core);
    const bool leads = type == RAFT_MSG_APPEND || type == RAFT_MSG_HEARTBEAT || type == RAFT_MSG_SNAPSHOT;
    const bool next_term = type == RAFT_MSG_VOTE || type == RAFT_MSG_PRE_VOTE || type == RAFT_MSG_PRE_VOTE_RESPONSE ||
                           (leads && status.leader != sender(line));
    struct raft_message m = {.type = type, .to = 1, .from = sender(line), .commit = status.commit};
    m.term = number(line, "term", status.term + next_term);
    m.index = number(line, "index", status.last_index);
    m.log_term = raft_term_at(core->raft, m.index);
    m.snapshot = (struct raft_position){status.last_index + 10, m.term};
    return m;
}

static struct bytes database(struct bytes line)
{
    struct backend *copy;
    struct buffer file = {0};
    CHECK(generation_copy(NULL, kv_backend(member_peers_core()->kv), NULL, &copy, NULL) == 0);
    struct backend_op op = {BACKEND_PUT, (uint8_t)(number(line, ".table", 0) % BACKEND_TABLES),
                            option(line, ".key", ""), option(line, ".value", "")};
    if (op.key.len > 0 && op.key.len <= BACKEND_KEY_MAX) {
        CHECK(backend_commit(copy, &(struct backend_batch){.ops = &op, .count = 1}) == 0);
    }
    memory_snapshot_of(copy, &file);
    backend_close(copy);
    const uint64_t flip = number(line, ".flip", UINT64_MAX);
    if (flip < file.len) {
        file.data[flip] ^= 0xff;
    }
    return keep(&file);
}

/* The short frame of the msgapp stream, which continues the last append. */
static void put_entries_frame(struct buffer *out, const struct raft_message *m)
{
    buffer_append(out, "\1", 1);
    put_u64(out, m->entry_count);
    for (size_t i = 0; i < m->entry_count; i++) {
        uint8_t head[RAFT_ENTRY_HEAD_MAX];
        const size_t head_len = raft_entry_encode_head(head, &m->entries[i]);
        const struct bytes data = shared_bytes(m->entries[i].data);
        put_u64(out, head_len + data.len);
        buffer_append(out, head, head_len);
        buffer_append(out, data.data, data.len);
    }
    put_u64(out, m->commit);
}

static struct link *send_message(struct bytes line, const struct raft_message *m)
{
    struct buffer out = {0};
    const struct bytes via = option(line, ".via", ""),
                       fields = script_message(&script, &raftpb__message__descriptor, line);
    raft_message_encode(&out, m);
    buffer_append(&out, fields.data, fields.len); /* the last value of a field counts */
    struct bytes encoded = keep(&out);
    if (script_is(via, "entries")) {
        put_entries_frame(&out, m);
        return member_peers_stream(m->from, "msgapp", keep(&out));
    }
    if (script_is(via, "msgapp")) {
        buffer_append(&out, "\2", 1);
        put_sized(&out, encoded);
        return member_peers_stream(m->from, "msgapp", keep(&out));
    }
    const bool snapshot = m->type == RAFT_MSG_SNAPSHOT && via.len == 0;
    if (snapshot) {
        const struct bytes file = database(line);
        put_sized(&out, encoded);
        buffer_append(&out, file.data, file.len);
        encoded = keep(&out);
    } else if (!script_is(via, "post")) {
        return member_peers_send(m->from, encoded);
    }
    return member_peers_request(m->from, MEMBER_PEER_PORT, bytes_str("POST"),
                                bytes_str(snapshot ? "/raft/snapshot" : "/raft"), headers_of(line), encoded);
}

static void raft(struct bytes what, struct bytes line)
{
    const ProtobufCEnumValue *type = protobuf_c_enum_descriptor_get_value_by_name(
        &raftpb__message_type__descriptor, (const char *)script_value(&script, what).data);
    if (type == NULL || !raft_message_type_travels((uint64_t)type->value)) {
        return;
    }
    struct script_entry written[SCRIPT_ENTRIES_MAX];
    struct raft_entry entries[SCRIPT_ENTRIES_MAX];
    struct raft_conf_state conf = {0};
    struct raft_message m = usual_message(line, (enum raft_message_type)type->value);
    m.entries = entries;
    m.entry_count = script_entries(&script, line, written);
    m.commit = m.type == RAFT_MSG_APPEND ? number(line, "commit", m.index + m.entry_count) : m.commit;
    for (size_t i = 0; i < m.entry_count; i++) {
        entries[i] = (struct raft_entry){m.index + 1 + i, m.term, written[i].type,
                                         written[i].data.len == 0 ? NULL : shared_copy(written[i].data)};
    }
    kv_conf_state(member_peers_core()->kv, &script.arena, &conf.voters.ids, &conf.voters.count, &conf.learners.ids,
                  &conf.learners.count);
    m.snapshot_conf = &conf;
    shape(send_message(line, &m), line);
    for (size_t i = 0; i < m.entry_count; i++) {
        shared_unref(entries[i].data);
    }
}

/* --- the other operations ----------------------------------------------------------------------------------------- */

static void request(enum member_port port, const struct route *route, struct bytes path, struct bytes line)
{
    const uint64_t from = sender(line);
    path = script_value(&script, path);
    if (path.len > 0 && path.data[path.len - 1] == '/' && route->path != NULL) {
        path = bytes_str(arena_printf(&script.arena, "%s%llx", route->path, (unsigned long long)from));
    }
    shape(member_peers_request(from, port, option(line, ".method", route->method), path, headers_of(line),
                               body_of(line, route->body, route->request)),
          line);
}

static void peer(struct bytes path, struct bytes line)
{
    request(MEMBER_PEER_PORT, route_of(routes, COUNT(routes), path), path, line);
}

static void client(struct bytes path, struct bytes line)
{
    request(MEMBER_CLIENT_PORT, route_of(client_routes, COUNT(client_routes), path), path, line);
}

static void reply(struct bytes path, struct bytes line)
{
    member_peers_reply((struct reply){.prefix = path,
                                      .headers = headers_of(line),
                                      .body = body_of(line, NULL, route_of(routes, COUNT(routes), path)->response),
                                      .raw = option(line, ".raw", NULL),
                                      .peer = number(line, ".from", 0),
                                      .status = number(line, ".status", 0),
                                      .count = number(line, ".count", 1) % 100,
                                      .last = number(line, ".close", 0) != 0});
}

static void stream(struct bytes kind, struct bytes line)
{
    shape(member_peers_stream(sender(line), script_is(kind, "msgapp") ? "msgapp" : "message", option(line, ".raw", "")),
          line);
}

static void drop(struct bytes path, struct bytes line)
{
    for (struct link *link = NULL; (link = member_peers_find(link, number(line, ".from", 0), path)) != NULL;) {
        member_peers_drop(link);
    }
}

static void deaf(struct bytes path, struct bytes line)
{
    for (struct link *link = NULL; (link = member_peers_find(link, number(line, ".from", 0), path)) != NULL;) {
        link->deaf = number(line, ".off", 0) == 0;
    }
}

static uint64_t number_of(struct bytes word)
{
    return strtoull((const char *)script_value(&script, word).data, NULL, 10);
}

static uint64_t peer_of(struct bytes word)
{
    return 2 + (number_of(word) - 2) % (MEMBER_PEERS_LAST - 1);
}

static void silent(struct bytes id, struct bytes line)
{
    member_peers.silent[peer_of(id)] = number(line, ".off", 0) == 0;
}

static void down(struct bytes id, struct bytes line)
{
    const bool is_down = number(line, ".off", 0) == 0;
    silent(id, line);
    member_peers_listen(peer_of(id), !is_down);
    for (struct link *link; is_down && (link = member_peers_find(NULL, peer_of(id), bytes_str(""))) != NULL;) {
        member_peers_drop(link);
    }
}

static bool is_running(void)
{
    return member_fixture_member(1) != NULL && !member_peers.damaged && !kv_cluster_too_new(member_peers_core()->kv);
}

static void wait_for(struct bytes time, struct bytes line)
{
    (void)line;
    for (uint64_t ms = number_of(time), step; ms > 0 && wait_left_ms > 0 && is_running(); ms -= step) {
        step = ms < HEARTBEAT_MS ? ms : HEARTBEAT_MS;
        wait_left_ms -= step < wait_left_ms ? step : wait_left_ms;
        member_peers_heartbeats();
        member_fixture_advance(step);
    }
}

static void jump(struct bytes time, struct bytes line)
{
    (void)line;
    member_system.now_ns += number_of(time) % 1000000 * 1000000;
}

static void pause_threads(struct bytes threads, struct bytes line)
{
    (void)line;
    member_system.paused = (unsigned)number_of(threads);
}

static void run_line(struct bytes line);

/* A founding member ignores a peer's first message, and asks that peer for the members. */
static void become(struct bytes role, struct bytes line)
{
    (void)line;
    run_line(bytes_str("raft MsgHeartbeat commit=0"));
    run_line(bytes_str("raft MsgApp request{}"));
    if (script_is(role, "candidate")) {
        member_peers.silent[2] = member_peers.silent[3] = true;
    }
    if (!script_is(role, "follower")) {
        run_line(bytes_str("raft MsgTimeoutNow"));
    } else {
        run_line(bytes_str("raft MsgApp request{cluster_version_set{ver=3.7.0}}"));
    }
}

/* `words` are for the generator: the second word's values, or NULL for a route's path; and the options. */
static const struct operation {
    const char *name;
    void (*run)(struct bytes what, struct bytes line);
    unsigned weight;
    const char *words, *options;
} operations[] = {
    {"raft", raft, 24,
     "MsgApp MsgApp MsgApp MsgApp MsgProp MsgProp MsgAppResp MsgAppResp MsgSnap MsgSnap MsgVote MsgVoteResp MsgPreVote "
     "MsgPreVoteResp MsgHeartbeat MsgHeartbeatResp MsgTransferLeader MsgTimeoutNow MsgReadIndex MsgReadIndexResp",
     ".from .from .via .steps .piece .cut .close term term index index logTerm commit commit reject rejectHint context "
     "to "
     "from type @X-Kedge-History"},
    {"peer", peer, 8, NULL,
     ".from .from .steps .piece .cut .close .method .body @X-Etcd-Cluster-Id @X-Server-Version @X-Min-Cluster-Version "
     "@X-Raft-To @X-PeerURLs @X-Kedge-History @X-Kedge-Fingerprint @X-Kedge-Conflict @Authorization"},
    {"client", client, 6, NULL, ".steps .close"},
    {"reply", reply, 6, NULL,
     ".from .count .status .status .body .body .raw .close @X-Server-Version @X-Kedge-Conflict"},
    {"stream", stream, 1, "message msgapp", ".raw"},
    {"drop", drop, 3, "/ /raft /raft/stream /raft/snapshot /members /leases /kedge /v3", ".from .steps"},
    {"deaf", deaf, 1, "/ /raft/stream /kedge", ".from .off"},
    {"silent", silent, 2, "2 3 4", ".off"},
    {"down", down, 2, "2 3 4", ".off"},
    {"wait", wait_for, 4, "1 10 100 100 600 1100 2100 5100", ".steps"},
    {"jump", jump, 1, "1000 8000 40000", ".steps"},
    {"pause", pause_threads, 3, "0 0 0 1 2 4 8 15", ".steps"},
    {"become", become, 2, "leader follower candidate", ".steps"},
};

static void run_line(struct bytes line)
{
    const struct bytes name = script_word(&line), what = script_word(&line);
    for (size_t i = 0; i < COUNT(operations) && is_running(); i++) {
        if (script_is(name, operations[i].name)) {
            operations[i].run(what, line);
            const uint64_t steps = number(line, ".steps", UINT64_MAX);
            for (uint64_t step = 0; steps < 100 && step < steps; step++) {
                member_fixture_step();
            }
            if (steps >= 100) {
                member_fixture_run();
            }
        }
    }
}

/* --- generating --------------------------------------------------------------------------------------------------- */

static const struct script_pool pools[] = {
    {".from from to voters learners", "2 2 3 3 4 1 0 5"},
    {"term logTerm", "$term $term $term-1 $term+1 $term+2 0 1 4611686018427387903 -1"},
    {"index commit rejectHint", "$last $last-1 $last-2 $last+1 $commit $commit-1 $commit+1 0 1 4611686018427387903 -1"},
    {"reject .close .off", "1"},
    {"context", "CampaignTransfer \\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00 x*33"},
    {".via", "post post message msgapp entries"},
    {".steps", "0 0 1 1 2 3 4 6"},
    {".piece .cut", "1 7 100 5000"},
    {".count", "1 2 10"},
    {".table", "0 1 2 3 4 5 6 7 8 9 10"},
    {".flip", "16 40 4120 8200 12300"},
    {".key", "1 2 4 root lineage clusterVersion downgrade storageVersion authEnabled finishedCompactRev \\x00*8"},
    {".value", "x*0 \\x01 3.8.0 {\"id\":4,\"peerURLs\":[]} \\x0a\\x04root \\x08\\x01\\x10\\x05"},
    {".method", "GET POST PUT HEAD"},
    {".status", "200 204 400 403 404 410 412 500 503 100"},
    {".raw", "x*0 \\x00*8 \\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x01 \\x02\\xff*9 HTTP/1.1\\_200\\_OK\\r\\n\\r\\n"},
    {".body", "x*0 x*70000 {\"revision\":-1} http://127.0.0.1:22380 {\"OK\":true,\"Now\":\"9999-01-01T00:00:00Z\"} "
              "{\"etcdserver\":\"3.6.0\"} [{\"id\":1,\"clientURLs\":[\"u\"]}] cluster\\_ID\\_mismatch "
              "{\"header\":{\"revision\":$rev},\"hash\":1,\"compact_revision\":-1,\"hash_revision\":$rev}"},
    {"@X-Etcd-Cluster-Id @X-Raft-To @X-Kedge-History @X-Kedge-Fingerprint", "1 2 c x f*17"},
    {"@X-Server-Version @X-Min-Cluster-Version", "2.0.0 3.5.0 9.9.9 x"},
    {"@X-PeerURLs", "http://127.0.0.1:1 https://h:1 unix://s x"},
    {"@X-Kedge-Conflict", "090100000000000000500240034801 090200000000000000180120015003 0 zz"},
    SCRIPT_ENTRY_POOLS,
    {NULL, NULL},
};

static void generate(struct random *random, struct buffer *out);
static const struct script_vocabulary vocabulary = {.pools = pools, .variable = variable, .generate = generate};

static void generate_options(struct random *random, const char *names, struct buffer *out)
{
    while (random_below(random, 2) == 0) {
        struct buffer name = {0};
        script_pick(random, names, &name);
        buffer_append(&name, "", 1);
        script_generate_option(&vocabulary, random, (const char *)name.data, out);
        buffer_free(&name);
    }
}

static void generate_raft(struct random *random, struct bytes type, struct buffer *out)
{
    if (script_is(type, "MsgApp") || script_is(type, "MsgProp")) {
        do {
            script_generate_entry(&vocabulary, random, out);
        } while (random_below(random, 3) == 0);
    } else if (bytes_has_prefix(type, bytes_str("MsgReadIndex"))) {
        buffer_printf(out, " request{raw=$read}");
    } else if (script_is(type, "MsgSnap") && random_below(random, 2) == 0) {
        buffer_printf(out, " snapshot{");
        script_generate_message(&vocabulary, random, &raftpb__snapshot__descriptor, out);
        buffer_printf(out, "}");
    } else if (script_is(type, "MsgSnap")) {
        generate_options(random, ".table .key .value .flip", out);
    }
}

static void generate(struct random *random, struct buffer *out)
{
    const struct operation *operation;
    do {
        operation = &operations[random_below(random, COUNT(operations))];
    } while (random_below(random, operations[0].weight) >= operation->weight);
    buffer_printf(out, "%s ", operation->name);
    const size_t start = out->len;
    if (operation->words != NULL) {
        script_pick(random, operation->words, out);
        generate_raft(random, bytes_skip(buffer_bytes(out), start), out);
    } else {
        const struct route *route = operation->run == client
                                        ? &client_routes[random_below(random, COUNT(client_routes))]
                                        : &routes[random_below(random, COUNT(routes))];
        const ProtobufCMessageDescriptor *type = operation->run == reply ? route->response : route->request;
        buffer_printf(out, "%s", route->path);
        if (type != NULL) {
            script_generate_message(&vocabulary, random, type, out);
        }
    }
    generate_options(random, operation->options, out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    script = (struct script){.vocabulary = &vocabulary, .rest = bytes_of(data, size), .budget = 1500000};
    wait_left_ms = WAIT_MS_MAX;
    const bool has_flags = size > 6 && memcmp(data, "flags ", 6) == 0;
    member_peers_open(flag_sets[has_flags ? data[6] % COUNT(flag_sets) : 0]);
    struct bytes line;
    for (size_t i = 0; i < LINES_MAX && script_line(&script, &line); i++) {
        run_line(line);
    }
    member_peers_close();
    arena_free(&script.arena);
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
    return script_mutate(&vocabulary, data, size, max_size, seed);
}

size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_size, const uint8_t *second, size_t second_size,
                                 uint8_t *out, size_t max_size, unsigned seed)
{
    return script_cross(bytes_of(first, first_size), bytes_of(second, second_size), out, max_size, seed);
}
