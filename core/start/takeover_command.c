/* Decides whether `kedgeutl restore` and `recover` proceed, and with which members. */
#include "core/start/takeover_command.h"

#include "core/quorum.h"
#include "kv/cluster/learners.h"
#include "raft/ids.h"

#define FIRST_YEAR_MS INT64_C(1767225600000) /* 2026 */
#define TERM_MS 100                          /* no cluster keeps holding elections this often */
#define TERM_MARGIN 1000

/* --- the site ----------------------------------------------------------------------------------------------------- */

static void take_urls(struct kv_member *member, const struct url_list *urls, struct arena *arena)
{
    char **texts = arena_alloc(arena, (urls->count + 1) * sizeof *texts);
    for (size_t i = 0; i < urls->count; i++) {
        texts[i] = (char *)urls->items[i].text;
    }
    member->peer_urls = texts;
    member->peer_url_count = urls->count;
}

static const struct start_member *initial_named(const struct start_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->initial_count; i++) {
        if (strcmp(settings->initial[i].name, name) == 0) {
            return &settings->initial[i];
        }
    }
    return NULL;
}

/* The flags are usually older than the data. They are newer if only they have this member's own address. */
static bool has_moved(const struct takeover_site *site)
{
    const struct start_member *self = &site->settings->self, *listed = initial_named(site->settings, self->name);
    return survey_find(site->old_members, site->old_member_count, UINT64_MAX, &self->peer_urls) == NULL &&
           listed != NULL && url_list_equal(&listed->peer_urls, &self->peer_urls);
}

static void choose_members(struct takeover_site *site, struct arena *arena)
{
    const struct start_settings *settings = site->settings;
    if (site->old_member_count == 0 && site->survey.self != NULL) {
        site->members = site->survey.members;
        site->member_count = site->survey.member_count;
        return;
    }
    site->member_count = site->members_from_flags ? settings->initial_count : site->old_member_count;
    struct kv_member *members = arena_alloc(arena, (site->member_count + 1) * sizeof *members);
    for (size_t i = 0; i < site->member_count; i++) {
        members[i] =
            site->members_from_flags ? (struct kv_member){.name = settings->initial[i].name} : site->old_members[i];
        const struct start_member *listed = initial_named(settings, members[i].name);
        if (listed != NULL && (site->members_from_flags || has_moved(site))) {
            take_urls(&members[i], &listed->peer_urls, arena);
        }
    }
    site->members = members;
}

/* A learner never campaigns, so it keeps naming a leader that is long gone. */
static bool has_leader(const struct survey_reply *reply)
{
    const Kedgepb__History *description = reply->party.description;
    if (description != NULL && description->standing != NULL) {
        return description->standing->has_quorum;
    }
    const struct kv_member *sender =
        survey_find(reply->members, reply->member_count, reply->status.member_id, &(struct url_list){0});
    return reply->status.leader != 0 && (sender == NULL || !sender->learner);
}

void takeover_site_combine(struct takeover_site *site, struct arena *arena)
{
    const struct survey_asker asker = {0}; /* the old IDs may be lost, so any cluster that lists this member counts */
    site->stranger_url = site->leader_url = NULL;
    for (struct survey_reply *reply = site->replies; reply < site->replies + site->reply_count; reply++) {
        if (survey_follows(site->settings, &asker, reply)) {
            site->leader_url = has_leader(reply) ? reply->url : site->leader_url;
        } else if (reply->failure == NULL) {
            const bool serves = !reply->has_status || has_leader(reply);
            site->stranger_url = serves && reply->member_count > 0 ? reply->url : site->stranger_url;
            reply->failure = "its cluster does not list this member";
        }
    }
    site->survey = survey_combine(site->settings, &asker, site->replies, site->reply_count, arena);
    site->members_from_flags = site->old_member_count == 0 && site->survey.self == NULL;
    choose_members(site, arena);
}

bool takeover_site_is_self(const struct takeover_site *site, const struct kv_member *member)
{
    return strcmp(member->name, site->settings->self.name) == 0 ||
           survey_find(member, 1, UINT64_MAX, &site->settings->self.peer_urls) != NULL;
}

const struct survey_reply *takeover_site_reply(const struct takeover_site *site, const struct kv_member *member)
{
    return survey_reply_of(site->replies, site->reply_count, member);
}

bool takeover_site_is_foreign(const struct takeover_site *site, const struct survey_reply *reply)
{
    return (site->cluster_id != 0 && site->cluster_id != reply->cluster_id) ||
           (site->history != 0 && reply->status.history != 0 && site->history != reply->status.history);
}

/* --- obstacles ---------------------------------------------------------------------------------------------------- */

size_t takeover_site_voters(const struct takeover_site *site)
{
    size_t voters = 0;
    for (size_t i = 0; i < site->member_count; i++) {
        voters += !site->members[i].learner;
    }
    return voters;
}

/* A member that fails the TLS handshake is running, and only its state is unknown. Every response counts,
 * because a learner in this member's list may have been promoted since. */
static bool has_hidden_quorum(const struct takeover_site *site)
{
    size_t running = 0, untrusted = 0;
    for (size_t i = 0; i < site->reply_count; i++) {
        running += site->replies[i].failure == NULL || site->replies[i].untrusted;
        untrusted += site->replies[i].untrusted;
    }
    return untrusted > 0 && quorum_is_met(running, takeover_site_voters(site));
}

enum takeover_obstacle takeover_find_obstacle(const struct takeover_site *site)
{
    const struct survey *survey = &site->survey;
    if (site->stranger_url != NULL) {
        return OBSTACLE_NOT_LISTED;
    }
    const bool has_joined = site->history != 0 && site->history == survey->history; /* but may never have published */
    if ((survey->expected && !has_joined) || (survey->awaited && survey->quorum)) {
        return OBSTACLE_EXPECTED;
    }
    if (survey->quorum) {
        return site->history != 0 && survey->history != 0 && site->history != survey->history ? OBSTACLE_OTHER_HISTORY
                                                                                              : OBSTACLE_QUORUM;
    }
    return has_hidden_quorum(site)    ? OBSTACLE_HIDDEN_QUORUM
           : site->leader_url != NULL ? OBSTACLE_LEADER
                                      : OBSTACLE_NONE;
}

/* --- the new cluster ---------------------------------------------------------------------------------------------- */

/* A learner that replaces a lost member has no name until it starts, but the flags may know its peer URL. */
static const char *name_of(const struct takeover_site *site, const struct kv_member *member)
{
    const struct start_settings *settings = site->settings;
    const char *name = member->name;
    for (size_t i = 0; *name == '\0' && i < settings->initial_count; i++) {
        name = survey_find(member, 1, UINT64_MAX, &settings->initial[i].peer_urls) != NULL ? settings->initial[i].name
                                                                                           : "";
    }
    for (size_t i = 0; i < site->member_count; i++) {
        if (strcmp(site->members[i].name, name) == 0) {
            return member->name;
        }
    }
    return name;
}

/* Every member that is expected becomes a voter, so a learner that the operator has added is left out. */
struct kv_member *takeover_other_members(const struct takeover_site *site, size_t *count, struct arena *arena)
{
    struct kv_member *others = arena_alloc(arena, (site->member_count + 1) * sizeof *others);
    *count = 0;
    for (size_t i = 0; i < site->member_count; i++) {
        struct kv_member member = site->members[i];
        if (!takeover_site_is_self(site, &member) && member.peer_url_count > 0) {
            member.name = name_of(site, &member);
            member.learner = *member.name == '\0' || (member.learner && !kv_learner_is_expected(&member) &&
                                                      initial_named(site->settings, member.name) == NULL);
            others[(*count)++] = member;
        }
    }
    return others;
}

struct omitted {
    const char *urls;
    size_t count;
};

static void note_omitted(struct omitted *omitted, const struct kv_member *chosen, size_t count,
                         const struct url_list *urls, struct arena *arena)
{
    if (urls->count > 0 && survey_find(chosen, count, UINT64_MAX, urls) == NULL) {
        omitted->urls = omitted->count++ == 0 ? urls->items[0].text
                                              : arena_printf(arena, "%s, %s", omitted->urls, urls->items[0].text);
    }
}

bool takeover_site_is_unused(const struct takeover_site *site)
{
    return site->earlier.command_ms != 0 && site->write_ms == site->earlier.command_ms;
}

/* Whether a majority of `listed` members can stay out of a majority of the `chosen` ones, which omit some of them. */
static bool can_split(size_t chosen, size_t listed, size_t omitted)
{
    return listed > 2 && quorum_is_met(omitted + quorum_tolerance(chosen), listed);
}

const char *takeover_other_majority(const struct takeover_site *site, const struct kv_member *chosen, size_t count,
                                    const char *later_urls, struct arena *arena)
{
    const struct start_settings *settings = site->settings;
    struct omitted of_flags = {0}, of_backup = {0};
    struct url_list later;
    for (size_t i = 0; i < settings->initial_count; i++) {
        note_omitted(&of_flags, chosen, count, &settings->initial[i].peer_urls, arena);
    }
    /* Flags that lack a chosen member are older than the data. */
    const bool flags_differ = takeover_site_is_unused(site) ? can_split(count, settings->initial_count, of_flags.count)
                                                            : of_flags.count > count;
    if (flags_differ && of_flags.count + count == settings->initial_count) {
        return of_flags.urls;
    }
    if (later_urls == NULL || url_list_parse(arena, later_urls, &later) != NULL) {
        return NULL;
    }
    for (size_t i = 0; i < later.count; i++) {
        note_omitted(&of_backup, chosen, count, &(struct url_list){.items = &later.items[i], .count = 1}, arena);
    }
    /* As many members at other addresses are the operator's list of new hosts. */
    if (count == later.count || !can_split(count, later.count, of_backup.count)) {
        return NULL;
    }
    /* Only the member's own data is known to be older than the backup. The flags may list members that were added since. */
    const bool is_outdated = !site->members_from_flags && !takeover_site_is_unused(site) && of_backup.count == 0;
    return count < later.count || is_outdated ? later_urls : NULL;
}

uint64_t takeover_replaced(const struct takeover_site *site)
{
    const bool is_unused = site->earlier.replaced != 0 && takeover_site_is_unused(site);
    return is_unused ? site->earlier.replaced : site->history;
}

bool takeover_site_has_met_other(const struct takeover_site *site)
{
    return marks_say(site->marks, MEMBER_MET_OTHER_HISTORY);
}

uint64_t *takeover_founders(const struct start_settings *settings, struct arena *arena)
{
    uint64_t *ids = arena_alloc(arena, (settings->initial_count + 1) * sizeof *ids);
    for (size_t i = 0; i < settings->initial_count; i++) {
        struct kv_member founder;
        take_urls(&founder, &settings->initial[i].peer_urls, arena);
        ids[i] = ids_member((const char *const *)founder.peer_urls, founder.peer_url_count, settings->token);
    }
    return ids;
}

/* Lost members may have reached any term, and an earlier takeover may have left no trace here. A number that grows with
 * the time passes both. */
uint64_t takeover_term(const struct takeover_site *site, int64_t wall_ms)
{
    const uint64_t by_clock = wall_ms > FIRST_YEAR_MS ? (uint64_t)(wall_ms - FIRST_YEAR_MS) / TERM_MS : 0;
    uint64_t known = site->term > site->last.term ? site->term : site->last.term;
    for (size_t i = 0; i < site->reply_count; i++) {
        known = site->replies[i].status.last.term > known ? site->replies[i].status.last.term : known;
    }
    return by_clock > known ? by_clock : known + TERM_MARGIN;
}

/* --- the best source for a recovery ------------------------------------------------------------------------------- */

/* Raft's rule for elections: the member that is further by it has every committed entry that the other has. */
static bool is_further(struct raft_position a, struct raft_position b)
{
    return a.term != b.term && a.term != 0 && b.term != 0 ? a.term > b.term : a.index > b.index;
}

struct survivors {
    size_t available; /* voters */
    struct raft_position best;
    const struct kv_member *further, *untrusted, *unknown, *later;
};

static void note_survivor(const struct takeover_site *site, const struct kv_member *member, struct survivors *s)
{
    const struct survey_reply *reply = takeover_site_reply(site, member);
    if (reply == NULL || reply->failure != NULL) {
        s->untrusted = reply != NULL && reply->untrusted ? member : s->untrusted;
        return;
    }
    if (takeover_site_is_foreign(site, reply)) {
        s->later = takeover_write_ms(&reply->party) > site->write_ms ? member : s->later;
        return;
    }
    /* A host that has lost its disk and bootstrapped again has no history ID yet, and may have another member ID. */
    const bool is_stranger =
        reply->has_status && reply->status.history == 0 && member->id != 0 && reply->status.member_id != member->id;
    s->available += !member->learner && !is_stranger;
    if (!reply->has_status || reply->status.last.index == 0) {
        s->unknown = member;
    } else if (is_further(reply->status.last, s->best)) {
        s->further = member;
        s->best = reply->status.last;
    }
}

struct recovery_choice recovery_choose(const struct takeover_site *site, const struct recovery_backups *backups)
{
    struct survivors s = {.best = site->last};
    for (const struct kv_member *member = site->members; member < site->members + site->member_count; member++) {
        if (takeover_site_is_self(site, member)) {
            s.available += !member->learner && site->last.index != 0 && !marks_say(site->marks, MEMBER_WAS_DISMISSED);
        } else {
            note_survivor(site, member, &s);
        }
    }
    const size_t voters = takeover_site_voters(site);
    const bool comparable =
        backups->state == BACKUPS_OWN_LINEAGE || (backups->state == BACKUPS_OTHER_LINEAGE && s.best.index == 0);
    const struct {
        bool applies;
        struct recovery_choice choice;
    } choices[] = {
        {quorum_is_met(s.available, voters) && voters > 1, {RECOVER_NOT_NEEDED, NULL}},
        {s.untrusted != NULL, {RECOVER_PEER_UNTRUSTED, s.untrusted}},
        {comparable && backups->has_successor, {RECOVER_SUPERSEDED, NULL}},
        {marks_say(site->marks, MEMBER_WAS_OVERTAKEN), {RECOVER_OVERTAKEN, NULL}},
        {marks_say(site->marks, MEMBER_HASH_DIFFERS), {RECOVER_DATA_DIFFERED, NULL}},
        {comparable && backups->end_index > s.best.index, {RECOVER_FROM_BACKUPS, NULL}},
        {s.further != NULL, {RECOVER_ON_PEER, s.further}},
        {s.later != NULL, {RECOVER_PEER_WROTE_LATER, s.later}},
        {s.unknown != NULL, {RECOVER_PEER_UNKNOWN, s.unknown}},
        {backups->state == BACKUPS_AMBIGUOUS, {RECOVER_BACKUPS_AMBIGUOUS, NULL}},
        {backups->state == BACKUPS_UNREADABLE, {RECOVER_BACKUPS_UNREADABLE, NULL}},
    };
    for (size_t i = 0; i < sizeof choices / sizeof choices[0]; i++) {
        if (choices[i].applies) {
            return choices[i].choice;
        }
    }
    return (struct recovery_choice){RECOVER_HERE, NULL};
}
