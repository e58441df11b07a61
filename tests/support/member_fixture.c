#include "tests/support/member_fixture.h"

#include "base/check.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define STEPS_MAX 200000
#define STEP_NS 1000
#define START_MAX_MS 10000
#define STOP_MAX_MS 120000

struct running {
    struct config config;
    struct serving serving;
    bool frozen;
};

static struct {
    struct member_fixture_options options;
    struct running *members[MEMBER_FIXTURE_MAX];
    struct arena arena;
} cluster;

struct serving *member_fixture_member(uint64_t id)
{
    struct running *member = id >= 1 && id <= MEMBER_FIXTURE_MAX ? cluster.members[id - 1] : NULL;
    return member == NULL || member->serving.loop.stopping ? NULL : &member->serving;
}

void member_fixture_freeze(uint64_t id, bool frozen)
{
    if (member_fixture_member(id) != NULL) {
        cluster.members[id - 1]->frozen = frozen;
    }
}

/* --- time --------------------------------------------------------------------------------------------------------- */

/* Loop 0 is the caller's. NULL if it takes no turns. */
static struct loop *loop_of(size_t i)
{
    if (i == 0) {
        return cluster.options.loop;
    }
    struct serving *serving = member_fixture_member(i);
    return serving == NULL || cluster.members[i - 1]->frozen ? NULL : &serving->loop;
}

static uint64_t next_timer_ms(struct loop *loop)
{
    const struct heap_node *first = loop == NULL ? NULL : heap_min(&loop->timers);
    return first == NULL ? UINT64_MAX : first->key;
}

static uint64_t now_ms(void)
{
    return member_system.now_ns / 1000000;
}

static bool is_busy(struct loop *loop)
{
    return loop->again || loop->woken || !list_empty(&loop->flush) || !list_empty(&loop->later) ||
           next_timer_ms(loop) <= now_ms();
}

/* A turn without a cause would hide a missing wake-up, so an idle loop is only polled. */
static bool step_loop(struct loop *loop)
{
    struct epoll_event event;
    if (loop == NULL ||
        (!is_busy(loop) && loop->batch_at == loop->batch_count && epoll_wait(loop->epoll, &event, 1, 0) == 0)) {
        return false;
    }
    loop_step(loop, 0);
    return true;
}

bool member_fixture_step(void)
{
    member_system.now_ns += STEP_NS;
    bool any = cluster.options.step != NULL && cluster.options.step();
    for (size_t i = 0; i <= MEMBER_FIXTURE_MAX; i++) {
        any |= step_loop(loop_of(i));
    }
    return member_system_work() || any;
}

void member_fixture_run(void)
{
    for (size_t steps = 0; member_fixture_step(); steps++) {
        CHECK(steps < STEPS_MAX, "a member never comes to rest");
    }
}

static void advance_to_next_timer(uint64_t limit_ms)
{
    for (size_t i = 0; i <= MEMBER_FIXTURE_MAX; i++) {
        const uint64_t next_ms = next_timer_ms(loop_of(i));
        limit_ms = next_ms < limit_ms ? next_ms : limit_ms;
    }
    if (limit_ms > now_ms()) {
        member_system.now_ns = limit_ms * 1000000;
    }
    member_fixture_run();
}

void member_fixture_advance(uint64_t ms)
{
    const uint64_t end_ms = now_ms() + ms;
    member_fixture_run();
    while (now_ms() < end_ms) {
        advance_to_next_timer(end_ms);
    }
}

void member_fixture_check(void)
{
    for (uint64_t id = 1; id <= MEMBER_FIXTURE_MAX; id++) {
        const struct serving *serving = member_fixture_member(id);
        if (serving != NULL) {
            server_check(serving->server);
            kv_check(core_kv(serving->member.core), true);
            watch_check(serving->member.hub, true);
        }
    }
}

/* --- start -------------------------------------------------------------------------------------------------------- */

static char *url_flag(const char *flag, uint64_t id, enum member_port port)
{
    return arena_printf(&cluster.arena, "%shttp://127.0.0.1:%d", flag, member_fixture_port(id, port));
}

static void load_config(struct config *config, uint64_t id)
{
    struct arena *arena = &cluster.arena;
    const char *dir = member_system.dir;
    char *initial = url_flag("--initial-cluster=m1=", 1, MEMBER_PEER_PORT);
    for (unsigned i = 2; i <= cluster.options.members; i++) {
        initial = url_flag(arena_printf(arena, "%s,m%u=", initial, i), i, MEMBER_PEER_PORT);
    }
    char *argv[64] = {"kedge",
                      arena_printf(arena, "--name=m%u", (unsigned)id),
                      arena_printf(arena, "--data-dir=%s/m%u", dir, (unsigned)id),
                      initial,
                      url_flag("--listen-client-urls=", id, MEMBER_CLIENT_PORT),
                      url_flag("--advertise-client-urls=", id, MEMBER_CLIENT_PORT),
                      url_flag("--listen-peer-urls=", id, MEMBER_PEER_PORT),
                      url_flag("--initial-advertise-peer-urls=", id, MEMBER_PEER_PORT),
                      url_flag("--listen-metrics-urls=", id, MEMBER_METRICS_PORT),
                      "--log-level=error"};
    int argc = 10;
    for (const char *const *flag = cluster.options.flags; flag != NULL && *flag != NULL; flag++) {
        const char *mark = strstr(*flag, "DIR");
        CHECK(argc < 63);
        argv[argc++] = mark == NULL ? arena_printf(arena, "%s", *flag)
                                    : arena_printf(arena, "%.*s%s%s", (int)(mark - *flag), *flag, dir, mark + 3);
    }
    CHECK(config_load(config, argc, argv, (char *[]){NULL}) == CONFIG_SERVE);
}

bool member_fixture_verbose(void)
{
    static int verbose = -1;
    verbose = verbose >= 0 ? verbose : getenv("KEDGE_FUZZ_LOG") != NULL;
    return verbose;
}

/* Lines are formatted even if nobody reads them, because they contain what clients sent. */
static void direct_log(void)
{
    static int nowhere = -1;
    nowhere = nowhere >= 0 ? nowhere : open("/dev/null", O_WRONLY | O_CLOEXEC);
    log_configure(LOG_DEBUG, LOG_JSON);
    if (!member_fixture_verbose()) {
        log_output(nowhere);
    }
}

void member_fixture_open(const struct member_fixture_options *options)
{
    CHECK(options->running <= options->members && options->members <= MEMBER_FIXTURE_MAX);
    CHECK(setenv("KEDGE_TEST_WAL_SEGMENT_BYTES", "64KiB", 0) == 0);
    member_system_open();
    member_storage_open();
    cluster.options = *options;
    if (options->key.len > 0) {
        FILE *file = fopen(arena_printf(&cluster.arena, "%s/key", member_system.dir), "we");
        CHECK(file != NULL && fwrite(options->key.data, options->key.len, 1, file) == 1 && fclose(file) == 0);
    }
    for (size_t i = 0; i < options->running; i++) {
        struct running *member = cluster.members[i] = mem_zalloc(sizeof *member);
        load_config(&member->config, i + 1);
        direct_log();
        serve_open_member(&member->serving, &member->config);
        serve_open_ports(&member->serving);
    }
    member_system_intercept_accepts();
}

void member_fixture_elect(void)
{
    const uint64_t end_ms = now_ms() + START_MAX_MS;
    member_fixture_run();
    struct serving *first = member_fixture_member(1);
    core_advance_election(first->member.core, 2 * first->config->election_timeout_ms);
    loop_again(&first->loop);
    for (uint64_t id = 1; id <= cluster.options.running; id++) {
        while (!member_fixture_member(id)->served) {
            CHECK(now_ms() < end_ms, "a member does not become ready");
            advance_to_next_timer(end_ms);
        }
    }
}

/* --- stop --------------------------------------------------------------------------------------------------------- */

static void stop_member(uint64_t id)
{
    const uint64_t end_ms = now_ms() + STOP_MAX_MS;
    if (member_fixture_member(id) != NULL) {
        serve_stop(member_fixture_member(id));
        loop_again(&cluster.members[id - 1]->serving.loop);
        member_fixture_run();
    }
    while (member_fixture_member(id) != NULL) {
        CHECK(now_ms() < end_ms, "a member does not stop");
        advance_to_next_timer(end_ms);
    }
}

/* Frees what the server leaves to the end of its process. */
static void free_member(struct running *member)
{
    struct serving *serving = &member->serving;
    struct loop *loop = &serving->loop;
    serve_close(serving);
    /* A job of the thread pool may read these even now. AddressSanitizer reports it if they were freed. */
    CHECK(strlen(serving->member.wal_dir) > 0 && strlen(serving->member.generation.snap_dir) > 0);
    for (struct heap_node *timer; (timer = heap_min(&loop->timers)) != NULL;) {
        heap_remove(&loop->timers, timer);
        if (timer->key == 0) { /* the result of a job of the pool */
            container_of(timer, struct loop_timer, node)->fire(container_of(timer, struct loop_timer, node));
        }
    }
    list_init(&loop->hooks);
    loop_close(loop);
    free(serving->ports);
    free(serving->events.alarms);
    free(serving->scrub.repairs.log_path);
    arena_free(&serving->member.arena);
    config_free(&member->config);
    free(member);
}

void member_fixture_close(void)
{
    member_system.paused = 0;
    member_system.read_ns = 0;
    for (uint64_t id = 1; id <= MEMBER_FIXTURE_MAX; id++) {
        member_fixture_freeze(id, false);
    }
    member_fixture_check();
    for (uint64_t id = cluster.options.running; id >= 1; id--) {
        stop_member(id);
    }
    member_system.exiting = true;
    member_system_work(); /* a member may have stopped while the pool was paused */
    for (size_t i = 0; i < cluster.options.running; i++) {
        free_member(cluster.members[i]);
        cluster.members[i] = NULL;
    }
    arena_free(&cluster.arena);
    member_storage_close();
    member_system_close();
}
