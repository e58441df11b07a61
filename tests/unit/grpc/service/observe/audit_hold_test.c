#include "grpc/service/observe/audit_hold.h"

#include "grpc/service/observe/audit.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int responses;

static void reply_encoded(struct call *call, struct bytes encoded, bool copied)
{
    (void)call;
    (void)copied;
    assert_true(bytes_equal(encoded, bytes_str("response")));
    responses++;
}

/* Responds to a call whose record ends at offset 100, while the log is written up to `safe`. */
static void respond(struct audit *audit, struct call *call, uint64_t safe)
{
    static const struct call_ops ops = {.reply_encoded = reply_encoded};
    static const struct call_route route = {.path = "/v3electionpb.Election/Campaign", .kind = CALL_UNARY};
    static struct services services;
    *audit = (struct audit){.level = AUDIT_WRITES, .strict = true, .end = 100};
    list_init(&audit->held);
    services.audit = audit;
    *call = (struct call){.ops = &ops, .route = &route};
    responses = 0;
    assert_true(audit_admit(&services, call, NULL));
    call->audited = true;
    audit_mark_written(audit, safe, NULL);
    call_reply_encoded(call, bytes_str("response"), true);
}

static void test_a_response_waits_for_its_record(void **state)
{
    (void)state;
    struct audit audit;
    struct call call;
    respond(&audit, &call, 0);
    audit_mark_written(&audit, 99, NULL);
    assert_int_equal(responses, 0);
    audit_mark_written(&audit, 100, NULL);
    assert_int_equal(responses, 1);
    arena_free(&call.arena);
}

static void test_a_response_does_not_wait_if_its_record_is_written(void **state)
{
    (void)state;
    struct audit audit;
    struct call call;
    respond(&audit, &call, 100);
    assert_int_equal(responses, 1);
    assert_true(list_empty(&audit.held));
    arena_free(&call.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_response_waits_for_its_record),
        cmocka_unit_test(test_a_response_does_not_wait_if_its_record_is_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
