/* Decides whether a setting that has no effect leaves the member less secure than its author intended. */
#include "server/config/ignored.h"

#include "base/text/typos.h"
#include "server/config/file_keys.h"
#include <strings.h>

struct ignored_setting {
    struct ignored_setting *next;
    const struct flag_info *flag;
    const char *value, *what;
    const char *keys; /* the keys that may have been meant; NULL = the flag's own */
    bool any_value;   /* the flag protects the member whatever its value is */
};

/* Certificates and keys are not listed, because an https URL without them is already an error. flags_encryption.c
 * covers --backup-encrypt. */
static const struct protection {
    const char *flag;
    const char *peer_flag;    /* its counterpart for peers, if there is one */
    const char *spellings[6]; /* other names that it has in a section, in etcd's Go API or in older versions */
} protections[] = {
    {"client-cert-auth", "peer-client-cert-auth", {"cert-auth", "client-auth", "client-certificate-auth"}},
    {"trusted-ca-file", "peer-trusted-ca-file", {"trusted-ca", "ca-file", "client-ca-file", "client-trusted-ca-file"}},
    {"client-crl-file", "peer-crl-file", {"crl-file", "crl"}},
    {"client-cert-allowed-hostname", "peer-cert-allowed-hostname", {"allowed-hostname", "cert-allowed-hostname"}},
    {"allowed-cn", "peer-cert-allowed-cn", {"cert-allowed-cn", "client-cert-allowed-cn"}},
    {"cipher-suites", NULL, {"tls-cipher-suites", "ciphers"}},
    {"tls-min-version", NULL, {"min-version", "min-tls-version"}},
    {"cors", NULL, {NULL}},
    {"host-whitelist", NULL, {"host-allowlist"}},
    {"enable-grpc-gateway", NULL, {NULL}},
    {"auth-token", NULL, {NULL}},
    {"auth-token-ttl", NULL, {NULL}},
    {"bcrypt-cost", NULL, {NULL}},
    {"discovery-cacert", NULL, {NULL}},
    {"discovery-insecure-transport", NULL, {"insecure-transport"}},
    {"audit", NULL, {NULL}},
    {"audit-log", NULL, {"audit-file", "audit-log-file", "audit-log-path"}},
    {"audit-strict", NULL, {"audit-log-strict"}},
};
#define PROTECTIONS (sizeof protections / sizeof protections[0])

static const struct flag_info *flag_named(const char *name)
{
    return strcmp(name, "allowed-cn") == 0 ? &file_keys_client_allowed_cn : flags_find(name, strlen(name));
}

static const struct protection *protection_of(const char *flag)
{
    for (size_t i = 0; i < PROTECTIONS; i++) {
        const struct protection *p = &protections[i];
        if (strcmp(flag, p->flag) == 0 || (p->peer_flag != NULL && strcmp(flag, p->peer_flag) == 0)) {
            return p;
        }
    }
    return NULL;
}

bool ignored_protects(const struct flag_info *flag)
{
    return flag != NULL && protection_of(flag->name) != NULL;
}

/* --- guessing the intended name ----------------------------------------------------------------------------------- */

struct guess {
    const char *flag;
    size_t typos;
};

static void consider(struct guess *best, const char *name, const char *known, const char *flag)
{
    size_t n = typos_count(name, known);
    if (n < best->typos) {
        *best = (struct guess){flag, n};
    }
}

static const char *after(const char *name, const char *prefix)
{
    size_t len = strlen(prefix);
    return strncasecmp(name, prefix, len) == 0 ? name + len + strspn(name + len, "-_") : name;
}

const struct flag_info *ignored_guess(const char *above, const char *name)
{
    struct guess best = {NULL, SIZE_MAX};
    name = after(name + strspn(name, "-"), "experimental");
    const char *bare = after(name, "peer");
    /* Every flag competes, so that client-cert-file is not taken for a misspelled client-crl-file. */
    for (size_t i = 0; i < flag_count; i++) {
        consider(&best, name, flag_table[i].name, flag_table[i].name);
    }
    for (size_t i = 0; i < PROTECTIONS; i++) {
        consider(&best, bare, protections[i].flag, protections[i].flag);
        for (const char *const *spelling = protections[i].spellings; *spelling != NULL; spelling++) {
            consider(&best, bare, *spelling, protections[i].flag);
        }
    }
    const struct protection *p = best.flag == NULL ? NULL : protection_of(best.flag);
    bool peer = bare != name || strcasestr(above, "peer") != NULL;
    return best.flag == NULL ? NULL : flag_named(p != NULL && p->peer_flag != NULL && peer ? p->peer_flag : best.flag);
}

bool ignored_is_tls_section(const char *name)
{
    return typos_count(name, "client-transport-security") != SIZE_MAX ||
           typos_count(name, "peer-transport-security") != SIZE_MAX;
}

/* --- whether the member has the protection anyway ----------------------------------------------------------------- */

void ignored_note(struct config *c, struct flags_given *given, const struct flag_info *flag, const char *value,
                  const char *what)
{
    if (!ignored_protects(flag) || *value == '\0') {
        return;
    }
    if (flag->type == FLAG_BOOL && strchr(value, '/') != NULL) {
        return; /* ETCD_CLIENT_CERT_PATH only looks like a misspelled ETCD_CLIENT_CERT_AUTH */
    }
    struct ignored_setting *setting = arena_alloc(&c->arena, sizeof *setting);
    *setting = (struct ignored_setting){given->ignored, flag, arena_printf(&c->arena, "%s", value), what, NULL, false};
    given->ignored = setting;
}

void ignored_note_key(struct config *c, struct flags_given *given, const char *above, const char *name,
                      const char *value, const char *what)
{
    const struct ignored_setting *previous = given->ignored;
    const struct flag_info *flag = ignored_guess(above, name);
    ignored_note(c, given, flag, value, what);
    if (given->ignored != previous) {
        given->ignored->keys = file_keys_meant(&c->arena, flag, above, name);
    }
}

void ignored_note_variable(struct config *c, struct flags_given *given, const char *variable, const char *value)
{
    const char *name = strchr(variable, '_') + 1;
    const struct ignored_setting *previous = given->ignored;
    ignored_note(c, given, ignored_guess("", name), value,
                 arena_printf(&c->arena, "the environment variable %s", variable));
    /* Many clients and scripts read ETCD_CA_FILE. Old versions of etcd trusted that file in addition to the other. */
    if (given->ignored != previous && strcmp(after(name, "peer"), "CA_FILE") == 0) {
        given->ignored->any_value = true;
    }
}

/* Both lists are sorted. An empty list allows everything. */
static bool allows_no_more(const struct string_list *have, const struct string_list *want)
{
    if (have->count == 0 || (have->count == 1 && *have->items[0] == '\0')) {
        return want->count == 0;
    }
    size_t shared = 0;
    for (size_t i = 0; i < want->count && shared < have->count; i++) {
        shared += strcmp(have->items[shared], want->items[i]) == 0;
    }
    return shared == have->count;
}

/* Recognizes other programs' spellings too, such as VersionTLS13 and TLSv1.3. */
static bool is_tls_1_3(const char *version)
{
    const char *number = version + strcspn(version, "0123456789");
    return *number == '1' && number[1 + strspn(number + 1, "._")] == '3';
}

/* Does `c` have the flag's value in `wanted`, or a stricter one? */
static bool satisfies(const struct config *c, const struct config *wanted, const struct flag_info *flag)
{
    const void *have = (const char *)c + flag->field, *want = (const char *)wanted + flag->field;
    if (have == &c->client_tls.cert_auth || have == &c->peer_tls.cert_auth) {
        const struct config_tls *tls = have == &c->peer_tls.cert_auth ? &c->peer_tls : &c->client_tls;
        return !*(const bool *)want || tls->cert_auth || *tls->trusted_ca_file != '\0'; /* a CA implies the flag */
    }
    if (have == &c->auth_token_ttl_s) {
        return c->auth_token_ttl_s <= wanted->auth_token_ttl_s;
    }
    if (have == &c->bcrypt_cost) {
        return c->bcrypt_cost >= wanted->bcrypt_cost;
    }
    if (have == &c->tls_min_version) {
        return is_tls_1_3(c->tls_min_version) || !is_tls_1_3(wanted->tls_min_version);
    }
    if (have == &c->cipher_suites && is_tls_1_3(c->tls_min_version)) {
        return true; /* the list applies only to TLS 1.2 */
    }
    switch (flag->type) {
    case FLAG_BOOL:
        return *(const bool *)have == *(const bool *)want;
    case FLAG_STRINGS:
    case FLAG_ORIGINS:
        return allows_no_more(have, want);
    default:
        return strcmp(*(const char *const *)have, *(const char *const *)want) == 0;
    }
}

static bool is_harmless(const struct config *c, const struct ignored_setting *setting)
{
    if (strcmp(setting->value, setting->flag->preset) == 0) {
        return true;
    }
    if (setting->any_value) {
        return **(const char *const *)((const char *)c + setting->flag->field) != '\0';
    }
    struct config wanted = {0};
    bool harmless = flags_set(&wanted, setting->flag, setting->value) == NULL && satisfies(c, &wanted, setting->flag);
    arena_free(&wanted.arena);
    return harmless;
}

static const char *refusal(struct config *c, const struct flags_given *given, const struct ignored_setting *setting)
{
    const struct flag_info *flag = setting->flag;
    const char *keys = setting->keys != NULL ? setting->keys : file_keys_path(flag);
    const char *right = given->file ? arena_printf(&c->arena, "the key %s in the configuration file", keys)
                        : flag == &file_keys_client_allowed_cn
                            ? "--client-cert-allowed-hostname (for clients) or --peer-cert-allowed-cn (for peers)"
                            : arena_printf(&c->arena, "--%s or %s", flag->name, flags_variable(&c->arena, flag));
    return arena_printf(&c->arena,
                        "%s has no effect, and ignoring it would weaken security: remove it, or use %s instead",
                        setting->what, right);
}

const char *ignored_check(struct config *c, const struct flags_given *given)
{
    const char *error = NULL;
    for (const struct ignored_setting *setting = given->ignored; setting != NULL && error == NULL;
         setting = setting->next) {
        error = is_harmless(c, setting) ? NULL : flags_report(given, refusal(c, given, setting));
    }
    return error;
}
