/* Logs leader changes and disk-full states, and transfers leadership before shutdown. */
#include "server/cluster/leadership.h"

#include "base/error.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "core/priority.h"
#include <inttypes.h>
#include <stdio.h>

void leadership_init(struct leadership *leadership, struct peers *peers)
{
    *leadership = (struct leadership){.peers = peers};
}

static struct core *the_core(const struct leadership *leadership)
{
    return leadership->peers->member->core;
}

/* --- logging ------------------------------------------------------------------------------------------------------ */

static void log_role(uint64_t id, const struct raft_status *status)
{
    char text[128];
    snprintf(text, sizeof text, "%" PRIx64 " became %s at term %" PRIu64, id, raft_role_name(status->role),
             status->term);
    log_info(text, log_str("logger", "raft"));
}

static void log_leader(uint64_t id, uint64_t before, const struct raft_status *status)
{
    char text[160];
    if (status->leader == RAFT_NONE) {
        snprintf(text, sizeof text, "raft.node: %" PRIx64 " lost leader %" PRIx64 " at term %" PRIu64, id, before,
                 status->term);
    } else if (before == RAFT_NONE) {
        snprintf(text, sizeof text, "raft.node: %" PRIx64 " elected leader %" PRIx64 " at term %" PRIu64, id,
                 status->leader, status->term);
    } else {
        snprintf(text, sizeof text,
                 "raft.node: %" PRIx64 " changed leader from %" PRIx64 " to %" PRIx64 " at term %" PRIu64, id, before,
                 status->leader, status->term);
    }
    log_info(text, log_str("logger", "raft"));
}

static void log_disk_state(const struct leadership *leadership, enum leadership_disk disk)
{
    const char *path = leadership->peers->member->config->data_dir;
    if (disk == DISK_FULL_DEGRADED) {
        log_warn("no space left on this member's disk; it stands aside (accepts no new entries), and the cluster "
                 "continues without it",
                 log_str("data-dir", path), log_str("advice", "free disk space: the member catches up automatically"));
    } else if (disk == DISK_FULL_NEEDED) {
        log_warn("no space left on this member's disk, and the members with free space do not form a quorum; the "
                 "cluster rejects writes",
                 log_str("data-dir", path), log_str("advice", "free disk space: the alarm clears automatically"));
    } else {
        log_info("this member's disk has space again", log_str("data-dir", path));
    }
}

static void log_transfer_begun(uint64_t id, const struct priority_status *status)
{
    static const char *const messages[] = {
        [PRIORITY_HIGHER] = "transferring leadership to a member with a higher priority",
        [PRIORITY_ARBITER] = "transferring leadership because this member has priority 0",
        [PRIORITY_SLOW_DISK] = "transferring leadership to a member with a faster disk",
    };
    const struct priority_transfer *t = &status->last;
    if (t->reason == PRIORITY_SLOW_DISK) {
        log_warn(messages[t->reason], log_hex("local-member-id", id), log_hex("transferee-member-id", t->to),
                 log_str("reason", priority_reason_name(t->reason)),
                 log_duration("sync-time", t->sync_ms * UINT64_C(1000000)),
                 log_duration("transferee-sync-time", t->to_sync_ms * UINT64_C(1000000)),
                 log_str("advice", "check the disk of this member's WAL, and what else writes to it"));
    } else {
        log_info(messages[t->reason], log_hex("local-member-id", id), log_hex("transferee-member-id", t->to),
                 log_str("reason", priority_reason_name(t->reason)), log_uint("priority", status->priority),
                 log_uint("transferee-priority", t->to_priority));
    }
}

static void log_transfer_ended(const struct raft_status *status, int error, uint64_t took_ns)
{
    if (error != 0) {
        log_warn("leadership transfer failed", log_hex("local-member-id", status->id),
                 log_str("error", error_text(error)));
    } else {
        log_info("leadership transfer finished", log_hex("local-member-id", status->id),
                 log_hex("old-leader-member-id", status->id), log_hex("new-leader-member-id", status->leader),
                 log_duration("took", took_ns));
    }
}

/* Logs the transfers that the core starts automatically, because of leader priorities. */
static void log_transfers(struct leadership *leadership, const struct raft_status *status)
{
    const struct core *core = the_core(leadership);
    const struct priority_status *priority = priority_status(core);
    if (leadership->transfers_begun != priority->begun) {
        if (leadership->transfers_ended != leadership->transfers_begun) {
            /* One iteration ended a transfer and began the next. This member still leads, so the first one failed. */
            log_transfer_ended(status, ERR_TIMEOUT_LEADER_TRANSFER, 0);
            leadership->transfers_ended++;
        }
        leadership->transfers_begun = priority->begun;
        log_transfer_begun(status->id, priority);
    }
    if (leadership->transfers_ended != priority->ended) {
        leadership->transfers_ended = priority->ended;
        log_transfer_ended(status, priority->last.error, (core_now_ms(core) - priority->last.begun_ms) * 1000000);
    }
}

void leadership_log(struct leadership *leadership)
{
    struct raft_status status = core_raft_status(the_core(leadership));
    log_transfers(leadership, &status);
    if (status.role != leadership->role || status.term != leadership->term) {
        log_role(status.id, &status);
        leadership->role = status.role;
        leadership->term = status.term;
    }
    if (status.leader != leadership->leader) {
        log_leader(status.id, leadership->leader, &status);
        leadership->leader = status.leader;
    }
    enum leadership_disk disk = !status.full ? DISK_HAS_SPACE : status.degraded ? DISK_FULL_DEGRADED : DISK_FULL_NEEDED;
    if (disk != leadership->disk) {
        leadership->disk = disk;
        log_disk_state(leadership, disk);
    }
}

/* --- transfer at shutdown ----------------------------------------------------------------------------------------- */

static size_t voters(const struct kv *kv)
{
    size_t count, found = 0;
    const struct kv_member *members = kv_members(kv, &count);
    for (size_t i = 0; i < count; i++) {
        found += !members[i].learner;
    }
    return found;
}

static void over(struct leadership *leadership, int error)
{
    struct raft_status status = core_raft_status(the_core(leadership));
    log_transfer_ended(&status, error, clock_monotonic_ns() - leadership->begun_ns);
    leadership->left(leadership->owner);
}

static void transferred(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    over(request->owner, error);
}

void leadership_transfer_on_stop(struct leadership *leadership, void (*left)(void *owner), void *owner)
{
    struct core *core = the_core(leadership);
    struct raft_status status = core_raft_status(core);
    leadership->left = left;
    leadership->owner = owner;
    leadership->begun_ns = clock_monotonic_ns();
    if (status.role != RAFT_LEADER) {
        left(owner);
        return;
    }
    if (voters(core_kv(core)) < 2) {
        log_info("skipped leadership transfer for single voting member cluster", log_hex("local-member-id", status.id),
                 log_hex("current-leader-member-id", status.leader));
        left(owner);
        return;
    }
    leadership->to = priority_successor(core, peers_longest_connected(leadership->peers));
    log_info("leadership transfer starting", log_hex("local-member-id", status.id),
             log_hex("current-leader-member-id", status.leader), log_hex("transferee-member-id", leadership->to));
    leadership->request = (struct core_request){.done = transferred, .owner = leadership};
    int error = leadership->to == RAFT_NONE ? ERR_UNHEALTHY : core_transfer(core, &leadership->request, leadership->to);
    if (error != 0) {
        over(leadership, error);
    }
    loop_again(leadership->peers->member->loop);
}
