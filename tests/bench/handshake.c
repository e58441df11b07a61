/* What a TLS connection costs its server: CPU time until it stands, and memory while it is idle, with a transport alone.
 *
 *     build/bench/handshake DIRECTORY [CONNECTIONS [OF THEM AT A TIME]]
 *
 * DIRECTORY has ca.crt, server.crt, server.key, client.crt and client.key (docs/guides/tls.md makes them). The client is a process of
 * its own. Where the instructions go:
 *     valgrind --tool=callgrind --toggle-collect=shake_hands build/bench/handshake DIRECTORY 50 */
#include "base/check.h"
#include "base/net/listener.h"
#include "base/net/tls/tls.h"
#include <fcntl.h>
#include <malloc.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

struct side {
    struct loop loop;
    struct tls *tls;
    unsigned wanted, begun, through;
    struct sockaddr_in to; /* whom a client calls */
};

static struct tls *read_files(const char *directory, const char *name, bool server)
{
    char cert[512], key[512], ca[512], *reason = NULL;
    snprintf(cert, sizeof cert, "%s/%s.crt", directory, name);
    snprintf(key, sizeof key, "%s/%s.key", directory, name);
    snprintf(ca, sizeof ca, "%s/ca.crt", directory);
    struct tls_options options = {.cert_file = cert,
                                  .key_file = key,
                                  .ca_file = ca,
                                  .crl_file = "",
                                  .server = server,
                                  .verify = true,
                                  .http2 = true};
    struct tls *tls = tls_new(&options, &reason);
    CHECK(tls != NULL, "%s", reason);
    return tls;
}

/* --- who speaks: nobody; a protocol is asked for the first time when its handshake is through ------------------------- */

static void call(struct side *side);

static size_t on_ready(struct connection *connection, uint8_t *out, size_t cap)
{
    struct side *side = connection->state;
    (void)out, (void)cap;
    side->through++;
    if (side->to.sin_port != 0 && side->begun < side->wanted) {
        call(side);
    }
    return 0;
}

static void on_read(struct connection *connection, struct bytes in)
{
    (void)connection, (void)in;
}

static void on_close(struct connection *connection)
{
    const struct side *side = connection->state;
    const char *failure = tls_failure(connection);
    CHECK(side->through == side->wanted, "a connection ended: %s", failure == NULL ? "" : failure);
}

static const struct connection_protocol protocol = {.on_read = on_read, .produce = on_ready, .on_close = on_close};

static void wait_for_all(struct side *side)
{
    while (side->through < side->wanted) {
        loop_step(&side->loop, -1);
    }
}

/* --- both sides ------------------------------------------------------------------------------------------------------- */

static void call(struct side *side)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(connect(fd, (struct sockaddr *)&side->to, sizeof side->to) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
    side->begun++;
    tls_start(side->tls, connection_new(&side->loop, fd, &protocol, side), "127.0.0.1");
}

static _Noreturn void be_clients(const char *directory, int port, unsigned connections, unsigned at_a_time, int until)
{
    struct side side = {
        .wanted = connections,
        .to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
    char byte;
    CHECK(loop_init(&side.loop) == 0);
    side.tls = read_files(directory, "client", false);
    while (side.begun < at_a_time && side.begun < connections) {
        call(&side);
    }
    wait_for_all(&side);
    _exit(read(until, &byte, 1) == 0 ? 0 : 1);
}

static void on_accept(struct listener *listener, struct connection *connection)
{
    connection_switch(connection, &protocol, listener->owner, (struct bytes){0});
}

static double cpu_us(void)
{
    struct timespec cpu;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    return (double)cpu.tv_sec * 1e6 + (double)cpu.tv_nsec / 1e3;
}

static double anonymous_kb(void)
{
    double kb = 0;
    char line[256];
    FILE *file = fopen("/proc/self/status", "re");
    while (fgets(line, sizeof line, file) != NULL && sscanf(line, "RssAnon: %lf", &kb) != 1) {
    }
    fclose(file);
    return kb;
}

static void report(unsigned connections, double cpu_before, double kb_before, size_t heap_before)
{
    struct mallinfo2 heap = mallinfo2();
    printf("%u connections: %.0f us of CPU, %.1f KB of memory, %.1f KB of it in use each\n", connections,
           (cpu_us() - cpu_before) / connections, (anonymous_kb() - kb_before) / connections,
           (double)(heap.uordblks - heap_before) / 1024 / connections);
}

int main(int argc, char **argv)
{
    unsigned connections = argc > 2 ? (unsigned)atoi(argv[2]) : 500;
    unsigned at_a_time = argc > 3 ? (unsigned)atoi(argv[3]) : 1;
    char reason[256];
    int over[2];
    struct side side = {.wanted = connections};
    struct listener listener = {.on_accept = on_accept, .owner = &side};
    CHECK(argc > 1, "usage: handshake DIRECTORY [CONNECTIONS [OF THEM AT A TIME]]");
    CHECK(loop_init(&side.loop) == 0 && pipe(over) == 0);
    CHECK(listener_open(&listener, &side.loop, "127.0.0.1", 0, reason, sizeof reason) == 0, "%s", reason);
    pid_t clients = fork();
    if (clients == 0) {
        close(over[1]);
        be_clients(argv[1], atoi(strrchr(listener.address, ':') + 1), connections, at_a_time, over[0]);
    }
    mallopt(M_ARENA_MAX, 1); /* mallinfo2 tells of the first alone */
    listener.tls = side.tls = read_files(argv[1], "server", true);
    double cpu = cpu_us(), kb = anonymous_kb();
    size_t heap = mallinfo2().uordblks;
    wait_for_all(&side);
    report(connections, cpu, kb, heap);
    close(over[1]);
    waitpid(clients, NULL, 0);
    return 0;
}
