/* Maps the keys of a configuration file to flags. */
#include "server/config/file_keys.h"

#include "base/text/typos.h"
#include <strings.h>

/* The sections of a file, each with the Go struct that etcd names in its errors. */
static const struct section {
    const char *path, *owner;
} sections[] = {
    {"client-transport-security", "securityConfig.configJSON"},
    {"peer-transport-security", "securityConfig.configJSON"},
    {"ClientTLSInfo", "TLSInfo.Config"},
    {"PeerTLSInfo", "TLSInfo.Config"},
    {"socket-options", "SocketOpts.Config"},
    {"discovery-config", "DiscoveryConfig.Config"},
    {"discovery-config.client", "ConfigSpec.Config"},
    {"discovery-config.client.secure", "SecureConfig.Config"},
    {"discovery-config.client.auth", "AuthConfig.Config"},
};

/* Keys in sections. A top-level key has the name of its flag. */
static const struct key {
    const char *path, *flag;
} keys[] = {
    {"client-transport-security.cert-file", "cert-file"},
    {"client-transport-security.key-file", "key-file"},
    {"client-transport-security.client-cert-file", "client-cert-file"},
    {"client-transport-security.client-key-file", "client-key-file"},
    {"client-transport-security.client-cert-auth", "client-cert-auth"},
    {"client-transport-security.trusted-ca-file", "trusted-ca-file"},
    {"client-transport-security.auto-tls", "auto-tls"},
    {"client-transport-security.allowed-hostname", "client-cert-allowed-hostname"},
    {"peer-transport-security.cert-file", "peer-cert-file"},
    {"peer-transport-security.key-file", "peer-key-file"},
    {"peer-transport-security.client-cert-file", "peer-client-cert-file"},
    {"peer-transport-security.client-key-file", "peer-client-key-file"},
    {"peer-transport-security.client-cert-auth", "peer-client-cert-auth"},
    {"peer-transport-security.trusted-ca-file", "peer-trusted-ca-file"},
    {"peer-transport-security.auto-tls", "peer-auto-tls"},
    {"peer-transport-security.allowed-cn", "peer-cert-allowed-cn"},
    {"peer-transport-security.allowed-hostname", "peer-cert-allowed-hostname"},
    {"peer-transport-security.skip-client-san-verification", "peer-skip-client-san-verification"},
    {"ClientTLSInfo.CRLFile", "client-crl-file"},
    {"PeerTLSInfo.CRLFile", "peer-crl-file"},
    {"socket-options.reuse-port", "socket-reuse-port"},
    {"socket-options.reuse-address", "socket-reuse-address"},
    {"discovery-config.token", "discovery-token"},
    {"discovery-config.client.endpoints", "discovery-endpoints"},
    {"discovery-config.client.dial-timeout", "discovery-dial-timeout"},
    {"discovery-config.client.request-timeout", "discovery-request-timeout"},
    {"discovery-config.client.keepalive-time", "discovery-keepalive-time"},
    {"discovery-config.client.keepalive-timeout", "discovery-keepalive-timeout"},
    {"discovery-config.client.secure.cert", "discovery-cert"},
    {"discovery-config.client.secure.key", "discovery-key"},
    {"discovery-config.client.secure.cacert", "discovery-cacert"},
    {"discovery-config.client.secure.insecure-transport", "discovery-insecure-transport"},
    {"discovery-config.client.secure.insecure-skip-tls-verify", "discovery-insecure-skip-tls-verify"},
    {"discovery-config.client.auth.username", "discovery-user"},
    {"discovery-config.client.auth.password", "discovery-password"},
};

/* Flags that are accepted only on the command line. */
static const char *const no_keys[] = {
    "config-file",  "version", "discovery-fallback", "raft-read-timeout", "raft-write-timeout",
    "check-config", "env-file"};

#define CLIENT_ALLOWED_CN "client-transport-security.allowed-cn"
const struct flag_info file_keys_client_allowed_cn = {
    .name = "allowed-cn",
    .type = FLAG_STRINGS,
    .state = FLAG_WORKS,
    .preset = "",
    .field = offsetof(struct config, client_tls.allowed_cn),
    .agreement = FLAG_MUST_AGREE,
};

const char *file_keys_section(const char *path)
{
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (strcasecmp(path, sections[i].path) == 0) {
            return sections[i].owner;
        }
    }
    return NULL;
}

static const struct flag_info *find_top(const char *path)
{
    for (size_t i = 0; i < sizeof no_keys / sizeof no_keys[0]; i++) {
        if (strcasecmp(path, no_keys[i]) == 0) {
            return NULL;
        }
    }
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcasecmp(path, keys[i].flag) == 0) {
            return NULL; /* its key is in a section */
        }
    }
    for (size_t i = 0; i < flag_count; i++) {
        if (strcasecmp(path, flag_table[i].name) == 0 && flag_table[i].type != FLAG_IGNORED) {
            return &flag_table[i];
        }
    }
    return NULL;
}

const struct flag_info *file_keys_flag(const char *path)
{
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcasecmp(path, keys[i].path) == 0) {
            return flags_find(keys[i].flag, strlen(keys[i].flag));
        }
    }
    if (strcasecmp(path, CLIENT_ALLOWED_CN) == 0) {
        return &file_keys_client_allowed_cn;
    }
    return strchr(path, '.') == NULL ? find_top(path) : NULL;
}

const char *file_keys_path(const struct flag_info *flag)
{
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcmp(flag->name, keys[i].flag) == 0) {
            return keys[i].path;
        }
    }
    return flag == &file_keys_client_allowed_cn ? CLIENT_ALLOWED_CN : flag->name;
}

bool file_keys_takes_list(const struct flag_info *flag)
{
    return flag->type == FLAG_STRINGS && strcmp(flag->name, "host-whitelist") != 0;
}

/* --- what an unknown key may have meant --------------------------------------------------------------------------- */

static const char *last_name(const char *path)
{
    const char *dot = strrchr(path, '.');
    return dot == NULL ? path : dot + 1;
}

/* Returns the peers' counterpart of a TLS key for clients, or NULL. */
static const char *peer_key(struct arena *arena, const char *path)
{
    const char *section = strncmp(path, "client-transport-security.", 26) == 0 ? "peer-transport-security"
                          : strncmp(path, "ClientTLSInfo.", 14) == 0           ? "PeerTLSInfo"
                                                                               : NULL;
    return section == NULL ? NULL : arena_printf(arena, "%s.%s", section, last_name(path));
}

const char *file_keys_meant(struct arena *arena, const struct flag_info *flag, const char *above, const char *name)
{
    const char *path = file_keys_path(flag), *peer = peer_key(arena, path);
    if (file_keys_flag(path) != flag) {
        return NULL;
    }
    if (peer != NULL && strcasestr(above, "peer") != NULL) {
        return peer;
    }
    /* The section for peers has keys such as client-cert-auth too. */
    const bool for_clients = strcasestr(above, "client") != NULL ||
                             (strncasecmp(name, "client", 6) == 0 && strncmp(last_name(path), "client", 6) != 0);
    return peer == NULL || for_clients ? path : arena_printf(arena, "%s (for clients) or %s (for peers)", path, peer);
}

const char *file_keys_nearest(const char *above, const char *name, bool anywhere)
{
    const size_t section_count = sizeof sections / sizeof sections[0], key_count = sizeof keys / sizeof keys[0];
    const char *best = NULL;
    size_t fewest = SIZE_MAX;
    for (size_t i = 0; i < section_count + key_count; i++) {
        const char *path = i < section_count ? sections[i].path : keys[i - section_count].path, *last = last_name(path);
        const size_t parent_len = last == path ? 0 : (size_t)(last - 1 - path), typos = typos_count(name, last);
        const bool here = strlen(above) == parent_len && strncasecmp(above, path, parent_len) == 0;
        if ((here || anywhere) && typos < fewest) {
            best = path;
            fewest = typos;
        }
    }
    return best;
}
