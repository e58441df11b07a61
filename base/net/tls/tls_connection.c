/* The TLS transport of a connection. The protocol above is not called until the handshake completes. During the
 * handshake, input is passed to a step that runs on another thread, and the step's output is sent when it returns.
 * Afterwards records are processed on the loop: one read for all available input, one write per record. */
#include "base/check.h"
#include "base/net/address.h"
#include "base/net/tls/tls_impl.h"
#include <arpa/inet.h>
#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#define SEND_AGAIN_MS 5
#define HEAD_BYTES 5
#define MOST_UNSENT ((size_t)64 * 1024) /* more unsent output means that the peer sends but does not read */
/* A server closes the connection if it waits this long for the client's next handshake message. */
#define SILENCE_MS 10000

/* Tracks the record boundaries in the input, so that a read stops at the end of a partial record. Everything that was
 * read can then be decrypted at once, and no data is left in a buffer for which no poll event would arrive. */
struct records {
    uint8_t head[HEAD_BYTES];
    size_t head_len;
    size_t left; /* remaining bytes of the current record */
};

struct tls_connection {
    struct connection *connection; /* NULL if the connection closed while a step is running */
    struct tls *tls;
    SSL *ssl;
    struct tls_step step;
    bool through; /* a step has completed the handshake */
    bool ready;   /* the loop has seen `through`; records may flow */
    bool over;    /* nothing more is to be sent */
    struct records records;
    struct bytes in;     /* input that OpenSSL has not consumed yet */
    struct buffer early; /* backs `in` during the handshake */
    struct buffer out;   /* OpenSSL's output that the socket has not accepted yet */
    size_t out_sent;
    bool more;               /* another record follows the one being written */
    size_t sealed;           /* plaintext bytes encrypted into `out`, but not yet reported as written */
    struct loop_timer again; /* retries sending handshake output when the socket was full */
    struct loop_timer silence;
    struct tls_verify_result diagnosis;
    struct bytes common_name; /* from the peer's certificate */
    struct tls_trust trust;
};

/* --- records ------------------------------------------------------------------------------------------------------ */

static void follow(struct records *r, const uint8_t *data, size_t len)
{
    while (len > 0) {
        size_t n = r->left < len ? r->left : len;
        if (r->left == 0) {
            r->head[r->head_len++] = *data;
            n = 1;
            if (r->head_len == HEAD_BYTES) {
                r->head_len = 0;
                r->left = (size_t)r->head[3] << 8 | r->head[4];
            }
        } else {
            r->left -= n;
        }
        data += n;
        len -= n;
    }
}

static size_t readable_bytes(const struct records *r, size_t cap)
{
    return r->left > 0 ? r->left : r->head_len > 0 ? HEAD_BYTES - r->head_len : cap;
}

/* Detects an incomplete handshake record. OpenSSL cannot act on it yet, and a session takes 100 times the memory. */
static bool is_half(const struct records *r, struct bytes received)
{
    return received.data[0] == SSL3_RT_HANDSHAKE &&
           (r->head_len > 0 || (r->left > 0 && r->left <= SSL3_RT_MAX_ENCRYPTED_LENGTH));
}

/* --- OpenSSL's BIO ------------------------------------------------------------------------------------------------ */

static int bio_read(BIO *bio, char *out, int size)
{
    struct tls_connection *t = BIO_get_data(bio);
    size_t n = t->in.len < (size_t)size ? t->in.len : (size_t)size;
    BIO_clear_retry_flags(bio);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(out, t->in.data, n);
    t->in = bytes_skip(t->in, n);
    return (int)n;
}

/* Sends OpenSSL's buffered output. Returns 0 when all is sent, or -errno (-EAGAIN if the socket is full). */
static int send_rest(struct tls_connection *t)
{
    while (t->out_sent < t->out.len) {
        ssize_t n = connection_plain.write(t->connection, t->out.data + t->out_sent, t->out.len - t->out_sent);
        if (n < 0) {
            return (int)n;
        }
        t->out_sent += (size_t)n;
    }
    buffer_free(&t->out);
    t->out_sent = 0;
    return 0;
}

/* Never blocks: OpenSSL responds to a key update while it reads, and cannot while a record is half written. */
static int bio_write(BIO *bio, const char *data, int size)
{
    struct tls_connection *t = BIO_get_data(bio);
    ssize_t n = 0;
    BIO_clear_retry_flags(bio);
    if (t->ready && t->out.len == 0) {
        n = connection_send(t->connection, (const uint8_t *)data, (size_t)size, t->more);
        n = n == -EAGAIN ? 0 : n;
    }
    if (n < 0 || t->out.len > MOST_UNSENT) {
        return -1;
    }
    buffer_append(&t->out, data + n, (size_t)(size - n));
    return size;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

static BIO_METHOD *bio_method;

static void make_bio_method(void)
{
    bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "connection");
    CHECK(bio_method != NULL);
    BIO_meth_set_read(bio_method, bio_read);
    BIO_meth_set_write(bio_method, bio_write);
    BIO_meth_set_ctrl(bio_method, bio_control);
}

/* --- steps of the handshake --------------------------------------------------------------------------------------- */

/* Frees the fields that only the handshake needs. */
static void forget_sides(struct tls_verify_result *diagnosis)
{
    X509_free(diagnosis->shown);
    free(diagnosis->host);
    free(diagnosis->peer);
    diagnosis->shown = NULL;
    diagnosis->host = diagnosis->peer = NULL;
}

static void free_session(struct tls_connection *t)
{
    forget_sides(&t->diagnosis);
    free(t->diagnosis.failure);
    SSL_free(t->ssl);
    OPENSSL_free((void *)(uintptr_t)t->common_name.data);
    buffer_free(&t->early);
    buffer_free(&t->out);
    tls_release(t->tls);
    free(t);
}

/* Sets SNI, so that a server with several certificates can choose one. SNI does not allow IP addresses. */
static void ask_for_host(struct tls_connection *t)
{
    struct in6_addr ignored;
    const char *host = t->diagnosis.host;
    if (host != NULL && inet_pton(AF_INET, host, &ignored) != 1 && inet_pton(AF_INET6, host, &ignored) != 1) {
        SSL_set_tlsext_host_name(t->ssl, host);
    }
}

static void begin_session(struct tls_connection *t)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_bio_method);
    BIO *bio = BIO_new(bio_method);
    t->ssl = tls_session(t->tls);
    CHECK(bio != NULL && t->ssl != NULL);
    BIO_set_data(bio, t);
    BIO_set_init(bio, 1);
    SSL_set_bio(t->ssl, bio, bio);
    SSL_set_app_data(t->ssl, &t->diagnosis);
    if (t->tls->options.server) {
        SSL_set_accept_state(t->ssl);
    } else {
        ask_for_host(t);
        SSL_set_connect_state(t->ssl);
    }
}

/* Runs the checks that etcd makes after a successful handshake, in etcd's order. */
static void verify_peer(struct tls_connection *t)
{
    const X509 *shown = t->diagnosis.shown;
    bool compare = shown != NULL && t->tls->options.match_address;
    t->through = (!compare || tls_address_fits(&t->diagnosis)) && tls_not_revoked(t->ssl, &t->diagnosis);
    if (!t->through) {
        SSL_shutdown(t->ssl); /* like etcd, close cleanly without an error alert */
    }
    t->common_name = shown == NULL ? (struct bytes){0} : tls_common_name(shown);
}

static void shake_hands(struct tls_step *step)
{
    struct tls_connection *t = container_of(step, struct tls_connection, step);
    if (t->ssl == NULL) {
        begin_session(t);
    }
    ERR_clear_error();
    int result = SSL_do_handshake(t->ssl);
    if (result == 1) {
        verify_peer(t);
    } else if (SSL_get_error(t->ssl, result) != SSL_ERROR_WANT_READ) {
        tls_explain(t->ssl, &t->diagnosis);
    }
    ERR_clear_error();
}

static void step_due(struct tls_connection *t)
{
    loop_timer_stop(t->connection->loop, &t->silence);
    connection_hold(t->connection, CONNECTION_DEAF);
    tls_step_due(t->tls, t->connection->loop, &t->step);
}

static void report_rejected(struct tls_connection *t)
{
    const struct tls_options *o = &t->tls->options;
    const char *name = t->ssl == NULL ? NULL : SSL_get_servername(t->ssl, TLSEXT_NAMETYPE_host_name);
    const X509 *shown = t->diagnosis.shown;
    struct arena arena = {0};
    const unsigned char *protocol = NULL;
    unsigned protocol_len = 0;
    if (t->ssl != NULL) {
        SSL_get0_alpn_selected(t->ssl, &protocol, &protocol_len);
    }
    if (o->on_rejected != NULL) {
        o->on_rejected(o->owner,
                       &(struct tls_rejection){.connection = t->connection,
                                               .server_name = name == NULL ? "" : name,
                                               .error = t->diagnosis.failure,
                                               .kind = t->diagnosis.kind,
                                               .no_certificate = t->diagnosis.no_certificate,
                                               .http2 = bytes_equal(bytes_of(protocol, protocol_len), bytes_str("h2")),
                                               .addresses = shown == NULL ? NULL : tls_names(&arena, shown, true),
                                               .names = shown == NULL ? NULL : tls_names(&arena, shown, false)});
    }
    arena_free(&arena);
}

/* Fails the handshake. A server lingers, or a client that is still sending would get a reset instead of the alert. */
static void refuse(struct tls_connection *t)
{
    loop_timer_stop(t->connection->loop, &t->silence);
    tls_step_rest(t->tls, t->connection->loop, &t->step, false);
    report_rejected(t);
    if (t->tls->options.server) {
        connection_linger(t->connection);
        connection_hold(t->connection, CONNECTION_MUTE);
    } else {
        connection_close(t->connection);
    }
}

static void go_on(struct tls_connection *t)
{
    if (t->diagnosis.failure != NULL) {
        refuse(t);
    } else if (t->through) {
        t->ready = true;
        loop_timer_stop(t->connection->loop, &t->silence);
        tls_step_rest(t->tls, t->connection->loop, &t->step, false);
        t->connection->common_name = t->common_name;
        tls_trust_add(t->tls, &t->trust, t->connection, &t->diagnosis);
        forget_sides(&t->diagnosis);
        if (t->in.len == 0) {
            buffer_free(&t->early);
        }
        connection_hold(t->connection, CONNECTION_FREE);
    } else {
        t->in = (struct bytes){0};
        t->early.len = 0;
        connection_hold(t->connection, CONNECTION_MUTE);
    }
}

/* Sends the output of the last step, then continues the handshake. */
static void send_out(struct tls_connection *t)
{
    int error = send_rest(t);
    if (error == -EAGAIN) {
        loop_timer_set(t->connection->loop, &t->again, loop_now_ms(t->connection->loop) + SEND_AGAIN_MS);
    } else if (error != 0) {
        t->over = true;
        connection_close(t->connection);
    } else {
        go_on(t);
    }
}

static void on_again(struct loop_timer *timer)
{
    send_out(container_of(timer, struct tls_connection, again));
}

static void step_done(struct tls_step *step, struct loop *loop)
{
    struct tls_connection *t = container_of(step, struct tls_connection, step);
    if (t->connection == NULL) {
        free_session(t);
        return;
    }
    if (t->tls->options.server) {
        loop_timer_set(loop, &t->silence, loop_now_ms(loop) + tls_step_patience(t->tls));
    }
    send_out(t);
}

/* The first timeout frees the handshake's slot. The second closes the connection, with etcd's error text. */
static void on_silence(struct loop_timer *timer)
{
    struct tls_connection *t = container_of(timer, struct tls_connection, silence);
    struct connection *connection = t->connection;
    struct address own = {.len = sizeof own.storage};
    char text[128];
    if (t->step.counted) {
        loop_timer_set(connection->loop, timer, loop_now_ms(connection->loop) + SILENCE_MS);
        tls_step_rest(t->tls, connection->loop, &t->step, true);
        return;
    }
    getsockname(connection->fd.fd, &own.any, &own.len);
    address_format(&own, text, sizeof text);
    tls_refuse(&t->diagnosis, NET_FAILURE_NO_RESPONSE, "read %s %s->%s: i/o timeout",
               own.any.sa_family == AF_UNIX ? "unix" : "tcp", text, connection->peer);
    report_rejected(t);
    connection_close(connection);
}

/* --- the transport ------------------------------------------------------------------------------------------------ */

/* Rejects an SSLv2-style ClientHello with Go's error text. OpenSSL would still accept it. */
static bool refuse_ancient(struct tls_connection *t, uint8_t first)
{
    static const uint8_t alert[] = {SSL3_RT_ALERT, 3, 1, 0, 2, SSL3_AL_FATAL, SSL_AD_PROTOCOL_VERSION};
    if (t->ssl != NULL || t->early.len > 0 || t->records.head_len > 0 || first != 0x80 || !t->tls->options.server) {
        return false;
    }
    tls_refuse(&t->diagnosis, NET_FAILURE_HANDSHAKE, "tls: unsupported SSLv2 handshake received");
    connection_plain.write(t->connection, alert, sizeof alert);
    report_rejected(t);
    return true;
}

static void tls_close(struct connection *connection)
{
    struct tls_connection *t = connection->transport_state;
    loop_timer_stop(connection->loop, &t->again);
    loop_timer_stop(connection->loop, &t->silence);
    if (t->ready && !t->over) {
        SSL_shutdown(t->ssl);
        ERR_clear_error();
    }
    list_remove(&t->trust.node);
    connection->transport_state = NULL;
    connection->common_name = (struct bytes){0};
    t->connection = NULL;
    tls_step_rest(t->tls, connection->loop, &t->step, false);
    if (t->step.phase != TLS_WORKING) {
        free_session(t);
    }
}

/* With plain_too, switches to plaintext if the first byte is a letter. HTTP starts with one; TLS never does. */
static bool becomes_plain(struct tls_connection *t, uint8_t first)
{
    struct connection *connection = t->connection;
    bool begins = t->ssl == NULL && t->early.len == 0 && t->step.phase == TLS_WAITING;
    if (!t->tls->options.plain_too || !begins || first < 'A' || first > 'Z') {
        return false;
    }
    tls_close(connection);
    connection->transport = &connection_plain;
    connection->secure = false;
    connection->hold = CONNECTION_FREE; /* the protocol gets the bytes of this read */
    return true;
}

static ssize_t read_handshake(struct tls_connection *t, uint8_t *out, size_t cap)
{
    ssize_t n = connection_plain.read(t->connection, out, cap);
    if (t->diagnosis.failure != NULL) {
        return n; /* the handshake was rejected; the input is discarded */
    }
    if (n == 0) {
        bool cut = t->records.left > 0 || t->records.head_len > 0;
        tls_refuse(&t->diagnosis, cut ? NET_FAILURE_UNEXPECTED_EOF : NET_FAILURE_EOF, cut ? "unexpected EOF" : "EOF");
        report_rejected(t);
        return -ECONNRESET; /* not 0: the protocol has not started, so it must not see on_end */
    }
    if (n <= 0) {
        return n;
    }
    if (becomes_plain(t, out[0])) {
        return n;
    }
    if (refuse_ancient(t, out[0])) {
        return -EPROTO;
    }
    follow(&t->records, out, (size_t)n);
    buffer_append(&t->early, out, (size_t)n);
    t->in = buffer_bytes(&t->early);
    if (!is_half(&t->records, t->in)) {
        step_due(t);
    }
    return -EAGAIN;
}

/* Clears errors that other users of OpenSSL left on this thread, which would be mistaken for the session's. It checks
 * first, because there rarely are any, and clearing an empty queue costs a tenth as much as a record. */
static void forget_errors(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}

/* Decrypts all complete records of the input; -EAGAIN if there is none. It avoids a further SSL_read after the last
 * record, because OpenSSL would allocate and free a buffer only to find no data. */
static ssize_t open_records(struct tls_connection *t, uint8_t *out, size_t cap)
{
    size_t got = 0;
    int n = 1;
    forget_errors();
    while (got < cap && (got == 0 || t->in.len > 0 || SSL_pending(t->ssl) > 0) &&
           (n = SSL_read(t->ssl, out + got, (int)(cap - got))) > 0) {
        got += (size_t)n;
    }
    if (got > 0 || n > 0) {
        return (ssize_t)got;
    }
    switch (SSL_get_error(t->ssl, n)) {
    case SSL_ERROR_WANT_READ: /* WANT_WRITE cannot occur; see bio_write */
        return -EAGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    default: /* often an alert: a client finishes before the server has verified its certificate */
        tls_explain(t->ssl, &t->diagnosis);
        t->over = true;
        return -EPROTO;
    }
}

static ssize_t tls_read(struct connection *connection, uint8_t *out, size_t cap)
{
    struct tls_connection *t = connection->transport_state;
    uint8_t *raw = connection->loop->write_buffer; /* free for use, because nothing is written while the loop reads */
    if (!t->ready) {
        return read_handshake(t, out, cap);
    }
    if (t->in.len > 0) { /* input that arrived with the end of the handshake */
        ssize_t n = open_records(t, out, cap);
        if (t->in.len == 0) {
            buffer_free(&t->early);
        }
        return n;
    }
    ssize_t n = connection_plain.read(connection, raw, readable_bytes(&t->records, cap));
    if (n <= 0) {
        return n;
    }
    follow(&t->records, raw, (size_t)n);
    t->in = bytes_of(raw, (size_t)n);
    n = open_records(t, out, cap);
    /* Leftover input follows a corrupt record or a close_notify. Drop it; the next read closes the connection. */
    t->in = (struct bytes){0};
    return n;
}

/* After -EAGAIN, the caller retries with the same data. Some of it may be encrypted already; `sealed` says how much. */
static ssize_t tls_write(struct connection *connection, const uint8_t *data, size_t len)
{
    struct tls_connection *t = connection->transport_state;
    int error = send_rest(t);
    if (error == 0 && t->sealed == 0) {
        forget_errors();
        t->more = len > SSL3_RT_MAX_PLAIN_LENGTH;
        int n = SSL_write(t->ssl, data, (int)len);
        t->more = false;
        t->sealed = n > 0 ? (size_t)n : 0;
        error = n <= 0 ? -EPIPE : t->out.len > 0 ? -EAGAIN : 0;
    }
    if (error != 0) {
        t->over = t->over || error != -EAGAIN;
        return error;
    }
    ssize_t sealed = (ssize_t)t->sealed;
    t->sealed = 0;
    return sealed;
}

static void tls_finish(struct connection *connection)
{
    struct tls_connection *t = connection->transport_state;
    if (t->ready && !t->over) {
        t->over = true;
        SSL_shutdown(t->ssl);
        ERR_clear_error();
    }
    connection_plain.finish(connection);
}

static const struct connection_transport transport = {
    .read = tls_read,
    .write = tls_write,
    .finish = tls_finish,
    .close = tls_close,
};

void tls_start(struct tls *tls, struct connection *connection, const char *host)
{
    struct tls_connection *t = mem_zalloc(sizeof *t);
    t->tls = tls;
    tls->users++;
    t->connection = connection;
    if (host != NULL) {
        /* The zone of an IPv6 address names a local interface, so no certificate has it. */
        size_t len = strchr(host, ':') != NULL ? strcspn(host, "%") : strlen(host);
        t->diagnosis.host = mem_printf("%.*s", (int)len, host);
    }
    list_init(&t->trust.node);
    t->diagnosis.tls = tls;
    t->again.fire = on_again;
    t->step.run = shake_hands;
    t->step.done = step_done;
    connection->transport = &transport;
    connection->transport_state = t;
    connection->secure = true;
    if (tls->options.server) {
        t->diagnosis.peer = mem_strdup(connection->peer);
        t->silence.fire = on_silence;
        loop_timer_set(connection->loop, &t->silence, loop_now_ms(connection->loop) + SILENCE_MS);
        connection_hold(connection, CONNECTION_MUTE);
    } else {
        step_due(t); /* the client sends the first message */
    }
}

const char *tls_failure(const struct connection *connection)
{
    const struct tls_connection *t = connection->transport == &transport ? connection->transport_state : NULL;
    return t == NULL || t->step.phase == TLS_WORKING ? NULL : t->diagnosis.failure;
}

enum net_failure tls_failure_kind(const struct connection *connection)
{
    const struct tls_connection *t = connection->transport_state;
    return tls_failure(connection) == NULL ? NET_FAILURE_OTHER : t->diagnosis.kind;
}
