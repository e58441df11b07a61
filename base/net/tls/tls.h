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
#include "base/net/tls/tls_callers.h"

struct tls;

/* A failed handshake on a server, whichever side rejected it. Valid until on_rejected returns. */
struct tls_rejection {
    const struct connection *connection;
    const char *server_name; /* the client's SNI name; "" = none */
    const char *error;
    enum net_failure kind;
    bool no_certificate; /* the client sent none, although one is required */
    bool http2;          /* the two sides had agreed on HTTP/2 */
    /* The SANs of the peer's certificate, NULL-terminated. Both are NULL if it sent no valid chain. */
    const char *const *addresses, *const *names;
};

/* All texts are copied; file names are "" for none. */
struct tls_options {
    const char *cert_file, *key_file;
    const char *ca_file;  /* trusted CAs; "" = the system's */
    const char *crl_file; /* revocation list in DER format */
    bool server;
    bool verify;              /* server: require client certificates. Client: verify the server's */
    const char *const *hosts; /* the peer's certificate must be valid for one of these; count 0 = any */
    const char *const *names; /* its common name must be one of these; count 0 = any */
    size_t host_count, name_count;
    bool match_address;        /* server: a client certificate with SANs must match the client's address */
    const char *const *suites; /* TLS 1.2 cipher suites, by Go's names; count 0 = Go's defaults */
    size_t suite_count;
    int min_version, max_version; /* 12, 13; 0 = 12 and 13 */
    bool http2;                   /* client: offer only HTTP/2. Server: prefer it to HTTP/1.1 */
    bool plain_too;               /* server: also serve clients that start with plaintext HTTP */
    void (*on_rejected)(void *owner, const struct tls_rejection *rejection); /* for servers; may be NULL */
    void *owner;
};

bool tls_suite_known(const char *name);

/* Loads all files. On failure, returns NULL with an error in Go's wording in *reason, which the caller frees. */
struct tls *tls_new(const struct tls_options *options, char **reason);
/* Reloads the files if they have changed. It blocks, so do not call it on an event loop. */
void tls_refresh(struct tls *tls);
/* Why the files cannot be loaded, so that the previous ones are in use; "" if they can. The text is in the arena. Never
 * blocks on a file, so any thread may call it. */
const char *tls_reload_error(struct tls *tls, struct arena *arena);

struct tls_certificate {
    enum tls_position { TLS_LEAF, TLS_INTERMEDIATE, TLS_CA } position;
    const char *subject, *issuer, *file;
    int64_t not_before, not_after; /* seconds since 1970 */
    /* A CA that did not sign this context's chain, next to a CA that is valid for longer. Rotations leave these. */
    bool superseded;
    bool in_chain; /* a CA that this context's own certificate depends on */
    bool old;      /* a CA next to another one whose validity starts later */
    struct tls_key_id key;
};
/* Copies the descriptions of the loaded certificates into the arena: the chain, then the CAs of ca_file. Never blocks
 * on a file, so any thread may call it. */
struct tls_certificate *tls_certificates(struct tls *tls, struct arena *arena, size_t *count);

/* The clients on one host that have the same common name and the same CA. */
struct tls_ca_user {
    const char *ca, *host, *common_name; /* common_name is the client's own text */
    size_t connections;                  /* open now */
    int64_t seen_s;                      /* when it was last connected, in seconds since 1970 */
};
/* A server's clients whose certificates come from an old CA: first those that are connected, then those whose latest
 * handshake used one. At most TLS_CALLERS_LISTED, in the arena. */
struct tls_ca_user *tls_old_ca_users(struct tls *tls, struct arena *arena, size_t *count);
/* Adds a server's connected and recent clients to the list, which several servers may share. */
void tls_list_expiring(struct tls *tls, struct tls_expiring *list);
/* Closes up to `most` connections that were verified with a CA that ca_file no longer has. Returns their number.
 * With grace_ms above 0, it only stops sending, so that nothing in flight is lost. A later call closes the connections
 * that are still open after that time. */
size_t tls_close_untrusted(struct tls *tls, size_t most, uint64_t grace_ms);
/* The length of the host in a connection's `peer`. */
int tls_host_length(const char *peer);

/* NULL is allowed. Existing connections keep working. */
void tls_free(struct tls *tls);

/* Starts TLS on a connection, before anything is read or written. For a client, `host` is the name or address that it
 * dialed. For a server it is NULL. */
void tls_start(struct tls *tls, struct connection *connection, const char *host);
/* Why the connection's handshake failed, or NULL. Valid until the connection's on_close has returned. */
const char *tls_failure(const struct connection *connection);
enum net_failure tls_failure_kind(const struct connection *connection);

#endif
