/* Normalizes request paths and redirects to the result. */
#include "grpc/gateway/clean_path.h"

#include "base/buffer_move.h"

/* Writes the path without empty and "." segments to `out`, which needs path.len + 1 bytes. ".." removes the segment
 * before it. A trailing '/' stays. Returns the length. */
static size_t clean(struct bytes path, char *out)
{
    size_t n = 0, at = 0;
    bool is_directory = true;
    while (at < path.len) {
        const uint8_t *part = path.data + at + 1; /* after the '/' */
        const uint8_t *slash = memchr(part, '/', path.len - at - 1);
        size_t len = slash != NULL ? (size_t)(slash - part) : path.len - at - 1;
        is_directory = len == 0; /* Go keeps a '/' at the end, but not one that "." or ".." would leave */
        at += len + 1;
        if (len == 2 && part[0] == '.' && part[1] == '.') {
            while (n > 0 && out[--n] != '/') {
            }
        } else if (len > 0 && !(len == 1 && part[0] == '.')) {
            out[n++] = '/';
            memcpy(out + n, part, len);
            n += len;
        }
    }
    if (n == 0 || is_directory) {
        out[n++] = '/';
    }
    return n;
}

/* Returns true if the path needs no escaping in a Location header. No endpoint has a path that does. */
static bool plain(const char *path, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (path[i] <= ' ' || path[i] > '~' || strchr("\"<>%?#\\^`{|}", path[i]) != NULL) {
            return false;
        }
    }
    return true;
}

static const char *html(const char *text, struct arena *arena)
{
    struct buffer out = {0};
    for (const char *p = text; *p != '\0'; p++) {
        if (strchr("&<>\"'", *p) != NULL) {
            buffer_printf(&out, *p == '&' ? "&amp;" : *p == '<' ? "&lt;" : *p == '>' ? "&gt;" : "&#%d;", *p);
        } else {
            buffer_append(&out, p, 1);
        }
    }
    return buffer_move_text(&out, arena);
}

void clean_path_send(struct http1_request *request, const char *path)
{
    struct arena *arena = &request->arena;
    const char *type = NULL, *page = "", *target = path;
    if (request->query.len > 0) {
        target = arena_printf(arena, "%s?%.*s", path, (int)request->query.len, (const char *)request->query.data);
    }
    if (http1_method_is(request, "GET") || http1_method_is(request, "HEAD")) {
        type = "text/html; charset=utf-8";
        page = arena_printf(arena, "<a href=\"%s\">Temporary Redirect</a>.\n\n", html(target, arena));
    }
    http1_set(request, "Location", target);
    http1_respond_text(request, 307, type, page);
}

bool clean_path_redirect(struct http1_request *request)
{
    struct bytes path = request->path;
    bool escaped =
        memchr(request->target.data, '%', request->target.len) != NULL; /* Go cleans the path before unescaping */
    if (path.len == 0 || path.data[0] != '/' || escaped) {
        return false;
    }
    char *cleaned = arena_alloc(&request->arena, path.len + 2);
    size_t len = clean(path, cleaned);
    if (bytes_equal(bytes_of(cleaned, len), path) || !plain(cleaned, len)) {
        return false;
    }
    cleaned[len] = '\0';
    clean_path_send(request, cleaned);
    return true;
}
