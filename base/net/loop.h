/* The event loop of a thread.
 *
 * One iteration, called a turn, handles the events of one poll (sockets, wake-ups from other threads), then the
 * timers that are due, then the hooks (where the core runs), and then flushes: each connection with pending output
 * writes once. The responses to many requests thus need few system calls. Reading and flushing have a time limit;
 * the rest waits for the next turn.
 *
 * The loop polls sockets with its own epoll set. libuv's loop is a member of that set and runs when it has work
 * (signals, the thread pool, handles started on loop->uv). libuv could poll the sockets too, but it runs a thousand
 * callbacks before it returns, which is too long for one turn.
 *
 * Thread: a loop and everything on it belong to the thread that runs it. Other threads may call only loop_wake and
 * loop_stop. */
#ifndef BASE_NET_LOOP_H
#define BASE_NET_LOOP_H

#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/os/clock.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <uv.h>

/* The maximum number of events per poll. The sessions and streams of this many sockets (about 12 KB each) stay in the
 * CPU cache from the read to the flush. */
#define LOOP_BATCH 64

/* Sizes of the read and write buffers, which all connections of the loop share. The read size bounds one call of the
 * parser: 16 KiB of the smallest requests take well under a millisecond. */
#define LOOP_READ_BYTES ((size_t)16 * 1024)
#define LOOP_WRITE_BYTES ((size_t)96 * 1024)

/* Time limits for the read, work and write phases, measured from the start of the turn. A phase that reaches its limit
 * leaves the rest of its work to the next turn (architecture.md, law 4). */
#define LOOP_READ_NS 500000
#define LOOP_WORK_NS 900000
#define LOOP_WRITE_NS 1200000

/* Statistics of turn durations, in CPU time of the loop's thread. A turn lasts from the end of one poll to the start of
 * the next, including all callbacks, hooks and flushes. Reading the CPU clock is a system call, so it is read only once
 * per 250 us of work, and a turn may be overestimated by that much. */
#define LOOP_TURN_CLASSES 8
struct loop_turns {
    uint64_t total, longest_ns;
    uint64_t longer[LOOP_TURN_CLASSES]; /* longer[i] counts the turns above 0.25 ms << i */
};

enum { LOOP_READABLE = 1, LOOP_WRITABLE = 2 };

/* A level-triggered descriptor. Embed it in its owner, zero it, and set fd and on_event. */
struct loop_fd {
    int fd;
    int watched;                                      /* the events being watched; 0 = not in the epoll set */
    void (*on_event)(struct loop_fd *fd, int events); /* an error or hang-up reports all watched events */
};

struct loop {
    uv_loop_t uv;
    struct loop_fd uv_fd, wake_fd;
    uv_async_t uv_alive; /* never signaled; without an active handle, uv_run would do nothing */
    bool uv_settled;     /* libuv has run since the last loop_uv_changed */
    int epoll;
    atomic_bool woken;
    struct epoll_event batch[LOOP_BATCH]; /* the events of the last poll */
    int batch_at, batch_count;
    struct heap timers;
    struct list hooks;
    struct list flush; /* of loop_flush.node */
    struct list later; /* of loop_later.node */
    uint64_t now_ns;   /* monotonic; the same for all of a turn */
    bool again;        /* the next poll doesn't sleep */
    atomic_bool stopping;
    uint8_t *read_buffer, *write_buffer;
    bool reuse_port;                 /* listeners set SO_REUSEPORT */
    const struct address *dial_from; /* source address for outgoing connections (dial.h); NULL = any */
    size_t connections;              /* open connections of all listeners together */
    size_t max_connections;          /* all listeners pause at this many; 0 = no limit */
    struct loop_turns turns;         /* may be zeroed at any time to restart the statistics */
    uint64_t cpu_ns;                 /* the thread's CPU clock at the last reading */
    uint64_t unread_ns;              /* time spent in turns since that reading */
};

int loop_init(struct loop *loop);   /* 0 or ERR_IO */
void loop_close(struct loop *loop); /* all connections, timers and hooks must be gone; frees the rest */
void loop_run(struct loop *loop);   /* until loop_stop */
void loop_stop(struct loop *loop);  /* from any thread */
/* One poll of at most timeout_ms (-1 = until something happens) and its turn. For blocking clients and tests. */
void loop_step(struct loop *loop, int64_t timeout_ms);

static inline uint64_t loop_now_ms(const struct loop *loop)
{
    return loop->now_ns / 1000000;
}
/* Returns true if the current turn has lasted longer than limit_ns. */
static inline bool loop_late(const struct loop *loop, uint64_t limit_ns)
{
    return clock_monotonic_ns() - loop->now_ns > limit_ns;
}

/* Call it after starting a libuv handle on loop->uv while the loop runs. Otherwise the handle may be polled late. */
void loop_uv_changed(struct loop *loop);

/* --- work on libuv's thread pool ---------------------------------------------------------------------------------- */

/* Embed it in its owner, and set both functions. `run` is called on a pool thread, then `done` on the loop. The work
 * cannot be canceled, so the owner must stay valid until `done`. */
struct loop_work {
    uv_work_t uv;
    void (*run)(struct loop_work *work);
    void (*done)(struct loop_work *work);
};
void loop_work_start(struct loop *loop, struct loop_work *work);

/* --- descriptors (struct loop_fd) --------------------------------------------------------------------------------- */

void loop_fd_watch(struct loop *loop, struct loop_fd *fd, int events); /* 0 = stop watching */
/* Stops watching the descriptor and closes it. No further event is delivered, even from the current poll. */
void loop_fd_close(struct loop *loop, struct loop_fd *fd);

/* --- timers: embedded, allocation-free, cheap to set and to stop (most of them never fire) ------------------------ */

struct loop_timer {
    struct heap_node node; /* key: monotonic ms */
    void (*fire)(struct loop_timer *timer);
};
void loop_timer_set(struct loop *loop, struct loop_timer *timer, uint64_t at_ms); /* may already be set */
void loop_timer_stop(struct loop *loop, struct loop_timer *timer);                /* no effect if not set */

/* --- hooks: run once a turn, in the order they were added --------------------------------------------------------- */

struct loop_hook {
    struct list node;
    /* Returns true if more work is ready, so that the next poll does not sleep. */
    bool (*run)(struct loop_hook *hook);
};
void loop_hook_add(struct loop *loop, struct loop_hook *hook);
void loop_hook_remove(struct loop *loop, struct loop_hook *hook);

/* Keeps the next poll from sleeping, because work remains for the next turn. Call it only on the loop's thread. */
void loop_again(struct loop *loop);

/* Wakes the loop for another turn. Any thread may call it. */
void loop_wake(struct loop *loop);

/* --- flushes: scheduled during a turn, run at its end ------------------------------------------------------------- */

struct loop_flush {
    struct list node;
    void (*run)(struct loop_flush *flush);
};
void loop_flush_init(struct loop_flush *flush, void (*run)(struct loop_flush *));
void loop_flush_schedule(struct loop *loop, struct loop_flush *flush);       /* repeated calls schedule it only once */
void loop_flush_schedule_first(struct loop *loop, struct loop_flush *flush); /* ahead of the other flushes */
void loop_flush_cancel(struct loop_flush *flush);

/* --- deferred calls: run after all callbacks of the turn, to free what those may still use ------------------------ */

struct loop_later {
    struct list node;
    void (*run)(struct loop_later *later);
};
void loop_later(struct loop *loop, struct loop_later *later, void (*run)(struct loop_later *));

#endif
