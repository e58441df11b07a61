/* Sends systemd notifications from a background thread. */
#include "server/process/notify.h"

#include "base/log.h"
#include "base/mailbox.h"
#include "base/net/address.h"
#include "base/os/thread.h"
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

#define EXTEND_EACH_MS 1000
#define EXTEND "EXTEND_TIMEOUT_USEC=90000000"

struct word {
    struct list node;
    const char *text;
    bool posted;
};

static struct {
    const char *socket; /* NULL = NOTIFY_SOCKET is not set */
    pthread_t thread;
    struct mailbox words;
    struct word ready, stopping;
    atomic_bool busy, ending;
} manager;

/* Parses a socket path, or "@" followed by an abstract socket name. */
static bool find(const char *name, struct address *out)
{
    if ((name[0] != '/' && name[0] != '@') || address_literal(name, -1, out) != 0) {
        return false;
    }
    if (name[0] == '@') {
        out->local.sun_path[0] = 0;
        out->len--; /* the terminating NUL is not part of an abstract name */
    }
    return true;
}

/* Sends one datagram. Returns 0 or an errno; EAGAIN means that the socket stayed full for a second. */
static int send_state(const char *text)
{
    struct address address;
    const struct timeval patience = {.tv_sec = 1};
    if (!find(manager.socket, &address)) {
        return EINVAL;
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    bool sent = sendto(fd, text, strlen(text), MSG_NOSIGNAL, &address.any, address.len) >= 0;
    int error = sent ? 0 : errno;
    close(fd);
    return error;
}

static void send_ready(void)
{
    int error;
    log_info("notifying init daemon");
    do {
        error = send_state(manager.ready.text);
    } while (error == EAGAIN && !atomic_load(&manager.ending));
    if (error == 0) {
        log_info("successfully notified init daemon");
    } else {
        log_error("failed to notify systemd for readiness", log_str("socket", manager.socket),
                  log_str("error", address_error(error)));
    }
}

static void *run(void *arg)
{
    struct list words;
    list_init(&words);
    while (mailbox_wait_ms(&manager.words, &words, EXTEND_EACH_MS)) {
        if (list_empty(&words) && atomic_load(&manager.busy)) {
            send_state(EXTEND); /* a failure is harmless: the message is repeated */
        }
        for (struct list *node; (node = list_pop_front(&words)) != NULL;) {
            struct word *word = container_of(node, struct word, node);
            if (word == &manager.ready) {
                send_ready();
            } else {
                send_state(word->text);
            }
        }
    }
    return arg;
}

void notify_begin(void)
{
    manager.socket = getenv("NOTIFY_SOCKET");
    if (manager.socket == NULL || manager.socket[0] == '\0') {
        manager.socket = NULL;
        return;
    }
    manager.ready.text = "READY=1";
    manager.stopping.text = "STOPPING=1";
    mailbox_init(&manager.words, NULL, NULL);
    notify_busy(true);
    thread_start(&manager.thread, "notify", run, NULL);
}

void notify_busy(bool busy)
{
    atomic_store_explicit(&manager.busy, busy, memory_order_relaxed);
}

static void post(struct word *word)
{
    notify_busy(false);
    if (manager.socket != NULL && !word->posted) {
        word->posted = true;
        mailbox_post(&manager.words, &word->node);
    }
}

void notify_ready(void)
{
    post(&manager.ready);
}

void notify_stopping(void)
{
    post(&manager.stopping);
}

void notify_end(void)
{
    if (manager.socket != NULL) {
        atomic_store(&manager.ending, true);
        mailbox_close(&manager.words);
        pthread_join(manager.thread, NULL);
    }
}
