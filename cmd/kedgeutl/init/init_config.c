/* Formats the configuration files of `kedgeutl init`, and reads a member's kedge.yaml back. */
#include "cmd/kedgeutl/init/init_config.h"

#include "base/buffer_move.h"
#include "base/text/shell.h"
#include "server/settings/setup_files.h"
#include "snapshot/s3/object_url.h"

/* --- a member's settings ------------------------------------------------------------------------------------------ */

/* A member cannot listen on a host name, so it listens on all addresses. [::] accepts IPv4 too. */
static const char *listen_url(struct arena *arena, const struct url *url)
{
    return url_can_bind(url) ? url->text : arena_printf(arena, "https://[::]:%u", url->port);
}

static const char *initial_cluster(struct arena *arena, const struct init_members *members)
{
    struct buffer out = {0};
    for (size_t i = 0; i < members->count; i++) {
        const struct init_member *each = &members->items[i];
        for (size_t k = 0; k < each->peer_urls.count; k++) {
            buffer_printf(&out, "%s%s=%s", out.len == 0 ? "" : ",", each->name, each->peer_urls.items[k].text);
        }
    }
    return buffer_move_text(&out, arena);
}

struct init_settings init_config_settings(struct arena *arena, const struct init_cluster *cluster,
                                          const struct init_member *member, const char *state, const char *recipient)
{
    struct init_settings given = {0}, all = {0};
    init_settings_put_all(arena, &given, &cluster->settings);
    init_settings_put_all(arena, &given, &member->own);
    const bool backups = *init_settings_text(&given, "backup-dir") != '\0';
    const char *certificate = arena_printf(arena, "%s/member.crt", member->config_dir);
    const char *key = arena_printf(arena, "%s/member.key", member->config_dir);
    const char *ca = arena_printf(arena, "%s/ca.crt", member->config_dir);
    const char *const defaults[][2] = {
        {"name", member->name},
        {"listen-client-urls", listen_url(arena, &member->client_urls.items[0])},
        {"advertise-client-urls", url_list_text(arena, &member->client_urls)},
        {"listen-peer-urls", listen_url(arena, &member->peer_urls.items[0])},
        {"initial-advertise-peer-urls", url_list_text(arena, &member->peer_urls)},
        {"initial-cluster", initial_cluster(arena, &cluster->members)},
        {"initial-cluster-state", state},
        {"cluster-name", ""},
        {INIT_TOKEN, ""},
        {"data-dir", UNIT_DATA_DIR},
        {"bootstrap-file", arena_printf(arena, "%s/" INIT_BOOTSTRAP_FILE, member->config_dir)},
        {"client-transport-security.cert-file", certificate},
        {"client-transport-security.key-file", key},
        {"client-transport-security.trusted-ca-file", ca},
        {"client-transport-security.client-cert-auth", "true"},
        {"peer-transport-security.cert-file", certificate},
        {"peer-transport-security.key-file", key},
        {"peer-transport-security.trusted-ca-file", ca},
        {"peer-transport-security.client-cert-auth", "true"},
        {"peer-transport-security.allowed-cn", INIT_MEMBER_CN}, /* keeps client certificates off the peer port */
        {"backup-dir", ""},
        {"backup-encrypt", recipient},
        {"backup-compress", "zstd"},
        {"backup-schedule", "@hourly"},
        {"backup-log", "30s"},
    };
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++) {
        if (backups || !bytes_has_prefix(bytes_str(defaults[i][0]), bytes_str("backup-"))) {
            init_settings_put_text(arena, &all, defaults[i][0], defaults[i][1]);
        }
    }
    init_settings_put_all(arena, &all, &given);
    return all;
}

bool init_config_uses_unit(const struct init_member *member)
{
    return strcmp(member->config_dir, UNIT_CONFIG_DIR) == 0 &&
           strcmp(init_settings_text(&member->settings, "data-dir"), UNIT_DATA_DIR) == 0;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static const char *with_checksum(struct arena *arena, const char *text)
{
    return arena_printf(arena, "# sha256 %s\n%s", setup_files_checksum(arena, bytes_str(text)), text);
}

const char *init_config_body(const char *text)
{
    text += strcspn(text, "\n");
    return text + (*text == '\n');
}

bool init_config_is_edited(struct arena *arena, const char *text)
{
    return strcmp(text, with_checksum(arena, init_config_body(text))) != 0;
}

const char *init_config_member(struct arena *arena, const struct init_settings *settings)
{
    struct init_settings used = {0};
    for (size_t i = 0; i < settings->count; i++) { /* an older release warns about a key that it lacks, even if empty */
        const struct init_setting *setting = &settings->items[i];
        if (*setting->text != '\0' || !init_settings_have(arena, &(struct init_settings){0}, setting)) {
            init_settings_put(arena, &used, *setting);
        }
    }
    /* Scripts uncomment the last two settings. */
    return with_checksum(
        arena, arena_printf(arena,
                            "# Written by `kedgeutl init`. To change a setting, edit cluster.yaml and run `kedgeutl "
                            "init --update`.\n%s\n"
                            "#auto-compaction-retention: \"1h\"\n#listen-metrics-urls: \"http://127.0.0.1:2381\"\n",
                            init_settings_format(arena, &used, 0, INIT_FOR_SERVER)));
}

const char *init_config_variable(struct arena *arena, const struct init_member *member)
{
    return arena_printf(arena, INIT_CONFIG_VARIABLE "%s",
                        shell_quote(arena, arena_printf(arena, "%s/kedge.yaml", member->config_dir)));
}

const char *init_config_environment(struct arena *arena, const struct init_member *member)
{
    const char *credentials = "\n# Credentials for the backup bucket.\n#AWS_ACCESS_KEY_ID=\n#AWS_SECRET_ACCESS_KEY=\n";
    return arena_printf(arena, "# The environment of kedge.service.\n%s\n%s", init_config_variable(arena, member),
                        object_url_is_remote(init_settings_text(&member->settings, "backup-dir")) ? credentials : "");
}

const char *init_config_client(struct arena *arena, const struct init_members *members, const char *directory)
{
    struct buffer endpoints = {0};
    for (size_t i = 0; i < members->count; i++) {
        buffer_printf(&endpoints, "%s%s", i == 0 ? "" : ",", members->items[i].client_urls.items[0].text);
    }
    const char *word = shell_quote(arena, directory);
    return with_checksum(arena,
                         arena_printf(arena,
                                      "# Source this file to point kedgectl and etcdctl at the cluster.\n"
                                      "export ETCDCTL_ENDPOINTS=%s\nexport ETCDCTL_CACERT=%s/ca.crt\n"
                                      "export ETCDCTL_CERT=%s/client.crt\nexport ETCDCTL_KEY=%s/client.key\n",
                                      shell_quote(arena, buffer_move_text(&endpoints, arena)), word, word, word));
}

const char *init_config_prometheus(struct arena *arena, const struct init_members *members)
{
    struct buffer targets = {0};
    for (size_t i = 0; i < members->count; i++) {
        const struct init_member *member = &members->items[i];
        const char *address = member->client_urls.items[0].text + strlen("https://");
        const char *http = init_settings_text(&member->settings, "listen-client-http-urls");
        struct url_list urls; /* with these, the client port serves only gRPC */
        if (*http != '\0' && url_list_parse(arena, http, &urls) == NULL) {
            address = arena_printf(arena, "%.*s:%u", (int)(strrchr(address, ':') - address), address,
                                   urls.items[urls.count - 1].port);
        }
        buffer_printf(&targets, "%s\"%s\"", i == 0 ? "" : ", ", address);
    }
    return with_checksum(arena,
                         arena_printf(arena,
                                      "# Written by `kedgeutl init`. The paths are relative to this file.\n"
                                      "scrape_configs:\n"
                                      "  - job_name: kedge\n"
                                      "    scrape_interval: 15s\n"
                                      "    scheme: https\n"
                                      "    tls_config: {ca_file: ca.crt, cert_file: client.crt, key_file: client.key}\n"
                                      "    static_configs:\n"
                                      "      - targets: [%s]\n",
                                      buffer_move_text(&targets, arena)));
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

const char *init_config_urls(struct arena *arena, const struct init_settings *settings, const char *key,
                             struct url_list *out)
{
    const char *text = init_settings_text(settings, key);
    const char *error = *text == '\0' ? "the setting is missing" : url_list_parse(arena, text, out);
    for (size_t i = 0; error == NULL && i < out->count; i++) {
        error = out->items[i].scheme != URL_HTTPS ? "every URL must start with https://"
                                                  : init_host_check(arena, out->items[i].host);
    }
    return error == NULL ? NULL : arena_printf(arena, "%s: %s", key, error);
}

const char *init_config_parse(struct arena *arena, const char *text, struct init_member *out)
{
    struct yaml_file file;
    *out = (struct init_member){.yaml = text, .config_dir = UNIT_CONFIG_DIR, .extra_cas = ""};
    const char *error = yaml_parse(&file, arena, bytes_str(text));
    error = error != NULL ? error : init_settings_read(arena, file.root, false, &out->settings);
    if (error != NULL) {
        return error;
    }
    const char *certificate = init_settings_text(&out->settings, "peer-transport-security.cert-file");
    const char *slash = strrchr(certificate, '/');
    if (slash != NULL && slash != certificate && strcmp(slash, "/member.crt") == 0) {
        out->config_dir = arena_printf(arena, "%.*s", (int)(slash - certificate), certificate);
    }
    out->name = init_settings_text(&out->settings, "name");
    out->uses_unit = init_config_uses_unit(out);
    error = init_name_check(arena, out->name);
    error = error != NULL ? error : init_config_urls(arena, &out->settings, "advertise-client-urls", &out->client_urls);
    return error != NULL ? error
                         : init_config_urls(arena, &out->settings, "initial-advertise-peer-urls", &out->peer_urls);
}
