#include "server/settings/setup_files.h"

#include "base/buffer_move.h"
#include "base/check.h"
#include "base/net/address.h"
#include "base/os/read_file.h"
#include "base/text/env_file.h"
#include "base/text/gotext.h"
#include "base/text/pem.h"
#include "base/text/redact.h"
#include "base/text/yaml.h"
#include "server/config/file_keys.h"
#include "server/config/units.h"
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <sys/stat.h>

#define STAMP "# sha256 "
#define MAX_FILE_BYTES ((size_t)1 << 20)
enum { MAX_ITEMS = 500, HEX_DIGITS = 2 * SHA256_DIGEST_LENGTH, SHORTEST_KEY = 32 };

Kedgepb__SetupItem *setup_find(struct setup_items list, const char *name)
{
    for (size_t i = 0; i < list.count; i++) {
        if (strcmp(list.items[i]->name, name) == 0) {
            return list.items[i];
        }
    }
    return NULL;
}

const char *setup_value(struct setup_items list, const char *name)
{
    const Kedgepb__SetupItem *item = setup_find(list, name);
    return item == NULL ? "" : item->value;
}

static char *hex(struct arena *arena, const uint8_t *hash)
{
    char *text = arena_alloc(arena, HEX_DIGITS + 1);
    CHECK(hash != NULL);
    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++) {
        snprintf(text + 2 * i, 3, "%02x", hash[i]);
    }
    return text;
}

char *setup_files_checksum(struct arena *arena, struct bytes text)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];
    return hex(arena, SHA256(text.data, text.len, hash));
}

/* --- settings and variables --------------------------------------------------------------------------------------- */

static void put(struct arena *arena, struct setup_items *list, const char *name, const char *value, bool hidden)
{
    /* Without a space after the colon, "password:secret" is one key. */
    char *shown = arena_printf(arena, "%.*s", (int)strcspn(name, ":="), name);
    Kedgepb__SetupItem *item = setup_find(*list, shown);
    if (item == NULL && list->count < MAX_ITEMS) {
        item = list->items[list->count++] = arena_alloc(arena, sizeof *item);
    }
    if (item != NULL) {
        kedgepb__setup_item__init(item);
        item->name = shown;
        item->value = arena_printf(arena, "%s", value);
        item->hidden = hidden;
    }
}

/* Gives 8GiB and 8589934592 the same text. */
static const char *text_of(struct arena *arena, const struct flag_info *flag, const struct yaml_value *value)
{
    int64_t ns;
    if (value->kind == YAML_LIST) {
        struct buffer text = {0};
        for (size_t i = 0; i < value->count; i++) {
            buffer_printf(&text, "%s%s", i == 0 ? "" : ", ", value->items[i].value->written);
        }
        return arena_printf(arena, "[%s]", buffer_move_text(&text, arena));
    }
    if (flag == NULL || flag->type == FLAG_STRING) {
        return value->written;
    }
    if (flag->type == FLAG_DURATION && gotext_duration(arena, value->text, &ns) == NULL) {
        return arena_printf(arena, "%" PRId64, ns);
    }
    const char *converted = units_convert(arena, flag, value->text);
    return converted != NULL ? converted : value->text;
}

static bool may_be_secret(struct arena *arena, const struct flag_info *flag, const char *text)
{
    if (flag == NULL || strcmp(flag->name, SETUP_TOKEN) == 0 || strcmp(flag->name, "discovery-token") == 0) {
        return true;
    }
    char *shown = arena_printf(arena, "%s", redact_url(arena, text));
    flags_hide_in_value(flag->name, strlen(flag->name), shown);
    return strcmp(shown, text) != 0;
}

static void put_map(struct arena *arena, struct setup_items *list, const char *above, const struct yaml_value *map)
{
    for (size_t i = 0; map->kind == YAML_MAP && i < map->count; i++) {
        const struct yaml_value *value = map->items[i].value;
        const char *path = arena_printf(arena, "%s%s%s", above, *above == '\0' ? "" : ".", map->items[i].key);
        if (file_keys_section(path) != NULL) {
            put_map(arena, list, path, value);
        } else if (value->kind != YAML_NULL) {
            const struct flag_info *flag = file_keys_flag(path);
            const char *text = text_of(arena, flag, value);
            put(arena, list, flag == NULL ? path : file_keys_path(flag), text, may_be_secret(arena, flag, text));
        }
    }
}

static void hide(struct arena *arena, struct setup_items list, const char *key)
{
    for (size_t i = 0; i < list.count; i++) {
        Kedgepb__SetupItem *item = list.items[i];
        if (item->hidden) {
            uint8_t hash[SHA256_DIGEST_LENGTH];
            const struct bytes text = bytes_str(arena_printf(arena, "%s=%s", item->name, item->value));
            item->value = strlen(key) < SHORTEST_KEY
                              ? arena_zalloc(arena, 1)
                              : hex(arena, HMAC(EVP_sha256(), key, (int)strlen(key), text.data, text.len, hash, NULL));
        }
    }
}

Kedgepb__SetupFiles *setup_files_parse(struct arena *arena, struct bytes yaml, const char *environment)
{
    Kedgepb__SetupFiles *files = arena_alloc(arena, sizeof *files);
    kedgepb__setup_files__init(files);
    const size_t line_len = strlen(STAMP) + HEX_DIGITS + 1;
    if (yaml.len >= line_len && bytes_has_prefix(yaml, bytes_str(STAMP))) {
        files->stamp = arena_printf(arena, "%.*s", HEX_DIGITS, (const char *)yaml.data + strlen(STAMP));
        files->unedited = strcmp(files->stamp, setup_files_checksum(arena, bytes_skip(yaml, line_len))) == 0;
    }
    struct setup_items settings = {.items = arena_alloc(arena, MAX_ITEMS * sizeof(void *))};
    struct setup_items variables = {.items = arena_alloc(arena, MAX_ITEMS * sizeof(void *))};
    struct yaml_file file;
    const char *error = yaml_parse(&file, arena, yaml);
    if (error == NULL) {
        put_map(arena, &settings, "", file.root);
        error = env_file_check(arena, "kedge.env", environment);
    }
    for (struct env_assignment each; env_file_next(arena, &environment, &each);) {
        put(arena, &variables, each.name, each.value, true);
    }
    if (error != NULL || settings.count == MAX_ITEMS || variables.count == MAX_ITEMS) {
        files->error = arena_printf(arena, "%s", error != NULL ? error : "too many settings or variables");
    }
    const char *key = setup_value(settings, SETUP_TOKEN);
    hide(arena, settings, key);
    hide(arena, variables, key);
    files->settings = settings.items;
    files->n_settings = settings.count;
    files->variables = variables.items;
    files->n_variables = variables.count;
    return files;
}

/* --- files -------------------------------------------------------------------------------------------------------- */

static const char *path_beside(struct arena *arena, const char *path, const char *name)
{
    const char *slash = strrchr(path, '/');
    return arena_printf(arena, "%.*s%s", slash == NULL ? 0 : (int)(slash + 1 - path), path, name);
}

const char *setup_files_beside(struct arena *arena, const char *path, const char *name)
{
    struct buffer content = {0};
    if (read_file(path_beside(arena, path, name), MAX_FILE_BYTES, &content, NULL) != 0) {
        content.len = 0;
    }
    return buffer_move_text(&content, arena);
}

static void list_cas(struct arena *arena, const char *text, Kedgepb__SetupFiles *files)
{
    struct pem_reader reader = {.data = (uint8_t *)arena_printf(arena, "%s", text), .len = strlen(text)};
    files->cas = arena_alloc(arena, MAX_ITEMS * sizeof(char *));
    for (struct pem_block block; files->n_cas < MAX_ITEMS && pem_next(&reader, &block);) {
        char subject[256];
        uint8_t key[SHA256_DIGEST_LENGTH];
        X509 *ca = d2i_X509(NULL, &block.content.data, (long)block.content.len);
        if (ca != NULL && X509_NAME_oneline(X509_get_subject_name(ca), subject, sizeof subject) != NULL &&
            X509_pubkey_digest(ca, EVP_sha256(), key, NULL) == 1) {
            files->cas[files->n_cas++] = arena_printf(arena, "%s (key %.16s)", subject, hex(arena, key));
        }
        X509_free(ca);
    }
    ERR_clear_error(); /* this thread also runs TLS handshakes */
}

void setup_files_add_certificates(struct arena *arena, Kedgepb__SetupFiles *files, const char *certificate,
                                  const char *key, const char *cas)
{
    files->certificates = setup_files_checksum(arena, bytes_str(arena_printf(arena, "%s%s%s", certificate, key, cas)));
    if (*certificate != '\0') {
        files->member_certificate = setup_files_checksum(arena, bytes_str(certificate));
    }
    list_cas(arena, cas, files);
}

Kedgepb__SetupFiles *setup_files_read(struct arena *arena, const char *config_file)
{
    struct buffer yaml = {0};
    const int error = read_file(config_file, MAX_FILE_BYTES, &yaml, NULL);
    Kedgepb__SetupFiles *files = setup_files_parse(arena, bytes_str(buffer_move_text(&yaml, arena)),
                                                   setup_files_beside(arena, config_file, "kedge.env"));
    if (error != 0) {
        files->error = arena_printf(arena, "%s", address_error(error));
    }
    setup_files_add_certificates(arena, files, setup_files_beside(arena, config_file, "member.crt"),
                                 setup_files_beside(arena, config_file, "member.key"),
                                 setup_files_beside(arena, config_file, "ca.crt"));
    struct stat key;
    files->key_is_exposed = stat(path_beside(arena, config_file, "member.key"), &key) == 0 && (key.st_mode & S_IROTH);
    return files;
}
