/* Decrypts an age file chunk by chunk, with random access. */
#include "snapshot/stream/age_impl.h"

#include "base/check.h"
#include "base/error.h"
#include "snapshot/stream/blocks.h"
#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

struct age_opener {
    struct snapshot_blocks blocks; /* must be the first field; one block per chunk */
    struct snapshot_source *sealed;
    EVP_CIPHER_CTX *context;
    uint8_t key[AGE_KEY_BYTES];
    uint64_t begin, chunks; /* the offset of the first chunk, and the number of chunks */
    uint8_t in[AGE_CHUNK + AGE_TAG];
    char damage[96];
};

static size_t plain_len(const struct age_opener *o, uint64_t chunk)
{
    return chunk + 1 < o->chunks ? AGE_CHUNK : (size_t)(o->blocks.source.size - chunk * AGE_CHUNK);
}

static int open_chunk(struct snapshot_blocks *blocks, uint64_t chunk, struct buffer *out, int *error_number)
{
    struct age_opener *o = (struct age_opener *)blocks;
    uint8_t nonce[AGE_NONCE];
    uint64_t at = o->begin + chunk * (AGE_CHUNK + AGE_TAG);
    size_t len = plain_len(o, chunk);
    int error = o->sealed->read(o->sealed, at, o->in, len + AGE_TAG, error_number);
    age_chunk_nonce(chunk, chunk + 1 == o->chunks, nonce);
    if (error == 0 &&
        !age_unseal(o->context, o->key, nonce, bytes_of(o->in, len + AGE_TAG), buffer_reserve(out, AGE_CHUNK))) {
        snprintf(o->damage, sizeof o->damage, "offset %" PRIu64 ": an encrypted chunk was modified or truncated", at);
        *error_number = EBADMSG;
        error = ERR_IO;
    }
    out->len = error == 0 ? len : 0;
    return error;
}

static uint64_t find_chunk(const struct snapshot_blocks *blocks, uint64_t offset, uint64_t *begin)
{
    (void)blocks;
    *begin = offset - offset % AGE_CHUNK;
    return offset / AGE_CHUNK;
}

int age_is_sealed(struct snapshot_source *source, int *error_number)
{
    return snapshot_source_starts_with(source, "age-encryption.org/", error_number);
}

/* Computes the number of chunks and the plaintext size. A chunk may be empty only if it is the only one. */
static bool measure(struct age_opener *o)
{
    uint64_t rest = o->sealed->size < o->begin ? 0 : o->sealed->size - o->begin;
    uint64_t last = rest % (AGE_CHUNK + AGE_TAG);
    o->chunks = rest / (AGE_CHUNK + AGE_TAG) + (last > 0);
    o->blocks.source.size = rest - o->chunks * AGE_TAG;
    return o->chunks == 1 ? rest >= AGE_TAG : o->chunks > 1 && (last == 0 || last > AGE_TAG);
}

static int open_header(struct age_opener *o, const struct age_keys *keys, const char **wrong)
{
    size_t capacity = o->sealed->size < AGE_HEADER_MAX ? (size_t)o->sealed->size : AGE_HEADER_MAX, len = 0;
    uint8_t file_key[AGE_FILE_KEY_BYTES], salt[AGE_SALT], *begin = mem_alloc(capacity + 1);
    int number = 0, error = o->sealed->read(o->sealed, 0, begin, capacity, &number);
    *wrong = error != 0 ? NULL : age_header_read(bytes_of(begin, capacity), keys, file_key, &len);
    if (error == 0 && *wrong == NULL && len + AGE_SALT > o->sealed->size) {
        *wrong = "it is truncated";
    }
    if (error == 0 && *wrong == NULL) {
        error = o->sealed->read(o->sealed, len, salt, AGE_SALT, &number);
    }
    if (error != 0) {
        *wrong = strerror(number);
    } else if (*wrong == NULL) {
        age_derive(bytes_of(file_key, sizeof file_key), bytes_of(salt, sizeof salt), "payload", o->key);
        o->begin = len + AGE_SALT;
    }
    OPENSSL_cleanse(file_key, sizeof file_key);
    free(begin);
    return error != 0 ? error : *wrong != NULL ? ERR_CORRUPT_DATA : 0;
}

static int open_last(struct age_opener *o, const char **wrong)
{
    struct bytes ignored;
    int number = 0;
    if (!measure(o)) {
        *wrong = "it is truncated";
        return ERR_CORRUPT_DATA;
    }
    int error = snapshot_blocks_get(&o->blocks, o->chunks - 1, &ignored, &number);
    bool damaged = o->damage[0] != '\0';
    *wrong = damaged ? o->damage : strerror(number);
    return damaged ? ERR_CORRUPT_DATA : error;
}

int age_opener_open(struct snapshot_source *sealed, const struct age_keys *keys, struct age_opener **out,
                    char reason[AGE_REASON_BYTES])
{
    struct age_opener *o = mem_zalloc(sizeof *o);
    const char *wrong;
    o->sealed = sealed;
    o->blocks.source.read = snapshot_blocks_read;
    o->blocks.find = find_chunk;
    o->blocks.make = open_chunk;
    o->context = EVP_CIPHER_CTX_new();
    CHECK(o->context != NULL);
    int error = open_header(o, keys, &wrong);
    error = error != 0 ? error : open_last(o, &wrong);
    if (error != 0) {
        snprintf(reason, AGE_REASON_BYTES, "%s", wrong);
        age_opener_free(o);
        o = NULL;
    }
    *out = o;
    return error;
}

struct snapshot_source *age_opener_source(struct age_opener *o)
{
    return &o->blocks.source;
}

const char *age_opener_corruption(const struct age_opener *o)
{
    return o->damage;
}

void age_opener_free(struct age_opener *o)
{
    if (o == NULL) {
        return;
    }
    snapshot_blocks_free(&o->blocks);
    EVP_CIPHER_CTX_free(o->context);
    OPENSSL_cleanse(o, sizeof *o);
    free(o);
}
