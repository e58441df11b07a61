/* Overwrites the secrets in settings with asterisks before they reach a log or the process list. */
#include "server/config/flags.h"
#include "snapshot/s3/object_credentials.h"
#include <stdio.h>

#define VALUE_ENDS ",& \"\n"

static bool is_named(const char *name, size_t len, const char *flag)
{
    return len == strlen(flag) && strncmp(name, flag, len) == 0;
}

/* The password in scheme://user:password@host. An S3 secret key may contain slashes. */
static void hide_url_passwords(char *text)
{
    for (char *at = text; (at = strstr(at, "://")) != NULL;) {
        at += strlen("://");
        size_t len = strcspn(at, ", \"\n");
        char *end = memrchr(at, '@', len), *colon = end == NULL ? NULL : memchr(at, ':', (size_t)(end - at));
        if (colon != NULL) {
            memset(colon + 1, '*', (size_t)(end - colon - 1));
        }
        at += len;
    }
}

/* A parameter such as ?secret_key=... in a URL. */
static void hide_url_parameters(char *text)
{
    static const char *const words[] = {"secret", "password", "token"};
    for (char *at = text; (at = strpbrk(at, "?&")) != NULL;) {
        size_t len = strcspn(++at, "=?" VALUE_ENDS);
        char name[64];
        snprintf(name, sizeof name, "%.*s", (int)len, at);
        for (size_t i = 0; at[len] == '=' && i < sizeof words / sizeof words[0]; i++) {
            if (strcasestr(name, words[i]) != NULL) {
                memset(at + len + 1, '*', strcspn(at + len + 1, VALUE_ENDS));
            }
        }
    }
}

void flags_hide_in_text(char *text)
{
    static const char age_key[] = "AGE-SECRET-KEY-";
    hide_url_passwords(text);
    hide_url_parameters(text);
    for (char *at = text; (at = strcasestr(at, age_key)) != NULL;) {
        at += strlen(age_key);
        memset(at, '*', strcspn(at, VALUE_ENDS));
    }
}

/* A value that names no source is probably the credentials themselves. */
static bool is_credential_source(const char *value)
{
    return object_credentials_check(value) == NULL;
}

void flags_hide_in_value(const char *name, size_t len, char *value)
{
    char *colon = strchr(value, ':');
    if (is_named(name, len, "discovery-password") ||
        (is_named(name, len, "backup-credentials") && !is_credential_source(value))) {
        memset(value, '*', strlen(value));
    } else if (is_named(name, len, "discovery-user") && colon != NULL) {
        memset(colon + 1, '*', strlen(colon + 1));
    }
    flags_hide_in_text(value);
}

void flags_hide_secrets(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        char *name = argv[i] + strspn(argv[i], "-");
        size_t len = strcspn(name, "=");
        char *value = name[len] == '=' ? name + len + 1 : i + 1 < argc ? argv[i + 1] : NULL;
        if (value != NULL) {
            flags_hide_in_value(name, len, value);
        }
        flags_hide_in_text(argv[i]);
    }
}
