/* Describes a conflict between histories, and the commands that end it. */
#include "core/health/histories.h"

#include "base/text/escape.h"
#include "base/text/human.h"
#include "base/text/shell.h"
#include "core/quorum.h"
#include "core/takeover.h"
#include "kv/cluster/lineage.h"
#include <inttypes.h>
#include <string.h>

#define TEXT_BYTES 600

/* --- grouping ----------------------------------------------------------------------------------------------------- */

/* Before its first commit, a member has only a fingerprint. It may belong to any history that started from that data. */
static bool is_same(const Kedgepb__History *a, const Kedgepb__History *b)
{
    return a->id != 0 && b->id != 0 ? a->id == b->id : a->fingerprint == b->fingerprint;
}

static bool lists(const struct history_side *side, const char *name)
{
    for (size_t i = 0; i < side->members[0]->n_members; i++) {
        if (strcmp(side->members[0]->members[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_learner(const Kedgepb__History *member)
{
    return member->standing != NULL && member->standing->learner;
}

static void add_to_side(struct history_side *side, const Kedgepb__History *member)
{
    for (size_t i = 0; i < side->count; i++) {
        if (side->members[i]->member_id == member->member_id) {
            return;
        }
    }
    size_t at = side->count++;
    for (; at > 0 && member->id != 0 && side->members[at - 1]->revision < member->revision; at--) {
        side->members[at] = side->members[at - 1];
    }
    side->members[at] = member;
    side->voters += !is_learner(member);
    side->has_quorum |= member->has_leader || quorum_is_met(side->voters, side->members[0]->voters);
}

static void add(struct arena *arena, struct histories *histories, const Kedgepb__History *member, size_t capacity)
{
    struct history_side *side = histories->sides;
    while (side < histories->sides + histories->count && !is_same(side->members[0], member)) {
        side++;
    }
    if (side == histories->sides + histories->count) {
        *side = (struct history_side){.members = arena_alloc(arena, capacity * sizeof(const Kedgepb__History *))};
        histories->count++;
    }
    add_to_side(side, member);
}

/* A history without a start time has not started yet, or is known only from a member's history file. */
static bool is_older(const struct history_side *a, const struct history_side *b)
{
    const Kedgepb__History *x = a->members[0], *y = b->members[0];
    if (x->start != y->start) {
        return y->start == 0 || (x->start != 0 && x->start < y->start);
    }
    return x->revision > y->revision;
}

/* A conflict is reported for a few seconds longer than it lasts, and its host may have joined by then. It keeps its ID
 * if it had no data. */
static bool is_outdated(const Kedgepb__History *const *descriptions, size_t index)
{
    const Kedgepb__History *old = descriptions[index];
    for (size_t i = 0; i < index && old->standing != NULL; i++) {
        const Kedgepb__History *current = descriptions[i];
        if (current->standing != NULL && current->standing->address == old->standing->address &&
            strcmp(current->name, old->name) == 0 && (current->member_id != old->member_id || old->n_members == 0)) {
            return true;
        }
    }
    return false;
}

struct histories histories_of(struct arena *arena, const Kedgepb__History *const *descriptions, size_t count)
{
    struct histories out = {.sides = arena_alloc(arena, (count + 1) * sizeof *out.sides)};
    /* Members with a history ID come first, so that a member without one cannot merge two sides. */
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < count; i++) {
            if ((descriptions[i]->id != 0) == (pass == 0) && !is_outdated(descriptions, i)) {
                add(arena, &out, descriptions[i], count);
            }
        }
    }
    for (size_t i = 1; i < out.count; i++) {
        for (size_t at = i; at > 0 && is_older(&out.sides[at], &out.sides[at - 1]); at--) {
            const struct history_side swapped = out.sides[at];
            out.sides[at] = out.sides[at - 1];
            out.sides[at - 1] = swapped;
        }
    }
    return out;
}

/* Members that cannot reach each other report no conflict, but the caller may reach both. */
static bool has_conflict(const Kedgepb__Vitals *const *members, size_t count)
{
    uint64_t first = 0;
    for (size_t i = 0; i < count; i++) {
        const uint64_t id = members[i]->history != NULL ? members[i]->history->id : 0;
        if (members[i]->n_conflicts > 0 || (id != 0 && first != 0 && id != first)) {
            return true;
        }
        first = first != 0 ? first : id;
    }
    return false;
}

/* A member's own description is newer than what others report about it, so it comes first. */
struct histories histories_reported(struct arena *arena, const Kedgepb__Vitals *const *members, size_t count)
{
    if (!has_conflict(members, count)) {
        return (struct histories){0};
    }
    size_t described = 0, capacity = count;
    for (size_t i = 0; i < count; i++) {
        capacity += members[i]->n_conflicts;
    }
    const Kedgepb__History **all = arena_alloc(arena, capacity * sizeof(const Kedgepb__History *));
    for (size_t i = 0; i < count; i++) {
        const Kedgepb__History *own = members[i]->history;
        if (own != NULL && (own->id != 0 || members[i]->n_conflicts > 0)) {
            all[described++] = own;
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < members[i]->n_conflicts; k++) {
            all[described++] = members[i]->conflicts[k];
        }
    }
    return histories_of(arena, all, described);
}

/* --- describing --------------------------------------------------------------------------------------------------- */

static const char *printable(struct arena *arena, const char *text)
{
    return escape_text_into(arena_alloc(arena, TEXT_BYTES), TEXT_BYTES, bytes_str(text));
}

static const char *separator(size_t i, size_t count)
{
    return i == 0 ? "" : i + 1 == count ? " and " : ", ";
}

static const char *names(struct arena *arena, const Kedgepb__History *const *members, size_t count)
{
    const char *text = "";
    for (size_t i = 0; i < count; i++) {
        text = arena_printf(arena, "%s%s%s", text, separator(i, count), printable(arena, members[i]->name));
    }
    return text;
}

static const char *origin(struct arena *arena, const Kedgepb__History *history)
{
    static const char *const verbs[KV_LINEAGE_ORIGINS] = {
        [KV_LINEAGE_BOOTSTRAP] = "was bootstrapped",
        [KV_LINEAGE_RESTORE] = "was restored",
        [KV_LINEAGE_FORCE_NEW] = "was started with --force-new-cluster",
        [KV_LINEAGE_UPGRADE] = "was migrated or upgraded",
        [KV_LINEAGE_DIVERGED] = "diverged from a copy of itself",
    };
    const char *verb = history->origin < KV_LINEAGE_ORIGINS ? verbs[history->origin] : NULL;
    if (verb == NULL) {
        return history->id == 0 ? "has not started yet" : "has an unknown origin";
    }
    return history->start == 0 ? verb : arena_printf(arena, "%s at %s", verb, human_time(arena, history->start));
}

/* A member without a leader has not applied the end of its log, so its key count is a lower bound. */
static const char *describe_side(struct arena *arena, const struct history_side *side, size_t number)
{
    const Kedgepb__History *newest = side->members[0];
    const char *members = "";
    if (newest->n_members == 0) {
        return arena_printf(arena, "History %zu has no data on %s, which had only begun to join it.", number,
                            names(arena, side->members, side->count));
    }
    for (size_t i = 0; i < newest->n_members; i++) {
        members = arena_printf(arena, "%s%s%s", members, i == 0 ? "" : ", ", printable(arena, newest->members[i]));
    }
    return arena_printf(
        arena, "History %zu runs on %s, %s, and has %s%" PRIu64 " key%s at revision %" PRId64 " (members: %s).", number,
        names(arena, side->members, side->count), origin(arena, newest), newest->has_leader ? "" : "at least ",
        newest->keys, newest->keys == 1 ? "" : "s", newest->revision, members);
}

const char *histories_describe(struct arena *arena, struct histories histories)
{
    const char *text = arena_printf(arena, "The members have %zu different cluster histories, and refuse each other.",
                                    histories.count);
    for (size_t i = 0; i < histories.count; i++) {
        text = arena_printf(arena, "%s %s", text, describe_side(arena, &histories.sides[i], i + 1));
    }
    return text;
}

/* --- advice ------------------------------------------------------------------------------------------------------- */

struct choice {
    struct arena *arena;
    const struct history_side *kept;
    const Kedgepb__History **others; /* the members of the other sides, and then the kept side's without its first */
    size_t foreign_count, count;
};

static struct choice choose(struct arena *arena, struct histories histories, const struct history_side *kept)
{
    size_t total = 0;
    for (size_t i = 0; i < histories.count; i++) {
        total += histories.sides[i].count;
    }
    struct choice choice = {
        .arena = arena, .kept = kept, .others = arena_alloc(arena, total * sizeof(const Kedgepb__History *))};
    for (const struct history_side *side = histories.sides; side < histories.sides + histories.count; side++) {
        for (size_t i = 0; side != kept && i < side->count; i++) {
            choice.others[choice.count++] = side->members[i];
        }
    }
    choice.foreign_count = choice.count;
    for (size_t i = 1; i < kept->count; i++) {
        choice.others[choice.count++] = kept->members[i];
    }
    return choice;
}

/* Quotes the text for a shell. It comes from another member, and the operator pastes it into a command. */
static const char *word(struct arena *arena, const char *text)
{
    return shell_quote(arena, printable(arena, text));
}

/* A learner refuses changes of members. A side without a quorum is forced on its first member, which then votes. */
static const char *kedgectl(const struct choice *choice)
{
    const struct history_side *kept = choice->kept;
    const Kedgepb__History *target = kept->members[0];
    for (size_t i = 1; kept->has_quorum && i < kept->count && is_learner(target); i++) {
        target = kept->members[i];
    }
    return arena_printf(choice->arena, "kedgectl --endpoints=%s", word(choice->arena, target->client_url));
}

const char *histories_update_command(struct arena *arena, const Kedgepb__History *member)
{
    return arena_printf(arena, "kedgectl --endpoints=%s member update %" PRIx64 " --peer-urls=%s",
                        word(arena, member->client_url), member->member_id, word(arena, member->unlisted_peer_urls));
}

static const char *add_again(const struct choice *choice, const Kedgepb__History *member)
{
    struct arena *arena = choice->arena;
    const char *name = word(arena, member->name);
    return arena_printf(
        arena,
        "move the data directory of %s aside, run `%s member add %s --peer-urls=%s --auto-promote`, and "
        "start %s with the flags that it prints",
        name, kedgectl(choice), name,
        word(arena, *member->unlisted_peer_urls != '\0' ? member->unlisted_peer_urls : member->peer_urls), name);
}

/* An empty member whose flags name no peer would bootstrap a cluster of its own. */
#define WITH_PEERS " with every member in --initial-cluster"

/* `member replace` refuses while another voter is unhealthy. */
static const char *force_flag(const struct choice *choice, size_t replaced)
{
    for (size_t i = replaced + 1; i < choice->foreign_count; i++) {
        if (takeover_place(choice->kept->members[0], choice->others[i]) == KEDGEPB__STANDING__PLACE__VOTER) {
            return " --force";
        }
    }
    return "";
}

static bool is_expected(const struct choice *choice, size_t i)
{
    return takeover_place(choice->kept->members[0], choice->others[i]) == KEDGEPB__STANDING__PLACE__EXPECTED;
}

/* An emptied member does not join a restore while a member with later writes runs, so all must stop first. */
static bool expects_any(const struct choice *choice)
{
    for (size_t i = 0; i < choice->foreign_count; i++) {
        if (is_expected(choice, i)) {
            return true;
        }
    }
    return false;
}

static const char *step_for(const struct choice *choice, size_t i, bool is_stopped)
{
    struct arena *arena = choice->arena;
    const Kedgepb__History *member = choice->others[i];
    const char *name = word(arena, member->name), *stop = is_stopped ? "" : arena_printf(arena, "stop %s, ", name);
    if (is_expected(choice, i)) {
        return arena_printf(arena, "move the data directory of %s aside, and start it" WITH_PEERS, name);
    }
    if (takeover_place(choice->kept->members[0], member) == KEDGEPB__STANDING__PLACE__ADDED) {
        return arena_printf(arena, "%smove the data directory of %s aside, and start it" WITH_PEERS, stop, name);
    }
    if (!lists(choice->kept, member->name)) {
        return arena_printf(arena, "%s%s", stop, add_again(choice, member));
    }
    /* `member replace` refuses to replace a member that serves. One that starts too early would serve again. */
    return arena_printf(arena,
                        "%srun `%s member replace %s%s`, and restart %s %s, so that it moves its data to damaged/ and "
                        "joins",
                        member->has_leader ? stop : "", kedgectl(choice), name, force_flag(choice, i), name,
                        member->has_leader ? "only when that command asks for it" : "if it is not running");
}

static const char *steps_with_quorum(const struct choice *choice)
{
    struct arena *arena = choice->arena;
    const Kedgepb__History *kept = choice->kept->members[0];
    const char *text = kept->voters == 1 && *kept->unlisted_peer_urls != '\0'
                           ? arena_printf(arena, "run `%s`; ", histories_update_command(arena, kept))
                           : "";
    const char *before = "";
    if (expects_any(choice)) {
        text = arena_printf(arena, "%sstop %s", text, names(arena, choice->others, choice->foreign_count));
        before = "; ";
    }
    for (size_t i = 0; i < choice->foreign_count; i++) {
        text = arena_printf(arena, "%s%s%s", text, before, step_for(choice, i, expects_any(choice)));
        before = "; ";
    }
    return text;
}

static const char *steps_without_quorum(const struct choice *choice)
{
    struct arena *arena = choice->arena;
    const Kedgepb__Standing *standing = choice->kept->members[0]->standing;
    if (standing != NULL && standing->pending) {
        return arena_printf(arena,
                            "stop all members, move the data directory of %s aside, repeat the restore on %s, and "
                            "start the members" WITH_PEERS,
                            names(arena, choice->others, choice->foreign_count),
                            printable(arena, choice->kept->members[0]->name));
    }
    const char *text = arena_printf(
        arena,
        "it has no quorum, so start any member that still has it and check again; if there is none, stop %s, and "
        "restart %s with `--force-new-cluster`",
        names(arena, choice->others, choice->count), printable(arena, choice->kept->members[0]->name));
    for (size_t i = 0; i < choice->count; i++) {
        text = arena_printf(arena, "%s; %s", text, add_again(choice, choice->others[i]));
    }
    return text;
}

/* An operator starts a restore or a forced cluster on purpose. A second bootstrap is nearly always an accident. */
static bool is_second_bootstrap(struct histories histories, size_t i)
{
    const Kedgepb__History *first = histories.sides[0].members[0], *history = histories.sides[i].members[0];
    return i > 0 && first->id != 0 && history->origin == KV_LINEAGE_BOOTSTRAP;
}

const char *histories_advice(struct arena *arena, struct histories histories)
{
    const char *text = "choose one cluster history; the cluster loses every write that only another one has.";
    for (size_t i = 0; i < histories.count; i++) {
        if (is_second_bootstrap(histories, i)) {
            text = arena_printf(arena,
                                "%s History %zu started empty after history 1, which is what members do that lost "
                                "their disks: you most likely want history 1.",
                                text, i + 1);
        }
    }
    for (size_t i = 0; i < histories.count; i++) {
        if (histories.sides[i].members[0]->n_members == 0) {
            continue; /* its members were still joining, and have nothing to keep */
        }
        const struct choice choice = choose(arena, histories, &histories.sides[i]);
        text = arena_printf(arena, "%s To keep history %zu and lose the data on %s: %s.", text, i + 1,
                            names(arena, choice.others, choice.foreign_count),
                            choice.kept->has_quorum ? steps_with_quorum(&choice) : steps_without_quorum(&choice));
    }
    return text;
}

/* --- a restore that waits ----------------------------------------------------------------------------------------- */

const char *histories_waiting(struct arena *arena, const Kedgepb__History *restored)
{
    return arena_printf(arena, "%s was restored to revision %" PRId64 ", and waits until %zu of the %u members run.",
                        printable(arena, restored->name), restored->standing->restored_revision,
                        quorum_size(restored->voters), restored->voters);
}

const char *histories_waiting_advice(struct arena *arena, const Kedgepb__History *restored)
{
    const char *others = "";
    for (size_t i = 0, at = 0; i < restored->n_members; i++) {
        if (strcmp(restored->members[i], restored->name) != 0) {
            others = arena_printf(arena, "%s%s%s", others, separator(at++, restored->n_members - 1),
                                  printable(arena, restored->members[i]));
        }
    }
    return arena_printf(arena,
                        "start %s, and read the log of any that does not join; if they are lost for good, stop %s, and "
                        "repeat the restore without --require-majority",
                        others, printable(arena, restored->name));
}
