/* Builds a member from its parts: Raft on top of the WAL, and the watch hub and the core on top of the state
 * machine. The server, the simulator and the test fixtures all start members here, each with its own settings. */
#ifndef CORE_MEMBER_ASSEMBLE_H
#define CORE_MEMBER_ASSEMBLE_H

#include "core/core.h"
#include "kv/watch/watch.h"
#include "raft/wal/wal.h"

/* What there is, and how it is to behave. Store and log are of one history (core/member/history.h). */
struct assembly {
    struct wal *wal; /* open; no other thread has it yet */
    const struct wal_contents *log;
    struct kv *kv;
    struct core_env *env; /* jobs may be started from the first turn on */
    uint64_t now_ms;
    int64_t wall_ms;

    /* Settings. Who the member is, its timeouts and where it stands are filled in from `core`, the log and the store. */
    struct core_config core;
    struct raft_config raft;
    struct watch_config watch;
};

struct assembled {
    struct core *core; /* owns raft, and the assembly's kv */
    struct raft *raft;
    struct watch_hub *hub; /* the caller's, freed after the core */
};

/* 0, or what reading the log failed with, and a heap text in *reason: then nothing was made. */
int assemble(const struct assembly *assembly, struct assembled *out, char **reason);

#endif
