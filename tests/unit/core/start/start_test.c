/* The start procedure on files in memory, against two scripted peers. */
#include "base/error.h"
#include "core/member/history_file.h"
#include "core/member/replay.h"
#include "raft/wal/snap_file.h"
#include "tests/support/memory_fs.h"
#include "tests/support/memory_start.h"
#include "tests/support/wal_support.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define WAL_DIR "data/member/wal"
#define SNAP_DIR "data/member/snap"

/* The peers have the IDs 1 and 2, and the first leads. */
enum { PEERS = 2, SELF = 3, NEW_ID = 4, CLUSTER = 0xc1, OURS = 0xa, THEIRS = 0xb, LAST_INDEX = 9, CHECKPOINT = 5 };

static char *const urls[] = {"http://m1:2380", "http://m2:2380", "http://m3:2380"};

static struct world {
    struct arena arena;
    struct memory_fs *disk;
    struct backend *backend;
    struct start_member initial[PEERS + 1];
    struct start_settings settings;
    struct memory_start m;

    struct kv_member members[PEERS + 1];
    struct peer {
        bool down, hears;
        uint64_t history, other_cluster;
        unsigned downloads, replacements;
    } peers[PEERS];
    uint64_t cluster_id, min_index;
} w;

static void ask(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count,
                bool patient)
{
    (void)start, (void)asker, (void)patient;
    for (struct survey_reply *reply = replies; reply < replies + count; reply++) {
        reply->failure = "connection refused";
        for (uint64_t i = 0; i < PEERS; i++) {
            if (!w.peers[i].down && strcmp(reply->url, urls[i]) == 0) {
                const struct core_repair_status status = {.member_id = i + 1,
                                                          .leader = 1,
                                                          .history = w.peers[i].history,
                                                          .serves = true,
                                                          .heard = w.peers[i].hears};
                *reply = (struct survey_reply){.url = reply->url,
                                               .cluster_id = w.cluster_id,
                                               .members = w.members,
                                               .member_count = PEERS + 1,
                                               .has_status = true,
                                               .status = status};
                reply->cluster_id += w.peers[i].other_cluster;
            }
        }
    }
}

static int download(struct start *start, const struct survey_peer *peer, uint64_t min_index, struct raft_position *at,
                    struct kv **kv, char **reason)
{
    (void)start, (void)at, (void)kv;
    w.peers[peer->member->id - 1].downloads++;
    w.min_index = min_index;
    *reason = mem_strdup("it is busy");
    return ERR_AGAIN;
}

static void add_learner(void)
{
    w.members[PEERS] =
        (struct kv_member){.id = NEW_ID, .name = "", .peer_urls = &urls[PEERS], .peer_url_count = 1, .learner = true};
}

static int replace(struct start *start, const struct survey_peer *peer, uint64_t old_id, char **reason)
{
    (void)start, (void)reason;
    assert_int_equal(old_id, SELF);
    w.peers[peer->member->id - 1].replacements++;
    add_learner();
    return 0;
}

static int set_up(void **state)
{
    (void)state;
    w = (struct world){.disk = memory_fs_new(), .cluster_id = CLUSTER, .peers = {{.history = OURS}, {.history = OURS}}};
    const struct wal_fs *fs = memory_fs_vtable(w.disk);
    for (uint64_t i = 0; i <= PEERS; i++) {
        w.initial[i] = memory_start_member(&w.arena, arena_printf(&w.arena, "m%d", (int)i + 1), urls[i]);
        w.members[i] = (struct kv_member){.id = i + 1,
                                          .name = w.initial[i].name,
                                          .peer_urls = &urls[i],
                                          .peer_url_count = 1,
                                          .client_urls = &urls[i],
                                          .client_url_count = 1};
    }
    w.settings =
        (struct start_settings){.self = w.initial[PEERS],
                                .initial = w.initial,
                                .initial_count = PEERS + 1,
                                .token = "etcd-cluster",
                                .self_heal = SELF_HEAL_REPAIR,
                                .log = {.fs = fs, .data_dir = "data"},
                                .wal = {.fs = fs, .dir = WAL_DIR, .segment_bytes = 8192, .reserve_bytes = 1024},
                                .snap_dir = SNAP_DIR};
    return fs->make_dir(fs, "data") || fs->make_dir(fs, "data/member") || fs->make_dir(fs, SNAP_DIR);
}

static int tear_down(void **state)
{
    (void)state;
    memory_start_free(&w.m);
    if (w.backend != NULL) {
        backend_close(w.backend);
    }
    memory_fs_free(w.disk);
    arena_free(&w.arena);
    return 0;
}

/* Runs the procedure as a new process. */
static enum start_result run(void)
{
    memory_start_free(&w.m);
    memory_start_init(&w.m, &w.settings, &w.backend);
    w.m.host.ask = ask;
    w.m.host.download = download;
    w.m.host.replace = replace;
    w.m.wall_ms = 1000;
    return start_run(&w.m.start);
}

static enum start_result run_after(int64_t ms)
{
    w.m.wall_ms += ms;
    return start_run(&w.m.start);
}

static void assert_stopped(enum start_result result, enum start_result expected, enum start_reason reason)
{
    if (result != expected || w.m.start.decision.reason != reason) {
        fail_msg("result %d for reason %d, not %d for %d: %s", result, w.m.start.decision.reason, expected, reason,
                 w.m.start.why);
    }
}

static void assert_why(const char *part)
{
    if (strstr(w.m.start.why, part) == NULL) {
        fail_msg("no \"%s\" in \"%s\"", part, w.m.start.why);
    }
}

static void set_peers(bool down, uint64_t history)
{
    w.peers[0] = w.peers[1] = (struct peer){.down = down, .history = history};
}

static void list_only_self(void)
{
    w.settings.initial = &w.initial[PEERS];
    w.settings.initial_count = 1;
}

/* Every entry and one checkpoint, and no database. The first entry adds member 2. */
static void write_wal(uint64_t term, uint64_t history)
{
    const struct bytes change = kv_bootstrap_conf_change(2, "m2", (const char *const *)&urls[1], 1, &w.arena);
    const struct raft_entry first = {
        .index = 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(change)};
    struct wal *wal;
    assert_int_equal(wal_create(&w.settings.wal, (struct wal_metadata){SELF, CLUSTER}, &first, 1,
                                &(struct raft_hard_state){.term = term, .commit = 1}, &wal, NULL),
                     0);
    shared_unref(first.data);
    for (uint64_t index = 2; index <= LAST_INDEX; index++) {
        assert_int_equal(wal_test_save(wal, index, term, "entry"), 0);
    }
    assert_int_equal(wal_save(wal, NULL, 0, &(struct raft_hard_state){.term = term, .commit = LAST_INDEX}), 0);
    assert_int_equal(wal_save_snapshot(wal, (struct raft_position){CHECKPOINT, term}, &(struct raft_conf_state){0}), 0);
    wal_close(wal);
    assert_int_equal(history_file_write(w.settings.wal.fs, WAL_DIR, history), 0);
}

static size_t count_set_aside(const char *part)
{
    size_t count = 0;
    const char *path;
    for (size_t i = 0; (path = memory_fs_path(w.disk, i)) != NULL; i++) {
        count += strstr(path, "/damaged/") != NULL && strstr(path, part) != NULL;
    }
    return count;
}

/* --- an empty data directory -------------------------------------------------------------------------------------- */

static void test_a_member_that_has_run_never_founds_again(void **state)
{
    (void)state;
    assert_stopped(run(), START_REFUSED, START_NEEDS_NEW_ID);
    assert_true(w.m.start.decision.advice & ADVICE_REPLACE);
    w.settings.self_heal = SELF_HEAL_REPLACE;
    w.peers[1].down = true;
    assert_stopped(run(), START_WAITING, START_NO_QUORUM);
    w.peers[0].down = true;
    assert_stopped(run_after(60000), START_WAITING, START_NO_QUORUM);
}

static void test_founding_needs_the_bootstrap_file(void **state)
{
    (void)state;
    set_peers(true, 0);
    w.settings.must_not_found = true;
    assert_stopped(run(), START_WAITING, START_FOUNDED_BEFORE);
    w.m.start.settings.must_not_found = false;
    assert_int_equal(run_after(1000), START_READY);
    assert_int_equal(w.m.start.contents.last_index, PEERS + 1);
}

static void test_any_peer_that_hears_the_old_id_vetoes_a_replacement(void **state)
{
    (void)state;
    w.settings.self_heal = SELF_HEAL_REPLACE;
    w.peers[0].hears = true;
    assert_stopped(run(), START_WAITING, START_NO_REPLACEMENT);
    assert_why("m1 has heard from member 3");
    assert_int_equal(w.peers[0].replacements + w.peers[1].replacements, 0);
    w.peers[0].hears = false;
    assert_int_equal(run_after(1000), START_WAITING);
    assert_int_equal(run_after(1000), START_READY);
    assert_int_equal(w.peers[1].replacements, 1);
    assert_int_equal(w.m.start.contents.metadata.node_id, NEW_ID);
    assert_true(marks_say(w.m.start.facts.files.marks, MEMBER_PROMOTES_SELF));
}

static void test_a_member_that_has_asked_leaves_an_unrelated_cluster_alone(void **state)
{
    (void)state;
    static char *const stranger = "http://stranger:2380";
    w.settings.self_heal = SELF_HEAL_REPLACE;
    assert_int_equal(run(), START_WAITING);
    assert_int_equal(w.peers[0].replacements + w.peers[1].replacements, 1);

    w.cluster_id = CLUSTER + 1;
    set_peers(false, THEIRS);
    w.members[PEERS] = (struct kv_member){.id = 9, .name = "stranger", .peer_urls = &stranger, .peer_url_count = 1};
    assert_stopped(run(), START_REFUSED, START_NO_REPLACEMENT);
    assert_why("was never added");
    assert_int_equal(w.peers[0].replacements + w.peers[1].replacements, 0);
    assert_int_equal(w.peers[0].downloads + w.peers[1].downloads, 0);
}

static void test_a_member_does_not_join_on_the_word_of_a_minority(void **state)
{
    (void)state;
    add_learner();
    w.peers[1].down = true;
    assert_stopped(run(), START_WAITING, START_UNCONFIRMED_LEARNER);
    w.peers[1] = (struct peer){.history = THEIRS};
    assert_stopped(run(), START_WAITING, START_UNCONFIRMED_LEARNER);
    w.peers[1].history = OURS;
    assert_int_equal(run(), START_READY);
}

/* --- a lost database ---------------------------------------------------------------------------------------------- */

static void test_a_peer_is_preferred_to_a_replay(void **state)
{
    (void)state;
    write_wal(2, OURS);
    assert_stopped(run(), START_WAITING, START_PREFERS_PEER);
    assert_int_equal(w.peers[0].downloads + w.peers[1].downloads, 2);
    assert_int_equal(w.min_index, CHECKPOINT);
    assert_int_equal(run_after(11000), START_READY);
    assert_int_equal(w.m.start.contents.first_index, 1);
    assert_int_equal(w.m.start.contents.hard_state.commit, LAST_INDEX);
    assert_true(marks_say(w.m.start.facts.files.marks, MEMBER_REPLAYED));
    assert_int_equal(count_set_aside(".wal"), 1);
}

static void test_the_wal_of_a_restore_is_never_replayed(void **state)
{
    (void)state;
    write_wal(1, OURS);
    set_peers(true, 0);
    assert_stopped(run(), START_WAITING, START_NO_SNAPSHOT);
    assert_stopped(run_after(60000), START_WAITING, START_NO_SNAPSHOT);
}

static void test_no_snapshot_comes_from_another_history(void **state)
{
    (void)state;
    write_wal(1, OURS);
    set_peers(false, THEIRS);
    assert_stopped(run(), START_WAITING, START_FOREIGN_CLUSTER);
    w.peers[0].history = OURS;
    assert_int_equal(run(), START_WAITING);
    assert_why("m2: it belongs to another cluster history");
    assert_int_equal(w.peers[0].downloads, 1);
    assert_int_equal(w.peers[1].downloads, 0);
}

static void test_a_snapshot_of_an_unknown_history_must_cover_the_wal(void **state)
{
    (void)state;
    write_wal(2, 0);
    assert_int_equal(run(), START_WAITING);
    assert_int_equal(w.min_index, LAST_INDEX);
}

static void test_peers_are_found_in_checkpoint_files(void **state)
{
    (void)state;
    struct buffer json = {0};
    const struct snap_file_member member = {.id = 2, .peer_urls = (const char *const *)&urls[1], .peer_url_count = 1};
    snap_file_v2_json(&json, &member, 1, NULL, 0, "3.7.0");
    assert_int_equal(snap_file_write(w.settings.wal.fs, SNAP_DIR, (struct raft_position){CHECKPOINT, 2},
                                     &(struct raft_conf_state){0}, buffer_bytes(&json), NULL),
                     0);
    buffer_free(&json);
    write_wal(2, OURS);
    list_only_self();
    assert_int_equal(run(), START_WAITING);
    assert_int_equal(w.peers[0].downloads, 1); /* only member 2 names it */
}

/* --- lost entries ------------------------------------------------------------------------------------------------- */

static void mark_lost(const char *cause)
{
    assert_int_equal(marks_note_damage(&w.settings.log, CORE_DAMAGE_LOST_ENTRIES, SELF, 0, cause), 0);
}

static void test_lost_entries_bind_without_repairs_too(void **state)
{
    (void)state;
    write_wal(2, OURS);
    mark_lost("an old copy");
    w.settings.self_heal = SELF_HEAL_OFF;
    assert_stopped(run(), START_REFUSED, START_REPAIRS_OFF);
    assert_int_equal(w.m.start.facts.files.damage, START_ENTRIES_LOST);
}

/* Rejoining them would lose this member's data, so the advice has to say so in every mode. */
static void test_a_refusal_tells_that_the_peers_have_another_history(void **state)
{
    (void)state;
    write_wal(2, OURS);
    mark_lost("an old copy");
    w.settings.self_heal = SELF_HEAL_OFF;
    set_peers(false, THEIRS);
    assert_stopped(run(), START_REFUSED, START_REPAIRS_OFF);
    assert_true(w.m.start.facts.survey.foreign);
    w.settings.self_heal = SELF_HEAL_REPAIR;
    w.peers[0].other_cluster = w.peers[1].other_cluster = 1;
    assert_stopped(run(), START_REFUSED, START_FOREIGN_CLUSTER);
    assert_int_equal(w.m.start.decision.advice & (ADVICE_REPLACE | ADVICE_REJOIN), ADVICE_REJOIN);
}

static void test_only_an_operator_moves_a_member_to_another_history(void **state)
{
    (void)state;
    write_wal(2, OURS);
    mark_lost("a member of an older history (http://m1:2380) has called");
    list_only_self();
    set_peers(false, THEIRS);
    w.settings.self_heal = SELF_HEAL_REPLACE;
    assert_stopped(run(), START_REFUSED, START_FOREIGN_CLUSTER);
    assert_int_equal(w.peers[0].replacements + w.peers[1].replacements + count_set_aside(".wal"), 0);
    add_learner();
    assert_int_equal(run(), START_READY);
    assert_int_equal(w.m.start.facts.files.history, 0);
    assert_int_equal(count_set_aside(".wal"), 1);
    assert_int_equal(count_set_aside(HISTORY_FILE_PREFIX), 1);
}

static void test_writes_that_the_others_lack_are_not_given_up_automatically(void **state)
{
    (void)state;
    write_wal(2, OURS);
    assert_int_equal(marks_note(&w.settings.log, NULL, ON_DIVERGENCE), 0);
    w.settings.self_heal = SELF_HEAL_REPLACE;
    assert_stopped(run(), START_REFUSED, START_FOREIGN_CLUSTER);
    assert_int_equal(w.peers[0].replacements + w.peers[1].replacements, 0);
}

/* --- intact data -------------------------------------------------------------------------------------------------- */

static int apply(void *replay, const struct raft_entry *entry)
{
    return replay_entry(replay, entry);
}

/* Founds a cluster while the peers are down, and applies its first entries. Returns the member's IDs. */
static struct wal_metadata found(void)
{
    struct replay *replay;
    set_peers(true, 0);
    assert_int_equal(run(), START_READY);
    const struct wal_metadata ids = w.m.start.contents.metadata;
    kv_close(w.m.start.kv);
    w.m.start.kv = NULL;
    assert_int_equal(replay_open(w.backend, &replay, NULL), 0);
    assert_int_equal(wal_replay(w.m.start.wal, 1, apply, replay, NULL), 0);
    assert_int_equal(replay_end(replay), 0);
    replay_free(replay);
    set_peers(false, OURS);
    return ids;
}

static void test_no_cluster_is_forced_beside_a_running_quorum(void **state)
{
    (void)state;
    const struct wal_metadata ids = found();
    w.members[PEERS].id = ids.node_id;
    w.cluster_id = ids.cluster_id;
    w.settings.force_new_cluster = true;
    w.settings.lineage_id = THEIRS;
    assert_stopped(run(), START_REFUSED, START_QUORUM_RUNS);
    w.peers[0].down = true;
    assert_int_equal(run(), START_READY);
    assert_int_equal(w.m.start.facts.files.history, THEIRS);
}

static void test_a_member_whose_forcing_was_interrupted_does_not_return_to_its_cluster(void **state)
{
    (void)state;
    const struct wal_metadata ids = found();
    memory_start_free(&w.m);
    struct memory_fs *before = w.disk;
    enum start_result result = START_FAILED;
    unsigned refusals = 0;
    w.settings.lineage_id = THEIRS;
    set_peers(true, 0);
    for (uint64_t calls = 1; result != START_READY; calls++) {
        w.disk = memory_fs_copy(before);
        w.settings.log.fs = w.settings.wal.fs = memory_fs_vtable(w.disk);
        w.settings.force_new_cluster = true;
        memory_fs_fail(w.disk, calls, -EIO, true);
        result = run();
        memory_start_free(&w.m);
        memory_fs_fail(w.disk, 0, 0, false);
        memory_fs_crash(w.disk, calls);
        w.settings.force_new_cluster = false;
        if (run() == START_READY) {
            const bool untouched = w.m.start.contents.last_index == PEERS + 1;
            assert_int_equal(w.m.start.facts.files.history, untouched ? 0 : THEIRS);
            assert_int_equal(w.m.start.contents.metadata.node_id, ids.node_id);
        } else {
            assert_true(w.m.start.decision.advice & ADVICE_FORCE_HERE);
            refusals++;
        }
        memory_start_free(&w.m);
        memory_fs_free(w.disk);
    }
    w.disk = before;
    assert_true(refusals > 0);
}

static void test_a_cluster_of_one_joins_the_peers_of_its_flags_only_when_they_have_replaced_it(void **state)
{
    (void)state;
    list_only_self();
    const struct wal_metadata ids = found();
    w.settings.initial = w.initial;
    w.settings.initial_count = PEERS + 1;
    w.settings.self_heal = SELF_HEAL_REPLACE;
    assert_int_equal(run(), START_READY);
    assert_int_equal(w.m.start.contents.metadata.node_id, ids.node_id);
    add_learner();
    assert_int_equal(run(), START_READY);
    assert_int_equal(w.m.start.contents.metadata.node_id, NEW_ID);
    assert_non_null(w.m.set_aside);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_member_that_has_run_never_founds_again),
        TEST(test_founding_needs_the_bootstrap_file),
        TEST(test_any_peer_that_hears_the_old_id_vetoes_a_replacement),
        TEST(test_a_member_that_has_asked_leaves_an_unrelated_cluster_alone),
        TEST(test_a_member_does_not_join_on_the_word_of_a_minority),
        TEST(test_a_peer_is_preferred_to_a_replay),
        TEST(test_the_wal_of_a_restore_is_never_replayed),
        TEST(test_no_snapshot_comes_from_another_history),
        TEST(test_a_snapshot_of_an_unknown_history_must_cover_the_wal),
        TEST(test_peers_are_found_in_checkpoint_files),
        TEST(test_lost_entries_bind_without_repairs_too),
        TEST(test_a_refusal_tells_that_the_peers_have_another_history),
        TEST(test_only_an_operator_moves_a_member_to_another_history),
        TEST(test_writes_that_the_others_lack_are_not_given_up_automatically),
        TEST(test_no_cluster_is_forced_beside_a_running_quorum),
        TEST(test_a_member_whose_forcing_was_interrupted_does_not_return_to_its_cluster),
        TEST(test_a_cluster_of_one_joins_the_peers_of_its_flags_only_when_they_have_replaced_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
