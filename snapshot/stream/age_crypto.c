/* The cryptographic primitives of age, on top of OpenSSL. */
#include "snapshot/stream/age_impl.h"

#include "base/check.h"
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

const char *age_unavailable(void)
{
    EVP_CIPHER *cipher = EVP_CIPHER_fetch(NULL, "ChaCha20-Poly1305", NULL);
    EVP_KEYEXCH *exchange = EVP_KEYEXCH_fetch(NULL, "X25519", NULL);
    bool available = cipher != NULL && exchange != NULL;
    EVP_KEYEXCH_free(exchange);
    EVP_CIPHER_free(cipher);
    if (available) {
        return NULL;
    }
    ERR_clear_error();
    return "backup encryption needs X25519 and ChaCha20-Poly1305, which OpenSSL does not provide in FIPS mode; see "
           "SECURITY.md";
}

void age_random(uint8_t *out, size_t len)
{
    CHECK(RAND_bytes(out, (int)len) == 1);
}

void age_authenticate(struct bytes key, struct bytes text, uint8_t out[AGE_KEY_BYTES])
{
    const uint8_t *data = key.len == 0 ? (const uint8_t *)"" : key.data;
    CHECK(HMAC(EVP_sha256(), data, (int)key.len, text.data, text.len, out, NULL) != NULL);
}

void age_derive(struct bytes secret, struct bytes salt, const char *info, uint8_t out[AGE_KEY_BYTES])
{
    uint8_t extracted[AGE_KEY_BYTES], text[64];
    size_t len = strlen(info);
    CHECK(len < sizeof text);
    memcpy(text, info, len);
    text[len] = 1; /* HKDF's block counter; one block is enough */
    age_authenticate(salt, secret, extracted);
    age_authenticate(bytes_of(extracted, sizeof extracted), bytes_of(text, len + 1), out);
    OPENSSL_cleanse(extracted, sizeof extracted);
}

static EVP_PKEY *private_of(const uint8_t secret[AGE_KEY_BYTES])
{
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, AGE_KEY_BYTES);
    CHECK(key != NULL);
    return key;
}

void age_public_of(const uint8_t secret[AGE_KEY_BYTES], uint8_t out[AGE_KEY_BYTES])
{
    EVP_PKEY *key = private_of(secret);
    size_t len = AGE_KEY_BYTES;
    CHECK(EVP_PKEY_get_raw_public_key(key, out, &len) == 1 && len == AGE_KEY_BYTES);
    EVP_PKEY_free(key);
}

bool age_agree(const uint8_t secret[AGE_KEY_BYTES], const uint8_t other[AGE_KEY_BYTES], uint8_t out[AGE_KEY_BYTES])
{
    EVP_PKEY *own = private_of(secret);
    EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, other, AGE_KEY_BYTES);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(own, NULL);
    size_t len = AGE_KEY_BYTES;
    CHECK(peer != NULL && context != NULL && EVP_PKEY_derive_init(context) == 1);
    bool good = EVP_PKEY_derive_set_peer(context, peer) == 1 && EVP_PKEY_derive(context, out, &len) == 1;
    EVP_PKEY_CTX_free(context);
    EVP_PKEY_free(peer);
    EVP_PKEY_free(own);
    return good;
}

void age_seal(EVP_CIPHER_CTX *context, const uint8_t key[AGE_KEY_BYTES], const uint8_t nonce[AGE_NONCE],
              struct bytes plain, uint8_t *out)
{
    int len = 0, rest = 0;
    CHECK(EVP_EncryptInit_ex2(context, EVP_chacha20_poly1305(), key, nonce, NULL) == 1);
    CHECK(plain.len == 0 || EVP_EncryptUpdate(context, out, &len, plain.data, (int)plain.len) == 1);
    CHECK(EVP_EncryptFinal_ex(context, out + len, &rest) == 1 && (size_t)len == plain.len && rest == 0);
    CHECK(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, AGE_TAG, out + len) == 1);
}

bool age_unseal(EVP_CIPHER_CTX *context, const uint8_t key[AGE_KEY_BYTES], const uint8_t nonce[AGE_NONCE],
                struct bytes sealed, uint8_t *out)
{
    int len = 0, rest = 0, plain = (int)sealed.len - AGE_TAG;
    uint8_t tag[AGE_TAG];
    CHECK(plain >= 0);
    memcpy(tag, sealed.data + plain, AGE_TAG);
    CHECK(EVP_DecryptInit_ex2(context, EVP_chacha20_poly1305(), key, nonce, NULL) == 1);
    CHECK(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, AGE_TAG, tag) == 1);
    CHECK(plain == 0 || EVP_DecryptUpdate(context, out, &len, sealed.data, plain) == 1);
    return EVP_DecryptFinal_ex(context, out + len, &rest) == 1;
}

void age_chunk_nonce(uint64_t number, bool last, uint8_t out[AGE_NONCE])
{
    memset(out, 0, AGE_NONCE);
    put_be64(out + AGE_NONCE - 9, number);
    out[AGE_NONCE - 1] = last;
}
