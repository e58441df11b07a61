/* Routes plain HTTP requests through the access table, and applies CORS and the host whitelist. */
#include "grpc/http/endpoints.h"

#include "base/version.h"
#include "core/cluster_version.h"
#include "grpc/gateway/clean_path.h"
#include "grpc/gateway/gateway_socket.h"
#include "grpc/http/debug_endpoint.h"
#include "grpc/http/health_endpoint.h"
#include "grpc/http/peer_endpoints.h"
#include "grpc/http/status_page.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"

/* --- /version ----------------------------------------------------------------------------------------------------- */

/* A leader raises the cluster version to the lowest `etcdserver` of all members, so peers get `limit` as the minor. */
static void version(struct pages *pages, struct http1_request *request, unsigned limit)
{
    const char *server =
        limit == VERSION_MINOR ? VERSION_ETCD : arena_printf(&request->arena, "%d.%u.0", VERSION_MAJOR, limit);
    const char *real = limit == VERSION_MINOR ? "" : ",\"" CORE_VERSION_REAL_FIELD "\":\"" VERSION_ETCD "\"";
    const char *cluster = kv_cluster_version(core_kv(pages->core));
    const char *storage = kv_storage_version(core_kv(pages->core));
    http1_respond_text(request, 200, "application/json",
                       arena_printf(&request->arena,
                                    "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%s\",\"storage\":\"%s\"%s}", server,
                                    cluster != NULL ? cluster : "not_decided",
                                    storage != NULL && storage[0] != '\0' ? storage : "unknown", real));
}

/* --- checks for every path of the client port --------------------------------------------------------------------- */

static bool listed(const char *const *list, size_t count, struct bytes text)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i], "*") == 0 || bytes_equal(bytes_str(list[i]), text)) {
            return true;
        }
    }
    return false;
}

/* The scheme is ignored, because a reverse proxy may have terminated TLS. */
static bool is_same_origin(const struct http1_request *request, struct bytes origin)
{
    const uint8_t *slash = memrchr(origin.data, '/', origin.len);
    return slash != NULL &&
           bytes_equal(request->host, bytes_of(slash + 1, (size_t)(origin.data + origin.len - slash - 1)));
}

/* Sets the CORS headers. Returns true if it also responded, to a preflight or to an origin that is not allowed. */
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
    if (all || origin.data == NULL || listed(pages->cors, pages->cors_count, origin)) {
        return false;
    }
    /* A browser opens a websocket or sends a simple POST without a preflight, so omitting the headers stops neither. */
    if (gateway_socket_requested(request)) {
        http1_error(request, 403, "websocket connections from this origin are not allowed: add the origin to --cors");
        return true;
    }
    if (http1_method_is(request, "POST") && !is_same_origin(request, origin)) {
        http1_error(request, 403, "requests from this origin are not allowed: add the origin to --cors");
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

/* --- dispatch ----------------------------------------------------------------------------------------------------- */

static bool delegate(const struct pages_delegate *to, struct http1_request *request)
{
    return to->handle != NULL && to->handle(to->owner, request);
}

static bool sees_names(const struct pages *pages, const struct access_page *page, const struct http1_request *request)
{
    return access_page_sees_names(pages->services, page, request, pages->has_api);
}

/* False if the handler does not know the path, or is disabled. */
static bool serve(struct pages *pages, const struct access_page *page, struct http1_request *request)
{
    switch (page->handler) {
    case PAGE_HEALTH:
        health_endpoint(pages->core, pages->services->start_refusal, request);
        break;
    case PAGE_VERSION:
        version(pages, request, VERSION_MINOR);
        break;
    case PAGE_PEER_VERSION:
        version(pages, request, core_version_limit(pages->core));
        break;
    case PAGE_METRICS:
        metrics_endpoint(pages->metrics, request, sees_names(pages, page, request));
        break;
    case PAGE_STATUS:
        status_page(pages->status, request, sees_names(pages, page, request),
                    page->names == NAMES_BY_TOKEN_OR_CERTIFICATE && pages->gateway.handle != NULL);
        break;
    case PAGE_DEBUG_VARS:
        debug_endpoint(pages->core, request);
        break;
    case PAGE_ADD_SLASH:
        clean_path_send(request, arena_printf(&request->arena, "%s/", page->path));
        break;
    case PAGE_MEMBERS:
        peer_members(pages->core, request);
        break;
    case PAGE_PROMOTE:
        peer_promote(pages->core, request);
        break;
    case PAGE_HASH_KV:
        peer_hash_kv(pages->core, request);
        break;
    case PAGE_LEASES:
        peer_leases(pages->core, request);
        break;
    case PAGE_DOWNGRADE:
        peer_downgrade_enabled(pages->core, request);
        break;
    case PAGE_PROBING:
        peer_probing(request);
        break;
    case PAGE_VITALS:
        status_peer_endpoint(pages->status, request, sees_names(pages, page, request));
        break;
    case PAGE_GATEWAY:
        return delegate(&pages->gateway, request);
    case PAGE_RAFT:
        return delegate(&pages->raft, request);
    case PAGE_REPAIR:
        return delegate(&pages->repair, request);
    case PAGE_FORWARD:
        return delegate(&pages->forward, request);
    case PAGE_BACKUP:
        return delegate(&pages->backup, request);
    }
    return true;
}

/* Checks the HTTP method and the caller. Returns false if it rejected the request. */
static bool admit(const struct pages *pages, const struct access_page *page, struct http1_request *request)
{
    return (page->method == NULL || http1_is_only(request, page->method)) &&
           (page->callers != CALLERS_MEMBERS || peer_endpoints_admit_member(pages->core, request));
}

void endpoints_handle(void *owner, struct http1_request *request)
{
    struct pages *pages = owner;
    if (pages->port == PORT_CLIENT && (cors(pages, request) || !host_allowed(pages, request))) {
        return;
    }
    if (clean_path_redirect(request)) {
        return;
    }
    const struct access_page *page = access_find_page(pages->port, request->path);
    if (page == NULL || (admit(pages, page, request) && !serve(pages, page, request))) {
        http1_not_found(request);
    }
}

bool endpoints_take(void *owner, struct http1_request *request)
{
    const struct pages *pages = owner;
    const struct access_page *page = access_find_page(pages->port, request->path);
    return page != NULL && pages->port == PORT_PEER && delegate(&pages->raft_take, request);
}
