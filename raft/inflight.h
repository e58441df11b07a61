/* The append messages that a leader has sent to one follower and that are not acknowledged yet, oldest first. This
 * bounds what can be lost or queued on a slow connection (limits.tsv "max inflight append messages"; the byte limit
 * is kedge's own). */
#ifndef RAFT_INFLIGHT_H
#define RAFT_INFLIGHT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef KEDGE_CHAOS
#define INFLIGHT_MESSAGES_MAX 32 /* docs/internals/failpoints.md says why */
#else
#define INFLIGHT_MESSAGES_MAX 512
#endif
#define INFLIGHT_BYTES_MAX ((size_t)64 << 20)

/* A zeroed struct is empty and valid. */
struct inflight {
    struct inflight_message {
        uint64_t last; /* index of its last entry */
        size_t bytes;
    } * ring;
    size_t head, count, capacity; /* capacity is a power of two */
    size_t bytes;
};

bool inflight_full(const struct inflight *f);
void inflight_add(struct inflight *f, uint64_t last, size_t bytes); /* not if full; `last` must increase */
void inflight_acknowledge(struct inflight *f, uint64_t index);      /* drops the messages that end at or before index */
void inflight_clear(struct inflight *f);
void inflight_free(struct inflight *f); /* leaves it empty and valid */

#endif
