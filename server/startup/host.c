/* Implements struct start_host for the server: the database files, requests to peers, and logging. */
#include "server/startup/host.h"

#include "base/check.h"
#include "base/error.h"
#include "base/os/clock.h"
#include "base/random.h"
#include "base/text/shell.h"
#include "kv/cluster/members_json.h"
#include "server/cluster/advice.h"
#include "server/migrate/convert.h"
#include "server/migrate/etcd_readable.h"
#include "server/process/notify.h"
#include "server/process/restart.h"
#include "server/repair/peer_client.h"
#include "server/startup/bootstrap.h"
#include "server/startup/bootstrap_file.h"
#include "server/startup/data_dir.h"
#include "server/startup/discover.h"
#include "server/startup/force_flag.h"
#include "server/startup/join.h"
#include "server/startup/own_urls.h"
#include "server/startup/restore_hint.h"
#include "server/startup/verdict.h"
#include "server/storage/index_cache_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define FIRST_PAUSE_MS 100
#define LONGEST_PAUSE_MS 1000
#define REMIND_MS 30000
#define HINT_AFTER_ELECTIONS 5

struct starting {
    struct start start;
    struct member *member;
    struct generation downloaded;
    bool lists_self; /* the member's own data has decided the form of its peer URLs */
};

static struct starting *of_start(struct start *start)
{
    return container_of(start, struct starting, start);
}

static struct member *member_of(struct start *start)
{
    return of_start(start)->member;
}

/* --- the settings ------------------------------------------------------------------------------------------------- */

void host_take_initial_cluster(struct config *config, struct start_settings *settings)
{
    struct start_member *initial = arena_alloc(&config->arena, (config->initial_member_count + 1) * sizeof *initial);
    for (size_t i = 0; i < config->initial_member_count; i++) {
        initial[i] = (struct start_member){config->initial_members[i].name, config->initial_members[i].peer_urls};
    }
    settings->initial = initial;
    settings->initial_count = config->initial_member_count;
    settings->token = config->initial_cluster_token;
}

struct start_settings host_settings(struct member *member)
{
    struct config *config = member->config;
    struct start_settings settings = {.self = own_urls_of_flags(config),
                                      .joins = strcmp(config->initial_cluster_state, "existing") == 0,
                                      .must_not_found = bootstrap_file_is_gone(config),
                                      .discovers = *config->discovery.srv != '\0',
                                      .force_new_cluster = config->force_new_cluster,
                                      .lineage_id = random_entropy() | 1,
                                      .self_heal = config->self_heal,
                                      .log = *member->repairs,
                                      .wal = member_wal_settings(member),
                                      .snap_dir = member->snap_dir,
                                      .has_unused_wal = data_dir_unused_wal(member) != NULL};
    host_take_initial_cluster(config, &settings);
    return settings;
}

static const char *prepare(struct start *start)
{
    struct config *config = member_of(start)->config;
    const char *error = bootstrap_prepare(config);
    host_take_initial_cluster(config, &start->settings);
    return error;
}

/* --- the database ------------------------------------------------------------------------------------------------- */

static void take_ids(struct start *start)
{
    struct member *member = member_of(start);
    member->id = start->facts.files.self.node_id;
    member->cluster_id = start->facts.files.self.cluster_id;
    member_set_generation(member);
}

static void close_backend(struct start *start)
{
    member_close_backend(member_of(start));
}

/* Forces a full verification from disk. Nothing less can disprove the corruption that the last run found. */
static void distrust_caches(const struct member *member)
{
    index_cache_file_remove(member->snap_dir);
    int fd = open(member->backend_path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        close(fd);
    }
}

static void take_listed_urls(struct start *start, const struct kv *kv)
{
    size_t count;
    const struct kv_member *members = kv_members(kv, &count);
    of_start(start)->lists_self = own_urls_take_listed(member_of(start)->config, members, count, &start->settings.self);
}

static int open_backend(struct start *start, bool create, struct kv **kv, char **reason)
{
    struct member *member = member_of(start);
    const bool marked = marks_say(start->facts.files.marks, MEMBER_FOUND_CORRUPTION);
    notify_busy(true);
    take_ids(start);
    /* A fault while opening the database marks it as corrupt and restarts the member, but only once. */
    if (marked) {
        repair_restart_allow(NULL);
    } else {
        member_allow_restart(member);
    }
    etcd_readable_adopt(member);
    if (data_dir_needs_conversion(member)) {
        return ERR_NOT_CAPABLE;
    }
    if (!create && access(member->backend_path, F_OK) != 0) {
        return ERR_ABSENT;
    }
    if (marked) {
        distrust_caches(member);
    }
    int error = member_open_backend(member, reason);
    if (error == 0) {
        data_dir_remove_leftovers(member);
        error = member_open_state(member, reason);
    }
    if (error != 0) {
        member_close_backend(member);
    } else {
        take_listed_urls(start, member->kv);
    }
    *kv = member->kv;
    return error;
}

static int append(void *arg, struct raft_entry *entry, char **reason)
{
    struct start *start = arg;
    return start_append(start, start->contents.last_index, entry, 1, reason);
}

static int convert(struct start *start, char **reason)
{
    const struct member *member = member_of(start);
    /* A repair converts kedge's own spare copy, and must not undo an `auth enable` that followed the migration. */
    const bool repairs = marks_say(start->facts.files.marks, MEMBER_REPLAYED);
    const struct convert_config settings = {.snap_dir = member->snap_dir,
                                            .db_path = member->db_path,
                                            .backend_path = member->backend_path,
                                            .wal_dir = member->wal_dir,
                                            .disable_auth = member->config->migrate_disable_auth && !repairs,
                                            .append = append,
                                            .arg = start};
    return convert_backend(&settings, &start->contents, reason);
}

static int take_snapshot(struct start *start, struct kv **kv, char **reason)
{
    (void)reason;
    member_take_snapshot(member_of(start), &start->contents);
    *kv = member_of(start)->kv;
    return 0;
}

static bool has_spare(struct start *start)
{
    return data_dir_has_spare(member_of(start));
}

/* `db` is moved first: if it remained without the live database, the next start would convert it. */
static int set_backend_aside(struct start *start, const char *dir, bool keep_spare, char **reason)
{
    struct member *member = member_of(start);
    index_cache_file_remove(member->snap_dir);
    int error = keep_spare ? 0 : repair_log_set_aside(member->repairs, member->snap_dir, "db", dir);
    if (error == 0 && member->config->etcd_readable) {
        error = repair_log_set_aside(member->repairs, member->snap_dir, READABLE_BACKEND, dir);
    }
    if (error != 0) {
        *reason = mem_printf("cannot move the database from %s to %s: %s", member->snap_dir, dir, error_text(error));
    }
    return error;
}

static int place(struct start *start, struct raft_position at, char **reason)
{
    struct member *member = member_of(start);
    struct generation *downloaded = &of_start(start)->downloaded;
    int error = generation_install(&member->generation, downloaded, at.index);
    if (error != 0) {
        *reason = mem_printf("cannot rename the new database to %s: %s", member->backend_path, error_text(error));
        return error;
    }
    member->backend = downloaded->backend;
    member->kv = downloaded->kv;
    return 0;
}

/* --- the peers ---------------------------------------------------------------------------------------------------- */

static void ask(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count,
                bool patient)
{
    struct config *config = member_of(start)->config;
    const struct url_list *own = &start->settings.self.peer_urls;
    peer_client_ask(config, &start->arena, asker, replies, count, patient);
    if (!of_start(start)->lists_self) {
        own_urls_take_replied(config, replies, count, &start->settings.self);
        start->facts.files.takeover.address = takeover_address(bootstrap_url_texts(&start->arena, own), own->count);
    }
}

static void find_peers(struct start *start)
{
    struct config copy = *member_of(start)->config; /* discovery overwrites the initial cluster */
    copy.arena = (struct arena){0};
    if (start->settings.discovers && discover_by_dns(&copy) == NULL) {
        for (size_t i = 0; i < copy.initial_member_count; i++) {
            for (size_t j = 0; j < copy.initial_members[i].peer_urls.count; j++) {
                peer_urls_add(&start->urls, copy.initial_members[i].peer_urls.items[j].text);
            }
        }
    }
    arena_free(&copy.arena);
}

static const char *check_cluster(struct start *start, enum start_entry entry, uint64_t *id)
{
    return join_check(member_of(start)->config, &start->facts.survey, entry, id);
}

static int download(struct start *start, const struct survey_peer *peer, uint64_t min_index, struct raft_position *at,
                    struct kv **kv, char **reason)
{
    struct member *member = member_of(start);
    struct generation *downloaded = &of_start(start)->downloaded;
    notify_busy(true);
    take_ids(start);
    repair_restart_allow(NULL); /* a fault in the new database must not cause an endless download loop */
    data_dir_remove_leftovers(member);
    int error = peer_client_download(member->config, &member->generation, start, peer, min_index, at, reason);
    if (error != 0) {
        return error;
    }
    error = generation_build(&member->generation, *at, NULL, downloaded, reason);
    if (error != 0) {
        generation_drop_snapshot(&member->generation, at->index);
        return error == ERR_DISK_FULL ? error : ERR_IO;
    }
    *kv = downloaded->kv;
    return 0;
}

static int replace(struct start *start, const struct survey_peer *peer, uint64_t old_id, char **reason)
{
    return peer_client_replace(member_of(start)->config, start, peer, old_id, reason);
}

/* --- logging ------------------------------------------------------------------------------------------------------ */

static int64_t wall_ms(struct start *start)
{
    (void)start;
    return member_wall_ms();
}

static void report(struct start *start, const struct repair_record *record)
{
    struct member *member = member_of(start);
    const char *kind = repair_kind_name(record->kind);
    const bool beside_wal = record->kind == REPAIR_WAL && member->repairs->wal_dir != NULL;
    const char *dir = arena_printf(&member->arena, "%s/damaged/%s",
                                   beside_wal ? member->repairs->wal_dir : member->repairs->data_dir, record->dir);
    if (strcmp(record->cause, REPAIR_CAUSE_RESTORED) == 0) {
        log_info(record->state == REPAIR_BEGUN ? "the cluster was restored; setting this member's old data aside"
                                               : "set this member's old data aside",
                 log_str("path", dir));
    } else if (repair_is_planned(record) && record->state == REPAIR_BEGUN) {
        log_info("joining the cluster with a new member ID", log_str("cause", record->cause));
    } else if (repair_is_planned(record)) {
        log_info("set any old data of this member aside", log_str("path", dir));
    } else if (record->state == REPAIR_BEGUN) {
        log_warn("repairing the member", log_str("kind", kind), log_str("cause", record->cause));
    } else {
        log_warn("repaired the member", log_str("kind", kind), log_str("cause", record->cause),
                 log_str("damaged-files", dir), log_duration("took", record->duration_ms * 1000000));
    }
}

static void acted(struct start *start, enum start_action action)
{
    const struct config *config = member_of(start)->config;
    const struct start_facts *facts = &start->facts;
    const struct log_field self = log_hex("local-member-id", facts->files.self.node_id);
    if (action == START_FORCE) {
        log_warn("forcing a new cluster with only this member", self,
                 log_hex("cluster-id", facts->files.self.cluster_id),
                 log_uint("commit-index", start->forced.commit_index), log_uint("last-index", start->forced.last_index),
                 log_uint("dropped-entries", start->forced.dropped_entries),
                 log_uint("changes-of-members", start->forced.member_changes),
                 log_hex("lineage", start->settings.lineage_id));
    } else if (action == START_DISCARD_BOOTSTRAP) {
        log_warn("discarding the data directory of a failed bootstrap (--initial-cluster-state=new); joining the "
                 "existing cluster",
                 log_str("data-dir", config->data_dir), log_hex("useless-member-id", facts->files.self.node_id));
    } else if (action == START_JOIN && !facts->prepared) {
        log_info(facts->survey.self->learner ? "joining the cluster as a learner" : "joining the restored cluster",
                 log_hex("local-member-id", facts->joiner_id), log_hex("cluster-id", facts->survey.cluster_id));
    } else if (action == START_FOUND && facts->survey.superseded != 0) {
        log_warn("bootstrapping a new cluster, although a cluster with another token still runs on its peer URLs",
                 log_hex("other-cluster-id", facts->survey.superseded),
                 log_str("advice",
                         "restart the other members with the new --initial-cluster-token and empty data "
                         "directories; to join their cluster instead, run `kedgectl member replace` and start "
                         "this member with --initial-cluster-state=existing"));
    }
}

static const struct start_host host = {.open_backend = open_backend,
                                       .close_backend = close_backend,
                                       .convert = convert,
                                       .take_snapshot = take_snapshot,
                                       .has_spare = has_spare,
                                       .set_backend_aside = set_backend_aside,
                                       .place = place,
                                       .ask = ask,
                                       .find_peers = find_peers,
                                       .replace = replace,
                                       .download = download,
                                       .prepare = prepare,
                                       .check_cluster = check_cluster,
                                       .wall_ms = wall_ms,
                                       .boot = boot_now,
                                       .report = report,
                                       .acted = acted};

/* --- running the start procedure ---------------------------------------------------------------------------------- */

/* Locks the member directory, because a repair closes and moves the files whose locks exclude other processes. */
static int lock_directory(struct member *member, struct start *start)
{
    int fd = open(member->member_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        start->error = ERR_LOCKED;
        start->subject = START_OF_BACKEND;
        start->why = mem_printf("%s: in use by another process", member->member_dir);
        verdict_refuse(member, start, START_FAILED);
    }
    return fd;
}

static bool may_need_restore(const struct start *start)
{
    return start->settings.self_heal != SELF_HEAL_OFF && !start->facts.survey.quorum &&
           !start_is_about_restore(start->decision.reason) &&
           (start->decision.advice & (ADVICE_RESTORE_FILES | ADVICE_RESTORE_BACKUP)) != 0;
}

/* A bootstrap file that was copied again must not outlast the proof that the cluster exists. The peer that gave the
 * proof may be stopped at the next start. */
static enum start_result run_once(const struct member *member, struct start *start)
{
    const bool knew = start->facts.known_as_started;
    const enum start_result result = start_run(start);
    if (start->facts.known_as_started && !knew) {
        bootstrap_file_remove(member->config);
    }
    if (result == START_WAITING || result == START_REFUSED) {
        peer_client_announce(member->config, start);
    }
    return result;
}

static enum start_result run_until_settled(struct member *member, struct start *start)
{
    const uint64_t begun_ms = clock_monotonic_ns() / 1000000;
    uint64_t pause_ms = FIRST_PAUSE_MS, logged_ms = 0;
    bool hinted = false;
    char *logged = NULL;
    enum start_result result;
    while ((result = run_once(member, start)) == START_WAITING) {
        /* Only work extends systemd's start timeout. An endless wait would block the boot and package upgrades, and
         * hide the failure. A restart loses nothing, because the next start resumes the repair. */
        notify_busy(false);
        const uint64_t now_ms = clock_monotonic_ns() / 1000000;
        if (logged == NULL || strcmp(logged, start->why) != 0 || now_ms - logged_ms >= REMIND_MS) {
            const bool repairs = start->decision.reason != START_FOUNDED_BEFORE && !start->facts.survey.expected &&
                                 !start_is_about_restore(start->decision.reason);
            log_warn(
                repairs ? "the repair of the member is waiting" : "the member waits for its cluster",
                log_str("cause", start->decision.reason == START_DISMISSED ? verdict_problem(start) : start->cause),
                log_str("reason", start->why), log_str("advice", verdict_advice(member, start)));
            free(logged);
            logged = mem_strdup(start->why);
            logged_ms = now_ms;
        }
        if (!hinted && may_need_restore(start) &&
            now_ms - begun_ms >= HINT_AFTER_ELECTIONS * member->config->election_timeout_ms) {
            restore_hint_log(member, start);
            hinted = true;
        }
        clock_rest_ns(pause_ms * 1000000);
        pause_ms = pause_ms * 2 < LONGEST_PAUSE_MS ? pause_ms * 2 : LONGEST_PAUSE_MS;
        start->settings.must_not_found = bootstrap_file_is_gone(member->config);
    }
    notify_busy(true);
    free(logged);
    if (result == START_REFUSED && may_need_restore(start)) {
        restore_hint_log(member, start);
    }
    return result;
}

/* --- after the start ---------------------------------------------------------------------------------------------- */

static void take_remotes(struct member *member, const struct survey *survey)
{
    struct buffer json = {0};
    struct kv_member *members;
    members_json_list(&json, survey->members, survey->member_count);
    CHECK(members_json_read_list(buffer_bytes(&json), &member->arena, &members, &member->remote_count) == 0);
    member->remotes = members;
    buffer_free(&json);
}

static void warn_about_peer_urls(struct member *member)
{
    struct arena *arena = &member->arena;
    const char *urls = member_unlisted_peer_urls(member, member->kv, arena);
    if (urls != NULL) {
        log_warn("the member list has other peer URLs for this member than its flags, so no member could join",
                 log_str("advice", arena_printf(arena, "run `kedgectl member update %" PRIx64 " --peer-urls=%s`",
                                                member->id, shell_quote(arena, urls))));
    }
}

static void hand_over(struct member *member, struct start *start)
{
    const bool is_force_waived = start_force_is_waived(start);
    take_ids(start);
    index_cache_file_trim(member->snap_dir, member->kv);
    member->marks = start->facts.files.marks;
    member->peer_urls = start->settings.self.peer_urls;
    member->takeover = start->facts.files.takeover;
    member->wal = start->wal;
    member->contents = start->contents;
    start->wal = NULL;
    start->contents = (struct wal_contents){0};
    if (start->joined) {
        take_remotes(member, &start->facts.survey);
    }
    if (member->contents.repaired) {
        log_warn("repaired the end of the write-ahead log", log_str("path", member->contents.repaired_file),
                 log_uint("offset", member->contents.repaired_offset),
                 log_uint("bytes", member->contents.repaired_bytes));
    }
    if (start->kept_backend) {
        log_warn("keeping the database: no peer can replace it, and it passed its verification",
                 log_str("path", member->backend_path));
        repair_restart_exempt_database();
    }
    if (member->config->force_new_cluster && start->forced.last_index == 0 && !start->is_new) {
        force_flag_ignored(member, is_force_waived);
    }
    if (start->forced.last_index != 0 || kv_voter_count(member->kv) == 1) {
        warn_about_peer_urls(member);
    }
    bootstrap_file_remove(member->config);
}

bool host_open_data(struct member *member)
{
    bool has_wal = false;
    if (wal_exists(wal_fs_posix(), member->wal_dir, &has_wal, NULL) == 0 && !has_wal) {
        bootstrap_file_remove_stale(member->config);
    }
    struct starting starting = {.member = member, .start = {.host = &host, .settings = host_settings(member)}};
    struct start *start = &starting.start;
    const int lock = lock_directory(member, start);
    force_flag_rearm(member);
    const enum start_result result = run_until_settled(member, start);
    if (result != START_READY) {
        verdict_refuse(member, start, result);
    }
    hand_over(member, start);
    start_free(start);
    if (lock >= 0) {
        close(lock);
    }
    return !start->is_new;
}

/* --- a removed member --------------------------------------------------------------------------------------------- */

bool host_can_rejoin(struct member *member)
{
    struct marks marks;
    if (marks_read(member->repairs, &marks) != 0 || !marks_say(marks, MEMBER_WAS_REMOVED)) {
        return false;
    }
    struct starting starting = {.member = member, .start = {.host = &host, .settings = host_settings(member)}};
    starting.start.settings.self.peer_urls = member->peer_urls;
    const bool rejoins = start_would_rejoin(&starting.start, (struct wal_metadata){member->id, member->cluster_id},
                                            core_history(member->core), core_kv(member->core));
    if (!rejoins && starting.start.facts.surveys > 0 && !starting.start.facts.survey.quorum) {
        log_warn("no quorum of the cluster responds, so this member cannot tell whether it was added again",
                 log_str("advice", "after `kedgectl member replace`, start this member again"));
    }
    start_free(&starting.start);
    return rejoins;
}
