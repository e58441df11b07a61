/* The repair client against scripted peers on loopback. tests/e2e/repair/repair_requests_test.py has the real server. */
#include "base/check.h"
#include "base/error.h"
#include "base/os/write_all.h"
#include "kv/cluster/members_json.h"
#include "raft/wal/wal.h"
#include "server/repair/peer_client.h"
#include "server/repair/peer_frame.h"
#include "tests/support/loopback.h"
#include "tests/support/test_file.h"
#include <ftw.h>
#include <openssl/sha.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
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
        atomic_bool lists_old_ids; /* for one more request, as before a restore */
    } peers[PEERS];
    char own_url[32], *own_urls[1];
    int own_listener; /* reserves the port */
    atomic_bool replaced, stop;
    int stalled; /* a connection that is left open */
    pthread_t thread;
    char dir[64];
    struct config config;
    struct start start;
    struct survey_reply replies[PEERS];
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

static void send_members(struct peer *peer, int fd, enum behavior behavior)
{
    struct kv_member members[] = {{1, "m1", world.peers[0].urls, 1, world.peers[0].urls, 1, false, 0},
                                  {2, "m2", world.peers[1].urls, 1, world.peers[1].urls, 1, false, 0},
                                  {SELF, "m3", world.own_urls, 1, world.own_urls, 1, false, 0}};
    struct buffer json = {0};
    if (atomic_exchange(&peer->lists_old_ids, false)) {
        members[0].id = 11;
        members[1].id = 12;
    } else if (world.replaced) {
        members[2] = (struct kv_member){NEW_ID, "", world.own_urls, 1, NULL, 0, true, 0};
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
        send_members(peer, fd, behavior);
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
    start_free(&world.start);
    config_free(&world.config);
    return nftw(world.dir, remove_path, 4, FTW_DEPTH | FTW_PHYS);
}

static void configure(void)
{
    char cluster[128], advertise[128];
    snprintf(cluster, sizeof cluster, "--initial-cluster=m3=%s", world.own_url);
    snprintf(advertise, sizeof advertise, "--initial-advertise-peer-urls=%s", world.own_url);
    char *argv[] = {"kedge", "--name=m3", "--election-timeout=30000", cluster, advertise, NULL};
    config_load(&world.config, 5, argv, (char *[]){NULL});
    world.start.settings = (struct start_settings){
        .self = {"m3", world.config.initial_advertise_peer_urls}, .token = "etcd-cluster", .snap_dir = world.dir};
    world.start.facts.files.self = (struct wal_metadata){SELF, CLUSTER};
}

static const struct survey *survey(void)
{
    const struct survey_asker asker = {.member_id = SELF, .cluster_id = CLUSTER};
    for (size_t i = 0; i < PEERS; i++) {
        world.replies[i] = (struct survey_reply){.url = world.peers[i].url};
    }
    peer_client_ask(&world.config, &world.start.arena, &asker, world.replies, PEERS, false);
    world.start.facts.survey = survey_combine(&world.start.settings, &asker, world.replies, PEERS, &world.start.arena);
    return &world.start.facts.survey;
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

static void assert_contains(const char *text, const char *part)
{
    if (text == NULL || strstr(text, part) == NULL) {
        fail_msg("no \"%s\" in \"%s\"", part, text == NULL ? "" : text);
    }
}

/* --- the survey --------------------------------------------------------------------------------------------------- */

static void reads_the_members_and_the_status(void **state)
{
    (void)state;
    configure();
    behave(GOOD, HEARS);
    const struct survey *found = survey();
    assert_int_equal(found->cluster_id, CLUSTER);
    assert_int_equal(found->self->id, SELF);
    assert_true(found->started && found->quorum && !found->awaited && !found->removed);
    assert_string_equal(found->peers[0].member->name, "m2");
    assert_true(found->peers[0].heard && !found->peers[0].leads && found->peers[1].leads);
    assert_int_equal(found->peers[0].applied, INDEX);
    behave(GOOD, REMOVED_IT);
    assert_true(survey()->removed);
}

static void tells_why_a_peer_cannot_help(void **state)
{
    (void)state;
    static const struct {
        enum behavior behavior;
        enum survey_peer_kind kind;
        const char *problem;
    } peers[] = {{ETCD, SURVEY_DECLINES, "it runs etcd"},
                 {OFF, SURVEY_DECLINES, "it runs with --self-heal=off"},
                 {OTHER_CLUSTER, SURVEY_SILENT, "it belongs to cluster c2, not c1"},
                 {DOWN, SURVEY_SILENT, "EOF"}};
    configure();
    for (size_t i = 0; i < sizeof peers / sizeof peers[0]; i++) {
        behave(GOOD, peers[i].behavior);
        assert_int_equal(survey()->peers[0].kind, peers[i].kind);
        assert_contains(survey()->peers[0].problem, peers[i].problem);
    }
    behave(DOWN, DOWN);
    assert_contains(survey()->failure, "no other member answers");
}

/* After a restore, the peer sent its member list, rejoined under a new ID, and then sent its status. */
static void does_not_mix_the_replies_of_two_members_at_one_url(void **state)
{
    (void)state;
    configure();
    world.replaced = world.peers[LEADER].lists_old_ids = true;
    const struct survey *found = survey();
    assert_int_equal(found->self->id, NEW_ID);
    assert_true(found->awaited);
    assert_true(found->quorum);
}

/* --- snapshots ---------------------------------------------------------------------------------------------------- */

/* From the follower. Returns the error; *reason is in the arena. */
static int download(const char **reason)
{
    struct raft_position at;
    char *text = NULL;
    const struct kv_member member = {.id = FOLLOWER + 1};
    const struct survey_peer peer = {.member = &member, .url = world.peers[FOLLOWER].url};
    const struct generation_config generation = {.snap_dir = world.dir};
    const int error = peer_client_download(&world.config, &generation, &world.start, &peer, INDEX, &at, &text);
    *reason = arena_printf(&world.start.arena, "%s", text != NULL ? text : "");
    free(text);
    assert_true(error != 0 || (at.index == INDEX && at.term == 7));
    return error;
}

static void downloads_a_snapshot(void **state)
{
    (void)state;
    char path[128];
    const char *reason;
    configure();
    assert_int_equal(download(&reason), 0);
    snprintf(path, sizeof path, "%s/0000000000000064.snap.db", world.dir);
    struct buffer file = test_file_read(path);
    assert_true(bytes_equal(buffer_bytes(&file), bytes_of(database, sizeof database)));
    buffer_free(&file);
    assert_int_equal(file_count(), 1);
}

static void keeps_no_bad_file(void **state)
{
    (void)state;
    static const struct {
        enum behavior behavior;
        int error;
        const char *reason;
    } faults[] = {{CUT, ERR_AGAIN, "the snapshot is incomplete"},
                  {FLIPS, ERR_AGAIN, "the snapshot's checksum does not match"},
                  {TOO_OLD, ERR_AGAIN, "the snapshot is at index 99, but 100 is needed"},
                  {BUSY, ERR_AGAIN, "it is busy"},
                  {DOWN, ERR_AGAIN, "EOF"},
                  {TOO_LARGE, ERR_NO_SPACE, "free some space"}};
    const char *reason;
    configure();
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        behave(GOOD, faults[i].behavior);
        assert_int_equal(download(&reason), faults[i].error);
        assert_contains(reason, faults[i].reason);
        assert_int_equal(file_count(), 0);
    }
}

static void leaves_a_peer_that_stalls(void **state)
{
    (void)state;
    const char *reason;
    configure();
    behave(GOOD, STALLS);
    /* On a busy machine, the request can miss so short a timeout before it has reached the peer. */
    for (world.config.election_timeout_ms = 20; world.peers[FOLLOWER].snapshots == 0;
         world.config.election_timeout_ms *= 2) {
        assert_in_range(world.config.election_timeout_ms, 0, 10000);
        assert_int_equal(download(&reason), ERR_AGAIN);
    }
    assert_int_equal(file_count(), 0);
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

static void asks_for_a_replacement(void **state)
{
    (void)state;
    char *reason = NULL;
    configure();
    assert_int_equal(peer_client_replace(&world.config, &world.start, &survey()->peers[0], SELF, &reason), 0);
    assert_int_equal(world.peers[FOLLOWER].replacements, 1);
    assert_true(survey()->awaited);
    assert_int_equal(survey()->self->id, NEW_ID);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(reads_the_members_and_the_status),
        TEST(tells_why_a_peer_cannot_help),
        TEST(does_not_mix_the_replies_of_two_members_at_one_url),
        TEST(downloads_a_snapshot),
        TEST(keeps_no_bad_file),
        TEST(leaves_a_peer_that_stalls),
        TEST(asks_for_a_replacement),
    };
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < sizeof database; i++) {
        database[i] = (uint8_t)(i * 31 + i / 256);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
