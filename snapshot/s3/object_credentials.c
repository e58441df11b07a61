/* Selects the source of AWS credentials, reads static credentials, and renews temporary ones. */
#include "base/error.h"
#include "base/log.h"
#include "snapshot/s3/object_credentials_impl.h"
#include <errno.h>
#include <openssl/crypto.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

enum {
    EARLY_S = 300,  /* keys are renewed this long before they expire */
    REREAD_S = 300, /* keys that never expire may still be rotated */
    RETRY_S = 30,   /* after a failed renewal, so that not every request waits for a dead service */
    FILE_MAX = 1 << 20
};

/* --- shared helpers ----------------------------------------------------------------------------------------------- */

int credentials_refuse(struct object_credentials *c, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(c->reason, sizeof c->reason, format, args);
    va_end(args);
    return error;
}

const char *credentials_variable(const char *name)
{
    const char *value = getenv(name);
    return value == NULL ? "" : value;
}

bool credentials_read(struct object_credentials *c, const char *path, struct buffer *out)
{
    FILE *file = fopen(path, "re");
    size_t n = file == NULL ? 0 : fread(buffer_reserve(out, FILE_MAX), 1, FILE_MAX, file);
    bool good = file != NULL && ferror(file) == 0 && n < FILE_MAX;
    if (!good) {
        credentials_refuse(c, ERR_INVALID, "%s: %s", path, n == FILE_MAX ? "it is too long" : strerror(errno));
    }
    if (file != NULL) {
        fclose(file);
    }
    while (n > 0 && strchr(" \t\r\n", out->data[n - 1]) != NULL) {
        n--;
    }
    out->len = n;
    return good;
}

bool credentials_copy(char *to, size_t size, const char *from)
{
    return (size_t)snprintf(to, size, "%s", from) < size;
}

/* --- from the environment ----------------------------------------------------------------------------------------- */

static int from_environment(struct object_credentials *c, struct credentials_keys *out)
{
    const char *id = credentials_variable("AWS_ACCESS_KEY_ID"), *secret = credentials_variable("AWS_SECRET_ACCESS_KEY");
    if (*id == '\0' || *secret == '\0') {
        return credentials_refuse(c, ERR_INVALID, "%s is not set",
                                  *id == '\0' ? "AWS_ACCESS_KEY_ID" : "AWS_SECRET_ACCESS_KEY");
    }
    bool fits = credentials_copy(out->id, sizeof out->id, id) &&
                credentials_copy(out->secret, sizeof out->secret, secret) &&
                credentials_copy(out->token, sizeof out->token, credentials_variable("AWS_SESSION_TOKEN"));
    out->expires_s = INT64_MAX;
    return fits ? 0
                : credentials_refuse(c, ERR_INVALID,
                                     "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY or AWS_SESSION_TOKEN is too long");
}

/* --- from a file -------------------------------------------------------------------------------------------------- */

static char *trim(char *text)
{
    text += strspn(text, " \t");
    for (size_t len = strlen(text); len > 0 && strchr(" \t\r", text[len - 1]) != NULL;) {
        text[--len] = '\0';
    }
    return text;
}

/* Removes the quotes around a value, or a trailing comment. As in the AWS SDK for Go, a comment starts after a space. */
static const char *bare_value(char *value)
{
    value = trim(value);
    char *quote = *value == '"' || *value == '\'' ? strchr(value + 1, *value) : NULL;
    if (quote != NULL) {
        *quote = '\0';
        return value + 1;
    }
    for (char *p = value; *p != '\0'; p++) {
        if ((*p == ' ' || *p == '\t') && (p[1] == '#' || p[1] == ';')) {
            *p = '\0';
            break;
        }
    }
    return trim(value);
}

/* "name = value" or "name: value". False if the value is too long. */
static bool take_setting(char *line, struct credentials_keys *out)
{
    char *separator = strpbrk(line, "=:");
    if (separator == NULL) {
        return true;
    }
    *separator = '\0';
    const char *name = trim(line), *value = bare_value(separator + 1);
    if (strcasecmp(name, "aws_access_key_id") == 0) {
        return credentials_copy(out->id, sizeof out->id, value);
    }
    if (strcasecmp(name, "aws_secret_access_key") == 0) {
        return credentials_copy(out->secret, sizeof out->secret, value);
    }
    return strcasecmp(name, "aws_session_token") != 0 || credentials_copy(out->token, sizeof out->token, value);
}

bool credentials_parse_file(struct bytes text, const char *profile, struct credentials_keys *out)
{
    struct buffer copy = {0};
    bool inside = false, fits = true;
    char *state = NULL;
    buffer_append(&copy, text.data, text.len);
    buffer_append(&copy, "", 1);
    for (char *line = strtok_r((char *)copy.data, "\n", &state); line != NULL; line = strtok_r(NULL, "\n", &state)) {
        line = trim(line);
        if (*line == '[') {
            line[strcspn(line, "]")] = '\0';
            inside = strcmp(trim(line + 1), profile) == 0;
        } else if (inside) {
            fits = take_setting(line, out) && fits;
        }
    }
    buffer_free(&copy);
    out->expires_s = INT64_MAX;
    return fits && out->id[0] != '\0' && out->secret[0] != '\0';
}

static int from_file(struct object_credentials *c, const char *path, struct credentials_keys *out)
{
    struct buffer text = {0};
    const char *profile = credentials_variable("AWS_PROFILE");
    profile = *profile == '\0' ? "default" : profile;
    int error = credentials_read(c, path, &text) ? 0 : ERR_INVALID;
    if (error == 0 && !credentials_parse_file(buffer_bytes(&text), profile, out)) {
        error = credentials_refuse(
            c, ERR_INVALID, "%s has no valid aws_access_key_id and aws_secret_access_key in [%s]", path, profile);
    }
    buffer_free(&text);
    return error;
}

/* The last resort when no source is named. */
static int from_shared_file(struct object_credentials *c, struct credentials_keys *out)
{
    struct stat st;
    const char *named = credentials_variable("AWS_SHARED_CREDENTIALS_FILE");
    char *path = *named != '\0' ? mem_strdup(named) : mem_printf("%s/.aws/credentials", credentials_variable("HOME"));
    int error =
        stat(path, &st) == 0 && S_ISREG(st.st_mode)
            ? from_file(c, path, out)
            : credentials_refuse(c, ERR_INVALID,
                                 "no credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
                                 "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or create %s; for an EC2 instance "
                                 "role, set KEDGE_BACKUP_CREDENTIALS=imds",
                                 path);
    free(path);
    return error;
}

/* --- choosing the source ------------------------------------------------------------------------------------------ */

static const char file_prefix[] = "file:";

static bool is_file(const char *source)
{
    return strncmp(source, file_prefix, sizeof file_prefix - 1) == 0 && source[sizeof file_prefix - 1] != '\0';
}

/* The value is not quoted, because it may be the secret key itself. */
#define UNKNOWN_SOURCE "the value is not one of env, file:PATH, web-identity, container, imds"

const char *object_credentials_check(const char *source)
{
    static const char *const known[] = {"", "env", "web-identity", "container", "imds"};
    bool good = is_file(source);
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        good = good || strcmp(source, known[i]) == 0;
    }
    return good ? NULL : UNKNOWN_SOURCE;
}

const char *object_credentials_chosen(const char **source)
{
    *source = credentials_variable("KEDGE_BACKUP_CREDENTIALS");
    return object_credentials_check(*source) == NULL ? NULL : "KEDGE_BACKUP_CREDENTIALS: " UNKNOWN_SOURCE;
}

static bool is_set(const char *name)
{
    return *credentials_variable(name) != '\0';
}

static const char *default_source(void)
{
    if (is_set("AWS_ACCESS_KEY_ID")) {
        return "env";
    }
    if (is_set("AWS_WEB_IDENTITY_TOKEN_FILE")) {
        return "web-identity";
    }
    return is_set("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") || is_set("AWS_CONTAINER_CREDENTIALS_FULL_URI")
               ? "container"
               : "";
}

static int read_keys(struct object_credentials *c, const char *region, struct credentials_keys *out)
{
    const char *source = *c->source == '\0' ? default_source() : c->source;
    if (is_file(source)) {
        return from_file(c, source + sizeof file_prefix - 1, out);
    }
    if (strcmp(source, "env") == 0) {
        return from_environment(c, out);
    }
    if (strcmp(source, "web-identity") == 0) {
        return credentials_web_identity(c, region, out);
    }
    if (strcmp(source, "container") == 0) {
        return credentials_container(c, out);
    }
    return strcmp(source, "imds") == 0 ? credentials_imds(c, out) : from_shared_file(c, out);
}

static bool is_one_word(const char *text)
{
    while (*text > ' ' && *text < 0x7f) {
        text++;
    }
    return *text == '\0';
}

/* The ID and the token go into headers. The secret is only an HMAC key, and MinIO allows any characters in it. A line
 * break in the secret is still refused, because it most likely comes from `echo`. */
static int validate(struct object_credentials *c, const struct credentials_keys *keys)
{
    if (!is_one_word(keys->id) || !is_one_word(keys->token)) {
        return credentials_refuse(c, ERR_INVALID, "the %s contains white space or a non-ASCII character",
                                  is_one_word(keys->id) ? "session token" : "access key ID");
    }
    if (!object_can_sign(keys->secret)) {
        return credentials_refuse(
            c, ERR_INVALID, "OpenSSL refuses the secret access key; in FIPS mode, use one of 10 characters or more");
    }
    return strpbrk(keys->secret, "\r\n") == NULL
               ? 0
               : credentials_refuse(c, ERR_INVALID, "the secret access key contains a line break");
}

/* Leaves the current keys alone unless it gets valid new ones. */
static int renew(struct object_credentials *c, const char *region)
{
    struct credentials_keys fresh = {0};
    int error = read_keys(c, region, &fresh);
    error = error != 0 ? error : validate(c, &fresh);
    if (error == 0) {
        c->keys = fresh;
        c->renew_s = fresh.expires_s == INT64_MAX ? time(NULL) + REREAD_S : fresh.expires_s - EARLY_S;
    }
    OPENSSL_cleanse(&fresh, sizeof fresh);
    return error;
}

int object_credentials_get(struct object_credentials *c, const char *region, struct object_key *key)
{
    int64_t now_s = time(NULL);
    int error = now_s >= c->renew_s || now_s >= c->keys.expires_s ? renew(c, region) : 0;
    if (error != 0 && time(NULL) >= c->keys.expires_s) {
        return error;
    }
    if (error != 0) {
        c->renew_s = time(NULL) + RETRY_S;
        log_warn("failed to renew S3 credentials; using the current ones while they are valid",
                 log_str("error", c->reason));
    }
    *key = (struct object_key){.id = c->keys.id, .secret = c->keys.secret, .token = c->keys.token};
    return 0;
}

void object_credentials_forget(struct object_credentials *c)
{
    c->keys.expires_s = 0;
}
