/* Finds and reads the settings of the member on this host. */
#include "cmd/kedgeutl/cluster/site_config.h"

#include "base/os/read_file.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/cluster/site.h"
#include "cmd/kedgeutl/init_config.h"
#include <ctype.h>
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#define MAX_ENVIRONMENT_BYTES ((size_t)128 << 10)

static char *trim(char *text)
{
    text += strspn(text, " \t");
    for (char *end = text + strlen(text); end > text && isspace((unsigned char)end[-1]);) {
        *--end = '\0';
    }
    return text;
}

static char *unquote(char *text)
{
    const size_t len = strlen(text);
    if (len < 2 || (*text != '"' && *text != '\'') || text[len - 1] != *text) {
        return text;
    }
    text[len - 1] = '\0';
    return text + 1;
}

/* The file may belong to the member's user. Variables such as LD_PRELOAD or OPENSSL_CONF would run its code as root. */
static bool is_setting(const char *name)
{
    static const char *const prefixes[] = {"AWS_",     "ETCD_",       "KEDGE_",   "SSL_CERT_", "HTTPS_PROXY",
                                           "NO_PROXY", "https_proxy", "no_proxy", "TMPDIR"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        const size_t len = strlen(prefixes[i]);
        if (strncmp(name, prefixes[i], len) == 0) {
            return name[len + strspn(name + len, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")] == '\0';
        }
    }
    return false;
}

void site_take_variables(struct bytes text, void (*set)(const char *name, const char *value))
{
    char *copy = mem_printf("%.*s", (int)text.len, text.len == 0 ? "" : (const char *)text.data), *rest = copy;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *name = trim(strsep(&line, "="));
        if (line != NULL && is_setting(name)) {
            set(name, unquote(trim(line)));
        }
    }
    free(copy);
}

static void set_unless_set(const char *name, const char *value)
{
    setenv(name, value, 0);
}

/* The service gets the bucket's credentials from kedge.env, which `init` writes next to the configuration file. */
static const char *read_environment(struct site *site)
{
    struct buffer text = {0};
    const char *directory = dirname(arena_printf(site->arena, "%s", site->config_file));
    const char *path = arena_printf(site->arena, "%s/kedge.env", directory);
    const int error = read_file(path, MAX_ENVIRONMENT_BYTES, &text, NULL);
    if (error == 0) {
        site_take_variables(buffer_bytes(&text), set_unless_set);
    }
    buffer_free(&text);
    return error == 0 || error == ENOENT ? NULL
                                         : arena_printf(site->arena, "cannot read %s: %s", path, strerror(error));
}

const char *site_config_read(struct site *site, const struct cli_call *call)
{
    const char *given = cli_string(call, "config-file");
    const char *variable = getenv("ETCD_CONFIG_FILE");
    site->config_file = *given != '\0'                          ? given
                        : variable != NULL && *variable != '\0' ? variable
                                                                : INIT_CONFIG_DIR "/kedge.yaml";
    site->config_source = site->config_file;
    site->config_flags = arena_printf(site->arena, " --config-file %s", shell_quote(site->arena, site->config_file));
    if (access(site->config_file, R_OK) != 0) {
        return arena_printf(site->arena,
                            "cannot read %s: %s. Run this command on a member's host, as root or as the member's user. "
                            "--config-file names another file",
                            site->config_file, strerror(errno));
    }
    const char *error = read_environment(site);
    if (error != NULL) {
        return error;
    }
    struct config *config = &site->config;
    error = config_load_file(config, site->config_file, environ);
    if (error == NULL && config->self_heal == SELF_HEAL_OFF) {
        error = "with self-heal off, the other members would not join. Use `kedgeutl snapshot restore` on every member";
    }
    if (error == NULL && *config->data_dir != '/') {
        error = "data-dir must be an absolute path, because the member may run in another directory than this command";
    }
    if (error == NULL && *config->backup_credentials != '\0') {
        setenv("KEDGE_BACKUP_CREDENTIALS", config->backup_credentials, 0);
    }
    return error == NULL ? NULL : arena_printf(site->arena, "%s: %s", site->config_file, error);
}
