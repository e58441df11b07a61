/* Signs requests with AWS Signature Version 4. */
#include "snapshot/s3/object_sign.h"

#include "base/check.h"
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { HASH_BYTES = 32, TIME_BYTES = 17, OWN_HEADERS = 4 };

/* --- encoding ----------------------------------------------------------------------------------------------------- */

static bool stays(uint8_t c, bool slashes_stay)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '.' ||
           c == '_' || c == '~' || (c == '/' && slashes_stay);
}

void object_escape(struct buffer *out, struct bytes text, bool slashes_stay)
{
    for (size_t i = 0; i < text.len; i++) {
        if (stays(text.data[i], slashes_stay)) {
            buffer_append(out, text.data + i, 1);
        } else {
            buffer_printf(out, "%%%02X", text.data[i]);
        }
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct object_pair *)a)->name, ((const struct object_pair *)b)->name);
}

void object_query(struct buffer *out, struct object_pair *parameters, size_t count)
{
    if (count > 0) {
        qsort(parameters, count, sizeof *parameters, compare_names);
    }
    for (size_t i = 0; i < count; i++) {
        buffer_append(out, "&", i > 0);
        object_escape(out, bytes_str(parameters[i].name), false);
        buffer_append(out, "=", 1);
        object_escape(out, bytes_str(parameters[i].value), false);
    }
}

static void hex(const uint8_t hash[HASH_BYTES], char out[OBJECT_HASH_HEX])
{
    for (size_t i = 0; i < HASH_BYTES; i++) {
        snprintf(out + i * 2, 3, "%02x", hash[i]);
    }
}

void object_hash(struct bytes content, char out[OBJECT_HASH_HEX])
{
    uint8_t hash[HASH_BYTES];
    CHECK(EVP_Digest(content.data, content.len, hash, NULL, EVP_sha256(), NULL) == 1);
    hex(hash, out);
}

/* --- the signature ------------------------------------------------------------------------------------------------ */

static void sign(uint8_t key[HASH_BYTES], size_t key_len, const uint8_t *from, const char *text)
{
    uint8_t out[HASH_BYTES];
    unsigned len = sizeof out;
    CHECK(HMAC(EVP_sha256(), from, (int)key_len, (const uint8_t *)text, strlen(text), out, &len) != NULL);
    memcpy(key, out, sizeof out);
}

bool object_can_sign(const char *secret)
{
    uint8_t out[HASH_BYTES] = {0};
    struct buffer first = {0};
    buffer_printf(&first, "AWS4%s", secret);
    bool accepted = HMAC(EVP_sha256(), first.data, (int)first.len, out, 0, out, NULL) != NULL;
    buffer_free(&first);
    return accepted;
}

/* Derives the signing key for the day, region and service, and signs `text` with it. */
static void sign_text(const struct object_signed *r, const struct object_key *key, const char *day, const char *text,
                      char out[OBJECT_HASH_HEX])
{
    uint8_t derived[HASH_BYTES];
    struct buffer first = {0};
    buffer_printf(&first, "AWS4%s", key->secret);
    sign(derived, first.len, first.data, day);
    sign(derived, sizeof derived, derived, r->region);
    sign(derived, sizeof derived, derived, r->service);
    sign(derived, sizeof derived, derived, "aws4_request");
    sign(derived, sizeof derived, derived, text);
    hex(derived, out);
    buffer_free(&first);
}

/* Collects the headers to sign, sorted by name. Host is signed here, but the HTTP client sends it. */
static size_t gather(const struct object_signed *r, const struct object_key *key, const char *time,
                     struct object_pair *out)
{
    size_t count = 0;
    CHECK(r->header_count <= OBJECT_HEADERS);
    for (size_t i = 0; i < r->header_count; i++) {
        out[count++] = r->headers[i];
    }
    out[count++] = (struct object_pair){"host", r->host};
    out[count++] = (struct object_pair){"x-amz-content-sha256", r->content_hash};
    out[count++] = (struct object_pair){"x-amz-date", time};
    if (*key->token != '\0') {
        out[count++] = (struct object_pair){"x-amz-security-token", key->token};
    }
    qsort(out, count, sizeof *out, compare_names);
    return count;
}

static void print_names(struct buffer *out, const struct object_pair *headers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_printf(out, "%s%s", i > 0 ? ";" : "", headers[i].name);
    }
}

void object_sign(const struct object_signed *r, const struct object_key *key, struct buffer *lines)
{
    struct object_pair headers[OBJECT_HEADERS + OWN_HEADERS];
    char time[TIME_BYTES], day[TIME_BYTES], hash[OBJECT_HASH_HEX], signature[OBJECT_HASH_HEX];
    struct buffer canonical = {0}, text = {0};
    struct tm tm = {0};
    time_t at = (time_t)r->time_s;
    CHECK(gmtime_r(&at, &tm) != NULL && strftime(time, sizeof time, "%Y%m%dT%H%M%SZ", &tm) == TIME_BYTES - 1);
    snprintf(day, sizeof day, "%.8s", time);
    size_t count = gather(r, key, time, headers);

    buffer_printf(&canonical, "%s\n%s\n%s\n", r->method, r->path, r->query);
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&canonical, "%s:%s\n", headers[i].name, headers[i].value);
    }
    buffer_printf(&canonical, "\n");
    print_names(&canonical, headers, count);
    buffer_printf(&canonical, "\n%s", r->content_hash);
    object_hash(buffer_bytes(&canonical), hash);
    buffer_printf(&text, "AWS4-HMAC-SHA256\n%s\n%s/%s/%s/aws4_request\n%s", time, day, r->region, r->service, hash);
    sign_text(r, key, day, (const char *)text.data, signature);

    for (size_t i = 0; i < count; i++) {
        if (strcmp(headers[i].name, "host") != 0) {
            buffer_printf(lines, "%s: %s\r\n", headers[i].name, headers[i].value);
        }
    }
    buffer_printf(lines, "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s/%s/%s/aws4_request, SignedHeaders=", key->id,
                  day, r->region, r->service);
    print_names(lines, headers, count);
    buffer_printf(lines, ", Signature=%s\r\n", signature);
    buffer_free(&canonical);
    buffer_free(&text);
}
