/* The rules of a restore (core/takeover.h) hold for any descriptions. takeover_test.c has the examples. */
#include "base/random.h"
#include "core/takeover.h"
#include "kv/cluster/lineage.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define NOW_MS INT64_C(1800000000000)
enum { ROUNDS = 500000, HOSTS = 7, PEERS = 2, HISTORIES = 4 };

static char *names[HOSTS] = {"m0", "m1", "m2", "m3", "m4", "m5", "m6"};

struct member {
    Kedgepb__History history;
    Kedgepb__Standing standing;
    uint64_t addresses[HOSTS];
    Kedgepb__Standing__Place places[HOSTS];
};

static struct random generator;
static struct member members[1 + PEERS];
static struct takeover_party peers[PEERS];

/* --- the facts ---------------------------------------------------------------------------------------------------- */

static uint64_t below(uint64_t n)
{
    return random_below(&generator, n);
}

static bool one_in(uint64_t n)
{
    return below(n) == 0;
}

/* A clock that was set back makes an age negative, and a peer can send any value. */
static int64_t draw_age(void)
{
    if (one_in(30)) {
        return (int64_t)random_next(&generator);
    }
    return (int64_t)below(60) * 100 - 500;
}

static void draw_list(struct member *m)
{
    const size_t count = one_in(2) ? 3 : 1 + below(HOSTS);
    for (size_t i = 0; i < count; i++) {
        m->addresses[i] = 1 + i;
        m->places[i] = one_in(2) ? KEDGEPB__STANDING__PLACE__EXPECTED : (Kedgepb__Standing__Place)(1 + below(4));
    }
    m->history.members = names;
    m->history.n_members = m->standing.n_addresses = m->standing.n_places = count;
    m->history.voters = 1 + (uint32_t)below(count);
    m->standing.addresses = m->addresses;
    m->standing.places = m->places;
    m->standing.unstarted = one_in(8) ? 1 + below(count) : 0;
}

static void draw_command(Kedgepb__Standing *s)
{
    s->has_command_age = !one_in(10);
    s->command_age_ms = draw_age();
    s->command_margin_ms = one_in(4) ? (int64_t)below(2000) : 0;
    s->source = 1 + below(7);
    s->pending = one_in(2);
    s->recovered = one_in(2);
    s->restored_revision = (int64_t)below(4);
    s->replaced = below(HISTORIES);
}

static struct takeover_party draw_party(size_t host)
{
    struct member *m = &members[host];
    *m = (struct member){.history = KEDGEPB__HISTORY__INIT, .standing = KEDGEPB__STANDING__INIT};
    m->history.standing = &m->standing;
    m->history.id = below(HISTORIES);
    m->history.origin = (uint32_t)below(KV_LINEAGE_ORIGINS);
    m->history.revision = (int64_t)below(4);
    m->history.has_leader = one_in(3);
    m->history.member_id = 1 + below(9);
    m->history.name = names[host];
    m->standing.cluster_id = below(2);
    m->standing.address = 1 + host;
    m->standing.has_quorum = m->history.has_leader && !one_in(4);
    m->standing.quorum_age_ms = one_in(4) ? draw_age() : 0;
    m->standing.has_write_age = !one_in(10);
    m->standing.write_age_ms = draw_age();
    m->standing.learner = one_in(6);
    draw_list(m);
    if (one_in(2)) {
        draw_command(&m->standing);
    }
    m->standing.empty = !m->standing.pending && one_in(6);
    const int64_t from_ms = NOW_MS - (int64_t)below(300);
    return (struct takeover_party){&m->history, from_ms, from_ms + (int64_t)below(300), one_in(2), one_in(2)};
}

static struct takeover_facts draw(void)
{
    struct takeover_facts f = {.own = draw_party(0), .peers = peers, .peer_count = 1 + below(PEERS)};
    for (size_t i = 0; i < f.peer_count; i++) {
        peers[i] = draw_party(1 + i);
    }
    f.running = one_in(2);
    f.alone = members[0].standing.source != 0 && members[0].history.voters == 1;
    f.overtaken = members[0].standing.pending && one_in(4);
    f.cannot_join = f.running && one_in(2);
    return f;
}

/* --- the rules ---------------------------------------------------------------------------------------------------- */

/* The write at its latest possible time, against the command at its earliest. */
static bool wrote_before(const struct takeover_party *writer, const struct takeover_party *restore)
{
    const Kedgepb__Standing *write = writer->description->standing, *command = restore->description->standing;
    return write->has_write_age && command->has_command_age && write->write_age_ms >= 0 &&
           command->command_age_ms >= 0 &&
           writer->until_ms - write->write_age_ms < restore->from_ms - command->command_age_ms;
}

static bool differs(const Kedgepb__History *a, const Kedgepb__History *b)
{
    return a != b && (a->id == 0 || a->id != b->id);
}

static bool meets_quorum(const struct takeover_facts *f)
{
    for (size_t i = 0; i < f->peer_count; i++) {
        if (differs(peers[i].description, f->own.description) && peers[i].description->standing->has_quorum) {
            return true;
        }
    }
    return false;
}

/* Whether a peer of this member's cluster ID serves other data than the restore, in a cluster of several. */
static bool meets_rival_cluster(const struct takeover_facts *f, const struct takeover_party *restore)
{
    for (size_t i = 0; i < f->peer_count; i++) {
        const Kedgepb__History *peer = peers[i].description;
        if (differs(peer, restore->description) && peer->standing->has_quorum && peer->voters > 1 &&
            !peer->standing->pending && !peer->standing->empty &&
            peer->standing->cluster_id == f->own.description->standing->cluster_id) {
            return true;
        }
    }
    return false;
}

static const char *broken_rule_of_joining(const struct takeover_facts *f, const struct takeover_party *restore)
{
    const Kedgepb__History *own = f->own.description;
    if (restore == NULL || restore->description->id == 0 || !differs(own, restore->description) ||
        takeover_place(restore->description, own) != KEDGEPB__STANDING__PLACE__EXPECTED) {
        return "a member joins only another, known history that expects it";
    }
    const bool loses_nothing = own->standing->empty || (own->standing->pending && !f->overtaken);
    if (!loses_nothing && !wrote_before(&f->own, restore)) {
        return "a member gives up writes only on a command that came after them";
    }
    if (meets_rival_cluster(f, restore)) {
        return "no member joins a restore beside a cluster that serves";
    }
    return NULL;
}

static const char *broken_rule(const struct takeover_facts *f, struct takeover_verdict v)
{
    const Kedgepb__History *own = f->own.description;
    const bool goes_on = v.outcome == TAKEOVER_NONE || v.outcome == TAKEOVER_DECLINE;
    const struct {
        bool broken;
        const char *rule;
    } rules[] = {
        {(v.outcome == TAKEOVER_OVERTAKEN || v.outcome == TAKEOVER_HELD) && !own->standing->pending,
         "a restore stands once it has acknowledged a write"},
        {v.outcome == TAKEOVER_OVERTAKEN && !meets_quorum(f), "a clock can only delay"},
        {v.outcome == TAKEOVER_HELD && !f->alone, "only an only voter is held"},
        {!goes_on && own->has_leader && !own->standing->pending, "a restore never stops a member that has a leader"},
        {v.outcome == TAKEOVER_LEFT_OUT && !v.restore->description->standing->has_quorum,
         "only a restore that serves leaves a member out"},
    };
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (rules[i].broken) {
            return rules[i].rule;
        }
    }
    return v.outcome == TAKEOVER_JOIN ? broken_rule_of_joining(f, v.restore) : NULL;
}

/* --- the tests ---------------------------------------------------------------------------------------------------- */

static void expect_all(const char *what, const bool *seen, int count)
{
    for (int i = 0; i < count; i++) {
        if (!seen[i]) {
            fail_msg("no facts led to %s %d", what, i);
        }
    }
}

static void test_no_verdict_breaks_a_rule(void **state)
{
    (void)state;
    bool outcomes[TAKEOVER_LEFT_OUT + 1] = {0}, objections[OBJECTION_LOWER_REVISION + 1] = {0};
    random_seed(&generator, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        const struct takeover_facts facts = draw();
        const struct takeover_verdict verdict = takeover_decide(&facts);
        const char *rule = broken_rule(&facts, verdict);
        if (rule != NULL) {
            fail_msg("round %u: outcome %d, but %s", round, verdict.outcome, rule);
        }
        outcomes[verdict.outcome] = objections[verdict.objection] = true;
    }
    expect_all("outcome", outcomes, TAKEOVER_LEFT_OUT + 1);
    expect_all("objection", objections, OBJECTION_LOWER_REVISION + 1);
}

static void test_the_order_of_the_responses_decides_nothing_that_is_final(void **state)
{
    (void)state;
    random_seed(&generator, 2);
    for (unsigned round = 0; round < ROUNDS; round++) {
        const struct takeover_facts facts = draw();
        const enum takeover_outcome before = takeover_decide(&facts).outcome;
        const struct takeover_party first = peers[0];
        peers[0] = peers[facts.peer_count - 1];
        peers[facts.peer_count - 1] = first;
        const enum takeover_outcome after = takeover_decide(&facts).outcome;
        if (before != after && (before == TAKEOVER_JOIN || before == TAKEOVER_OVERTAKEN)) {
            fail_msg("round %u: outcome %d became %d", round, before, after);
        }
    }
}

static void test_only_a_recovery_dismisses_and_only_its_old_members(void **state)
{
    (void)state;
    unsigned dismissals = 0;
    random_seed(&generator, 3);
    for (unsigned round = 0; round < ROUNDS; round++) {
        const Kedgepb__History *recovery = draw_party(0).description;
        const struct takeover_party member = draw_party(1);
        const uint64_t history = member.description->id;
        if (!takeover_dismisses(recovery, member.description, member.is_removed)) {
            continue;
        }
        dismissals++;
        assert_true(recovery->standing->recovered && member.is_removed && differs(member.description, recovery));
        assert_false(recovery->standing->pending && history != 0 && history == recovery->standing->replaced);
    }
    assert_in_range(dismissals, 1, ROUNDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_verdict_breaks_a_rule),
                                       cmocka_unit_test(test_the_order_of_the_responses_decides_nothing_that_is_final),
                                       cmocka_unit_test(test_only_a_recovery_dismisses_and_only_its_old_members)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
