/* Builds a member from its parts: Raft on top of the WAL, and the watch hub and the core on top of the state
 * machine. The server, the simulator and the test fixtures all start members here, each with its own settings. */
#ifndef CORE_MEMBER_ASSEMBLE_H
#define CORE_MEMBER_ASSEMBLE_H

#include "core/member/marks.h"
#include "kv/watch/watch.h"
#include "raft/wal/wal.h"

/* The parts and settings of a member. The backend and the WAL must match (core/member/wal_match.h). */
struct assembly {
    struct wal *wal; /* open, and not yet used by another thread */
    const struct wal_contents *log;
    struct kv *kv;
    struct marks marks;   /* as the start procedure left them; the core finishes the repairs that they call for */
    struct core_env *env; /* jobs may be started from the first turn on */
    uint64_t now_ms;
    int64_t wall_ms;

    /* Settings. assemble() fills in the IDs, timeouts and Raft state from `core`, the WAL and the backend. */
    struct core_config core;
    struct raft_config raft;
    struct watch_config watch;
};

struct assembled {
    struct core *core; /* owns raft, and the assembly's kv */
    struct raft *raft;
    struct watch_hub *hub; /* the caller frees it, after the core */
};

/* Returns 0, or the error from reading the WAL with a heap-allocated *reason. After an error, nothing was created. */
int assemble(const struct assembly *assembly, struct assembled *out, char **reason);

#endif
