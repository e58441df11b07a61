/* The errors for a bad cluster.yaml. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/log.h"
#include "cmd/kedgeutl/init/init_cluster.h"

/* Each puts its text into line 5 of a valid file. */
#define SETTING(text) "members: {a: 10.0.0.1}\nclients: [admin]\nsettings:\n  initial-cluster-token: t\n" text "\n"
#define MEMBER(text) "settings: {initial-cluster-token: t}\nclients: [admin]\nmembers:\n  m: 10.0.0.1\n" text "\n"
#define CLIENTS(text) "settings: {initial-cluster-token: t}\nmembers:\n  m: 10.0.0.1\n\nclients: " text "\n"

static void test_an_error_has_its_line_and_cause(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {SETTING("  quota-backend-byte: 1"), "did you mean quota-backend-bytes?"},
        {SETTING("  quota-backend-bytes: lots"), "8GiB"},
        {SETTING("  quota-backend-bytes:"), "no value"},
        {SETTING("  quota-backend-bytes:8GiB\n  log-level: info"), "':'"},
        {SETTING("quota-backend-bytes: 8GiB"), "indent it"},
        {SETTING("  pre-vote: maybe\n  strict-reconfig-check: maybe"), "pre-vote: expected true or false"},
        {SETTING("  heartbeat-interval: 1s\n  log-level: info"), "--election-timeout"},
        {SETTING("  backup-schedule: @daily"), "quotes"},
        {SETTING("  backup-schedule: often\n  backup-dir: /b"), "often"},
        {SETTING("  backup-log: 5s"), "needs --backup-dir"},
        {SETTING("  backup-dir: /var/lib/kedge/b"), "in the data directory"},
        {SETTING("  backup-dir: s3://key:hunter2@bucket"), "credentials"},
        {SETTING("  initial-cluster-token: u"), "also in line 4"},
        {SETTING("  Name: a"), "derives"},
        {SETTING("  advertise-client-urls: https://a:1"), "derives"},
        {SETTING("  force-new-cluster: true"), "every start"},
        {SETTING("  peer-transport-security: 1"), "expected a map"},
        {SETTING("  peer-transport-security: {alowed-cn: [a]}"), "allowed-cn?"},
        {SETTING("settings: {log-level: info}"), "also in line 3"},
        {SETTING("setings: {}"), "unknown key setings"},
        {SETTING("cert-days: 0"), "from 1 to"},
        {SETTING("extra-cas: /etc/ca.crt"), "relative"},
        {SETTING("\tlog-level: info"), "tab"},
        {SETTING(" log-level: info"), "expected key"},
        {SETTING("# caf\xe9 noir"), "UTF-8"},
        {SETTING("--- {a: b}"), "second YAML document"},
        {MEMBER("  m: 10.0.0.2"), "also in line 4"},
        {MEMBER("  b: 10.0.0.1"), "both use the address"},
        {MEMBER("  b: 10.0.0"), "neither"},
        {MEMBER("  b:"), "expected an address"},
        {MEMBER("  b: {adress: 10.0.0.2}"), "unknown key adress"},
        {MEMBER("  b: {address: 10.0.0.2, settings: {leader-priority: 101}}"), "between 0 and 100"},
        {MEMBER("  b: {address: 10.0.0.2, settings: {initial-advertise-peer-urls: 'https://c:1'}}"), "must include"},
        {MEMBER("  no: 10.0.0.2"), "quotes"},
        {MEMBER("  ../b: 10.0.0.2"), "must start with"},
        {MEMBER("  quota-backend-bytes: 8GiB"), "is a setting"},
        {CLIENTS("admin, app"), "a list"},
        {CLIENTS("[app]"), "must include admin"},
        {CLIENTS("[admin, Admin]"), "two clients"},
        {CLIENTS("[admin, kedge-member]"), "as a member"},
    };
    struct arena arena = {0};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct init_cluster cluster;
        const char *error = init_cluster_parse(&arena, bytes_str(cases[i][0]), &cluster);
        error = error == NULL ? "no error" : error;
        if (strncmp(error, "line 5: ", 8) != 0 || strstr(error, cases[i][1]) == NULL ||
            strstr(error, "hunter2") != NULL) {
            fail_msg("%sexpected line 5 and \"%s\", got: %s", cases[i][0], cases[i][1], error);
        }
    }
    arena_free(&arena);
}

static void test_a_file_that_is_cut_off_anywhere_is_refused(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct init_cluster cluster;
    assert_null(init_cluster_parse(&arena, bytes_str(SETTING("  quota-backend-bytes: 8GiB")), &cluster));
    const char *text = init_cluster_format(&arena, &cluster);
    for (size_t len = 0; len <= strlen(text); len++) {
        assert_int_equal(init_cluster_parse(&arena, bytes_of(text, len), &cluster) == NULL, len + 1 >= strlen(text));
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_error_has_its_line_and_cause),
        cmocka_unit_test(test_a_file_that_is_cut_off_anywhere_is_refused),
    };
    log_configure(LOG_FATAL, LOG_JSON);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
