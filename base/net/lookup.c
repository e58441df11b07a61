/* Runs getaddrinfo on detached threads. */
#include "base/net/lookup.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/containers/list.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* An older lookup may be waiting for a response that was lost, while the name resolves again. */
#define JOIN_NS UINT64_C(1000000000)

struct lookup {
    struct list node; /* in `running` */
    char host[256], service[16];
    uint64_t started_ns;
    unsigned references; /* the callers, and the thread while it runs */
    int fd, status;
    struct addrinfo *found;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct list running = {&running, &running};

static void lookup_free(struct lookup *lookup)
{
    if (lookup->found != NULL) {
        freeaddrinfo(lookup->found);
    }
    if (lookup->fd >= 0) {
        close(lookup->fd);
    }
    free(lookup);
}

static void unref(struct lookup *lookup)
{
    if (--lookup->references == 0) {
        lookup_free(lookup);
    }
}

static void *run(void *arg)
{
    struct lookup *lookup = arg;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    int status = getaddrinfo(lookup->host, lookup->service, &hints, &found);
    pthread_mutex_lock(&mutex);
    lookup->status = status;
    lookup->found = status == 0 ? found : NULL;
    list_remove(&lookup->node);
    CHECK(eventfd_write(lookup->fd, 1) == 0);
    unref(lookup);
    pthread_mutex_unlock(&mutex);
    return NULL;
}

static struct lookup *join_or_run(struct lookup *wanted)
{
    list_each(node, &running)
    {
        struct lookup *other = container_of(node, struct lookup, node);
        if (wanted->started_ns < other->started_ns + JOIN_NS && strcmp(other->host, wanted->host) == 0 &&
            strcmp(other->service, wanted->service) == 0) {
            other->references++;
            return other;
        }
    }
    wanted->fd = eventfd(0, EFD_CLOEXEC);
    errno = wanted->fd < 0 ? errno : thread_try_start(NULL, "lookup", run, wanted);
    if (errno != 0) {
        return NULL;
    }
    list_push_back(&running, &wanted->node);
    return wanted;
}

struct lookup *lookup_start(const char *host, int port)
{
    struct lookup *wanted = mem_alloc(sizeof *wanted);
    *wanted = (struct lookup){.started_ns = clock_monotonic_ns(), .references = 2, .fd = -1};
    snprintf(wanted->host, sizeof wanted->host, "%s", host);
    snprintf(wanted->service, sizeof wanted->service, "%d", port);
    pthread_mutex_lock(&mutex);
    struct lookup *lookup = join_or_run(wanted);
    int error = errno;
    pthread_mutex_unlock(&mutex);
    if (lookup != wanted) {
        lookup_free(wanted);
    }
    errno = error;
    return lookup;
}

int lookup_fd(const struct lookup *lookup)
{
    return lookup->fd;
}

int lookup_result(const struct lookup *lookup, const struct addrinfo **found)
{
    pthread_mutex_lock(&mutex);
    int status = lookup->status;
    *found = lookup->found;
    pthread_mutex_unlock(&mutex);
    return status;
}

void lookup_release(struct lookup *lookup)
{
    pthread_mutex_lock(&mutex);
    unref(lookup);
    pthread_mutex_unlock(&mutex);
}
