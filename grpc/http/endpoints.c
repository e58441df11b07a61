/* Routes plain HTTP requests, and applies CORS and the host whitelist. */
#include "grpc/http/endpoints.h"

#include "base/version.h"
#include "grpc/gateway/clean_path.h"
#include "grpc/gateway/gateway_socket.h"
#include "grpc/http/debug_endpoint.h"
#include "grpc/http/health_endpoint.h"
#include "grpc/http/peer_endpoints.h"
#include "grpc/http/status_page.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"

static bool path_is(const struct http1_request *request, const char *path)
{
    return bytes_equal(request->path, bytes_str(path));
}

/* --- /version ----------------------------------------------------------------------------------------------------- */

static void version(struct pages *pages, struct http1_request *request)
{
    if (!http1_is_only(request, "GET")) {
        return;
    }
    const char *cluster = kv_cluster_version(core_kv(pages->core));
    const char *storage = kv_storage_version(core_kv(pages->core));
    http1_respond_text(request, 200, "application/json",
                       arena_printf(&request->arena,
                                    "{\"etcdserver\":\"" VERSION_ETCD "\",\"etcdcluster\":\"%s\",\"storage\":\"%s\"}",
                                    cluster != NULL ? cluster : "not_decided",
                                    storage != NULL && storage[0] != '\0' ? storage : "unknown"));
}

/* --- what holds for every path of the client port ----------------------------------------------------------------- */

static bool listed(const char *const *list, size_t count, struct bytes text)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i], "*") == 0 || bytes_equal(bytes_str(list[i]), text)) {
            return true;
        }
    }
    return false;
}

/* True: the request was a preflight and is answered. */
static bool cors(struct pages *pages, struct http1_request *request)
{
    struct bytes origin = http1_header(request, "origin");
    bool all = listed(pages->cors, pages->cors_count, bytes_str("*"));
    if (all || (origin.data != NULL && listed(pages->cors, pages->cors_count, origin))) {
        http1_set(request, "Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
        http1_set(request, "Access-Control-Allow-Origin",
                  all ? "*" : arena_printf(&request->arena, "%.*s", (int)origin.len, (const char *)origin.data));
        http1_set(request, "Access-Control-Allow-Headers", "accept, content-type, authorization");
    }
    if (http1_method_is(request, "OPTIONS")) {
        http1_respond_text(request, 200, NULL, "");
        return true;
    }
    if (!all && origin.data != NULL && gateway_socket_requested(request) &&
        !listed(pages->cors, pages->cors_count, origin)) { /* no browser keeps its answers from the page */
        http1_error(request, 403, "websocket connections from this origin are not allowed: add the origin to --cors");
        return true;
    }
    return false;
}

static bool host_allowed(struct pages *pages, struct http1_request *request)
{
    if (pages->host_count == 0 || request->secure) {
        return true;
    }
    struct bytes host = request->host;
    const uint8_t *bracket = host.len > 0 && host.data[0] == '[' ? memchr(host.data, ']', host.len) : NULL;
    if (bracket != NULL) {
        host = bytes_of(host.data + 1, (size_t)(bracket - host.data) - 1);
    } else if (host.len > 0) {
        const uint8_t *colon = memchr(host.data, ':', host.len);
        host.len = colon != NULL ? (size_t)(colon - host.data) : host.len;
    }
    if (listed(pages->hosts, pages->host_count, host)) {
        return true;
    }
    http1_error(request, 421,
                arena_printf(&request->arena,
                             "This request is for the host \"%.*s\", which this server does not recognize.\n"
                             "The request was rejected because a malicious web page can reach local servers in this "
                             "way (DNS Rebinding).\n"
                             "If the host name is correct, add it to --host-whitelist, or use TLS.",
                             (int)host.len, (const char *)host.data));
    return false;
}

/* The client port has no users for its pages: while there are permissions, nobody is told there which keys there are. */
static void metrics(const struct pages *pages, struct http1_request *request)
{
    bool names_keys = pages->port == PAGES_METRICS || !kv_auth(core_kv(pages->core))->enabled;
    metrics_endpoint(pages->metrics, request, names_keys);
}

void endpoints_handle(void *owner, struct http1_request *request)
{
    struct pages *pages = owner;
    if (pages->port == PAGES_CLIENT && (cors(pages, request) || !host_allowed(pages, request))) {
        return;
    }
    if (clean_path_redirect(request)) {
        return;
    }
    if (pages->port == PAGES_PEER ? peer_endpoints_handle(pages->core, request)
                                  : health_endpoint(pages->core, request)) {
        return;
    }
    if (pages->port != PAGES_PEER && pages->metrics != NULL && path_is(request, "/metrics")) {
        metrics(pages, request);
        return;
    }
    if (pages->port == PAGES_CLIENT && debug_endpoint(pages->core, request)) {
        return;
    }
    if (pages->status != NULL && status_page(pages->status, request)) {
        return;
    }
    if (pages->port != PAGES_METRICS && path_is(request, "/version")) {
        version(pages, request);
    } else if (pages->more == NULL || !pages->more(pages->more_owner, request)) {
        http1_not_found(request);
    }
}
