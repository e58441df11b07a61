/* Formats and reads the configuration files of `kedgeutl init`. */
#include "cmd/kedgeutl/init/init_config.h"

#include "base/check.h"
#include "base/os/read_file.h"
#include "base/text/gotext.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/init/init_ca.h"
#include "server/config/yaml.h"
#include "snapshot/s3/object_url.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <stdlib.h>

#define SHARED_HEADING "# The rest is the same on all members. `kedgeutl init --add` copies it from this line on."
#define MAX_FILE_BYTES ((size_t)128 << 10)

/* Frees the buffer. */
static const char *finish(struct arena *arena, struct buffer *text)
{
    const char *copy = arena_printf(arena, "%.*s", (int)text->len, text->len == 0 ? "" : (const char *)text->data);
    buffer_free(text);
    return copy;
}

static bool uses_unit(const char *yaml)
{
    return strstr(yaml, "\"" INIT_CONFIG_DIR "/member.crt\"") != NULL && strstr(yaml, "\"" INIT_DATA_DIR "\"") != NULL;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* For printable ASCII, Go's quoting is also YAML's. Quotes keep a name such as "no" or "010" a string. */
static void put(struct arena *arena, struct buffer *out, const char *key, const char *value)
{
    buffer_printf(out, "%s: %s\n", key, gotext_quoted(arena, value));
}

static void put_tls(struct arena *arena, struct buffer *out, const char *section, const char *config_dir)
{
    buffer_printf(out, "\n%s:\n", section);
    put(arena, out, "  cert-file", arena_printf(arena, "%s/member.crt", config_dir));
    put(arena, out, "  key-file", arena_printf(arena, "%s/member.key", config_dir));
    put(arena, out, "  trusted-ca-file", arena_printf(arena, "%s/ca.crt", config_dir));
    buffer_printf(out, "  client-cert-auth: true\n");
}

static const char *environment_file(struct arena *arena, const struct init_settings *settings)
{
    const char *credentials = "\n# Credentials for the backup bucket.\n#AWS_ACCESS_KEY_ID=\n#AWS_SECRET_ACCESS_KEY=\n";
    return arena_printf(arena, "# The environment of kedge.service.\nETCD_CONFIG_FILE=%s\n%s",
                        shell_quote(arena, arena_printf(arena, "%s/kedge.yaml", settings->config_dir)),
                        object_url_is_remote(settings->backup_dir) ? credentials : "");
}

struct init_shared init_config_shared(struct arena *arena, const struct init_settings *settings)
{
    uint64_t random[2];
    CHECK(RAND_bytes((unsigned char *)random, sizeof random) == 1);
    struct buffer out = {0};
    buffer_printf(&out, SHARED_HEADING "\n");
    put(arena, &out, "cluster-name", settings->cluster_name);
    put(arena, &out, "initial-cluster-token",
        arena_printf(arena, "%s-%016" PRIx64 "%016" PRIx64, settings->cluster_name, random[0], random[1]));
    put(arena, &out, "data-dir", settings->data_dir);
    buffer_printf(&out, "# A member without data bootstraps a new cluster only while this file exists.\n");
    put(arena, &out, "bootstrap-file", arena_printf(arena, "%s/" INIT_BOOTSTRAP_FILE, settings->config_dir));
    put_tls(arena, &out, "client-transport-security", settings->config_dir);
    put_tls(arena, &out, "peer-transport-security", settings->config_dir);
    buffer_printf(&out, "  allowed-cn: [" INIT_MEMBER_CN "] # keeps client certificates off the peer port\n");
    if (*settings->backup_dir != '\0') {
        buffer_printf(&out, "\n");
        put(arena, &out, "backup-dir", settings->backup_dir);
        put(arena, &out, "backup-encrypt", settings->backup_recipient);
        put(arena, &out, "backup-compress", "zstd");
        put(arena, &out, "backup-schedule", "@hourly");
        put(arena, &out, "backup-log", "30s");
    }
    buffer_printf(&out, "\n# Kubernetes compacts the history itself. With other clients, uncomment this.\n"
                        "#auto-compaction-retention: \"1h\"\n"
                        "# Serves metrics, health checks and the status page without a certificate.\n"
                        "#listen-metrics-urls: \"http://127.0.0.1:2381\"\n");
    const char *yaml = finish(arena, &out);
    return (struct init_shared){yaml, environment_file(arena, settings), uses_unit(yaml)};
}

/* A member cannot listen on a host name, so it listens on all addresses. [::] accepts IPv4 too. */
static const char *listen_url(struct arena *arena, const struct url *url)
{
    return url_can_bind(url) ? url->text : arena_printf(arena, "https://[::]:%u", url->port);
}

const char *init_config_member(struct arena *arena, const struct init_members *members,
                               const struct init_member *member, bool joins, const struct init_shared *shared)
{
    struct buffer cluster = {0}, out = {0};
    for (size_t i = 0; i < members->count; i++) {
        const struct init_member *each = &members->items[i];
        for (size_t k = 0; k < each->peer_urls.count; k++) {
            buffer_printf(&cluster, "%s%s=%s", cluster.len == 0 ? "" : ",", each->name, each->peer_urls.items[k].text);
        }
    }
    buffer_printf(&out, "# Written by `kedgeutl init`. `man kedge` describes the settings.\n");
    put(arena, &out, "name", member->name);
    if (!url_can_bind(&member->peer_urls.items[0])) {
        buffer_printf(&out, "# On a kernel without IPv6, replace [::] with 0.0.0.0.\n");
    }
    put(arena, &out, "listen-client-urls", listen_url(arena, &member->client_urls.items[0]));
    put(arena, &out, "advertise-client-urls", url_list_text(arena, &member->client_urls));
    put(arena, &out, "listen-peer-urls", listen_url(arena, &member->peer_urls.items[0]));
    put(arena, &out, "initial-advertise-peer-urls", url_list_text(arena, &member->peer_urls));
    put(arena, &out, "initial-cluster", finish(arena, &cluster));
    put(arena, &out, "initial-cluster-state", joins ? "existing" : "new");
    buffer_printf(&out, "\n%s", shared->yaml);
    return finish(arena, &out);
}

const char *init_config_client(struct arena *arena, const struct init_members *members, const char *directory)
{
    struct buffer endpoints = {0};
    for (size_t i = 0; i < members->count; i++) {
        buffer_printf(&endpoints, "%s%s", i == 0 ? "" : ",", members->items[i].client_urls.items[0].text);
    }
    const char *word = shell_quote(arena, directory);
    return arena_printf(arena,
                        "# Source this file to point kedgectl and etcdctl at the cluster.\n"
                        "export ETCDCTL_ENDPOINTS=%s\nexport ETCDCTL_CACERT=%s/ca.crt\n"
                        "export ETCDCTL_CERT=%s/client.crt\nexport ETCDCTL_KEY=%s/client.key\n",
                        shell_quote(arena, finish(arena, &endpoints)), word, word, word);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static const char *value_of(const struct yaml_value *map, const char *key)
{
    for (size_t i = 0; map->kind == YAML_MAP && i < map->count; i++) {
        if (strcmp(map->items[i].key, key) == 0) {
            return map->items[i].value->written;
        }
    }
    return "";
}

static const char *take_urls(struct arena *arena, const struct yaml_value *map, const char *key, struct url_list *out)
{
    const char *text = value_of(map, key);
    const char *error = *text == '\0' ? "the setting is missing" : url_list_parse(arena, text, out);
    for (size_t i = 0; error == NULL && i < out->count; i++) {
        error = out->items[i].scheme != URL_HTTPS ? "every URL must start with https://"
                                                  : init_host_check(arena, out->items[i].host);
    }
    return error == NULL ? NULL : arena_printf(arena, "%s: %s", key, error);
}

const char *init_config_parse(struct arena *arena, struct bytes text, struct init_member *out)
{
    struct yaml_file file;
    const char *error = yaml_parse(&file, arena, text);
    if (error != NULL) {
        return error;
    }
    *out = (struct init_member){.name = value_of(file.root, "name")};
    error = init_name_check(arena, out->name);
    error = error != NULL ? error : take_urls(arena, file.root, "advertise-client-urls", &out->client_urls);
    return error != NULL ? error : take_urls(arena, file.root, "initial-advertise-peer-urls", &out->peer_urls);
}

/* Returns NULL and sets errno on failure. */
static const char *read_text(struct arena *arena, const char *path)
{
    struct buffer content = {0};
    int error = read_file(path, MAX_FILE_BYTES, &content, NULL);
    const char *text = finish(arena, &content);
    errno = error;
    return error == 0 ? text : NULL;
}

static const char *load_member(struct arena *arena, const char *parent, const char *name, struct init_members *members,
                               struct init_shared *shared)
{
    struct init_member member;
    const char *path = arena_printf(arena, "%s/%s/kedge.yaml", parent, name), *text = read_text(arena, path);
    if (text == NULL) {
        return arena_printf(arena, "cannot read %s: %s", path, strerror(errno));
    }
    if (members->count == 0) {
        shared->yaml = strstr(text, SHARED_HEADING);
        shared->uses_unit = uses_unit(text);
        shared->environment = read_text(arena, arena_printf(arena, "%s/%s/kedge.env", parent, name));
    }
    const char *error = init_config_parse(arena, bytes_str(text), &member);
    if (error == NULL && strcmp(member.name, name) != 0) {
        error = arena_printf(arena, "the member's name, %s, is not that of its directory", member.name);
    }
    error = error != NULL ? error : init_members_append(arena, members, &member);
    return error == NULL ? NULL : arena_printf(arena, "%s: %s", path, error);
}

static int may_be_member(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && entry->d_type != DT_REG;
}

const char *init_config_load(struct arena *arena, const char *root, struct init_members *members,
                             struct init_shared *shared)
{
    struct dirent **entries;
    const char *parent = arena_printf(arena, "%s/members", root);
    int count = scandir(parent, &entries, may_be_member, alphasort);
    if (count < 0) {
        return arena_printf(arena, "cannot read %s: %s; name the directory that init wrote", parent, strerror(errno));
    }
    const char *error =
        count == 0 ? arena_printf(arena, "%s has no members; put their directories back", parent) : NULL;
    for (int i = 0; i < count; i++) {
        error = error != NULL ? error : load_member(arena, parent, entries[i]->d_name, members, shared);
        free(entries[i]);
    }
    free(entries);
    return error;
}
