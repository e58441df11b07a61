/* Reads an EncryptionConfiguration, and decrypts the formats of k8s.io/apiserver/pkg/storage/value/encrypt/aes. */
#include "cmd/common/kubernetes/keys.h"

#include "base/os/read_file.h"
#include "base/text/base64.h"
#include "base/text/yaml.h"
#include <limits.h>
#include <openssl/err.h>
#include <openssl/evp.h>

enum { CBC_IV_BYTES = 16, GCM_NONCE_BYTES = 12, GCM_TAG_BYTES = 16 };

/* --- the file ----------------------------------------------------------------------------------------------------- */

struct parsing {
    struct arena *arena;
    struct kubernetes_keys *keys;
    const char *error; /* the first one */
};

static void fail(struct parsing *p, size_t line, const char *problem)
{
    p->error = p->error != NULL ? p->error : arena_printf(p->arena, "line %zu: %s", line, problem);
}

/* Returns NULL if the field is absent or null. */
static const struct yaml_item *field(struct parsing *p, const struct yaml_item *map, const char *name)
{
    const struct yaml_item *found = NULL;
    for (size_t i = 0; i < map->value->count; i++) {
        found = strcmp(map->value->items[i].key, name) == 0 ? &map->value->items[i] : found;
    }
    if (found != NULL && found->earlier_line != 0) {
        fail(p, found->line, arena_printf(p->arena, "`%s` is repeated. Start each item of a list with a dash", name));
    }
    return found != NULL && found->value->kind != YAML_NULL ? found : NULL;
}

/* Returns an empty list after an error. */
static struct yaml_value list_field(struct parsing *p, const struct yaml_item *map, const char *name)
{
    const struct yaml_item *list = field(p, map, name);
    if (list == NULL || list->value->kind != YAML_LIST || list->value->count == 0) {
        fail(p, map->line, arena_printf(p->arena, "expected a list of `%s`. Check the spelling and indentation", name));
        return (struct yaml_value){.kind = YAML_LIST};
    }
    return *list->value;
}

static void add_key(struct parsing *p, const char *provider, const struct yaml_item *entry)
{
    const struct yaml_item *name = field(p, entry, "name"), *secret = field(p, entry, "secret");
    if (name == NULL || secret == NULL) {
        fail(p, entry->line, "a key needs a `name` and a `secret`");
        return;
    }
    uint8_t *decoded = (uint8_t *)arena_printf(p->arena, "%s", secret->value->written);
    size_t len = strlen(secret->value->written);
    if (!base64_decode(decoded, &len, BASE64_STANDARD, true) || (len != 16 && len != 24 && len != 32)) {
        fail(p, secret->line, "the secret must be 16, 24 or 32 bytes in base64. Copy it from the API server's file");
        return;
    }
    struct kubernetes_key *key = arena_alloc(p->arena, sizeof *key);
    *key = (struct kubernetes_key){
        .next = p->keys->first,
        .is_gcm = strcmp(provider, "aesgcm") == 0,
        .prefix = bytes_str(arena_printf(p->arena, "k8s:enc:%s:v1:%s:", provider, name->value->written)),
        .secret = bytes_of(decoded, len),
    };
    p->keys->first = key;
}

static void add_provider(struct parsing *p, const char *name, const struct yaml_item *entry)
{
    const struct yaml_item *provider = field(p, entry, name);
    if (provider == NULL) {
        return;
    }
    const struct yaml_value keys = list_field(p, provider, "keys");
    for (size_t i = 0; i < keys.count; i++) {
        add_key(p, name, &keys.items[i]);
    }
}

const char *kubernetes_keys_parse(struct arena *arena, struct bytes text, struct kubernetes_keys *out)
{
    struct yaml_file file;
    struct parsing p = {.arena = arena, .keys = out, .error = yaml_parse_strictly(&file, arena, text)};
    *out = (struct kubernetes_keys){0};
    if (p.error != NULL) {
        return p.error;
    }
    const struct yaml_item root = {.value = file.root, .line = 1}, *kind = field(&p, &root, "kind");
    if (kind == NULL || !bytes_has_prefix(bytes_str(kind->value->text), bytes_str("EncryptionConfig"))) {
        return "expected `kind: EncryptionConfiguration`. Pass the file that kube-apiserver has in the same flag";
    }
    const struct yaml_value resources = list_field(&p, &root, "resources");
    for (size_t i = 0; i < resources.count; i++) {
        const struct yaml_value providers = list_field(&p, &resources.items[i], "providers");
        for (size_t j = 0; j < providers.count; j++) {
            add_provider(&p, "aescbc", &providers.items[j]);
            add_provider(&p, "aesgcm", &providers.items[j]);
        }
    }
    const char *strange = p.error != NULL ? yaml_strange_line(arena, text) : "";
    return *strange != '\0' ? arena_printf(arena, "%s; %s", p.error, strange) : p.error;
}

int kubernetes_keys_find(struct cli_call *call, const struct kubernetes_keys **out)
{
    const char *path = cli_string(call, KUBERNETES_KEYS_FLAG_NAME);
    *out = NULL;
    if (*path == '\0') {
        return CLI_OK;
    }
    struct buffer text = {0};
    struct kubernetes_keys *keys = arena_alloc(&call->arena, sizeof *keys);
    const int failure = read_file(path, YAML_MAX_TEXT_BYTES, &text, NULL);
    const char *error =
        failure != 0 ? strerror(failure) : kubernetes_keys_parse(&call->arena, buffer_bytes(&text), keys);
    buffer_free(&text);
    if (error != NULL) { /* without the path, in case someone passed the file's contents instead */
        return cli_fail(CLI_ERROR, "cannot read the file of --" KUBERNETES_KEYS_FLAG_NAME ": %s", error);
    }
    *out = keys;
    return CLI_OK;
}

/* --- decryption --------------------------------------------------------------------------------------------------- */

static const EVP_CIPHER *cipher_of(const struct kubernetes_key *key)
{
    switch (key->secret.len) {
    case 16:
        return key->is_gcm ? EVP_aes_128_gcm() : EVP_aes_128_cbc();
    case 24:
        return key->is_gcm ? EVP_aes_192_gcm() : EVP_aes_192_cbc();
    default:
        return key->is_gcm ? EVP_aes_256_gcm() : EVP_aes_256_cbc();
    }
}

/* After the prefix come the IV or nonce, the ciphertext and, for aesgcm, the tag. */
bool kubernetes_key_decrypt(struct arena *arena, const struct kubernetes_key *key, struct bytes path,
                            struct bytes value, struct bytes *out)
{
    const struct bytes in = bytes_skip(value, key->prefix.len);
    const size_t head = key->is_gcm ? GCM_NONCE_BYTES : CBC_IV_BYTES, tail = key->is_gcm ? GCM_TAG_BYTES : 0;
    if (in.len <= head + tail || in.len > INT_MAX || path.len > INT_MAX) {
        return false;
    }
    uint8_t *plain = arena_alloc(arena, in.len); /* includes the extra block that OpenSSL asks for */
    int len = 0, last_len = 0;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool ok = context != NULL && EVP_DecryptInit_ex(context, cipher_of(key), NULL, key->secret.data, in.data) == 1;
    if (ok && key->is_gcm) {
        uint8_t tag[GCM_TAG_BYTES];
        memcpy(tag, in.data + in.len - sizeof tag, sizeof tag);
        ok = EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, sizeof tag, tag) == 1 &&
             EVP_DecryptUpdate(context, NULL, &len, path.data, (int)path.len) == 1;
    }
    ok = ok && EVP_DecryptUpdate(context, plain, &len, in.data + head, (int)(in.len - head - tail)) == 1 &&
         EVP_DecryptFinal_ex(context, plain + len, &last_len) == 1;
    EVP_CIPHER_CTX_free(context);
    ERR_clear_error(); /* or a TLS connection would take a wrong key's error for its own */
    *out = bytes_of(plain, ok ? (size_t)len + (size_t)last_len : 0);
    return ok;
}
