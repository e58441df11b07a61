/* Parses --auth-token, and issues and verifies JWTs. */
#include "server/security/token_signer.h"

#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/text/gojson.h"
#include "base/text/gotext.h"
#include "base/text/json_field.h"
#include "base/text/json_value.h"
#include "server/security/token_key.h"
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define TTL_NS (INT64_C(300) * 1000000000)
#define REMEMBERED 1024 /* size of the cache of verified tokens */
#define TOKEN_BYTES_MAX ((size_t)16 * 1024)
#define PASSWORD_ID_BYTES 23 /* 128 bits in base64, and a NUL */

struct remembered {
    struct buffer token;
    char *user;
    char password_id[PASSWORD_ID_BYTES]; /* "" = the token has none */
    uint64_t revision;
    double from_s, until_s; /* validity period; until_s 0 = never expires */
};

struct token_signer {
    struct auth_signer face;
    struct token_key *key; /* NULL = no tokens are issued (--auth-token="") */
    int64_t ttl_ns;
    struct remembered remembered[REMEMBERED]; /* indexed by the end of the signature */
};

static struct token_signer *of(const struct auth_signer *face)
{
    return container_of((struct auth_signer *)(uintptr_t)face, struct token_signer, face);
}

/* --- base64url without padding, as JWTs use it -------------------------------------------------------------------- */

static void put_base64(struct buffer *out, struct bytes content)
{
    uint8_t *text = buffer_reserve(out, (content.len + 2) / 3 * 4 + 1);
    size_t len = (size_t)EVP_EncodeBlock(text, content.data, (int)content.len);
    while (len > 0 && text[len - 1] == '=') {
        len--;
    }
    for (size_t i = 0; i < len; i++) {
        text[i] = text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i];
    }
    out->len += len;
}

static bool from_base64(struct bytes text, struct arena *arena, struct bytes *out)
{
    uint8_t *content = arena_alloc(arena, text.len + 1);
    size_t len = text.len;
    memcpy(content, text.data, text.len);
    bool good = text.len > 0 && json_value_base64(content, &len);
    *out = bytes_of(content, len);
    return good;
}

/* --- claims ------------------------------------------------------------------------------------------------------- */

/* The claim "password_id" lets a member that has restarted tell whether a token's password is still the user's. etcd
 * ignores it. It does not help to guess the password, because it hides the 128-bit salt of the bcrypt hash. */
static void password_id(struct bytes password_hash, char out[PASSWORD_ID_BYTES])
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    struct buffer text = {0};
    CHECK(EVP_Digest(password_hash.data, password_hash.len, digest, NULL, EVP_sha256(), NULL) == 1);
    put_base64(&text, bytes_of(digest, 16));
    snprintf(out, PASSWORD_ID_BYTES, "%.*s", (int)text.len, (const char *)text.data);
    buffer_free(&text);
}

/* Parses a numeric claim; an absent one is 0. Returns false if it is present but not a number. */
static bool number_of(struct bytes value, struct arena *arena, double *out)
{
    *out = 0;
    if (value.len == 0) {
        return true;
    }
    char *end;
    const char *text = arena_printf(arena, "%.*s", (int)value.len, (const char *)value.data);
    *out = strtod(text, &end);
    return *end == '\0' && (*text == '-' || (*text >= '0' && *text <= '9'));
}

static bool read_claims(struct bytes claims, struct arena *arena, struct remembered *out)
{
    double revision;
    struct bytes written = json_field(claims, "revision", arena);
    out->user = json_field_string(claims, "username", arena);
    if (out->user == NULL || written.len == 0 || !number_of(written, arena, &revision) || revision < 0 ||
        revision >= 0x1p63 || !number_of(json_field(claims, "exp", arena), arena, &out->until_s) ||
        !number_of(json_field(claims, "nbf", arena), arena, &out->from_s)) {
        return false;
    }
    out->revision = (uint64_t)revision;
    const char *id = json_field_string(claims, "password_id", arena);
    snprintf(out->password_id, sizeof out->password_id, "%s", id == NULL ? "" : id);
    return true;
}

/* Verifies that the token is signed with our key and method, and parses its claims into *out (in the arena). */
static bool read_token(const struct token_signer *signer, struct bytes token, struct arena *arena,
                       struct remembered *out)
{
    const uint8_t *last = token.len == 0 ? NULL : memrchr(token.data, '.', token.len);
    const uint8_t *first = last == NULL ? NULL : memchr(token.data, '.', (size_t)(last - token.data));
    if (first == NULL || memchr(first + 1, '.', (size_t)(last - first - 1)) != NULL) {
        return false;
    }
    const uint8_t *end = token.data + token.len;
    struct bytes header, claims, signature;
    if (!from_base64(bytes_of(token.data, (size_t)(first - token.data)), arena, &header) ||
        !from_base64(bytes_of(first + 1, (size_t)(last - first - 1)), arena, &claims) ||
        !from_base64(bytes_of(last + 1, (size_t)(end - last - 1)), arena, &signature)) {
        return false;
    }
    const char *method = json_field_string(header, "alg", arena);
    return method != NULL && strcmp(method, token_key_method(signer->key)) == 0 &&
           token_key_check(signer->key, bytes_of(token.data, (size_t)(last - token.data)), signature) &&
           read_claims(claims, arena, out);
}

/* --- verifying ---------------------------------------------------------------------------------------------------- */

static struct remembered *place_of(struct token_signer *signer, struct bytes token)
{
    uint64_t end = 0;
    memcpy(&end, token.data + token.len - sizeof end, sizeof end);
    return &signer->remembered[end * UINT64_C(0x9E3779B97F4A7C15) >> 54];
}

static void forget(struct remembered *r)
{
    buffer_free(&r->token);
    free(r->user);
    *r = (struct remembered){0};
}

/* A client sends the same token with each request, so the cache avoids verifying its signature again. */
static struct remembered *look_up(struct token_signer *signer, struct bytes token)
{
    struct remembered *place = place_of(signer, token), found = {0};
    if (place->user != NULL && bytes_equal(buffer_bytes(&place->token), token)) {
        return place;
    }
    struct arena arena = {0};
    bool good = read_token(signer, token, &arena, &found);
    if (good) {
        forget(place);
        *place = found;
        place->user = mem_printf("%s", found.user);
        buffer_append(&place->token, token.data, token.len);
    }
    arena_free(&arena);
    return good ? place : NULL;
}

static int read_face(struct auth_signer *face, struct bytes token, struct auth_who *who)
{
    struct token_signer *signer = of(face);
    if (signer->key == NULL || token.len < sizeof(uint64_t) || token.len > TOKEN_BYTES_MAX) {
        return ERR_INVALID_AUTH_TOKEN;
    }
    struct remembered *found = look_up(signer, token);
    double now_s = (double)time(NULL);
    if (found == NULL || now_s < found->from_s || (found->until_s != 0 && now_s >= found->until_s)) {
        return ERR_INVALID_AUTH_TOKEN;
    }
    *who = (struct auth_who){.name = found->user, .revision = found->revision};
    return 0;
}

static bool issued_for(struct auth_signer *face, struct bytes token, struct bytes password_hash)
{
    const struct remembered *found = look_up(of(face), token);
    char id[PASSWORD_ID_BYTES];
    password_id(password_hash, id);
    return found != NULL && strcmp(found->password_id, id) == 0;
}

/* --- signing ------------------------------------------------------------------------------------------------------ */

static int sign_face(const struct auth_signer *face, const struct auth_who *who, struct bytes password_hash,
                     struct arena *arena, char **token)
{
    const struct token_signer *signer = of(face);
    if (signer->key == NULL || !token_key_can_sign(signer->key)) {
        return signer->key == NULL ? ERR_AUTH_FAILED : ERR_VERIFY_ONLY;
    }
    struct buffer part = {0}, text = {0}, signature = {0};
    buffer_printf(&part, "{\"alg\":\"%s\",\"typ\":\"JWT\"}", token_key_method(signer->key));
    put_base64(&text, buffer_bytes(&part));
    part.len = 0;
    char id[PASSWORD_ID_BYTES];
    password_id(password_hash, id);
    buffer_printf(&part, "{\"exp\":%" PRId64 ",\"password_id\":\"%s\",\"revision\":%" PRIu64 ",\"username\":",
                  (clock_wall_ns() / 1000 + signer->ttl_ns / 1000) / 1000000, id, who->revision);
    gojson_string(&part, bytes_str(who->name));
    buffer_append(&part, "}", 1);
    buffer_append(&text, ".", 1);
    put_base64(&text, buffer_bytes(&part));
    token_key_sign(signer->key, buffer_bytes(&text), &signature);
    buffer_append(&text, ".", 1);
    put_base64(&text, buffer_bytes(&signature));
    *token = arena_printf(arena, "%.*s", (int)text.len, (const char *)text.data);
    buffer_free(&part);
    buffer_free(&text);
    buffer_free(&signature);
    return 0;
}

/* --- parsing --auth-token ----------------------------------------------------------------------------------------- */

enum { SIGN_METHOD, PUBLIC_KEY, PRIVATE_KEY, TTL, OPTIONS };

/* Parses the name=value options that follow the token type. A duplicate is an error. */
static const char *read_options(char *text, struct arena *arena, const char *values[OPTIONS])
{
    static const char *const names[OPTIONS] = {"sign-method", "pub-key", "priv-key", "ttl"};
    for (char *next = text, *name; (name = strsep(&next, ",")) != NULL;) {
        char *value = strchr(name, '=');
        if (value == NULL || strchr(value + 1, '=') != NULL) {
            return arena_printf(arena, "invalid option \"%s\": expected name=value", name);
        }
        *value++ = '\0';
        size_t i = 0;
        while (i < OPTIONS && strcmp(names[i], name) != 0) {
            i++;
        }
        if (i == OPTIONS) {
            log_warn("unknown JWT options", log_str("key", name));
        } else if (values[i] != NULL) {
            return arena_printf(arena, "duplicate option %s", name);
        } else {
            values[i] = value;
        }
    }
    return NULL;
}

static const char *read_jwt(struct token_signer *signer, char *options, struct arena *arena)
{
    const char *values[OPTIONS] = {0};
    const char *reason = options == NULL ? NULL : read_options(options, arena, values);
    for (size_t i = 0; i < OPTIONS; i++) {
        values[i] = values[i] == NULL ? "" : values[i];
    }
    signer->ttl_ns = TTL_NS;
    if (reason == NULL && *values[TTL] != '\0') {
        reason = gotext_duration(arena, values[TTL], &signer->ttl_ns);
    }
    if (reason == NULL) {
        signer->key = token_key_open(values[SIGN_METHOD], values[PUBLIC_KEY], values[PRIVATE_KEY], arena, &reason);
    }
    return reason;
}

const char *token_signer_open(const char *option, struct arena *arena, struct auth_signer **out)
{
    char *options = arena_printf(arena, "%s", option);
    const char *kind = strsep(&options, ",");
    *out = NULL;
    if (strcmp(kind, "simple") == 0) {
        const char *unused[OPTIONS] = {0};
        return options == NULL ? NULL : read_options(options, arena, unused);
    }
    if (*kind != '\0' && strcmp(kind, "jwt") != 0) {
        return arena_printf(arena, "unknown token type \"%s\": use simple or jwt", kind);
    }
    struct token_signer *signer = mem_zalloc(sizeof *signer);
    signer->face = (struct auth_signer){.read = read_face, .sign = sign_face, .issued_for = issued_for};
    const char *reason = *kind == '\0' ? NULL : read_jwt(signer, options, arena);
    if (reason != NULL) {
        free(signer);
        return reason;
    }
    *out = &signer->face;
    return NULL;
}

const char *token_signer_describe(const struct auth_signer *face, struct arena *arena)
{
    if (face == NULL || of(face)->key == NULL) {
        return face == NULL ? "simple" : "none";
    }
    const struct token_key *key = of(face)->key;
    const char *fingerprint = token_key_fingerprint(key);
    return arena_printf(arena, "jwt (%s%s%s%s)", token_key_method(key), *fingerprint == '\0' ? "" : ", public key ",
                        fingerprint, token_key_can_sign(key) ? "" : ", no private key");
}

void token_signer_free(struct auth_signer *face)
{
    if (face == NULL) {
        return;
    }
    struct token_signer *signer = of(face);
    for (size_t i = 0; i < REMEMBERED; i++) {
        forget(&signer->remembered[i]);
    }
    token_key_free(signer->key);
    free(signer);
}
