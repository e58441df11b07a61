/* Surveys the peers, and asks them in turn for a snapshot or a replacement. */
#include "base/error.h"
#include "base/law.h"
#include "core/start/start_impl.h"

#include <inttypes.h>

#define MAX_URLS 256

/* --- the survey --------------------------------------------------------------------------------------------------- */

static void ask_urls(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count)
{
    if (start->host->ask == NULL) {
        for (size_t i = 0; i < count; i++) {
            replies[i].failure = "it was not contacted";
        }
    } else if (count > 0) {
        start->host->ask(start, asker, replies, count, asker->empty && start->facts.surveys > 0);
    }
}

/* Asks the URLs from index `asked` on, and then those that their replies name. Returns the total number of replies. */
static size_t ask_all(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t asked)
{
    while (asked < start->urls.count && asked < MAX_URLS) {
        const size_t first = asked;
        for (; asked < start->urls.count && asked < MAX_URLS; asked++) {
            replies[asked] = (struct survey_reply){.url = start->urls.items[asked]};
        }
        ask_urls(start, asker, &replies[first], asked - first);
        for (const struct survey_reply *reply = &replies[first]; reply < &replies[asked]; reply++) {
            if (survey_follows(&start->settings, asker, reply)) {
                peer_urls_add_members(&start->urls, reply->members, reply->member_count);
            }
        }
    }
    return asked;
}

struct replies {
    struct survey_reply *items;
    size_t count;
};

static struct survey survey_as(struct start *start, const struct survey_asker *asker, struct replies *replies)
{
    replies->items = arena_alloc(&start->arena, MAX_URLS * sizeof *replies->items);
    replies->count = ask_all(start, asker, replies->items, 0);
    const struct survey survey = survey_combine(&start->settings, asker, replies->items, replies->count, &start->arena);
    if (survey.failure == NULL || start->host->find_peers == NULL) {
        return survey;
    }
    start->host->find_peers(start);
    replies->count = ask_all(start, asker, replies->items, replies->count);
    return survey_combine(&start->settings, asker, replies->items, replies->count, &start->arena);
}

void start_survey(struct start *start)
{
    struct start_facts *facts = &start->facts;
    const struct start_files *files = &facts->files;
    const bool empty = files->damage == START_EMPTY;
    /* The IDs of such data say nothing about the cluster that the member may be meant to join. */
    const bool any_cluster = files->failed_bootstrap || (files->apart && files->damage == START_OUTCAST);
    const bool restored = files->apart && files->takeover.command_ms != 0 && !files->empty;
    struct survey_asker asker = {.member_id = files->self.node_id,
                                 .cluster_id = any_cluster ? 0 : files->self.cluster_id,
                                 .history = files->history,
                                 .empty = empty,
                                 .asked = marks_say(files->marks, MEMBER_ASKED),
                                 .restored_address = restored ? files->takeover.address : 0,
                                 .restored_writes = restored && files->takeover.write_ms != files->takeover.command_ms};
    start_collect_urls(start);
    struct replies replies;
    facts->survey = survey_as(start, &asker, &replies);
    start->replies = replies.items;
    start->reply_count = replies.count;
    const struct survey_reply *offer = start_evaluate_takeover(start, replies.items, replies.count);
    if (offer != NULL) {
        asker.cluster_id = offer->cluster_id;
        asker.joins = offer->status.history;
        facts->survey = survey_combine(&start->settings, &asker, replies.items, replies.count, &start->arena);
    }
    facts->survey.foreign |=
        facts->survey.members != NULL && (marks_say(files->marks, MEMBER_HAS_DIVERGED) ||
                                          (any_cluster && facts->survey.cluster_id != files->self.cluster_id));
    facts->surveys++;
    if (empty && facts->survey.started) {
        facts->known_as_started = true;
        free(start->cause);
        start->cause = mem_printf("member %" PRIx64 " has already been bootstrapped, but its data directory is empty",
                                  facts->survey.self->id);
    } else if (files->damage == START_OUTCAST && facts->survey.started) {
        free(start->cause);
        start->cause =
            mem_printf("the data is that of a removed member, not of its replacement %" PRIx64, facts->survey.self->id);
    }
}

/* --- data that stays out ------------------------------------------------------------------------------------------ */

static int find_write(void *arg, const struct raft_entry *entry)
{
    (void)arg;
    return entry->type == RAFT_ENTRY_NORMAL && takeover_is_client_write(entry);
}

/* A second bootstrap may only have elected a leader. After a crash, its writes can be in the WAL alone. */
static bool never_had_writes(const struct start *start)
{
    return !start->facts.files.has_keys && start->wal != NULL && start->contents.first_index == 1 &&
           wal_replay(start->wal, 1, find_write, NULL, NULL) == 0;
}

Kedgepb__History *start_describe_held_data(struct start *start)
{
    const struct start_facts *facts = &start->facts;
    const bool is_undecided = start->decision.reason == START_UNCONFIRMED_LEARNER ||
                              (facts->takeover.outcome == TAKEOVER_UNSURE && !facts->out_of_patience);
    if (facts->surveys == 0 || facts->files.empty || facts->files.mixup != START_NO_MIXUP || is_undecided) {
        return NULL;
    }
    Kedgepb__History *description = (Kedgepb__History *)(uintptr_t)start_describe_self(start).description;
    description->standing->empty = never_had_writes(start);
    return description;
}

/* --- asking for help ---------------------------------------------------------------------------------------------- */

static int no_help(struct start *start, enum start_help help, const char *why)
{
    start->facts.help = help;
    start_because(start, why);
    return 0;
}

/* Frees `reason`. */
static void note_refusal(struct start *start, struct survey_peer *peer, int error, char *reason)
{
    peer->problem = arena_printf(&start->arena, "%s", reason != NULL ? reason : error_text(error));
    peer->kind = error == ERR_NOT_CAPABLE ? SURVEY_DECLINES : peer->kind;
    free(reason);
}

static int all_refused(struct start *start, const struct survey *survey, const char *what)
{
    return no_help(start, survey_is_hopeless(survey) ? START_HELP_NEVER : START_HELP_LATER,
                   survey_problems(survey, what, &start->arena));
}

/* Raft cannot tell the entries of two histories apart. So unless the peer is known to share this member's, its
 * snapshot must cover the whole WAL, and then none of the old entries is applied to it. */
static uint64_t needed_index(const struct start *start, const struct survey_peer *peer)
{
    const struct wal_salvage *salvage = &start->salvage;
    if ((peer->history == 0 || peer->history != start->facts.files.history) && !CANARY(REPAIR_ACROSS_HISTORIES)) {
        return start->salvaged ? salvage->last_index : start->contents.last_index;
    }
    if (!start->salvaged) {
        return start->contents.snapshot.index;
    }
    return salvage->first_index > salvage->snapshot.index ? salvage->first_index - 1 : salvage->snapshot.index;
}

int start_download(struct start *start)
{
    struct survey *survey = &start->facts.survey;
    CHECK(start->facts.files.self.node_id != 0);
    for (size_t i = 0; i < survey->peer_count; i++) {
        struct survey_peer *peer = &survey->peers[i];
        if (peer->kind != SURVEY_HELPER) {
            continue;
        }
        struct raft_position at;
        struct kv *kv;
        char *reason = NULL;
        const int error = start->host->download(start, peer, needed_index(start, peer), &at, &kv, &reason);
        if (error == 0) {
            return start_install(start, kv, at);
        }
        note_refusal(start, peer, error, reason);
        if (error != ERR_AGAIN && error != ERR_NOT_CAPABLE) {
            no_help(start, START_HELP_LATER, peer->problem);
            return error == ERR_NO_SPACE ? 0 : error;
        }
    }
    return all_refused(start, survey, "no peer provides a snapshot");
}

/* Returns one of this member's peer URLs at which another process responds, or NULL. This process has no peer port yet.
 * If it waited for the other one to go silent, that one's next restart would get it removed. */
static const char *find_twin(struct start *start, const struct survey_asker *asker)
{
    const struct url_list *own = &start->settings.self.peer_urls;
    struct survey_reply *replies = arena_alloc(&start->arena, own->count * sizeof *replies);
    for (size_t i = 0; i < own->count; i++) {
        replies[i] = (struct survey_reply){.url = own->items[i].text};
    }
    ask_urls(start, asker, replies, own->count);
    for (size_t i = 0; i < own->count; i++) {
        if (replies[i].failure == NULL) {
            return replies[i].url;
        }
    }
    return NULL;
}

/* Surveys again under the old ID, because a peer reports only whether it has recently heard from the asker's ID. */
static int request_replacement(struct start *start, const struct survey_asker *asker)
{
    struct arena *arena = &start->arena;
    const char *twin = find_twin(start, asker);
    if (twin != NULL) {
        return no_help(start, START_HELP_NEVER,
                       arena_printf(arena,
                                    "a running member already answers at %s: do not start a member twice, and give a "
                                    "new member peer URLs of its own",
                                    twin));
    }
    struct survey survey = survey_as(start, asker, &(struct replies){0});
    if (survey.quorum && survey.self == NULL && !survey.removed) { /* a restore has left it out since it first asked */
        return no_help(start, START_HELP_NEVER, start_reason_text(START_NOT_A_MEMBER));
    }
    for (size_t i = 0; i < survey.peer_count; i++) {
        const struct survey_peer *peer = &survey.peers[i];
        if (peer->heard && !survey.removed) {
            return no_help(start, START_HELP_LATER,
                           arena_printf(arena,
                                        "%s has heard from member %" PRIx64 " recently, so it may still be running",
                                        peer->member->name, asker->member_id));
        }
    }
    const int unmarked = survey.replaces_voter ? start_note(start, ON_REPLACING_VOTER) : 0;
    if (unmarked != 0) {
        return unmarked;
    }
    for (size_t i = 0; i < survey.peer_count; i++) {
        struct survey_peer *peer = &survey.peers[i];
        char *reason = NULL;
        if (peer->kind != SURVEY_HELPER) {
            continue;
        }
        const int error = start->host->replace(start, peer, asker->member_id, &reason);
        if (error == 0) {
            return no_help(start, START_HELP_LATER, "the cluster has replaced this member, which is about to join");
        }
        note_refusal(start, peer, error, reason);
    }
    return all_refused(start, &survey, "no peer replaces this member");
}

int start_ask_replacement(struct start *start)
{
    struct start_files *files = &start->facts.files;
    const struct survey *survey = &start->facts.survey;
    const struct repair_record *record;
    CHECK(start->settings.self_heal == SELF_HEAL_REPLACE && files->damage >= START_WAL_END && survey->quorum);
    CHECK_LAW(9, !survey->foreign && !marks_say(files->marks, MEMBER_HAS_DIVERGED),
              "only a member of the same history asks to be replaced");
    uint64_t old_id = survey->self != NULL ? survey->self->id : 0;
    /* An earlier request may have removed the old ID without adding the learner. */
    if (old_id == 0 && (!start_is_unfinished(start, REPAIR_REPLACE, &old_id) || old_id == 0)) {
        old_id = files->self.node_id;
    }
    if (old_id == 0) {
        return no_help(start, START_HELP_NEVER, start_reason_text(START_NOT_A_MEMBER));
    }
    /* A missing WAL may reappear, with its volume or the right --wal-dir, so it is not marked as lost. */
    const unsigned lost = files->damage == START_WAL_MISSING ? 0 : ON_LOSS;
    const unsigned promote = survey->self != NULL && !survey->self->learner ? ON_REPLACING_VOTER : 0;
    files->self = (struct wal_metadata){old_id, survey->cluster_id};
    int error = start_begin_repair(start, &record);
    error = error != 0 ? error : start_note(start, lost | promote | ON_ASKING);
    if (error != 0) {
        return error;
    }
    files->damage = files->damage >= START_EMPTY ? START_ENTRIES_LOST : files->damage;
    return request_replacement(
        start,
        &(struct survey_asker){.member_id = old_id, .cluster_id = survey->cluster_id, .history = survey->history});
}
