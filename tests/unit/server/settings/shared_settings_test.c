/* Which command lines count as different settings. */
#include "server/config/flags.h"
#include "server/settings/shared_settings.h"
#include "snapshot/stream/age.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define BACKUPS "--backup-dir=/b|"
#define TLS                                                                                                            \
    "--listen-client-urls=https://127.0.0.1:1|--advertise-client-urls=https://127.0.0.1:1|--cert-file=c|--key-file=k|"
#define MUTUAL TLS "--trusted-ca-file=ca|--client-cert-auth|"

static struct arena arena;

/* The arguments are separated by "|". */
static Kedgepb__Vitals settings_of(const char *arguments, bool auth_enabled)
{
    char *argv[32] = {"kedge", "--name=a", "--data-dir=a"};
    int argc = 3;
    for (char *rest = arena_printf(&arena, "%s", arguments); rest != NULL && *rest != '\0';) {
        argv[argc++] = strsep(&rest, "|");
    }
    struct config config = {0};
    const char *error = config_load_for_tool(&config, argc, argv, (char *[]){NULL});
    if (error != NULL) {
        fail_msg("%s: %s", arguments, error);
    }
    Kedgepb__Vitals vitals = KEDGEPB__VITALS__INIT;
    shared_settings_report((struct shared_settings){.config = &config, .auth_enabled = auth_enabled}, &vitals, &arena);
    config_free(&config);
    return vitals;
}

/* A harmless difference is in parentheses. */
static void expect(const char *first, const char *second, bool auth_enabled, const char *expected)
{
    const Kedgepb__Vitals a = settings_of(first, auth_enabled), b = settings_of(second, auth_enabled);
    const char *got = "";
    for (size_t i = 0; i < a.n_settings; i++) {
        for (size_t j = 0; j < b.n_settings; j++) {
            const Kedgepb__Setting *x = a.settings[i], *y = b.settings[j];
            if (strcmp(x->name, y->name) == 0 && x->hash != y->hash) {
                assert_string_not_equal(x->value, y->value);
                got = arena_printf(&arena, x->must_agree || y->must_agree ? "%s%s" : "%s(%s)", got, x->name);
            }
        }
    }
    if (strcmp(got, expected) != 0) {
        fail_msg("%s against %s: expected \"%s\", got \"%s\"", first, second, expected, got);
    }
}

static void test_values_with_the_same_effect_are_equal(void **state)
{
    static const char *const pairs[][2] = {
        {"",
         "--quota-backend-bytes=2147483648|--auth-token-ttl=0|--bcrypt-cost=1|--watch-progress-notify-interval=10m"},
        {"", "--leader-priority=0|--wal-dir=w|--log-level=warn|--feature-gates=SetMemberLocalAddr=true"},
        {"", "--backup-keep=1|--audit=all|--auto-compaction-mode=revision|--compact-hash-check-time=1h"},
        {"--quota-backend-bytes=-1", "--quota-backend-bytes=-2"},
        {"--auto-compaction-retention=1", "--auto-compaction-retention=60m"},
        {"--audit-log=a", "--audit-log=b"},
        {"--backup-dir=/a/b", "--backup-dir=/a//./c/../b/"},
        {"--backup-dir=s3://bucket/a", "--backup-dir=s3://bucket/a/?region=eu-west-1|--backup-credentials=env"},
        {"--backup-dir=s3://bucket/a?endpoint=https://h&lock=1d",
         "--backup-dir=s3://bucket/a?lock=24h&endpoint=https://h/"},
        {BACKUPS "--backup-schedule=60m", BACKUPS "--backup-schedule=@hourly"},
        {BACKUPS "--backup-schedule=15m", BACKUPS "--backup-schedule=*/15 * * * *"},
        {BACKUPS "--backup-schedule=6h", BACKUPS "--backup-schedule=0 0,6,12,18 * * *"},
        {BACKUPS "--backup-schedule=@weekly", BACKUPS "--backup-schedule=0 0 * * 7"},
        {BACKUPS "--backup-keep=7", BACKUPS "--backup-keep=last=7"},
        {BACKUPS, BACKUPS "--backup-keep=weekly=4,daily=7,hourly=24,last=7"},
        {MUTUAL, MUTUAL "--listen-client-urls=https://127.0.0.1:1,http://127.0.0.1:2"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        expect(pairs[i][0], pairs[i][1], true, "");
    }
}

static void test_a_difference_is_reported_under_one_name(void **state)
{
    static const char *const rows[][3] = {
        {"", "--quota-backend-bytes=2147483649", "quota-backend-bytes"},
        {"", "--max-request-bytes=1000", "max-request-bytes"},
        {"", "--election-timeout=2000", "election-timeout"},
        {"", "--auto-compaction-retention=5|--auto-compaction-mode=revision", "auto-compaction-retention"},
        {"", "--self-heal=off", "(self-heal)"},
        {"", "--auth-token-ttl=5", "(auth-token-ttl)"},
        {"", BACKUPS "--backup-log=1s|--backup-keep=1", "backup-dir"},
        {BACKUPS, "--backup-dir=/c", "backup-dir"},
        {BACKUPS "--backup-log=1s", "--backup-dir=/c|--backup-log=1s", "(backup-dir)"},
        {"--backup-dir=s3://bucket/a", "--backup-dir=s3://bucket/a?lock=1d", "backup-dir"},
        {BACKUPS, BACKUPS "--backup-keep=all", "backup-keep"},
        {BACKUPS "--backup-keep=7", BACKUPS "--backup-keep=7,wal=7d", "backup-keep"},
        {BACKUPS "--backup-keep=all,wal=1d", BACKUPS "--backup-keep=all,wal=7d", "backup-keep"},
        {BACKUPS "--backup-schedule=7m", BACKUPS "--backup-schedule=*/7 * * * *", "backup-schedule"},
        {MUTUAL, TLS, "client-cert-auth"},
        {MUTUAL, TLS "--trusted-ca-file=ca", "(client-cert-auth)"},
        {MUTUAL, MUTUAL "--listen-client-urls=https://127.0.0.1:1,http://0.0.0.0:2", "client-cert-auth"},
        {MUTUAL, MUTUAL "--client-crl-file=crl", "client-crl-file"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        expect(rows[i][0], rows[i][1], false, rows[i][2]);
    }
    expect("", "--auth-token-ttl=5", true, "auth-token-ttl");
    expect(MUTUAL, TLS "--trusted-ca-file=ca", true, "client-cert-auth");
}

static void test_recipients_are_a_set(void **state)
{
    const char *identity, *a, *b;
    (void)state;
    age_key_generate(&arena, &identity, &a);
    age_key_generate(&arena, &identity, &b);
    const char *both = arena_printf(&arena, BACKUPS "--backup-encrypt=%s,%s", a, b);
    expect(both, arena_printf(&arena, BACKUPS "--backup-encrypt=%s,%s,%s", b, a, b), false, "");
    expect(both, arena_printf(&arena, BACKUPS "--backup-encrypt=%s", a), false, "backup-encrypt");
    expect(both, BACKUPS, false, "backup-encrypt");
}

/* A changed hash would be a false finding during an upgrade. Only a newly marked flag may change this sum. */
static void test_hashes_are_stable(void **state)
{
    const Kedgepb__Vitals vitals = settings_of(
        MUTUAL BACKUPS "--backup-schedule=1h|--audit-log=a|--auto-compaction-retention=1|--feature-gates=AllAlpha=true",
        true);
    uint32_t sum = 0;
    (void)state;
    for (size_t i = 0; i < vitals.n_settings; i++) {
        sum += vitals.settings[i]->hash;
    }
    assert_int_equal(sum, 0x0f4be77f);
}

static int tear_down(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_with_the_same_effect_are_equal),
        cmocka_unit_test(test_a_difference_is_reported_under_one_name),
        cmocka_unit_test(test_recipients_are_a_set),
        cmocka_unit_test(test_hashes_are_stable),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
