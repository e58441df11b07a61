/* The repair client against scripted peers on loopback. tests/e2e/repair_requests_test.py has the real server. */
#include "base/check.h"
#include "base/os/write_all.h"
#include "kv/cluster/members_json.h"
#include "raft/wal/snap_file.h"
#include "raft/wal/wal.h"
#include "server/heal/peer_client.h"
#include "server/heal/peer_frame.h"
#include "server/startup/bootstrap.h"
#include "tests/support/loopback.h"
#include "tests/support/test_file.h"
#include <ftw.h>
#include <openssl/sha.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

/* The peers have the IDs 1 and 2. The first is the leader. */
enum {
    PEERS = 2,
    LEADER = 0,
    FOLLOWER = 1,
    SELF = 3,
    NEW_ID = 4,
    CLUSTER = 0xc1,
    INDEX = 0x64,
    DATABASE_BYTES = 100000
};

enum behavior { GOOD, DOWN, ETCD, OFF, OTHER_CLUSTER, BUSY, CUT, STALLS, FLIPS, TOO_OLD, TOO_LARGE, HEARS, REMOVED_IT };

static struct world {
    struct peer {
        int listener;
        char url[32], *urls[1];
        _Atomic enum behavior behavior;
        atomic_int snapshots, replacements;
    } peers[PEERS];
    char own_url[32], *own_urls[1];
    int own_listener; /* reserves the port */
    atomic_bool replaced, stop;
    int stalled; /* a connection that is left open */
    pthread_t thread;
    char dir[64];
    struct config config;
    struct peer_client *client;
} world;

static uint8_t database[DATABASE_BYTES];

/* --- the peers ---------------------------------------------------------------------------------------------------- */

static void respond(int fd, int status, const char *headers, struct bytes body)
{
    struct buffer out = {0};
    buffer_printf(&out, "HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %zu\r\n%s\r\n", status, body.len,
                  headers);
    buffer_append(&out, body.data, body.len);
    write_all(fd, buffer_bytes(&out));
    buffer_free(&out);
}

static void send_members(int fd, enum behavior behavior)
{
    struct kv_member members[] = {{1, "m1", world.peers[0].urls, 1, world.peers[0].urls, 1, false},
                                  {2, "m2", world.peers[1].urls, 1, world.peers[1].urls, 1, false},
                                  {SELF, "m3", world.own_urls, 1, world.own_urls, 1, false}};
    struct buffer json = {0};
    if (world.replaced) {
        members[2] = (struct kv_member){NEW_ID, "", world.own_urls, 1, NULL, 0, true};
    }
    members_json_list(&json, members, 3);
    respond(fd, 200, behavior == OTHER_CLUSTER ? "X-Etcd-Cluster-Id: c2\r\n" : "X-Etcd-Cluster-Id: c1\r\n",
            buffer_bytes(&json));
    buffer_free(&json);
}

static void send_snapshot(int fd, enum behavior behavior)
{
    struct buffer out = {0};
    uint64_t voters[] = {1, 2, SELF};
    buffer_printf(&out, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n");
    buffer_append(&out, "\0\0", 2);
    peer_frame_head(&out, behavior == TOO_LARGE ? UINT64_C(1) << 50 : DATABASE_BYTES,
                    (struct raft_position){behavior == TOO_OLD ? INDEX - 1 : INDEX, 7},
                    &(struct raft_conf_state){.voters = {voters, 3}}, bytes_str("{}"));
    buffer_append(&out, database, sizeof database);
    out.data[out.len - 1] ^= behavior == FLIPS;
    buffer_append(&out, SHA256(database, sizeof database, (uint8_t[SHA256_DIGEST_LENGTH]){0}), SHA256_DIGEST_LENGTH);
    write_all(fd, bytes_of(out.data, behavior == CUT || behavior == STALLS ? out.len / 2 : out.len));
    buffer_free(&out);
    if (behavior == STALLS) {
        world.stalled = world.stalled < 0 ? dup(fd) : dup2(fd, world.stalled);
    }
}

static void serve(struct peer *peer, int fd)
{
    char request[4096] = "", headers[256];
    size_t len = 0;
    for (ssize_t got; strstr(request, "\r\n\r\n") == NULL; len += (size_t)got) {
        if ((got = read(fd, request + len, sizeof request - 1 - len)) <= 0) {
            return;
        }
    }
    enum behavior behavior = peer->behavior;
    if (behavior == DOWN) {
        return;
    }
    if (strstr(request, "GET /members ") == request) {
        send_members(fd, behavior);
    } else if (strstr(request, "GET /version ") == request) {
        respond(fd, 200, "", bytes_str("{\"etcdcluster\":\"3.7.0\"}"));
    } else if (behavior == ETCD) {
        respond(fd, 404, "", bytes_str("404 page not found\n"));
    } else if (strstr(request, "GET /kedge/repair/status ") == request) {
        snprintf(headers, sizeof headers,
                 "X-Kedge-Member: %d\r\nX-Kedge-Applied: 64\r\nX-Kedge-Leader: 1\r\nX-Kedge-Serves-Repairs: %d\r\n"
                 "X-Kedge-Sender-Heard: %d\r\nX-Kedge-Sender-Removed: %d\r\n",
                 (int)(peer - world.peers) + 1, behavior != OFF, behavior == HEARS, behavior == REMOVED_IT);
        respond(fd, 200, headers, bytes_str(""));
    } else if (behavior == BUSY) {
        respond(fd, 503, "", bytes_str("it is busy\n"));
    } else if (strstr(request, "POST /kedge/repair/replace ") == request) {
        peer->replacements++;
        world.replaced = true;
        respond(fd, 200, "", bytes_str("4\n"));
    } else {
        peer->snapshots++;
        send_snapshot(fd, behavior);
    }
}

static void *run_peers(void *arg)
{
    while (!world.stop) {
        struct pollfd fds[PEERS] = {{world.peers[0].listener, POLLIN, 0}, {world.peers[1].listener, POLLIN, 0}};
        poll(fds, PEERS, 10);
        for (size_t i = 0; i < PEERS; i++) {
            int fd = accept(fds[i].fd, NULL, NULL);
            if (fd >= 0) {
                serve(&world.peers[i], fd);
                close(fd);
            }
        }
        int own = accept(world.own_listener, NULL, NULL); /* no member runs there */
        if (own >= 0) {
            close(own);
        }
    }
    return arg;
}

/* --- the member --------------------------------------------------------------------------------------------------- */

static int listen_at(char url[32], char **urls)
{
    int port, fd = loopback_listen(&port);
    snprintf(url, 32, "http://127.0.0.1:%d", port);
    urls[0] = url;
    return fd;
}

static int set_up(void **state)
{
    (void)state;
    world = (struct world){.dir = "/tmp/kedge-peer-client.XXXXXX", .stalled = -1};
    for (size_t i = 0; i < PEERS; i++) {
        world.peers[i].listener = listen_at(world.peers[i].url, world.peers[i].urls);
    }
    world.own_listener = listen_at(world.own_url, world.own_urls);
    CHECK(mkdtemp(world.dir) != NULL);
    return pthread_create(&world.thread, NULL, run_peers, NULL);
}

static int remove_path(const char *path, const struct stat *info, int type, struct FTW *walk)
{
    (void)info;
    (void)type;
    (void)walk;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;
    world.stop = true;
    pthread_join(world.thread, NULL);
    close(world.peers[0].listener);
    close(world.peers[1].listener);
    close(world.own_listener);
    if (world.stalled >= 0) {
        close(world.stalled);
    }
    peer_client_free(world.client);
    config_free(&world.config);
    return nftw(world.dir, remove_path, 4, FTW_DEPTH | FTW_PHYS);
}

/* knows_leader: --initial-cluster names the leader; otherwise only this member. */
static void start(bool knows_leader, uint64_t member_id, uint64_t cluster_id)
{
    char cluster[128], advertise[128];
    snprintf(cluster, sizeof cluster, "--initial-cluster=m3=%s%s%s", world.own_url, knows_leader ? ",m1=" : "",
             knows_leader ? world.peers[LEADER].url : "");
    snprintf(advertise, sizeof advertise, "--initial-advertise-peer-urls=%s", world.own_url);
    char *argv[] = {"kedge", "--name=m3", "--election-timeout=30000", cluster, advertise, NULL};
    config_load(&world.config, 5, argv, (char *[]){NULL});
    assert_int_equal(world.config.election_timeout_ms, 30000);
    world.client =
        peer_client_new(&(struct peer_client_config){&world.config, world.dir, world.dir, member_id, cluster_id, 0});
}

static void behave(enum behavior leader, enum behavior follower)
{
    world.peers[LEADER].behavior = leader;
    world.peers[FOLLOWER].behavior = follower;
}

static void count_name(void *arg, const char *name)
{
    (void)name;
    ++*(size_t *)arg;
}

static size_t file_count(void)
{
    size_t count = 0;
    assert_int_equal(wal_fs_posix()->list(wal_fs_posix(), world.dir, count_name, &count), 0);
    return count;
}

static void assert_reason(const char *part)
{
    if (strstr(peer_client_reason(world.client), part) == NULL) {
        fail_msg("no \"%s\" in \"%s\"", part, peer_client_reason(world.client));
    }
}

static void assert_fetched(const struct peer_fetched *fetched, size_t from)
{
    char path[128];
    assert_int_equal(fetched->from, from + 1);
    assert_int_equal(fetched->at.index, INDEX);
    assert_int_equal(fetched->at.term, 7);
    assert_true(raft_ids_has(&fetched->conf.voters, SELF));
    assert_true(bytes_equal(fetched->v2_json, bytes_str("{}")));
    snprintf(path, sizeof path, "%s/0000000000000064.snap.db", world.dir);
    struct buffer file = test_file_read(path);
    assert_true(bytes_equal(buffer_bytes(&file), bytes_of(database, sizeof database)));
    buffer_free(&file);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(file_count(), 0);
}

static void assert_fetches_from(size_t from)
{
    struct peer_fetched fetched;
    assert_int_equal(peer_client_fetch(world.client, INDEX, &fetched), PEER_DONE);
    assert_fetched(&fetched, from);
}

static void assert_no_snapshot(enum peer_outcome outcome, const char *reason)
{
    struct peer_fetched fetched;
    assert_int_equal(peer_client_fetch(world.client, INDEX, &fetched), outcome);
    assert_reason(reason);
    assert_int_equal(file_count(), 0);
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

static void prefers_a_follower_that_only_the_leader_names(void **state)
{
    (void)state;
    start(true, SELF, CLUSTER);
    assert_fetches_from(FOLLOWER);
    assert_int_equal(world.peers[LEADER].snapshots, 0);
}

static void turns_to_the_next_peer_and_keeps_no_bad_file(void **state)
{
    (void)state;
    static const struct {
        enum behavior behavior;
        const char *reason;
    } faults[] = {{CUT, "m2: the snapshot is incomplete"},
                  {FLIPS, "m2: the snapshot's checksum does not match"},
                  {TOO_OLD, "m2: the snapshot is at index 99, but 100 is needed"},
                  {BUSY, "m2: it is busy"},
                  {OTHER_CLUSTER, "m2: it belongs to cluster c2, not c1"},
                  {DOWN, "m2: EOF"}};
    start(true, SELF, CLUSTER);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        behave(GOOD, faults[i].behavior);
        assert_fetches_from(LEADER);
        behave(ETCD, faults[i].behavior);
        assert_no_snapshot(PEER_LATER, faults[i].reason);
    }
}

static void leaves_a_peer_that_stalls(void **state)
{
    (void)state;
    struct peer_fetched fetched;
    start(true, SELF, CLUSTER);
    behave(GOOD, STALLS);
    world.config.election_timeout_ms = 20;
    /* On a busy machine, a good peer can miss such short timeouts too. */
    while (peer_client_fetch(world.client, INDEX, &fetched) != PEER_DONE || world.peers[FOLLOWER].snapshots == 0) {
        world.config.election_timeout_ms *= 2;
        assert_in_range(world.config.election_timeout_ms, 0, 10000);
    }
    assert_fetched(&fetched, LEADER);
}

static void checks_the_free_space_first(void **state)
{
    (void)state;
    start(true, SELF, CLUSTER);
    behave(GOOD, TOO_LARGE);
    assert_no_snapshot(PEER_LATER, "free some space");
    assert_int_equal(world.peers[LEADER].snapshots, 0);
}

static void gives_up_only_if_every_peer_answers_and_none_can_help(void **state)
{
    (void)state;
    start(true, SELF, CLUSTER);
    behave(DOWN, DOWN);
    assert_no_snapshot(PEER_LATER, "no other member answers");
    behave(ETCD, DOWN);
    assert_no_snapshot(PEER_LATER, "m1: it runs etcd");
    behave(ETCD, OFF);
    assert_no_snapshot(PEER_NEVER, "m2: it runs with --self-heal=off");
    behave(GOOD, REMOVED_IT);
    assert_no_snapshot(PEER_REMOVED, "member 3 was removed");
}

/* --- finding the cluster ------------------------------------------------------------------------------------------ */

static void a_member_that_knows_no_peer_gives_up(void **state)
{
    (void)state;
    start(false, SELF, CLUSTER);
    assert_no_snapshot(PEER_NEVER, "no other member is known");
}

static void assert_finds_itself(void)
{
    struct peer_cluster cluster;
    assert_int_equal(peer_client_look(world.client, &cluster), PEER_DONE);
    assert_int_equal(cluster.cluster.cluster_id, CLUSTER);
    assert_int_equal(cluster.cluster.member_id, SELF);
    assert_int_equal(cluster.helpers, PEERS);
    assert_true(cluster.started && cluster.quorum && cluster.has_leader && !cluster.awaited);
}

static void a_member_without_data_learns_its_ids(void **state)
{
    (void)state;
    start(true, 0, 0);
    assert_finds_itself();
}

static void finds_peers_in_snap_files(void **state)
{
    (void)state;
    struct buffer json = {0};
    const struct snap_file_member member = {
        .id = 2, .peer_urls = (const char *const *)world.peers[1].urls, .peer_url_count = 1};
    snap_file_v2_json(&json, &member, 1, NULL, 0, "3.7.0");
    assert_int_equal(snap_file_write(wal_fs_posix(), world.dir, (struct raft_position){5, 2},
                                     &(struct raft_conf_state){0}, buffer_bytes(&json), NULL),
                     0);
    buffer_free(&json);
    start(false, SELF, CLUSTER);
    assert_finds_itself();
}

static void finds_peers_in_the_wal(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct wal *wal;
    struct bytes change = kv_bootstrap_conf_change(2, "m2", (const char *const *)world.peers[1].urls, 1, &arena);
    const struct raft_entry entry = {
        .index = 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(change)};
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = world.dir, .segment_bytes = 1 << 21};
    assert_int_equal(wal_create(&config, (struct wal_metadata){SELF, CLUSTER}, &entry, 1,
                                &(struct raft_hard_state){.term = 1, .commit = 1}, &wal, NULL),
                     0);
    wal_close(wal);
    shared_unref(entry.data);
    arena_free(&arena);
    start(false, SELF, CLUSTER);
    assert_finds_itself();
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

static void any_peer_that_hears_the_old_member_vetoes(void **state)
{
    (void)state;
    struct peer_cluster cluster;
    start(true, 0, 0);
    behave(GOOD, HEARS);
    assert_int_equal(peer_client_replace(world.client, SELF, &cluster), PEER_LATER);
    assert_reason("m2 has heard from member 3");
    assert_false(world.replaced);
}

static void joins_as_the_replacement_with_the_reported_members(void **state)
{
    (void)state;
    struct peer_cluster cluster;
    struct bootstrap joined;
    start(true, 0, 0);
    behave(ETCD, GOOD);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(peer_client_replace(world.client, SELF, &cluster), PEER_DONE);
        assert_int_equal(world.peers[FOLLOWER].replacements, 1);
    }
    assert_null(bootstrap_join(&world.config, &cluster.cluster, &joined));
    peer_client_free(world.client);
    world.client = NULL;
    assert_int_equal(joined.member_id, NEW_ID);
    assert_int_equal(joined.cluster_id, CLUSTER);
    assert_int_equal(joined.entry_count, 0);
    assert_int_equal(joined.remote_count, 3);
    assert_string_equal(joined.remotes[1].peer_urls[0], world.peers[1].url);
}

static void does_not_join_on_the_word_of_a_minority(void **state)
{
    (void)state;
    struct peer_cluster cluster;
    start(true, 0, 0);
    world.replaced = true;
    behave(GOOD, DOWN);
    assert_int_equal(peer_client_look(world.client, &cluster), PEER_DONE);
    assert_false(cluster.quorum || cluster.awaited);
    behave(GOOD, GOOD);
    assert_int_equal(peer_client_look(world.client, &cluster), PEER_DONE);
    assert_true(cluster.awaited);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(prefers_a_follower_that_only_the_leader_names),
        TEST(turns_to_the_next_peer_and_keeps_no_bad_file),
        TEST(leaves_a_peer_that_stalls),
        TEST(checks_the_free_space_first),
        TEST(gives_up_only_if_every_peer_answers_and_none_can_help),
        TEST(a_member_that_knows_no_peer_gives_up),
        TEST(a_member_without_data_learns_its_ids),
        TEST(finds_peers_in_snap_files),
        TEST(finds_peers_in_the_wal),
        TEST(any_peer_that_hears_the_old_member_vetoes),
        TEST(joins_as_the_replacement_with_the_reported_members),
        TEST(does_not_join_on_the_word_of_a_minority),
    };
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < sizeof database; i++) {
        database[i] = (uint8_t)(i * 31 + i / 256);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
