/* Parses and formats age keys in their text form: Bech32 (BIP 173) without its limit of 90 characters. */
#include "snapshot/stream/age_impl.h"

#include <ctype.h>
#include <stdio.h>

enum { CHECKSUM = 6, KEY_DIGITS = 52 }; /* in 5-bit digits; a key is 32 bytes plus 4 zero bits */

static uint32_t add_digit(uint32_t sum, uint8_t digit)
{
    static const uint32_t generators[] = {0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3};
    uint32_t top = sum >> 25;
    sum = (sum & 0x1ffffff) << 5 ^ digit;
    for (unsigned i = 0; i < 5; i++) {
        sum ^= (top >> i & 1) != 0 ? generators[i] : 0;
    }
    return sum;
}

/* The checksum state after Bech32's human-readable part, `kind`. */
static uint32_t begin_sum(const char *kind)
{
    uint32_t sum = 1;
    for (const char *p = kind; *p != '\0'; p++) {
        sum = add_digit(sum, (uint8_t)(tolower((unsigned char)*p) >> 5));
    }
    sum = add_digit(sum, 0);
    for (const char *p = kind; *p != '\0'; p++) {
        sum = add_digit(sum, (uint8_t)tolower((unsigned char)*p) & 31);
    }
    return sum;
}

static const char *alphabet_of(const char *kind)
{
    return isupper((unsigned char)*kind) ? "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L" : "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
}

static const char *format_key(struct arena *arena, const char *kind, const uint8_t key[AGE_KEY_BYTES])
{
    const char *alphabet = alphabet_of(kind);
    char digits[KEY_DIGITS + CHECKSUM + 1] = "";
    uint32_t sum = begin_sum(kind);
    for (size_t i = 0; i < KEY_DIGITS; i++) {
        size_t at = i * 5 / 8;
        unsigned pair = (unsigned)key[at] << 8 | (at + 1 < AGE_KEY_BYTES ? key[at + 1] : 0);
        uint8_t digit = pair >> (11 - i * 5 % 8) & 31;
        sum = add_digit(sum, digit);
        digits[i] = alphabet[digit];
    }
    for (size_t i = 0; i < CHECKSUM; i++) {
        sum = add_digit(sum, 0);
    }
    for (size_t i = 0; i < CHECKSUM; i++) {
        digits[KEY_DIGITS + i] = alphabet[(sum ^ 1) >> 5 * (CHECKSUM - 1 - i) & 31];
    }
    return arena_printf(arena, "%s1%s", kind, digits);
}

const char *age_recipient_of(struct arena *arena, const uint8_t secret[AGE_KEY_BYTES])
{
    uint8_t public_key[AGE_KEY_BYTES];
    age_public_of(secret, public_key);
    return format_key(arena, "age", public_key);
}

void age_key_generate(struct arena *arena, const char **identity, const char **recipient)
{
    uint8_t secret[AGE_KEY_BYTES];
    age_random(secret, sizeof secret);
    *identity = format_key(arena, "AGE-SECRET-KEY-", secret);
    *recipient = age_recipient_of(arena, secret);
}

/* Parses `kind`, "1" and the Bech32 data, which must all be in the letter case of `kind`. */
static bool take_key(struct bytes text, const char *kind, uint8_t out[AGE_KEY_BYTES])
{
    const char *alphabet = alphabet_of(kind);
    size_t len = strlen(kind);
    if (text.len != len + 1 + KEY_DIGITS + CHECKSUM || memcmp(text.data, kind, len) != 0 || text.data[len] != '1') {
        return false;
    }
    uint32_t sum = begin_sum(kind), bits = 0;
    unsigned held = 0;
    size_t done = 0;
    for (size_t i = 0; i < KEY_DIGITS + CHECKSUM; i++) {
        const char *place = memchr(alphabet, text.data[len + 1 + i], strlen(alphabet));
        if (place == NULL) {
            return false;
        }
        sum = add_digit(sum, (uint8_t)(place - alphabet));
        bits = bits << 5 | (uint32_t)(place - alphabet);
        held += 5;
        if (held >= 8 && done < AGE_KEY_BYTES) {
            held -= 8;
            out[done++] = (uint8_t)(bits >> held);
        }
        if (i + 1 == KEY_DIGITS && (bits & 15) != 0) {
            return false;
        }
    }
    return sum == 1;
}

/* Rejects a low-order point: its shared secret is constant, so anyone could decrypt the file. */
static bool is_of_use(const uint8_t recipient[AGE_KEY_BYTES])
{
    uint8_t secret[AGE_KEY_BYTES], shared[AGE_KEY_BYTES];
    age_random(secret, sizeof secret);
    return age_agree(secret, recipient, shared);
}

const char *age_recipients_parse(struct arena *arena, const char *text, struct age_recipients *out)
{
    *out = (struct age_recipients){0};
    if (age_unavailable() != NULL) {
        return age_unavailable();
    }
    for (size_t at = 0;;) {
        const char *p = text + at;
        size_t len = strcspn(p, ",");
        if (out->count == AGE_RECIPIENTS) {
            return arena_printf(arena, "more than %d public keys", AGE_RECIPIENTS);
        }
        if (!take_key(bytes_of(p, len), "age", out->keys[out->count]) || !is_of_use(out->keys[out->count])) {
            return arena_printf(arena, "\"%.*s\" is not an age public key (age1 followed by 58 characters)",
                                len > 80 ? 80 : (int)len, p);
        }
        size_t used = strlen(out->names);
        snprintf(out->names + used, sizeof out->names - used, "%s%.*s", used == 0 ? "" : ",", AGE_SHORT_BYTES, p);
        out->count++;
        at += len;
        if (text[at++] == '\0') {
            return NULL;
        }
    }
}

const char *age_identities_parse(struct arena *arena, struct bytes text, struct age_keys *out)
{
    *out = (struct age_keys){0};
    if (age_unavailable() != NULL) {
        return age_unavailable();
    }
    for (size_t line = 1; text.len > 0; line++) {
        const uint8_t *end = memchr(text.data, '\n', text.len);
        size_t all = end == NULL ? text.len : (size_t)(end - text.data), len = all;
        while (len > 0 && isspace(text.data[len - 1])) {
            len--;
        }
        if (len > 0 && text.data[0] != '#') {
            if (out->count == AGE_IDENTITIES) {
                return arena_printf(arena, "it has more than %d keys", AGE_IDENTITIES);
            }
            if (!take_key(bytes_of(text.data, len), "AGE-SECRET-KEY-", out->secrets[out->count])) {
                return arena_printf(arena, "line %zu is not an age identity (AGE-SECRET-KEY-1…)", line);
            }
            out->count++;
        }
        text = bytes_skip(text, end == NULL ? all : all + 1);
    }
    return out->count == 0 ? "it has no key" : NULL;
}
