/* TLS between two connections of one loop: what passes, who is refused and with what words (tls.md), files that change,
 * and whatever a stranger may send. */
#include "base/check.h"
#include "base/net/listener.h"
#include "base/net/tls/tls.h"
#include "tests/support/certificates.h"
#include <fcntl.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

struct end {
    struct connection *connection;
    struct buffer sent, got; /* sent: what is left to say */
    char failure[400];
    bool closed;
};

struct fixture {
    struct loop loop;
    struct listener listener;
    struct tls *server, *client;
    struct end here, there;
    char directory[64], files[12][128], rejected[400];
    struct certificate authority;
};

/* --- who speaks: says what it has, keeps what it hears ------------------------------------------------------------ */

static void on_read(struct connection *connection, struct bytes in)
{
    struct end *end = connection->state;
    buffer_append(&end->got, in.data, in.len);
}

static size_t produce(struct connection *connection, uint8_t *out, size_t cap)
{
    struct end *end = connection->state;
    size_t n = end->sent.len < cap ? end->sent.len : cap;
    if (n > 0) {
        memcpy(out, end->sent.data, n);
        memmove(end->sent.data, end->sent.data + n, end->sent.len - n);
        end->sent.len -= n;
    }
    return n;
}

static void on_close(struct connection *connection)
{
    struct end *end = connection->state;
    const char *failure = tls_failure(connection);
    snprintf(end->failure, sizeof end->failure, "%s", failure == NULL ? "" : failure);
    end->closed = true;
    end->connection = NULL;
}

static const struct connection_protocol protocol = {.on_read = on_read, .produce = produce, .on_close = on_close};

static void on_accept(struct listener *listener, struct connection *connection)
{
    struct fixture *f = listener->owner;
    f->there.connection = connection;
    connection_switch(connection, &protocol, &f->there, (struct bytes){0});
    connection_flush(connection);
}

static void on_rejected(void *owner, const struct tls_rejection *rejection)
{
    struct fixture *f = owner;
    snprintf(f->rejected, sizeof f->rejected, "%s", rejection->error);
}

/* --- files -------------------------------------------------------------------------------------------------------- */

static const char *file(struct fixture *f, const char *name)
{
    for (size_t i = 0; i < 12; i++) {
        if (f->files[i][0] == '\0') {
            snprintf(f->files[i], sizeof f->files[i], "%s/%s", f->directory, name);
            return f->files[i];
        }
    }
    CHECK(false, "too many files");
}

static void make(struct fixture *f, const char *file_name, struct certificate_wish wish)
{
    wish.issuer = wish.issuer == NULL ? &f->authority : wish.issuer;
    struct certificate made = certificate_make(&wish);
    certificate_save(&made, f->directory, file_name);
    if (wish.serial == 66) {
        certificate_revoke(&made, wish.issuer, f->directory, "revoked.crl");
    }
    certificate_free(&made);
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    snprintf(f->directory, sizeof f->directory, "/tmp/tls_test.XXXXXX");
    assert_non_null(mkdtemp(f->directory));
    assert_int_equal(loop_init(&f->loop), 0);
    f->authority = certificate_make(&(struct certificate_wish){.name = "authority", .authority = true});
    certificate_save(&f->authority, f->directory, "ca");
    make(f, "server", (struct certificate_wish){.name = "server", .names = "DNS:localhost,IP:127.0.0.1"});
    make(f, "client", (struct certificate_wish){.name = "alice", .use = "clientAuth", .serial = 5});
    *state = f;
    return 0;
}

static void forget(struct end *end)
{
    buffer_free(&end->sent);
    buffer_free(&end->got);
    *end = (struct end){0};
}

static void hang_up(struct fixture *f)
{
    if (f->here.connection != NULL) {
        connection_close(f->here.connection);
    }
    if (f->there.connection != NULL) {
        connection_close(f->there.connection);
    }
    do { /* steps that other threads still do */
        loop_step(&f->loop, 1);
    } while (f->loop.uv.active_reqs.count > 0);
    loop_step(&f->loop, 0);
    forget(&f->here);
    forget(&f->there);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    char command[128];
    hang_up(f);
    if (f->listener.loop != NULL) {
        listener_close(&f->listener);
        loop_step(&f->loop, 0);
    }
    tls_free(f->server);
    tls_free(f->client);
    loop_close(&f->loop);
    certificate_free(&f->authority);
    snprintf(command, sizeof command, "rm -r %s", f->directory);
    assert_int_equal(system(command), 0);
    free(f);
    return 0;
}

/* --- calling ------------------------------------------------------------------------------------------------------ */

static struct tls_options server_options(struct fixture *f)
{
    return (struct tls_options){.server = true,
                                .cert_file = file(f, "server.crt"),
                                .key_file = file(f, "server.key"),
                                .ca_file = file(f, "ca.crt"),
                                .crl_file = "",
                                .verify = true,
                                .on_rejected = on_rejected,
                                .owner = f};
}

static struct tls_options client_options(struct fixture *f, const char *name)
{
    char cert[64], key[64];
    snprintf(cert, sizeof cert, "%s.crt", name);
    snprintf(key, sizeof key, "%s.key", name);
    return (struct tls_options){.cert_file = *name == '\0' ? "" : file(f, cert),
                                .key_file = *name == '\0' ? "" : file(f, key),
                                .ca_file = file(f, "ca.crt"),
                                .crl_file = "",
                                .verify = true,
                                .http2 = true};
}

static void serve(struct fixture *f, const struct tls_options *options)
{
    char reason[200], *why = NULL;
    f->server = tls_new(options, &why);
    assert_null(why);
    f->listener = (struct listener){.on_accept = on_accept, .owner = f};
    assert_int_equal(listener_open(&f->listener, &f->loop, "127.0.0.1", 0, reason, sizeof reason), 0);
    f->listener.tls = f->server;
}

static int dial(struct fixture *f)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)atoi(strrchr(f->listener.address, ':') + 1)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

static void call(struct fixture *f, const struct tls_options *options, const char *host)
{
    char *why = NULL;
    tls_free(f->client);
    f->client = tls_new(options, &why);
    assert_null(why);
    f->rejected[0] = '\0';
    int fd = dial(f);
    f->here.connection = connection_new(&f->loop, fd, &protocol, &f->here);
    tls_start(f->client, f->here.connection, host);
    connection_flush(f->here.connection);
}

static bool through(struct fixture *f, size_t bytes)
{
    for (int i = 0; i < 10000 && !(f->here.got.len >= bytes && f->there.got.len >= bytes); i++) {
        if (f->here.closed || f->there.closed) {
            return false;
        }
        loop_step(&f->loop, 5);
    }
    return f->here.got.len == bytes && f->there.got.len == bytes;
}

static void send_bytes(struct fixture *f, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        uint8_t byte = (uint8_t)(i * 31 + i / 251);
        buffer_append(&f->here.sent, &byte, 1);
        buffer_append(&f->there.sent, &byte, 1);
    }
}

static void run_until_closed(struct fixture *f)
{
    for (int i = 0; i < 10000 && !(f->here.closed && f->there.closed); i++) {
        loop_step(&f->loop, 5);
    }
    assert_true(f->here.closed && f->there.closed);
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

static void test_whatever_is_said_arrives(void **state)
{
    struct fixture *f = *state;
    static const size_t sizes[] = {1, 100, 16384, 16385, 3000000};
    struct tls_options server = server_options(f), client = client_options(f, "client");
    serve(f, &server);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        send_bytes(f, sizes[i]);
        call(f, &client, i % 2 == 0 ? "127.0.0.1" : "localhost");
        assert_true(through(f, sizes[i]));
        assert_memory_equal(f->here.got.data, f->there.got.data, sizes[i]);
        hang_up(f);
    }
}

static void serve_again(struct fixture *f, const struct tls_options *options)
{
    char *why = NULL;
    hang_up(f);
    tls_free(f->server);
    f->listener.tls = f->server = tls_new(options, &why);
    assert_null(why);
}

/* Gives the CA, the server and the client keys of this kind. */
static void make_all_with(struct fixture *f, const char *key)
{
    struct certificate authority =
        certificate_make(&(struct certificate_wish){.name = "x", .key = key, .authority = true});
    struct certificate_wish wish = {.name = "y", .names = "DNS:localhost", .key = key, .issuer = &authority};
    certificate_save(&authority, f->directory, "ca");
    make(f, "server", wish);
    make(f, "client", wish);
    certificate_free(&authority);
}

static void test_all_kinds_of_keys_and_ciphers_are_spoken(void **state)
{
    struct fixture *f = *state;
    static const struct {
        const char *key;
        int version;
        const char *suite;
    } all[] = {
        {"RSA", 13, NULL},
        {"RSA", 12, "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"},
        {"RSA", 12, "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"},
        {"RSA", 12, "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA"},
        {"RSA", 12, "TLS_RSA_WITH_AES_128_CBC_SHA256"},
        {"P-384", 13, NULL},
        {"P-384", 12, "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA"},
        {"P-521", 13, NULL},
        {"ED25519", 13, NULL},
        {"ED25519", 12, "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"},
    };
    struct tls_options server = server_options(f), client = client_options(f, "client");
    serve(f, &server);
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (i == 0 || strcmp(all[i].key, all[i - 1].key) != 0) { /* RSA keys take long to generate */
            make_all_with(f, all[i].key);
        }
        server.min_version = server.max_version = all[i].version;
        server.suites = client.suites = &all[i].suite;
        server.suite_count = client.suite_count = all[i].suite != NULL;
        serve_again(f, &server);
        call(f, &client, "localhost");
        send_bytes(f, 1000);
        if (!through(f, 1000)) {
            fail_msg("%s %d %s: \"%s\", \"%s\"", all[i].key, all[i].version, all[i].suite, f->rejected,
                     f->here.failure);
        }
    }
}

struct refusal {
    const char *client; /* whose certificate is shown; "" = none */
    struct certificate_wish wish;
    const char *host;
    const char *rejected; /* the server's words begin so */
    const char *failure;  /* the client's */
};

static void expect_refusal(struct fixture *f, const struct refusal *r)
{
    struct tls_options client = client_options(f, r->client);
    call(f, &client, r->host == NULL ? "127.0.0.1" : r->host);
    send_bytes(f, 1);
    run_until_closed(f);
    if (strstr(f->rejected, r->rejected) != f->rejected || strstr(f->here.failure, r->failure) != f->here.failure) {
        fail_msg("%s: \"%s\", \"%s\"", r->client, f->rejected, f->here.failure);
    }
    hang_up(f);
    memset(f->files[4], 0, sizeof f->files - 4 * sizeof f->files[0]);
}

#define UNVERIFIED "tls: failed to verify certificate: x509: "

static void test_refused_clients_and_the_words_for_it(void **state)
{
    struct fixture *f = *state;
    struct certificate stranger = certificate_make(&(struct certificate_wish){.name = "authority", .authority = true});
    /* TLS 1.3: the client is through before the server has judged; an alert that comes later is no handshake's. */
    const struct refusal all[] = {
        {"", {0}, NULL, "tls: client didn't provide a certificate", ""},
        {"unknown", {.name = "x", .issuer = &stranger}, NULL, UNVERIFIED "certificate signed by unknown authority", ""},
        {"old",
         {.name = "x", .from_s = -7200, .to_s = -3600},
         NULL,
         UNVERIFIED "certificate has expired or is not yet valid: current time 20",
         ""},
        {"early",
         {.name = "x", .from_s = 3600, .to_s = 7200},
         NULL,
         UNVERIFIED "certificate has expired or is not yet valid: current time 20",
         ""},
        {"use",
         {.name = "x", .use = "serverAuth"},
         NULL,
         UNVERIFIED "certificate specifies an incompatible key usage",
         ""},
        {"revoked", {.name = "x", .serial = 66}, NULL, "transport: certificate serial 42 revoked", ""},
        {"client",
         {0},
         "elsewhere",
         "remote error: tls: bad certificate",
         UNVERIFIED "certificate is valid for localhost, not elsewhere"},
        {"client",
         {0},
         "192.0.2.1",
         "remote error: tls: bad certificate",
         UNVERIFIED "certificate is valid for 127.0.0.1, not 192.0.2.1"},
    };
    struct tls_options server = server_options(f);
    server.crl_file = file(f, "revoked.crl");
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (all[i].wish.name != NULL) {
            make(f, all[i].client, all[i].wish);
        }
    }
    serve(f, &server);
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        expect_refusal(f, &all[i]);
    }
    certificate_free(&stranger);
}

static bool is_accepted_twice(struct fixture *f, const struct tls_options *client)
{
    bool accepted = true;
    for (int i = 0; i < 2 && accepted; i++) {
        call(f, client, "localhost");
        send_bytes(f, 10);
        accepted = through(f, 10);
        hang_up(f);
    }
    return accepted;
}

/* Returns when the certificate expires. On a busy machine it may expire too soon; the next one then lasts longer. */
static time_t use_brief_certificate(struct fixture *f, const struct tls_options *brief)
{
    for (int lifetime = 2;; lifetime *= 2) {
        time_t before = time(NULL);
        make(f, "brief", (struct certificate_wish){.name = "x", .from_s = -10, .to_s = lifetime});
        time_t after = time(NULL);
        if (is_accepted_twice(f, brief)) {
            return after + lifetime;
        }
        assert_true(time(NULL) >= before + lifetime);
        assert_true(lifetime < 32);
    }
}

static void test_a_client_that_was_good_is_refused_when_it_no_longer_is(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f), client = client_options(f, "client"),
                       brief = client_options(f, "brief");
    certificate_save(&f->authority, f->directory, "old");
    client.ca_file = file(f, "old.crt");
    serve(f, &server);
    assert_true(is_accepted_twice(f, &client));
    time_t expiry = use_brief_certificate(f, &brief);
    struct certificate other = certificate_make(&(struct certificate_wish){.name = "other", .authority = true});
    while (time(NULL) <= expiry) {
        usleep(50000);
    }
    call(f, &brief, "localhost");
    run_until_closed(f);
    assert_memory_equal(f->rejected, UNVERIFIED "certificate has expired",
                        strlen(UNVERIFIED "certificate has expired"));
    hang_up(f);
    certificate_save(&other, f->directory, "trusted");
    char trusted[128];
    snprintf(trusted, sizeof trusted, "%s/trusted.crt", f->directory);
    assert_int_equal(rename(trusted, server.ca_file), 0);
    certificate_free(&other);
    usleep(1100000);
    call(f, &client, "localhost");
    run_until_closed(f);
    assert_string_equal(f->rejected, UNVERIFIED "certificate signed by unknown authority");
}

static void test_only_some_names_are_let_in(void **state)
{
    struct fixture *f = *state;
    static const char *const names[] = {"bob", "alice"}, *const hosts[] = {"node.test"};
    struct tls_options server = server_options(f), client = client_options(f, "client");
    server.names = names;
    server.name_count = 2;
    serve(f, &server);
    call(f, &client, "localhost");
    send_bytes(f, 10);
    assert_true(through(f, 10));
    hang_up(f);
    tls_free(f->server);
    server.name_count = 0;
    server.hosts = hosts;
    server.host_count = 1;
    char *why = NULL;
    f->listener.tls = f->server = tls_new(&server, &why);
    call(f, &client, "localhost");
    run_until_closed(f);
    assert_string_equal(f->rejected, "client certificate authentication failed");
}

static void test_a_verified_client_is_known_by_its_common_name(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f), client = client_options(f, "client"), nobody = client_options(f, "");
    serve(f, &server);
    call(f, &client, "localhost");
    send_bytes(f, 10);
    assert_true(through(f, 10));
    struct bytes name = f->there.connection->common_name;
    assert_int_equal(name.len, 5);
    assert_memory_equal(name.data, "alice", 5);
    hang_up(f);
    tls_free(f->server);
    server.verify = false;
    char *why = NULL;
    f->listener.tls = f->server = tls_new(&server, &why);
    call(f, &nobody, "localhost");
    send_bytes(f, 10);
    assert_true(through(f, 10));
    assert_null(f->there.connection->common_name.data);
}

/* "root", a NUL and more is not root, whoever reads names up to their NUL. */
static void test_a_name_with_a_nul_in_it_is_nobodys(void **state)
{
    struct fixture *f = *state;
    make(f, "half", (struct certificate_wish){.name = "root\0.test", .name_bytes = 10});
    struct tls_options server = server_options(f), client = client_options(f, "half");
    serve(f, &server);
    call(f, &client, "localhost");
    send_bytes(f, 10);
    assert_true(through(f, 10));
    assert_non_null(f->there.connection->common_name.data);
    assert_int_equal(f->there.connection->common_name.len, 0);
}

static void test_files_that_change_are_used_and_broken_ones_are_not(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f), client = client_options(f, "client");
    serve(f, &server);
    make(f, "server", (struct certificate_wish){.name = "server", .names = "DNS:renewed.test"});
    usleep(1100000);
    call(f, &client, "renewed.test");
    send_bytes(f, 10);
    assert_true(through(f, 10));
    hang_up(f);
    certificate_save(&f->authority, f->directory, "other");
    char from[128], to[128];
    snprintf(from, sizeof from, "%s/other.key", f->directory);
    snprintf(to, sizeof to, "%s/server.key", f->directory);
    assert_int_equal(rename(from, to), 0); /* a key that fits to no certificate */
    usleep(1100000);
    call(f, &client, "renewed.test");
    send_bytes(f, 10);
    assert_true(through(f, 10));
}

/* Gives the server a certificate for these names, in files that keep their inode, size and modification time. */
static void overwrite_pair(struct fixture *f, const char *names)
{
    static const char *const endings[] = {"crt", "key"};
    make(f, "next", (struct certificate_wish){.name = "server", .names = names});
    for (size_t i = 0; i < 2; i++) {
        char path[128], text[4096];
        memset(text, '\n', sizeof text);
        snprintf(path, sizeof path, "%s/next.%s", f->directory, endings[i]);
        int from = open(path, O_RDONLY);
        snprintf(path, sizeof path, "%s/server.%s", f->directory, endings[i]);
        int to = open(path, O_WRONLY);
        assert_true(read(from, text, sizeof text) > 0);
        assert_int_equal(write(to, text, sizeof text), sizeof text);
        assert_int_equal(futimens(to, (struct timespec[]){{1, 0}, {1, 0}}), 0);
        close(from);
        close(to);
    }
}

/* tar restores modification times in whole seconds, and the file system can reuse the inode. */
static void test_a_new_certificate_with_the_old_size_and_time_is_used(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f), client = client_options(f, "client");
    overwrite_pair(f, "DNS:old.test");
    serve(f, &server);
    usleep(1100000);
    overwrite_pair(f, "DNS:renewed.test");
    call(f, &client, "renewed.test");
    send_bytes(f, 10);
    assert_true(through(f, 10));
}

static void test_a_start_without_whole_files_says_which(void **state)
{
    struct fixture *f = *state;
    struct tls_options options = server_options(f);
    char *why = NULL, expected[300];
    options.key_file = file(f, "client.key");
    assert_null(tls_new(&options, &why));
    snprintf(expected, sizeof expected, "tls: private key does not match public key (%s, %s)", options.cert_file,
             options.key_file);
    assert_string_equal(why, expected);
    free(why);
    options.cert_file = file(f, "nothing.crt");
    assert_null(tls_new(&options, &why));
    snprintf(expected, sizeof expected, "open %s: no such file or directory", options.cert_file);
    assert_string_equal(why, expected);
    free(why);
}

/* What a client says first, as it goes over the wire. */
static size_t first_words(struct fixture *f, uint8_t *out, size_t cap)
{
    int ends[2];
    struct tls_options client = client_options(f, "client");
    char *why = NULL;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    tls_free(f->client);
    f->client = tls_new(&client, &why);
    f->here.connection = connection_new(&f->loop, ends[0], &protocol, &f->here);
    tls_start(f->client, f->here.connection, "localhost");
    ssize_t n = -1;
    for (int i = 0; i < 10000 && n < 0; i++) {
        loop_step(&f->loop, 5);
        n = read(ends[1], out, cap);
    }
    assert_true(n > 100);
    hang_up(f);
    close(ends[1]);
    return (size_t)n;
}

static void test_a_greeting_that_is_cut_or_changed_anywhere_ends_alone(void **state)
{
    struct fixture *f = *state;
    uint8_t hello[4096];
    struct tls_options server = server_options(f);
    size_t len = first_words(f, hello, sizeof hello);
    serve(f, &server);
    for (size_t cut = 0; cut < len; cut += 1 + cut / 16) {
        int fd = dial(f);
        hello[cut] ^= 0x55;
        assert_int_equal(send(fd, hello, cut % 2 == 0 ? cut : len, MSG_NOSIGNAL), cut % 2 == 0 ? cut : len);
        hello[cut] ^= 0x55;
        loop_step(&f->loop, 1);
        shutdown(fd, SHUT_WR);
        for (int i = 0; i < 10000 && !f->there.closed; i++) {
            loop_step(&f->loop, 5);
        }
        assert_true(f->there.closed);
        close(fd);
        forget(&f->there);
    }
    assert_int_equal(f->listener.count, 0);
}

/* A good record and rubbish arrive together. */
static void test_rubbish_behind_a_good_record_ends_that_connection_alone(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f), client = client_options(f, "client");
    uint8_t rubbish[64];
    memset(rubbish, 0xff, sizeof rubbish);
    serve(f, &server);
    call(f, &client, "localhost");
    send_bytes(f, 10);
    assert_true(through(f, 10));
    connection_read_pause(f->there.connection);
    buffer_append(&f->here.sent, "more", 4);
    connection_flush(f->here.connection);
    loop_step(&f->loop, 5);
    assert_int_equal(send(f->here.connection->fd.fd, rubbish, sizeof rubbish, MSG_NOSIGNAL), sizeof rubbish);
    connection_read_resume(f->there.connection);
    for (int i = 0; i < 100 && f->there.got.len < 14; i++) {
        loop_step(&f->loop, 5);
    }
    assert_int_equal(f->there.got.len, 14);
    shutdown(f->here.connection->fd.fd, SHUT_WR);
    run_until_closed(f);
}

/* Passes on what one has said, until `left` bytes have gone by in both directions. False: one has closed. */
static bool relay(int from, int to, size_t *left)
{
    uint8_t bytes[4096];
    ssize_t n = recv(from, bytes, *left < sizeof bytes ? *left : sizeof bytes, MSG_DONTWAIT);
    if (n > 0) {
        *left -= (size_t)n;
        return send(to, bytes, (size_t)n, MSG_NOSIGNAL) == n;
    }
    return n < 0;
}

/* A handshake whose line breaks after so many bytes. True: it was through before. */
static bool broken_after(struct fixture *f, size_t bytes)
{
    int ends[2], line = dial(f);
    size_t left = bytes;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    f->here.connection = connection_new(&f->loop, ends[0], &protocol, &f->here);
    send_bytes(f, 1);
    tls_start(f->client, f->here.connection, "localhost");
    connection_flush(f->here.connection);
    while (left > 0 && !(f->here.got.len > 0 && f->there.got.len > 0)) {
        loop_step(&f->loop, 0);
        assert_true(relay(ends[1], line, &left) && relay(line, ends[1], &left));
    }
    bool through = left > 0;
    close(ends[1]);
    close(line);
    for (int i = 0; i < 10000 && (!f->here.closed || f->listener.count > 0); i++) {
        loop_step(&f->loop, 5);
    }
    assert_true(f->here.closed);
    assert_int_equal(f->listener.count, 0);
    forget(&f->here);
    forget(&f->there);
    return through;
}

static void test_a_handshake_may_break_off_after_any_byte(void **state)
{
    struct fixture *f = *state;
    const char *each = getenv("KEDGE_TEST_CUTS");
    size_t step = each == NULL ? 37 : strtoul(each, NULL, 10), cut = 0;
    struct tls_options server = server_options(f), client = client_options(f, "client");
    char *why = NULL;
    serve(f, &server);
    f->client = tls_new(&client, &why);
    while (!broken_after(f, cut)) {
        cut += step;
    }
    assert_true(cut > 1000);
}

/* A client of OpenSSL's own, which asks for new keys while it takes nothing of a long answer. */
static void test_new_keys_amid_a_long_answer_lose_nothing(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f);
    static const size_t long_answer = 8000000;
    static uint8_t heard[8000000];
    size_t got = 0;
    server.verify = false;
    serve(f, &server);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    SSL_set_fd(ssl, dial(f));
    for (int i = 0; i < 10000 && SSL_connect(ssl) != 1; i++) {
        loop_step(&f->loop, 1);
    }
    send_bytes(f, long_answer);
    buffer_free(&f->here.sent);
    connection_flush(f->there.connection);
    for (int i = 0; i < 10000 && !connection_blocked(f->there.connection); i++) {
        loop_step(&f->loop, 1);
    }
    assert_true(connection_blocked(f->there.connection));
    for (int i = 0; i < 50; i++) {
        assert_int_equal(SSL_key_update(ssl, SSL_KEY_UPDATE_REQUESTED), 1);
        assert_int_equal(SSL_write(ssl, "ask", 3), 3);
        loop_step(&f->loop, 0);
    }
    for (int i = 0; i < 1000000 && got < long_answer; i++) {
        int n = SSL_read(ssl, heard + got, (int)(long_answer - got));
        got += n > 0 ? (size_t)n : 0;
        loop_step(&f->loop, 0);
    }
    assert_int_equal(got, long_answer);
    for (size_t i = 0; i < long_answer; i++) {
        assert_int_equal(heard[i], (uint8_t)(i * 31 + i / 251));
    }
    assert_int_equal(f->there.got.len, 150);
    close(SSL_get_fd(ssl));
    SSL_free(ssl);
    SSL_CTX_free(context);
}

static void test_plain_text_is_told_as_such(void **state)
{
    struct fixture *f = *state;
    struct tls_options server = server_options(f);
    serve(f, &server);
    int fd = dial(f);
    assert_int_equal(send(fd, "GET /health HTTP/1.1\r\n\r\n", 24, 0), 24);
    for (int i = 0; i < 10000 && !f->there.closed; i++) {
        loop_step(&f->loop, 5);
    }
    assert_string_equal(f->rejected, "tls: first record does not look like a TLS handshake");
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_whatever_is_said_arrives, setup, teardown),
        cmocka_unit_test_setup_teardown(test_all_kinds_of_keys_and_ciphers_are_spoken, setup, teardown),
        cmocka_unit_test_setup_teardown(test_refused_clients_and_the_words_for_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_client_that_was_good_is_refused_when_it_no_longer_is, setup, teardown),
        cmocka_unit_test_setup_teardown(test_only_some_names_are_let_in, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_verified_client_is_known_by_its_common_name, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_name_with_a_nul_in_it_is_nobodys, setup, teardown),
        cmocka_unit_test_setup_teardown(test_files_that_change_are_used_and_broken_ones_are_not, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_new_certificate_with_the_old_size_and_time_is_used, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_start_without_whole_files_says_which, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_greeting_that_is_cut_or_changed_anywhere_ends_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_rubbish_behind_a_good_record_ends_that_connection_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_handshake_may_break_off_after_any_byte, setup, teardown),
        cmocka_unit_test_setup_teardown(test_new_keys_amid_a_long_answer_lose_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_plain_text_is_told_as_such, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
