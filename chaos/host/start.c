/* The host of the start procedure, after server/startup/host.c. A request to a peer takes no time. */
#include "chaos/host/host_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "core/repair/repair.h"
#include <inttypes.h>

enum { RETRY_MS = 1000, ALLOCATION_BYTES = 8192 };

static struct machine *of_start(struct start *start)
{
    return container_of(start, struct machine, starting.start);
}

/* --- the database ------------------------------------------------------------------------------------------------- */

/* The database is not on the simulated disk. This call lets that disk fail before a step that concerns the database. */
static int reach_disk(struct machine *m)
{
    (void)m->repairs.fs->make_dir(m->repairs.fs, HOST_SNAP_DIR);
    return *memory_fs_failed_call(m->volume.disk) != '\0' ? ERR_IO : 0;
}

static bool has_spare(struct start *start)
{
    return of_start(start)->volume.spare.len > 0;
}

static int open_backend(struct start *start, bool create, struct kv **kv, char **reason)
{
    struct machine *m = of_start(start);
    if (m->volume.backend == NULL && has_spare(start)) {
        return ERR_NOT_CAPABLE;
    }
    m->starting.corrupt = m->volume.fault == BACKEND_CORRUPT;
    return m->memory_host.open_backend(start, create, kv, reason);
}

static int convert(struct start *start, char **reason)
{
    struct machine *m = of_start(start);
    const int error = reach_disk(m);
    (void)reason;
    if (error == 0) {
        m->volume.backend = volume_open_spare(&m->volume);
    }
    return error;
}

static int set_backend_aside(struct start *start, const char *dir, bool keep_spare, char **reason)
{
    struct machine *m = of_start(start);
    const int error = reach_disk(m);
    if (error != 0) {
        return error;
    }
    m->volume.spare.len = keep_spare ? m->volume.spare.len : 0;
    m->volume.fault = BACKEND_SOUND;
    return m->memory_host.set_backend_aside(start, dir, keep_spare, reason);
}

static int place(struct start *start, struct raft_position at, char **reason)
{
    struct machine *m = of_start(start);
    int error = reach_disk(m);
    error = error != 0 ? error : m->memory_host.place(start, at, reason);
    if (error == 0 && m->network->settings.keeps_spare) {
        memory_snapshot_of(m->volume.backend, &m->volume.spare);
    }
    return error;
}

/* --- the peers ---------------------------------------------------------------------------------------------------- */

/* NULL if no member responds there. */
static struct machine *peer_at(struct machine *m, const char *url)
{
    struct machine *peer = network_machine_at(m->network, url);
    return network_reaches(m, peer) ? peer : NULL;
}

void machine_ask(struct machine *m, uint64_t member_id, struct arena *arena, struct survey_reply *reply)
{
    const struct machine *peer = peer_at(m, reply->url);
    if (peer == NULL) {
        reply->failure = "it does not respond";
    } else {
        memory_start_reply(peer->core, peer->cluster_id, member_id, machine_wall_ms(m), arena, reply);
    }
}

static void ask(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count,
                bool patient)
{
    (void)patient;
    for (struct survey_reply *reply = replies; reply < replies + count; reply++) {
        machine_ask(of_start(start), asker->member_id, &start->arena, reply);
    }
}

static int refuse(int error, const char *text, char **reason)
{
    *reason = mem_strdup(text);
    return error;
}

/* As in server/repair/peer_client.c, the request names the history that the survey found, not the sender's own. So only the
 * start procedure keeps a member from repairing itself from another history. */
static int admit(struct start *start, const struct survey_peer *to, enum core_repair_request request, uint64_t from,
                 char **reason)
{
    const struct machine *peer = peer_at(of_start(start), to->url);
    const struct peer_identity named = {to->history, start->kv != NULL ? kv_lineage(start->kv)->fingerprint : 0};
    if (peer == NULL || peer_identities_conflict(peer->identity, named)) {
        return refuse(ERR_AGAIN, peer == NULL ? "it does not respond" : "cluster ID mismatch", reason);
    }
    const struct core_repair_admission admission = core_repair_admit(peer->core, request, from, to->member->id);
    if (admission.result == CORE_REPAIR_ADMITTED) {
        return 0;
    }
    return refuse(admission.result == CORE_REPAIR_OFF ? ERR_NOT_CAPABLE : ERR_AGAIN, admission.reason, reason);
}

static int download(struct start *start, const struct survey_peer *from, uint64_t min_index, struct raft_position *at,
                    struct kv **kv, char **reason)
{
    struct machine *m = of_start(start), *peer = peer_at(m, from->url);
    const struct kv_config settings = machine_kv_settings(start->facts.files.self.node_id);
    struct buffer snapshot = {0};
    const int error = admit(start, from, CORE_REPAIR_SNAPSHOT, settings.member_id, reason);
    if (error != 0) {
        return error;
    }
    const char *obstacle = core_repair_obstacle(peer->core, settings.member_id, min_index);
    peer->dirty = true;
    if (obstacle != NULL || !machine_export(peer, &snapshot, at)) {
        return refuse(ERR_AGAIN, obstacle != NULL ? obstacle : "it cannot read its database", reason);
    }
    machine_note(m, "downloads the database of m%u at %" PRIu64, peer->slot, at->index);
    CHECK(m->starting.downloaded == NULL && memory_snapshot_open(&snapshot, *at, &settings, kv, NULL) == 0);
    m->starting.downloaded = *kv;
    buffer_free(&snapshot);
    return 0;
}

static void replaced(struct core_replacement *replacement)
{
    *(bool *)replacement->owner = true;
}

static int replace(struct start *start, const struct survey_peer *to, uint64_t old_id, char **reason)
{
    struct machine *m = of_start(start), *peer = peer_at(m, to->url);
    char *urls[] = {(char *)start->settings.self.peer_urls.items[0].text};
    bool done = false;
    struct core_replacement replacement = {
        .old_id = old_id, .peer_urls = urls, .peer_url_count = 1, .done = replaced, .owner = &done};
    const int error = admit(start, to, CORE_REPAIR_REPLACEMENT, old_id, reason);
    if (error != 0) {
        return error;
    }
    if (core_replace(peer->core, &replacement)) {
        peer->dirty = true;
        network_settle(m->network);
        if (!done) {
            core_replace_cancel(peer->core, &replacement);
            return refuse(ERR_AGAIN, "the request timed out", reason);
        }
    }
    if (replacement.result == CORE_REPLACE_DONE) {
        return 0;
    }
    return refuse(replacement.result == CORE_REPLACE_DECLINED ? ERR_NOT_CAPABLE : ERR_AGAIN, replacement.reason,
                  reason);
}

static const char *check_cluster(struct start *start, enum start_entry entry, uint64_t *id)
{
    const struct machine *m = of_start(start);
    const struct survey *survey = &start->facts.survey;
    (void)id;
    return entry == START_BY_FLAGS &&
                   network_slots(m->network, survey->members, survey->member_count) != m->flags.initial
               ? "error validating peerURLs: --initial-cluster is not the cluster's member list"
               : NULL;
}

static void acted(struct start *start, enum start_action action)
{
    static const char *const texts[START_RESUME] = {[START_CONVERT] = "converts its spare database",
                                                    [START_TAKE_SNAPSHOT] = "looks for a received snapshot",
                                                    [START_FOUND] = "bootstraps a cluster",
                                                    [START_JOIN] = "joins",
                                                    [START_DISCARD_BOOTSTRAP] = "discards a failed bootstrap",
                                                    [START_FORCE] = "forces a new cluster",
                                                    [START_REBASE] = "rebases its WAL",
                                                    [START_DOWNLOAD] = "installs the download",
                                                    [START_REPLAY] = "replays its WAL",
                                                    [START_USE_SPARE] = "falls back on its spare database",
                                                    [START_ASK_REPLACEMENT] = "asks to be replaced"};
    machine_note(of_start(start), "%s", texts[action]);
    CALL_HOOK(of_start(start), acted, of_start(start), action);
}

/* --- running it --------------------------------------------------------------------------------------------------- */

struct start_settings machine_settings(struct machine *m)
{
    struct network *network = m->network;
    struct start_settings settings = {.self = network->members[m->slot],
                                      .initial = m->initial,
                                      .token = network->token,
                                      .joins = m->flags.joins,
                                      .force_new_cluster = m->flags.forces,
                                      .lineage_id = random_next(network->random) | 1,
                                      .self_heal = network->settings.self_heal,
                                      .log = {.fs = memory_fs_vtable(m->volume.disk), .data_dir = HOST_DATA_DIR},
                                      .wal = machine_wal(m, &m->volume),
                                      .snap_dir = HOST_SNAP_DIR};
    for (unsigned slot = 0; slot < network->count; slot++) {
        if ((m->flags.initial >> slot & 1) != 0) {
            m->initial[settings.initial_count++] = network->members[slot];
        }
    }
    return settings;
}

static void begin(struct machine *m)
{
    volume_use_clock(&m->volume, m);
    memory_fs_limit_allocations(m->volume.disk, m->network->settings.fills_disks ? 0 : ALLOCATION_BYTES);
    const struct start_settings settings = machine_settings(m);
    struct start_host *host = &m->starting.host;
    m->repairs = settings.log;
    memory_start_init(&m->starting, &settings, &m->volume.backend);
    m->starting.kv = machine_kv_settings(0);
    m->memory_host = *host;
    host->open_backend = open_backend;
    host->convert = convert;
    host->has_spare = has_spare;
    host->set_backend_aside = set_backend_aside;
    host->place = place;
    host->ask = ask;
    host->replace = replace;
    host->download = download;
    host->check_cluster = check_cluster;
    host->acted = acted;
    m->waiting = true;
}

void machine_abandon_start(struct machine *m)
{
    if (m->waiting) {
        memory_start_free(&m->starting);
        m->waiting = false;
    }
}

static void record_verdict(struct machine *m, enum start_result result)
{
    const struct start *start = &m->starting.start;
    const struct survey *survey = &start->facts.survey;
    const struct machine_verdict before = m->verdict;
    m->verdict =
        (struct machine_verdict){.result = result,
                                 .decision = start->decision,
                                 .foreign = survey->foreign || start_is_about_restore(start->decision.reason) ||
                                            marks_say(start->facts.files.marks, MEMBER_HAS_DIVERGED) ||
                                            start->decision.reason == START_UNPROVEN_CLUSTER ||
                                            (start->decision.advice & ADVICE_FORCE_HERE) != 0,
                                 .only_copy = start_has_only_intact_copy(&start->facts),
                                 .history = survey->history,
                                 .listed = network_slots(m->network, survey->members, survey->member_count)};
    if (result != START_READY && (result != before.result || start->decision.reason != before.decision.reason ||
                                  start->decision.advice != before.decision.advice)) {
        machine_note(m, "%s with advice %#x: %s; %s",
                     result == START_WAITING   ? "waits"
                     : result == START_REFUSED ? "refuses"
                                               : "fails",
                     start->decision.advice, start->cause != NULL ? start->cause : "", start->why);
    }
}

void machine_start(struct machine *m)
{
    if (!m->waiting) {
        begin(m);
    }
    m->starting.wall_ms = machine_wall_ms(m);
    enum start_result result = start_run(&m->starting.start);
    const bool crashed = *memory_fs_failed_call(m->volume.disk) != '\0';
    memory_fs_fail(m->volume.disk, 0, 0, false);
    const bool before_forcing =
        m->starting.start.decision.action == START_FORCE && m->starting.start.forced.last_index == 0;
    const bool before_joining = m->starting.start.decision.action == START_JOIN && m->volume.backend != NULL;
    if (result == START_FAILED && m->starting.start.subject == START_OF_ACTION && !before_forcing && !before_joining) {
        CALL_HOOK(m, acted, m, m->starting.start.decision.action);
    }
    result = crashed ? START_FAILED : result;
    record_verdict(m, result);
    if (result == START_REFUSED && m->verdict.decision.reason == START_OVERTAKEN) {
        CALL_HOOK(m, overtaken, m);
    }
    if (result != START_FAILED && m->verdict.decision.reason == START_DISMISSED) {
        CALL_HOOK(m, dismissed, m);
    }
    m->start_ms = machine_now_ms(m) + (result == START_WAITING ? RETRY_MS : m->network->settings.restart_ms);
    if (result == START_READY) {
        machine_run(m, &m->starting.start);
        machine_abandon_start(m);
        machine_note(m, "runs as %" PRIx64 " of history %" PRIx64 ", with %" PRIu64 " entries", m->id,
                     m->identity.history, core_raft_status(m->core).last_index);
        CALL_HOOK(m, started, m);
        machine_turn(m);
    } else if (result != START_WAITING) {
        machine_kill(m);
    }
    if (crashed) {
        memory_fs_crash(m->volume.disk, random_next(m->network->random));
    }
}
