/* The promise behind Kubernetes' fast GETs: after a read of a resource's prefix on any member, that resource's watch on
 * any member reaches the read's revision without another progress request. The watches of other resources get
 * nothing. */
#include "base/random.h"
#include "tests/support/cluster_fixture.h"
#include "tests/support/watch_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MEMBERS = 3, ROUNDS = 400, WRITE_MS = 30 };

struct scene {
    struct cluster_fixture cluster;
    struct random random;
    struct watch_stream *pods[MEMBERS], *nodes[MEMBERS];
};

static struct watch_stream *watch(struct core_fixture *bed, const char *key, const char *end)
{
    struct watch_stream *s = watch_stream_open(bed->hub, bed, bed->now_ms);
    watch_create(s,
                 &(struct watch_request){.key = bytes_str(key), .range_end = bytes_str(end), .progress_notify = true});
    return s;
}

/* Pulls the stream, and returns the revision of its last response, or 0. */
static int64_t pull(struct watch_stream *s)
{
    struct watch_out out = {0};
    struct buffer all = {0};
    struct arena arena = {0};
    const Etcdserverpb__WatchResponse *response;
    int64_t revision = 0;
    while (watch_pull(s, &out, SIZE_MAX)) {
    }
    watch_fixture_flatten(&out, &all);
    while ((response = watch_fixture_message(&all, &arena)) != NULL) {
        revision = response->header->revision;
    }
    watch_out_free(&out);
    buffer_free(&all);
    arena_free(&arena);
    return revision;
}

/* Advances by 1 ms, and keeps the last revision of each member's watch of pods in `reached`. */
static void tick(struct scene *t, int64_t reached[MEMBERS])
{
    cluster_fixture_advance(&t->cluster, 1);
    for (size_t i = 0; i < MEMBERS; i++) {
        int64_t revision = pull(t->pods[i]);
        if (revision != 0) {
            reached[i] = revision;
        }
    }
}

static void open_windows(struct scene *t, int64_t reached[MEMBERS])
{
    cluster_fixture_advance(&t->cluster, 200);
    for (size_t i = 0; i < MEMBERS; i++) {
        watch_progress(t->pods[i]);
        watch_progress(t->nodes[i]);
        core_fixture_run(&t->cluster.beds[i]);
    }
    tick(t, reached);
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_int_not_equal(pull(t->nodes[i]), 0);
    }
}

/* What the Range service does for kube-apiserver's request for the revision. */
struct revision_read {
    struct core_request barrier;
    struct core_fixture *bed;
    int64_t revision;
};

static void on_barrier(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    struct revision_read *read = barrier->owner;
    (void)response;
    assert_int_equal(error, 0);
    read->revision = kv_revision(read->bed->kv);
    core_key_read(read->bed->core, bytes_str("/registry/pods"), false);
}

/* One read among writes to a third resource. The reading member may be paused while it waits for the read index. */
static void run_round(struct scene *t, size_t leader)
{
    struct cluster_fixture *c = &t->cluster;
    struct bed_request puts[WRITE_MS];
    int64_t reached[MEMBERS] = {0};
    size_t reader = random_below(&t->random, MEMBERS);
    uint64_t read_at = random_below(&t->random, 10), pause_at = read_at + 1 + random_below(&t->random, 4);
    uint64_t resume_at = pause_at + random_below(&t->random, 12);
    struct revision_read read = {.barrier = {.done = on_barrier, .owner = &read}, .bed = &c->beds[reader]};
    c->delay_ms = 1 + random_below(&t->random, 2);
    open_windows(t, reached);
    for (uint64_t ms = 0; ms < 90; ms++) {
        if (ms < WRITE_MS && random_below(&t->random, 2) == 0) {
            assert_int_equal(core_fixture_put(&c->beds[leader], &puts[ms], "/registry/leases/a", "v", 0), 0);
        }
        if (ms == read_at) {
            assert_int_equal(core_key_barrier(read.bed->core, &read.barrier, bytes_str("/registry/pods")), 0);
        }
        c->paused[reader] = ms >= pause_at && ms < resume_at;
        tick(t, reached);
    }
    assert_int_not_equal(read.revision, 0);
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_in_range(reached[i], read.revision, INT64_MAX);
        assert_int_equal(pull(t->nodes[i]), 0);
    }
}

static void test_a_read_on_any_member_advances_only_its_resources_watches(void **state)
{
    (void)state;
    struct scene *t = mem_zalloc(sizeof *t);
    random_seed(&t->random, 1);
    cluster_fixture_open(&t->cluster, MEMBERS);
    size_t leader = cluster_fixture_ready(&t->cluster);
    for (size_t i = 0; i < MEMBERS; i++) {
        t->pods[i] = watch(&t->cluster.beds[i], "/registry/pods/", "/registry/pods0");
        t->nodes[i] = watch(&t->cluster.beds[i], "/registry/minions/", "/registry/minions0");
    }
    for (int round = 0; round < ROUNDS; round++) {
        run_round(t, leader);
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        watch_stream_close(t->pods[i]);
        watch_stream_close(t->nodes[i]);
    }
    cluster_fixture_close(&t->cluster);
    free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_read_on_any_member_advances_only_its_resources_watches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
