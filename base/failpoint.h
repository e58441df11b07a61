/* Failpoints: named places where a chaos build can crash, sleep or fail, controlled as etcd's are with gofail
 * (docs/internals/failpoints.md). A failpoint has etcd's name if etcd has one at the same place.
 *
 * Outside a chaos build the macros evaluate nothing, so shipped binaries contain none of this.
 *
 * Thread: any. */
#ifndef BASE_FAILPOINT_H
#define BASE_FAILPOINT_H

#include "base/arena.h"
#include "base/bytes.h"

#ifdef KEDGE_CHAOS
/* The linker gathers the names in one section, so a failpoint is known before it is first reached. */
#define FAILPOINT_NAME(name)                                                                                           \
    ({                                                                                                                 \
        static const char *failpoint_name __attribute__((used, section("failpoint_names"))) = #name;                   \
        failpoint_name;                                                                                                \
    })
#define FAILPOINT(name) ((void)failpoint_hit(FAILPOINT_NAME(name), NULL))
#define FAILPOINT_IF(condition, name) ((condition) ? FAILPOINT(name) : (void)0)
/* True if the term is `return`. Then *reason is the term's value, which the caller frees. `reason` may be NULL. */
#define FAILPOINT_FAILS(name, reason) failpoint_hit(FAILPOINT_NAME(name), reason)
/* For a place on the event loop that holds up only one stream in etcd. Returns the milliseconds that the caller is to
 * wait instead of sleeping. */
#define FAILPOINT_DELAY_MS(name) failpoint_hit_without_sleep(FAILPOINT_NAME(name))
/* For a place that etcd has in its Raft loop and kedge has on another thread. While that thread sleeps here, the core
 * thread waits at FAILPOINT_AWAIT_STALL. */
#define FAILPOINT_STALL(name) failpoint_hit_and_stall(FAILPOINT_NAME(name))
#define FAILPOINT_AWAIT_STALL() failpoint_await_stall()
/* For a shortcut that must not bypass an enabled failpoint. */
#define FAILPOINTS_ENABLED(prefix) failpoint_any_enabled(prefix)
#else
#define FAILPOINT(name) ((void)0)
#define FAILPOINT_IF(condition, name) ((void)(false && (condition)))
#define FAILPOINT_FAILS(name, reason) false
#define FAILPOINT_DELAY_MS(name) 0
#define FAILPOINT_STALL(name) ((void)0)
#define FAILPOINT_AWAIT_STALL() ((void)0)
#define FAILPOINTS_ENABLED(prefix) false
#endif

bool failpoint_hit(const char *name, char **reason);
uint64_t failpoint_hit_without_sleep(const char *name);
void failpoint_hit_and_stall(const char *name);
void failpoint_await_stall(void);
bool failpoint_any_enabled(const char *prefix);

/* The next four functions return NULL on success, or an error text that lives as long as the arena. */

const char *failpoint_enable(struct arena *arena, const char *name, const char *terms);
/* "name=terms;name=terms". Enables none of them if one is invalid. */
const char *failpoint_enable_all(struct arena *arena, const char *text);
const char *failpoint_disable(const char *name);
/* *count is how often a term has run since the failpoint was enabled. */
const char *failpoint_status(struct arena *arena, const char *name, const char **terms, uint64_t *count);
bool failpoint_exists(const char *name);
/* The names in ascending order: the first one after `previous`, or NULL. Start with "". */
const char *failpoint_next(const char *previous);

/* A `panic` waits between these two calls, so that the client that enabled it gets a response first. */
void failpoint_hold_panics(void);
void failpoint_release_panics(void);

#endif
