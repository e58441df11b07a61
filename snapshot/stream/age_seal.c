/* Encrypts a stream in the age format. */
#include "snapshot/stream/age_impl.h"

#include "base/check.h"
#include <openssl/crypto.h>
#include <stdlib.h>

struct age_sealer {
    uint8_t file_key[AGE_FILE_KEY_BYTES], key[AGE_KEY_BYTES];
    EVP_CIPHER_CTX *context;
    uint64_t chunks;
    size_t waiting;
    uint8_t chunk[AGE_CHUNK];
};

struct age_sealer *age_sealer_new(const struct age_recipients *recipients, struct buffer *out)
{
    struct age_sealer *s = mem_zalloc(sizeof *s);
    uint8_t salt[AGE_SALT];
    s->context = EVP_CIPHER_CTX_new();
    CHECK(s->context != NULL && recipients->count > 0);
    age_random(s->file_key, sizeof s->file_key);
    age_random(salt, sizeof salt);
    age_header_write(s->file_key, recipients, out);
    buffer_append(out, salt, sizeof salt);
    age_derive(bytes_of(s->file_key, sizeof s->file_key), bytes_of(salt, sizeof salt), "payload", s->key);
    return s;
}

static void seal(struct age_sealer *s, bool last, struct buffer *out)
{
    uint8_t nonce[AGE_NONCE];
    age_chunk_nonce(s->chunks++, last, nonce);
    age_seal(s->context, s->key, nonce, bytes_of(s->chunk, s->waiting), buffer_reserve(out, s->waiting + AGE_TAG));
    out->len += s->waiting + AGE_TAG;
    s->waiting = 0;
}

/* A full chunk waits until it is known whether it is the last one. */
void age_sealer_add(struct age_sealer *s, struct bytes part, struct buffer *out)
{
    while (part.len > 0) {
        if (s->waiting == AGE_CHUNK) {
            seal(s, false, out);
        }
        size_t available = AGE_CHUNK - s->waiting, n = part.len < available ? part.len : available;
        memcpy(s->chunk + s->waiting, part.data, n);
        s->waiting += n;
        part = bytes_skip(part, n);
    }
}

void age_sealer_end(struct age_sealer *s, struct buffer *out)
{
    seal(s, true, out);
}

void age_sealer_keys(const struct age_sealer *s, struct age_keys *out)
{
    *out = (struct age_keys){.has_file_key = true};
    memcpy(out->file_key, s->file_key, sizeof out->file_key);
}

void age_sealer_free(struct age_sealer *s)
{
    if (s != NULL) {
        EVP_CIPHER_CTX_free(s->context);
        OPENSSL_cleanse(s, sizeof *s);
        free(s);
    }
}
