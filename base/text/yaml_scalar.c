/* Types YAML scalars by their spelling and their tag, as etcd's YAML library does. */
#include "base/text/yaml_scalar.h"

#include "base/text/base64.h"
#include "base/text/gotext.h"
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

static bool is_one_of(const char *text, const char *words)
{
    size_t len = strlen(text);
    for (const char *p = words; *p != '\0'; p += strspn(p, " ")) {
        size_t n = strcspn(p, " ");
        if (n == len && memcmp(p, text, n) == 0) {
            return true;
        }
        p += n;
    }
    return false;
}

static bool is_float(const char *p)
{
    p += *p == '-' || *p == '+';
    size_t whole = strspn(p, "0123456789");
    p += whole;
    size_t part = *p == '.' ? strspn(p + 1, "0123456789") : 0;
    p += *p == '.' ? part + 1 : 0;
    if (whole + part == 0) {
        return false;
    }
    if (*p == 'e' || *p == 'E') {
        p += 1 + (p[1] == '-' || p[1] == '+');
        size_t exponent = strspn(p, "0123456789");
        p += exponent;
        return exponent > 0 && *p == '\0';
    }
    return *p == '\0';
}

/* Returns the number in decimal, or NULL if the text is not a number. */
static const char *number(struct arena *arena, const char *text, bool *integer)
{
    if (strchr("0123456789+-.", *text) == NULL) {
        return NULL;
    }
    char *plain = arena_printf(arena, "%s", text), *to = plain;
    int64_t whole;
    uint64_t natural;
    for (const char *p = text; *p != '\0'; p++) {
        *to = *p;
        to += *p != '_';
    }
    *to = '\0';
    *integer = true;
    if (gotext_int(arena, plain, 0, 64, &whole) == NULL) {
        return arena_printf(arena, "%" PRId64, whole);
    }
    if (gotext_uint(arena, plain, 0, 64, &natural) == NULL) {
        return arena_printf(arena, "%" PRIu64, natural);
    }
    *integer = false;
    double value = is_float(plain) ? strtod(plain, NULL) : NAN;
    if (!isfinite(value)) { /* too large for a double: 1234e567 is a string */
        return NULL;
    }
    return arena_printf(arena, fabs(value) < 1e21 && value == floor(value) ? "%.0f" : "%.17g", value);
}

/* Gives a string the type that its spelling implies. Returns the name of that type's tag. */
static const char *resolve(struct arena *arena, struct yaml_value *value)
{
    const char *text = value->text;
    if (*text == '\0' || is_one_of(text, "~ null Null NULL")) {
        *value = (struct yaml_value){.kind = YAML_NULL, .text = "", .written = ""};
        return "null";
    }
    bool yes = is_one_of(text, "y Y yes Yes YES true True TRUE on On ON"), integer = false;
    if (yes || is_one_of(text, "n N no No NO false False FALSE off Off OFF")) {
        value->kind = YAML_TRUTH;
        value->text = value->written = yes ? "true" : "false";
        return "bool";
    }
    const char *digits = number(arena, text, &integer);
    if (digits == NULL) {
        return "str";
    }
    value->kind = YAML_NUMBER;
    value->text = digits;
    return integer ? "int" : "float";
}

bool yaml_scalar(struct arena *arena, struct bytes text, const char *tag, bool plain, struct yaml_value *out)
{
    const size_t prefix = strlen(YAML_STANDARD_TAG);
    const char *wanted = tag != NULL && strncmp(tag, YAML_STANDARD_TAG, prefix) == 0 ? tag + prefix : "";
    char *copy = arena_zalloc(arena, text.len + 1);
    size_t len = text.len;
    memcpy(copy, text.data, len);
    *out = (struct yaml_value){.kind = YAML_TEXT, .text = copy, .written = copy};
    if (strcmp(wanted, "binary") == 0 && !base64_decode((uint8_t *)copy, &len, BASE64_STANDARD, true)) {
        return false;
    }
    copy[len] = '\0';
    for (size_t i = 0; i < len; i++) {
        if (copy[i] == '\0') {
            copy[i] = '?';
            out->has_nul = true;
        }
    }
    if (tag == NULL ? !plain : !is_one_of(wanted, "null bool int float")) {
        return true;
    }
    const char *found = resolve(arena, out);
    return tag == NULL || strcmp(found, wanted) == 0 || (strcmp(wanted, "float") == 0 && strcmp(found, "int") == 0);
}
