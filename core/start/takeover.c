/* Gives the rules of a restore (core/takeover.h) their facts, and stores what follows from them. */
#include "base/error.h"
#include "base/text/rfc3339.h"
#include "core/member/history_file.h"
#include "core/start/start_impl.h"
#include "kv/cluster/learners.h"

/* The part of a history ID that names the restore, and that renew_history keeps. */
#define RESTORE_BITS UINT64_C(0xffffffff00000000)

/* --- a restore of 0.2.0 ------------------------------------------------------------------------------------------- */

struct dating {
    const struct start_settings *settings;
    int64_t aside_ms, snap_ms;
};

/* The command names damaged/20260301T040506Z-restore after the second in which it runs. */
static void note_aside(void *arg, const char *name)
{
    struct dating *dating = arg;
    int64_t seconds, nanoseconds;
    const char *rest = rfc3339_parse(name, &seconds, &nanoseconds);
    if (rest != NULL && bytes_has_prefix(bytes_str(rest), bytes_str("-restore")) &&
        (seconds + 1) * 1000 > dating->aside_ms) {
        dating->aside_ms = (seconds + 1) * 1000;
    }
}

/* Only the command writes a checkpoint of term 1. */
static void note_snap(void *arg, const char *name)
{
    struct dating *dating = arg;
    const struct wal_fs *fs = dating->settings->wal.fs;
    if (bytes_has_prefix(bytes_str(name), bytes_str("0000000000000001-")) && fs->modified_ms != NULL) {
        char *path = mem_printf("%s/%s", dating->settings->snap_dir, name);
        dating->snap_ms = fs->modified_ms(fs, path);
        free(path);
    }
}

static struct takeover_file date_old_restore(const struct start *start)
{
    const struct wal_fs *fs = start->settings.wal.fs;
    struct dating dating = {.settings = &start->settings};
    size_t count, expected = 0;
    const struct kv_member *members = kv_members(start->kv, &count);
    for (size_t i = 0; i < count; i++) {
        expected += kv_learner_is_expected(&members[i]);
    }
    if (expected == 0 || kv_lineage(start->kv)->origin != KV_LINEAGE_RESTORE) {
        return (struct takeover_file){0};
    }
    char *damaged = mem_printf("%s/damaged", start->settings.log.data_dir);
    (void)fs->list(fs, damaged, note_aside, &dating);
    (void)fs->list(fs, start->settings.snap_dir, note_snap, &dating);
    free(damaged);
    const bool by_snap = dating.aside_ms == 0 || (dating.snap_ms != 0 && dating.snap_ms < dating.aside_ms);
    const int64_t command_ms = by_snap ? dating.snap_ms : dating.aside_ms;
    /* Without a date, the restore counts as older than every write. */
    return (struct takeover_file){start->facts.files.self.node_id,
                                  command_ms > 0 ? command_ms : 1,
                                  (uint64_t)kv_lineage(start->kv)->fork_revision,
                                  count,
                                  0,
                                  {0}};
}

/* --- this member's files ------------------------------------------------------------------------------------------ */

static uint64_t own_address(const struct url_list *urls)
{
    const char **texts = mem_alloc((urls->count + 1) * sizeof *texts);
    for (size_t i = 0; i < urls->count; i++) {
        texts[i] = urls->items[i].text;
    }
    const uint64_t address = takeover_address(texts, urls->count);
    free(texts);
    return address;
}

static struct boot current_boot(const struct start *start)
{
    return start->host->boot != NULL ? start->host->boot() : (struct boot){0};
}

static int64_t set_back_since(const struct start *start, struct boot then)
{
    const struct boot now = then.id != 0 ? current_boot(start) : then;
    return now.id == then.id ? takeover_set_back_ms(then.wall_ms, now.wall_ms) : 0;
}

static int64_t write_time(const struct start *start)
{
    if (start->facts.files.damage == START_WAL_OLD) {
        return 0; /* the database has later writes than this WAL knows */
    }
    const int64_t recorded_ms = start->wal != NULL ? wal_write_time(start->wal)
                                : start->salvaged  ? start->salvage.write_ms
                                                   : 0;
    return recorded_ms != 0 ? recorded_ms : wal_modified_ms(&start->settings.wal);
}

static bool has_nothing_to_lose(const struct start *start)
{
    const struct start_files *files = &start->facts.files;
    const bool was_leaving = marks_say(files->marks, MEMBER_LOST_ENTRIES) && marks_say(files->marks, MEMBER_IS_JOINING);
    if (was_leaving || (!files->has_wal && files->damage == START_INTACT)) {
        return true;
    }
    return start->wal != NULL && start->contents.last_term <= 1 && files->damage == START_INTACT && !files->has_keys &&
           !files->etcd_backend;
}

static int find_change(void *arg, const struct raft_entry *entry)
{
    (void)arg;
    return entry->type != RAFT_ENTRY_NORMAL;
}

static bool is_only_voter(const struct start *start)
{
    const struct kv_member *own = kv_member(start->kv, start->facts.files.self.node_id);
    const uint64_t next = kv_applied_index(start->kv) + 1;
    return own != NULL && !own->learner && kv_voter_count(start->kv) == 1 && next >= start->contents.first_index &&
           wal_replay(start->wal, next, find_change, NULL, NULL) == 0;
}

int start_inspect_takeover(struct start *start)
{
    struct start_files *files = &start->facts.files;
    const struct start_settings *settings = &start->settings;
    const bool intact = start->kv != NULL && start->wal != NULL && files->damage == START_INTACT;
    struct takeover_file record = {0};
    const int error = files->self.node_id == 0
                          ? 0
                          : takeover_file_read(settings->wal.fs, settings->snap_dir, files->self.node_id, &record);
    start->undated = record.command_ms == 0 && intact && start->forced.last_index == 0 ? date_old_restore(start)
                                                                                       : (struct takeover_file){0};
    record = record.command_ms != 0 ? record : start->undated;
    const bool never_started = start->undated.command_ms != 0 && start->contents.last_term <= 1;
    files->takeover = (struct takeover_state){.address = own_address(&settings->self.peer_urls),
                                              .write_ms = never_started ? record.command_ms : write_time(start),
                                              .command_ms = record.command_ms,
                                              .set_back_ms = set_back_since(start, record.boot),
                                              .source = record.source,
                                              .replaced = record.replaced,
                                              .reconsidered = marks_say(files->marks, MEMBER_RECONSIDERED)};
    files->empty = has_nothing_to_lose(start);
    if (intact && record.command_ms != 0 && !start->joined) {
        files->alone = is_only_voter(start);
        files->apart |= files->alone || takeover_awaits_majority(&files->takeover, start->kv);
    }
    return error;
}

/* This directory may be an old copy of a restore that has served since. Under the same history ID, Raft would mix the two
 * logs. Members that have joined so far hold no entries, and join again. */
static int renew_history(struct start *start)
{
    struct start_files *files = &start->facts.files;
    if (files->takeover.write_ms != files->takeover.command_ms || start->contents.last_term != 1 ||
        !takeover_awaits_majority(&files->takeover, start->kv)) {
        return 0;
    }
    files->history = (files->history & RESTORE_BITS) | (start->settings.lineage_id & ~RESTORE_BITS);
    return history_file_write(start->settings.wal.fs, start->settings.wal.dir, files->history);
}

/* Opening the WAL modifies its last segment, so an estimate from that segment's time holds only once. On a full disk,
 * the next start estimates a later time, which is safe. */
int start_record_takeover(struct start *start)
{
    struct takeover_state *state = &start->facts.files.takeover;
    int error = 0;
    state->write_ms = state->write_ms != 0 ? state->write_ms : start->host->wall_ms(start);
    if (wal_write_time(start->wal) == 0 && !start->is_new) {
        wal_set_write_time(start->wal, state->write_ms);
        error = wal_save(start->wal, NULL, 0, NULL);
        error = error != 0 ? error : wal_sync(start->wal);
    }
    if (error == 0 && start->undated.command_ms != 0) {
        error = takeover_file_write(start->settings.wal.fs, start->settings.snap_dir, &start->undated);
    }
    return error == 0 || error == ERR_DISK_FULL ? renew_history(start) : error;
}

/* --- the survey --------------------------------------------------------------------------------------------------- */

struct takeover_party start_describe_self(struct start *start)
{
    const struct start_files *files = &start->facts.files;
    const int64_t now_ms = start->host->wall_ms(start);
    Kedgepb__History *own = takeover_describe(&files->takeover, start->kv, files->self.node_id, files->self.cluster_id,
                                              now_ms, &start->arena);
    own->id = files->empty && !files->has_wal ? 0 : files->history;
    own->name = takeover_name(start->settings.self.name, own->member_id, &start->arena);
    own->standing->empty = files->empty && !own->standing->pending;
    return takeover_party_of(own, now_ms, now_ms);
}

/* etcd and 0.2.0 send no standing. etcd does not even name its leader, so a majority that responds counts as one. */
static struct takeover_party party_of(struct start *start, const struct survey_reply *reply)
{
    const struct survey *survey = &start->facts.survey;
    if (reply->party.description != NULL && reply->party.description->standing != NULL) {
        return reply->party;
    }
    Kedgepb__History *description =
        takeover_describe_members(reply->members, reply->member_count, false, &start->arena);
    description->id = reply->status.history;
    description->name = arena_printf(&start->arena, "%s", reply->url);
    description->standing->address = takeover_address(&reply->url, 1);
    description->standing->cluster_id = reply->cluster_id;
    description->standing->has_quorum = reply->has_status
                                            ? reply->status.leader != 0
                                            : reply->status_failure == NULL && survey->quorum && survey->history == 0;
    return (struct takeover_party){.description = description};
}

static unsigned events_for(const struct start *start, const struct takeover_party *own,
                           const struct takeover_party *peer, const struct survey_reply *reply)
{
    const struct start_files *files = &start->facts.files;
    /* The only voter has every entry of its history, unless it is an old copy. */
    if (own->description->id != 0 && own->description->id == peer->description->id) {
        return files->alone && reply->status.applied > start->contents.last_index ? ON_LOSS : 0;
    }
    if (!files->has_wal) {
        return 0;
    }
    const bool is_dismissed = takeover_dismisses(peer->description, own->description, peer->removes);
    const bool has_writes = marks_say(files->marks, MEMBER_KEEPS_WRITES) || takeover_has_own_writes(own, peer);
    const bool is_warned = has_writes && takeover_has_no_learner(peer->description, own->description);
    return (is_dismissed ? ON_DISMISSAL : 0) | (is_warned ? ON_WARNING : 0);
}

static bool is_same_restore(uint64_t history, const struct takeover_party *restore)
{
    return ((history ^ restore->description->id) & RESTORE_BITS) == 0;
}

bool start_has_joined_restore(const struct start_facts *facts)
{
    const struct start_files *files = &facts->files;
    return facts->takeover.outcome == TAKEOVER_JOIN && files->empty && !facts->pending && files->wal_intact &&
           !marks_say(files->marks, MEMBER_LOST_ENTRIES) && is_same_restore(files->history, facts->takeover.restore);
}

const struct survey_reply *start_evaluate_takeover(struct start *start, const struct survey_reply *replies,
                                                   size_t count)
{
    struct start_facts *facts = &start->facts;
    struct takeover_party *peers = arena_alloc(&start->arena, (count + 1) * sizeof *peers);
    const struct survey_reply **sources = arena_alloc(&start->arena, (count + 1) * sizeof(const struct survey_reply *));
    struct takeover_facts known = {.own = start_describe_self(start),
                                   .alone = facts->files.alone,
                                   .overtaken = marks_say(facts->files.marks, MEMBER_WAS_OVERTAKEN),
                                   .peers = peers};
    start->survey_events = 0;
    bool has_learner = false;
    for (const struct survey_reply *reply = replies; reply < replies + count; reply++) {
        if (reply->failure == NULL && reply->member_count > 0) {
            sources[known.peer_count] = reply;
            struct takeover_party *peer = &peers[known.peer_count++];
            *peer = party_of(start, reply);
            const uint64_t id =
                reply->has_status ? reply->status.member_id : reply->members[0].id; /* etcd tells none */
            peer->is_removed = start->kv != NULL && kv_member_removed(start->kv, id);
            peer->removes = reply->status.removed && reply->cluster_id == facts->files.self.cluster_id;
            start->survey_events |= events_for(start, &known.own, peer, reply);
            has_learner |= takeover_place(peer->description, known.own.description) == KEDGEPB__STANDING__PLACE__ADDED;
        }
    }
    facts->own_writes = takeover_learner_drops_writes(&known);
    if (has_learner) { /* a third history that has none says nothing about its age */
        start->survey_events &= ~(unsigned)ON_WARNING;
    }
    facts->takeover = takeover_decide(&known);
    facts->pending = known.own.description->standing->pending;
    if (facts->takeover.outcome == TAKEOVER_OVERTAKEN) {
        start->survey_events |= ON_OVERTAKEN;
    }
    if (facts->takeover.outcome != TAKEOVER_JOIN) {
        return NULL;
    }
    /* A member that has joined has no data from before the command, and a pending restore has counted on no member. */
    facts->place_is_free = (!facts->files.empty && !facts->pending) || start_has_joined_restore(facts);
    for (size_t i = 0; i < known.peer_count; i++) {
        facts->place_is_free |= peers[i].description->id == facts->takeover.restore->description->id &&
                                peers[i].description->standing->pending;
    }
    /* Only an old copy can still be pending if this host has belonged to its history. */
    facts->place_is_free &= !is_same_restore(facts->files.takeover.replaced, facts->takeover.restore);
    return sources[facts->takeover.restore - peers];
}

int start_note_takeover(struct start *start)
{
    if (start_forces(&start->settings, start->facts.files.marks)) {
        return 0;
    }
    start->subject = START_OF_DIRECTORY;
    start->inspected =
        (start->survey_events & ON_LOSS) == 0 || marks_say(start->facts.files.marks, MEMBER_LOST_ENTRIES);
    return start_note(start, start->survey_events);
}

/* --- joining ------------------------------------------------------------------------------------------------------ */

/* The history is filed before the first vote, so that a host belongs to one history at any time. */
int start_enter_takeover(struct start *start)
{
    const struct wal_config *wal = &start->settings.wal;
    const struct takeover_party *restore = start_joins_restore(&start->facts) ? start->facts.takeover.restore : NULL;
    const struct start_files *files = &start->facts.files;
    const uint64_t replaced = files->empty || start->facts.pending ? files->takeover.replaced : files->history;
    struct takeover_file record = {0};
    if (restore != NULL) {
        record = (struct takeover_file){start->facts.joiner_id,
                                        takeover_command_ms(restore),
                                        restore->description->standing->source,
                                        restore->description->n_members,
                                        replaced,
                                        current_boot(start)};
    }
    int error = takeover_file_write(wal->fs, start->settings.snap_dir, &record);
    if (error == 0 && restore != NULL) {
        error = wal_make_directory(wal);
    }
    return error != 0 ? error : history_file_write(wal->fs, wal->dir, restore != NULL ? restore->description->id : 0);
}
