/* Reads the client TLS flags (--cert, --key, --cacert and their --dest- variants). */
#include "cmd/common/session.h"

#include <stdlib.h>

static const char *file(struct cli_call *call, const char *prefix, const char *name)
{
    return cli_string(call, arena_printf(&call->arena, "%s%s", prefix, name));
}

/* Giving a certificate enables TLS, even for endpoints without a scheme (tls.md "etcdctl, clientv3"). */
int session_read_tls_flags(struct cli_call *call, const char *prefix, struct session_tls *out)
{
    const char *cert = file(call, prefix, "cert"), *key = file(call, prefix, "key");
    const char *ca = file(call, prefix, "cacert");
    bool skip = *prefix == '\0' && cli_bool(call, "insecure-skip-tls-verify");
    bool insecure = cli_bool(call, arena_printf(&call->arena, "%sinsecure-transport", prefix));
    char *reason = NULL;
    if ((*cert == '\0') != (*key == '\0')) {
        return cli_fail(CLI_BAD_ARGS, "--%scert and --%skey must be given together", prefix, prefix);
    }
    out->options = (struct tls_options){
        .cert_file = cert, .key_file = key, .ca_file = ca, .crl_file = "", .verify = !skip, .http2 = true};
    out->always = *ca != '\0' || *cert != '\0' || skip || !insecure;
    /* Report unusable files before connecting. */
    struct tls *tried = *ca != '\0' || *cert != '\0' ? tls_new(&out->options, &reason) : NULL;
    int status = reason == NULL ? 0 : cli_fail(CLI_BAD_ARGS, "%s", reason);
    tls_free(tried);
    free(reason);
    return status;
}
