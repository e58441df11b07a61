/* The table of feature gates and the parser for --feature-gates. */
#include "server/config/feature_gates.h"

#include "base/text/gotext.h"
#include <ctype.h>

#define ALPHA "ALPHA"
#define BETA "BETA"

/* clang-format off */
const struct gate_info gates_table[GATE_COUNT] = {
    [GATE_ALL_ALPHA] = {"AllAlpha", ALPHA, false, "default for all alpha gates that are not set explicitly"},
    [GATE_ALL_BETA] = {"AllBeta", BETA, false, "default for all beta gates that are not set explicitly"},
    [GATE_COMPACT_HASH_CHECK] = {"CompactHashCheck", ALPHA, false,
        "the leader compares the members' compaction hashes every --compact-hash-check-time"},
    [GATE_FAST_LEASE_KEEP_ALIVE] = {"FastLeaseKeepAlive", BETA, true,
        "no effect: a lease keepalive never waits for entries that are unrelated to its lease"},
    [GATE_INITIAL_CORRUPT_CHECK] = {"InitialCorruptCheck", ALPHA, false,
        "a member compares its hash with its peers' before it serves requests"},
    [GATE_LEASE_CHECKPOINT] = {"LeaseCheckpoint", ALPHA, false,
        "write the remaining TTL of leases to the Raft log every 5 minutes, so that a leader change does not reset it"},
    [GATE_LEASE_CHECKPOINT_PERSIST] = {"LeaseCheckpointPersist", ALPHA, false,
        "no effect: lease checkpoints are always persisted; requires LeaseCheckpoint"},
    [GATE_PRIORITY_REQUEST] = {"PriorityRequest", ALPHA, false,
        "no effect: lease revocations are never rejected under load"},
    [GATE_SET_MEMBER_LOCAL_ADDR] = {"SetMemberLocalAddr", ALPHA, false,
        "use the first IP address in --initial-advertise-peer-urls as the source address of peer connections"},
    [GATE_STOP_GRPC_SERVICE_ON_DEFRAG] = {"StopGRPCServiceOnDefrag", ALPHA, false,
        "no effect: a member keeps serving requests during defragmentation"},
    [GATE_TXN_MODE_WRITE_WITH_SHARED_BUFFER] = {"TxnModeWriteWithSharedBuffer", BETA, true,
        "no effect: transactions never copy a buffer"},
};
/* clang-format on */

static char *trimmed(struct arena *arena, const char *text, size_t len)
{
    while (len > 0 && isspace((unsigned char)*text)) {
        text++;
        len--;
    }
    while (len > 0 && isspace((unsigned char)text[len - 1])) {
        len--;
    }
    return arena_printf(arena, "%.*s", (int)len, text);
}

static int find(const char *name)
{
    for (int i = 0; i < GATE_COUNT; i++) {
        if (strcmp(gates_table[i].name, name) == 0) {
            return i;
        }
    }
    return -1;
}

/* Parses one "Name=bool". */
static const char *read_one(struct arena *arena, const char *text, size_t len, int *gate, bool *on)
{
    const char *equals = memchr(text, '=', len);
    if (equals == NULL) {
        return arena_printf(arena, "missing bool value for %s", trimmed(arena, text, len));
    }
    const char *name = trimmed(arena, text, (size_t)(equals - text));
    const char *state = trimmed(arena, equals + 1, len - (size_t)(equals + 1 - text));
    const char *error = gotext_bool(arena, state, on);
    if (error != NULL) {
        return arena_printf(arena, "invalid value of %s=%s, err: %s", name, state, error);
    }
    *gate = find(name);
    return *gate >= 0 ? NULL : arena_printf(arena, "unrecognized feature gate: %s", name);
}

/* Applies AllAlpha or AllBeta to the gates that are not set yet. A later "AllAlpha=false" thus turns nothing off. */
static void switch_stage(struct gates *gates, enum gate all)
{
    for (int i = 0; i < GATE_COUNT; i++) {
        if (!gates->named[i] && strcmp(gates_table[i].stage, gates_table[all].stage) == 0) {
            gates->named[i] = true;
            gates->on[i] = gates->on[all];
        }
    }
}

const char *gates_add(struct arena *arena, struct gates *gates, const char *text)
{
    bool given[GATE_COUNT] = {false};
    for (const char *p = text; *p != '\0'; p += *p == ',') {
        size_t len = strcspn(p, ",");
        int gate = GATE_ALL_ALPHA;
        bool on = false;
        if (*trimmed(arena, p, len) != '\0') {
            const char *error = read_one(arena, p, len, &gate, &on);
            if (error != NULL) {
                return error;
            }
            gates->named[gate] = given[gate] = true;
            gates->on[gate] = on;
        }
        p += len;
    }
    for (enum gate all = GATE_ALL_ALPHA; all <= GATE_ALL_BETA; all++) {
        if (given[all]) {
            switch_stage(gates, all);
        }
    }
    return NULL;
}

bool gates_on(const struct gates *gates, enum gate gate)
{
    return gates->named[gate] ? gates->on[gate] : gates_table[gate].preset;
}
