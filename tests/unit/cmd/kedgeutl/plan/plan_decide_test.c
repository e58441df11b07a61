/* Runs plans against a model cluster, with random changes, failures and interruptions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/kedgeutl/plan/plan_decide.h"
#include <stdlib.h>

enum { ADDRESSES = 12, SEEDS = 5000, NO_SABOTAGE = -1 };

struct machine {
    uint64_t data; /* the member whose WAL it has; 0 = none */
    bool running, enabled, unreachable;
    bool identified, checked;          /* in this run: whose it is; its new files */
    int address, serves_at;            /* in its files; in its process */
    int files, settings, certificates; /* versions */
};

struct address {
    struct machine *machine; /* after a move, two addresses may lead to one machine */
    const char *name;
    bool wanted, learner, started;
    uint64_t id;
};

struct world {
    unsigned seed;
    struct machine machines[ADDRESSES];
    struct address addresses[ADDRESSES];
    int used, leader, settings, certificates;
    uint64_t last_id;
    int skipped_action; /* always succeeds, and does nothing */
    const char *violation;
};

static int below(struct world *w, int limit)
{
    return rand_r(&w->seed) % limit;
}

static void require(struct world *w, bool holds, const char *violation)
{
    w->violation = holds || w->violation != NULL ? w->violation : violation;
}

static bool is_up(const struct world *w, int at)
{
    const struct address *a = &w->addresses[at];
    return a->id != 0 && a->machine->running && a->machine->data == a->id && a->machine->serves_at == at;
}

struct census {
    int voters, up, learners, wanted;
};

static struct census count(const struct world *w, int stopped)
{
    struct census c = {0};
    for (int i = 0; i < w->used; i++) {
        const struct address *a = &w->addresses[i];
        c.voters += a->id != 0 && !a->learner;
        c.up += is_up(w, i) && !a->learner && i != stopped;
        c.learners += a->id != 0 && a->learner;
        c.wanted += a->wanted;
    }
    return c;
}

static bool has_quorum(const struct world *w, int stopped)
{
    const struct census c = count(w, stopped);
    return c.up > c.voters / 2;
}

/* --- the commands ------------------------------------------------------------------------------------------------- */

static void start(struct world *w, struct machine *m)
{
    struct address *a = &w->addresses[m->address];
    if (a->id != 0 && !a->started && has_quorum(w, -1)) {
        m->data = a->id;
        a->started = true;
    }
    if (!m->running) {
        m->running = m->data != 0;
        m->settings = m->files;
        m->serves_at = m->address;
    }
    m->enabled = true;
}

/* The model's cluster accepts every removal, so that only the plan protects the quorum. */
static bool change_membership(struct world *w, enum plan_action action, int at, struct address *former)
{
    struct address *a = &w->addresses[at];
    const struct census c = count(w, -1);
    if (action == PLAN_ADD) {
        if (a->id != 0 || c.learners > 0 || (c.voters > 1 && c.up <= (c.voters + 1) / 2)) {
            return false;
        }
        *a = (struct address){a->machine, a->name, a->wanted, .learner = true, .id = ++w->last_id};
    } else if (action == PLAN_PROMOTE) {
        a->learner &= !is_up(w, at);
        return !a->learner;
    } else if (action == PLAN_REMOVE) {
        require(w, !a->wanted || a->machine->data != a->id, "a member with data was replaced");
        require(w, a->wanted || !a->machine->enabled || a->machine->unreachable || a->machine->address != at,
                "a removed member is still enabled");
        a->machine->running &= a->machine->data != a->id;
        a->id = 0;
    } else {
        *a = (struct address){a->machine, a->name, a->wanted, .started = true, .id = former->id};
        former->id = 0;
    }
    return true;
}

static bool run_on_host(struct world *w, enum plan_action action, int at)
{
    struct machine *m = w->addresses[at].machine;
    m->identified |= action == PLAN_CHECK_HOST || action == PLAN_CHECK_NEW_HOST || action == PLAN_CHECK_OLD_HOST ||
                     action == PLAN_RETIRE;
    m->checked |= action == PLAN_CHECK_CONFIG;
    require(w, m->identified, "a host was not identified");
    if (action == PLAN_COPY) {
        require(w, m->checked, "files were not checked");
        m->files = w->settings;
        m->address = at;
    }
    if (action == PLAN_COPY || action == PLAN_COPY_CERTIFICATES) {
        m->certificates = w->certificates;
    }
    if (action == PLAN_RESTART) {
        require(w, m->settings != w->settings, "a restart was not needed");
        require(w, has_quorum(w, at) || !has_quorum(w, -1), "a restart cost the quorum");
    }
    m->running &= action != PLAN_STOP && action != PLAN_RETIRE && action != PLAN_RESTART;
    m->enabled &= action != PLAN_DISABLE && action != PLAN_RETIRE;
    if (action == PLAN_START || action == PLAN_RESTART) {
        start(w, m);
    }
    return action != PLAN_CHECK_IDLE || !m->running;
}

static bool run_step(struct world *w, const struct plan_step *step, int at, int former)
{
    const struct machine *m = w->addresses[at].machine;
    switch (step->action) {
    case PLAN_SAFE_TO_STOP:
        return has_quorum(w, at);
    case PLAN_WAIT:
        return count(w, -1).up == count(w, -1).voters;
    case PLAN_CHECK_GONE:
        return !is_up(w, at);
    case PLAN_ANNOUNCE:
    case PLAN_WITHDRAW:
        return true;
    case PLAN_ADD:
    case PLAN_PROMOTE:
    case PLAN_REMOVE:
    case PLAN_READDRESS:
        return has_quorum(w, -1) && change_membership(w, step->action, at, &w->addresses[former]);
    case PLAN_REVIVE:
        return !m->unreachable && run_on_host(w, PLAN_CHECK_CONFIG, at) && run_on_host(w, PLAN_COPY, at) &&
               run_on_host(w, PLAN_START, at);
    case PLAN_RETIRE:
        return m->unreachable || m->address != at ? !step->member->up : run_on_host(w, step->action, at);
    default:
        return !m->unreachable && run_on_host(w, step->action, at);
    }
}

/* --- the operator, and bad luck ----------------------------------------------------------------------------------- */

static void fail_machine(struct world *w, bool may_lose_data)
{
    const int at = below(w, w->used);
    struct machine *m = w->addresses[at].machine;
    if (may_lose_data && is_up(w, at) && has_quorum(w, at)) {
        m->data = 0;
    }
    m->running = false;
    m->unreachable |= below(w, 3) == 0;
}

static struct address *add_address(struct world *w)
{
    static const char *const names[ADDRESSES] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"};
    const int at = w->used++;
    w->machines[at].address = at;
    w->addresses[at] = (struct address){&w->machines[at], names[at], .wanted = true};
    return &w->addresses[at];
}

static void edit(struct world *w, bool same_machine)
{
    const int kind = below(w, 5);
    struct address *a = &w->addresses[below(w, w->used)];
    w->settings += kind == 0;
    w->certificates += kind == 1;
    if (kind == 2 && w->used < ADDRESSES) {
        add_address(w);
    } else if (kind == 3 && !same_machine && count(w, -1).wanted > 1) {
        a->wanted = false;
    } else if (kind == 4 && w->used < ADDRESSES && a->wanted && a->id != 0 && !a->learner) {
        struct address *to = add_address(w);
        a->wanted = false;
        to->name = a->name;
        to->machine = same_machine && a - w->addresses < 3 ? a->machine : to->machine;
    }
}

static void observe(struct world *w, struct plan_cluster *out, int *places)
{
    while (has_quorum(w, -1) && (!is_up(w, w->leader) || w->addresses[w->leader].learner)) {
        w->leader = below(w, w->used);
    }
    for (int i = 0; i < w->used; i++) {
        const struct address *a = &w->addresses[i];
        a->machine->identified = a->machine->checked = false;
        const bool reports = a->wanted && is_up(w, i);
        if (a->wanted || a->id != 0) {
            places[out->count] = i;
            out->members[out->count++] =
                (struct plan_member){.name = a->name,
                                     .wanted = a->wanted,
                                     .id = a->id,
                                     .learner = a->id != 0 && a->learner,
                                     .started = a->id != 0 && a->started,
                                     .leader = i == w->leader && has_quorum(w, -1),
                                     .up = is_up(w, i),
                                     .cut_off = reports && !has_quorum(w, -1),
                                     .old_certificates = reports && a->machine->certificates != w->certificates,
                                     .old_files = reports && a->machine->files != w->settings,
                                     .old_settings = reports && a->machine->settings != w->settings};
        }
    }
}

/* Makes a plan and runs it. Returns whether nothing was left. */
static bool update(struct world *w, bool unlucky)
{
    struct arena arena = {0};
    struct plan_member members[ADDRESSES];
    struct plan_cluster cluster = {members, 0};
    int places[ADDRESSES];
    observe(w, &cluster, places);
    const struct plan plan = plan_decide(&arena, &cluster);
    size_t wanted = 0;
    for (size_t i = 0; i < cluster.count; i++) {
        wanted += members[i].wanted;
    }
    require(w, plan.voters_after == (plan.quorum ? wanted : plan.voters_before), "the plan miscounts its voters");
    bool skips = false, skips_host = false, goes_on = true, leader_restarted = false;
    for (const struct plan_step *s = plan.steps; goes_on && s < plan.steps + plan.count; s++) {
        const int at = s->member == NULL ? 0 : places[s->member - members],
                  former = s->former == NULL ? 0 : places[s->former - members];
        const bool skipped = (int)s->action == w->skipped_action, had_quorum = has_quorum(w, -1);
        const struct machine *m = w->addresses[at].machine;
        if (s->action == PLAN_IF_REACHABLE || s->action == PLAN_END_REACHABLE) {
            skips_host = s->action == PLAN_IF_REACHABLE && m->unreachable && !skipped;
        } else if (skips_host) {
            continue;
        } else if (s->action == PLAN_IF_DATA || s->action == PLAN_IF_MOVED) {
            skips = skipped || (s->action == PLAN_IF_DATA ? m->data == 0 : m->data != w->addresses[former].id);
            goes_on = !m->unreachable;
        } else if (s->action == PLAN_IF_CUT_OFF) {
            skips = had_quorum || !is_up(w, at);
        } else if (s->action == PLAN_ELSE || s->action == PLAN_END) {
            skips = s->action == PLAN_ELSE && !skips;
        } else if (!skips && !skipped) {
            goes_on = run_step(w, s, at, former) && !(unlucky && below(w, 15) == 0);
            require(w, has_quorum(w, -1) || !had_quorum, "a step cost the quorum");
            require(w, s->action != PLAN_RESTART || !leader_restarted, "the leader was not restarted last");
            leader_restarted |= s->action == PLAN_RESTART && at == w->leader;
            /* No check can cover a failure between itself and the stop that it guards. */
            const bool stops_next = s->action == PLAN_COPY && (s[1].action == PLAN_STOP || s[1].action == PLAN_RESTART);
            const bool is_guarded = s->action == PLAN_SAFE_TO_STOP || stops_next;
            require(w, s->action != PLAN_COPY || !s->member->old_settings || stops_next || plan.omits_restarts,
                    "settings were installed before their restart was due");
            if (unlucky && !is_guarded && below(w, 25) == 0) {
                fail_machine(w, false);
            }
        }
    }
    for (int i = 0; plan.omits_restarts && !unlucky && i < w->used; i++) {
        w->machines[i].settings = w->machines[i].files;
    }
    arena_free(&arena);
    return plan.count == 0;
}

/* The hosts return. A plan starts no member at an address that cluster.yaml lacks, even if the quorum needs it. */
static void mend(struct world *w)
{
    const bool quorum = has_quorum(w, -1);
    for (int i = 0; i < w->used; i++) {
        struct address *a = &w->addresses[i];
        a->machine->unreachable = false;
        if (!quorum && !a->wanted && a->id != 0 && a->machine->data == a->id) {
            a->machine->address = i;
            start(w, a->machine);
        }
    }
}

/* Whatever else is broken, a run starts each member that has its data on a reachable host. */
static void start_what_can_start(struct world *w)
{
    bool is_unchanged = true;
    for (int i = 0; i < w->used; i++) {
        const struct address *a = &w->addresses[i];
        is_unchanged &= a->wanted ? a->id != 0 && !a->learner && a->machine->data == a->id : a->id == 0;
    }
    if (!is_unchanged) {
        return;
    }
    update(w, false);
    for (int i = 0; i < w->used; i++) {
        const struct address *a = &w->addresses[i];
        require(w, !a->wanted || a->machine->unreachable || is_up(w, i), "a member waited for another host");
    }
}

/* Returns the first violation, or NULL. */
static const char *run_seed(unsigned seed, int skipped_action)
{
    struct world world = {.seed = seed, .skipped_action = skipped_action}, *w = &world;
    for (int left = 1 + below(w, 5); left > 0; left--) {
        struct address *a = add_address(w);
        a->machine->data = a->id = ++w->last_id;
        a->started = true;
        start(w, a->machine);
    }
    const bool same_machine = w->used >= 3 && below(w, 2) == 0; /* such a move needs three voters */
    for (int round = below(w, 5); round >= 0; round--) {
        for (int edits = below(w, 4); edits > 0; edits--) {
            edit(w, same_machine);
        }
        if (below(w, 2) == 0) {
            fail_machine(w, below(w, 2) == 0);
        }
        update(w, true);
    }
    start_what_can_start(w);
    mend(w);
    for (int run = 0; run < 3; run++) { /* regain the quorum; drop a learner that has lost its data; the rest */
        update(w, false);
    }
    require(w, update(w, false), "steps remain");
    for (int i = 0; i < w->used; i++) {
        const struct address *a = &w->addresses[i];
        const bool current = a->machine->settings == w->settings && a->machine->certificates == w->certificates;
        require(w, a->wanted ? is_up(w, i) && !a->learner && current : a->id == 0, "the cluster differs from the file");
    }
    return w->violation;
}

static void test_plans_converge_and_never_cost_the_quorum(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        const char *violation = run_seed(seed, NO_SABOTAGE);
        if (violation != NULL) {
            fail_msg("seed %u: %s", seed, violation);
        }
    }
}

static void test_the_model_notices_a_missing_step(void **state)
{
    static const struct {
        enum plan_action action;
        const char *violation;
    } cases[] = {
        {PLAN_SAFE_TO_STOP, "a restart cost the quorum"},        {PLAN_SAFE_TO_STOP, "a step cost the quorum"},
        {PLAN_IF_DATA, "a member with data was replaced"},       {PLAN_RETIRE, "a removed member is still enabled"},
        {PLAN_CHECK_HOST, "a host was not identified"},          {PLAN_CHECK_CONFIG, "files were not checked"},
        {PLAN_IF_REACHABLE, "a member waited for another host"}, {PLAN_PROMOTE, "steps remain"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *found = NULL;
        for (unsigned seed = 0; found == NULL || strcmp(found, cases[i].violation) != 0; seed++) {
            assert_in_range(seed, 0, SEEDS);
            found = run_seed(seed, (int)cases[i].action);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plans_converge_and_never_cost_the_quorum),
        cmocka_unit_test(test_the_model_notices_a_missing_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
