/* Declarations that are private to the files in base/net/tls. */
#ifndef BASE_NET_TLS_TLS_IMPL_H
#define BASE_NET_TLS_TLS_IMPL_H

#include "base/arena.h"
#include "base/net/tls/tls.h"
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <sys/stat.h>

#define TLS_FILES 4

/* Identifies the version of a file that was read. It changes with an edit, a rename or a new symlink target. */
struct tls_stamp {
    ino_t inode;
    off_t size;
    struct timespec changed; /* ctime, because tar and cp -p can give a new file the old mtime */
};

/* The next step of a handshake. It is embedded in the connection's TLS state. */
struct tls_step {
    void (*run)(struct tls_step *step);                     /* runs on a worker thread, with sole use of the session */
    void (*done)(struct tls_step *step, struct loop *loop); /* runs on the loop afterwards */
    struct list node;
    enum { TLS_WAITING, TLS_DUE, TLS_WORKING } phase; /* TLS_WAITING: waiting for the peer */
    bool begun;                                       /* the handshake has an SSL session */
    bool counted, stalled;                            /* counted in tls.under_way; in tls.stalled */
};

#define TLS_WORKERS 2 /* more would take CPU from the core, and delay other work on the thread pool */
struct tls_worker {
    struct loop_work work;
    struct tls *tls;
    struct list steps; /* the steps that this worker runs, in order */
    bool busy;
};

/* A verified connection. It is embedded in the connection's TLS state. */
struct tls_trust {
    struct list node;
    struct connection *connection;
    struct tls_caller caller;
    uint64_t close_at_ms; /* the end of its grace period; 0 = it has none yet */
};

struct tls {
    struct tls_options options;
    struct arena arena; /* holds the strings in `options` */
    size_t users;       /* reference count: the owner, each connection and each busy worker */
    /* Queues of steps that are due, used on the loop: first steps of handshakes, and later steps. */
    struct list newcomers, begun;
    struct tls_worker workers[TLS_WORKERS];
    size_t under_way, stalled;   /* server handshakes with responsive clients; with stalled clients */
    struct list trusted;         /* of struct tls_trust, used on the loop */
    struct tls_callers *callers; /* used on the loop; NULL until a client has been verified */

    pthread_mutex_t lock; /* guards the next four fields, because worker threads create the sessions */
    SSL_CTX *context;     /* built from the last consistent set of files */
    struct tls_stamp stamps[TLS_FILES];
    struct tls_stamp unfit[TLS_FILES]; /* stamps of the last failed reload; the update may be incomplete */
    uint64_t looked_ms;

    pthread_mutex_t inventory_lock; /* separate from `lock`, which is held while files are read */
    char reload_error[512];         /* guarded by inventory_lock too */
    struct tls_inventory {
        struct arena arena;
        struct tls_certificate *items;
        size_t count;
        bool ca_damaged; /* ca_file has a damaged PEM block, which may be a CA that is missing from `items` */
    } inventory;
};

/* The input and result of a handshake's certificate checks (SSL_get_app_data). */
struct tls_verify_result {
    const struct tls *tls;
    char *host;    /* the host that a client dialed; NULL for a server */
    char *peer;    /* on a server, the client's address: "127.0.0.1:53412" */
    X509 *shown;   /* the peer's certificate, once its chain is verified */
    char *failure; /* NULL = none so far */
    enum net_failure kind;
    bool no_certificate;          /* the failure is that the client sent none */
    struct tls_key_id ca;         /* the trusted CA of `shown` */
    struct tls_validity validity; /* of the chain below that CA */
};
/* Records why the handshake failed. The first reason counts. */
void tls_refuse(struct tls_verify_result *diagnosis, enum net_failure kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

void tls_release(struct tls *tls); /* drops one reference */
/* Creates a session, after reloading changed files. NULL if OpenSSL is out of memory. Any thread may call it. */
SSL *tls_session(struct tls *tls);

/* --- tls_handshake_queue.c ---------------------------------------------------------------------------------------- */

void tls_steps_init(struct tls *tls);
void tls_step_due(struct tls *tls, struct loop *loop, struct tls_step *step);
/* Frees the handshake's slot so that others may start. Call it when the handshake is over or, with `stalls`, when its
 * client has been silent for tls_step_patience. */
void tls_step_rest(struct tls *tls, struct loop *loop, struct tls_step *step, bool stalls);
uint64_t tls_step_patience(const struct tls *tls); /* in milliseconds */

/* --- tls_verify.c ------------------------------------------------------------------------------------------------- */

#define TLS_UNVERIFIED "tls: failed to verify certificate: x509: "

/* Makes the context verify certificates as Go does. */
void tls_verify_init(struct tls *tls, SSL_CTX *context);

/* --- tls_files.c -------------------------------------------------------------------------------------------------- */

/* Sets *ca_damaged if it skipped a PEM block of ca_file. On failure, *reason is a text that the caller frees. */
bool tls_files_load(SSL_CTX *context, const struct tls_options *options, bool *ca_damaged, char **reason);

/* --- tls_inventory.c ---------------------------------------------------------------------------------------------- */

/* Describes the certificates of a context that was just loaded, for tls_certificates. */
void tls_inventory_update(struct tls *tls, SSL_CTX *context, bool ca_damaged);

/* --- tls_trust.c -------------------------------------------------------------------------------------------------- */

void tls_key_id_of(const X509 *certificate, struct tls_key_id *out);
/* Call it when the handshake has succeeded. Remove trust->node from its list when the connection closes. */
void tls_trust_add(struct tls *tls, struct tls_trust *trust, struct connection *connection,
                   const struct tls_verify_result *verified);

/* --- tls_library.c ------------------------------------------------------------------------------------------------ */

/* The OpenSSL library context for new SSL contexts; NULL = the default one. */
OSSL_LIB_CTX *tls_library(void);

/* --- tls_revoked.c ------------------------------------------------------------------------------------------------ */

/* Returns true if none of the peer's certificates is revoked. Otherwise records the failure in `diagnosis`. */
bool tls_not_revoked(SSL *ssl, struct tls_verify_result *diagnosis);

/* --- tls_names.c -------------------------------------------------------------------------------------------------- */

/* The common name; as in Go, the last one if there are several. It is empty if there is none or it contains a NUL. The
 * caller frees it with OPENSSL_free. */
struct bytes tls_common_name(const X509 *certificate);

/* The certificate's IP addresses if `addresses` is true, or else its DNS names. NULL-terminated. */
const char *const *tls_names(struct arena *arena, const X509 *certificate, bool addresses);
/* Returns true if the certificate is valid for this host name or IP address. The common name is ignored. */
bool tls_names_have(const X509 *certificate, const char *host);
/* Returns true if the certificate matches the allowed hosts or common names in the options. */
bool tls_names_allowed(X509 *certificate, const struct tls_options *options);
/* Records that the certificate is not valid for this host, and lists the names that it is valid for. */
void tls_names_refuse(struct tls_verify_result *diagnosis, const X509 *certificate, const char *host);
/* Joins the names as "a, b". */
const char *tls_names_text(struct arena *arena, const char *const *names);

/* --- tls_address.c ------------------------------------------------------------------------------------------------ */

/* Returns true if the client's certificate matches its address. Otherwise records the failure in `diagnosis`. */
bool tls_address_fits(struct tls_verify_result *diagnosis);

/* --- tls_hello.c -------------------------------------------------------------------------------------------------- */

/* Makes the context reject ClientHellos with no supported offer, with Go's error texts. `options` must outlive it. */
void tls_hello_init(SSL_CTX *context, const struct tls_options *options);
/* Formats a list of 16-bit numbers in hex, as "[303 302]". */
void tls_hello_numbers(struct bytes list, struct buffer *out);
/* Formats an ALPN list of length-prefixed names, as ["h2" "http/1.1"]. */
void tls_hello_protocols(struct bytes list, struct buffer *out);
/* Returns true if the client offers a version from min to max. `extension` is supported_versions; if it is empty,
 * `legacy` is the highest version. On false, `offered` lists the client's versions as tls_hello_numbers does. */
bool tls_hello_versions(struct bytes extension, unsigned legacy, unsigned min, unsigned max, struct buffer *offered);

/* --- tls_suites.c ------------------------------------------------------------------------------------------------- */

/* Appends the TLS 1.2 cipher suites, in OpenSSL's list syntax. */
void tls_suites(const struct tls_options *options, struct buffer *out);

/* --- tls_text.c --------------------------------------------------------------------------------------------------- */

/* Records the error of this thread's last OpenSSL call in `diagnosis`, in Go's wording. */
void tls_explain(SSL *ssl, struct tls_verify_result *diagnosis);

#endif
