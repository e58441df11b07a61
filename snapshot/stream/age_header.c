/* Writes and parses the age header: a version line, one stanza per recipient, and a MAC over both. Like age, the
 * parser skips stanzas of unknown types. */
#include "snapshot/stream/age_impl.h"

#include "base/check.h"
#include "base/text/base64.h"
#include <openssl/crypto.h>

#define KIND "X25519"
#define WRAP_INFO "age-encryption.org/v1/X25519"

enum { COLUMNS = 64, WRAPPED = AGE_FILE_KEY_BYTES + AGE_TAG, KEY_TEXT = 43, MAC = 32 };

/* --- base64 without padding --------------------------------------------------------------------------------------- */

static void put_text(struct buffer *out, const uint8_t *data, size_t len)
{
    char text[64];
    int all = EVP_EncodeBlock((unsigned char *)text, data, (int)len);
    while (text[all - 1] == '=') {
        all--;
    }
    buffer_append(out, text, (size_t)all);
}

/* Decodes exactly 32 bytes, the size of every value that is parsed here. False unless the encoding is canonical. */
static bool take_text(struct bytes text, uint8_t out[32])
{
    uint8_t decoded[KEY_TEXT];
    struct buffer again = {0};
    size_t len = KEY_TEXT;
    if (text.len != KEY_TEXT) {
        return false;
    }
    memcpy(decoded, text.data, KEY_TEXT);
    bool good = base64_decode(decoded, &len, BASE64_STANDARD, false) && len == 32;
    if (good) {
        memcpy(out, decoded, len);
        put_text(&again, out, len);
        good = bytes_equal(buffer_bytes(&again), text);
    }
    buffer_free(&again);
    return good;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static void seal_header(const uint8_t file_key[AGE_FILE_KEY_BYTES], struct bytes header, uint8_t out[MAC])
{
    uint8_t key[AGE_KEY_BYTES];
    age_derive(bytes_of(file_key, AGE_FILE_KEY_BYTES), (struct bytes){0}, "header", key);
    age_authenticate(bytes_of(key, sizeof key), header, out);
    OPENSSL_cleanse(key, sizeof key);
}

/* Derives the key that wraps the file key for one recipient, from the shared secret and both public keys. */
static void wrap_key(const uint8_t shared[AGE_KEY_BYTES], const uint8_t share[AGE_KEY_BYTES],
                     const uint8_t recipient[AGE_KEY_BYTES], uint8_t out[AGE_KEY_BYTES])
{
    uint8_t salt[2 * AGE_KEY_BYTES];
    memcpy(salt, share, AGE_KEY_BYTES);
    memcpy(salt + AGE_KEY_BYTES, recipient, AGE_KEY_BYTES);
    age_derive(bytes_of(shared, AGE_KEY_BYTES), bytes_of(salt, sizeof salt), WRAP_INFO, out);
}

static void put_stanza(const uint8_t file_key[AGE_FILE_KEY_BYTES], const uint8_t recipient[AGE_KEY_BYTES],
                       struct buffer *out)
{
    static const uint8_t nonce[AGE_NONCE];
    uint8_t secret[AGE_KEY_BYTES], share[AGE_KEY_BYTES], shared[AGE_KEY_BYTES], key[AGE_KEY_BYTES], wrapped[WRAPPED];
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    age_random(secret, sizeof secret);
    age_public_of(secret, share);
    CHECK(age_agree(secret, recipient, shared)); /* age_recipients_parse refuses keys for which this fails */
    wrap_key(shared, share, recipient, key);
    age_seal(context, key, nonce, bytes_of(file_key, AGE_FILE_KEY_BYTES), wrapped);
    buffer_printf(out, "-> " KIND " ");
    put_text(out, share, sizeof share);
    buffer_printf(out, "\n");
    put_text(out, wrapped, sizeof wrapped);
    buffer_printf(out, "\n");
    OPENSSL_cleanse(secret, sizeof secret);
    OPENSSL_cleanse(shared, sizeof shared);
    OPENSSL_cleanse(key, sizeof key);
    EVP_CIPHER_CTX_free(context);
}

void age_header_write(const uint8_t file_key[AGE_FILE_KEY_BYTES], const struct age_recipients *recipients,
                      struct buffer *out)
{
    struct buffer header = {0};
    uint8_t mac[MAC];
    buffer_printf(&header, AGE_VERSION_LINE);
    for (size_t i = 0; i < recipients->count; i++) {
        put_stanza(file_key, recipients->keys[i], &header);
    }
    buffer_printf(&header, "---");
    seal_header(file_key, buffer_bytes(&header), mac);
    buffer_printf(&header, " ");
    put_text(&header, mac, sizeof mac);
    buffer_printf(&header, "\n");
    buffer_append(out, header.data, header.len);
    buffer_free(&header);
}

/* --- parsing ------------------------------------------------------------------------------------------------------ */

/* Takes the next line, without its newline. False if there is none, or if it is not printable ASCII. */
static bool take_line(struct bytes *rest, struct bytes *line)
{
    const uint8_t *end = rest->len == 0 ? NULL : memchr(rest->data, '\n', rest->len);
    if (end == NULL) {
        return false;
    }
    *line = bytes_of(rest->data, (size_t)(end - rest->data));
    *rest = bytes_skip(*rest, line->len + 1);
    for (size_t i = 0; i < line->len; i++) {
        if (line->data[i] < 0x20 || line->data[i] > 0x7e) {
            return false;
        }
    }
    return true;
}

/* Consumes a stanza's body, which ends with its first short line. *body is its first line. */
static bool take_body(struct bytes *rest, struct bytes *body, size_t *lines)
{
    struct bytes line;
    *lines = 0;
    do {
        if (!take_line(rest, &line) || line.len > COLUMNS) {
            return false;
        }
        *body = *lines == 0 ? line : *body;
        ++*lines;
    } while (line.len == COLUMNS);
    return true;
}

/* Tries to unwrap the file key with each identity. True if one succeeds. */
static bool unwrap(const struct age_keys *keys, const uint8_t share[AGE_KEY_BYTES], const uint8_t wrapped[WRAPPED],
                   uint8_t file_key[AGE_FILE_KEY_BYTES])
{
    static const uint8_t nonce[AGE_NONCE];
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool found = false;
    for (size_t i = 0; i < keys->count && !found; i++) {
        uint8_t own[AGE_KEY_BYTES], shared[AGE_KEY_BYTES], key[AGE_KEY_BYTES];
        age_public_of(keys->secrets[i], own);
        if (age_agree(keys->secrets[i], share, shared)) {
            wrap_key(shared, share, own, key);
            found = age_unseal(context, key, nonce, bytes_of(wrapped, WRAPPED), file_key);
        }
        OPENSSL_cleanse(shared, sizeof shared);
        OPENSSL_cleanse(key, sizeof key);
    }
    EVP_CIPHER_CTX_free(context);
    return found;
}

/* Parses one recipient's stanza, and sets *found if it yields the file key. False if it is malformed. */
static bool take_stanza(struct bytes first, struct bytes *rest, const struct age_keys *keys, bool *found,
                        uint8_t file_key[AGE_FILE_KEY_BYTES])
{
    static const char begin[] = "-> " KIND " ";
    struct bytes body, prefix = bytes_str(begin);
    size_t lines;
    uint8_t share[AGE_KEY_BYTES], wrapped[WRAPPED];
    if (first.len < 4 || !bytes_has_prefix(first, bytes_str("-> ")) || !take_body(rest, &body, &lines)) {
        return false;
    }
    if (!bytes_has_prefix(first, prefix)) {
        return true;
    }
    if (lines != 1 || !take_text(bytes_skip(first, prefix.len), share) || !take_text(body, wrapped)) {
        return false;
    }
    *found = *found || unwrap(keys, share, wrapped, file_key);
    return true;
}

const char *age_header_read(struct bytes begin, const struct age_keys *keys, uint8_t file_key[AGE_FILE_KEY_BYTES],
                            size_t *len)
{
    static const char damaged[] = "its age header is corrupt";
    struct bytes rest = begin, line;
    bool found = keys->has_file_key, more;
    uint8_t stored[MAC], is[MAC];
    memcpy(file_key, keys->file_key, AGE_FILE_KEY_BYTES);
    if (!bytes_has_prefix(begin, bytes_str(AGE_VERSION_LINE))) {
        return "it uses an unsupported version of the age format";
    }
    take_line(&rest, &line);
    while ((more = take_line(&rest, &line)) && !bytes_has_prefix(line, bytes_str("---"))) {
        if (!take_stanza(line, &rest, keys, &found, file_key)) {
            return damaged;
        }
    }
    if (!more || line.len != 4 + KEY_TEXT || line.data[3] != ' ' || !take_text(bytes_skip(line, 4), stored)) {
        return damaged;
    }
    if (!found) {
        return keys->count == 0 ? "it is encrypted: pass the age identity file with --identity=FILE"
                                : "it is encrypted, and none of the given identities can decrypt it";
    }
    seal_header(file_key, bytes_of(begin.data, (size_t)(line.data - begin.data) + 3), is);
    *len = (size_t)(rest.data - begin.data);
    return CRYPTO_memcmp(stored, is, MAC) == 0 ? NULL : damaged;
}
