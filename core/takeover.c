/* Decides whether a member joins a restored cluster, and whether its own restore still counts. */
#include "core/takeover.h"

#include "base/law.h"
#include "base/text/escape.h"
#include "core/quorum.h"
#include "kv/cluster/lineage.h"

#define MAX_AGE_MS (INT64_MAX >> 2)

static const Kedgepb__Standing *standing(const struct takeover_party *party)
{
    return party->description->standing;
}

static bool leads_others(const struct takeover_party *party)
{
    return standing(party)->has_quorum && party->description->voters > 1;
}

static bool same_history(const struct takeover_party *a, const struct takeover_party *b)
{
    return a->description == b->description || (a->description->id != 0 && a->description->id == b->description->id);
}

static bool lists(const struct takeover_party *lister, const struct takeover_party *member)
{
    return takeover_place(lister->description, member->description) != KEDGEPB__STANDING__PLACE__UNLISTED;
}

/* An unrelated cluster may have taken over one of the addresses. */
static bool is_related(const struct takeover_party *peer, const struct takeover_party *own)
{
    return lists(peer, own) || standing(peer)->cluster_id == standing(own)->cluster_id;
}

/* --- times -------------------------------------------------------------------------------------------------------- */

static bool is_age(bool is_set, int64_t age_ms)
{
    return is_set && age_ms > -MAX_AGE_MS && age_ms < MAX_AGE_MS;
}

int64_t takeover_command_ms(const struct takeover_party *party)
{
    const int64_t age_ms = standing(party)->command_age_ms;
    return is_age(standing(party)->has_command_age, age_ms) && age_ms >= 0 && age_ms < party->from_ms
               ? party->from_ms - age_ms
               : 0;
}

int64_t takeover_write_ms(const struct takeover_party *party)
{
    const Kedgepb__Standing *description = party->description != NULL ? standing(party) : NULL;
    return description != NULL && !description->empty && is_age(description->has_write_age, description->write_age_ms)
               ? party->from_ms - description->write_age_ms
               : 0;
}

/* OBJECTION_NONE if the writer's last write certainly came before the restore's command. */
static enum takeover_objection compare_ages(const struct takeover_party *writer, const struct takeover_party *restore)
{
    const int64_t write_ms = takeover_write_ms(writer), command_ms = takeover_command_ms(restore);
    if (standing(writer)->empty || CANARY(JOIN_DROPS_NEWER_WRITES)) {
        return OBJECTION_NONE;
    }
    if (write_ms == 0 || command_ms == 0 || (standing(writer)->write_age_ms < 0 && !CANARY(CLOCK_DECIDES))) {
        return OBJECTION_UNKNOWN_AGE;
    }
    if (write_ms + (writer->until_ms - writer->from_ms) < command_ms) {
        return OBJECTION_NONE;
    }
    const int64_t later_by_ms = write_ms - command_ms - (restore->until_ms - restore->from_ms);
    if (later_by_ms <= 0) {
        return OBJECTION_UNSURE;
    }
    return later_by_ms > standing(restore)->command_margin_ms ? OBJECTION_LATER_WRITES : OBJECTION_UNKNOWN_AGE;
}

static bool has_later_writes(const struct takeover_party *peer, const struct takeover_party *restore)
{
    return !standing(peer)->pending && compare_ages(peer, restore) == OBJECTION_LATER_WRITES;
}

/* A cluster that was cut off from the command keeps its data, also if it is idle and between two leaders. */
static bool has_served_since(const struct takeover_party *member, const struct takeover_party *restore)
{
    const int64_t age_ms = standing(member)->quorum_age_ms, command_ms = takeover_command_ms(restore);
    const int64_t later_by_ms = is_age(age_ms > 0, age_ms) && command_ms != 0
                                    ? member->from_ms - age_ms - command_ms - (restore->until_ms - restore->from_ms)
                                    : 0;
    return later_by_ms > 0 && later_by_ms > standing(restore)->command_margin_ms;
}

bool takeover_has_own_writes(const struct takeover_party *member, const struct takeover_party *peer)
{
    const uint64_t replaced = standing(member)->replaced;
    if (same_history(member, peer) || standing(member)->empty) {
        return false;
    }
    if (standing(member)->pending) { /* it may have been restored from its own files */
        return replaced != 0 && peer->description->id != 0 && peer->description->id != replaced;
    }
    if (takeover_command_ms(peer) != 0) {
        return compare_ages(member, peer) != OBJECTION_NONE;
    }
    return standing(member)->source != 0 && peer->description->origin != KV_LINEAGE_FORCE_NEW;
}

bool takeover_learner_drops_writes(const struct takeover_facts *f)
{
    bool is_dated = false, is_undated = false;
    for (const struct takeover_party *peer = f->peers; peer < f->peers + f->peer_count; peer++) {
        if (takeover_place(peer->description, f->own.description) != KEDGEPB__STANDING__PLACE__ADDED) {
            continue;
        }
        if (takeover_has_own_writes(&f->own, peer)) {
            return true;
        }
        is_dated |= takeover_command_ms(peer) != 0;
        is_undated |= standing(peer)->recovered && peer->description->id != f->own.description->id;
    }
    /* Members that were added after a recovery do not know its time, so they cannot show that it has these writes. */
    return is_undated && !is_dated && !standing(&f->own)->empty;
}

bool takeover_has_no_learner(const Kedgepb__History *peer, const Kedgepb__History *member)
{
    return peer->id != member->id && peer->standing->has_quorum && !peer->standing->list_may_lag &&
           takeover_place(peer, member) != KEDGEPB__STANDING__PLACE__ADDED;
}

/* --- two restores ------------------------------------------------------------------------------------------------- */

/* Whether a pending restore gives way to another one. It has acknowledged nothing, so only the operator's intent is at
 * stake: a restore of other data is not dropped for an earlier one. */
static bool gives_way(const struct takeover_party *pending, const struct takeover_party *other, bool running)
{
    const Kedgepb__Standing *own = standing(pending), *theirs = standing(other);
    const bool same_source = own->source == theirs->source;
    if (!theirs->pending || (theirs->has_quorum && !own->has_quorum)) {
        return compare_ages(pending, other) == OBJECTION_NONE ||
               (same_source && (theirs->has_quorum || has_later_writes(other, pending)));
    }
    if (own->has_quorum == theirs->has_quorum && pending->description->revision != other->description->revision) {
        return same_source &&
               pending->description->revision < other->description->revision; /* clients may have seen any between */
    }
    return same_source && (!running || (own->has_quorum == theirs->has_quorum &&
                                        other->description->member_id < pending->description->member_id));
}

/* --- joining ------------------------------------------------------------------------------------------------------ */

static struct takeover_verdict object(const struct takeover_party *restore, enum takeover_objection objection,
                                      const char *subject)
{
    /* A member that declined for a wrong clock could elect a leader, and so overtake the restore. */
    const bool asks_again =
        objection == OBJECTION_UNSURE || (objection == OBJECTION_UNKNOWN_AGE && standing(restore)->pending);
    const enum takeover_outcome otherwise = asks_again ? TAKEOVER_UNSURE : TAKEOVER_DECLINE;
    return (struct takeover_verdict){objection == OBJECTION_NONE ? TAKEOVER_JOIN : otherwise, restore, objection,
                                     subject};
}

static bool has_member(const Kedgepb__History *restore, const char *name, uint64_t address)
{
    for (size_t i = 0; i < restore->n_members && i < restore->standing->n_addresses; i++) {
        if (strcmp(name, restore->members[i]) == 0 || address == restore->standing->addresses[i]) {
            return true;
        }
    }
    return false;
}

/* The name of one of this member's voters that the restore lacks, or NULL. The command leaves out a voter that has never
 * started. If that is the only difference between the two sets, their majorities still intersect. */
static const char *missing_voter(const Kedgepb__History *own, const Kedgepb__History *restore)
{
    for (size_t i = 0; i < own->n_members; i++) {
        const uint64_t address = own->standing->addresses[i];
        const bool is_exempt = address == own->standing->unstarted && restore->voters + 1 == own->voters;
        if (own->standing->places[i] == KEDGEPB__STANDING__PLACE__VOTER && !is_exempt &&
            !has_member(restore, own->members[i], address)) {
            return own->members[i];
        }
    }
    return NULL;
}

/* Whether a quorum of the old voters can stay out while the restore gets its majority from hosts that were removed. */
static bool leaves_quorum(const Kedgepb__History *own, const Kedgepb__History *restore)
{
    return quorum_can_spare(1, own->voters) &&
           (restore->voters == 0 || quorum_is_met(quorum_tolerance(restore->voters), own->voters));
}

/* A recovery continues one history. It is no decision against another restore that stands, unless it knew of one. */
static bool is_rival(const Kedgepb__History *own, const struct takeover_party *recovery)
{
    const Kedgepb__Standing *theirs = standing(recovery);
    /* A member that has joined names the history that it has left itself. */
    const bool is_continued = recovery->removes || (theirs->pending && own->id == theirs->replaced);
    return theirs->recovered && (theirs->source & TAKEOVER_SOURCE_OVERRULES) == 0 && !is_continued &&
           own->standing->source != 0 && !own->standing->pending && !own->standing->learner && !own->standing->empty;
}

static struct takeover_verdict own_objection(const struct takeover_facts *f, const struct takeover_party *restore)
{
    const Kedgepb__History *own = f->own.description;
    if (own->standing->pending && !f->overtaken) {
        return object(restore, gives_way(&f->own, restore, f->running) ? OBJECTION_NONE : OBJECTION_OTHER_RESTORE,
                      own->name);
    }
    const enum takeover_objection by_age = compare_ages(&f->own, restore);
    if ((own->has_leader || has_served_since(&f->own, restore)) && by_age != OBJECTION_LATER_WRITES) {
        return object(restore, CANARY(RESTORE_STOPS_QUORUM) ? OBJECTION_NONE : OBJECTION_LEADER, own->name);
    }
    if (is_rival(own, restore)) {
        return object(restore, OBJECTION_OTHER_RESTORE, own->name);
    }
    if (by_age != OBJECTION_NONE || own->standing->empty || own->standing->pending || !standing(restore)->pending ||
        restore->description->voters == 1) {
        return object(restore, by_age, own->name);
    }
    /* The command may have run on an empty host, which could only guess the voters and the revision. */
    const char *missing = missing_voter(own, restore->description);
    if (missing != NULL) {
        return object(restore, OBJECTION_OTHER_VOTERS, missing);
    }
    if (leaves_quorum(own, restore->description)) {
        return object(restore, OBJECTION_MORE_VOTERS, own->name);
    }
    return object(restore, own->revision > restore->description->revision ? OBJECTION_LOWER_REVISION : OBJECTION_NONE,
                  own->name);
}

/* A member with nothing to lose must not complete a majority against one that has. One whose own data is older than the
 * command needs no other member's clock: no quorum that includes it has acknowledged a later write. */
static enum takeover_objection peer_objection(const struct takeover_facts *f, const struct takeover_party *peer,
                                              const struct takeover_party *restore)
{
    if (same_history(peer, restore) || standing(peer)->empty || !is_related(peer, &f->own)) {
        return OBJECTION_NONE;
    }
    if (leads_others(restore) && !standing(restore)->pending) {
        return leads_others(peer) ? OBJECTION_LEADER : OBJECTION_NONE;
    }
    if (standing(peer)->pending) {
        return gives_way(peer, restore, true) ? OBJECTION_NONE : OBJECTION_OTHER_RESTORE;
    }
    const bool is_witness = !standing(&f->own)->empty && !standing(&f->own)->pending &&
                            compare_ages(&f->own, restore) == OBJECTION_NONE && !CANARY(CLOCK_DECIDES);
    if (!is_witness && has_later_writes(peer, restore)) {
        return OBJECTION_LATER_WRITES;
    }
    return standing(peer)->has_quorum || has_served_since(peer, restore) ? OBJECTION_LEADER : OBJECTION_NONE;
}

static struct takeover_verdict consider(const struct takeover_facts *f, const struct takeover_party *restore)
{
    struct takeover_verdict verdict = own_objection(f, restore);
    for (const struct takeover_party *peer = f->peers; peer < f->peers + f->peer_count; peer++) {
        const enum takeover_objection objection = peer_objection(f, peer, restore);
        if (verdict.outcome != TAKEOVER_DECLINE && objection != OBJECTION_NONE) {
            verdict = object(restore, objection, peer->description->name);
        }
    }
    /* The only voter learns its history with its first entry. */
    return verdict.outcome == TAKEOVER_JOIN && restore->description->id == 0
               ? object(restore, OBJECTION_UNSURE, f->own.description->name)
               : verdict;
}

static struct takeover_verdict best_offer(const struct takeover_facts *f)
{
    struct takeover_verdict best = {0};
    for (const struct takeover_party *peer = f->peers; peer < f->peers + f->peer_count; peer++) {
        /* The voter that such a learner has lost may be giving way to this member. */
        const bool is_orphan =
            (f->alone || standing(&f->own)->pending) && standing(peer)->learner && !standing(peer)->has_quorum;
        if (!same_history(peer, &f->own) && !is_orphan &&
            takeover_place(peer->description, f->own.description) == KEDGEPB__STANDING__PLACE__EXPECTED) {
            const struct takeover_verdict verdict = consider(f, peer);
            best = best.outcome == TAKEOVER_NONE || verdict.outcome < best.outcome ? verdict : best;
        }
    }
    return best;
}

/* --- stopping ----------------------------------------------------------------------------------------------------- */

/* A forced start and `snapshot restore` keep old member IDs, but they are an operator's choice too. etcd stops at the
 * first 410, so a pending recovery cannot spare a member without a history ID. A learner cannot tell whether its leader
 * is still pending. */
bool takeover_dismisses(const Kedgepb__History *recovery, const Kedgepb__History *member, bool is_removed)
{
    const Kedgepb__Standing *command = recovery->standing;
    if (!command->recovered || command->learner || !is_removed || (member->id != 0 && member->id == recovery->id) ||
        CANARY(RECOVERY_DISMISSES_NOBODY)) {
        return false;
    }
    if (member->id == 0) {
        return true;
    }
    if (member->id == command->replaced) {
        return !command->pending;
    }
    /* A second bootstrap. 0.2.0 tells its origin only to a running member, which then decides again. */
    if (member->origin == KV_LINEAGE_BOOTSTRAP ||
        (member->origin == KV_LINEAGE_LEGACY && member->standing->has_quorum)) {
        return true;
    }
    const bool is_choice = member->origin == KV_LINEAGE_FORCE_NEW || member->origin == KV_LINEAGE_RESTORE;
    return !command->pending && (!is_choice || member->standing->source != 0);
}

/* Hosts that have lost their disks start an empty cluster. One that continues the restored data has at least its revision. */
static bool is_second_bootstrap(const Kedgepb__History *peer, const Kedgepb__Standing *restore)
{
    return peer->origin == KV_LINEAGE_BOOTSTRAP && peer->id != restore->replaced &&
           peer->revision < restore->restored_revision;
}

/* Why a pending restore must not serve. Only a leader ends it, because that evidence needs no clock. */
static struct takeover_verdict obstacle(const struct takeover_facts *f, const struct takeover_party *peer)
{
    const char *name = peer->description->name;
    if (leads_others(&f->own) || takeover_dismisses(f->own.description, peer->description, peer->is_removed) ||
        is_second_bootstrap(peer->description, standing(&f->own))) {
        return (struct takeover_verdict){0};
    }
    const bool are_equals = standing(peer)->pending && standing(&f->own)->has_quorum && !leads_others(peer);
    const enum takeover_objection why = has_later_writes(peer, &f->own) ? OBJECTION_LATER_WRITES : OBJECTION_LEADER;
    if (standing(peer)->has_quorum && !are_equals) {
        return (struct takeover_verdict){TAKEOVER_OVERTAKEN, NULL, why, name};
    }
    if (f->alone && why == OBJECTION_LATER_WRITES) {
        return (struct takeover_verdict){TAKEOVER_HELD, NULL, why, name};
    }
    if (f->alone && !f->running && standing(peer)->pending && lists(peer, &f->own) &&
        compare_ages(peer, &f->own) != OBJECTION_NONE) {
        return (struct takeover_verdict){TAKEOVER_HELD, NULL, OBJECTION_OTHER_RESTORE, name};
    }
    return (struct takeover_verdict){0};
}

static bool leaves_out(const struct takeover_facts *f, const struct takeover_party *peer)
{
    const Kedgepb__Standing__Place place = takeover_place(peer->description, f->own.description);
    const enum takeover_outcome outcome = consider(f, peer).outcome;
    return place != KEDGEPB__STANDING__PLACE__EXPECTED && place != KEDGEPB__STANDING__PLACE__ADDED &&
           standing(peer)->has_quorum && takeover_command_ms(peer) != 0 && f->own.description->id != 0 &&
           !standing(&f->own)->empty && (outcome == TAKEOVER_JOIN || (outcome == TAKEOVER_UNSURE && f->running));
}

static struct takeover_verdict reason_to_stop(const struct takeover_facts *f)
{
    struct takeover_verdict verdict = {0};
    const bool pending = standing(&f->own)->pending || (f->alone && CANARY(QUORUM_STOPS_RECOVERY));
    for (const struct takeover_party *peer = f->peers; peer < f->peers + f->peer_count; peer++) {
        if (same_history(peer, &f->own) || standing(peer)->empty || !is_related(peer, &f->own)) {
            continue;
        }
        const struct takeover_verdict found = pending ? obstacle(f, peer) : (struct takeover_verdict){0};
        if (found.outcome == TAKEOVER_OVERTAKEN) {
            return found;
        }
        if (found.outcome != TAKEOVER_NONE) {
            verdict = found;
        } else if (leaves_out(f, peer)) {
            verdict = (struct takeover_verdict){.outcome = TAKEOVER_LEFT_OUT, .restore = peer};
        }
    }
    return verdict;
}

struct takeover_verdict takeover_decide(const struct takeover_facts *f)
{
    const struct takeover_verdict offer = best_offer(f), stop = reason_to_stop(f);
    const bool joins = offer.outcome == TAKEOVER_JOIN && !(f->alone && f->cannot_join); /* it would serve meanwhile */
    const struct takeover_verdict verdict = joins || stop.outcome == TAKEOVER_NONE ? offer : stop;
    const Kedgepb__Standing *own = standing(&f->own);
    if (verdict.outcome == TAKEOVER_JOIN && !own->empty && (!own->pending || f->overtaken)) {
        CHECK_LAW(9, takeover_write_ms(&f->own) < takeover_command_ms(verdict.restore),
                  "a member gives up writes only on a command that came after them");
    }
    if (verdict.outcome == TAKEOVER_OVERTAKEN || verdict.outcome == TAKEOVER_HELD) {
        CHECK_LAW(12, own->pending, "no old member stops a restore that has acknowledged a write");
    }
    return verdict;
}

/* --- explaining --------------------------------------------------------------------------------------------------- */

static const char *printable(struct arena *arena, const char *name)
{
    enum { BYTES = 200 };
    return escape_text_into(arena_alloc(arena, BYTES), BYTES, bytes_str(name));
}

const char *takeover_explain(const struct takeover_verdict *verdict, struct arena *arena)
{
    static const char *const predicates[] = {
        [OBJECTION_UNSURE] = "cannot tell yet whether its last write came before the restore",
        [OBJECTION_LEADER] = "serves in a cluster with other data",
        [OBJECTION_LATER_WRITES] = "has writes from after the restore",
        [OBJECTION_UNKNOWN_AGE] = "cannot tell whether its last write came before the restore",
        [OBJECTION_OTHER_RESTORE] = "has another restore",
        [OBJECTION_OTHER_VOTERS] = "is a voter of the old cluster, and the restore does not list it",
        [OBJECTION_MORE_VOTERS] = "knows fewer voters than the restore lists",
        [OBJECTION_LOWER_REVISION] = "has a higher revision than the restore",
    };
    const char *restored =
        verdict->restore != NULL ? printable(arena, verdict->restore->description->name) : "this member";
    if (verdict->objection == OBJECTION_NONE) {
        return arena_printf(arena, "%s serves a later restore, which does not expect this member", restored);
    }
    return arena_printf(arena, "%s was restored, but %s %s", restored, printable(arena, verdict->subject),
                        predicates[verdict->objection]);
}
