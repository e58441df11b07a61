#include "grpc/service/observe/write_attribution.h"

#include "base/text/escape.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct bytes metadata(const struct call *call, struct bytes name)
{
    (void)call;
    return bytes_equal(name, bytes_str("user-agent")) ? bytes_str("tester") : (struct bytes){0};
}

static struct bytes other_metadata(const struct call *call, struct bytes name)
{
    (void)call;
    return bytes_equal(name, bytes_str("user-agent")) ? bytes_str("another") : (struct bytes){0};
}

static const struct call_ops ops = {.metadata = metadata}, other_ops = {.metadata = other_metadata};

static void note(struct write_attribution *a, int64_t revision, const char *peer, const char *user)
{
    const struct call call = {.ops = &ops, .peer = peer, .user = user};
    write_attribution_note(a, revision, &call);
}

static void test_each_revision_has_its_author(void **state)
{
    (void)state;
    struct write_attribution *a = write_attribution_new(1);
    note(a, 20, "10.0.0.1:1", NULL);
    note(a, 21, "10.0.0.2:1", NULL);
    note(a, 30, "10.0.0.1:1", "ann");
    note(a, 31, "10.0.0.1:1", "bob");
    assert_string_equal(write_attribution_find(a, 20)->address, "10.0.0.1:1");
    assert_string_equal(write_attribution_find(a, 20)->agent, "tester");
    assert_string_equal(write_attribution_find(a, 20)->user, "");
    assert_string_equal(write_attribution_find(a, 21)->address, "10.0.0.2:1");
    assert_string_equal(write_attribution_find(a, 30)->user, "ann");
    assert_string_equal(write_attribution_find(a, 31)->user, "bob");
    assert_null(write_attribution_find(a, 19));
    assert_null(write_attribution_find(a, 25));
    assert_null(write_attribution_find(a, 32));
    write_attribution_free(a);
}

/* A port that was another client's before; and sockets of Unix, whose clients all have one address. */
static void test_an_address_is_not_one_client(void **state)
{
    (void)state;
    struct write_attribution *a = write_attribution_new(1);
    static char long_name[2][600];
    const struct call calls[] = {
        {.ops = &ops, .peer = "10.0.0.1:1", .common_name = bytes_str("ann")},
        {.ops = &ops, .peer = "10.0.0.1:1", .common_name = bytes_str("bob")},
        {.ops = &ops, .peer = "10.0.0.1:1"},
        {.ops = &ops, .peer = "10.0.0.1:1", .user = long_name[0]},
        {.ops = &ops, .peer = "10.0.0.1:1", .user = long_name[1]},
        {.ops = &other_ops, .peer = "10.0.0.1:1"},
    };
    for (size_t i = 0; i < 2; i++) {
        memset(long_name[i], 'n', sizeof long_name[i] - 1);
        long_name[i][sizeof long_name[i] - 2] = (char)('0' + i);
    }
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        write_attribution_note(a, (int64_t)i + 1, &calls[i]);
    }
    assert_string_equal(write_attribution_find(a, 1)->name, "ann");
    assert_string_equal(write_attribution_find(a, 2)->name, "bob");
    assert_string_equal(write_attribution_find(a, 3)->name, "");
    assert_int_equal(strlen(write_attribution_find(a, 4)->user), ESCAPE_NAME);
    assert_ptr_not_equal(write_attribution_find(a, 4), write_attribution_find(a, 5));
    assert_string_equal(write_attribution_find(a, 5)->agent, "tester");
    assert_string_equal(write_attribution_find(a, 6)->agent, "another");
    write_attribution_free(a);
}

static void test_the_oldest_are_forgotten(void **state)
{
    (void)state;
    struct write_attribution *a = write_attribution_new(1);
    const int64_t most = 1 << 18;
    for (int64_t i = 1; i <= most + 10; i++) {
        char peer[32];
        snprintf(peer, sizeof peer, "%lld", (long long)(i % 5000)); /* more clients than are kept */
        note(a, i, peer, NULL);
    }
    assert_null(write_attribution_find(a, 10));
    assert_null(write_attribution_find(a, 11)); /* its revision is known, its author not any more */
    char newest[32];
    snprintf(newest, sizeof newest, "%lld", (long long)((most + 10) % 5000));
    assert_string_equal(write_attribution_find(a, most + 10)->address, newest);
    assert_non_null(write_attribution_find(a, most));
    write_attribution_free(a);
}

static void test_what_was_in_doubt_has_its_author_too(void **state)
{
    (void)state;
    struct write_attribution *a = write_attribution_new(1);
    const struct call call = {.ops = &ops, .peer = "10.0.0.3:1"};
    write_attribution_doubt(a, 77, &call, "Put");
    note(a, 20, "10.0.0.1:1", NULL);
    assert_null(write_attribution_late(a, 78, 21).author);
    assert_string_equal(write_attribution_late(a, 77, 22).method, "Put");
    assert_null(write_attribution_find(a, 21));
    assert_string_equal(write_attribution_find(a, 22)->address, "10.0.0.3:1");
    write_attribution_expiry(a, 23);
    assert_ptr_equal(write_attribution_find(a, 23), &AUTHOR_CLUSTER);
    write_attribution_free(a);
}

static void test_many_requests_can_be_in_doubt(void **state)
{
    (void)state;
    struct write_attribution *a = write_attribution_new(1);
    const struct call call = {.ops = &ops, .peer = "10.0.0.3:1"};
    for (uint64_t id = 1; id <= 70000; id++) {
        write_attribution_doubt(a, id, &call, "Put");
    }
    assert_true(write_attribution_late(a, 1, 2).forgotten);
    assert_non_null(write_attribution_late(a, 10000, 3).author);
    assert_false(write_attribution_late(a, 70001, 4).forgotten);
    write_attribution_free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_revision_has_its_author),
        cmocka_unit_test(test_an_address_is_not_one_client),
        cmocka_unit_test(test_the_oldest_are_forgotten),
        cmocka_unit_test(test_what_was_in_doubt_has_its_author_too),
        cmocka_unit_test(test_many_requests_can_be_in_doubt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
