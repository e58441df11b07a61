/* Feature gates: named switches set with etcd's --feature-gates. docs/reference/kedge.md describes them and is
 * generated from gates_table. */
#ifndef SERVER_CONFIG_FEATURE_GATES_H
#define SERVER_CONFIG_FEATURE_GATES_H

#include "base/arena.h"

enum gate {
    GATE_ALL_ALPHA, /* these two set all gates of their stage that are not set explicitly */
    GATE_ALL_BETA,
    GATE_COMPACT_HASH_CHECK,
    GATE_FAST_LEASE_KEEP_ALIVE,
    GATE_INITIAL_CORRUPT_CHECK,
    GATE_LEASE_CHECKPOINT,
    GATE_LEASE_CHECKPOINT_PERSIST,
    GATE_PRIORITY_REQUEST,
    GATE_SET_MEMBER_LOCAL_ADDR,
    GATE_STOP_GRPC_SERVICE_ON_DEFRAG,
    GATE_TXN_MODE_WRITE_WITH_SHARED_BUFFER,
    GATE_COUNT
};

struct gate_info {
    const char *name;
    const char *stage; /* "ALPHA", "BETA" */
    bool preset;
    const char *help;
};
extern const struct gate_info gates_table[GATE_COUNT];

struct gates {
    bool named[GATE_COUNT]; /* set explicitly, or by AllAlpha or AllBeta */
    bool on[GATE_COUNT];
};

/* Applies "Name=bool,..." on top of the earlier settings. The last value wins. Returns NULL or etcd's error. */
const char *gates_add(struct arena *arena, struct gates *gates, const char *text);
bool gates_on(const struct gates *gates, enum gate gate);

#endif
