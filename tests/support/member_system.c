/* Clocks, randomness, threads and sockets for members inside a fuzz target. */
#include "tests/support/member_system.h"

#include "base/check.h"
#include "base/mailbox.h"
#include "base/net/dial.h"
#include "base/net/listener.h"
#include "base/pb/pb.h"
#include "base/random.h"
#include "server/audit/audit_log.h"
#include <crypt.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define START_NS (UINT64_C(1000) * 1000000000)
#define WALL_AHEAD_NS (UINT64_C(1800000000) * 1000000000)
#define THREADS 32
#define LISTENERS 16

#pragma GCC diagnostic ignored "-Wmissing-prototypes"

struct thread {
    enum member_threads kind;
    uint64_t member;
    void *(*run)(void *arg); /* NULL after the join */
    void *arg;
    struct mailbox *jobs; /* where it last waited */
};

struct port {
    struct listener *listener;
    int number;
    void (*on_accept)(struct listener *listener, struct connection *connection); /* the server's own */
};

/* A client's socket is bound to a name that tells the server's end which of these it is. */
struct client {
    uint8_t common_name[64];
    size_t common_name_len;
    bool has_certificate;
};

struct member_system member_system;
void (*member_system_sleep)(int timeout_ms);

static struct {
    bool open; /* libFuzzer's own calls get the real clock */
    struct random random;
    struct thread threads[THREADS], *running;
    size_t thread_count, member_count;
    struct list pool; /* of pool_job.node */
    struct port ports[LISTENERS];
    size_t port_count;
    struct client clients[256];
    size_t client_count, accepted;
} the;

/* --- time and randomness ------------------------------------------------------------------------------------------ */

int __real_clock_gettime(clockid_t clock, struct timespec *out);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out)
{
    if (!the.open) {
        return __real_clock_gettime(clock, out);
    }
    member_system.now_ns += member_system.read_ns;
    const uint64_t ns = member_system.now_ns + (clock == CLOCK_REALTIME ? WALL_AHEAD_NS : 0);
    *out = (struct timespec){.tv_sec = (time_t)(ns / 1000000000), .tv_nsec = (long)(ns % 1000000000)};
    return 0;
}

time_t __wrap_time(time_t *out)
{
    struct timespec now;
    __wrap_clock_gettime(CLOCK_REALTIME, &now);
    return out == NULL ? now.tv_sec : (*out = now.tv_sec);
}

int __real_epoll_wait(int epoll, struct epoll_event *events, int count, int timeout_ms);
int __wrap_epoll_wait(int epoll, struct epoll_event *events, int count, int timeout_ms)
{
    int ready = __real_epoll_wait(epoll, events, count, 0);
    if (ready == 0 && timeout_ms != 0 && member_system_sleep != NULL) {
        member_system_sleep(timeout_ms);
        ready = __real_epoll_wait(epoll, events, count, 0);
    }
    return ready;
}

uint64_t __wrap_random_entropy(void)
{
    return random_next(&the.random);
}

int __wrap_RAND_bytes(uint8_t *out, int count)
{
    for (int i = 0; i < count; i++) {
        out[i] = (uint8_t)random_next(&the.random);
    }
    return 1;
}

/* Even the cheapest bcrypt takes longer than a whole input, and a client can choose the cost with a hashed password. */
char *__wrap_crypt_r(const char *password, const char *setting, struct crypt_data *data)
{
    enum { SETTING_BYTES = 29 };
    if (strlen(setting) < SETTING_BYTES || strncmp(setting, "$2b$", 4) != 0) {
        return NULL;
    }
    uint64_t hash = 0;
    for (const char *c = password; *c != '\0'; c++) {
        hash = hash * 1000003 + (uint8_t)*c;
    }
    snprintf(data->output, sizeof data->output, "%.29s%031llx", setting, (unsigned long long)hash);
    return data->output;
}

/* --- threads ------------------------------------------------------------------------------------------------------ */

static void run_thread(struct thread *thread)
{
    the.running = thread;
    if (thread->kind == MEMBER_AUDIT) { /* it waits on a condition variable, unless it is ending */
        struct audit_log *log = thread->arg;
        const bool ending = log->ending;
        log->ending = true;
        thread->run(log);
        log->ending = ending;
    } else {
        thread->run(thread->arg);
    }
    the.running = NULL;
}

static bool has_jobs(const struct thread *thread)
{
    return thread->kind == MEMBER_AUDIT ? ((const struct audit_log *)thread->arg)->waiting.len > 0
                                        : !list_empty(&thread->jobs->messages);
}

void __wrap_thread_start(pthread_t *id, const char *name, void *(*run)(void *arg), void *arg)
{
    CHECK(the.thread_count < THREADS);
    *id = (pthread_t)the.thread_count;
    struct thread *thread = &the.threads[the.thread_count++];
    *thread = (struct thread){.kind = strcmp(name, "log") == 0     ? MEMBER_LOG
                                      : strcmp(name, "store") == 0 ? MEMBER_STORE
                                      : strcmp(name, "audit") == 0 ? MEMBER_AUDIT
                                                                   : MEMBER_WORKER,
                              .run = run,
                              .arg = arg};
    the.member_count += thread->kind == MEMBER_LOG; /* a member starts that thread first */
    thread->member = the.member_count;
    run_thread(thread);
}

/* The scrub reads LMDB's file. It reports that it cannot start. */
int __wrap_thread_try_start(pthread_t *id, const char *name, void *(*run)(void *arg), void *arg)
{
    (void)id, (void)name, (void)run, (void)arg;
    return EAGAIN;
}

void __wrap_thread_set_background(void)
{
}

int __real_pthread_join(pthread_t id, void **result);
int __wrap_pthread_join(pthread_t id, void **result)
{
    if (!the.open) {
        return __real_pthread_join(id, result);
    }
    run_thread(&the.threads[id]);
    the.threads[id].run = NULL;
    return 0;
}

int __wrap_pthread_tryjoin_np(pthread_t id, void **result)
{
    return __wrap_pthread_join(id, result);
}

bool __wrap_mailbox_wait(struct mailbox *box, struct list *out)
{
    the.running->jobs = box;
    return mailbox_take(box, out);
}

bool __wrap_mailbox_wait_ms(struct mailbox *box, struct list *out, uint32_t timeout_ms)
{
    (void)timeout_ms;
    return __wrap_mailbox_wait(box, out);
}

/* --- libuv's pool ------------------------------------------------------------------------------------------------- */

struct pool_job {
    struct list node;
    struct loop_timer done;
    struct loop *loop;
    struct loop_work *work;
};

static void pool_done(struct loop_timer *timer)
{
    struct pool_job *job = container_of(timer, struct pool_job, done);
    job->work->done(job->work);
    free(job);
}

static bool run_pool(void)
{
    const bool any = !list_empty(&the.pool);
    for (struct list *node; (node = list_pop_front(&the.pool)) != NULL;) {
        struct pool_job *job = container_of(node, struct pool_job, node);
        job->work->run(job->work);
        loop_timer_set(job->loop, &job->done, 0);
    }
    return any;
}

void __wrap_loop_work_start(struct loop *loop, struct loop_work *work)
{
    struct pool_job *job = mem_alloc(sizeof *job);
    *job = (struct pool_job){.done.fire = pool_done, .loop = loop, .work = work};
    list_init(&job->node);
    list_push_back(&the.pool, &job->node);
    if (member_system.exiting) {
        run_pool();
    }
}

bool member_system_work(void)
{
    bool any = (member_system.paused & MEMBER_POOL) == 0 && run_pool();
    for (size_t i = 0; i < the.thread_count; i++) {
        struct thread *thread = &the.threads[i];
        const bool paused = (member_system.paused & thread->kind) != 0 &&
                            (member_system.paused_member == 0 || member_system.paused_member == thread->member);
        if (thread->run != NULL && !paused && has_jobs(thread)) {
            run_thread(thread);
            any = true;
        }
    }
    return any;
}

/* --- sockets ------------------------------------------------------------------------------------------------------ */

static struct sockaddr_un address_of(int port)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "%s/%d", member_system.dir, port);
    return address;
}

void __real_dial_start(struct dial *dial, struct loop *loop, const char *host, int port, uint64_t timeout_ms);
void __wrap_dial_start(struct dial *dial, struct loop *loop, const char *host, int port, uint64_t timeout_ms)
{
    (void)host;
    const struct sockaddr_un address = address_of(port);
    __real_dial_start(dial, loop, address.sun_path, -1, timeout_ms);
}

/* The abstract name of client number i. */
static socklen_t client_address(size_t i, struct sockaddr_un *out)
{
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    const int len = snprintf(out->sun_path + 1, sizeof out->sun_path - 1, "%zu %s", i, member_system.dir);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static void accepted(struct listener *listener, struct connection *connection)
{
    struct sockaddr_un from = {0};
    socklen_t size = sizeof from;
    CHECK(getpeername(connection->fd.fd, (struct sockaddr *)&from, &size) == 0);
    if (from.sun_path[1] != '\0') {
        const struct client *client = &the.clients[atoi(from.sun_path + 1)];
        connection->secure = true;
        connection->common_name =
            client->has_certificate ? bytes_of(client->common_name, client->common_name_len) : (struct bytes){0};
    }
    the.accepted++;
    snprintf(connection->peer, sizeof connection->peer, "127.0.0.%zu:%zu", 1 + the.accepted % 2, 50000 + the.accepted);
    for (size_t i = 0; i < the.port_count; i++) {
        if (the.ports[i].listener == listener) {
            the.ports[i].on_accept(listener, connection);
        }
    }
}

int __real_listener_open(struct listener *listener, struct loop *loop, const char *host, int port, char *reason,
                         size_t reason_size);
int __wrap_listener_open(struct listener *listener, struct loop *loop, const char *host, int port, char *reason,
                         size_t reason_size)
{
    (void)host;
    CHECK(the.port_count < LISTENERS);
    the.ports[the.port_count++] = (struct port){.listener = listener, .number = port};
    const struct sockaddr_un address = address_of(port);
    return __real_listener_open(listener, loop, address.sun_path, -1, reason, reason_size);
}

/* The server sets on_accept after listener_open, so the replacement has to wait. */
void member_system_intercept_accepts(void)
{
    for (size_t i = 0; i < the.port_count; i++) {
        the.ports[i].on_accept = the.ports[i].listener->on_accept;
        the.ports[i].listener->on_accept = accepted;
    }
}

int member_system_connect(int port, struct bytes common_name)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    CHECK(fd >= 0);
    if (common_name.data != NULL && the.client_count < sizeof the.clients / sizeof the.clients[0]) {
        struct sockaddr_un own;
        const socklen_t size = client_address(the.client_count, &own);
        struct client *client = &the.clients[the.client_count++];
        /* TLS makes any other name empty (tls_common_name). */
        const bool is_text = common_name.len <= sizeof client->common_name && utf8_valid(common_name) &&
                             memchr(common_name.data, '\0', common_name.len) == NULL;
        client->has_certificate = common_name.len > 0;
        client->common_name_len = is_text ? common_name.len : 0;
        memcpy(client->common_name, common_name.data, client->common_name_len);
        CHECK(bind(fd, (struct sockaddr *)&own, size) == 0);
    }
    const struct sockaddr_un address = address_of(port);
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

int member_system_listen(int port)
{
    const struct sockaddr_un address = address_of(port);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    CHECK(fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 128) == 0);
    return fd;
}

/* --- files -------------------------------------------------------------------------------------------------------- */

int __wrap_fsync(int fd)
{
    (void)fd;
    return 0;
}

int __wrap_fdatasync(int fd)
{
    (void)fd;
    return 0;
}

static int remove_file(const char *path, const struct stat *info, int kind, struct FTW *place)
{
    (void)info, (void)place;
    return kind == FTW_DP ? 0 : unlink(path);
}

static int remove_any(const char *path, const struct stat *info, int kind, struct FTW *place)
{
    (void)info, (void)kind, (void)place;
    return remove(path);
}

static void remove_dir(void)
{
    nftw(member_system.dir, remove_any, 8, FTW_DEPTH | FTW_PHYS);
}

void member_system_open(void)
{
    static char dir[64];
    if (dir[0] == '\0') {
        snprintf(dir, sizeof dir, "%s/kedge-fuzz-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
        CHECK(mkdtemp(dir) != NULL);
        atexit(remove_dir);
    }
    member_system = (struct member_system){.now_ns = START_NS, .dir = dir};
    memset(&the, 0, sizeof the);
    the.open = true;
    random_seed(&the.random, 1);
    list_init(&the.pool);
}

void member_system_close(void)
{
    CHECK(list_empty(&the.pool));
    CHECK(nftw(member_system.dir, remove_file, 8, FTW_DEPTH | FTW_PHYS) == 0);
    the.open = false;
}
