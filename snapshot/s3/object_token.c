/* Temporary credentials from STS, the container credentials endpoint and the instance metadata service. */
#include "base/error.h"
#include "base/text/json_field.h"
#include "base/text/json_scan.h"
#include "base/text/rfc3339.h"
#include "snapshot/s3/object_credentials_impl.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/s3/object_xml.h"
#include <arpa/inet.h>
#include <stdio.h>

enum { ANSWER_MAX = 1 << 18, PATIENT_S = 10 };

/* --- responses ---------------------------------------------------------------------------------------------------- */

/* Parses an RFC 3339 time. Returns 0 if it is invalid. */
static int64_t time_of(const char *text)
{
    int64_t time_s, ignored;
    return rfc3339_parse(text, &time_s, &ignored) == NULL ? 0 : time_s;
}

/* Token and Expiration are missing when the service hands out permanent keys. */
bool credentials_parse_json(struct bytes json, struct credentials_keys *out)
{
    struct arena arena = {0};
    size_t len;
    const char *reason;
    json = json_scan(json, &arena, &len, &reason) == 0 ? json : (struct bytes){0};
    const char *id = json_field_string(json, "AccessKeyId", &arena);
    const char *secret = json_field_string(json, "SecretAccessKey", &arena);
    const char *token = json_field_string(json, "Token", &arena);
    const char *expires = json_field_string(json, "Expiration", &arena);
    out->expires_s = expires == NULL ? INT64_MAX : time_of(expires);
    bool complete = id != NULL && *id != '\0' && secret != NULL && *secret != '\0' && out->expires_s > 0 &&
                    credentials_copy(out->id, sizeof out->id, id) &&
                    credentials_copy(out->secret, sizeof out->secret, secret) &&
                    credentials_copy(out->token, sizeof out->token, token == NULL ? "" : token);
    arena_free(&arena);
    return complete;
}

static bool parse_sts(struct bytes xml, struct credentials_keys *out)
{
    char expires[64];
    out->expires_s = object_xml_text(xml, "Expiration", expires, sizeof expires) ? time_of(expires) : 0;
    return out->expires_s > 0 && object_xml_text(xml, "AccessKeyId", out->id, sizeof out->id) &&
           object_xml_text(xml, "SecretAccessKey", out->secret, sizeof out->secret) &&
           object_xml_text(xml, "SessionToken", out->token, sizeof out->token);
}

static int take_keys(struct object_credentials *c, bool (*parse)(struct bytes, struct credentials_keys *),
                     const char *from, struct credentials_keys *out)
{
    return parse(object_http_body(c->http), out)
               ? 0
               : credentials_refuse(c, ERR_INVALID, "%s: the response contains no valid credentials", from);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

/* Sends a request. Returns 0 for status 200, ERR_AGAIN for a transient failure, or ERR_INVALID. */
static int ask(struct object_credentials *c, const struct object_http_request *request, const char *from)
{
    const char *failure = object_http_send(c->http, request);
    int status = object_http_status(c->http);
    if (failure != NULL) {
        return credentials_refuse(c, object_http_refused(c->http) ? ERR_INVALID : ERR_AGAIN, "%s: %s", from, failure);
    }
    if (status == 200) {
        return 0;
    }
    char code[64], message[300];
    struct bytes body = object_http_body(c->http);
    object_xml_text(body, "Code", code, sizeof code);
    object_xml_text(body, "Message", message, sizeof message);
    bool transient =
        status >= 500 || status == 429 || strcmp(code, "Throttling") == 0 || strcmp(code, "IDPCommunicationError") == 0;
    return credentials_refuse(c, transient ? ERR_AGAIN : ERR_INVALID, "%s: %d %s: %s", from, status, code, message);
}

static int bad_url(struct object_credentials *c, struct arena *arena, const char *error)
{
    credentials_refuse(c, ERR_INVALID, "%s", error);
    arena_free(arena);
    return ERR_INVALID;
}

/* --- web identity ------------------------------------------------------------------------------------------------- */

static void print_exchange(struct buffer *out, const char *role, struct bytes token)
{
    const char *session = credentials_variable("AWS_ROLE_SESSION_NAME");
    buffer_printf(out, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=");
    object_escape(out, bytes_str(*session == '\0' ? "kedge" : session), false);
    if (*role != '\0') { /* an S3-compatible server's own STS derives the role from the token */
        buffer_printf(out, "&RoleArn=");
        object_escape(out, bytes_str(role), false);
    }
    buffer_printf(out, "&WebIdentityToken=");
    object_escape(out, token, false);
}

const char *credentials_sts_url(struct arena *arena, const char *region)
{
    const char *url = credentials_variable("AWS_ENDPOINT_URL_STS");
    url = *url != '\0' ? url : credentials_variable("AWS_ENDPOINT_URL");
    return *url != '\0' ? url : object_url_of_service(arena, "sts", region);
}

int credentials_web_identity(struct object_credentials *c, const char *region, struct credentials_keys *out)
{
    struct arena arena = {0};
    struct buffer token = {0}, body = {0};
    struct object_endpoint place;
    const char *rest;
    const char *path = credentials_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    if (*path == '\0') {
        return credentials_refuse(c, ERR_INVALID, "AWS_WEB_IDENTITY_TOKEN_FILE is not set");
    }
    const char *url = credentials_sts_url(&arena, region);
    const char *wrong = object_endpoint_parse(&arena, url, &place, &rest);
    if (wrong != NULL) {
        return bad_url(c, &arena, wrong);
    }
    int error = credentials_read(c, path, &token) ? 0 : ERR_INVALID;
    if (error == 0) {
        print_exchange(&body, credentials_variable("AWS_ROLE_ARN"), buffer_bytes(&token));
        const struct object_http_request request = {
            .place = &place,
            .method = "POST",
            .target = *rest == '\0' ? "/" : rest,
            .headers = bytes_str("Content-Type: application/x-www-form-urlencoded\r\n"),
            .body = buffer_bytes(&body),
            .most = ANSWER_MAX,
            .patient_s = PATIENT_S};
        error = ask(c, &request, url);
    }
    if (error == 0) {
        error = take_keys(c, parse_sts, url, out);
    }
    buffer_free(&token);
    buffer_free(&body);
    arena_free(&arena);
    return error;
}

/* --- container ---------------------------------------------------------------------------------------------------- */

/* Without TLS the token may go only to this machine or to the platform's agent (EKS: 169.254.170.23 and fd00:ec2::23). */
static bool is_local(const struct object_endpoint *place)
{
    struct in_addr four;
    return object_endpoint_is_loopback(place) || strncasecmp(place->host, "fd00:ec2::", 10) == 0 ||
           (inet_pton(AF_INET, place->host, &four) == 1 && strncmp(place->host, "169.254.", 8) == 0);
}

const char *credentials_container_url(struct arena *arena, const char **url)
{
    struct object_endpoint place;
    const char *rest, *relative = credentials_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (*relative != '\0') {
        *url = arena_printf(arena, "http://169.254.170.2%s", relative); /* the ECS agent */
        return *relative == '/' ? NULL : "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with /";
    }
    *url = credentials_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (**url == '\0') {
        return "neither AWS_CONTAINER_CREDENTIALS_RELATIVE_URI nor AWS_CONTAINER_CREDENTIALS_FULL_URI is set";
    }
    const char *wrong = object_endpoint_parse(arena, *url, &place, &rest);
    if (wrong == NULL && !place.tls && !is_local(&place)) {
        wrong = "use https:// for a host that is not loopback or link-local";
    }
    return wrong == NULL ? NULL : arena_printf(arena, "AWS_CONTAINER_CREDENTIALS_FULL_URI: %s", wrong);
}

static int print_authorization(struct object_credentials *c, struct buffer *headers)
{
    struct buffer file = {0};
    const char *path = credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    int error = *path == '\0' || credentials_read(c, path, &file) ? 0 : ERR_INVALID;
    buffer_append(&file, "", 1);
    const char *token =
        *path != '\0' ? (const char *)file.data : credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    if (error == 0 && strpbrk(token, "\r\n") != NULL) {
        error = credentials_refuse(c, ERR_INVALID, "the container authorization token contains a line break");
    }
    if (error == 0 && *token != '\0') {
        buffer_printf(headers, "Authorization: %s\r\n", token);
    }
    buffer_free(&file);
    return error;
}

int credentials_container(struct object_credentials *c, struct credentials_keys *out)
{
    struct arena arena = {0};
    struct buffer headers = {0};
    struct object_endpoint place;
    const char *rest, *url, *wrong = credentials_container_url(&arena, &url);
    wrong = wrong != NULL ? wrong : object_endpoint_parse(&arena, url, &place, &rest);
    if (wrong != NULL) {
        return bad_url(c, &arena, wrong);
    }
    int error = print_authorization(c, &headers);
    const struct object_http_request request = {.place = &place,
                                                .method = "GET",
                                                .target = *rest == '\0' ? "/" : rest,
                                                .headers = buffer_bytes(&headers),
                                                .most = ANSWER_MAX,
                                                .direct = true,
                                                .patient_s = PATIENT_S};
    error = error != 0 ? error : ask(c, &request, url);
    error = error != 0 ? error : take_keys(c, credentials_parse_json, url, out);
    buffer_free(&headers);
    arena_free(&arena);
    return error;
}

/* --- instance metadata -------------------------------------------------------------------------------------------- */

#define ROLES "/latest/meta-data/iam/security-credentials/"

int credentials_imds(struct object_credentials *c, struct credentials_keys *out)
{
    struct arena arena = {0};
    struct object_endpoint place;
    const char *rest, *url = credentials_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    url = *url != '\0' ? url : "http://169.254.169.254";
    const char *wrong = object_endpoint_parse(&arena, url, &place, &rest);
    if (wrong != NULL) {
        return bad_url(c, &arena, arena_printf(&arena, "AWS_EC2_METADATA_SERVICE_ENDPOINT: %s", wrong));
    }
    struct object_http_request request = {.place = &place,
                                          .method = "PUT",
                                          .target = "/latest/api/token",
                                          .headers = bytes_str("X-aws-ec2-metadata-token-ttl-seconds: 21600\r\n"),
                                          .most = ANSWER_MAX,
                                          .direct = true,
                                          .patient_s = PATIENT_S};
    int error = ask(c, &request, url);
    if (error == 0) {
        struct bytes token = object_http_body(c->http);
        request.method = "GET";
        request.target = ROLES;
        request.headers = bytes_str(
            arena_printf(&arena, "X-aws-ec2-metadata-token: %.*s\r\n", (int)token.len, (const char *)token.data));
        error = ask(c, &request, url);
    }
    if (error == 0) {
        struct bytes roles = object_http_body(c->http); /* one role per line; an instance has only one */
        size_t len = 0;
        while (len < roles.len && roles.data[len] > ' ') {
            len++;
        }
        request.target = arena_printf(&arena, ROLES "%.*s", (int)len, (const char *)roles.data);
        error = ask(c, &request, url);
    }
    error = error != 0 ? error : take_keys(c, credentials_parse_json, url, out);
    arena_free(&arena);
    return error;
}
