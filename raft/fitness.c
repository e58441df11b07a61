/* Encodes a member's fitness to lead for heartbeat responses. */
#include "raft/fitness.h"

/* Bits 0 to 6 hold the priority, XORed with the default so that 0 means the default. Bits 9 to 13 and those above the
 * sync time are reserved, and are ignored. */
enum { PRIORITY_MASK = 0x7f, UNHEALTHY = 1 << 7, HOLDS_TRANSFERS = 1 << 8, SYNC_SHIFT = 14 };

uint64_t raft_fitness_encode(struct raft_fitness fitness)
{
    uint64_t flags = (fitness.unhealthy ? UNHEALTHY : 0) | (fitness.holds_transfers ? HOLDS_TRANSFERS : 0);
    return (fitness.priority ^ RAFT_PRIORITY_DEFAULT) | flags | (uint64_t)fitness.sync_ms << SYNC_SHIFT;
}

struct raft_fitness raft_fitness_decode(uint64_t number)
{
    unsigned priority = (unsigned)(number & PRIORITY_MASK) ^ RAFT_PRIORITY_DEFAULT;
    return (struct raft_fitness){.priority = priority > RAFT_PRIORITY_MAX ? RAFT_PRIORITY_DEFAULT : priority,
                                 .sync_ms = (uint32_t)(number >> SYNC_SHIFT),
                                 .unhealthy = (number & UNHEALTHY) != 0,
                                 .holds_transfers = (number & HOLDS_TRANSFERS) != 0};
}
