/* The floor for tests/bench/kubernetes: the CPU that three members need for the syncs and messages of Raft alone.
 *
 *     build/bench/floor CERTIFICATES DATA NODES SECONDS 1.37|1.38
 *
 * A client sends the writes of `kedgectl check kubernetes` to three single-threaded processes, over TLS on loopback.
 * Followers forward them to the leader, which appends them to both followers. Each member makes one durable write for
 * all entries that have arrived. After the commit, the client gets a response, and a watch event from each member.
 * There is no HTTP/2, protobuf, checksum, index or backend, and there are no reads, heartbeats or compactions.
 *
 * CERTIFICATES is a directory with server.crt and server.key. The logs go to the directory DATA. The output is JSON. */
#include "base/check.h"
#include "base/os/clock.h"
#include "base/random.h"
#include "cmd/kedgectl/check/kube.h"
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MEMBERS = 3, LEADER = 0, KEY_BYTES = 60, LARGE = 10000, POD_WRITES = 9 };
enum { BLOCK = 4096, IO_BYTES = 256 << 10, BATCH_BYTES = 4 << 20, LOG_BYTES = 16 << 20 };

/* --- links -------------------------------------------------------------------------------------------------------- */

enum type { WRITE, APPEND, ACK, COMMIT, RESPONSE, EVENT };

struct message {
    uint8_t type, origin; /* origin: the member that got the write from the client */
    bool watched;
    uint16_t bytes;    /* that follow */
    uint16_t previous; /* bytes of the previous value, which the event carries too */
    uint64_t number;   /* ACK and COMMIT: a log index; otherwise when the write was due */
};

struct link {
    SSL *ssl;
    struct buffer in, out;
    uint64_t acknowledged; /* by the follower at the other end */
};

typedef void receiver(struct link *from, struct message m, const uint8_t *payload);

static struct link links[MEMBERS]; /* of this process; a member's first one leads to the client */
static int link_count;
static uint8_t filler[2 * (KEY_BYTES + LARGE)];

static void connect_pair(int fds[2])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    fds[0] = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(connect(fds[0], (struct sockaddr *)&address, size) == 0);
    fds[1] = accept(listener, NULL, NULL);
    close(listener);
}

/* The buffers let one system call carry many TLS records. */
static void add_link(SSL_CTX *tls, int fd, bool server)
{
    SSL *ssl = links[link_count++].ssl = SSL_new(tls);
    BIO *buffered = BIO_new(BIO_f_buffer());
    CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0);
    CHECK(BIO_set_write_buffer_size(buffered, IO_BYTES) == 1);
    SSL_set_bio(ssl, BIO_new_socket(fd, BIO_NOCLOSE), BIO_push(buffered, BIO_new_socket(fd, BIO_NOCLOSE)));
    SSL_set_read_ahead(ssl, 1);
    SSL_set_default_read_buffer_len(ssl, IO_BYTES);
    SSL_set_mode(ssl, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    CHECK((server ? SSL_accept(ssl) : SSL_connect(ssl)) == 1 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
}

static void add_message(struct buffer *to, enum type type, struct message m, const uint8_t *payload)
{
    m.type = (uint8_t)type;
    buffer_append(to, &m, sizeof m);
    buffer_append(to, payload, m.bytes);
}

static void drop_front(struct buffer *b, size_t bytes)
{
    if (bytes > 0) {
        b->len -= bytes;
        memmove(b->data, b->data + bytes, b->len);
    }
}

static void flush_links(void)
{
    for (struct link *l = links; l < links + link_count; l++) {
        if (l->out.len > 0 && SSL_write(l->ssl, l->out.data, (int)l->out.len) > 0) {
            l->out.len = 0;
        }
        if (BIO_wpending(SSL_get_wbio(l->ssl)) > 0) {
            (void)BIO_flush(SSL_get_wbio(l->ssl));
        }
    }
}

static void read_link(struct link *l, receiver *receive)
{
    int got;
    do {
        got = SSL_read(l->ssl, buffer_reserve(&l->in, SSL3_RT_MAX_PLAIN_LENGTH), SSL3_RT_MAX_PLAIN_LENGTH);
        CHECK(got > 0 || SSL_get_error(l->ssl, got) == SSL_ERROR_WANT_READ, "a connection broke");
        l->in.len += got > 0 ? (size_t)got : 0;
    } while (got > 0 && SSL_has_pending(l->ssl));
    size_t at = 0;
    for (struct message m; at + sizeof m <= l->in.len; at += sizeof m + m.bytes) {
        memcpy(&m, l->in.data + at, sizeof m);
        if (at + sizeof m + m.bytes > l->in.len) {
            break;
        }
        receive(l, m, l->in.data + at + sizeof m);
    }
    drop_front(&l->in, at);
}

static void read_links(const struct timespec *timeout, receiver *receive)
{
    struct pollfd fds[MEMBERS] = {0};
    for (int i = 0; i < link_count; i++) {
        bool unsent = links[i].out.len > 0 || BIO_wpending(SSL_get_wbio(links[i].ssl)) > 0;
        fds[i] = (struct pollfd){SSL_get_rfd(links[i].ssl), unsent ? POLLIN | POLLOUT : POLLIN, 0};
    }
    ppoll(fds, (nfds_t)link_count, timeout, NULL);
    for (int i = 0; i < link_count; i++) {
        if ((fds[i].revents & ~POLLOUT) != 0) {
            read_link(&links[i], receive);
        }
    }
}

/* --- a member ----------------------------------------------------------------------------------------------------- */

static struct {
    int id, log;
    off_t log_offset;
    struct buffer entries; /* those that are not applied yet */
    uint64_t last, durable, committed, applied;
    size_t batch_bytes;
} member;
static _Alignas(BLOCK) uint8_t batch[BATCH_BYTES];

/* Writing to blocks that have been written before changes no metadata, which makes it the cheapest durable write. */
static void open_log(const char *directory)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/log%d", directory, member.id);
    member.log = open(path, O_WRONLY | O_CREAT | O_EXCL | O_DIRECT | O_DSYNC, 0600);
    CHECK(member.log >= 0 && unlink(path) == 0, "cannot create %s for direct I/O: %s", path, strerror(errno));
    memset(batch, 1, sizeof batch); /* a virtual disk may not allocate blocks of zeros */
    for (off_t at = 0; at < LOG_BYTES; at += BATCH_BYTES) {
        CHECK(pwrite(member.log, batch, BATCH_BYTES, at) == BATCH_BYTES, "cannot write %s", path);
    }
}

static void sync_log(void)
{
    ssize_t bytes = (ssize_t)(member.batch_bytes + BLOCK - 1) / BLOCK * BLOCK;
    member.log_offset = member.log_offset + bytes > LOG_BYTES ? 0 : member.log_offset;
    CHECK(pwrite(member.log, batch, (size_t)bytes, member.log_offset) == bytes, "cannot write the log");
    member.log_offset += bytes;
    member.batch_bytes = 0;
    member.durable = member.last;
    if (member.id != LEADER) {
        add_message(&links[1].out, ACK, (struct message){.number = member.durable}, filler);
    }
}

static void send_to_followers(enum type type, struct message m, const uint8_t *payload)
{
    for (int i = 1; member.id == LEADER && i < MEMBERS; i++) {
        add_message(&links[i].out, type, m, payload);
    }
}

static void member_receive(struct link *from, struct message m, const uint8_t *payload)
{
    if (m.type == ACK) {
        from->acknowledged = m.number;
    } else if (m.type == COMMIT) {
        member.committed = m.number;
    } else if (m.type == WRITE && member.id != LEADER) {
        add_message(&links[1].out, WRITE, m, payload);
    } else {
        if (member.batch_bytes + sizeof m + m.bytes > BATCH_BYTES) {
            sync_log();
        }
        send_to_followers(APPEND, m, payload);
        add_message(&member.entries, APPEND, m, payload);
        memcpy(batch + member.batch_bytes, payload - sizeof m, sizeof m + m.bytes);
        member.batch_bytes += sizeof m + m.bytes;
        member.last++;
    }
}

/* The leader syncs before it reads again, so it has every entry that a follower has acknowledged. */
static void commit_and_apply(void)
{
    uint64_t quorum = links[1].acknowledged > links[2].acknowledged ? links[1].acknowledged : links[2].acknowledged;
    if (quorum > member.committed) {
        member.committed = quorum;
        send_to_followers(COMMIT, (struct message){.number = quorum}, filler);
    }
    size_t at = 0;
    for (struct message m; member.applied < member.committed; member.applied++, at += sizeof m + m.bytes) {
        memcpy(&m, member.entries.data + at, sizeof m);
        if (m.origin == member.id) {
            add_message(&links[0].out, RESPONSE, (struct message){.number = m.number}, filler);
        }
        if (m.watched) {
            struct message event = {.type = EVENT, .bytes = (uint16_t)(m.bytes + m.previous), .number = m.number};
            buffer_append(&links[0].out, &event, sizeof event);
            buffer_append(&links[0].out, member.entries.data + at + sizeof m, m.bytes);
            buffer_append(&links[0].out, filler, m.previous);
        }
    }
    drop_front(&member.entries, at);
}

static void run_member(void)
{
    for (;;) {
        read_links(NULL, member_receive);
        commit_and_apply();
        flush_links(); /* before the sync, so that the leader's and the followers' syncs overlap */
        if (member.durable < member.last) {
            sync_log();
            flush_links();
        }
    }
}

/* --- the client --------------------------------------------------------------------------------------------------- */

/* Writes of one kind, evenly paced. Keep the rates and sizes in step with cmd/kedgectl/check/kube_run.c. */
struct stream {
    double per_second;
    uint16_t bytes;
    bool watched, pods;
    double next_ns;
    uint64_t sent;
};

static struct kube_latency write_latency, watch_lag;
static uint64_t writes, events;

static void client_receive(struct link *from, struct message m, const uint8_t *payload)
{
    (void)from;
    (void)payload;
    kube_latency_add(m.type == RESPONSE ? &write_latency : &watch_lag, clock_monotonic_ns() - m.number);
}

static void send_write(struct stream *s, uint64_t due_ns, bool with_previous)
{
    uint64_t object = s->sent++;
    bool creates = false, deletes = false;
    if (s->pods) {
        uint64_t left = POD_WRITES - 1 - object % POD_WRITES;
        object = object / POD_WRITES + left * ((uint64_t)(s->per_second / POD_WRITES) + 1);
        creates = left == POD_WRITES - 1;
        deletes = left == 0;
    }
    struct message m = {.origin = (uint8_t)(object % MEMBERS),
                        .watched = s->watched,
                        .bytes = (uint16_t)(KEY_BYTES + (deletes ? 0 : s->bytes)),
                        .previous = (uint16_t)(with_previous && !creates ? KEY_BYTES + s->bytes : 0),
                        .number = due_ns};
    add_message(&links[m.origin].out, WRITE, m, filler);
    writes++;
    events += m.watched ? MEMBERS : 0;
}

static void run_client(double nodes, double duration_ns, bool with_previous)
{
    double churn = nodes * 20 / 1000;
    struct stream streams[] = {
        {.per_second = nodes / 10, .bytes = 550, .watched = true},                         /* node leases */
        {.per_second = nodes / 300, .bytes = LARGE, .watched = true},                      /* node statuses */
        {.per_second = churn * POD_WRITES, .bytes = LARGE, .watched = true, .pods = true}, /* pods */
        {.per_second = churn * 5, .bytes = 700},                                           /* events */
        {.per_second = 1.3, .bytes = 500, .watched = true}, /* leases of API servers and controllers */
        {.per_second = 0.3, .bytes = 100},                  /* addresses of API servers */
    };
    struct stream *end = streams + sizeof streams / sizeof *streams;
    struct random random;
    random_seed(&random, 1);
    for (struct stream *s = streams; s < end; s++) {
        s->next_ns = 1e9 / s->per_second * random_unit(&random);
    }
    for (uint64_t begun = clock_monotonic_ns();;) {
        uint64_t now = clock_monotonic_ns(), next = UINT64_MAX;
        for (struct stream *s = streams; s < end; s++) {
            for (; s->next_ns < duration_ns; s->next_ns += 1e9 / s->per_second) {
                uint64_t due = (begun + (uint64_t)s->next_ns + KUBE_MS - 1) / KUBE_MS * KUBE_MS; /* as in the check */
                if (due > now) {
                    next = due < next ? due : next;
                    break;
                }
                send_write(s, due, with_previous);
            }
        }
        if (next == UINT64_MAX && write_latency.count == writes && watch_lag.count == events) {
            return;
        }
        flush_links();
        uint64_t wait = next - now < 100 * KUBE_MS ? next - now : 100 * KUBE_MS;
        read_links(&(struct timespec){.tv_nsec = (long)wait}, client_receive);
    }
}

/* --- the run ------------------------------------------------------------------------------------------------------ */

static SSL_CTX *new_tls(const char *directory)
{
    char cert[4096], key[4096];
    snprintf(cert, sizeof cert, "%s/server.crt", directory);
    snprintf(key, sizeof key, "%s/server.key", directory);
    SSL_CTX *tls = SSL_CTX_new(TLS_method());
    CHECK(SSL_CTX_use_certificate_chain_file(tls, cert) == 1, "cannot read %s", cert);
    CHECK(SSL_CTX_use_PrivateKey_file(tls, key, SSL_FILETYPE_PEM) == 1, "cannot read %s", key);
    CHECK(SSL_CTX_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256") == 1 && SSL_CTX_set_num_tickets(tls, 0) == 1);
    return tls;
}

/* The first socket of a pair is the client's or the leader's. */
static void start_members(SSL_CTX *tls, const char *directory, pid_t pids[MEMBERS])
{
    int clients[MEMBERS][2], peers[MEMBERS][2];
    for (int i = 0; i < MEMBERS; i++) {
        connect_pair(clients[i]);
        connect_pair(peers[i]);
    }
    for (member.id = 0; member.id < MEMBERS; member.id++) {
        pids[member.id] = fork();
        CHECK(pids[member.id] >= 0);
        if (pids[member.id] == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            open_log(directory);
            add_link(tls, clients[member.id][1], true);
            for (int i = 1; i < MEMBERS; i++) {
                if (member.id == LEADER || member.id == i) {
                    add_link(tls, peers[i][member.id == i], member.id == i);
                }
            }
            run_member();
        }
        close(clients[member.id][1]); /* so that the client notices if the member dies */
    }
    for (int i = 0; i < MEMBERS; i++) {
        add_link(tls, clients[i][0], false);
    }
}

static double cpu_ns(const pid_t pids[MEMBERS])
{
    double total = 0;
    for (int i = 0; i < MEMBERS; i++) {
        clockid_t clock;
        CHECK(clock_getcpuclockid(pids[i], &clock) == 0);
        total += (double)clock_read_ns(clock);
    }
    return total;
}

int main(int argc, char **argv)
{
    double nodes = argc == 6 ? strtod(argv[3], NULL) : 0, duration_ns = argc == 6 ? strtod(argv[4], NULL) * 1e9 : 0;
    if (!(nodes >= 1 && duration_ns >= 1e9) || (strcmp(argv[5], "1.37") != 0 && strcmp(argv[5], "1.38") != 0)) {
        fputs("usage: floor CERTIFICATES DATA NODES SECONDS 1.37|1.38\n", stderr);
        return 2;
    }
    pid_t pids[MEMBERS];
    start_members(new_tls(argv[1]), argv[2], pids);
    clock_rest_ns(200 * KUBE_MS); /* the members finish their handshakes */
    double cpu = cpu_ns(pids), begun = (double)clock_monotonic_ns();
    run_client(nodes, duration_ns, strcmp(argv[5], "1.37") == 0);
    double elapsed = (double)clock_monotonic_ns() - begun;
    printf("{\"writes_per_second\":%.1f,\"cpu_cores\":%.6f,\"write_p99_ms\":%.3f,\"watch_lag_p99_ms\":%.3f}\n",
           (double)writes * 1e9 / elapsed, (cpu_ns(pids) - cpu) / elapsed, kube_latency_ms(&write_latency, 0.99),
           kube_latency_ms(&watch_lag, 0.99));
    for (int i = 0; i < MEMBERS; i++) {
        kill(pids[i], SIGKILL);
        waitpid(pids[i], NULL, 0);
    }
    return 0;
}
