/* The rules for automatic actions hold for any facts, not only for those that a test has thought of. */
#include "base/random.h"
#include "core/start/decide.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { ROUNDS = 500000, OWN_ID = 3, NEW_ID = 4 };

struct sample {
    struct random random;
    struct start_settings settings;
    struct kv_member members[2];
    struct survey_peer peer;
    struct start_facts facts;
};

static bool one_in(struct sample *s, uint64_t n)
{
    return random_below(&s->random, n) == 0;
}

static struct start_files draw_files(struct sample *s)
{
    const enum start_damage damage = (enum start_damage)random_below(&s->random, START_OUTCAST + 1);
    const bool of_backend = damage >= START_BACKEND_CORRUPT && damage <= START_BACKEND_DIFFERS;
    const bool has_wal = damage != START_EMPTY && damage != START_WAL_MISSING;
    return (struct start_files){.marks = (unsigned)random_next(&s->random),
                                .damage = damage,
                                .self = {damage == START_EMPTY ? 0 : OWN_ID, 1},
                                .history = damage == START_EMPTY ? 0 : random_below(&s->random, 2),
                                .has_wal = has_wal,
                                .wal_intact = has_wal && one_in(s, 2),
                                .wal_complete = of_backend && one_in(s, 2),
                                .has_checkpoint = one_in(s, 2),
                                .backend_intact = !of_backend && damage != START_EMPTY,
                                .has_keys = !of_backend && damage != START_EMPTY && one_in(s, 2),
                                .gap_covered = one_in(s, 2),
                                .has_spare = of_backend && one_in(s, 2),
                                .has_peers = !one_in(s, 4),
                                .may_repair = !one_in(s, 4)};
}

static struct survey draw_survey(struct sample *s)
{
    if (one_in(s, 4)) {
        return (struct survey){.failure = "no peer answers", .alone = one_in(s, 2)};
    }
    const bool listed = !one_in(s, 4), started = listed && one_in(s, 2);
    const uint64_t history = random_below(&s->random, 3), own = s->facts.files.history;
    s->members[1] = (struct kv_member){
        .id = one_in(s, 2) ? OWN_ID : NEW_ID, .name = "", .client_url_count = started, .learner = one_in(s, 2)};
    s->peer = (struct survey_peer){.kind = (enum survey_peer_kind)random_below(&s->random, SURVEY_HELPER + 1)};
    return (struct survey){.history = history,
                           .members = s->members,
                           .member_count = listed ? 2 : 1,
                           .foreign = history != 0 && own != 0 && history != own,
                           .serves = started || one_in(s, 2),
                           .quorum = one_in(s, 2),
                           .self = listed ? &s->members[1] : NULL,
                           .started = started,
                           .awaited = listed && !started && s->members[1].learner && s->members[1].id == NEW_ID,
                           .removed = one_in(s, 8),
                           .peers = &s->peer,
                           .peer_count = 1};
}

static void draw(struct sample *s)
{
    struct start_facts *f = &s->facts;
    s->settings = (struct start_settings){.self = {.name = "m3"},
                                          .joins = one_in(s, 2),
                                          .must_not_found = one_in(s, 2),
                                          .force_new_cluster = one_in(s, 4),
                                          .self_heal = (enum self_heal)random_below(&s->random, 3)};
    *f = (struct start_facts){.settings = &s->settings, .files = draw_files(s), .surveys = one_in(s, 8) ? 0 : 2};
    /* A member that forces a new cluster asks no peer for a repair. */
    const bool damaged = f->files.damage != START_INTACT && f->files.damage != START_EMPTY;
    f->surveys = start_forces(&s->settings, f->files.marks) && damaged ? 0 : f->surveys;
    if (f->surveys > 0) {
        f->survey = draw_survey(s);
        f->help = (enum start_help)random_below(&s->random, START_HELP_NEVER + 1);
        f->checked = f->survey.self != NULL && one_in(s, 2);
        f->joiner_id = f->checked ? f->survey.self->id : 0;
        f->known_as_started = f->files.damage == START_EMPTY && (f->survey.started || one_in(s, 8));
    }
    f->prepared = one_in(s, 2);
    f->out_of_patience = one_in(s, 2);
    f->reverifying = one_in(s, 2);
}

/* The rule that the decision breaks, or NULL. */
static const char *broken_rule(const struct start_facts *f, struct start_decision d)
{
    const enum start_damage damage = f->files.damage;
    const bool rebuilds = d.action >= START_REBASE && d.action <= START_USE_SPARE;
    const bool gives_up_data = d.action == START_JOIN && damage != START_EMPTY;
    const struct {
        bool broken;
        const char *rule;
    } rules[] = {
        {(d.action == START_RESUME || d.action == START_FORCE) && damage != START_INTACT && damage != START_OUTCAST,
         "a member runs only on intact files"},
        {rebuilds && damage >= START_WAL_END, "a member that may have forgotten a promise does not keep its ID"},
        {f->settings->self_heal == SELF_HEAL_OFF && (rebuilds || gives_up_data || d.action == START_ASK_REPLACEMENT),
         "--self-heal=off repairs nothing"},
        {d.action == START_ASK_REPLACEMENT && (f->settings->self_heal != SELF_HEAL_REPLACE || !f->survey.quorum),
         "a replacement needs --self-heal=replace and a quorum"},
        {(d.action == START_DOWNLOAD || d.action == START_ASK_REPLACEMENT) && f->survey.foreign,
         "no help comes from another history"},
        {d.action == START_ASK_REPLACEMENT && f->files.has_keys && f->files.history == 0 && f->survey.history != 0,
         "an unknown history is no reason to give up data"},
        {gives_up_data && !(f->survey.awaited && f->survey.quorum), "data is given up only for a confirmed learner"},
        {d.action == START_JOIN && f->survey.started, "no member joins under an ID that has been used"},
        {(rebuilds || d.action == START_ASK_REPLACEMENT) && !f->files.may_repair, "the rate limit holds"},
        {d.action == START_FOUND &&
             (damage != START_EMPTY || f->settings->joins || f->surveys == 0 || f->survey.started),
         "only an empty member that no peer knows founds a cluster"},
        {d.action == START_FOUND && f->settings->must_not_found && !f->survey.serves,
         "no history starts without the bootstrap file"},
        {d.action == START_USE_SPARE && (survey_has_helper(&f->survey) && !f->survey.foreign),
         "a copy without checksums is never preferred to a peer"},
        {d.action == START_ASK_REPLACEMENT && (f->files.marks & REPAIR_MARK_DIVERGED) != 0,
         "only an operator gives up writes that the others lack"},
        {d.action == START_RESUME && (f->files.marks & (REPAIR_MARK_DISMISSED | REPAIR_MARK_OVERTAKEN)) != 0,
         "a member that was dismissed or overtaken does not run"},
        {d.action == START_FORCE && !start_forces(f->settings, f->files.marks), "forcing takes effect once"},
        {d.action == START_REFUSE && (d.advice == 0 || d.reason == START_NO_REASON),
         "a refusal says why, and what to do"},
    };
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (rules[i].broken) {
            return rules[i].rule;
        }
    }
    return NULL;
}

static void test_no_decision_breaks_a_rule(void **state)
{
    (void)state;
    struct sample s = {.members = {{.id = 1, .name = "m1"}}};
    unsigned seen = 0;
    random_seed(&s.random, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        draw(&s);
        const struct start_decision decision = start_decide(&s.facts);
        const char *rule = broken_rule(&s.facts, decision);
        if (rule != NULL) {
            fail_msg("round %u: action %d for damage %d, but %s", round, decision.action, s.facts.files.damage, rule);
        }
        seen |= 1U << decision.action;
    }
    const unsigned not_drawn = 1U << START_CONVERT | 1U << START_TAKE_SNAPSHOT | 1U << START_DISCARD_BOOTSTRAP;
    assert_int_equal(seen | not_drawn, (1U << (START_REFUSE + 1)) - 1);
}

static void test_old_members_without_a_history_id_do_not_stop_a_restored_member(void **state)
{
    (void)state;
    const struct start_settings settings = {.self_heal = SELF_HEAL_REPAIR};
    const struct kv_member old_self = {.id = NEW_ID, .name = "m3", .client_url_count = 1};
    struct start_facts facts = {
        .settings = &settings,
        .files = {.damage = START_OUTCAST, .self = {OWN_ID, 1}, .history = 7, .takeover.command_ms = 1},
        .surveys = 1,
        .survey = {.members = &old_self, .member_count = 1, .self = &old_self, .started = true, .quorum = true}};
    assert_int_equal(start_decide(&facts).action, START_RESUME);
    facts.survey.history = facts.files.history;
    assert_int_equal(start_decide(&facts).reason, START_NEEDS_NEW_ID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_decision_breaks_a_rule),
        cmocka_unit_test(test_old_members_without_a_history_id_do_not_stop_a_restored_member)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
