/* The operating system of a whole member that runs inside a fuzz target (member_fixture.h). The linker replaces every
 * function NAME for which member_system.c or member_storage.c defines __wrap_NAME, in the targets tests/fuzz/member_*.
 *
 * - Time is virtual, and random numbers come from a fixed seed.
 * - No thread is started. A thread's function is called when it has jobs, and returns where it would wait for more.
 * - Every address becomes a Unix socket in a private directory, named after its port. An input therefore cannot reach
 *   anything outside the process, whatever URL it gives to the member. */
#ifndef TESTS_SUPPORT_MEMBER_SYSTEM_H
#define TESTS_SUPPORT_MEMBER_SYSTEM_H

#include "base/bytes.h"

/* The threads of all members, as bits. "Worker" includes the builder and the backup threads; "pool" is libuv's. */
enum member_threads { MEMBER_LOG = 1, MEMBER_STORE = 2, MEMBER_WORKER = 4, MEMBER_POOL = 8, MEMBER_AUDIT = 16 };

struct member_system {
    uint64_t now_ns;        /* the monotonic clock; the wall clock follows it */
    uint64_t read_ns;       /* how long each read of the clock takes; a large value makes every turn late */
    unsigned paused;        /* enum member_threads that do no work for now */
    uint64_t paused_member; /* only that member's threads are paused; 0 = those of all. The pool is shared. */
    bool exiting;           /* the pool works without member_system_work, because the server waits for it at its end */
    const char *dir;        /* private; it is emptied after each input */
};
extern struct member_system member_system;

void member_system_open(void);
void member_system_close(void);

/* Lets each thread that is not paused do all its jobs. Returns whether any had one. */
bool member_system_work(void);

/* Call once, when all members listen. Accepted connections then get a TCP address, and the certificate below. */
void member_system_intercept_accepts(void);
/* Non-blocking sockets, which the caller closes. connect returns -1 if nothing listens. `common_name`, unless its data
 * is NULL, makes the connection count as TLS with such a client certificate; an empty name means no certificate. */
int member_system_connect(int port, struct bytes common_name);
int member_system_listen(int port);

/* Called when an event loop would sleep for up to timeout_ms (-1 = for ever), as kedge's blocking client does. */
extern void (*member_system_sleep)(int timeout_ms);

/* --- member_storage.c: the WAL and the backend are in memory ------------------------------------------------------ */

#define MEMBER_CLUSTER_ID 0xc

void member_storage_open(void);
void member_storage_close(void);

#endif
