/* Sends signed S3 requests, retries transient failures, and formats errors. */
#include "snapshot/s3/object_store.h"

#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/random.h"
#include "snapshot/s3/object_credentials.h"
#include "snapshot/s3/object_retry.h"
#include "snapshot/s3/object_xml.h"
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    TRIES = 10,
    TRIES_OF_A_STRANGER = 4,
    STRANGER_MS = 15000, /* no further attempt begins after this time */
    FIRST_PAUSE_MS = 200,
    LONGEST_PAUSE_MS = 10000,
    CARRIES = 3,
    REDIRECTS = 5,
    ERROR_MAX = 1 << 16,
    MD5_TEXT = 32
};

struct object_store {
    struct arena arena;
    struct object_url url;
    struct object_http *http;     /* NULL if `server` is set */
    struct object_server *server; /* the simulator's server, or NULL */
    struct buffer response;       /* the body of its last response */
    struct object_credentials credentials;
    struct random random;
    const char *region;
    bool awaited, answered;       /* answered: the server has responded at least once */
    int64_t ahead_s;              /* how far the server's clock is ahead */
    struct object_endpoint place; /* for an https:// URL: the endpoint, after any redirects */
    const char *target;
    int status; /* the HTTP status of the last response; 0 = none */
    char code[64], reason[1024];
};

static struct object_server *simulated_server;

/* A prepared request, and the memory of its strings. */
struct ready {
    struct object_endpoint place;
    struct buffer target, lines;
    struct arena arena;
};

/* The retries of one request so far. */
struct tries {
    unsigned all, carried, redirected;
    bool clock, keys;
    uint64_t begun_ms;
};

/* --- preparing a request ------------------------------------------------------------------------------------------ */

/* Prints the request path. `before` is "/" or "/BUCKET/". */
static void print_path(const struct object_store *store, const struct object_request *r, const char *before,
                       struct buffer *out)
{
    const char *path = store->url.path;
    buffer_printf(out, "%s", before);
    if (r->name == NULL) {
        out->len -= out->len > 1;
    } else {
        object_escape(out, bytes_str(path), true);
        buffer_append(out, "/", *path != '\0' && *r->name != '\0');
        object_escape(out, bytes_str(r->name), true);
    }
}

static const char *text_of(struct buffer *b)
{
    buffer_append(b, "", 1);
    return (const char *)b->data;
}

/* Collects the caller's headers and Content-MD5, which some servers require in addition to the SHA-256. */
static size_t gather(const struct object_request *r, struct object_pair *out, char md5[MD5_TEXT])
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    if (r->body.len > 0 && EVP_Digest(r->body.data, r->body.len, hash, &len, EVP_md5(), NULL) != 1) {
        len = 0; /* OpenSSL in FIPS mode has no MD5 */
    }
    size_t count = r->header_count;
    CHECK(count < OBJECT_HEADERS);
    for (size_t i = 0; i < count; i++) {
        out[i] = r->headers[i];
    }
    if (len > 0) {
        EVP_EncodeBlock((uint8_t *)md5, hash, (int)len);
        out[count++] = (struct object_pair){"content-md5", md5};
    }
    return count;
}

static void sign(struct object_store *store, const struct object_request *r, const struct object_key *key,
                 const char *before, struct ready *out)
{
    struct buffer host = {0}, path = {0}, query = {0};
    struct object_pair headers[OBJECT_HEADERS];
    char hash[OBJECT_HASH_HEX], md5[MD5_TEXT];
    object_endpoint_print(&out->place, &host);
    print_path(store, r, before, &path);
    object_query(&query, r->query, r->query_count);
    object_hash(r->body, hash);
    const struct object_signed what = {.method = r->method,
                                       .host = text_of(&host),
                                       .path = text_of(&path),
                                       .query = text_of(&query),
                                       .headers = headers,
                                       .header_count = gather(r, headers, md5),
                                       .content_hash = hash,
                                       .region = store->region,
                                       .service = "s3",
                                       .time_s = time(NULL) + store->ahead_s};
    object_sign(&what, key, &out->lines);
    buffer_printf(&out->target, r->query_count > 0 ? "%s?%s" : "%s", what.path, what.query);
    buffer_free(&host);
    buffer_free(&path);
    buffer_free(&query);
}

/* Builds and signs the request. Returns 0, or ERR_AGAIN (worth a retry) or ERR_INVALID if there are no credentials. */
static int make_ready(struct object_store *store, const struct object_request *r, struct ready *out)
{
    struct object_key key;
    const char *before;
    if (store->url.bucket == NULL) {
        out->place = store->place;
        buffer_printf(&out->target, "%s", store->target);
        for (size_t i = 0; i < r->header_count; i++) {
            buffer_printf(&out->lines, "%s: %s\r\n", r->headers[i].name, r->headers[i].value);
        }
        return 0;
    }
    int error = object_credentials_get(&store->credentials, store->region, &key);
    if (error != 0) {
        snprintf(store->reason, sizeof store->reason, "%s", store->credentials.reason);
        return error;
    }
    const char *wrong = object_url_place(&out->arena, &store->url, store->region, &out->place, &before);
    CHECK(wrong == NULL, "%s", wrong); /* object_url_parse has validated the URL */
    sign(store, r, &key, before, out);
    return 0;
}

/* --- the response ------------------------------------------------------------------------------------------------- */

/* Sets the reason to the request and the error: "PUT s3://bucket/prefix/name: what". */
static void set_reason(struct object_store *store, const struct object_request *r, const char *what)
{
    const struct object_url *url = &store->url;
    const char *name = r->name == NULL ? "" : r->name, *path = r->name == NULL ? "" : url->path;
    char copy[600]; /* `what` may point to store->reason */
    snprintf(copy, sizeof copy, "%s", what);
    if (url->bucket == NULL) {
        snprintf(store->reason, sizeof store->reason, "https://%s: %s", store->place.host, copy);
    } else {
        snprintf(store->reason, sizeof store->reason, "%s s3://%s/%s%s%s: %s", r->method, url->bucket, path,
                 *path != '\0' && *name != '\0' ? "/" : "", name, copy);
    }
}

/* CompleteMultipartUpload can return status 200 with an error in the body. */
static bool is_good(const struct object_store *store, const struct object_request *r)
{
    struct bytes rest = object_http_body(store->http), inner;
    bool hidden = strcmp(r->method, "POST") == 0 && object_xml_next(&rest, "Error", &inner);
    return store->status / 100 == 2 && !hidden;
}

/* A server can fail after it has sent the status line, and a proxy can respond in its place. */
static bool lacks_result(const struct object_store *store, const struct object_request *r)
{
    struct bytes rest = object_http_body(store->http), inner;
    return r->result != NULL && !object_xml_next(&rest, r->result, &inner);
}

/* A 404 without an S3 error code may come from a proxy or a wrong endpoint, and says nothing about the object. */
static bool is_absent(const struct object_store *store, const struct object_request *r)
{
    if (store->status != 404 || r->name == NULL) {
        return false;
    }
    if (store->code[0] != '\0') {
        return strcmp(store->code, "NoSuchKey") == 0 || strcmp(store->code, "NoSuchUpload") == 0;
    }
    return store->url.bucket == NULL || strcmp(r->method, "HEAD") == 0 || strcmp(r->method, "DELETE") == 0;
}

static void read_error(struct object_store *store, const struct object_request *r)
{
    struct bytes body = object_store_body(store), id = object_store_header(store, "x-amz-request-id");
    int status = store->status;
    char message[256], text[512], size[64] = "";
    object_xml_text(body, "Code", store->code, sizeof store->code);
    object_xml_text(body, "Message", message, sizeof message);
    if (status == 413 && store->code[0] == '\0') {
        snprintf(size, sizeof size, "a proxy rejected a request body of %zu bytes", r->body.len);
    }
    snprintf(text, sizeof text, "%s%d%s%s%s%s%s%.*s%s", status == 403 ? "permission denied: " : "", status,
             store->code[0] != '\0' ? " " : "", store->code, message[0] != '\0' || size[0] != '\0' ? ": " : "",
             size[0] != '\0' ? size : message, id.len > 0 ? " (request " : "", (int)(id.len < 64 ? id.len : 64),
             id.len > 0 ? (const char *)id.data : "", id.len > 0 ? ")" : "");
    set_reason(store, r, text);
}

/* --- retries ------------------------------------------------------------------------------------------------------ */

static bool take_clock(struct object_store *store)
{
    struct bytes date = object_http_header(store->http, "date");
    struct tm tm = {0};
    char text[64];
    snprintf(text, sizeof text, "%.*s", (int)(date.len < 63 ? date.len : 0), (const char *)date.data);
    if (strptime(text, "%a, %d %b %Y %H:%M:%S GMT", &tm) == NULL) {
        return false;
    }
    store->ahead_s = (int64_t)timegm(&tm) - time(NULL);
    log_warn("clock skew with the object store; signing requests with the server's time",
             log_int("seconds-behind", store->ahead_s));
    return true;
}

/* Switches to the region that the response names. False if it names no new, valid one. */
static bool take_region(struct object_store *store)
{
    struct bytes header = object_http_header(store->http, "x-amz-bucket-region");
    char region[64] = "";
    if (header.len > 0 && header.len < sizeof region) {
        snprintf(region, sizeof region, "%.*s", (int)header.len, (const char *)header.data);
    } else {
        object_xml_text(object_http_body(store->http), "Region", region, sizeof region);
    }
    if (region[0] == '\0' || strcmp(region, store->region) == 0 ||
        region[strspn(region, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0') {
        return false;
    }
    store->region = arena_printf(&store->arena, "%s", region);
    log_warn("the bucket is in another region; add region=REGION to its URL to save a request",
             log_str("bucket", store->url.bucket), log_str("region", region));
    return true;
}

/* Follows the redirect of an https:// URL. False if there is no usable one. */
static bool take_location(struct object_store *store)
{
    struct bytes header = object_http_header(store->http, "location");
    const char *text = arena_printf(&store->arena, "%.*s", (int)header.len, (const char *)header.data);
    struct object_url url;
    if (store->status / 100 != 3) {
        return false;
    }
    if (*text == '/') {
        store->target = text;
        return true;
    }
    if (strncmp(text, "https://", 8) != 0 || object_url_parse(&store->arena, text, &url) != NULL) {
        return false;
    }
    object_endpoint_parse(&store->arena, text, &store->place, &store->target);
    return true;
}

/* Prepares a retry, pausing first if that helps. Returns false if the request should fail instead. */
static bool remedied(struct object_store *store, enum object_retry remedy, struct tries *t)
{
    uint64_t pause_ms = t->all < 6 ? (uint64_t)FIRST_PAUSE_MS << t->all : LONGEST_PAUSE_MS;
    const bool is_stranger = store->awaited && !store->answered;
    if (++t->all == (is_stranger ? TRIES_OF_A_STRANGER : TRIES) ||
        (is_stranger && clock_monotonic_ns() / 1000000 >= t->begun_ms + STRANGER_MS) ||
        object_http_stopped(store->http)) {
        return false;
    }
    switch (remedy) {
    case OBJECT_FINAL:
        return false;
    case OBJECT_CLOCK:
        return !t->clock && (t->clock = take_clock(store));
    case OBJECT_KEYS:
        object_credentials_forget(&store->credentials);
        return !t->keys && (t->keys = true);
    case OBJECT_ELSEWHERE:
        return t->redirected++ < REDIRECTS && (store->url.bucket == NULL ? take_location(store) : take_region(store));
    case OBJECT_CARRY:
        if (++t->carried == CARRIES) {
            return false;
        }
        break;
    case OBJECT_WAIT:
        break;
    }
    object_http_pause(store->http, pause_ms / 2 + random_below(&store->random, pause_ms / 2 + 1));
    return !object_http_stopped(store->http);
}

/* --- sending ------------------------------------------------------------------------------------------------------ */

/* Makes one attempt. Returns true on success, and otherwise sets *remedy. */
static bool attempt(struct object_store *store, const struct object_request *r, enum object_retry *remedy)
{
    struct ready ready = {0};
    int error = make_ready(store, r, &ready);
    store->code[0] = '\0';
    store->status = 0;
    if (error != 0) {
        set_reason(store, r, store->reason);
        *remedy = error == ERR_AGAIN ? OBJECT_WAIT : OBJECT_FINAL;
    } else {
        const struct object_http_request q = {.place = &ready.place,
                                              .method = r->method,
                                              .target = text_of(&ready.target),
                                              .headers = buffer_bytes(&ready.lines),
                                              .body = r->body,
                                              .most = r->most > ERROR_MAX ? r->most : ERROR_MAX,
                                              .patient_s = r->patient_s,
                                              .brief = r->brief,
                                              .take = r->take,
                                              .owner = r->owner};
        const char *failure = object_http_send(store->http, &q);
        store->status = failure == NULL ? object_http_status(store->http) : 0;
        store->answered = store->answered || failure == NULL;
        if (failure != NULL) {
            set_reason(store, r, failure);
            *remedy = object_http_refused(store->http) ? OBJECT_FINAL : OBJECT_WAIT;
        } else if (!is_good(store, r)) {
            read_error(store, r);
            *remedy = object_retry(store->status, store->code);
        } else if (lacks_result(store, r)) {
            set_reason(
                store, r,
                arena_printf(&ready.arena, "%d, but the response contains no complete %s", store->status, r->result));
            *remedy = OBJECT_CARRY;
        } else {
            *remedy = OBJECT_FINAL;
            store->reason[0] = '\0';
        }
    }
    buffer_free(&ready.target);
    buffer_free(&ready.lines);
    arena_free(&ready.arena);
    return store->reason[0] == '\0';
}

static int error_of(const struct object_store *store, const struct object_request *r)
{
    return is_absent(store, r) ? ERR_ABSENT : store->status == 403 ? ERR_PERMISSION_DENIED : ERR_IO;
}

static int ask_simulated(struct object_store *store, const struct object_request *r)
{
    store->response.len = 0;
    store->code[0] = store->reason[0] = '\0';
    store->status = store->server->respond(store->server, &store->url, r, &store->response);
    if (store->status / 100 == 2) {
        return 0;
    }
    read_error(store, r);
    return error_of(store, r);
}

int object_store_send(struct object_store *store, const struct object_request *request)
{
    enum object_retry remedy;
    if (store->server != NULL) {
        return ask_simulated(store, request);
    }
    struct tries tries = {.begun_ms = clock_monotonic_ns() / 1000000};
    while (!attempt(store, request, &remedy)) {
        if (request->brief || !remedied(store, remedy, &tries)) {
            return object_http_stopped(store->http) ? ERR_STOPPED : error_of(store, request);
        }
    }
    return 0;
}

bool object_store_was_rejected(const struct object_store *store)
{
    return store->status / 100 == 4;
}

/* --- getters ------------------------------------------------------------------------------------------------------ */

const char *object_store_reason(const struct object_store *store)
{
    return store->reason;
}

const char *object_store_code(const struct object_store *store)
{
    return store->code;
}

int object_store_status(const struct object_store *store)
{
    return store->server != NULL ? store->status : object_http_status(store->http);
}

struct bytes object_store_body(const struct object_store *store)
{
    return store->server != NULL ? buffer_bytes(&store->response) : object_http_body(store->http);
}

struct bytes object_store_header(const struct object_store *store, const char *name)
{
    return store->server != NULL ? bytes_str("") : object_http_header(store->http, name);
}

const struct object_url *object_store_url(const struct object_store *store)
{
    return &store->url;
}

/* --- lifecycle ---------------------------------------------------------------------------------------------------- */

void object_store_simulate(struct object_server *server)
{
    simulated_server = server;
}

struct object_store *object_store_new(const struct object_store_config *config)
{
    struct object_store *store = mem_zalloc(sizeof *store);
    const char *text = arena_printf(&store->arena, "%s", config->url);
    const char *error = object_url_parse(&store->arena, text, &store->url);
    CHECK(error == NULL, "%s", error);
    if (store->url.bucket == NULL) {
        object_endpoint_parse(&store->arena, text, &store->place, &store->target);
        store->target = *store->target == '\0' ? "/" : store->target;
    }
    store->awaited = config->awaited;
    store->region = store->url.region;
    store->server = simulated_server;
    store->http = store->server != NULL ? NULL : object_http_new(config->stop, config->moved);
    store->credentials.http = store->http;
    store->credentials.source = arena_printf(&store->arena, "%s", config->credentials);
    random_seed(&store->random, random_entropy());
    return store;
}

void object_store_free(struct object_store *store)
{
    if (store != NULL) {
        object_http_free(store->http);
        buffer_free(&store->response);
        OPENSSL_cleanse(&store->credentials, sizeof store->credentials);
        arena_free(&store->arena);
        free(store);
    }
}
