/* Members' transports in one process: each on a port of its own of one loop, with what they heard kept for the test. */
#ifndef TESTS_SUPPORT_PEER_FIXTURE_H
#define TESTS_SUPPORT_PEER_FIXTURE_H

#include "base/net/listener.h"
#include "base/os/clock.h"
#include "raft/peer/peer.h"
#include "tests/support/pause.h"

#define PEER_FIXTURE_CLUSTER UINT64_C(0x45f4d005b8294f66)

struct peer_fixture;

struct peer_fixture_member {
    struct peer_fixture *bed;
    uint64_t id;
    struct listener listener;
    struct http1_options options;
    struct peer_transport *transport;
    char url[160];
    bool gone;

    /* heard */
    struct raft_message last; /* without entries */
    uint64_t messages, by_type[32], entries, entry_bytes, last_entry;
    unsigned unreachable, reported_ok, reported_failed, removed;
    uint64_t removed_id; /* is answered as removed */
    unsigned conflicts;
    uint64_t conflict_with; /* the last description; a member describes itself with its ID */

    /* images */
    int begin_error, done_error;
    bool hold, slow; /* hold: peer_snapshot_done is the test's; slow: takes one piece at a time */
    struct peer_snapshot *snapshot;
    struct buffer snapshot_bytes;
    unsigned begun, finished, aborted;
};

struct peer_fixture {
    struct loop loop;
    struct peer_fixture_member members[3];
    size_t count;
    const char *version;
};

void peer_fixture_open(struct peer_fixture *bed, size_t count); /* ids 1…count; transports know nobody yet */
void peer_fixture_close(struct peer_fixture *bed);
void peer_fixture_introduce(struct peer_fixture *bed, size_t a, size_t b); /* a learns of b */
void peer_fixture_listen(struct peer_fixture_member *m);                   /* on its old port, if it had one */
void peer_fixture_deafen(struct peer_fixture_member *m);                   /* closes port and connections */
void peer_fixture_run(struct peer_fixture *bed, uint64_t ms);
/* Runs until the condition holds; false after ms and as many turns of the loop as fit into them. */
#define peer_fixture_until(bed, ms, condition)                                                                         \
    ({                                                                                                                 \
        struct pause limit_ = pause_of(ms);                                                                            \
        bool holds_;                                                                                                   \
        limit_.turns = (ms) / 5;                                                                                       \
        while (!(holds_ = (condition)) && pause_lasts(&limit_)) {                                                      \
            loop_step(&(bed)->loop, 5);                                                                                \
        }                                                                                                              \
        holds_;                                                                                                        \
    })
/* Runs until streams stand both ways between a and b. */
bool peer_fixture_connected(struct peer_fixture *bed, size_t a, size_t b);

/* A source of `size` bytes, a pattern that depends on the place. */
struct peer_fixture_source {
    struct peer_source source;
    uint64_t size, at;
    size_t chunk;    /* at most so many at once; 0 = no limit */
    bool starving;   /* says "not yet" */
    uint64_t broken; /* fails at this place; 0 = never */
    unsigned closed;
};
void peer_fixture_source(struct peer_fixture_source *s, uint64_t size);
uint8_t peer_fixture_pattern(uint64_t at);

#endif
