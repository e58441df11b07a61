/* Loads JWT keys, and signs and verifies with OpenSSL. */
#include "server/security/token_key.h"

#include "base/check.h"
#include "base/os/read_file.h"
#include <errno.h>
#include <openssl/decoder.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdio.h>
#include <stdlib.h>

#define SECRET_BYTES_MAX ((size_t)1024 * 1024) /* the size limit of a key file */
#define SIGNATURE_BYTES_MAX (OPENSSL_RSA_MAX_MODULUS_BITS / 8)

enum family { HS, RS, PS, ES, ED };

struct method {
    const char *name;
    enum family family;
    const char *key_type; /* as OpenSSL names it */
    const char *digest;   /* NULL = the algorithm implies it */
    int bits;             /* curve size, for ES */
};

static const struct method methods[] = {
    {"HS256", HS, NULL, "SHA256", 0},   {"HS384", HS, NULL, "SHA384", 0},   {"HS512", HS, NULL, "SHA512", 0},
    {"RS256", RS, "RSA", "SHA256", 0},  {"RS384", RS, "RSA", "SHA384", 0},  {"RS512", RS, "RSA", "SHA512", 0},
    {"PS256", PS, "RSA", "SHA256", 0},  {"PS384", PS, "RSA", "SHA384", 0},  {"PS512", PS, "RSA", "SHA512", 0},
    {"ES256", ES, "EC", "SHA256", 256}, {"ES384", ES, "EC", "SHA384", 384}, {"ES512", ES, "EC", "SHA512", 521},
    {"EdDSA", ED, "ED25519", NULL, 0},
};

struct token_key {
    const struct method *method;
    EVP_PKEY *pair; /* NULL for HS */
    struct buffer secret;
    bool can_sign;
    char fingerprint[17];
};

const char *token_key_method(const struct token_key *key)
{
    return key->method->name;
}

const char *token_key_fingerprint(const struct token_key *key)
{
    return key->fingerprint;
}

bool token_key_can_sign(const struct token_key *key)
{
    return key->can_sign;
}

void token_key_free(struct token_key *key)
{
    if (key != NULL) {
        EVP_PKEY_free(key->pair);
        OPENSSL_cleanse(key->secret.data, key->secret.len);
        buffer_free(&key->secret);
        free(key);
    }
}

/* --- files -------------------------------------------------------------------------------------------------------- */

static const char *read_key_file(const char *path, struct buffer *out, struct arena *arena)
{
    const char *call;
    int error = read_file(path, SECRET_BYTES_MAX, out, &call);
    return error == EFBIG  ? arena_printf(arena, "%s is too large to be a key", path)
           : error != 0    ? arena_printf(arena, "%s %s: %s", call, path, strerror(error))
           : out->len == 0 ? arena_printf(arena, "%s is empty", path)
                           : NULL;
}

/* Makes an encrypted key fail to load, because a server cannot prompt for a passphrase. */
static int no_passphrase(char *out, int size, int writing, void *arg)
{
    (void)out;
    (void)size;
    (void)writing;
    (void)arg;
    return -1;
}

static EVP_PKEY *private_of(struct bytes text)
{
    BIO *bio = BIO_new_mem_buf(text.data, (int)text.len);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, no_passphrase, NULL);
    BIO_free(bio);
    return key;
}

/* Parses a PEM public key, or extracts it from a PEM certificate. */
static EVP_PKEY *public_of(struct bytes text)
{
    EVP_PKEY *key = NULL;
    const unsigned char *data = text.data;
    size_t len = text.len;
    OSSL_DECODER_CTX *decoder = OSSL_DECODER_CTX_new_for_pkey(&key, "PEM", NULL, NULL, EVP_PKEY_PUBLIC_KEY, NULL, NULL);
    if (OSSL_DECODER_from_data(decoder, &data, &len) != 1) {
        BIO *bio = BIO_new_mem_buf(text.data, (int)text.len);
        X509 *certificate = PEM_read_bio_X509(bio, NULL, no_passphrase, NULL);
        key = certificate == NULL ? NULL : X509_get_pubkey(certificate);
        X509_free(certificate);
        BIO_free(bio);
    }
    OSSL_DECODER_CTX_free(decoder);
    return key;
}

/* An RSA key must hold the padded digest (RFC 8017, sections 9.1.1 and 9.2). */
static bool can_sign_with(const struct method *method, const EVP_PKEY *key)
{
    if (method->family != RS && method->family != PS) {
        return true;
    }
    int digest = EVP_MD_get_size(EVP_get_digestbyname(method->digest)), bits = EVP_PKEY_get_bits(key);
    int needed = method->family == PS ? 2 * digest + 2 : digest + 30;
    return bits > 8 * needed - 7 && bits <= 8 * SIGNATURE_BYTES_MAX;
}

static const char *read_pair(const struct method *method, const char *path, EVP_PKEY *(*parse)(struct bytes),
                             EVP_PKEY **out, struct arena *arena)
{
    struct buffer text = {0};
    const char *reason = read_key_file(path, &text, arena);
    if (reason == NULL) {
        *out = parse(buffer_bytes(&text));
        if (*out == NULL || !EVP_PKEY_is_a(*out, method->key_type)) {
            reason = arena_printf(arena, "%s contains no %s key of type %s in PEM format, which %s requires", path,
                                  parse == private_of ? "private" : "public", method->key_type, method->name);
        } else if (method->bits != 0 && EVP_PKEY_get_bits(*out) != method->bits) {
            reason = arena_printf(arena, "%s contains a key on a %d-bit curve, but %s requires %d bits", path,
                                  EVP_PKEY_get_bits(*out), method->name, method->bits);
        } else if (parse == private_of && !can_sign_with(method, *out)) {
            reason = arena_printf(arena, "%s contains a %d-bit key, which cannot sign with %s; use 2048 to 16384 bits",
                                  path, EVP_PKEY_get_bits(*out), method->name);
        }
    }
    if (text.data != NULL) {
        OPENSSL_cleanse(text.data, text.len);
    }
    buffer_free(&text);
    return reason;
}

/* --- opening ------------------------------------------------------------------------------------------------------ */

static const char *open_pair(struct token_key *key, const char *public_file, const char *private_file,
                             struct arena *arena)
{
    EVP_PKEY *shown = NULL;
    const char *reason = NULL;
    if (*private_file != '\0') {
        reason = read_pair(key->method, private_file, private_of, &key->pair, arena);
        key->can_sign = true;
    }
    if (reason == NULL && *public_file != '\0') {
        reason = read_pair(key->method, public_file, public_of, &shown, arena);
    }
    if (reason == NULL && key->pair != NULL && shown != NULL && EVP_PKEY_eq(key->pair, shown) != 1) {
        reason = arena_printf(arena, "%s and %s are not a key pair", public_file, private_file);
    }
    if (key->pair == NULL) {
        key->pair = shown;
    } else {
        EVP_PKEY_free(shown);
    }
    return reason;
}

static const struct method *find(const char *name)
{
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        if (strcmp(methods[i].name, name) == 0) {
            return &methods[i];
        }
    }
    return NULL;
}

static void take_fingerprint(struct token_key *key)
{
    uint8_t *der = NULL, digest[EVP_MAX_MD_SIZE];
    int len = i2d_PUBKEY(key->pair, &der);
    if (len > 0 && EVP_Digest(der, (size_t)len, digest, NULL, EVP_sha256(), NULL) == 1) {
        for (size_t i = 0; i < sizeof key->fingerprint / 2; i++) {
            snprintf(key->fingerprint + 2 * i, 3, "%02x", digest[i]);
        }
    }
    OPENSSL_free(der);
}

/* The FIPS provider loads a short key, and refuses it only when it is used. */
static bool openssl_accepts(const struct token_key *key)
{
    const char *digest = key->method->digest;
    if (key->method->family == HS) {
        uint8_t out[EVP_MAX_MD_SIZE] = {0};
        return HMAC(EVP_get_digestbyname(digest), key->secret.data, (int)key->secret.len, out, 0, out, NULL) != NULL;
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    int accepted = key->can_sign ? EVP_DigestSignInit_ex(context, NULL, digest, NULL, NULL, key->pair, NULL)
                                 : EVP_DigestVerifyInit_ex(context, NULL, digest, NULL, NULL, key->pair, NULL);
    EVP_MD_CTX_free(context);
    return accepted == 1;
}

struct token_key *token_key_open(const char *method, const char *public_file, const char *private_file,
                                 struct arena *arena, const char **reason)
{
    struct token_key *key = mem_zalloc(sizeof *key);
    key->method = find(method);
    if (key->method == NULL) {
        *reason = arena_printf(
            arena,
            "unsupported sign-method \"%s\": use HS256, RS256, PS256, ES256 (or their 384 and 512 variants), or EdDSA",
            method);
    } else if (*private_file == '\0' && (*public_file == '\0' || key->method->family == HS)) {
        *reason = key->method->family == HS ? "HS methods need the secret in priv-key=FILE"
                                            : "a key is required: priv-key=FILE, or pub-key=FILE to only verify tokens";
    } else if (key->method->family == HS) {
        *reason = read_key_file(private_file, &key->secret, arena);
        key->can_sign = true;
    } else {
        *reason = open_pair(key, public_file, private_file, arena);
    }
    if (*reason == NULL && !openssl_accepts(key)) {
        *reason = arena_printf(arena,
                               "OpenSSL refuses the key in %s; in FIPS mode, use a secret of 14 bytes or more, "
                               "or an RSA key of 2048 bits or more",
                               key->can_sign ? private_file : public_file);
    }
    if (*reason != NULL) {
        token_key_free(key);
        return NULL;
    }
    if (key->pair != NULL) {
        take_fingerprint(key);
    }
    return key;
}

/* --- ECDSA: a JWT has two fixed-length integers, OpenSSL uses DER ------------------------------------------------- */

static int number_bytes(const struct method *method)
{
    return (method->bits + 7) / 8;
}

static void numbers_of(const struct method *method, struct bytes der, struct buffer *out)
{
    const unsigned char *at = der.data;
    ECDSA_SIG *pair = d2i_ECDSA_SIG(NULL, &at, (long)der.len);
    int size = number_bytes(method);
    CHECK(pair != NULL);
    uint8_t *dest = buffer_reserve(out, (size_t)size * 2);
    CHECK(BN_bn2binpad(ECDSA_SIG_get0_r(pair), dest, size) == size);
    CHECK(BN_bn2binpad(ECDSA_SIG_get0_s(pair), dest + size, size) == size);
    out->len += (size_t)size * 2;
    ECDSA_SIG_free(pair);
}

/* Returns the signature as *len heap-allocated bytes of DER, or NULL if it is not a pair of integers. */
static unsigned char *der_of(const struct method *method, struct bytes numbers, int *len)
{
    int size = number_bytes(method);
    if (numbers.len != (size_t)size * 2) {
        return NULL;
    }
    unsigned char *der = NULL;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    CHECK(ECDSA_SIG_set0(pair, BN_bin2bn(numbers.data, size, NULL), BN_bin2bn(numbers.data + size, size, NULL)) == 1);
    *len = i2d_ECDSA_SIG(pair, &der);
    ECDSA_SIG_free(pair);
    return der;
}

/* --- signatures --------------------------------------------------------------------------------------------------- */

static void hash(const struct token_key *key, struct bytes text, uint8_t out[EVP_MAX_MD_SIZE], unsigned *len)
{
    const EVP_MD *digest = EVP_get_digestbyname(key->method->digest);
    CHECK(HMAC(digest, key->secret.data, (int)key->secret.len, text.data, text.len, out, len) != NULL);
}

/* For PSS, signing uses a salt as long as the digest, and verification accepts any length. */
static void set_padding(const struct token_key *key, EVP_PKEY_CTX *settings, int salt)
{
    if (key->method->family == PS) {
        CHECK(EVP_PKEY_CTX_set_rsa_padding(settings, RSA_PKCS1_PSS_PADDING) == 1);
        CHECK(EVP_PKEY_CTX_set_rsa_pss_saltlen(settings, salt) == 1);
    }
}

void token_key_sign(const struct token_key *key, struct bytes text, struct buffer *signature)
{
    uint8_t out[SIGNATURE_BYTES_MAX];
    if (key->method->family == HS) {
        unsigned len = 0;
        hash(key, text, out, &len);
        buffer_append(signature, out, len);
        return;
    }
    EVP_PKEY_CTX *settings = NULL;
    EVP_MD_CTX *signing = EVP_MD_CTX_new();
    size_t len = sizeof out;
    CHECK(EVP_DigestSignInit_ex(signing, &settings, key->method->digest, NULL, NULL, key->pair, NULL) == 1);
    set_padding(key, settings, RSA_PSS_SALTLEN_DIGEST);
    CHECK(EVP_DigestSign(signing, out, &len, text.data, text.len) == 1, "failed to sign with a %d-bit key",
          EVP_PKEY_get_bits(key->pair));
    EVP_MD_CTX_free(signing);
    if (key->method->family == ES) {
        numbers_of(key->method, bytes_of(out, len), signature);
    } else {
        buffer_append(signature, out, len);
    }
}

static bool check_pair(const struct token_key *key, struct bytes text, struct bytes signature)
{
    EVP_PKEY_CTX *settings = NULL;
    EVP_MD_CTX *checking = EVP_MD_CTX_new();
    CHECK(EVP_DigestVerifyInit_ex(checking, &settings, key->method->digest, NULL, NULL, key->pair, NULL) == 1);
    set_padding(key, settings, RSA_PSS_SALTLEN_AUTO);
    bool good = EVP_DigestVerify(checking, signature.data, signature.len, text.data, text.len) == 1;
    EVP_MD_CTX_free(checking);
    return good;
}

bool token_key_check(const struct token_key *key, struct bytes text, struct bytes signature)
{
    if (key->method->family == HS) {
        uint8_t own[EVP_MAX_MD_SIZE];
        unsigned len = 0;
        hash(key, text, own, &len);
        return signature.len == len && CRYPTO_memcmp(own, signature.data, len) == 0;
    }
    if (key->method->family != ES) {
        return check_pair(key, text, signature);
    }
    int len = 0;
    unsigned char *der = der_of(key->method, signature, &len);
    bool good = der != NULL && check_pair(key, text, bytes_of(der, (size_t)len));
    OPENSSL_free(der);
    return good;
}
