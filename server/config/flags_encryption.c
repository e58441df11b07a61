/* An ignored setting is only a warning, as in etcd. The exception is one that may have been meant to encrypt backups: a member
 * that would write them in plain text refuses to start. */
#include "server/config/flags.h"

#define AGE_KEY_PREFIX "age1"
#define AGE_KEY_LEAST 40 /* characters after the prefix; a whole key has 58 */

static bool has_public_key(const char *text)
{
    for (const char *at = text; (at = strstr(at, AGE_KEY_PREFIX)) != NULL; at++) {
        if (strspn(at + strlen(AGE_KEY_PREFIX), "0123456789abcdefghijklmnopqrstuvwxyz") >= AGE_KEY_LEAST) {
            return true;
        }
    }
    return false;
}

static bool is_about_backups(const char *name)
{
    return strcasestr(name, "backup") != NULL || strcasestr(name, "crypt") != NULL;
}

static void suspect(struct flags_given *given, const char *setting)
{
    if (given->maybe_encryption == NULL) {
        given->maybe_encryption = setting;
    }
}

void flags_note_unused_variable(struct config *c, struct flags_given *given, const char *entry)
{
    const char *name = arena_printf(&c->arena, "%.*s", (int)strcspn(entry, "="), entry);
    const char *value = entry + strlen(name) + (entry[strlen(name)] == '=');
    bool ours = strncasecmp(name, "KEDGE", 5) == 0 || strncasecmp(name, "ETCD_", 5) == 0;
    /* Kubernetes sets these for a Service named etcd-backup or kedge-backup. */
    bool service_link = strstr(name, "_SERVICE_") != NULL || strstr(name, "_PORT") != NULL;
    bool likely = ours ? has_public_key(value) || (is_about_backups(name) && !service_link)
                       : has_public_key(value) && strcasestr(name, "BACKUP_ENCRYPT") != NULL;
    if (likely && *value != '\0') {
        suspect(given, arena_printf(&c->arena, "the environment variable %s", name));
    }
}

void flags_note_unknown_key(struct config *c, struct flags_given *given, const char *path)
{
    if (is_about_backups(path)) {
        suspect(given, arena_printf(&c->arena, "the key %s in the configuration file", path));
    }
}

/* Scans line by line, so that it also finds a public key under an unknown section or in a second YAML document. */
void flags_note_file(struct config *c, struct flags_given *given, struct bytes text)
{
    char *rest = arena_printf(&c->arena, "%.*s", (int)text.len, text.len == 0 ? "" : (const char *)text.data);
    for (size_t number = 1; rest != NULL; number++) {
        char *line = strsep(&rest, "\n");
        line[strcspn(line, "#")] = '\0';
        if (has_public_key(line)) {
            suspect(given, arena_printf(&c->arena, "the public key in line %zu of the configuration file", number));
        }
    }
}

const char *flags_check_encryption(struct config *c, const struct flags_given *given)
{
    if (*c->backup_dir == '\0' || *c->backup_encrypt != '\0') {
        return NULL;
    }
    if (given->maybe_encryption != NULL) {
        return arena_printf(&c->arena,
                            "backups would not be encrypted, and %s has no effect: correct or remove it. To encrypt "
                            "backups, set --backup-encrypt, KEDGE_BACKUP_ENCRYPT, or the top-level key backup-encrypt",
                            given->maybe_encryption);
    }
    if (given->empty_encryption) {
        log_warn("--backup-encrypt is set but empty; backups are not encrypted", log_str("backup-dir", c->backup_dir));
    }
    return NULL;
}
