/* The load generator of check perf and check datascale. It puts random keys over many connections, with one request
 * in flight on each. All connections share one event loop. */
#ifndef CMD_KEDGECTL_CHECK_LOAD_H
#define CMD_KEDGECTL_CHECK_LOAD_H

#include "cmd/common/session.h"
#include "cmd/kedgectl/check/load_bar.h"

struct load_options {
    const char *prefix;    /* of all keys */
    size_t key_bytes;      /* after the prefix: a random number, then zero bytes */
    size_t value_bytes;    /* zero bytes */
    unsigned clients;      /* connections */
    unsigned rate;         /* puts per second, evenly paced; 0 = unlimited */
    uint64_t count;        /* total puts; 0 = until the time is up */
    uint64_t seconds;      /* 0 = until all are done */
    bool (*stopped)(void); /* polled in each loop iteration; true stops the load; may be NULL */
};

struct load_error {
    const char *text; /* in the call's arena */
    uint64_t count;
    struct load_error *next;
};

struct load_result {
    uint64_t good;
    double per_second, slowest_s, deviation_s; /* of the successful puts */
    struct load_error *errors;                 /* one per distinct message; NULL = none */
};

/* Runs the load and waits for the requests in flight. The progress bar counts seconds if there is a time limit, and
 * puts otherwise. */
struct load_result load_run(struct session *s, const struct load_options *options, struct load_bar *bar);

#define LOAD_OTHER_FILES 64
/* Raises the soft limit on open files if this many connections would exceed it. Returns how many of them fit. */
size_t load_allow_connections(size_t count);

#endif
