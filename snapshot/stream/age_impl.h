/* Constants and helpers shared by the files of the age implementation. */
#ifndef SNAPSHOT_STREAM_AGE_IMPL_H
#define SNAPSHOT_STREAM_AGE_IMPL_H

#include "snapshot/stream/age.h"
#include <openssl/evp.h>

enum {
    AGE_TAG = 16,
    AGE_NONCE = 12,
    AGE_SALT = 16, /* the salt precedes the first chunk */
    AGE_CHUNK = 64 << 10,
    AGE_HEADER_MAX = 64 << 10,
};

#define AGE_VERSION_LINE "age-encryption.org/v1\n"

/* --- age_crypto.c ------------------------------------------------------------------------------------------------- */

void age_random(uint8_t *out, size_t len);
/* HMAC with SHA-256. */
void age_authenticate(struct bytes key, struct bytes text, uint8_t out[AGE_KEY_BYTES]);
/* HKDF with SHA-256, 32 bytes. */
void age_derive(struct bytes secret, struct bytes salt, const char *info, uint8_t out[AGE_KEY_BYTES]);
void age_public_of(const uint8_t secret[AGE_KEY_BYTES], uint8_t out[AGE_KEY_BYTES]);
/* X25519. False if `other` is a low-order point, which yields the same result for every secret. */
bool age_agree(const uint8_t secret[AGE_KEY_BYTES], const uint8_t other[AGE_KEY_BYTES], uint8_t out[AGE_KEY_BYTES]);

/* ChaCha20-Poly1305. seal: out needs AGE_TAG extra bytes. unseal: sealed.len >= AGE_TAG; false if authentication
 * fails. */
void age_seal(EVP_CIPHER_CTX *context, const uint8_t key[AGE_KEY_BYTES], const uint8_t nonce[AGE_NONCE],
              struct bytes plain, uint8_t *out);
bool age_unseal(EVP_CIPHER_CTX *context, const uint8_t key[AGE_KEY_BYTES], const uint8_t nonce[AGE_NONCE],
                struct bytes sealed, uint8_t *out);
void age_chunk_nonce(uint64_t number, bool last, uint8_t out[AGE_NONCE]);

/* --- age_header.c ------------------------------------------------------------------------------------------------- */

void age_header_write(const uint8_t file_key[AGE_FILE_KEY_BYTES], const struct age_recipients *recipients,
                      struct buffer *out);
/* Returns NULL and sets the file key and the header's length, or returns the error. `begin`: the first
 * AGE_HEADER_MAX bytes of the file, or all of a shorter file. */
const char *age_header_read(struct bytes begin, const struct age_keys *keys, uint8_t file_key[AGE_FILE_KEY_BYTES],
                            size_t *len);

#endif
