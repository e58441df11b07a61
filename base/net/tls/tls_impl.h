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

/* What a file was when it was read: any of it is another one after an edit, a rename or a change of a link. */
struct tls_stamp {
    ino_t inode;
    off_t size;
    struct timespec changed; /* ctime, because tar and cp -p can give a new file the old mtime */
};

/* The next step of a connection's handshake, in the connection. */
struct tls_step {
    void (*run)(struct tls_step *step);                     /* on another thread, which has the session for itself */
    void (*done)(struct tls_step *step, struct loop *loop); /* then, on the loop */
    struct list node;
    enum { TLS_WAITING, TLS_DUE, TLS_WORKING } phase; /* WAITING: for the other side */
    bool begun;                                       /* it has a session */
    bool counted, stalled;                            /* in under_way, in stalled */
};

#define TLS_WORKERS 2 /* more would take the processor from the core, and other work for the pool would wait behind */
struct tls_worker {
    struct loop_work work;
    struct tls *tls;
    struct list steps; /* that it does, one after another */
    bool busy;
};

struct tls {
    struct tls_options options;
    struct arena arena; /* of its texts */
    size_t users;       /* the owner, each connection, and workers that are busy */
    /* On the loop. Of connections whose next step is due: the first one, or another. */
    struct list newcomers, begun;
    struct tls_worker workers[TLS_WORKERS];
    size_t under_way, stalled; /* a server's handshakes whose clients answer, and the others */

    pthread_mutex_t lock; /* for what follows: other threads make the sessions */
    SSL_CTX *context;     /* of the files when they were last whole */
    struct tls_stamp stamps[TLS_FILES];
    struct tls_stamp unfit[TLS_FILES]; /* changed files that could not be used: the rest of them may be on its way */
    uint64_t looked_ms;

    pthread_mutex_t inventory_lock; /* separate from `lock`, which is held while files are read */
    struct tls_inventory {
        struct arena arena;
        struct tls_certificate *items;
        size_t count;
    } inventory;
};

/* What the judges of a handshake know, and say (SSL_get_app_data). */
struct tls_verify_result {
    const struct tls *tls;
    char *host;    /* whom a client has called; NULL for a server */
    char *peer;    /* from where a server is called: "127.0.0.1:53412" */
    X509 *shown;   /* the other's certificate, once its chain is found to be good */
    char *failure; /* NULL = none so far */
    enum net_failure kind;
};
/* Records why the handshake failed. The first reason counts. */
void tls_refuse(struct tls_verify_result *diagnosis, enum net_failure kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

void tls_release(struct tls *tls); /* one user less */
/* A session of the files as they are. NULL: OpenSSL has no memory. Any thread. */
SSL *tls_session(struct tls *tls);

/* --- tls_handshake_queue.c -------------------------------------------------------------------------------------------------- */

void tls_steps_init(struct tls *tls);
void tls_step_due(struct tls *tls, struct loop *loop, struct tls_step *step);
/* Nothing is due any more, and others may begin: the handshake is over, or its client has said nothing for as long as
 * patience goes (stalls). */
void tls_step_rest(struct tls *tls, struct loop *loop, struct tls_step *step, bool stalls);
uint64_t tls_step_patience(const struct tls *tls); /* ms */

/* --- tls_verify.c ------------------------------------------------------------------------------------------------- */

#define TLS_UNVERIFIED "tls: failed to verify certificate: x509: "

/* Lets the context judge certificates as Go does. */
void tls_verify_init(struct tls *tls, SSL_CTX *context);

/* --- tls_files.c -------------------------------------------------------------------------------------------------- */

/* On failure, *reason is a text that the caller frees. */
bool tls_files_load(SSL_CTX *context, const struct tls_options *options, char **reason);

/* --- tls_inventory.c ---------------------------------------------------------------------------------------------- */

/* Describes the certificates of a context that was just loaded, for tls_certificates. */
void tls_inventory_update(struct tls *tls, SSL_CTX *context);

/* --- tls_library.c ------------------------------------------------------------------------------------------------ */

/* What contexts are made with; NULL = the process's own. */
OSSL_LIB_CTX *tls_library(void);

/* --- tls_revoked.c ------------------------------------------------------------------------------------------------ */

/* Is none of those that the other side has shown revoked? Else the verdict says so. */
bool tls_not_revoked(SSL *ssl, struct tls_verify_result *diagnosis);

/* --- tls_names.c -------------------------------------------------------------------------------------------------- */

/* The common name, which is the last if there are several, as Go has it; empty if there is none, or one with a NUL in it.
 * Whoever calls frees it with OPENSSL_free. */
struct bytes tls_common_name(const X509 *certificate);

/* The certificate's addresses, or its DNS names; NULL-terminated. */
const char *const *tls_names(struct arena *arena, const X509 *certificate, bool addresses);
/* Is it valid for this host, a name or an address? The common name never counts. */
bool tls_names_have(const X509 *certificate, const char *host);
/* Is it one of those that the options let in? */
bool tls_names_allowed(X509 *certificate, const struct tls_options *options);
/* It is not valid for this host: the verdict says what it is valid for. */
void tls_names_refuse(struct tls_verify_result *diagnosis, const X509 *certificate, const char *host);
/* "a, b" */
const char *tls_names_text(struct arena *arena, const char *const *names);

/* --- tls_address.c ------------------------------------------------------------------------------------------------ */

/* False: the verdict says why. */
bool tls_address_fits(struct tls_verify_result *diagnosis);

/* --- tls_hello.c -------------------------------------------------------------------------------------------------- */

/* Lets the context refuse clients that offer nothing known, in Go's words. The options outlive it. */
void tls_hello_init(SSL_CTX *context, const struct tls_options *options);
/* "[303 302]": 16-bit numbers. */
void tls_hello_numbers(struct bytes list, struct buffer *out);
/* "[\"h2\" \"http/1.1\"]" of the names, each with its length before it. */
void tls_hello_protocols(struct bytes list, struct buffer *out);
/* Is one of the versions from min to max offered? extension: supported_versions, empty if there is none: then legacy
 * tells the latest. False: all that are offered, as tls_hello_numbers writes them. */
bool tls_hello_versions(struct bytes extension, unsigned legacy, unsigned min, unsigned max, struct buffer *offered);

/* --- tls_suites.c ------------------------------------------------------------------------------------------------- */

/* Those of version 1.2, as OpenSSL lists them. */
void tls_suites(const struct tls_options *options, struct buffer *out);

/* --- tls_text.c --------------------------------------------------------------------------------------------------- */

/* Refuses with what OpenSSL says was wrong with this thread's last call, in Go's words. */
void tls_explain(SSL *ssl, struct tls_verify_result *diagnosis);

#endif
