/* Remembers the holders: hosts whose data has writes that this member's cluster lacks. A holder may have no open port,
 * or stay stopped, so the diagnosis cannot ask it. A host is remembered until it joins, or until an operator gives it
 * another member ID. One that the cluster does not list is forgotten HOLDER_UNLISTED_MS after it was last heard.
 *
 * Thread: the core's. Nothing here does I/O. */
#ifndef CORE_HEALTH_HOLDERS_H
#define CORE_HEALTH_HOLDERS_H

#include "core/health/vitals.pb-c.h"
#include "kv/kv.h"

#define HOLDER_UNLISTED_MS 600000 /* twice the longest pause of Kubernetes before it restarts a container */

enum { HOLDERS_MAX = 16, HOLDER_TEXT_BYTES = 256 };

/* The member that remembers. */
struct holders_cluster {
    const Kedgepb__History *description;
    const struct kv_member *members;
    size_t member_count;
    uint64_t now_ms;
};

struct holders {
    struct holder {
        uint64_t heard_ms; /* 0 = the slot is free */
        uint64_t address, member_id;
        bool restored, restored_writes; /* as in Link */
        bool has_writes;                /* the fields below are valid; they are those of Holder */
        bool runs_etcd, lists_cluster, replaceable;
        uint64_t history, last_term, last_index;
        int64_t revision;
        char name[HOLDER_TEXT_BYTES], config_file[HOLDER_TEXT_BYTES];
        char data_dir[HOLDER_TEXT_BYTES], wal_dir[HOLDER_TEXT_BYTES];
    } slots[HOLDERS_MAX];
};

/* A member that does not start has described its data. The notice may come from anyone, and is copied. */
void holders_note(struct holders *holders, const struct holders_cluster *cluster, const Kedgepb__HolderNotice *notice);
/* The same for a running member of another history. */
void holders_note_running(struct holders *holders, const struct holders_cluster *cluster,
                          const Kedgepb__History *other);
/* The member `from` starts on restored data, at this address (core/takeover.h). This is all that 0.3.0 tells. */
void holders_note_restored(struct holders *holders, const struct holders_cluster *cluster, uint64_t from,
                           uint64_t address, bool has_writes);
/* Whether etcd runs on other data at the peer URL of this expected member. */
void holders_note_etcd(struct holders *holders, const struct holders_cluster *cluster, uint64_t id, bool runs);

/* Forgets the hosts that have joined, were replaced, or have expired. It needs no description. */
void holders_update(struct holders *holders, const struct holders_cluster *cluster,
                    bool (*is_connected)(const void *arg, uint64_t id), const void *arg);
/* Sets `holders`, and `restored` and `restored_writes` in the links. The result is in the arena. */
void holders_report(const struct holders *holders, Kedgepb__Vitals *out, struct arena *arena);

#endif
