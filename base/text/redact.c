/* Hides the secrets in a URL. The URL may be invalid, because error messages print it too. */
#include "base/text/redact.h"
#include <string.h>

/* What follows "scheme://", or NULL. */
static const char *after_scheme(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-.");
    return len > 0 && strncmp(text + len, "://", 3) == 0 ? text + len + 3 : NULL;
}

/* The "@" that ends the user name and password, or NULL. A password may contain an unescaped "/", as AWS secret keys
 * do. Its start then looks like a port that is not a number. */
static const char *end_of_userinfo(const char *authority)
{
    size_t len = strcspn(authority, "/?#");
    const char *at = memrchr(authority, '@', len), *colon = memchr(authority, ':', len);
    bool has_bad_port = colon != NULL && *authority != '[' &&
                        (colon + 1 == authority + len || colon + 1 + strspn(colon + 1, "0123456789") < authority + len);
    if (at != NULL || !has_bad_port) {
        return at;
    }
    at = memrchr(authority, '@', strcspn(authority, "?"));
    return at != NULL ? at : strrchr(authority, '@');
}

bool redact_url_has_userinfo(const char *text)
{
    const char *authority = after_scheme(text);
    return authority != NULL && end_of_userinfo(authority) != NULL;
}

static bool is_s3_setting(const char *parameter)
{
    static const char *const names[] = {"endpoint=", "region=", "path-style=", "sse=", "kms-key=", "lock="};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strncmp(parameter, names[i], strlen(names[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* The value of "endpoint" is a URL itself, and may have a password or a query. */
static bool has_only_s3_settings(const char *query)
{
    if (strpbrk(query, "@?") != NULL || strstr(query, "%40") != NULL || strcasestr(query, "%3f") != NULL) {
        return false;
    }
    while (is_s3_setting(query)) {
        query += strcspn(query, "&");
        query += *query == '&';
    }
    return *query == '\0';
}

const char *redact_url(struct arena *arena, const char *text)
{
    const char *authority = after_scheme(text);
    if (authority == NULL || strncmp(text, "unix", 4) == 0) {
        return text;
    }
    const char *at = end_of_userinfo(authority), *rest = at != NULL ? at : authority, *mark = strchr(rest, '?');
    bool hides_query = mark != NULL && !(strncmp(text, "s3://", 5) == 0 && has_only_s3_settings(mark + 1));
    size_t kept = hides_query ? (size_t)(mark + 1 - rest) : strlen(rest);
    return arena_printf(arena, "%.*s%s%.*s%s", (int)(authority - text), text, at != NULL ? REDACTED : "", (int)kept,
                        rest, hides_query ? REDACTED : "");
}

const char *redact_flag(struct arena *arena, const char *name, const char *value)
{
    const char *colon = strchr(value, ':');
    if (*value != '\0' && (strcmp(name, "password") == 0 || strcmp(name, "auth-jwt-token") == 0)) {
        return REDACTED;
    }
    if (strcmp(name, "user") == 0 && colon != NULL) {
        return arena_printf(arena, "%.*s:" REDACTED, (int)(colon - value), value);
    }
    return redact_url(arena, value);
}
