/* Flags, variables and what is made of them. Errors go to stderr, which stays visible: a test that fails tells why. */
#include "cmd/man/pages.h"
#include "server/config/config.h"
#include "server/config/flags.h"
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

#define MAX_ARGS 16

/* What the last load wrote to stdout and stderr. */
static char output[32768];
static struct config config;

static int load(char **argv, char **env)
{
    int argc = 0;
    struct captured captured;
    while (argv[argc] != NULL) {
        argc++;
    }
    captured_begin(&captured);
    config_free(&config);
    int status = config_load(&config, argc, argv, env);
    captured_end(&captured, output, sizeof output);
    return status;
}

#define LOAD(...) load((char *[]){"kedge", __VA_ARGS__, NULL}, (char *[]){NULL})
#define LOAD_ENV(env, ...) load((char *[]){"kedge", __VA_ARGS__, NULL}, (char *[]){env, NULL})

#define assert_says(text)                                                                                              \
    do {                                                                                                               \
        if (strstr(output, text) == NULL) {                                                                            \
            fail_msg("expected \"%s\" in:\n%s", text, output);                                                         \
        }                                                                                                              \
    } while (0)

static void test_defaults_are_etcd_s(void **state)
{
    (void)state;
    assert_int_equal(load((char *[]){"kedge", NULL}, (char *[]){NULL}), CONFIG_SERVE);
    assert_string_equal(config.name, "default");
    assert_string_equal(config.data_dir, "default.etcd");
    assert_string_equal(config.wal_dir, "");
    assert_string_equal(url_list_text(&config.arena, &config.listen_client_urls), "http://localhost:2379");
    assert_string_equal(url_list_text(&config.arena, &config.listen_peer_urls), "http://localhost:2380");
    assert_string_equal(url_list_text(&config.arena, &config.advertise_client_urls), "http://localhost:2379");
    assert_int_equal(config.listen_metrics_urls.count, 0);
    assert_int_equal(config.snapshot_count, 10000);
    assert_int_equal(config.heartbeat_interval_ms, 100);
    assert_int_equal(config.election_timeout_ms, 1000);
    assert_int_equal(config.quota_backend_bytes, INT64_C(2) << 30);
    assert_int_equal(config.backend_batch_interval_ns, 0);
    assert_int_equal(config.max_txn_ops, 128);
    assert_int_equal(config.max_request_bytes, 1572864);
    assert_int_equal(config.max_concurrent_streams, UINT32_MAX);
    assert_int_equal(config.grpc_keepalive_interval_ns, INT64_C(7200000000000));
    assert_int_equal(config.watch_progress_notify_interval_ns, INT64_C(600000000000));
    assert_true(config.strict_reconfig_check && config.pre_vote && config.enable_grpc_gateway);
    assert_string_equal(config.watch_progress, "prompt");
    assert_false(config.unsafe_no_fsync);
    assert_string_equal(config.cors.items[0], "*");
    assert_int_equal(config.io_threads, 0);
    assert_null(config_check_bootstrap(&config));
    assert_string_equal(config_self(&config)->peer_urls.items[0].text, "http://localhost:2380");
}

static void test_flags_in_all_forms_of_go(void **state)
{
    (void)state;
    assert_int_equal(LOAD("-name", "a", "--data-dir=d", "-max-wals=0x10", "--pre-vote=f", "--unsafe-no-fsync",
                          "--grpc-keepalive-min-time", "1m30s", "--quota-backend-bytes=-1"),
                     CONFIG_SERVE);
    assert_string_equal(config.name, "a");
    assert_string_equal(config.data_dir, "d");
    assert_int_equal(config.max_wals, 16);
    assert_false(config.pre_vote);
    assert_true(config.unsafe_no_fsync);
    assert_int_equal(config.grpc_keepalive_min_time_ns, INT64_C(90000000000));
    assert_int_equal(config.quota_backend_bytes, -1);
    assert_string_equal(config.initial_cluster, "a=http://localhost:2380"); /* follows the name */
}

static void test_what_etcd_takes_is_taken(void **state)
{
    (void)state;
    static const struct {
        char *text;
        enum log_level level;
    } levels[] = {
        {"--log-level=WARN", LOG_WARN},    {"--log-level=Warning", LOG_WARN}, {"--log-level=", LOG_INFO},
        {"--log-level=dpanic", LOG_PANIC}, {"--log-level=debug", LOG_DEBUG},
    };
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        assert_int_equal(LOAD("--name=a", levels[i].text, "--log-format="), CONFIG_SERVE);
        assert_int_equal(config.log_level, levels[i].level);
        assert_int_equal(config.log_format, LOG_JSON);
    }
    /* no URLs at all: what there was before */
    assert_int_equal(LOAD("--name=a", "--advertise-client-urls=", "--listen-client-urls=http://127.0.0.1:1",
                          "--listen-client-urls=", "--listen-metrics-urls=", "--initial-advertise-peer-urls="),
                     CONFIG_SERVE);
    assert_string_equal(config.advertise_client_urls.items[0].text, "http://localhost:2379");
    assert_string_equal(config.listen_client_urls.items[0].text, "http://127.0.0.1:1");
    assert_string_equal(config.initial_advertise_peer_urls.items[0].text, "http://localhost:2380");
    assert_int_equal(config.listen_metrics_urls.count, 0);
}

static void test_bad_flags_are_refused_with_status_2_and_their_name(void **state)
{
    (void)state;
    static char *const cases[][2] = {
        {"--nosuch=1", "flag provided but not defined: -nosuch\n"},
        {"--max-wals=x", "invalid value \"x\" for flag -max-wals: parse error: expected a non-negative integer\n"},
        {"--max-wals=-1", "invalid value \"-1\" for flag -max-wals: parse error: expected a non-negative integer\n"},
        {"--max-wals=99999999999999999999", "invalid value \"99999999999999999999\" for flag -max-wals: value out of"},
        {"--backend-batch-interval=5",
         "invalid value \"5\" for flag -backend-batch-interval: parse error: expected a duration with a unit"},
        {"--pre-vote=maybe", "invalid boolean value \"maybe\" for -pre-vote: parse error: expected true or false\n"},
        {"--listen-client-urls=foo", "invalid value \"foo\" for flag -listen-client-urls: URL scheme must be"},
        {"--listen-client-urls=10.0.0.1:2379", "cannot contain colon: a URL needs a scheme such as http://\n"},
        {"--initial-cluster-state=x",
         "invalid value \"x\" for flag -initial-cluster-state: invalid value: expected new/existing\n"},
        {"--max-concurrent-streams=4294967296", "for flag -max-concurrent-streams: strconv.ParseUint: parsing"},
        {"--feature-gates=x", "invalid value \"x\" for flag -feature-gates: missing bool value for x\n"},
        {"--feature-gates=No=true", "unrecognized feature gate: No\n"},
        {"--v2-deprecation=x", "invalid value \"x\" for flag -v2-deprecation: invalid value \"x\"\n"},
        {"--=x", "bad flag syntax: --=x\n"},
        {"---x", "bad flag syntax: ---x\n"},
        {"--name", "flag needs an argument: -name\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(LOAD(cases[i][0]), 2);
        assert_says(cases[i][1]);
        assert_says("Usage:");
    }
}

static void test_what_does_not_work_yet_is_refused_by_name(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--io-threads=0"), CONFIG_SERVE);
    assert_int_equal(LOAD("--io-threads=2"), 1);
    assert_says("--io-threads 2: not supported by kedge yet");
    assert_int_equal(LOAD("--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://a:1"), 1);
    assert_says("TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1 with HTTPS "
                "scheme");
}

static void test_a_pair_may_be_made_by_the_member(void **state)
{
    (void)state;
    static char listen[] = "--listen-client-urls=https://127.0.0.1:1,unixs://x",
                advertise[] = "--advertise-client-urls=https://a:1";
    assert_int_equal(LOAD("--auto-tls", listen, advertise), CONFIG_SERVE);
    assert_int_equal(LOAD("--auto-tls", "--self-signed-cert-validity=0", listen, advertise), 1);
    assert_says("selfSignedCertValidity is invalid,it should be greater than 0 (--self-signed-cert-validity)");
    assert_int_equal(LOAD("--peer-auto-tls", listen, advertise), 1);
    assert_says("TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1");
    assert_int_equal(LOAD("--listen-peer-urls=unixs://x"), 1);
    assert_says("TLS over a Unix socket is supported for clients only");
}

static void test_retention_is_hours_a_time_or_revisions(void **state)
{
    (void)state;
    static struct {
        char *mode, *retention;
        int64_t period_ns, revisions;
    } rows[] = {
        {"periodic", "8", INT64_C(8) * 3600000000000, 0},
        {"periodic", "90s", INT64_C(90000000000), 0},
        {"periodic", "", 0, 0},
        {"revision", "1000", 0, 1000},
        {"revision", "0s", 0, 0},
        {"revision", "5000000", 0, 5000000},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(LOAD("--auto-compaction-mode", rows[i].mode, "--auto-compaction-retention", rows[i].retention),
                         CONFIG_SERVE);
        assert_int_equal(config.auto_compaction_period_ns, rows[i].period_ns);
        assert_int_equal(config.auto_compaction_revisions, rows[i].revisions);
    }
    assert_int_equal(LOAD("--auto-compaction-retention=x"), 1);
    assert_says("error parsing CompactionRetention: time: invalid duration \\\"x\\\"");
    assert_int_equal(LOAD("--auto-compaction-retention=5m", "--auto-compaction-mode=revision"), CONFIG_SERVE);
    assert_says("compaction may never run");
    assert_int_equal(config.auto_compaction_revisions, INT64_C(300000000000));
    assert_int_equal(LOAD("--auto-compaction-retention=-1h"), 1);
}

static void test_feature_gates_add_up(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--feature-gates=CompactHashCheck=true", "--feature-gates= InitialCorruptCheck = T ,,"),
                     CONFIG_SERVE);
    assert_true(gates_on(&config.gates, GATE_COMPACT_HASH_CHECK));
    assert_true(gates_on(&config.gates, GATE_INITIAL_CORRUPT_CHECK));
    assert_true(gates_on(&config.gates, GATE_FAST_LEASE_KEEP_ALIVE));
    assert_int_equal(LOAD("--feature-gates=AllAlpha=true,CompactHashCheck=false", "--feature-gates=AllAlpha=false"),
                     CONFIG_SERVE);
    assert_true(gates_on(&config.gates, GATE_LEASE_CHECKPOINT)); /* as in etcd */
    assert_false(gates_on(&config.gates, GATE_COMPACT_HASH_CHECK));
    assert_int_equal(LOAD("--feature-gates=LeaseCheckpointPersist=true"), 1);
    assert_says("requires enabling feature gate LeaseCheckpoint");
}

static void test_former_names_work_with_a_warning(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--experimental-initial-corrupt-check", "--experimental-max-learners", "3",
                          "--experimental-watch-progress-notify-interval=5s"),
                     CONFIG_SERVE);
    assert_true(gates_on(&config.gates, GATE_INITIAL_CORRUPT_CHECK));
    assert_int_equal(config.max_learners, 3);
    assert_int_equal(config.watch_progress_notify_interval_ns, INT64_C(5000000000));
    assert_says("--experimental-initial-corrupt-check is deprecated in v3.6 and will be decommissioned in v3.7. Use "
                "'--feature-gates=InitialCorruptCheck=true' instead.");
    assert_int_equal(LOAD("--experimental-name=a"), 2);
    assert_int_equal(LOAD_ENV("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true", "--name=a"), CONFIG_SERVE);
    assert_true(gates_on(&config.gates, GATE_INITIAL_CORRUPT_CHECK));
    assert_int_equal(LOAD_ENV("ETCD_EXPERIMENTAL_MAX_LEARNERS=5", "--max-learners=2"), CONFIG_SERVE); /* not fatal */
    assert_int_equal(config.max_learners, 2);
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

#define AGE_KEY "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

/* A member with a backup directory. Each of the three may be NULL. */
static int load_backups(const char *file, char *variable, char *flag)
{
    char path[] = "/tmp/kedge-config.XXXXXX", file_flag[64];
    close(mkstemp(path));
    write_file(path, file == NULL ? "" : file);
    snprintf(file_flag, sizeof file_flag, "--config-file=%s", file == NULL ? "" : path);
    int status = load((char *[]){"kedge", "--backup-dir=b", file_flag, flag, NULL}, (char *[]){variable, NULL});
    unlink(path);
    return status;
}

static void test_etcd_backup_variables_are_used(void **state)
{
    (void)state;
    assert_int_equal(load_backups(NULL, "ETCD_BACKUP_ENCRYPT=" AGE_KEY, NULL), CONFIG_SERVE);
    assert_string_equal(config.backup_encrypt, AGE_KEY);
    assert_int_equal(load_backups("name: a", "ETCD_BACKUP_ENCRYPT=" AGE_KEY, NULL), CONFIG_SERVE);
    assert_string_equal(config.backup_encrypt, AGE_KEY);
    assert_int_equal(load_backups(NULL, "ETCD_BACKUP_DIR=other", NULL), CONFIG_SERVE);
    assert_string_equal(config.backup_dir, "b");
    assert_int_equal(load_backups("backup-keep: 3", "ETCD_BACKUP_KEEP=1", NULL), CONFIG_SERVE);
    assert_string_equal(config.backup_keep, "3");
}

static void test_a_misspelled_encryption_setting_is_refused(void **state)
{
    (void)state;
    static const struct {
        const char *file;
        char *variable, *flag;
        const char *named;
    } cases[] = {
        {NULL, "KEDGE_BACKUP_ENCRYPTION=/keys", NULL, "KEDGE_BACKUP_ENCRYPTION"},
        {NULL, "ETCD_BACKUP_ENCYRPT=/keys", NULL, "ETCD_BACKUP_ENCYRPT"},
        {NULL, "KEDGE_BAKUP_KEY=" AGE_KEY, NULL, "KEDGE_BAKUP_KEY"},
        {NULL, "KEGDE_BACKUP_ENCRYPT=" AGE_KEY, NULL, "KEGDE_BACKUP_ENCRYPT"},
        {NULL, "ETCD_BACKUP_ENCRYPT=" AGE_KEY, "--backup-encrypt=", "ETCD_BACKUP_ENCRYPT"},
        {"name: a", "ETCD_BACKUP_ENCRYPTION=/keys", NULL, "ETCD_BACKUP_ENCRYPTION"},
        {"backup_encrypt: /keys", NULL, NULL, "the key backup_encrypt"},
        {"backup: {encrypt: /keys}", NULL, NULL, "the key backup"},
        {"peer-transport-security: {backup-encrypt: /keys}", NULL, NULL, "security.backup-encrypt"},
        {"kedge:\n  backup-encrypt: " AGE_KEY, NULL, NULL, "line 2"},
        {"backup-encrypt: " AGE_KEY, NULL, "--backup-encrypt=", "line 1"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(load_backups(cases[i].file, cases[i].variable, cases[i].flag), 1);
        assert_says("backups would not be encrypted");
        assert_says(cases[i].named);
    }
}

static void test_settings_that_cannot_expose_a_backup_still_start(void **state)
{
    (void)state;
    assert_int_equal(LOAD_ENV("ETCD_BACKUP_RETENTION=7", "--name=a"), CONFIG_SERVE);
    assert_int_equal(load_backups(NULL, "ETCD_BACKUP_RETENTION=7", "--backup-encrypt=" AGE_KEY), CONFIG_SERVE);
    assert_int_equal(load_backups(NULL, "KEDGE_BACKUP_SERVICE_HOST=10.0.0.1", NULL), CONFIG_SERVE);
    assert_int_equal(load_backups("name: a\n# backup-encrypt: " AGE_KEY, NULL, NULL), CONFIG_SERVE);
    assert_int_equal(load_backups(NULL, NULL, "--backup-encrypt="), CONFIG_SERVE);
    assert_says("backups are not encrypted");
    assert_int_equal(load_backups(NULL, "KEDGE_BACKUP_ENCRYPT=", NULL), CONFIG_SERVE);
    assert_says("backups are not encrypted");
    assert_int_equal(load_backups("backup-encrypt:", NULL, NULL), CONFIG_SERVE);
    assert_says("backups are not encrypted");
}

static void test_own_keys_take_values_as_the_command_line_does(void **state)
{
    (void)state;
    assert_int_equal(load_backups("backup-log: 30s\nbackup-keep: 7\naudit-log-max: 0", NULL, NULL), CONFIG_SERVE);
    assert_int_equal(config.backup_log_ns, INT64_C(30000000000));
    assert_string_equal(config.backup_keep, "7");
    assert_int_equal(load_backups("backup-log: 2000000000", NULL, NULL), CONFIG_SERVE);
    assert_int_equal(config.backup_log_ns, 2000000000);
    assert_int_equal(load_backups("backup-log: soon", NULL, NULL), 1);
    assert_says("backup-log: parse error");
    assert_int_equal(load_backups("max-wals: '3'", NULL, NULL), 1); /* as in etcd */
}

static void test_a_configuration_file_takes_the_place_of_flags_and_variables(void **state)
{
    (void)state;
    char path[] = "/tmp/kedge-config.XXXXXX", flag[64];
    close(mkstemp(path));
    snprintf(flag, sizeof flag, "--config-file=%s", path);
    write_file(path, "name: m1\nlisten-client-urls: http://127.0.0.1:1,http://127.0.0.1:2\nelection-timeout: 5e3\n"
                     "grpc-keepalive-min-time: 7000000000\npre-vote: no\nlog-outputs:\n- stderr\nMAX-WALS: 0x10\n"
                     "auto-compaction-retention: \"8\"\nfeature-gates: CompactHashCheck=true\nnosuch: {a: [1, 2]}\n"
                     "backup-keep: last=3\nquota-backend-bytes:\n"
                     "client-transport-security: {cert-file: c, key-file: k, client-cert-auth: true}\n"
                     "peer-transport-security:\n  allowed-cn: [b, a]\n  nosuch: 1\n");
    assert_int_equal(load((char *[]){"kedge", flag, "--name=flag", "--max-learners=7", "--feature-gates=AllAlpha=true",
                                     "--backup-keep=last=5", NULL},
                          (char *[]){"ETCD_MAX_TXN_OPS=5", "ETCD_NAME=variable", "KEDGE_BACKEND_MAP_BYTES=4096", NULL}),
                     CONFIG_SERVE);
    assert_string_equal(config.name, "m1");
    assert_int_equal(config.listen_client_urls.count, 2);
    assert_string_equal(url_list_text(&config.arena, &config.advertise_client_urls), "http://localhost:2379");
    assert_int_equal(config.election_timeout_ms, 5000);
    assert_int_equal(config.grpc_keepalive_min_time_ns, INT64_C(7000000000));
    assert_false(config.pre_vote);
    assert_int_equal(config.max_wals, 16);
    assert_int_equal(config.auto_compaction_period_ns, INT64_C(8) * 3600000000000);
    assert_true(gates_on(&config.gates, GATE_COMPACT_HASH_CHECK));
    assert_false(gates_on(&config.gates, GATE_INITIAL_CORRUPT_CHECK));
    assert_int_equal(config.quota_backend_bytes, INT64_C(2) << 30);
    assert_string_equal(config.client_tls.cert_file, "c");
    assert_true(config.client_tls.cert_auth);
    assert_int_equal(config.peer_tls.allowed_cn.count, 2);
    assert_int_equal(config.max_learners, 1); /* flags and variables of etcd's don't count */
    assert_int_equal(config.max_txn_ops, 128);
    assert_string_equal(config.backup_keep, "last=5"); /* kedge's own do */
    assert_int_equal(config.backend_map_bytes, 4096);
    assert_says("other configuration command line flags and environment variables will be ignored if provided");
    assert_says("\"key\":\"peer-transport-security.nosuch\"");
    char variable[96];
    snprintf(variable, sizeof variable, "ETCD_CONFIG_FILE=%s", path);
    assert_int_equal(load((char *[]){"kedge", NULL}, (char *[]){variable, NULL}), CONFIG_SERVE);
    assert_string_equal(config.name, "m1");
    unlink(path);
}

/* Texts as etcd 3.7.1 gave them for the same files, up to the bracket that says what would be right. */
static void test_mistakes_in_a_configuration_file_are_named(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"name: no", "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal bool into Go struct field "
                     "configYAML.Config.name of type string"},
        {"corrupt-check-time: 7x", "json: cannot unmarshal string into Go struct field "
                                   "configYAML.Config.corrupt-check-time of type time.Duration (expected a duration"},
        {"corrupt-check-time: 7.5", "cannot unmarshal number 7.5 into Go struct field "
                                    "configYAML.Config.corrupt-check-time of type time.Duration"},
        {"max-wals: -5", "cannot unmarshal number -5 into Go struct field configYAML.Config.max-wals of type uint"},
        {"pre-vote: 'true'", "cannot unmarshal string into Go struct field configYAML.Config.pre-vote of type bool"},
        {"log-outputs: stderr",
         "cannot unmarshal string into Go struct field configYAML.Config.log-outputs of type []string"},
        {"listen-peer-urls: [a]",
         "cannot unmarshal array into Go struct field configYAML.configJSON.listen-peer-urls of"},
        {"listen-peer-urls: foo",
         "unexpected error setting up listen-peer-urls: URL scheme must be http, https, unix, or"},
        {"feature-gates: X=true", "unrecognized feature gate: X"},
        {"x: 1\na: b: c",
         "error converting YAML to JSON: yaml: line 2: mapping values are not allowed in this context"},
        {"x: 1\na:\n\tb: 1", "\"advice\":\"line 3 begins with a tab: indent YAML with spaces\""},
        {"x: 1\na:\u00a02\nb: 1", "line 2 has a no-break space instead of a normal space"},
        {"```yaml\nname: a\n```", "line 1 is a Markdown code fence"},
        {"x: 1\na: [", "yaml: line 2: did not find expected node content"},
        {"- a", "json: cannot unmarshal array into Go value of type embed.configYAML"},
        {"peer-transport-security:", "invalid peer-transport-security"},
        {"client-transport-security: {key-file: on}",
         "cannot unmarshal bool into Go struct field "
         "securityConfig.configJSON.client-transport-security.key-file of"},
    };
    char path[] = "/tmp/kedge-config.XXXXXX", flag[64];
    close(mkstemp(path));
    snprintf(flag, sizeof flag, "--config-file=%s", path);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        write_file(path, rows[i][0]);
        assert_int_equal(LOAD(flag), 1);
        assert_says(rows[i][1]);
        assert_says(path);
    }
    unlink(path);
    assert_int_equal(LOAD(flag), 1);
    assert_says(": no such file or directory");
}

static void test_flags_about_certificates_must_fit_together(void **state)
{
    (void)state;
    static struct {
        char *flag;
        const char *error;
    } rows[] = {
        {"--cert-file=c", "KeyFile and CertFile must both be present[key: , cert: c]"},
        {"--peer-client-key-file=k", "ClientKeyFile and ClientCertFile must both be present[key: k, cert: ]"},
        {"--tls-min-version=TLS1.1", "(must be one of: TLS1.2, TLS1.3)"},
        {"--cipher-suites=ECDHE-RSA-AES128-GCM-SHA256", "unexpected TLS cipher suite"},
        {"--listen-peer-urls=https://127.0.0.1:1", "cannot listen on TLS for https://127.0.0.1:1: KeyFile and CertFile "
                                                   "are not presented (--peer-cert-file, --peer-key-file)"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(LOAD(rows[i].flag), 1);
        assert_says(rows[i].error);
    }
    assert_int_equal(LOAD("--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"), 1);
    assert_says("min version (TLS1.3) is greater than max version (TLS1.2)");
    assert_int_equal(LOAD("--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256"),
                     CONFIG_SERVE);
}

static void test_what_etcd_ignores_is_ignored(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--force", "--vv=3", "--snapshot=x", "--v2-deprecation=gone"), CONFIG_SERVE);
    assert_says("--v2-deprecation is deprecated");
}

static void test_removed_flags_are_accepted_unless_they_need_v2(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--enable-v2=false", "--proxy", "off", "--proxy-dial-timeout", "1000",
                          "--discovery=", "--experimental-enable-v2v3=", "--v2-deprecation=not-yet",
                          "--discovery-proxy=", "--experimental-wait-cluster-ready-timeout=5s",
                          "--experimental-snapshot-catch-up-entries=7"),
                     CONFIG_SERVE);
    assert_int_equal(config.snapshot_catchup_entries, 7);
    assert_says("--proxy was removed from etcd and has no effect.");
    assert_int_equal(LOAD("--enable-v2"), 2);
    assert_says("for flag -enable-v2: kedge has no v2 API");
    assert_int_equal(LOAD("--experimental-enable-v2v3=/p"), 2);
    assert_int_equal(LOAD("--discovery=http://127.0.0.1:1/token"), 2);
    assert_says("for flag -discovery: kedge has no v2 discovery");
    assert_int_equal(LOAD("--proxy=readonly"), 2);
    assert_int_equal(LOAD_ENV("ETCD_ENABLE_V2=true", "--name=a"), CONFIG_SERVE);
    assert_says("--enable-v2 was removed from etcd and has no effect: kedge has no v2 API");
    assert_int_equal(LOAD_ENV("ETCD_V2_DEPRECATION=not-yet", "--name=a"), CONFIG_SERVE);
    assert_int_equal(LOAD_ENV("ETCD_PROXY=on", "--name=a"), 1);
    assert_says("for ETCD_PROXY: kedge has no v2 proxy");

    struct flags_given given = {.set = arena_zalloc(&config.arena, flag_count)};
    assert_null(flags_from_text(&config, "f", bytes_str("proxy: off\nenable-v2: true\ndiscovery:\n"), &given));
    assert_non_null(strstr(flags_from_text(&config, "f", bytes_str("proxy: on\n"), &given), "no v2 proxy"));
}

static void test_bad_settings_are_refused_with_status_1(void **state)
{
    (void)state;
    static char *const cases[][3] = {
        {"extra", "--name=a", "\\\"extra\\\" is not a valid flag"},
        {"--election-timeout=499", "--name=a", "--election-timeout[499ms] should be at least as 5 times as"},
        {"--election-timeout=50001", "--name=a", "--election-timeout[50001ms] is too long"},
        {"--heartbeat-interval=0", "--name=a", "--heartbeat-interval must be >0"},
        {"--heartbeat-interval=18446744073709551615", "--name=a", "should be at least as 5 times"},
        {"--listen-client-urls=http://127.0.0.1:1", "--name=a", "--advertise-client-urls is required when"},
        {"--listen-peer-urls=http://example.org:1", "--name=a",
         "expected IP in URL for binding (http://example.org:1)"},
        {"--initial-advertise-peer-urls=http://:1", "--name=a", "--initial-advertise-peer-urls"},
        {"--auto-compaction-mode=x", "--name=a", "unknown auto-compaction-mode"},
        {"--log-level=loud", "--name=a", "--log-level"},
        {"--log-format=xml", "--name=a", "--log-format"},
        {"--logger=capnslog", "--name=a", "--logger"},
        {"--log-outputs=default,stderr", "--name=a", "multi logoutput for \\\"default\\\" is not supported yet"},
        {"--initial-cluster=a=foo", "--name=a", "error setting up initial cluster: URL scheme must be"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(LOAD(cases[i][0], cases[i][1]), 1);
        assert_says(cases[i][2]);
    }
    assert_int_equal(LOAD("--name", "=", "a"), 1);
    assert_says("\\\"a\\\" is not a valid flag (do not put spaces around the = of a flag)");
}

static void test_variables_set_what_flags_leave_open(void **state)
{
    (void)state;
    assert_int_equal(LOAD_ENV("ETCD_NAME=fromenv", "--data-dir=d"), CONFIG_SERVE);
    assert_string_equal(config.name, "fromenv");
    assert_says("recognized and used environment variable");
    assert_int_equal(LOAD_ENV("ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:1", "--name=a"), 1);
    assert_says("--advertise-client-urls is required"); /* a variable counts as set explicitly */
    assert_int_equal(LOAD_ENV("ETCD_MAX_WALS=x", "--name=a"), 1);
    assert_says("invalid value \\\"x\\\" for ETCD_MAX_WALS: parse error");
    assert_int_equal(LOAD_ENV("ETCD_NAME=b", "--name=a"), 1);
    assert_says("conflicting environment variable is shadowed by corresponding command-line flag");
    assert_int_equal(LOAD_ENV("ETCD_NOSUCH=b", "--name=a"), CONFIG_SERVE);
    assert_says("unrecognized environment variable");
    assert_int_equal(LOAD_ENV("ETCD_VERSION=true", "--name=a"), CONFIG_SERVE);
    assert_says("cannot set special environment variable");
    assert_int_equal(LOAD_ENV("KEDGE_BACKEND_MAP_BYTES=4096", "--name=a"), CONFIG_SERVE);
    assert_int_equal(config.backend_map_bytes, 4096);
}

static void test_no_log_has_a_password(void **state)
{
    (void)state;
    LOAD("--name=a", "--discovery-user=ann:secret1", "--discovery-password", "secret2");
    assert_says("\"--discovery-user=ann:*******\",\"--discovery-password\",\"*******\"");
    assert_string_equal(config.discovery.user, "ann:secret1");
    assert_string_equal(config.discovery.password, "secret2");
    LOAD_ENV("ETCD_DISCOVERY_PASSWORD=secret3", "--name=a");
    assert_says("\"variable-value\":\"*******\"");
    assert_string_equal(config.discovery.password, "secret3");
}

static void test_version_and_help_end_the_program(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--version"), 0);
    assert_true(strncmp(output, "etcd Version: 3.7.5\n", 20) == 0);
    assert_says("kedge Version: ");
    assert_int_equal(LOAD("--version", "--nosuch"), 2);
    assert_int_equal(LOAD("-h"), 0);
    assert_int_equal(LOAD("--help"), 0);
    assert_null(flags_find("io-threads", strlen("io-threads"))->section);
    for (size_t i = 0; i < flag_count; i++) {
        if (flag_table[i].section != NULL) {
            char line[128];
            snprintf(line, sizeof line, "\n  --%s '", flag_table[i].name);
            assert_says(line);
        }
    }
}

/* Texts as etcd 3.7.1 gave them for the same flags. */
static void test_initial_cluster_is_checked_as_etcd_checks_it(void **state)
{
    (void)state;
    static const struct {
        const char *cluster, *advertised, *cluster_state, *error;
    } rows[] = {
        {"b=http://127.0.0.1:6", "http://127.0.0.1:6", "new",
         "couldn't find local name \"a\" in the initial cluster configuration"},
        {"b=http://127.0.0.1:6", "http://127.0.0.1:6", "existing",
         "couldn't find local name \"a\" in the initial cluster configuration"},
        {"a=http://127.0.0.1:6,b=http://127.0.0.1:6", "http://127.0.0.1:6", "new",
         "initial cluster a=http://127.0.0.1:6,b=http://127.0.0.1:6 has duplicate url"},
        {"b=http://127.0.0.1:6,a=http://127.0.0.1:6", "http://127.0.0.1:6", "existing",
         "initial cluster a=http://127.0.0.1:6,b=http://127.0.0.1:6 has duplicate url"},
        {"b=http://127.0.0.1:4,a=http://127.0.0.1:6", "http://127.0.0.1:6,http://127.0.0.1:7", "new",
         "--initial-advertise-peer-urls has http://127.0.0.1:7 but missing from "
         "--initial-cluster=a=http://127.0.0.1:6,a=http://127.0.0.1:7"},
        {"b=http://127.0.0.1:4,a=http://127.0.0.1:6", "http://127.0.0.1:7", "new",
         "--initial-cluster has a=http://127.0.0.1:6 but missing from "
         "--initial-advertise-peer-urls=http://127.0.0.1:7 (resolved urls: \"http://127.0.0.1:7\" != "
         "\"http://127.0.0.1:6\")"},
        {"a=http://127.0.0.1:6,a=http://127.0.0.1:6", "http://127.0.0.1:6", "new",
         "failed to resolve http://127.0.0.1:6 to match --initial-cluster=a=http://127.0.0.1:6 "
         "(len([\"http://127.0.0.1:6\"]) != len([\"http://127.0.0.1:6\" \"http://127.0.0.1:6\"]))"},
        {"b=http://127.0.0.1:4,a=http://127.0.0.1:6", "http://127.0.0.1:7", "existing", NULL},
        {"b=https://127.0.0.1:4,a=http://127.0.0.1:6", "http://127.0.0.1:6", "new", NULL},
        {"b=unixs://127.0.0.1:4,a=http://127.0.0.1:6", "http://127.0.0.1:6", "new",
         "--initial-cluster b=unixs://127.0.0.1:4: not supported by kedge yet"}, /* kedge's own */
        {"b=http://127.0.0.1:4, a = http://127.0.0.1:6 ", "http://127.0.0.1:6", "new", NULL},
        {"a=http://x:2,b=http://y:1,a=http://x:1", "http://x:1,http://x:2", "new", NULL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char cluster[128], advertised[128], cluster_state[64];
        snprintf(cluster, sizeof cluster, "--initial-cluster=%s", rows[i].cluster);
        snprintf(advertised, sizeof advertised, "--initial-advertise-peer-urls=%s", rows[i].advertised);
        snprintf(cluster_state, sizeof cluster_state, "--initial-cluster-state=%s", rows[i].cluster_state);
        assert_int_equal(LOAD("--name=a", cluster, advertised, cluster_state), CONFIG_SERVE);
        const char *error = config_check_bootstrap(&config);
        assert_string_equal(error == NULL ? "" : error, rows[i].error == NULL ? "" : rows[i].error);
    }
    assert_int_equal(config.initial_member_count, 2);
    assert_int_equal(config_self(&config)->peer_urls.count, 2);
}

static void test_the_initial_cluster_comes_from_one_source(void **state)
{
    (void)state;
    assert_int_equal(LOAD("--discovery-srv=example.org", "--name=a"), CONFIG_SERVE);
    assert_int_equal(LOAD("--discovery-token=t", "--discovery-endpoints=127.0.0.1:1,127.0.0.1:2"), CONFIG_SERVE);
    assert_int_equal(LOAD("--discovery-srv=example.org", "--initial-cluster=a=http://127.0.0.1:1"), 1);
    assert_says("multiple discovery or bootstrap flags are set");
    assert_int_equal(LOAD("--discovery-endpoints=127.0.0.1:1"), 1);
    assert_says("both --discovery-token and --discovery-endpoints must be set");
    assert_int_equal(LOAD("--discovery-token=t", "--discovery-endpoints=127.0.0.1:1,"), 1);
    assert_says("--discovery-endpoints must not contain empty endpoints");
    assert_int_equal(LOAD("--discovery-fallback=proxy"), CONFIG_SERVE);
    assert_int_equal(LOAD("--discovery-fallback=proxy", "--discovery-token=t", "--discovery-endpoints=127.0.0.1:1"), 1);
    assert_says("v2 proxy is deprecated");
}

static void test_no_flag_is_in_the_table_twice(void **state)
{
    (void)state;
    for (size_t i = 0; i < flag_count; i++) {
        assert_ptr_equal(flags_find(flag_table[i].name, strlen(flag_table[i].name)), &flag_table[i]);
    }
}

static void test_the_documentation_is_what_the_table_gives(void **state)
{
    (void)state;
    static char recorded[65536];
    struct buffer text = {0};
    const char *path = "docs/reference/kedge.md";
    pages_server_reference(&text);
    if (getenv("UPDATE_DOCS") != NULL) {
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fwrite(text.data, 1, text.len, file);
        fclose(file);
    }
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    size_t len = fread(recorded, 1, sizeof recorded, file);
    fclose(file);
    if (len != text.len || memcmp(recorded, text.data, len) != 0) {
        fail_msg("%s isn't what the table of flags gives: run this test with UPDATE_DOCS=1", path);
    }
    buffer_free(&text);
}

static int free_config(void **state)
{
    (void)state;
    config_free(&config);
    log_configure(LOG_INFO, LOG_JSON);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_defaults_are_etcd_s),
        cmocka_unit_test(test_flags_in_all_forms_of_go),
        cmocka_unit_test(test_what_etcd_takes_is_taken),
        cmocka_unit_test(test_bad_flags_are_refused_with_status_2_and_their_name),
        cmocka_unit_test(test_what_does_not_work_yet_is_refused_by_name),
        cmocka_unit_test(test_a_pair_may_be_made_by_the_member),
        cmocka_unit_test(test_retention_is_hours_a_time_or_revisions),
        cmocka_unit_test(test_feature_gates_add_up),
        cmocka_unit_test(test_former_names_work_with_a_warning),
        cmocka_unit_test(test_a_configuration_file_takes_the_place_of_flags_and_variables),
        cmocka_unit_test(test_etcd_backup_variables_are_used),
        cmocka_unit_test(test_a_misspelled_encryption_setting_is_refused),
        cmocka_unit_test(test_settings_that_cannot_expose_a_backup_still_start),
        cmocka_unit_test(test_own_keys_take_values_as_the_command_line_does),
        cmocka_unit_test(test_mistakes_in_a_configuration_file_are_named),
        cmocka_unit_test(test_flags_about_certificates_must_fit_together),
        cmocka_unit_test(test_what_etcd_ignores_is_ignored),
        cmocka_unit_test(test_removed_flags_are_accepted_unless_they_need_v2),
        cmocka_unit_test(test_bad_settings_are_refused_with_status_1),
        cmocka_unit_test(test_variables_set_what_flags_leave_open),
        cmocka_unit_test(test_no_log_has_a_password),
        cmocka_unit_test(test_version_and_help_end_the_program),
        cmocka_unit_test(test_initial_cluster_is_checked_as_etcd_checks_it),
        cmocka_unit_test(test_the_initial_cluster_comes_from_one_source),
        cmocka_unit_test(test_no_flag_is_in_the_table_twice),
        cmocka_unit_test(test_the_documentation_is_what_the_table_gives),
    };
    return cmocka_run_group_tests(tests, NULL, free_config);
}
