#include "tests/support/priority_fixture.h"

#include "base/check.h"
#include "base/random.h"

void priority_fixture_open(struct cluster_fixture *c, size_t count, const unsigned *priorities)
{
    for (size_t i = 0; i < count; i++) {
        c->beds[i].config.has_leader_priority = true;
        c->beds[i].config.leader_priority = priorities[i];
    }
    cluster_fixture_open(c, count);
    cluster_fixture_ready(c);
}

void priority_fixture_open_with_arbiter(struct cluster_fixture *c)
{
    c->far_ms[2] = 50;
    c->sync_ms[0] = c->sync_ms[1] = c->sync_ms[2] = 20;
    priority_fixture_open(c, 3, (const unsigned[]){50, 50, 0});
}

static void await(struct cluster_fixture *c, const struct bed_request *request)
{
    while (request->ended == 0) {
        cluster_fixture_advance(c, 1);
    }
    CHECK(request->error == 0, "the request failed with error %d", request->error);
}

void priority_fixture_move_leader(struct cluster_fixture *c, size_t to)
{
    size_t leader = cluster_fixture_elect(c, CLUSTER_FIXTURE_NONE);
    struct bed_request request;
    if (leader != to) {
        CHECK(core_fixture_transfer(&c->beds[leader], &request, to + 1) == 0);
        await(c, &request);
    }
}

/* Deleting an absent key is an ordinary proposal, but the store does not grow. */
static void start_write(struct cluster_fixture *c, size_t through, struct bed_request *request)
{
    CHECK(core_fixture_delete(&c->beds[through], request, "absent") == 0);
}

uint64_t priority_fixture_write(struct cluster_fixture *c, size_t through)
{
    struct bed_request request;
    uint64_t begun_ms = c->now_ms;
    start_write(c, through, &request);
    await(c, &request);
    return c->now_ms - begun_ms;
}

static uint64_t highest_term(const struct cluster_fixture *c)
{
    uint64_t term = 0;
    for (size_t i = 0; i < c->count; i++) {
        uint64_t own = core_raft_status(c->beds[i].core).term;
        term = own > term ? own : term;
    }
    return term;
}

uint64_t priority_fixture_run(struct cluster_fixture *c, uint64_t ms)
{
    uint64_t term = highest_term(c);
    for (uint64_t end_ms = c->now_ms + ms; c->now_ms < end_ms;) {
        size_t leader = cluster_fixture_elect(c, CLUSTER_FIXTURE_NONE);
        struct bed_request request;
        start_write(c, leader, &request);
        cluster_fixture_advance(c, SECOND);
        core_cancel(c->beds[leader].core, &request.request);
    }
    return highest_term(c) - term;
}

uint64_t priority_fixture_run_with_noise(uint64_t ms)
{
    struct cluster_fixture c = {0};
    struct random random;
    uint64_t elections = 0;
    random_seed(&random, 1);
    priority_fixture_open_with_arbiter(&c);
    for (uint64_t end_ms = c.now_ms + ms; c.now_ms < end_ms;) {
        for (size_t i = 0; i < c.count; i++) {
            bool spike = random_below(&random, 5) == 0;
            c.sync_ms[i] = spike ? 100 + random_below(&random, 300) : 5 + random_below(&random, 30);
        }
        cluster_fixture_isolate(&c, 2, random_below(&random, 10) == 0);
        elections += priority_fixture_run(&c, (1 + random_below(&random, 30)) * SECOND);
    }
    cluster_fixture_close(&c);
    return elections;
}
