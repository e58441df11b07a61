/* One list says what each method needs, and no method is served without its row. */
#include "base/log.h"
#include "grpc/service/access.h"
#include "grpc/service/services.h"
#include "kv/rpc.pb-c.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

struct bed {
    struct loop loop;
    struct server *server;
    struct services services;
};

static void open_bed(struct bed *bed)
{
    *bed = (struct bed){0};
    loop_init(&bed->loop);
    bed->server = server_new(&bed->loop, &(struct server_options){0});
    bed->services = (struct services){.loop = &bed->loop};
    /* Without a core, as in the gRPC proxy: a service must register its methods and do nothing else. */
    static void (*const each[])(struct services *, struct server *) = {
        service_kv,   service_watch, service_lease,    service_cluster, service_maintenance,
        service_auth, service_lock,  service_election, service_health,  service_insight};
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        each[i](&bed->services, bed->server);
    }
}

static void close_bed(struct bed *bed)
{
    server_free(bed->server);
    access_free(&bed->services);
    loop_close(&bed->loop);
}

/* Registering what is served is the test: a method without a row ends the program. */
static void test_each_method_that_is_served_has_a_row(void **state)
{
    (void)state;
    static const char *const some[] = {
        "/etcdserverpb.KV/Txn",          "/etcdserverpb.Watch/Watch",          "/etcdserverpb.Lease/LeaseKeepAlive",
        "/etcdserverpb.Auth/UserAdd",    "/etcdserverpb.Maintenance/Snapshot", "/v3lockpb.Lock/Lock",
        "/v3electionpb.Election/Observe"};
    struct bed bed;
    open_bed(&bed);
    for (size_t i = 0; i < sizeof some / sizeof some[0]; i++) {
        void *door = NULL;
        const struct call_route *route = server_find(bed.server, bytes_str(some[i]), &door);
        assert_non_null(route);
        assert_ptr_equal(route, door); /* what stands in the table is its door */
        assert_non_null(access_find(some[i]));
    }
    void *door = NULL;
    assert_null(server_find(bed.server, bytes_str("etcdserverpb.KV/Range"), &door)); /* CVE-2026-33186 */
    close_bed(&bed);
}

static void forgotten(void *service, struct call *call, const ProtobufCMessage *message)
{
    (void)service;
    (void)call;
    (void)message;
}

static void test_a_method_without_a_row_ends_the_program(void **state)
{
    (void)state;
    static const struct call_route routes[] = {{"/etcdserverpb.KV/Forgotten", CALL_UNARY, CALL_NORMAL,
                                                &etcdserverpb__range_request__descriptor,
                                                &etcdserverpb__range_response__descriptor, forgotten, NULL}};
    assert_null(access_find(routes[0].path));
    struct bed bed;
    open_bed(&bed);
    fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        close(STDERR_FILENO);
        access_route(&bed.services, bed.server, routes, 1, NULL);
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    close_bed(&bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_method_that_is_served_has_a_row),
        cmocka_unit_test(test_a_method_without_a_row_ends_the_program),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
