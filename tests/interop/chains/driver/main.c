/* Runs TLS handshakes in memory between kedge's own server and client contexts, for chains_test.go.
 *
 * Each input line is "PREFIX VERSION HOST". Both sides present PREFIX.crt with PREFIX.key and trust PREFIX.ca. The
 * answer is two lines, the server's verdict and then the client's: "ok", or the reason for the rejection. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>

#define FLIGHTS 4

struct side {
    SSL *ssl;
    struct tls_verify_result diagnosis;
    bool done, failed;
};

static void begin(struct side *side, struct tls *tls, BIO *bio, bool verifies)
{
    side->ssl = tls_session(tls);
    side->diagnosis.tls = tls;
    SSL_set_bio(side->ssl, bio, bio);
    SSL_set_app_data(side->ssl, &side->diagnosis);
    (tls->options.server ? SSL_set_accept_state : SSL_set_connect_state)(side->ssl);
    if (!verifies) {
        SSL_set_verify(side->ssl, SSL_VERIFY_NONE, NULL);
    }
}

static void step(struct side *side)
{
    if (side->done || side->failed) {
        return;
    }
    ERR_clear_error();
    int result = SSL_do_handshake(side->ssl);
    side->done = result == 1;
    side->failed = result != 1 && SSL_get_error(side->ssl, result) != SSL_ERROR_WANT_READ;
    if (side->failed) {
        tls_explain(side->ssl, &side->diagnosis);
    }
}

static void end(struct side *side)
{
    SSL_free(side->ssl);
    X509_free(side->diagnosis.shown);
    free(side->diagnosis.failure);
}

static void print_line(const char *text)
{
    for (; *text != '\0'; text++) {
        putchar(*text == '\n' ? ' ' : *text);
    }
    putchar('\n');
}

/* Only one side verifies, so that the other's rejection cannot hide its verdict. */
static void shake_hands(struct tls *server_tls, struct tls *client_tls, const char *host, bool server_verifies)
{
    struct side server = {0}, client = {.diagnosis.host = (char *)host};
    BIO *server_bio, *client_bio;
    CHECK(BIO_new_bio_pair(&server_bio, 1 << 17, &client_bio, 1 << 17) == 1);
    begin(&server, server_tls, server_bio, server_verifies);
    begin(&client, client_tls, client_bio, !server_verifies);
    for (int i = 0; i < FLIGHTS; i++) {
        step(&client);
        step(&server);
    }
    const struct side *verifier = server_verifies ? &server : &client;
    CHECK(verifier->done ? verifier->diagnosis.shown != NULL : verifier->failed);
    print_line(verifier->done ? "ok" : verifier->diagnosis.failure);
    end(&server);
    end(&client);
}

static void try_files(const char *prefix, int version, const char *host)
{
    struct arena arena = {0};
    struct tls_options options = {.cert_file = arena_printf(&arena, "%s.crt", prefix),
                                  .key_file = arena_printf(&arena, "%s.key", prefix),
                                  .ca_file = arena_printf(&arena, "%s.ca", prefix),
                                  .crl_file = "",
                                  .verify = true,
                                  .max_version = version};
    char *reason = NULL;
    struct tls *client = tls_new(&options, &reason);
    options.server = true;
    struct tls *server = client == NULL ? NULL : tls_new(&options, &reason);
    if (server == NULL) {
        print_line(reason);
        print_line(reason);
    } else {
        shake_hands(server, client, host, true);
        shake_hands(server, client, host, false);
    }
    tls_free(server);
    tls_free(client);
    free(reason);
    arena_free(&arena);
}

int main(void)
{
    char prefix[256], version[3], host[256];
    while (scanf("%255s %2s %255s", prefix, version, host) == 3) {
        try_files(prefix, strcmp(version, "12") == 0 ? 12 : 13, host);
    }
    return 0;
}
