/* Parses s3:// and https:// URLs and resolves their endpoint and region. */
#include "snapshot/s3/object_url.h"

#include "base/net/http/http1_parse.h"
#include "base/text/gotext.h"
#include "base/text/redact.h"
#include <stdio.h>
#include <stdlib.h>

static const char s3[] = "s3://", https[] = "https://";

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

bool object_url_is_remote(const char *text)
{
    return begins(text, s3) || begins(text, https) || begins(text, "http://");
}

/* --- parameters --------------------------------------------------------------------------------------------------- */

/* "30d" or "720h": whole days and hours. */
static bool parse_time(const char *text, int64_t *out_s)
{
    enum { HOUR_S = 3600, DAY_S = 86400, MOST = 36500 };
    char *rest;
    long number = strtol(text, &rest, 10);
    bool days = strcmp(rest, "d") == 0;
    if (text[0] < '0' || text[0] > '9' || number <= 0 || number > MOST || (!days && strcmp(rest, "h") != 0)) {
        return false;
    }
    *out_s = number * (days ? DAY_S : HOUR_S);
    return true;
}

static const char *take_parameter(struct arena *arena, const char *name, const char *value, struct object_url *out)
{
    const struct {
        const char *name, **text;
    } texts[] = {
        {"endpoint", &out->endpoint}, {"region", &out->region}, {"sse", &out->sse}, {"kms-key", &out->kms_key}};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (strcmp(name, texts[i].name) == 0) {
            *texts[i].text = value;
            return NULL;
        }
    }
    if (strcmp(name, "path-style") == 0) {
        out->path_style = strcmp(value, "1") == 0;
        return out->path_style || strcmp(value, "0") == 0 ? NULL : "path-style must be 1 or 0";
    }
    if (strcmp(name, "lock") == 0) {
        return parse_time(value, &out->lock_s) ? NULL : "lock must be a number of days or hours, such as 30d";
    }
    return arena_printf(arena, "%s is not one of endpoint, region, path-style, sse, kms-key, lock",
                        gotext_quoted(arena, name));
}

static const char *take_parameters(struct arena *arena, const char *query, struct object_url *out, bool *style_given)
{
    const char *error = NULL;
    while (*query != '\0' && error == NULL) {
        size_t len = strcspn(query, "&");
        struct bytes value;
        char *name = arena_printf(arena, "%.*s", (int)len, query), *equals = strchr(name, '=');
        if (equals == NULL) {
            return arena_printf(arena, "%s has no value", gotext_quoted(arena, name));
        }
        *equals = '\0';
        if (!http1_unescape(bytes_str(equals + 1), false, arena, &value)) {
            return arena_printf(arena, "the value of %s has an invalid percent escape", name);
        }
        *style_given = *style_given || strcmp(name, "path-style") == 0;
        error = take_parameter(arena, name, arena_printf(arena, "%.*s", (int)value.len, (const char *)value.data), out);
        query += len + (query[len] == '&');
    }
    return error;
}

/* --- whole URLs --------------------------------------------------------------------------------------------------- */

static const char *variable(const char *first, const char *second, const char *preset)
{
    const char *value = getenv(first);
    value = value != NULL && *value != '\0' ? value : getenv(second);
    return value != NULL && *value != '\0' ? value : preset;
}

/* True if the text can go into a host name or a header without escaping. */
static bool is_plain(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:/");
    return text[len] == '\0';
}

static const char *check(struct arena *arena, const struct object_url *url)
{
    struct object_endpoint place;
    const char *before;
    size_t len = strlen(url->bucket);
    if (len < 3 || len > 63 || strspn(url->bucket, "abcdefghijklmnopqrstuvwxyz0123456789-._") != len) {
        return arena_printf(arena, "%s is not a valid bucket name", gotext_quoted(arena, url->bucket));
    }
    if (!is_plain(url->region) || !is_plain(url->sse) || !is_plain(url->kms_key)) {
        return "region, sse and kms-key may contain only letters, digits and -._:/";
    }
    if (*url->kms_key != '\0' && strcmp(url->sse, "aws:kms") != 0) {
        return "kms-key needs sse=aws:kms";
    }
    return object_url_place(arena, url, url->region, &place, &before);
}

const char *object_url_parse(struct arena *arena, const char *text, struct object_url *out)
{
    *out = (struct object_url){.endpoint = "", .region = "", .sse = "", .kms_key = ""};
    const char *shown = redact_url(arena, text);
    if (!begins(text, s3)) {
        struct object_endpoint place;
        for (const char *p = text; *p != '\0'; p++) {
            if (*p <= ' ' || *p == 0x7f) {
                return arena_printf(arena, "%s contains a space: write it as %%20 in a URL",
                                    gotext_quoted(arena, shown));
            }
        }
        return begins(text, https) ? object_endpoint_parse(arena, text, &place, &out->path)
                                   : arena_printf(arena, "%s: the URL must start with s3:// or https://", shown);
    }
    if (redact_url_has_userinfo(text)) {
        return arena_printf(arena, "%s: pass the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, not in the URL",
                            shown);
    }
    const char *bucket = text + sizeof s3 - 1, *end = bucket + strcspn(bucket, "/?");
    const char *path = end + (*end == '/'), *query = strchr(path, '?');
    size_t len = query == NULL ? strlen(path) : (size_t)(query - path);
    bool style_given = false;
    while (len > 0 && path[len - 1] == '/') {
        len--;
    }
    out->bucket = arena_printf(arena, "%.*s", (int)(end - bucket), bucket);
    out->path = arena_printf(arena, "%.*s", (int)len, path);
    const char *error = query == NULL ? NULL : take_parameters(arena, query + 1, out, &style_given);
    if (*out->endpoint == '\0') {
        out->endpoint = variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "");
    }
    if (*out->region == '\0') {
        out->region = variable("AWS_REGION", "AWS_DEFAULT_REGION", "us-east-1");
    }
    if (!style_given) { /* a wildcard certificate does not match a bucket name with a dot */
        out->path_style = *out->endpoint != '\0' || strchr(out->bucket, '.') != NULL;
    }
    error = error != NULL ? error : check(arena, out);
    return error == NULL ? NULL : arena_printf(arena, "%s: %s", shown, error);
}

const char *object_url_of_service(struct arena *arena, const char *service, const char *region)
{
    static const struct {
        const char *region_prefix, *domain;
    } partitions[] = {{"cn-", "amazonaws.com.cn"},   {"eusc-", "amazonaws.eu"},      {"us-iso-", "c2s.ic.gov"},
                      {"us-isob-", "sc2s.sgov.gov"}, {"eu-isoe-", "cloud.adc-e.uk"}, {"us-isof-", "csp.hci.ic.gov"}};
    const char *domain = "amazonaws.com";
    for (size_t i = 0; i < sizeof partitions / sizeof partitions[0]; i++) {
        domain = begins(region, partitions[i].region_prefix) ? partitions[i].domain : domain;
    }
    return arena_printf(arena, "https://%s.%s.%s", service, region, domain);
}

const char *object_url_place(struct arena *arena, const struct object_url *url, const char *region,
                             struct object_endpoint *out, const char **before)
{
    const char *rest, *endpoint = *url->endpoint != '\0' ? url->endpoint : object_url_of_service(arena, "s3", region);
    const char *error = object_endpoint_parse(arena, endpoint, out, &rest);
    if (error == NULL && *rest != '\0' && strcmp(rest, "/") != 0) {
        error = arena_printf(arena, "the endpoint %s must contain only a host and a port", redact_url(arena, endpoint));
    }
    if (error != NULL) {
        return error;
    }
    *before = url->path_style ? arena_printf(arena, "/%s/", url->bucket) : "/";
    if (!url->path_style) {
        const char *host = arena_printf(arena, "%s.%s", url->bucket, out->host);
        if (snprintf(out->host, sizeof out->host, "%s", host) >= (int)sizeof out->host) {
            return "the bucket's host name is too long";
        }
    }
    return NULL;
}

/* --- prefixes ----------------------------------------------------------------------------------------------------- */

const char *object_url_parent(struct arena *arena, const char *url, const char **name)
{
    size_t len = strcspn(url, "?"), begin = len;
    while (begin > 0 && url[begin - 1] != '/') {
        begin--;
    }
    *name = arena_printf(arena, "%.*s", (int)(len - begin), url + begin);
    return arena_printf(arena, "%.*s%s", (int)begin, url, url + len);
}

const char *object_url_inside(struct arena *arena, const char *parent, const char *name)
{
    size_t len = strcspn(parent, "?");
    const char *slash = len > 0 && parent[len - 1] == '/' ? "" : "/";
    return arena_printf(arena, "%.*s%s%s%s", (int)len, parent, slash, name, parent + len);
}
