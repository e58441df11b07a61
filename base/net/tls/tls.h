/* TLS for the connections of an event loop, based on OpenSSL, as strict and as compatible as etcd's (tls.md).
 *
 * A handshake costs half a millisecond of CPU, and after a restart all clients connect at once. So handshake steps
 * run on other threads, a few at a time, in the order in which they became ready. The connection stays on the loop,
 * and its protocol is not called until the handshake completes. Records are encrypted and decrypted on the loop.
 *
 * When the certificate, key, CA or CRL file changes, the files are reloaded at the next handshake. If they are
 * inconsistent, the previous ones stay in use and a warning is logged.
 *
 * Thread: a struct tls belongs to one loop. */
#ifndef BASE_NET_TLS_TLS_H
#define BASE_NET_TLS_TLS_H

#include "base/arena.h"
#include "base/net/connection.h"
#include "base/net/failure.h"

struct tls;

/* A server refused somebody, or was refused. Valid until the function returns. */
struct tls_rejection {
    const struct connection *connection;
    const char *server_name; /* that was asked for; "" = none */
    const char *error;
    enum net_failure kind;
    /* What the other's certificate is for, NULL-terminated; both NULL: it has shown none of a good chain. */
    const char *const *addresses, *const *names;
};

/* All texts are copied; file names are "" for none. */
struct tls_options {
    const char *cert_file, *key_file;
    const char *ca_file;  /* who is believed; "" = the system's authorities */
    const char *crl_file; /* DER: serials that are refused */
    bool server;
    bool verify;              /* a server: clients must show a certificate. A client: the server's has to be good */
    const char *const *hosts; /* the other's certificate must be valid for one of them; count 0 = for any */
    const char *const *names; /* the same for its common name */
    size_t host_count, name_count;
    bool match_address;        /* a server: clients' certificates must name where they call from, if they name any */
    const char *const *suites; /* for version 12, by Go's names; count 0 = Go's own choice */
    size_t suite_count;
    int min_version, max_version; /* 12, 13; 0 = 12 and 13 */
    bool http2;                   /* a client: it speaks that alone. A server: prefers it to HTTP/1.1 */
    bool plain_too;               /* a server: who begins with a line of HTTP is answered in plain text */
    void (*on_rejected)(void *owner, const struct tls_rejection *rejection); /* a server's; may be NULL */
    void *owner;
};

bool tls_suite_known(const char *name);

/* Reads all files. NULL with a text like Go's in *reason, which the caller frees. */
struct tls *tls_new(const struct tls_options *options, char **reason);
/* Reloads the files if they have changed. It blocks, so do not call it on an event loop. */
void tls_refresh(struct tls *tls);

struct tls_certificate {
    enum tls_position { TLS_LEAF, TLS_INTERMEDIATE, TLS_CA } position;
    const char *subject, *issuer, *file;
    int64_t not_before, not_after; /* seconds since 1970 */
    /* A CA that did not sign this context's chain, next to a CA that is valid for longer. Rotations leave these. */
    bool superseded;
};
/* Copies the descriptions of the loaded certificates into the arena: the chain, then the CAs of ca_file. Never blocks
 * on a file, so any thread may call it. */
struct tls_certificate *tls_certificates(struct tls *tls, struct arena *arena, size_t *count);

/* NULL is allowed. Connections that it still has go on. */
void tls_free(struct tls *tls);

/* The connection speaks TLS from here on; called when nothing was read or written yet. host: of whom a client has
 * called, a name or an address; NULL for a server. */
void tls_start(struct tls *tls, struct connection *connection, const char *host);
/* Why its handshake failed, or NULL. Valid until the connection's on_close has returned. */
const char *tls_failure(const struct connection *connection);
enum net_failure tls_failure_kind(const struct connection *connection);

#endif
