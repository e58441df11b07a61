/* Configuration files: YAML's forms and limits, settings that must not be ignored, and secrets. tests/interop/config
 * compares the reader with etcd's. */
#include "base/text/yaml.h"
#include "server/config/flags.h"
#include "server/config/units.h"
#include "tests/support/captured.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first */
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define COUNT(rows) (sizeof(rows) / sizeof(rows)[0])
#define CLIENTS "client-transport-security: "
#define PEERS "peer-transport-security: "
#define HTTPS "listen-client-urls: https://127.0.0.1:1\nlisten-peer-urls: https://127.0.0.1:2\n"
#define PAIR "cert-file: c, key-file: k"

static char output[16384];
static struct config config;

/* Any of the three inputs may be NULL. */
struct row {
    const char *file;
    char *variable, *flag;
    const char *says;
};

static void expect(struct row row, int status)
{
    char path[] = "/tmp/kedge-config.XXXXXX", file_flag[64];
    FILE *file = fdopen(mkstemp(path), "w");
    assert_non_null(file);
    fputs(row.file == NULL ? "" : row.file, file);
    fclose(file);
    snprintf(file_flag, sizeof file_flag, "--config-file=%s", row.file == NULL ? "" : path);
    struct captured captured;
    captured_begin(&captured);
    config_free(&config);
    int got = config_load(&config, row.flag == NULL ? 2 : 3, (char *[]){"kedge", file_flag, row.flag, NULL},
                          (char *[]){row.variable, NULL});
    captured_end(&captured, output, sizeof output);
    unlink(path);
    if (got != status || (row.says != NULL && strstr(output, row.says) == NULL)) {
        fail_msg("status %d for %.200s, which should log \"%s\":\n%s", got, row.file == NULL ? "no file" : row.file,
                 row.says == NULL ? "" : row.says, output);
    }
}

static void starts(const char *file)
{
    expect((struct row){.file = file}, CONFIG_SERVE);
}

static void test_any_setting_for_the_log_s_length_selects_etcd_s_retention(void **state)
{
    (void)state;
    const char *files[] = {"max-wals: 5", "snapshot-count: 9999", "snapshot-catchup-entries: 5000"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        starts(files[i]);
        assert_true(config.etcd_log_retention);
    }
    starts("max-snapshots: 5\nsnapshot-count: 10000");
    assert_false(config.etcd_log_retention);
}

static void test_merge_keys_have_etcd_s_precedence(void **state)
{
    (void)state;
    starts(HTTPS PEERS "&tls {" PAIR ", client-cert-auth: true}\n" CLIENTS "{<<: *tls, cert-file: other}");
    assert_true(config.client_tls.cert_auth);
    assert_string_equal(config.client_tls.cert_file, "other");
    starts("a: &a {name: a, max-wals: 1}\nb: &b {<<: *a, name: b}\n<<: [*b, {name: c, max-wals: 2, max-learners: 3}]");
    assert_string_equal(config.name, "b");
    assert_int_equal(config.max_wals, 1);
    assert_int_equal(config.max_learners, 3);
    expect((struct row){.file = "name: a\n<<: {name: b}", .says = "overrides a key above it"}, CONFIG_SERVE);
    assert_string_equal(config.name, "b");
    starts("<<: {socket-options: {reuse-port: true}}\nsocket-options: {}");
    assert_false(config.reuse_port);
}

static void test_tags_numbers_lists_and_repeated_keys(void **state)
{
    (void)state;
    starts(
        "name: !!str yes\nmax-wals: !!int '7'\ndata-dir: !!binary ZGly\ninitial-cluster-token: 010\nwal-dir: 1234e567\n"
        "log-outputs: []\ninitial-cluster-state: ''\nlog-level: [x]\nlog-level: info\na: &x 1\nb: &x 2\nmax-learners: "
        "*x\n"
        "experimental-compact-hash-check-time: 1000000000\ncompact-hash-check-time: 2000000000\n" PEERS
        "{allowed-cn: ['Acme, Inc.', 7]}\n" PEERS "{" PAIR "}");
    assert_string_equal(config.name, "yes");
    assert_int_equal(config.max_wals, 7);
    assert_string_equal(config.data_dir, "dir");
    assert_string_equal(config.initial_cluster_token, "010");
    assert_string_equal(config.wal_dir, "1234e567");
    assert_string_equal(config.log_outputs.items[0], "default");
    assert_string_equal(config.initial_cluster_state, "new");
    assert_int_equal(config.max_learners, 2);
    assert_int_equal(config.compact_hash_check_ns, 2000000000);
    assert_int_equal(config.peer_tls.allowed_cn.count, 2);
    assert_string_equal(config.peer_tls.allowed_cn.items[1], "Acme, Inc.");
    assert_string_equal(config.peer_tls.cert_file, "c");
}

/* Returns the error for `first`, n times `repeated`, and `last`, or "". */
static const char *parse_repeated(const char *first, const char *repeated, size_t n, const char *last)
{
    struct buffer text = {0};
    struct yaml_file file;
    buffer_printf(&text, "%s", first);
    for (size_t i = 0; i < n; i++) {
        buffer_printf(&text, "%s", repeated);
    }
    buffer_printf(&text, "%s", last);
    config_free(&config);
    const char *error = yaml_parse(&file, &config.arena, buffer_bytes(&text));
    buffer_free(&text);
    assert_true(config.arena.total < (size_t)8 << 20);
    return error == NULL ? "" : error;
}

static void test_limits_apply_while_parsing(void **state)
{
    (void)state;
    assert_string_equal(parse_repeated("", "- ", YAML_MAX_DEPTH, "a"), "");
    assert_non_null(strstr(parse_repeated("", "- ", YAML_MAX_DEPTH + 1, "a"), "exceeded max depth of 32"));
    assert_non_null(strstr(parse_repeated("", "[", 100000, ""), "exceeded max depth"));
    assert_non_null(strstr(parse_repeated("", "{<<: ", 20000, ""), "exceeded max depth"));
    assert_non_null(strstr(parse_repeated("- &a [[[a]]]\n", "- ", YAML_MAX_DEPTH - 2, "*a"), "exceeded max depth"));
    assert_string_equal(parse_repeated("[", "a,", YAML_MAX_NODES - 1, "]"), "");
    assert_non_null(strstr(parse_repeated("[", "a,", YAML_MAX_NODES, "]"), "more than 10000 keys and values"));
    assert_non_null(strstr(parse_repeated("- &a [x]\n", "- &b [*a, *a]\n- &a [*b, *b]\n", 100, ""), "more than 10000"));
    assert_non_null(strstr(parse_repeated("- &a {x: 1}\n", "- &b {<<: [*a, *a]}\n- &a {<<: [*b, *b]}\n", 100, ""),
                           "more than 10000"));
    assert_non_null(strstr(parse_repeated("[&a ", "x", 100000, ", &b [*a, *a, *a, *a], *b, *b]"), "more than 1 MiB"));
    assert_non_null(strstr(parse_repeated("&a {<<: *a}", "", 0, ""), "contains itself"));
}

static void test_a_security_setting_without_effect_is_refused(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"client-cert-auth: true", NULL, NULL, "use the key client-transport-security.client-cert-auth"},
        {"peer-trusted-ca-file: ca", NULL, NULL, "use the key peer-transport-security.trusted-ca-file"},
        {CLIENTS "{client-cert-auht: true}", NULL, NULL, "security.client-cert-auht in line 1"},
        {CLIENTS "{client-cert-auth:true, a: b}", NULL, NULL, "security.client-cert-auth in line 1"},
        {CLIENTS "{crl-file: f}", NULL, NULL, "ClientTLSInfo.CRLFile"},
        {CLIENTS "{tls-min-version: TLS1.3}", NULL, NULL, "use the key tls-min-version"},
        {CLIENTS "{require-certificates: true}", NULL, NULL, "is not supported"},
        {CLIENTS "\nclient-cert-auth: true", NULL, NULL, "line 2"},
        {PEERS "{allowed_cns: [a]}", NULL, NULL, "peer-transport-security.allowed-cn"},
        {PEERS "{allowed-cn: ['']}", NULL, NULL, "the only name is empty"},
        {PEERS "{allowed-cn: [\"a\\0b\"]}", NULL, NULL, "NUL"},
        {"PeerTLSInfo: {AllowedCN: a}", NULL, NULL, "peer-transport-security.allowed-cn"},
        {"discovery-config: {client: {secure: {server-name: a}}}", NULL, NULL, "is not supported"},
        {"peer-transport-securty: &a {client-cert-auth: true}\n" CLIENTS "*a", NULL, NULL, "securty.client-cert-auth"},
        {"a: &a {client-cert-auth: true}\ntls: *a", NULL, NULL, "tls.client-cert-auth"},
        {"etcd: {cipher-suites: [TLS_AES_128_GCM_SHA256]}", NULL, NULL, "etcd.cipher-suites"},
        {"name: a\n---\n" CLIENTS "{trusted-ca-file: ca}\n[", NULL, NULL, "after the first YAML document"},
        {CLIENTS "{client-cert-auth: true, <<: {client-cert-auth: false}}", NULL, NULL, "above a merge key"},
        {CLIENTS "{client-cert-auth: true}\n<<: {" CLIENTS "{}}", NULL, NULL, "a merge key overrides its section"},
        {"audit_log: f", NULL, NULL, "use the key audit-log"},
        {"name: a", NULL, "--client-cert-auth", "--client-cert-auth next to a configuration file"},
        {"name: a", "ETCD_PEER_TRUSTED_CA_FILE=ca", NULL, "variable ETCD_PEER_TRUSTED_CA_FILE"},
        {NULL, "ETCD_CLIENT_CERT_AUHT=true", NULL, "use --client-cert-auth or ETCD_CLIENT_CERT_AUTH"},
        {NULL, "KEDGE_TRUSTED_CA_FILE=ca", NULL, "ETCD_TRUSTED_CA_FILE"},
        {NULL, "ETCD_CA_FILE=ca", NULL, "ETCD_TRUSTED_CA_FILE"},
        {CLIENTS "{trusted-ca-file: a}", "ETCD_TRUSTED_CA_FILE=b", NULL, "variable ETCD_TRUSTED_CA_FILE"},
        {"min-tls-version: VersionTLS13", NULL, NULL, "use the key tls-min-version"},
        {"cipher-suites: [a, b]", NULL, "--cipher-suites=a", "--cipher-suites next to a configuration file"},
        {"name: a", NULL, "--peer-cert-allowed-cn=a,", "--peer-cert-allowed-cn next to a configuration file"},
        {NULL, NULL, "--config=/dev/null", "use --config-file"},
        {NULL, "ETCD_AUDIT_LOG=f", NULL, "KEDGE_AUDIT_LOG"},
        {HTTPS CLIENTS "{auto-tls: true, trusted-ca-file: ca}\n" PEERS "{auto-tls: true}", NULL, NULL,
         "with --auto-tls"},
        {HTTPS CLIENTS "{" PAIR "}\n" PEERS "{" PAIR ", allowed-cn: [a]}", NULL, NULL, "no certificate is requested"},
        {"listen-client-urls: http://0.0.0.0:1\n" CLIENTS "{client-cert-auth: true}", NULL, NULL,
         "no client URL uses TLS"},
        {NULL, "ETCD_LISTEN_PEER_URLS=http://10.0.0.1:1", "--peer-client-cert-auth", "no peer URL uses TLS"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect(rows[i], 1);
    }
}

static void test_an_ignored_setting_that_weakens_nothing_starts(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {.file = PEERS "{ca-file: , peer-client-cert-auth: false, comment: hello}\nproxy: 'off'\nenable-v2: true"},
        {.file = PEERS "{ca-file: ca, trusted-ca-file: ca, peer-client-cert-auth: true}"},
        {.file = "client-cert-auth: true\nclient-cert-file: c\n" CLIENTS "{client-cert-auth: true}"},
        {.file = "x-tls: &tls {trusted-ca-file: a}\n" PEERS "{<<: *tls, trusted-ca-file: b}"},
        {.file = "name: a\n---\nname: b\n--- ["},
        {.file = CLIENTS "{trusted-ca-file: ca}",
         .variable = "ETCD_CLIENT_CERT_AUTH=true",
         .flag = "--trusted-ca-file=ca"},
        {.file = "name: a", .variable = "ETCD_AUTH_TOKEN_TTL=3600", .flag = "--tls-min-version=TLS1.2"},
        {.variable = "ETCD_CA_FILE=ca", .flag = "--trusted-ca-file=ca"},
        {.variable = "ETCD_CA_FILE=for-etcdctl", .flag = "--trusted-ca-file=ca"},
        {.variable = "ETCD_PEER_CA_FILE=other", .flag = "--peer-trusted-ca-file=ca"},
        {.variable = "ETCD_MIN_VERSION=3.4.13"},
        {.file = "min-tls-version: VersionTLS12"},
        {.file = "cipher-suites: [TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384]",
         .flag = "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"},
        {.file = "tls-min-version: TLS1.3", .flag = "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
        {.variable = "ETCD_PORT_2379_TCP=tcp://10.0.0.1:2379"},
        {.variable = "ETCDCTL_CA_FILE=ca"},
        {.variable = "ETCD_CLIENT_CRT_FILE=c"},
        {.variable = "ETCD_CLIENT_CERT_PATH=/etc/client.pem"},
        {.variable = "ETCD_CLIENT_SERVICE_PORT=2379"},
        {.file =
             "listen-client-urls: https://0.0.0.0:1,http://127.0.0.1:2\n" CLIENTS "{" PAIR ", client-cert-auth: true}"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect(rows[i], CONFIG_SERVE);
    }
}

static void test_no_secret_reaches_the_log(void **state)
{
    (void)state;
    static const struct {
        struct row row;
        int status;
    } rows[] = {
        {{.variable = "ETCD_ROOT_PASSWORD=HUNTER2", .says = "ETCD_ROOT_PASSWORD"}, CONFIG_SERVE},
        {{.file = "discovery-config: {client: {auth: {password:HUNTER2, a: }}}", .says = "auth.password"},
         CONFIG_SERVE},
        {{.file = "discovery-config: {client: {auth: {password: *HUNTER2}}}", .says = "unknown anchor"}, 1},
        {{.file = "discovery-config: {client: {auth: {password: !!int HUNTER2}}}", .says = "!!int"}, 1},
        {{.file = "backup-dir: s3://id:HUNTER2/x@bucket/a", .says = "--backup-dir"}, 1},
        {{.flag = "--backup-dir=s3://bucket/a?secret_key=HUNTER2", .says = "--backup-dir"}, 1},
        {{.flag = "--backup-encrypt=AGE-SECRET-KEY-1HUNTER2", .says = "--backup-encrypt"}, 1},
        {{.variable = "KEDGE_BACKUP_ENCRYPT=AGE-SECRET-KEY-1HUNTER2", .says = "--backup-encrypt"}, 1},
        {{.variable = "KEDGE_BACKUP_CREDENTIALS=id:HUNTER2", .says = "--backup-credentials"}, 1},
        {{.flag = "--listen-client-urls=ftp://ann:HUNTER2@127.0.0.1:1", .says = "listen-client-urls"}, 2},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect(rows[i].row, rows[i].status);
        if (strstr(output, "HUNTER2") != NULL) {
            fail_msg("a secret is in the log:\n%s", output);
        }
    }
}

static void test_a_new_cluster_can_be_forced_next_to_a_file(void **state)
{
    (void)state;
    static const struct {
        struct row row;
        bool forced;
    } cases[] = {
        {{.file = "name: a"}, false},
        {{.file = "name: a", .flag = "--force-new-cluster"}, true},
        {{.file = "name: a", .variable = "ETCD_FORCE_NEW_CLUSTER=true"}, true},
        {{.file = "name: a", .variable = "ETCD_FORCE_NEW_CLUSTER=false"}, false},
        {{.file = "force-new-cluster: false", .flag = "--force-new-cluster"}, true},
        {{.file = "force-new-cluster: false", .variable = "ETCD_FORCE_NEW_CLUSTER=true"}, true},
        {{.file = "force-new-cluster: true", .flag = "--force-new-cluster=false"}, true},
        {{.file = "force-new-cluster: true", .variable = "ETCD_FORCE_NEW_CLUSTER=false"}, true},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        expect(cases[i].row, CONFIG_SERVE);
        if (config.force_new_cluster != cases[i].forced) {
            fail_msg("case %zu: force_new_cluster is %d, expected %d", i, config.force_new_cluster, cases[i].forced);
        }
    }
}

static void test_sizes_and_durations_can_have_units(void **state)
{
    (void)state;
    starts("quota-backend-bytes: 8GiB\nmax-request-bytes: 1.5 MiB\nbackend-map-bytes: 1Ti\n"
           "backend-check-first-bytes: '500MB'\nbootstrap-defrag-threshold-megabytes: 1GiB\n"
           "corrupt-check-time: 1h30m\nheartbeat-interval: 250ms\nelection-timeout: 2.5s\nauth-token-ttl: 10m\n"
           "discovery-config: {client: {dial-timeout: 3s}}");
    assert_int_equal(config.quota_backend_bytes, INT64_C(8) << 30);
    assert_int_equal(config.max_request_bytes, 1572864);
    assert_int_equal(config.backend_map_bytes, UINT64_C(1) << 40);
    assert_int_equal(config.backend_check_first_bytes, 500000000);
    assert_int_equal(config.defrag_threshold_mb, 1024);
    assert_int_equal(config.corrupt_check_ns, INT64_C(5400000000000));
    assert_int_equal(config.heartbeat_interval_ms, 250);
    assert_int_equal(config.election_timeout_ms, 2500);
    assert_int_equal(config.auth_token_ttl_s, 600);
    assert_int_equal(config.discovery.dial_timeout_ns, INT64_C(3000000000));
    starts("experimental-bootstrap-defrag-threshold-megabytes: 2GiB");
    assert_int_equal(config.defrag_threshold_mb, 2048);
}

static void test_flags_and_variables_take_the_same_units(void **state)
{
    (void)state;
    expect((struct row){.flag = "--quota-backend-bytes=8GiB", .variable = "ETCD_ELECTION_TIMEOUT=2.5s"}, CONFIG_SERVE);
    assert_int_equal(config.quota_backend_bytes, INT64_C(8) << 30);
    assert_int_equal(config.election_timeout_ms, 2500);
    expect((struct row){.flag = "--max-request-bytes=0x1B"}, CONFIG_SERVE);
    assert_int_equal(config.max_request_bytes, 27);
    expect((struct row){.flag = "--quota-backend-bytes=8gb", .says = "a size such as 8GiB"}, 2);
    expect((struct row){.variable = "ETCD_HEARTBEAT_INTERVAL=1500us", .says = "whole milliseconds"}, 1);
}

static void test_an_unquoted_schedule_gets_advice(void **state)
{
    (void)state;
    expect((struct row){.file = "name: a\nbackup-schedule: @daily\n", .says = "in quotes"}, 1);
    expect((struct row){.file = "name: a\nbackup-schedule: */5 * * * *\n", .says = "in quotes"}, 1);
}

static void test_a_unit_that_is_unclear_or_does_not_fit_is_refused(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"quota-backend-bytes: 8gb", "a size such as 8GiB"},
        {"quota-backend-bytes: 1,5GiB", "a size such as 8GiB"},
        {"quota-backend-bytes: 30s", "a size such as 8GiB"},
        {"quota-backend-bytes: -1GiB", "a size such as 8GiB"},
        {"quota-backend-bytes: 1.5B", "a size such as 8GiB"},
        {"quota-backend-bytes: 16777217TiB", "a size such as 8GiB"}, /* 1 TiB after an overflow */
        {"quota-backend-bytes: '8'", "without quotes"},
        {"backend-map-bytes: 8gb", "a size such as 8GiB"},
        {"bootstrap-defrag-threshold-megabytes: 100MB", "whole MiB"},
        {"heartbeat-interval: 1500us", "whole milliseconds"},
        {"election-timeout: -1s", "whole milliseconds"},
        {"auth-token-ttl: 500ms", "whole seconds"},
        {"corrupt-check-time: 1GiB", "a duration such as"},
        {"scrub-interval: 7d", "a duration such as"},
        {"snapshot-count: 10k", "a non-negative integer"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect((struct row){.file = rows[i][0], .says = rows[i][1]}, 1);
    }
}

static void test_every_flag_for_a_size_or_a_time_takes_units(void **state)
{
    (void)state;
    static const char *const endings[] = {"bytes", "-interval", "-timeout", "-time", "-duration", "-ttl"};
    for (const struct flag_info *flag = flag_table; flag < flag_table + flag_count; flag++) {
        for (size_t i = 0; flag->type != FLAG_IGNORED && i < COUNT(endings); i++) {
            if (strstr(flag->name, endings[i]) != NULL && units_expected(flag) == NULL) {
                fail_msg("%s takes no unit: add it to server/config/units.c", flag->name);
            }
        }
    }
}

static void test_a_misspelled_key_or_variable_gets_a_suggestion(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {"quota-backend-byte: 1", NULL, NULL, "did you mean quota-backend-bytes?"},
        {"data_dir: d", NULL, NULL, "did you mean data-dir?"},
        {"selfHeal: 'off'", NULL, NULL, "did you mean self-heal?"},
        {"socket-option: {}", NULL, NULL, "did you mean socket-options?"},
        {"reuse-port: true", NULL, NULL, "did you mean socket-options.reuse-port?"},
        {"peer-cert-file: c", NULL, NULL, "did you mean peer-transport-security.cert-file?"},
        {PEERS "{cert-fiel: c}", NULL, NULL, "did you mean peer-transport-security.cert-file?"},
        {PEERS "{data-dir: d}", NULL, NULL, "did you mean data-dir?"},
        {"PeerTLSInfo: {CertFile: c}", NULL, NULL, "did you mean peer-transport-security.cert-file?"},
        {"key-file: k", NULL, NULL, "security.key-file (for clients) or peer-transport-security.key-file (for peers)?"},
        {NULL, "ETCD_SELF_HEAL=off", NULL, "did you mean KEDGE_SELF_HEAL?"},
        {"name: a", "ETCD_SELF_HEAL=off", NULL, "did you mean KEDGE_SELF_HEAL?"},
        {NULL, "KEDGE_SELF_HAEL=off", NULL, "did you mean KEDGE_SELF_HEAL?"},
        {NULL, "KEDGE_DATA_DIR=d", NULL, "did you mean ETCD_DATA_DIR?"},
        {NULL, "ETCD_LISTEN_CLIENT_URL=u", NULL, "did you mean ETCD_LISTEN_CLIENT_URLS?"},
        {"name: a", "KEDGE_DATA_DIR=d", NULL, "did you mean the key data-dir in the configuration file?"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect(rows[i], CONFIG_SERVE);
    }
}

static void test_no_suggestion_names_a_setting_that_would_not_work(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {.file = "comment: a\nconfig-fiel: b\nraft-read-timeout: 5\nsnapshots: 1"},
        {.file = "name: a", .variable = "ETCD_DATA_DRI=d"},
        {.variable = "KEDGE_CHECK_CONFIG=true"},
        {.variable = "KEDGE_SERVICE_HOST=10.0.0.1"},
        {.variable = "ETCD_SNAPSHOTS=1"},
        {.variable = "ETCD_NAME="},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect(rows[i], CONFIG_SERVE);
        if (strstr(output, "did you mean") != NULL) {
            fail_msg("row %zu got a suggestion:\n%s", i, output);
        }
    }
}

/* Advice for the clients' section alone would take the restriction off the peer port. */
static void test_a_tls_key_outside_its_section_may_be_for_either_side(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {PEERS "\n  auto-tls: false\nallowed-cn: [a]", NULL, NULL,
         "use the key client-transport-security.allowed-cn (for clients) or peer-transport-security.allowed-cn"},
        {"trusted-ca-file: ca", NULL, NULL, "or peer-transport-security.trusted-ca-file (for peers) in the"},
        {"client-cert-auth: true", NULL, NULL, "or peer-transport-security.client-cert-auth (for peers) in the"},
        {"crl-file: f", NULL, NULL, "or PeerTLSInfo.CRLFile (for peers) in the"},
        {"client-crl-file: f", NULL, NULL, "use the key ClientTLSInfo.CRLFile in the"},
        {CLIENTS "{allowed_cn: [a]}", NULL, NULL, "use the key client-transport-security.allowed-cn in the"},
        {NULL, "ETCD_ALLOWED_CN=a", NULL, "or --peer-cert-allowed-cn (for peers)"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        expect(rows[i], 1);
    }
}

static int free_config(void **state)
{
    (void)state;
    config_free(&config);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_setting_for_the_log_s_length_selects_etcd_s_retention),
        cmocka_unit_test(test_merge_keys_have_etcd_s_precedence),
        cmocka_unit_test(test_tags_numbers_lists_and_repeated_keys),
        cmocka_unit_test(test_limits_apply_while_parsing),
        cmocka_unit_test(test_a_security_setting_without_effect_is_refused),
        cmocka_unit_test(test_an_ignored_setting_that_weakens_nothing_starts),
        cmocka_unit_test(test_sizes_and_durations_can_have_units),
        cmocka_unit_test(test_flags_and_variables_take_the_same_units),
        cmocka_unit_test(test_an_unquoted_schedule_gets_advice),
        cmocka_unit_test(test_a_unit_that_is_unclear_or_does_not_fit_is_refused),
        cmocka_unit_test(test_every_flag_for_a_size_or_a_time_takes_units),
        cmocka_unit_test(test_a_misspelled_key_or_variable_gets_a_suggestion),
        cmocka_unit_test(test_no_suggestion_names_a_setting_that_would_not_work),
        cmocka_unit_test(test_a_tls_key_outside_its_section_may_be_for_either_side),
        cmocka_unit_test(test_no_secret_reaches_the_log),
        cmocka_unit_test(test_a_new_cluster_can_be_forced_next_to_a_file),
    };
    return cmocka_run_group_tests(tests, NULL, free_config);
}
