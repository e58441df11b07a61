/* Checks the host, origin, secret, method and target of a browser's request. */
#include "cmd/kedgectl/console/guard.h"

#include "base/check.h"
#include "base/net/http/http1_parse.h"
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>

static const char *const reads[] = {
    "/status",         "/status?format=html",    "/status?format=text", "/status?format=json",
    "/status/runbook", "/status/troubleshooting"};

static void generate(char *secret)
{
    uint64_t random[2];
    CHECK(RAND_bytes((unsigned char *)random, sizeof random) == 1);
    snprintf(secret, GUARD_SECRET_BYTES + 1, "/%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

void guard_init(struct guard *guard)
{
    generate(guard->secret);
    generate(guard->ticket);
}

static bool starts_with_secret(struct bytes target, const char *secret)
{
    return target.len >= GUARD_SECRET_BYTES && CRYPTO_memcmp(target.data, secret, GUARD_SECRET_BYTES) == 0;
}

/* Stops DNS rebinding. Any port is allowed, because `ssh -L` can change it. */
static bool is_loopback(struct bytes host)
{
    size_t end = host.len;
    while (end > 0 && host.data[end - 1] >= '0' && host.data[end - 1] <= '9') {
        end--;
    }
    host.len = end > 0 && host.data[end - 1] == ':' ? end - 1 : host.len;
    return http1_same_text(host, "127.0.0.1") || http1_same_text(host, "localhost") || http1_same_text(host, "[::1]");
}

static bool has_other_origin(const struct http1_request *request)
{
    const struct bytes origin = http1_header(request, "origin"), scheme = bytes_str("http://");
    return origin.data != NULL &&
           !(bytes_has_prefix(origin, scheme) && bytes_equal(bytes_skip(origin, scheme.len), request->host));
}

struct guard_decision guard_decide(struct guard *guard, const struct http1_request *request)
{
    if (!is_loopback(request->host)) {
        return (struct guard_decision){421, "Open the console at 127.0.0.1. From another machine, use ssh -L."};
    }
    if (has_other_origin(request)) {
        return (struct guard_decision){403, "Other web pages cannot use the console."};
    }
    if (!http1_method_is(request, "GET")) {
        return (struct guard_decision){405, "The console is read-only."};
    }
    /* A browser may prefetch a pasted link and discard the response, which would waste the ticket. */
    if (starts_with_secret(request->target, guard->ticket) && http1_header(request, "sec-purpose").data == NULL) {
        generate(guard->ticket);
        return (struct guard_decision){303, ""};
    }
    if (!starts_with_secret(request->target, guard->secret)) {
        return (struct guard_decision){403, "Open the last link that kedgectl console printed. Each link works once."};
    }
    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        if (bytes_equal(bytes_skip(request->target, GUARD_SECRET_BYTES), bytes_str(reads[i]))) {
            return (struct guard_decision){200, reads[i]};
        }
    }
    return (struct guard_decision){
        404, "kedgectl console serves only the status page, the runbook and the troubleshooting guide."};
}
