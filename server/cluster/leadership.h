/* Logs leader changes as etcd's raft logger does (logs.tsv), logs the effects of a full disk, and transfers leadership
 * before this member stops. */
#ifndef SERVER_CLUSTER_LEADERSHIP_H
#define SERVER_CLUSTER_LEADERSHIP_H

#include "server/cluster/peers.h"

enum leadership_disk { DISK_HAS_SPACE, DISK_FULL_DEGRADED, DISK_FULL_NEEDED };

struct leadership {
    struct peers *peers;
    uint64_t leader, term; /* as last logged */
    enum raft_role role;
    enum leadership_disk disk;                 /* state of this member's disk */
    uint64_t transfers_begun, transfers_ended; /* priority_status counters, as last logged */
    /* the leadership transfer at shutdown */
    struct core_request request;
    uint64_t begun_ns;
    uint64_t to;
    void (*left)(void *owner);
    void *owner;
};

void leadership_init(struct leadership *leadership, struct peers *peers);
/* Logs what changed in the last iteration of the core. */
void leadership_log(struct leadership *leadership);
/* If this member leads several voters, transfers leadership to the one with the highest priority, and among equals
 * to the one that has been connected longest. Waits at most the request timeout (limits.tsv "leader transfer timeout at
 * shutdown"). left is always called, possibly at once. */
void leadership_transfer_on_stop(struct leadership *leadership, void (*left)(void *owner), void *owner);

#endif
