/* Which clients' certificates are overdue for renewal, on a fake clock. */
#include "base/net/tls/tls_callers.h"

#include "base/random.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)
#define YEAR (365 * DAY)

static struct tls_callers callers;
static struct tls_expiring list;
static int64_t now;

static int reset(void **state)
{
    (void)state;
    callers.count = 0;
    now = 57 * YEAR;
    return 0;
}

static struct tls_caller issue(const char *name, int64_t lifetime, int64_t left)
{
    struct tls_caller caller = {.validity = {.not_before = now + left - lifetime, .not_after = now + left}};
    snprintf(caller.name, sizeof caller.name, "%s", name);
    return caller;
}

static struct tls_caller handshake(struct tls_caller caller, int host)
{
    snprintf(caller.host, sizeof caller.host, "%d", host);
    caller.seen_s = now;
    tls_callers_remember(&callers, &caller);
    return caller;
}

/* Fills `list`, and returns the number of overdue clients. `connection` may be NULL. */
static size_t overdue(const struct tls_caller *connection)
{
    list = (struct tls_expiring){.now_s = now};
    for (size_t i = 0; i < callers.count; i++) {
        tls_expiring_offer(&list, &callers.items[i], false);
    }
    if (connection != NULL) {
        tls_expiring_offer(&list, connection, true);
    }
    tls_expiring_drop_renewing(&list, &callers);
    size_t count = 0;
    while (count < list.count && list.items[count].overdue) {
        count++;
    }
    return count;
}

static void test_an_open_connection_is_reported_until_it_closes(void **state)
{
    (void)state;
    const struct tls_caller connection = handshake(issue("api", YEAR, YEAR), 1);
    now += YEAR - 30 * DAY;
    assert_int_equal(overdue(&connection), 0);
    now++;
    assert_int_equal(overdue(&connection), 1);
    handshake(issue("api", YEAR, YEAR), 1);
    now += 40 * DAY;
    assert_int_equal(overdue(&connection), 1);
    assert_int_equal(overdue(NULL), 0);
}

static void test_a_daily_job_is_reported_between_runs_and_after_the_expiry(void **state)
{
    (void)state;
    const struct tls_caller job = issue("job", YEAR, 5 * DAY);
    for (int hour = 0; hour <= 6 * 24; hour++, now += HOUR) {
        if (hour % 24 == 0 && now < job.validity.not_after) {
            handshake(job, 1);
        }
        assert_int_equal(overdue(NULL), 1);
    }
    assert_int_equal(overdue(NULL), 0);
}

static void test_pods_displace_nobody_and_one_renewal_clears_them_all(void **state)
{
    (void)state;
    const struct tls_caller job = issue("job", YEAR, 5 * DAY);
    handshake(issue("other", YEAR, 9 * DAY), 0);
    for (int pod = 1; pod < 1000; pod++, now += 60) {
        handshake(job, pod);
    }
    assert_int_equal(overdue(NULL), 9);
    handshake(issue("job", YEAR, YEAR), 1000);
    assert_int_equal(overdue(NULL), 1);
    assert_string_equal(list.items[0].caller.name, "other");
}

static void test_a_renewed_client_does_not_hide_its_namesake(void **state)
{
    (void)state;
    const struct tls_caller old = issue("api", YEAR, 5 * DAY), renewed = issue("api", YEAR, YEAR);
    handshake(renewed, 1);
    handshake(old, 1);
    handshake(old, 2);
    handshake(issue("api", YEAR, 6 * DAY), 3);
    handshake(renewed, 1);
    handshake(renewed, 4);
    assert_int_equal(overdue(NULL), 3);
    handshake(renewed, 2);
    assert_int_equal(overdue(NULL), 2);
    now += HOUR;
    assert_int_equal(overdue(NULL), 1);
    assert_string_equal(list.items[0].caller.host, "3");
}

static void test_a_short_lived_certificate_is_listed_until_a_renewal_is_seen(void **state)
{
    (void)state;
    const struct tls_caller connection = handshake(issue("api", DAY, DAY), 1);
    assert_int_equal(overdue(&connection), 0);
    assert_int_equal(list.count, 1);
    assert_true(list.items[0].connected);
    now += 16 * HOUR;
    handshake(issue("api", DAY, DAY), 1);
    assert_int_equal(overdue(&connection), 0);
    assert_int_equal(list.count, 0);
}

static void test_a_client_that_renews_is_overdue_only_when_it_stops(void **state)
{
    (void)state;
    struct random random;
    random_seed(&random, 1);
    for (int run = 0; run < 100; run++) {
        reset(NULL);
        const int64_t lifetime = 600 + (int64_t)random_below(&random, 7 * DAY);
        const int64_t renewal_age = lifetime * (50 + (int64_t)random_below(&random, 41)) / 100;
        struct tls_caller file = issue("api", lifetime, lifetime), connection = handshake(file, 0);
        for (int step = 0; step < 600; step++) {
            now += (int64_t)random_below(&random, (uint64_t)lifetime / 3);
            file = now >= file.validity.not_before + renewal_age ? issue("api", lifetime, lifetime) : file;
            const uint64_t event = random_below(&random, 500);
            if (event == 0) { /* the member restarts */
                callers.count = 0;
                connection = handshake(file, 0);
            } else if (event < 400) {
                handshake(file, run % 2 == 0 ? 0 : step);
            }
            assert_int_equal(overdue(&connection), 0);
        }
        now = file.validity.not_after - lifetime / 11;
        handshake(file, 0);
        assert_int_equal(overdue(&connection), 1);
    }
}

static void test_a_crowd_leaves_the_first_to_expire_and_the_users_of_an_old_ca(void **state)
{
    (void)state;
    enum { CROWD = 3000, COPRIME = 1237 };
    for (int i = 0; i < CROWD; i++) {
        struct tls_caller legacy = issue("legacy", YEAR, YEAR);
        legacy.old_ca = true;
        handshake(i < 300 ? legacy : issue("short", HOUR, HOUR - i), i);
        handshake(issue("node", YEAR, DAY + i * COPRIME % CROWD), i);
    }
    assert_int_equal(overdue(NULL), TLS_CALLERS_LISTED);
    for (int i = 0; i < TLS_CALLERS_LISTED; i++) {
        assert_int_equal(list.items[i].caller.validity.not_after, now + DAY + i);
    }
    size_t old = 0;
    for (size_t i = 0; i < callers.count; i++) {
        old += callers.items[i].old_ca;
    }
    assert_int_equal(old, TLS_CALLERS_LISTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_open_connection_is_reported_until_it_closes, reset),
        cmocka_unit_test_setup(test_a_daily_job_is_reported_between_runs_and_after_the_expiry, reset),
        cmocka_unit_test_setup(test_pods_displace_nobody_and_one_renewal_clears_them_all, reset),
        cmocka_unit_test_setup(test_a_renewed_client_does_not_hide_its_namesake, reset),
        cmocka_unit_test_setup(test_a_short_lived_certificate_is_listed_until_a_renewal_is_seen, reset),
        cmocka_unit_test_setup(test_a_client_that_renews_is_overdue_only_when_it_stops, reset),
        cmocka_unit_test_setup(test_a_crowd_leaves_the_first_to_expire_and_the_users_of_an_old_ca, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
