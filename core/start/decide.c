/* Decides what a starting member does next. It reads only its argument. */
#include "core/start/decide.h"

#include "base/canary.h"

static struct start_decision act(enum start_action action)
{
    return (struct start_decision){.action = action};
}

static struct start_decision wait_for(enum start_reason reason, unsigned advice)
{
    return (struct start_decision){START_WAIT, reason, advice};
}

static struct start_decision refuse(enum start_reason reason, unsigned advice)
{
    return (struct start_decision){START_REFUSE, reason, advice};
}

bool start_forces(const struct start_settings *settings, struct marks marks)
{
    return settings->force_new_cluster && !marks_say(marks, MEMBER_WAS_FORCED);
}

static bool repairs(const struct start_facts *f)
{
    return f->settings->self_heal != SELF_HEAL_OFF;
}

/* A member without data has nothing to force. */
static bool forces(const struct start_facts *f)
{
    return start_forces(f->settings, f->files.marks) && f->files.damage != START_EMPTY;
}

static bool has_diverged(const struct start_facts *f)
{
    return marks_say(f->files.marks, MEMBER_HAS_DIVERGED);
}

bool start_has_only_intact_copy(const struct start_facts *f)
{
    return f->files.backend_intact && f->files.has_keys && f->survey.corrupt && !f->survey.foreign;
}

/* --- advice ------------------------------------------------------------------------------------------------------- */

static unsigned last_resort(const struct start_facts *f)
{
    const bool has_data = !f->files.unused && (!f->files.empty || f->files.has_keys);
    return (f->files.backend_intact && has_data) || f->files.etcd_backend ? ADVICE_RESTORE_FILES
                                                                          : ADVICE_RESTORE_BACKUP;
}

/* `member replace` takes a learner for its own unfinished work, and gives it no new ID. */
static bool is_started_learner(const struct survey *survey)
{
    return survey->started && survey->self->learner;
}

/* The advice for a member that cannot use its data as it is. */
static unsigned recovery_advice(const struct start_facts *f)
{
    const bool keeps_own = f->files.damage == START_ENTRIES_LOST && f->files.backend_intact && f->files.wal_intact &&
                           (f->survey.foreign || !f->files.has_peers || has_diverged(f));
    const unsigned own = keeps_own ? ADVICE_FORCE_HERE : last_resort(f);
    /* START_ENTRIES_LOST implies a peer, because only a peer can report lost entries. */
    const bool alone = !f->files.has_peers && f->survey.members == NULL && f->files.damage != START_ENTRIES_LOST;
    if (alone || forces(f)) {
        return own;
    }
    if (start_has_only_intact_copy(f)) {
        return ADVICE_START_OTHERS | own;
    }
    const bool is_member = f->survey.members == NULL ? !f->survey.foreign : f->survey.self != NULL;
    const bool rejoins_by_itself = repairs(f) && is_member && !is_started_learner(&f->survey) && !f->survey.alone &&
                                   f->files.mixup == START_NO_MIXUP && !f->files.etcd_backend;
    return (rejoins_by_itself ? ADVICE_REPLACE : ADVICE_REJOIN) | (f->survey.quorum ? 0 : ADVICE_FORCE_SURVIVOR) | own;
}

static unsigned waiting_advice(const struct start_facts *f)
{
    return f->survey.quorum ? 0 : ADVICE_START_OTHERS | ADVICE_FORCE_SURVIVOR | last_resort(f);
}

/* --- joining ------------------------------------------------------------------------------------------------------ */

/* A learner that was added before this member's writes is no decision to drop them. */
static bool keeps_writes(const struct start_facts *f)
{
    const bool has_writes = f->own_writes || (marks_say(f->files.marks, MEMBER_KEEPS_WRITES) && f->survey.foreign);
    return has_writes && f->files.has_wal && !marks_say(f->files.marks, MEMBER_WAS_WARNED) &&
           !CANARY(ANY_LEARNER_DROPS_WRITES);
}

/* Joins as the learner that an operator or an earlier request added for this member. This needs a quorum, because a
 * partitioned minority may not know that the learner has since started and been promoted. */
static struct start_decision join_as_learner(const struct start_facts *f)
{
    if (!f->survey.quorum) {
        return wait_for(START_UNCONFIRMED_LEARNER, waiting_advice(f));
    }
    if (keeps_writes(f)) {
        return refuse(START_FOREIGN_CLUSTER, ADVICE_MOVE_DATA | last_resort(f));
    }
    return act(f->checked ? START_JOIN : START_CHECK_CLUSTER);
}

static struct start_decision join_by_flags(const struct start_facts *f)
{
    if (f->survey.failure != NULL) {
        return f->surveys < 2 ? act(START_SURVEY)
                              : refuse(START_NO_CLUSTER, ADVICE_CORRECT | ADVICE_START_OTHERS | ADVICE_RESTORE_BACKUP);
    }
    if (!f->checked) {
        return act(START_CHECK_CLUSTER);
    }
    /* The host compares peer URLs after resolving them, so it may have found a member that the survey did not. */
    const struct kv_member *self =
        survey_find(f->survey.members, f->survey.member_count, f->joiner_id, &f->settings->self.peer_urls);
    return self->client_url_count > 0 ? refuse(START_ALREADY_STARTED, ADVICE_CORRECT | ADVICE_REJOIN) : act(START_JOIN);
}

/* --- a new member ID ---------------------------------------------------------------------------------------------- */

/* Returns a reason to refuse if setting this member's data aside could lose the only copy of another history. */
static enum start_reason doubt_about_history(const struct start_facts *f)
{
    if (CANARY(REPAIR_ACROSS_HISTORIES)) {
        return START_NO_REASON;
    }
    if (f->survey.foreign || has_diverged(f)) {
        return START_FOREIGN_CLUSTER;
    }
    return f->files.has_keys && f->files.history == 0 && f->survey.history != 0 ? START_UNPROVEN_CLUSTER
                                                                                : START_NO_REASON;
}

/* Why the member must not ask for a replacement. */
static enum start_reason obstacle_to_replacement(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    const struct kv_member *self = survey->self;
    if (self != NULL && !survey->started && !self->learner && self->id != f->files.self.node_id) {
        return START_VOTER_EXPECTED;
    }
    if (doubt_about_history(f) != START_NO_REASON) {
        return doubt_about_history(f);
    }
    if (start_has_only_intact_copy(f)) {
        return START_ONLY_INTACT_COPY;
    }
    if (survey->alone || f->help == START_HELP_NEVER) {
        return START_NO_REPLACEMENT;
    }
    if (f->settings->self_heal != SELF_HEAL_REPLACE) {
        return START_NEEDS_NEW_ID;
    }
    if (f->files.damage == START_WAL_MISSING && f->settings->has_unused_wal) {
        return START_WRONG_WAL_DIR;
    }
    const bool asked_before = marks_say(f->files.marks, MEMBER_ASKED);
    return survey->failure == NULL && self == NULL && !asked_before ? START_NOT_A_MEMBER : START_NO_REASON;
}

/* Without its database, a member may know only the peers in its flags, which may all have been replaced since. */
static unsigned advice_on_flags(const struct start_facts *f)
{
    return f->survey.failure != NULL && f->files.has_peers && !f->files.backend_intact ? ADVICE_CORRECT : 0;
}

static struct start_decision get_new_id(const struct start_facts *f)
{
    if (f->survey.awaited) {
        return join_as_learner(f);
    }
    if (CANARY(OLD_ID_KEPT) && f->survey.self != NULL) {
        return act(f->checked ? START_JOIN : START_CHECK_CLUSTER);
    }
    const enum start_reason obstacle = obstacle_to_replacement(f);
    if (obstacle != START_NO_REASON) {
        return refuse(obstacle, recovery_advice(f) | (obstacle == START_NEEDS_NEW_ID ? advice_on_flags(f) : 0));
    }
    if (!f->survey.quorum) {
        return wait_for(START_NO_QUORUM, waiting_advice(f) | advice_on_flags(f));
    }
    if (!f->files.may_repair) {
        return refuse(START_RATE_LIMIT, ADVICE_LIFT_LIMIT);
    }
    return f->help == START_NOT_ASKED ? act(START_ASK_REPLACEMENT) : wait_for(START_NO_REPLACEMENT, 0);
}

/* --- restores ----------------------------------------------------------------------------------------------------- */

bool start_joins_restore(const struct start_facts *f)
{
    return f->takeover.outcome == TAKEOVER_JOIN && f->survey.expected && !forces(f) &&
           (repairs(f) || f->files.damage == START_EMPTY);
}

static struct start_decision join_restore(const struct start_facts *f)
{
    if (!f->survey.quorum && !f->place_is_free) {
        return wait_for(START_UNCONFIRMED_LEARNER, waiting_advice(f));
    }
    return act(f->checked ? START_JOIN : START_CHECK_CLUSTER);
}

static bool is_overtaken(const struct start_facts *f)
{
    return marks_say(f->files.marks, MEMBER_WAS_OVERTAKEN) || f->takeover.outcome == TAKEOVER_OVERTAKEN;
}

/* How to keep the others' data, and how to keep this member's. */
static unsigned choice_advice(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    const bool can_replace = repairs(f) && !survey->awaited && !is_started_learner(survey) &&
                             (survey->members == NULL || survey->self != NULL);
    const unsigned to_join = survey->expected || survey->awaited ? (f->files.empty ? 0 : ADVICE_MOVE_DATA)
                             : can_replace                       ? ADVICE_REPLACE
                                                                 : ADVICE_REJOIN;
    return to_join | (survey->quorum ? 0 : ADVICE_START_OTHERS | ADVICE_FORCE_SURVIVOR) | last_resort(f);
}

/* A learner for this member may be left over from before its restore. That is no decision against the restore. */
static bool may_become_learner(const struct start_facts *f)
{
    return (!f->pending || is_overtaken(f)) && !keeps_writes(f);
}

/* A member whose data is intact runs, unless the rules of a restore forbid that. */
static struct start_decision resume_unless_stopped(const struct start_facts *f)
{
    const enum takeover_outcome outcome = f->takeover.outcome;
    const bool is_dismissed = marks_say(f->files.marks, MEMBER_WAS_DISMISSED);
    /* Even with --self-heal=off, a member that stays out must find the cluster and tell it of its writes. */
    if (f->surveys == 0 && (is_dismissed || is_overtaken(f))) {
        return act(START_SURVEY);
    }
    if (is_overtaken(f)) {
        return refuse(START_OVERTAKEN, choice_advice(f));
    }
    if (is_dismissed) {
        const bool may_join_later = repairs(f) && !(f->survey.quorum && f->survey.self == NULL);
        return (may_join_later ? wait_for : refuse)(START_DISMISSED, choice_advice(f));
    }
    if (outcome == TAKEOVER_HELD || outcome == TAKEOVER_LEFT_OUT) {
        return refuse(START_OTHER_RESTORE, choice_advice(f));
    }
    return act(START_RESUME);
}

/* The data is intact, so it is set aside only if a learner was added for this member, or if it is an old copy: another
 * member of the same history has started with these peer URLs since. */
static struct start_decision decide_outcast(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    /* Peers without a history ID may be the old members of a restore, and still list this host under its old ID. */
    const bool is_own_cluster =
        f->files.takeover.command_ms != 0 ? survey->history == f->files.history : !survey->foreign;
    const bool has_successor = survey->started && survey->self->id != f->files.self.node_id && is_own_cluster &&
                               !f->pending && !f->files.alone;
    if (survey->quorum && (survey->awaited ? may_become_learner(f) : has_successor)) {
        return get_new_id(f);
    }
    return resume_unless_stopped(f);
}

/* --- an empty data directory -------------------------------------------------------------------------------------- */

static struct start_decision found(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    const bool is_founder = survey->self != NULL && survey->self->id == f->files.self.node_id;
    /* The running cluster does not list it as a founder. It would stay alone or exit, and leave a useless WAL. */
    if (survey->serves && !is_founder) {
        return survey->self != NULL ? refuse(START_ADDED_NOT_FOUNDER, ADVICE_JOIN_FLAGS)
                                    : refuse(START_NOT_A_MEMBER, ADVICE_REJOIN);
    }
    /* A founder that starts late may proceed, because it only joins the history that the others have started. */
    if (f->settings->must_not_found && !survey->serves) {
        return wait_for(START_FOUNDED_BEFORE,
                        ADVICE_START_OTHERS | ADVICE_FORCE_SURVIVOR | ADVICE_RESTORE_BACKUP | ADVICE_ALLOW_FOUNDING);
    }
    return act(f->checked || survey->failure != NULL ? START_FOUND : START_CHECK_CLUSTER);
}

/* A replaced member's --initial-cluster may be outdated, but it must list the member's own name and peer URL. */
static bool flags_list_self(const struct start_settings *settings)
{
    for (size_t i = 0; i < settings->initial_count; i++) {
        const struct start_member *m = &settings->initial[i];
        if (strcmp(m->name, settings->self.name) == 0) {
            return url_list_has(&m->peer_urls, settings->self.peer_urls.items[0].text);
        }
    }
    return false;
}

static struct start_decision decide_empty(const struct start_facts *f)
{
    const struct start_settings *settings = f->settings;
    if (f->surveys == 0) {
        return act(START_SURVEY);
    }
    if (repairs(f) && f->survey.awaited && (!settings->joins || (f->survey.quorum && flags_list_self(settings)))) {
        return join_as_learner(f);
    }
    if (f->known_as_started && !f->survey.awaited) {
        return repairs(f) ? get_new_id(f) : refuse(START_ALREADY_STARTED, ADVICE_CORRECT | recovery_advice(f));
    }
    if (!f->prepared) {
        return act(START_PREPARE);
    }
    return settings->joins ? join_by_flags(f) : found(f);
}

/* --- the same member ID ------------------------------------------------------------------------------------------- */

/* A replay depends on today's flags and on today's release, and the spare database has no checksums. So a peer that
 * can help is preferred to both. Only a short WAL is applied again without waiting for peers that are down. */
static struct start_decision without_peer(const struct start_facts *f, bool hopeless)
{
    const struct start_files *files = &f->files;
    const bool helper = !hopeless && !f->survey.foreign && survey_has_helper(&f->survey);
    const bool gave_up = hopeless || f->out_of_patience;
    if (files->wal_complete && (files->damage != START_BACKEND_DIFFERS || hopeless)) {
        return gave_up || (!helper && !files->has_checkpoint) ? act(START_REPLAY)
                                                              : wait_for(START_PREFERS_PEER, waiting_advice(f));
    }
    if (files->damage == START_BACKEND_CORRUPT && files->wal_intact && files->has_spare && gave_up && !helper) {
        return act(START_USE_SPARE);
    }
    /* A transient fault of shared storage can mark all members' databases. They must not wait for each other. */
    if (files->damage == START_BACKEND_CORRUPT && marks_say(files->marks, MEMBER_FOUND_CORRUPTION) && !f->reverifying &&
        gave_up) {
        return act(START_REVERIFY);
    }
    if (f->survey.foreign) {
        return wait_for(START_FOREIGN_CLUSTER, recovery_advice(f));
    }
    if (hopeless) {
        return refuse(forces(f) ? START_FORCED_ALONE : START_NO_SNAPSHOT, recovery_advice(f));
    }
    return wait_for(START_NO_SNAPSHOT, waiting_advice(f));
}

static struct start_decision keep_id(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    if (f->files.damage == START_WAL_GAP && f->files.gap_covered && f->files.may_repair) {
        return act(START_REBASE);
    }
    if (f->surveys == 0 && !forces(f)) {
        return act(START_SURVEY);
    }
    if (survey->awaited) {
        return join_as_learner(f);
    }
    if (!f->files.may_repair) {
        return refuse(START_RATE_LIMIT, ADVICE_LIFT_LIMIT);
    }
    if (survey->removed) {
        return refuse(START_NOT_A_MEMBER, recovery_advice(f));
    }
    const bool same_history = !survey->foreign || CANARY(REPAIR_ACROSS_HISTORIES);
    if (survey_has_helper(survey) && same_history && f->help == START_NOT_ASKED) {
        return act(START_DOWNLOAD);
    }
    return without_peer(f, forces(f) || survey_is_hopeless(survey));
}

/* --- the decision ------------------------------------------------------------------------------------------------- */

static struct start_decision decide_damaged(const struct start_facts *f)
{
    const struct start_files *files = &f->files;
    if (!repairs(f)) {
        const bool rebuilds = files->damage == START_BACKEND_CORRUPT && files->wal_intact &&
                              (files->has_spare || (files->wal_complete && !files->has_checkpoint));
        if (rebuilds) {
            return refuse(START_REPAIRS_OFF, ADVICE_REMOVE_DATABASE);
        }
        /* Survey first: the advice must warn if the others have another history, because rejoining then loses data. */
        return f->surveys == 0 && !forces(f) ? act(START_SURVEY) : refuse(START_REPAIRS_OFF, recovery_advice(f));
    }
    if (files->damage < START_WAL_END) {
        return keep_id(f);
    }
    if (forces(f)) {
        return refuse(START_FORCED_ALONE, recovery_advice(f));
    }
    if (f->surveys == 0) {
        return act(START_SURVEY);
    }
    return files->damage == START_OUTCAST ? decide_outcast(f) : get_new_id(f);
}

/* Refuses to force a new cluster while the old one has a quorum, which would be stopped and may have later writes, or
 * while a restore expects this member. A copy of the data that is started under other peer URLs is allowed, because it
 * takes no member's place. */
static struct start_decision force(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    if (f->surveys == 0) {
        return act(START_SURVEY);
    }
    const bool is_listed = survey->self != NULL && survey->self->id == f->files.self.node_id &&
                           survey_find(survey->self, 1, 0, &f->settings->self.peer_urls) != NULL;
    return survey->expected || (is_listed && survey->quorum) ? refuse(START_QUORUM_RUNS, ADVICE_CORRECT)
                                                             : act(START_FORCE);
}

/* A member that should have joined was first started with --initial-cluster-state=new. */
static bool is_awaited_under_other_id(const struct start_facts *f)
{
    const struct survey *survey = &f->survey;
    return survey->serves && survey->self != NULL && survey->self->id != f->files.self.node_id && !survey->started;
}

struct start_decision start_decide(const struct start_facts *f)
{
    const struct start_files *files = &f->files;
    if (files->mixup != START_NO_MIXUP) {
        const bool has_own_data = files->mixup == START_OTHER_DATABASE || files->mixup == START_OTHER_HISTORY;
        const unsigned rejoin = files->mixup == START_OTHER_DIRECTORY ? ADVICE_REJOIN : 0;
        return refuse(START_MIXED_UP, ADVICE_CORRECT | (has_own_data ? recovery_advice(f) : rejoin));
    }
    if (files->etcd_backend) {
        return files->wal_intact ? act(START_CONVERT) : refuse(START_NOT_CONVERTIBLE, recovery_advice(f));
    }
    if (files->snapshot_pending) {
        return act(START_TAKE_SNAPSHOT);
    }
    if (start_joins_restore(f)) {
        return join_restore(f);
    }
    if (f->takeover.outcome == TAKEOVER_UNSURE && !forces(f) && f->takeover.objection == OBJECTION_UNKNOWN_AGE) {
        return wait_for(START_OTHER_RESTORE, choice_advice(f));
    }
    if (f->takeover.outcome == TAKEOVER_UNSURE && !forces(f) && !f->out_of_patience) {
        return wait_for(START_OTHER_RESTORE, 0);
    }
    if (f->survey.expected && files->damage >= START_WAL_END && files->damage != START_OUTCAST && !forces(f)) {
        return wait_for(START_OTHER_RESTORE, choice_advice(f));
    }
    if (files->failed_bootstrap && (f->surveys == 0 || is_awaited_under_other_id(f))) {
        return act(f->surveys == 0 ? START_SURVEY : START_DISCARD_BOOTSTRAP);
    }
    if (files->damage == START_INTACT) {
        return forces(f) ? force(f) : resume_unless_stopped(f);
    }
    return files->damage == START_EMPTY ? decide_empty(f) : decide_damaged(f);
}

const char *start_reason_text(enum start_reason reason)
{
    static const char *const texts[START_BAD_FLAGS + 1] = {
        [START_MIXED_UP] = "the files do not belong together, or not to this member",
        [START_NOT_CONVERTIBLE] = "a data directory of etcd is not repaired before it is converted",
        [START_REPAIRS_OFF] = "the member runs with --self-heal=off",
        [START_FORCED_ALONE] = "with --force-new-cluster, the member takes no help from its old peers",
        [START_RATE_LIMIT] = "too many repairs in 24 hours: the disk is probably failing",
        [START_PREFERS_PEER] =
            "no peer has sent a snapshot yet; if none does within ten seconds, the member rebuilds its "
            "database from its WAL",
        [START_NO_QUORUM] = "the other members have no quorum",
        [START_UNCONFIRMED_LEARNER] =
            "the cluster has a place for this member, but no quorum of the cluster confirms it",
        [START_NEEDS_NEW_ID] =
            "the member may have lost its vote or entries that it acknowledged, so it needs a new ID",
        [START_ONLY_INTACT_COPY] =
            "the member needs a new ID, but keeps its data, because every peer that responds has a corrupt database",
        [START_WRONG_WAL_DIR] = "the data directory has a WAL, so --wal-dir may be wrong",
        [START_FOREIGN_CLUSTER] =
            "the other members have another cluster history, and may lack writes that this member has",
        [START_QUORUM_RUNS] =
            "the other members are running and have a quorum, so they may have later writes than this member",
        [START_UNPROVEN_CLUSTER] = "this member's files do not tell which cluster history they belong to, so the "
                                   "other members may not have its data",
        [START_VOTER_EXPECTED] = "the cluster expects a new voting member with these peer URLs, which must start with "
                                 "an empty data directory",
        [START_NOT_A_MEMBER] = "this member was removed from the cluster, or was never added to it",
        [START_ADDED_NOT_FOUNDER] =
            "this member was added to a running cluster, but is configured to bootstrap a new one",
        [START_ALREADY_STARTED] = "the member has run before, but its data directory is empty",
        [START_REMOVED_CANNOT_FORCE] =
            "this member was removed from its cluster and cannot start a new cluster with its old ID",
        [START_FOUNDED_BEFORE] = "the cluster was bootstrapped before, and no member that knows it responds",
        [START_OVERTAKEN] = "this member was restored, but the other members have moved on with other data",
        [START_OTHER_RESTORE] = "another member was restored, and this member cannot join it automatically",
        [START_DISMISSED] =
            "this member may no longer serve its old data, and joins only a recovered cluster that expects it",
    };
    return texts[reason];
}
