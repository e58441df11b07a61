/* The loop of the start procedure. */
#include "base/error.h"
#include "base/law.h"
#include "core/start/start_impl.h"

/* How long a member that can manage without a peer's snapshot waits for one. */
#define PATIENCE_MS 10000
#define MAX_STEPS 32 /* far more than any start needs */

/* --- results ------------------------------------------------------------------------------------------------------ */

static enum start_result failed(struct start *start, int error)
{
    start->inspected = false;
    start->error = error;
    if (start->why == NULL) {
        start_because(start, error_text(error));
    }
    return START_FAILED;
}

static void explain(struct start *start)
{
    const struct start_facts *facts = &start->facts;
    const enum start_reason reason = start->decision.reason;
    const char *text = start_reason_text(reason);
    if (reason == START_NO_QUORUM && facts->survey.failure != NULL) {
        start_because(start, facts->survey.failure);
    } else if (reason == START_QUORUM_RUNS && facts->survey.expected) {
        start_because(start, "a restored or recovered cluster is running, and expects this member to join it");
    } else if (reason == START_FOUNDED_BEFORE && facts->survey.failure != NULL) {
        start_because(start, arena_printf(&start->arena, "%s (%s)", text, facts->survey.failure));
    } else if (((reason == START_OTHER_RESTORE || reason == START_DISMISSED) &&
                facts->takeover.outcome > TAKEOVER_JOIN) ||
               (reason == START_OVERTAKEN && facts->takeover.outcome == TAKEOVER_OVERTAKEN)) {
        start_because(start, takeover_explain(&facts->takeover, &start->arena));
    } else if (text != NULL) {
        start_because(start, text);
    } else if (start->why == NULL) {
        start_because(start, survey_problems(&facts->survey, "no peer provides a snapshot", &start->arena));
    }
}

static enum start_result stop(struct start *start)
{
    explain(start);
    return start->decision.action == START_WAIT ? START_WAITING : START_REFUSED;
}

/* Records a refusal as a declined repair, unless its cause is the flags or mixed-up files. */
static void record_refusal(struct start *start)
{
    const struct start_facts *facts = &start->facts;
    const bool has_damage =
        facts->files.damage == START_EMPTY ? facts->known_as_started : facts->files.damage != START_INTACT;
    if (start->settings.self_heal != SELF_HEAL_OFF && has_damage && facts->files.mixup == START_NO_MIXUP &&
        !facts->files.etcd_backend && !start_is_about_restore(start->decision.reason)) {
        start_record_declined(start, start_repair_kind(start), start->why);
    }
}

/* --- collecting facts --------------------------------------------------------------------------------------------- */

static int object_to_flags(struct start *start, const char *objection)
{
    if (objection == NULL) {
        return 0;
    }
    start->decision = (struct start_decision){START_REFUSE, START_BAD_FLAGS, ADVICE_CORRECT};
    start_because(start, objection);
    return ERR_INVALID;
}

static int prepare(struct start *start)
{
    struct start_facts *facts = &start->facts;
    const size_t known_urls = start->urls.count;
    const int error = object_to_flags(start, start->host->prepare == NULL ? NULL : start->host->prepare(start));
    facts->prepared = error == 0;
    facts->files.self.node_id = start->settings.joins ? 0 : start_founder_id(&start->settings);
    start_collect_urls(start);
    facts->surveys = start->urls.count > known_urls ? 0 : facts->surveys;
    return error;
}

static int check_cluster(struct start *start)
{
    struct start_facts *facts = &start->facts;
    const bool by_flags = facts->files.damage == START_EMPTY && facts->prepared && !start_joins_restore(facts);
    const enum start_entry entry = !by_flags               ? START_AS_LEARNER
                                   : start->settings.joins ? START_BY_FLAGS
                                                           : START_AS_FOUNDER;
    facts->joiner_id = facts->survey.self != NULL ? facts->survey.self->id : 0;
    const char *objection =
        start->host->check_cluster == NULL ? NULL : start->host->check_cluster(start, entry, &facts->joiner_id);
    if (objection == NULL && entry != START_AS_FOUNDER && facts->joiner_id == 0) {
        objection = start_reason_text(START_NOT_A_MEMBER);
    }
    facts->checked = objection == NULL;
    return object_to_flags(start, objection);
}

/* --- actions ------------------------------------------------------------------------------------------------------ */

/* A torn write may have kept entries and lost the hard state, so the last entry's term may be the later one
 * (raft_start). */
int start_append(struct start *start, uint64_t last, struct raft_entry *entries, size_t count, char **reason)
{
    struct raft_hard_state state = start->contents.hard_state;
    const uint64_t last_term = start->contents.last_term > 0 ? start->contents.last_term : 1;
    if (state.term < last_term) {
        state = (struct raft_hard_state){.term = last_term};
    }
    for (size_t i = 0; i < count; i++) {
        entries[i].index = last + 1 + i;
        entries[i].term = state.term;
    }
    state.commit = last + count;
    int error = wal_open_finish(start->wal, &start->contents, reason);
    if (error != 0) {
        start->wal = NULL;
        return error;
    }
    wal_set_write_time(start->wal, start->host->wall_ms(start));
    error = wal_save(start->wal, entries, count, &state);
    error = error != 0 ? error : wal_sync(start->wal);
    if (error != 0) {
        *reason = mem_strdup(wal_reason(start->wal));
    }
    return error;
}

/* An etcd database that cannot be converted is left to the operator, unless it is kedge's own spare copy. */
static int convert(struct start *start)
{
    const int error = start->host->convert(start, &start->why);
    if (error == 0 || !marks_say(start->facts.files.marks, MEMBER_REPLAYED)) {
        return error;
    }
    const struct repair_record *record;
    free(start->cause);
    start->cause = start->why;
    start->why = NULL;
    start->facts.files.damage = START_BACKEND_CORRUPT;
    const int unrecorded = start_begin_repair(start, &record);
    return unrecorded != 0 ? unrecorded : start_set_backend_aside(start, record, false);
}

/* The WAL's record of the snapshot must be durable first, or a power loss could leave the database ahead of the WAL. */
static int take_snapshot(struct start *start)
{
    start->snapshot_tried = true;
    const int error = wal_open_sync(start->wal, &start->why);
    return error != 0 ? error : start->host->take_snapshot(start, &start->kv, &start->why);
}

static int reverify(struct start *start)
{
    start->facts.reverifying = true;
    start->inspected = false;
    return 0;
}

static int change_files(struct start *start, enum start_action action)
{
    switch (action) {
    case START_CONVERT:
        return convert(start);
    case START_TAKE_SNAPSHOT:
        return take_snapshot(start);
    case START_FOUND:
        return start_found(start);
    case START_JOIN:
        return start_join(start);
    case START_DISCARD_BOOTSTRAP:
        return start_discard_bootstrap(start);
    case START_FORCE:
        return start_force(start);
    case START_REBASE:
        return start_rebase(start);
    case START_DOWNLOAD:
        return start_download(start);
    case START_REPLAY:
    case START_USE_SPARE:
        return start_replay(start, action == START_USE_SPARE);
    default:
        CHECK(action == START_ASK_REPLACEMENT);
        return start_ask_replacement(start);
    }
}

static int act(struct start *start, enum start_action action)
{
    if (action == START_SURVEY) {
        start_survey(start);
        return start_note_takeover(start);
    }
    if (action < START_CONVERT) {
        return action == START_PREPARE    ? prepare(start)
               : action == START_REVERIFY ? reverify(start)
                                          : check_cluster(start);
    }
    const enum start_help before = start->facts.help;
    start->subject = START_OF_ACTION;
    const int error = change_files(start, action);
    if (error == 0 &&
        start->facts.help == before) { /* otherwise the peers have refused, and the files are as they were */
        start->inspected = false;
        start->facts.surveys = action == START_DISCARD_BOOTSTRAP || action == START_FORCE ? 0 : start->facts.surveys;
        if (start->host->acted != NULL) {
            start->host->acted(start, action);
        }
    }
    return error;
}

static int open_for_writing(struct start *start)
{
    int error = 0;
    if (start->kv == NULL) {
        start->subject = START_OF_BACKEND;
        error = start->host->open_backend(start, true, &start->kv, &start->why);
        start->kv = error == 0 ? start->kv : NULL;
    }
    if (error == 0) {
        start->subject = START_OF_WAL;
        error = wal_open_finish(start->wal, &start->contents, &start->why);
        start->wal = error == 0 ? start->wal : NULL;
        error = error != 0 ? error : start_record_takeover(start);
    }
    if (error == 0) {
        start->subject = START_OF_BACKEND;
        error = start_claim_backend(start->kv, start->facts.files.self);
    }
    return error;
}

static enum start_result resume(struct start *start)
{
    unsigned done = ON_RUNNING | (start->settings.force_new_cluster ? 0 : ON_FORCE_RELEASED);
    CHECK(start->wal != NULL && start->facts.files.agreement == WAL_MATCH_OK);
    CHECK(start->facts.files.mixup == START_NO_MIXUP &&
          (start->facts.files.damage == START_INTACT || start->facts.files.damage == START_OUTCAST));
    CHECK_LAW(12, !marks_say(start->facts.files.marks, MEMBER_WAS_DISMISSED | MEMBER_WAS_OVERTAKEN),
              "a member that was dismissed or overtaken does not run");
    int error = open_for_writing(start);
    if (error == 0 && start->facts.reverifying && marks_say(start->facts.files.marks, MEMBER_FOUND_CORRUPTION)) {
        start_record_declined(start, REPAIR_DATABASE,
                              "no peer can replace the database, and it passed its verification");
        start->kept_backend = true;
        done |= ON_DATABASE_VERIFIED;
    }
    if (error == 0) {
        start->subject = START_OF_DIRECTORY;
        error = start_note(start, done);
    }
    if (error != 0) {
        return failed(start, error);
    }
    start_finish_repairs(start);
    return START_READY;
}

/* --- the loop ----------------------------------------------------------------------------------------------------- */

static void begin_run(struct start *start)
{
    struct start_facts *facts = &start->facts;
    const int64_t now_ms = start->host->wall_ms(start);
    start->found_ms = start->found_ms != 0 ? start->found_ms : now_ms;
    facts->settings = &start->settings;
    facts->surveys = 0;
    facts->survey = (struct survey){0};
    facts->takeover = (struct takeover_verdict){0};
    facts->help = START_NOT_ASKED;
    facts->checked = facts->prepared = false;
    facts->out_of_patience = now_ms - start->found_ms > PATIENCE_MS;
    arena_reset(&start->arena);
    free(start->why);
    start->why = NULL;
}

/* The mark keeps a waived --force-new-cluster from taking effect once the restore has served. */
static int inspect(struct start *start, bool may_write)
{
    free(start->why);
    start->why = NULL;
    int error = start_inspect(start);
    if (error != 0 || !start_forces(&start->settings, start->facts.files.marks) || !start_force_is_waived(start)) {
        return error;
    }
    start->subject = START_OF_DIRECTORY;
    if (may_write) {
        error = start_note(start, ON_FORCE_USED);
    } else {
        start->settings.force_new_cluster = false;
    }
    return error != 0 ? error : start_inspect(start);
}

static int decide(struct start *start, bool may_write)
{
    const int error = start->inspected ? 0 : inspect(start, may_write);
    if (error != 0) {
        return error;
    }
    start->inspected = true;
    start->decision = start_decide(&start->facts);
    return 0;
}

enum start_result start_run(struct start *start)
{
    begin_run(start);
    for (unsigned steps = 0;; steps++) {
        CHECK(steps < MAX_STEPS, "the start procedure repeats action %d", (int)start->decision.action);
        int error = decide(start, true);
        if (error != 0) {
            return failed(start, error);
        }
        if (start->decision.action == START_RESUME) {
            return resume(start);
        }
        error = start->decision.action < START_RESUME ? act(start, start->decision.action) : 0;
        if (start->decision.action > START_RESUME) {
            const enum start_result result = stop(start);
            if (result == START_REFUSED) {
                record_refusal(start);
            }
            return result;
        }
        if (error != 0) {
            return failed(start, error);
        }
    }
}

enum start_result start_preview(struct start *start)
{
    int error;
    begin_run(start);
    while ((error = decide(start, false)) == 0 && start->decision.action == START_SURVEY) {
        start_survey(start);
    }
    return error != 0 ? failed(start, error) : start->decision.action > START_RESUME ? stop(start) : START_READY;
}

bool start_would_rejoin(struct start *start, struct wal_metadata self, uint64_t history, const struct kv *kv)
{
    size_t count;
    const struct kv_member *members = kv_members(kv, &count);
    start->facts = (struct start_facts){.settings = &start->settings,
                                        .files = {.marks = marks_after((struct marks){0}, ON_FORCE_USED),
                                                  .damage = START_OUTCAST,
                                                  .self = self,
                                                  .history = history,
                                                  .has_keys = kv_revision(kv) > 1,
                                                  .may_repair = true}};
    start->urls.own = &start->settings.self.peer_urls;
    peer_urls_add_members(&start->urls, members, count);
    if (start_decide(&start->facts).action == START_SURVEY) {
        start_survey(start);
    }
    return start_decide(&start->facts).action < START_RESUME;
}

void start_free(struct start *start)
{
    start_close_wal(start);
    peer_urls_free(&start->urls);
    arena_free(&start->arena);
    free(start->cause);
    free(start->why);
    start->cause = start->why = NULL;
}
