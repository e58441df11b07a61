/* Reduces each compared setting to its effect, so that two spellings of one value are equal. */
#include "server/settings/shared_settings.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/text/escape.h"
#include "base/text/gotext.h"
#include "base/text/redact.h"
#include "core/health/vitals.h"
#include "grpc/metrics/metrics_format.h"
#include "grpc/service/password.h"
#include "kv/auth/token.h"
#include "server/config/file_keys.h"
#include "server/security/token_signer.h"
#include "snapshot/backup/backup_policy.h"
#include "snapshot/backup/backup_schedule.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/stream/age.h"
#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <unistd.h>

#define AT(field) offsetof(struct config, field)
#define VALUE_BYTES 320
#define NAMES_HASH_MASK 0xffffU /* everyone sees the hash, so it must be too short to recover a hidden name from */

struct value {
    const char *text;      /* "" = none */
    const char *canonical; /* what is compared; NULL = the text */
    bool has_names;
    bool harmless; /* as far as this member is concerned, the others may differ despite the flag's mark */
};

/* --- plain values ------------------------------------------------------------------------------------------------- */

static const char *number(struct arena *arena, uint64_t value)
{
    return arena_printf(arena, "%" PRIu64, value);
}

/* It never rounds, because different sizes must not look alike. */
static const char *exact_size(struct arena *arena, uint64_t size)
{
    static const char *const units[] = {"", "KiB", "MiB", "GiB", "TiB"};
    size_t unit = 0;
    for (; size != 0 && size % 1024 == 0 && unit + 1 < sizeof units / sizeof units[0]; unit++) {
        size /= 1024;
    }
    return arena_printf(arena, "%" PRIu64 "%s", size, units[unit]);
}

static const char *append(struct arena *arena, const char *list, const char *item)
{
    return arena_printf(arena, "%s%s%s", list, *list == '\0' ? "" : ",", item);
}

/* Ignores order and repetitions. */
static const char *set_of(struct arena *arena, const char *const *items, size_t count)
{
    if (count == 0) {
        return "";
    }
    const char **copy = memcpy(arena_alloc(arena, count * sizeof *items), items, count * sizeof *items);
    const struct string_list sorted = flags_sorted_strings(copy, count);
    struct buffer out = {0};
    for (size_t i = 0; i < sorted.count; i++) {
        buffer_printf(&out, "%s,", sorted.items[i]);
    }
    const char *text = arena_printf(arena, "%.*s", (int)out.len - 1, (const char *)out.data);
    buffer_free(&out);
    return text;
}

/* The other gates have no effect, or concern only one member. */
static const char *leader_gates(struct arena *arena, const struct gates *gates)
{
    const char *text = gates_on(gates, GATE_COMPACT_HASH_CHECK) ? gates_table[GATE_COMPACT_HASH_CHECK].name : "";
    return gates_on(gates, GATE_LEASE_CHECKPOINT) ? append(arena, text, gates_table[GATE_LEASE_CHECKPOINT].name) : text;
}

static const char *by_type(struct arena *arena, const struct config *c, const struct flag_info *flag)
{
    const void *field = (const char *)c + flag->field;
    const struct string_list *list = field;
    switch (flag->type) {
    case FLAG_BOOL:
        return *(const bool *)field ? "true" : "false";
    case FLAG_UINT:
        return number(arena, *(const uint64_t *)field);
    case FLAG_DURATION:
        return gotext_duration_text(arena, *(const int64_t *)field);
    case FLAG_ORIGINS:
    case FLAG_STRINGS:
        return set_of(arena, list->items, list->count);
    case FLAG_GATES:
        return leader_gates(arena, field);
    default:
        CHECK(flag->type == FLAG_STRING || flag->type == FLAG_ENUM);
        return *(const char *const *)field;
    }
}

/* --- certificates ------------------------------------------------------------------------------------------------- */

/* A CA file alone also requires a certificate. The flag adds only that a client's certificate names its user. */
static struct value certificate_auth(const struct shared_settings *s, const struct config_tls *tls)
{
    const enum config_mutual_tls mutual = config_mutual_tls(s->config, tls);
    if (mutual != MUTUAL_TLS_ALL) {
        return (struct value){.text = mutual == MUTUAL_TLS_NONE ? "false" : "bypassed by an http URL"};
    }
    if (tls == &s->config->peer_tls) {
        return (struct value){.text = "true"};
    }
    return (struct value){.text = tls->cert_auth ? "true" : "only implied by trusted-ca-file",
                          .harmless = !s->auth_enabled};
}

/* A renewed CA keeps its key, and accepts the same certificates. */
static const char *ca_keys(struct arena *arena, struct tls *tls)
{
    size_t count = 0, found = 0;
    const struct tls_certificate *all = tls == NULL ? NULL : tls_certificates(tls, arena, &count);
    const char **keys = arena_alloc(arena, (count + 1) * sizeof *keys);
    for (size_t i = 0; i < count; i++) {
        if (all[i].position == TLS_CA) {
            const uint8_t *digest = all[i].key.digest;
            keys[found++] = arena_printf(arena, "%s (key %02x%02x%02x%02x)", all[i].subject, digest[0], digest[1],
                                         digest[2], digest[3]);
        }
    }
    return set_of(arena, keys, found);
}

/* --- backups ------------------------------------------------------------------------------------------------------ */

/* It does not resolve links, because the destination may hang. */
static const char *directory(struct arena *arena, const char *path)
{
    char current[PATH_MAX];
    char *rest =
        arena_printf(arena, "%s/%s", *path != '/' && getcwd(current, sizeof current) != NULL ? current : "", path);
    char *text = arena_zalloc(arena, strlen(rest) + 2), *end = text;
    for (const char *part; (part = strsep(&rest, "/")) != NULL;) {
        if (strcmp(part, "..") == 0) {
            end = end == text ? text : memrchr(text, '/', (size_t)(end - text));
        } else if (*part != '\0' && strcmp(part, ".") != 0) {
            *end++ = '/';
            end = mempcpy(end, part, strlen(part));
        }
    }
    return end == text ? "/" : arena_printf(arena, "%.*s", (int)(end - text), text);
}

static const char *with_parameter(struct arena *arena, const char *url, const char *name, const char *value)
{
    return *value == '\0' ? url
                          : arena_printf(arena, "%s%c%s=%s", url, strchr(url, '?') == NULL ? '?' : '&', name, value);
}

/* The region, the addressing style and the choice among AWS's endpoints are only routes to the same bucket. */
static const char *bucket(struct arena *arena, const char *destination)
{
    struct object_url url;
    CHECK(object_url_parse(arena, destination, &url) == NULL);
    char *endpoint = arena_printf(
        arena, "%s", strstr(url.endpoint, ".amazonaws.com") != NULL ? "" : redact_url(arena, url.endpoint));
    for (size_t len = strlen(endpoint); len > 0 && endpoint[len - 1] == '/'; len--) {
        endpoint[len - 1] = '\0';
    }
    const char *text = arena_printf(arena, "s3://%s/%s", url.bucket, url.path);
    text = with_parameter(arena, text, "endpoint", endpoint);
    text = with_parameter(arena, text, "sse", url.sse);
    text = with_parameter(arena, text, "kms-key", url.kms_key);
    return with_parameter(arena, text, "lock", url.lock_s == 0 ? "" : arena_printf(arena, "%" PRId64 "s", url.lock_s));
}

static struct value destination(struct arena *arena, const struct config *c)
{
    if (*c->backup_dir == '\0') {
        return (struct value){.text = ""};
    }
    if (object_url_is_remote(c->backup_dir)) {
        return (struct value){.text = bucket(arena, c->backup_dir), .has_names = true};
    }
    /* With a WAL archive, every member keeps its own directory complete. */
    return (struct value){
        .text = directory(arena, c->backup_dir), .has_names = true, .harmless = c->backup_log_ns != 0};
}

/* An interval that divides an hour or a day has the same slots as a cron expression. */
static const char *slots(struct arena *arena, const char *text)
{
    struct backup_schedule s = {0};
    if (backup_schedule_parse(arena, text, &s) == NULL && s.kind == BACKUP_EVERY) {
        const int64_t every_s = s.every_s;
        if (every_s < 3600 ? every_s % 60 != 0 || 3600 % every_s != 0 : every_s % 3600 != 0 || 86400 % every_s != 0) {
            return number(arena, (uint64_t)every_s);
        }
        backup_schedule_parse(arena, "@daily", &s);
        for (int64_t at_s = 0; at_s < 86400; at_s += every_s) {
            s.minutes |= UINT64_C(1) << (at_s / 60 % 60);
            s.hours |= 1U << (at_s / 3600);
        }
    }
    return arena_printf(arena, "%" PRIx64 " %x %x %x %x %d", s.minutes, s.hours, s.days, s.months, s.weekdays,
                        s.any_day);
}

static struct value retention(struct arena *arena, const char *text)
{
    struct backup_policy policy = {0};
    backup_policy_parse(arena, text, &policy);
    const char *counts = "";
    for (size_t i = 0; i < BACKUP_CLASSES; i++) {
        counts = append(arena, counts, number(arena, policy.count[i]));
    }
    if (policy.wal_s > 0) { /* without the term, the value must equal that of a release that lacks it */
        counts = append(arena, counts, number(arena, (uint64_t)policy.wal_s));
    } else if (policy.all) {
        return (struct value){.text = "all"};
    }
    return (struct value){.text = text, .canonical = counts};
}

/* Abbreviated as in a backup's manifest. */
static const char *recipients(struct arena *arena, const char *text)
{
    const char *keys[AGE_RECIPIENTS];
    size_t count = 0;
    char *rest = arena_printf(arena, "%s", text);
    for (char *at = rest; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    while (rest != NULL && count < AGE_RECIPIENTS) {
        keys[count++] = arena_printf(arena, "%.*s", AGE_SHORT_BYTES, strsep(&rest, ","));
    }
    return set_of(arena, keys, count);
}

/* --- every setting ------------------------------------------------------------------------------------------------ */

/* Where a feature is off, only the setting that turns it on is compared. */
static bool has_effect(const struct shared_settings *s, const struct flag_info *flag)
{
    const struct config *c = s->config;
    switch (flag->field) {
    case AT(auto_compaction_mode):
        return c->auto_compaction_period_ns != 0 || c->auto_compaction_revisions != 0;
    case AT(compact_hash_check_ns):
        return gates_on(&c->gates, GATE_COMPACT_HASH_CHECK);
    case AT(client_tls.trusted_ca_file):
    case AT(client_tls.crl_file):
    case AT(client_tls.allowed_hostname):
    case AT(client_tls.allowed_cn):
        return config_mutual_tls(c, &c->client_tls) != MUTUAL_TLS_NONE;
    case AT(peer_tls.trusted_ca_file):
    case AT(peer_tls.crl_file):
        return config_mutual_tls(c, &c->peer_tls) != MUTUAL_TLS_NONE;
    case AT(cipher_suites):
    case AT(tls_min_version):
        return s->client_tls != NULL || s->peer_tls != NULL;
    case AT(auth_token_ttl_s):
        return s->signer == NULL;
    case AT(backup_schedule):
    case AT(backup_keep):
    case AT(backup_compress):
    case AT(backup_encrypt):
    case AT(backup_log_ns):
        return *c->backup_dir != '\0';
    case AT(audit):
    case AT(audit_strict):
        return *c->audit_log != '\0';
    default:
        return true;
    }
}

static const char *text_of(struct arena *arena, const struct shared_settings *s, const struct flag_info *flag)
{
    const struct config *c = s->config;
    switch (flag->field) {
    case AT(quota_backend_bytes):
        return c->quota_backend_bytes < 0 ? "unlimited" : exact_size(arena, (uint64_t)c->quota_backend_bytes);
    case AT(heartbeat_interval_ms):
    case AT(election_timeout_ms):
        return arena_printf(arena, "%sms", by_type(arena, c, flag));
    case AT(max_txn_ops):
        return c->max_txn_ops == 0 ? flag->preset : number(arena, c->max_txn_ops);
    case AT(max_request_bytes):
        return exact_size(arena, c->max_request_bytes);
    case AT(max_concurrent_streams):
        return c->max_concurrent_streams == 0 || c->max_concurrent_streams >= UINT32_MAX
                   ? "unlimited"
                   : number(arena, c->max_concurrent_streams);
    case AT(max_learners):
        return number(arena, c->max_learners < 0 ? 0 : (uint64_t)c->max_learners);
    case AT(auto_compaction_retention):
        return c->auto_compaction_revisions != 0
                   ? arena_printf(arena, "%" PRId64 " revisions", c->auto_compaction_revisions)
               : c->auto_compaction_period_ns != 0 ? gotext_duration_text(arena, c->auto_compaction_period_ns)
                                                   : "disabled";
    case AT(client_tls.trusted_ca_file):
        return ca_keys(arena, s->client_tls);
    case AT(peer_tls.trusted_ca_file):
        return ca_keys(arena, s->peer_tls);
    case AT(client_tls.crl_file):
    case AT(peer_tls.crl_file):
    case AT(audit_log):
        return *by_type(arena, c, flag) == '\0' ? "" : "set";
    case AT(cipher_suites):
        return c->cipher_suites.count == 0 ? "the default" : by_type(arena, c, flag);
    case AT(tls_min_version):
        return *c->tls_min_version == '\0' ? flag->preset : c->tls_min_version;
    case AT(bcrypt_cost):
        return number(arena, c->bcrypt_cost < PASSWORD_COST_MIN || c->bcrypt_cost > PASSWORD_COST_MAX ? PASSWORD_COST
                                                                                                      : c->bcrypt_cost);
    case AT(backup_encrypt):
        return *c->backup_encrypt == '\0' ? "none (plaintext backups)" : recipients(arena, c->backup_encrypt);
    default:
        return by_type(arena, c, flag);
    }
}

static struct value value_of(struct arena *arena, const struct shared_settings *s, const struct flag_info *flag)
{
    const struct config *c = s->config;
    switch (flag->field) {
    case AT(client_tls.cert_auth):
        return certificate_auth(s, &c->client_tls);
    case AT(peer_tls.cert_auth):
        return certificate_auth(s, &c->peer_tls);
    case AT(client_tls.allowed_hostname):
    case AT(client_tls.allowed_cn):
    case AT(cors): {
        const char *names = by_type(arena, c, flag);
        return (struct value){.text = *names == '\0' ? "*" : names, .has_names = true};
    }
    case AT(auth_token):
        return (struct value){.text = token_signer_describe(s->signer, arena), .harmless = !s->auth_enabled};
    case AT(auth_token_ttl_s):
        return (struct value){.text =
                                  number(arena, c->auth_token_ttl_s == 0 ? TOKEN_TTL_MS / 1000 : c->auth_token_ttl_s),
                              .harmless = !s->auth_enabled};
    case AT(backup_dir):
        return destination(arena, c);
    case AT(backup_schedule):
        return (struct value){.text = c->backup_schedule, .canonical = slots(arena, c->backup_schedule)};
    case AT(backup_keep):
        return retention(arena, c->backup_keep);
    default:
        return (struct value){.text = text_of(arena, s, flag)};
    }
}

static void add_setting(const struct shared_settings *s, const struct flag_info *flag, Kedgepb__Vitals *vitals,
                        struct arena *arena)
{
    if (flag->agreement == FLAG_MAY_DIFFER || !has_effect(s, flag)) {
        return;
    }
    const struct value value = value_of(arena, s, flag);
    char *text = arena_printf(arena, "%s", *value.text == '\0' ? "none" : value.text);
    flags_hide_in_text(text);
    const char *canonical = value.canonical != NULL ? value.canonical : text;
    Kedgepb__Setting *setting = vitals->settings[vitals->n_settings++] = vitals_new(arena, Setting, setting);
    setting->name = (char *)(uintptr_t)flag->name;
    setting->value = arena_alloc(arena, VALUE_BYTES);
    escape_text_into(setting->value, VALUE_BYTES, bytes_str(text)); /* protobuf needs valid UTF-8 */
    setting->hash = crc32c(0, canonical, strlen(canonical)) & (value.has_names ? NAMES_HASH_MASK : UINT32_MAX);
    setting->must_agree = flag->agreement == FLAG_MUST_AGREE && !value.harmless;
    setting->has_names = value.has_names;
}

void shared_settings_report(struct shared_settings settings, Kedgepb__Vitals *vitals, struct arena *arena)
{
    vitals->settings = arena_alloc(arena, (flag_count + 1) * sizeof(Kedgepb__Setting *));
    vitals->n_settings = 0;
    for (size_t i = 0; i < flag_count; i++) {
        add_setting(&settings, &flag_table[i], vitals, arena);
    }
    add_setting(&settings, &file_keys_client_allowed_cn, vitals, arena);
}

void shared_settings_metrics(struct shared_settings settings, struct buffer *out)
{
    struct arena arena = {0};
    Kedgepb__Vitals vitals = KEDGEPB__VITALS__INIT;
    shared_settings_report(settings, &vitals, &arena);
    metrics_head(out, "kedge_setting_hash", "gauge",
                 "A hash of the effective value of a setting that members compare.");
    for (size_t i = 0; i < vitals.n_settings; i++) {
        const Kedgepb__Setting *setting = vitals.settings[i];
        const char *labels =
            arena_printf(&arena, "agree=\"%s\",setting=\"%s\"", setting->must_agree ? "must" : "should", setting->name);
        metrics_row(out, "kedge_setting_hash", labels, setting->hash);
    }
    arena_free(&arena);
}
