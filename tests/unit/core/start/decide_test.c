/* The rules for automatic actions hold for any facts, not only for those that a test has thought of. */
#include "base/random.h"
#include "core/start/decide.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { ROUNDS = 1000000, OWN_ID = 3, NEW_ID = 4 };

struct sample {
    struct random random;
    struct start_settings settings;
    struct kv_member members[2];
    struct survey_peer peer;
    struct url url;
    struct start_member self;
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
    const bool has_keys = !of_backend && damage != START_EMPTY && one_in(s, 2);
    const bool unused = has_wal && !has_keys && one_in(s, 4);
    const bool restored = has_wal && one_in(s, 3);
    const uint64_t mixup = one_in(s, 20) ? random_below(&s->random, START_OTHER_HISTORY + 1) : START_NO_MIXUP;
    return (struct start_files){.marks = {(unsigned)random_next(&s->random)},
                                .damage = damage,
                                .mixup = (enum start_mixup)mixup,
                                .unused = unused,
                                .failed_bootstrap = unused && s->settings.joins && one_in(s, 2),
                                .etcd_backend = has_wal && one_in(s, 20),
                                .snapshot_pending = has_wal && one_in(s, 20),
                                .empty = damage == START_EMPTY || (!has_keys && one_in(s, 2)),
                                .alone = restored && one_in(s, 2),
                                .takeover.command_ms = restored,
                                .self = {damage == START_EMPTY ? 0 : OWN_ID, 1},
                                .history = damage == START_EMPTY ? 0 : random_below(&s->random, 2),
                                .has_wal = has_wal,
                                .wal_intact = has_wal && one_in(s, 2),
                                .wal_complete = of_backend && one_in(s, 2),
                                .has_checkpoint = one_in(s, 2),
                                .backend_intact = !of_backend && damage != START_EMPTY,
                                .has_keys = has_keys,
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
    const bool has_place = listed && !started && s->members[1].id == NEW_ID, expected = has_place && one_in(s, 2);
    return (struct survey){.history = history,
                           .members = s->members,
                           .member_count = listed ? 2 : 1,
                           .foreign = history != 0 && own != 0 && history != own,
                           .serves = started || one_in(s, 2),
                           .quorum = one_in(s, 2),
                           .self = listed ? &s->members[1] : NULL,
                           .started = started,
                           .awaited = has_place && !expected && s->members[1].learner,
                           .expected = expected,
                           .corrupt = one_in(s, 8),
                           .removed = one_in(s, 8),
                           .peers = &s->peer,
                           .peer_count = 1};
}

static void draw_restore(struct sample *s)
{
    struct start_facts *f = &s->facts;
    if (one_in(s, 2)) {
        f->takeover.outcome = (enum takeover_outcome)random_below(&s->random, TAKEOVER_LEFT_OUT + 1);
        f->takeover.objection = (enum takeover_objection)random_below(&s->random, OBJECTION_LOWER_REVISION + 1);
    }
    f->pending = f->files.takeover.command_ms != 0 && one_in(s, 2);
    f->own_writes = !f->files.empty && one_in(s, 3);
    f->place_is_free = one_in(s, 2);
}

static void draw(struct sample *s)
{
    struct start_facts *f = &s->facts;
    s->settings = (struct start_settings){.self = s->self,
                                          .initial = &s->self,
                                          .initial_count = random_below(&s->random, 2),
                                          .has_unused_wal = one_in(s, 4),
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
        draw_restore(s);
    }
    f->prepared = one_in(s, 2);
    f->out_of_patience = one_in(s, 2);
    f->reverifying = one_in(s, 2);
}

struct rule {
    bool broken;
    const char *text;
};

static const char *first_broken(const struct rule *rules, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (rules[i].broken) {
            return rules[i].text;
        }
    }
    return NULL;
}

static const char *broken_rule_of_joining(const struct start_facts *f, struct start_decision d)
{
    const bool gives_up_data = d.action == START_JOIN && f->files.damage != START_EMPTY;
    const bool as_learner = f->survey.awaited && f->survey.quorum;
    const bool for_restore = f->takeover.outcome == TAKEOVER_JOIN && f->survey.expected;
    const bool is_warned = marks_say(f->files.marks, MEMBER_WAS_WARNED);
    const struct rule rules[] = {
        {gives_up_data && !as_learner && !for_restore, "data is given up only for a confirmed learner or a restore"},
        {gives_up_data && for_restore && !f->survey.quorum && !f->place_is_free,
         "a member takes a restore's place only if no other directory can have used it"},
        {gives_up_data && !for_restore && f->own_writes && f->files.has_wal && !is_warned,
         "a learner that may be older than a member's own writes is no decision to drop them"},
        {gives_up_data && start_forces(f->settings, f->files.marks), "--force-new-cluster gives up no data"},
        {d.action == START_JOIN && !f->checked, "a member joins only a cluster that it has checked"},
    };
    return first_broken(rules, sizeof rules / sizeof rules[0]);
}

/* The rule that the decision breaks, or NULL. */
static const char *broken_rule(const struct start_facts *f, struct start_decision d)
{
    const enum start_damage damage = f->files.damage;
    const bool rebuilds = d.action >= START_REBASE && d.action <= START_USE_SPARE;
    const bool gives_up_data = d.action == START_JOIN && damage != START_EMPTY;
    const enum takeover_outcome outcome = f->takeover.outcome;
    const struct rule rules[] = {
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
        {d.action == START_DISCARD_BOOTSTRAP && (!f->files.unused || f->files.has_keys),
         "only a bootstrap that nothing has used is discarded"},
        {f->files.mixup != START_NO_MIXUP && d.action != START_REFUSE, "files that are mixed up are never repaired"},
        {f->files.etcd_backend && d.action != START_REFUSE && (d.action != START_CONVERT || !f->files.wal_intact),
         "a directory of etcd is converted first, and only if its WAL is intact"},
        {d.action == START_ASK_REPLACEMENT && f->files.backend_intact && f->files.has_keys && f->survey.corrupt,
         "the only intact copy is not replaced"},
        {d.action == START_RESUME &&
             (outcome == TAKEOVER_OVERTAKEN || outcome == TAKEOVER_HELD || outcome == TAKEOVER_LEFT_OUT),
         "a member does not run against the rules of a restore"},
        {d.action == START_FORCE && (f->surveys == 0 || f->survey.expected),
         "a member asks before it forces a new cluster, and does not force one beside a restore"},
        {(d.reason != START_NO_REASON) != (d.action == START_WAIT || d.action == START_REFUSE),
         "exactly a wait and a refusal have a reason"},
        {d.action == START_JOIN && f->survey.started, "no member joins under an ID that has been used"},
        {(rebuilds || d.action == START_ASK_REPLACEMENT) && !f->files.may_repair, "the rate limit holds"},
        {d.action == START_FOUND &&
             (damage != START_EMPTY || f->settings->joins || f->surveys == 0 || f->survey.started),
         "only an empty member that no peer knows founds a cluster"},
        {d.action == START_FOUND && f->settings->must_not_found && !f->survey.serves,
         "no history starts without the bootstrap file"},
        {d.action == START_USE_SPARE && (survey_has_helper(&f->survey) && !f->survey.foreign),
         "a copy without checksums is never preferred to a peer"},
        {d.action == START_ASK_REPLACEMENT && marks_say(f->files.marks, MEMBER_HAS_DIVERGED),
         "only an operator gives up writes that the others lack"},
        {d.action == START_RESUME && marks_say(f->files.marks, MEMBER_WAS_DISMISSED | MEMBER_WAS_OVERTAKEN),
         "a member that was dismissed or overtaken does not run"},
        {start_is_about_restore(d.reason) && f->surveys == 0,
         "a member that stays out of a restore has asked its peers, so that it can tell them of its writes"},
        {d.action == START_FORCE && !start_forces(f->settings, f->files.marks), "forcing takes effect once"},
        {d.action == START_REFUSE && (d.advice == 0 || d.reason == START_NO_REASON),
         "a refusal says why, and what to do"},
    };
    const char *broken = first_broken(rules, sizeof rules / sizeof rules[0]);
    return broken != NULL ? broken : broken_rule_of_joining(f, d);
}

static void test_no_decision_breaks_a_rule(void **state)
{
    (void)state;
    struct sample s = {.members = {{.id = 1, .name = "m1"}}};
    bool actions[START_REFUSE + 1] = {0}, reasons[START_BAD_FLAGS + 1] = {0};
    s.url.text = "http://m3:2380";
    s.self = (struct start_member){.name = "m3", .peer_urls = {.items = &s.url, .count = 1}};
    random_seed(&s.random, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        draw(&s);
        const struct start_decision decision = start_decide(&s.facts);
        const char *rule = broken_rule(&s.facts, decision);
        if (rule != NULL) {
            fail_msg("round %u: action %d for damage %d, but %s", round, decision.action, s.facts.files.damage, rule);
        }
        actions[decision.action] = reasons[decision.reason] = true;
    }
    for (int action = 0; action <= START_REFUSE; action++) {
        if (!actions[action]) {
            fail_msg("no facts led to action %d", action);
        }
    }
    for (int reason = 0; reason < START_REMOVED_CANNOT_FORCE; reason++) {
        if (!reasons[reason]) {
            fail_msg("no facts led to reason %d", reason);
        }
    }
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
