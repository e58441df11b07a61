/* The server as the host of the repair procedure. Nothing here decides what to repair. */
#include "server/heal/start.h"

#include "base/error.h"
#include "base/os/clock.h"
#include "base/os/read_error.h"
#include "core/member/heal.h"
#include "kv/cluster/lineage.h"
#include "server/heal/peer_client.h"
#include "server/heal/restart.h"
#include "server/heal/verdict.h"
#include "server/migrate/convert.h"
#include "server/migrate/etcd_readable.h"
#include "server/startup/bootstrap.h"
#include "server/startup/data_dir.h"
#include "server/startup/data_dir_check.h"
#include "server/startup/identity_check.h"
#include "server/startup/refuse.h"
#include "server/storage/index_cache_file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define FIRST_PAUSE_MS 100
#define LONGEST_PAUSE_MS 1000
#define REMIND_MS 30000

struct healing {
    struct heal heal;
    struct member *member;
    struct peer_client *peers; /* made when it is first needed */
    struct verdict_cluster cluster;
    struct generation fetched;
    bool used_spare;
};

static struct healing *of_heal(struct heal *heal)
{
    return container_of(heal, struct healing, heal);
}

/* --- the database ------------------------------------------------------------------------------------------------- */

static void close_store(struct heal *heal)
{
    member_close_store(of_heal(heal)->member);
}

/* Only a verification of everything, read from the disk, can refute what the last run found. */
static void distrust_caches(const struct member *member)
{
    index_cache_file_remove(member->snap_dir);
    int fd = open(member->store_path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        close(fd);
    }
}

/* An etcd database that cannot be converted is left to the operator, unless it is kedge's own spare copy. */
static int convert(struct healing *healing, char **reason)
{
    struct member *member = healing->member;
    etcd_readable_adopt(member);
    if (!member_needs_conversion(member)) {
        return 0;
    }
    if (!healing->used_spare) {
        member_convert(member, healing->heal.wal != NULL || healing->heal.salvaged);
        return 0;
    }
    return member_try_convert(member, &healing->heal.contents, reason) == 0 ? 0 : ERR_CORRUPT_DATA;
}

static int open_backend(struct healing *healing, char **reason)
{
    struct member *member = healing->member;
    int error = convert(healing, reason);
    if (error != 0 || access(member->store_path, F_OK) != 0) {
        return error != 0 ? error : ERR_ABSENT;
    }
    if ((healing->heal.marks & REPAIR_MARK_DATABASE) != 0) {
        distrust_caches(member);
    }
    error = member_try_open_store(member, reason);
    if (error != 0 && !read_error_reports_corruption(error, *reason)) {
        member_refuse_store(member, error, *reason);
    }
    return error == 0 ? 0 : ERR_CORRUPT_DATA;
}

static int open_store(struct heal *heal, const struct wal_contents *log, struct kv **kv, char **reason)
{
    struct member *member = of_heal(heal)->member;
    member->id = heal->self.node_id;
    member->cluster_id = heal->self.cluster_id;
    /* A fault while the database is opened makes the member restart and mark it. Once is enough. */
    heal_restart_allow((heal->marks & REPAIR_MARK_DATABASE) == 0 ? member : NULL);
    int error = open_backend(of_heal(heal), reason);
    if (error != 0) {
        return error;
    }
    data_dir_remove_leftovers(member);
    if (member->id != 0) {
        data_dir_check_ids(member);
        identity_check(member);
    }
    error = member_try_open_state(member, reason);
    if (error != 0) {
        member_close_store(member);
        return read_error_reports_corruption(error, *reason) ? ERR_CORRUPT_DATA : error;
    }
    member_set_generation(member);
    if (log != NULL) {
        member_take_snapshot(member, log);
    }
    *kv = member->kv;
    return 0;
}

static bool has_spare(struct heal *heal)
{
    const struct healing *healing = of_heal(heal);
    return healing->member->config->etcd_readable && !healing->used_spare &&
           convert_is_needed(healing->member->db_path);
}

/* `db` goes first. Without the live database beside it, the next start would convert it. */
static int set_store_aside(struct heal *heal, const char *dir, bool keep_spare, char **reason)
{
    struct member *member = of_heal(heal)->member;
    of_heal(heal)->used_spare |= keep_spare;
    index_cache_file_remove(member->snap_dir);
    int error = keep_spare ? 0 : repair_log_set_aside(&heal->log, member->snap_dir, "db", dir);
    if (error == 0 && member->config->etcd_readable) {
        error = repair_log_set_aside(&heal->log, member->snap_dir, READABLE_STORE, dir);
    }
    if (error != 0) {
        *reason = mem_printf("cannot move the database from %s to %s: %s", member->snap_dir, dir, error_text(error));
    }
    return error;
}

static int place(struct heal *heal, struct raft_position at, char **reason)
{
    struct healing *healing = of_heal(heal);
    struct member *member = healing->member;
    int error = generation_install(&member->generation, &healing->fetched, at.index);
    if (error != 0) {
        *reason = mem_printf("cannot rename the new database to %s: %s", member->store_path, error_text(error));
        return error;
    }
    member->backend = healing->fetched.backend;
    member->kv = healing->fetched.kv;
    return 0;
}

/* --- the peers ---------------------------------------------------------------------------------------------------- */

static struct peer_client *new_client(struct member *member, struct wal_metadata self, const struct kv *kv)
{
    const struct peer_client_config settings = {.config = member->config,
                                                .snap_dir = member->snap_dir,
                                                .wal_dir = member->wal_dir,
                                                .member_id = self.node_id,
                                                .cluster_id = self.cluster_id,
                                                .fingerprint = kv != NULL ? kv_lineage(kv)->fingerprint : 0};
    struct peer_client *client = peer_client_new(&settings);
    if (kv != NULL) {
        size_t count;
        const struct kv_member *members = kv_members(kv, &count);
        peer_client_add_members(client, members, count);
    }
    return client;
}

static int add_entry(void *client, const struct raft_entry *entry)
{
    peer_client_add_entry(client, entry);
    return 0;
}

static struct peer_client *peers_of(struct healing *healing)
{
    struct heal *heal = &healing->heal;
    if (healing->peers == NULL) {
        healing->peers = new_client(healing->member, heal->self, heal->kv);
        if (heal->salvaged) {
            (void)wal_salvage_replay(&heal->salvage, heal->salvage.first_index, add_entry, healing->peers, NULL);
        }
    }
    return healing->peers;
}

static int error_of(const struct healing *healing, enum peer_outcome outcome, char **reason)
{
    if (outcome == PEER_DONE) {
        return 0;
    }
    *reason = mem_strdup(peer_client_reason(healing->peers));
    return outcome == PEER_LATER ? ERR_AGAIN : ERR_NOT_CAPABLE;
}

static void prepare_to_join(struct member *member, const struct join_cluster *cluster)
{
    struct bootstrap begin;
    const char *wrong = bootstrap_join(member->config, cluster, &begin);
    if (wrong != NULL) {
        log_fatal("discovery failed", log_str("error", wrong));
    }
    member->remotes = begin.remotes;
    member->remote_count = begin.remote_count;
    bootstrap_free(&begin);
}

/* A replaced member's flags may be outdated, but they describe the member itself. Flags that do not are a mistake with
 * a new member, which the ordinary start explains. */
static bool is_misconfigured(const struct healing *healing)
{
    const struct config *config = healing->member->config;
    const struct config_member *self = config_self(config);
    return healing->heal.damage == HEAL_EMPTY && healing->heal.joins &&
           (self == NULL || !url_list_has(&self->peer_urls, config->initial_advertise_peer_urls.items[0].text));
}

static int look(struct heal *heal, struct heal_cluster *out, char **reason)
{
    struct healing *healing = of_heal(heal);
    struct peer_cluster view;
    const enum peer_outcome outcome = peer_client_look(peers_of(healing), &view);
    const int error = error_of(healing, outcome, reason);
    healing->cluster = (struct verdict_cluster){.alone = outcome == PEER_NEVER, .quorum = error == 0 && view.quorum};
    if (error != 0) {
        return outcome == PEER_NEVER ? ERR_ABSENT : error;
    }
    view.awaited = view.awaited && !is_misconfigured(healing);
    *out = (struct heal_cluster){.cluster_id = view.cluster.cluster_id, .quorum = view.quorum};
    if (heal->damage == HEAL_EMPTY && bootstrap_supersedes(healing->member->config, &view.cluster)) {
        return 0; /* the member with these peer URLs is a member of the old cluster, not an earlier run of this one */
    }
    if (view.self != NULL) {
        out->id = view.self->id;
        out->learner = view.awaited || (view.started && view.self->learner);
        out->started = view.started;
    }
    if (view.awaited) {
        prepare_to_join(healing->member, &view.cluster);
    }
    return 0;
}

static int fetch(struct heal *heal, uint64_t min_index, struct raft_position *at, struct kv **kv, char **reason)
{
    struct healing *healing = of_heal(heal);
    struct member *member = healing->member;
    struct peer_fetched snapshot;
    member->id = heal->self.node_id;
    member->cluster_id = heal->self.cluster_id;
    heal_restart_allow(NULL); /* a fault in the new database must not start the download over and over */
    member_set_generation(member);
    data_dir_remove_leftovers(member);
    int error = error_of(healing, peer_client_fetch(peers_of(healing), min_index, &snapshot), reason);
    if (error != 0) {
        return error;
    }
    error = generation_build(&member->generation, snapshot.at, NULL, &healing->fetched, reason);
    if (error != 0) {
        generation_drop_snapshot(&member->generation, snapshot.at.index);
        return error == ERR_DISK_FULL ? error : ERR_IO;
    }
    *at = snapshot.at;
    *kv = healing->fetched.kv;
    return 0;
}

static int replace(struct heal *heal, uint64_t old_id, char **reason)
{
    struct peer_cluster view;
    if (heal->damage == HEAL_WAL_MISSING && data_dir_unused_log(of_heal(heal)->member) != NULL) {
        *reason = mem_strdup("the data directory has a WAL, so --wal-dir may be wrong");
        return ERR_NOT_CAPABLE;
    }
    return error_of(of_heal(heal), peer_client_replace(peers_of(of_heal(heal)), old_id, &view), reason);
}

/* --- running it --------------------------------------------------------------------------------------------------- */

static int64_t wall_ms(struct heal *heal)
{
    (void)heal;
    return member_wall_ms();
}

static void report(struct heal *heal, const struct repair_record *record)
{
    struct member *member = of_heal(heal)->member;
    const char *kind = repair_kind_name(record->kind);
    const bool beside_wal = record->kind == REPAIR_WAL && heal->log.wal_dir != NULL;
    const char *dir =
        arena_printf(&member->arena, "%s/damaged/%s", beside_wal ? heal->log.wal_dir : heal->log.data_dir, record->dir);
    if (record->state == REPAIR_BEGUN) {
        log_warn("repairing the member", log_str("kind", kind), log_str("cause", record->cause));
    } else {
        log_warn("repaired the member", log_str("kind", kind), log_str("cause", record->cause),
                 log_str("damaged-files", dir), log_duration("took", record->duration_ms * 1000000));
    }
}

static const struct heal_host host = {.open_store = open_store,
                                      .close_store = close_store,
                                      .has_spare = has_spare,
                                      .set_store_aside = set_store_aside,
                                      .look = look,
                                      .fetch = fetch,
                                      .replace = replace,
                                      .place = place,
                                      .wall_ms = wall_ms,
                                      .report = report};

/* A repair closes and moves the files whose locks otherwise keep a second process out. */
static int lock_directory(struct member *member)
{
    int fd = open(member->member_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        member_refuse_store(member, ERR_LOCKED,
                            arena_printf(&member->arena, "%s: in use by another process", member->member_dir));
    }
    return fd;
}

static enum heal_result run_until_settled(struct healing *healing)
{
    struct heal *heal = &healing->heal;
    const uint64_t begun_ms = clock_monotonic_ns() / 1000000;
    uint64_t pause_ms = FIRST_PAUSE_MS, told_ms = 0;
    bool reported = false;
    char *told = NULL;
    enum heal_result result;
    while ((result = heal_run(heal)) == HEAL_WAIT) {
        const uint64_t now_ms = clock_monotonic_ns() / 1000000;
        if (told == NULL || strcmp(told, heal->why) != 0 || now_ms - told_ms >= REMIND_MS) {
            log_warn("the repair of the member is waiting", log_str("cause", heal->cause), log_str("reason", heal->why),
                     log_str("advice", verdict_while_waiting(healing->cluster)));
            free(told);
            told = mem_strdup(heal->why);
            told_ms = now_ms;
        }
        if (!reported && !healing->cluster.quorum &&
            now_ms - begun_ms >= 10 * healing->member->config->election_timeout_ms) {
            verdict_report_restore(healing->member, heal);
            reported = true;
        }
        clock_rest_ns(pause_ms * 1000000);
        pause_ms = pause_ms * 2 < LONGEST_PAUSE_MS ? pause_ms * 2 : LONGEST_PAUSE_MS;
    }
    free(told);
    return result;
}

static enum heal_start hand_over(struct healing *healing, enum heal_result result)
{
    struct heal *heal = &healing->heal;
    struct member *member = healing->member;
    member->marks = heal->marks;
    if (result == HEAL_JOINED) {
        log_info("joining the cluster as a learner", log_hex("local-member-id", heal->self.node_id),
                 log_hex("cluster-id", heal->self.cluster_id));
        return HEAL_START_JOINED;
    }
    member->remote_count = 0;
    if (result == HEAL_FAILED && heal->error == ERR_LOCKED && heal->damage == HEAL_INTACT) {
        return HEAL_START_LOCKED;
    }
    if (result != HEAL_READY) {
        verdict_refuse(member, heal, result, healing->cluster);
    }
    if (heal->kept_store) {
        log_warn("keeping the database: no peer can replace it, and it passed its verification",
                 log_str("path", member->store_path));
        heal_restart_exempt_database();
    }
    if (heal->wal == NULL || heal->kv == NULL) {
        member_close_store(member);
        return HEAL_START_CLOSED;
    }
    member->wal = heal->wal;
    member->contents = heal->contents;
    heal->wal = NULL;
    heal->contents = (struct wal_contents){0};
    return HEAL_START_OPEN;
}

enum heal_start heal_start(struct member *member)
{
    const struct config *config = member->config;
    struct healing healing = {.member = member,
                              .heal = {.host = &host,
                                       .mode = config->self_heal,
                                       .log = *member->repairs,
                                       .wal_config = member_wal_settings(member),
                                       .snap_dir = member->snap_dir,
                                       .joins = strcmp(config->initial_cluster_state, "existing") == 0}};
    const int lock = lock_directory(member);
    member->healing = true;
    const enum heal_start start = hand_over(&healing, run_until_settled(&healing));
    member->healing = false;
    heal_free(&healing.heal);
    peer_client_free(healing.peers);
    if (lock >= 0) {
        close(lock);
    }
    return start;
}

/* --- a removed member --------------------------------------------------------------------------------------------- */

/* Without the mark, the next start merely learns of the removal again. */
void heal_note_removal(struct member *member)
{
    if (member->config->self_heal != SELF_HEAL_OFF) {
        (void)repair_marks_set(member->repairs, REPAIR_MARK_REMOVED);
    }
}

bool heal_can_rejoin(struct member *member)
{
    unsigned marks;
    if (member->config->self_heal == SELF_HEAL_OFF || member->config->force_new_cluster ||
        repair_marks_read(member->repairs, &marks) != 0 || (marks & REPAIR_MARK_REMOVED) == 0) {
        return false;
    }
    struct peer_cluster view;
    struct peer_client *client =
        new_client(member, (struct wal_metadata){member->id, member->cluster_id}, core_kv(member->core));
    const bool has_successor =
        peer_client_look(client, &view) == PEER_DONE && view.self != NULL && view.self->id != member->id;
    const bool may_replace = member->config->self_heal == SELF_HEAL_REPLACE;
    const bool rejoins = has_successor && (view.awaited || (view.started && view.quorum && may_replace));
    peer_client_free(client);
    return rejoins;
}
