/* How fit a member is to lead. Each follower reports its fitness in its heartbeat responses, in a field that etcd
 * ignores there (reject_hint). A member that reports nothing has the default priority and an unknown sync time.
 *
 * Raft uses only the priority, and only for timing and to choose a transferee, so a wrong report cannot affect safety.
 * core/priority.c decides when leadership should move. */
#ifndef RAFT_FITNESS_H
#define RAFT_FITNESS_H

#include "raft/raft.h"

#define RAFT_PRIORITY_ARBITER 0 /* campaigns after all other members */
#define RAFT_PRIORITY_DEFAULT 50
#define RAFT_PRIORITY_MAX 100

struct raft_fitness {
    unsigned priority;
    uint32_t sync_ms;     /* the mean time until an entry is durable on this member; 0 = unknown */
    bool unhealthy;       /* it would not serve clients well as the leader */
    bool holds_transfers; /* it transferred leadership recently, so no leader should do so now */
};

/* Sets what this member reports from now on. */
void raft_set_fitness(struct raft *r, struct raft_fitness fitness);
/* The last fitness that another member reported. False if this member is not the leader, or has had no heartbeat
 * response from that member in this term. */
bool raft_fitness_of(const struct raft *r, uint64_t id, struct raft_fitness *out);
/* raft_status.durable_index, cheap enough for every event-loop iteration. */
uint64_t raft_durable_index(const struct raft *r);

/* The wire form. Every number decodes to a valid fitness, and 0 to the default. */
uint64_t raft_fitness_encode(struct raft_fitness fitness);
struct raft_fitness raft_fitness_decode(uint64_t number);

#endif
