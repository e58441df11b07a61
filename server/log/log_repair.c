/* Log messages for the decisions of the core's self-repair. */
#include "server/log/log_repair.h"

#include "base/error.h"
#include "base/log.h"

#define DIFFERENCE_ADVICE                                                                                              \
    "unless one member repairs itself, compare them with `kedgeutl diff`, stop the wrong one, and replace it with "    \
    "`kedgectl member replace`; a copy of the wrong member is wrong too"

static void log_founder_check(const struct member *member, const struct core_event *event)
{
    struct log_field self = log_hex("local-member-id", member->id), peer = log_hex("remote-peer-id", event->member);
    if (event->error == 0) {
        log_info("a running peer confirmed that this member has not started before", self, peer);
    } else {
        log_warn("ignoring a running peer until it confirms that this member has not started before", self, peer,
                 log_str("error", error_text(event->error)));
    }
}

static void log_history_file(const struct member *member, const struct core_event *event)
{
    struct log_field self = log_hex("local-member-id", member->id), dir = log_str("wal-dir", member->wal_dir);
    struct log_field history = log_hex("history", core_history(member->core));
    if (event->error == 0) {
        log_info("recorded this member's cluster history", self, history, dir);
    } else {
        log_warn("failed to write the cluster history file; will retry", self, history, dir,
                 log_str("error", error_text(event->error)));
    }
}

static void log_difference(const struct member *member, const struct core_event *event)
{
    struct log_field self = log_hex("local-member-id", member->id), count = log_uint("majority-size", event->count);
    struct log_field hash = log_uint("local-member-hash", event->own.hash);
    struct log_field revision = log_int("local-member-revision", event->own.hash_revision);
    struct log_field their_hash = log_uint("majority-hash", event->other.hash);
    struct log_field their_revision = log_int("majority-revision", event->other.hash_revision);
    if (event->kind == CORE_EVENT_COMPARE_DIFFERS) {
        log_error("this member's hash differs from the majority's", self, hash, revision, their_hash, their_revision,
                  count, log_str("differs-in", event->reason));
        return;
    }
    log_fatal("this member's hash differs from the majority's again after its database was rebuilt", self, hash,
              revision, their_hash, their_revision, count,
              log_str("advice",
                      "kedge does not rebuild it again, because the cause is faulty memory or a bug; keep the "
                      "data directory as evidence, check the machine, and replace this member with "
                      "`kedgectl member replace`"));
}

static void log_comparison(const struct member *member, const struct core_event *event)
{
    struct log_field self = log_hex("local-member-id", member->id);
    switch (event->kind) {
    case CORE_EVENT_COMPARE_BEGIN:
        log_info("comparing this member's hash with the other members'", self, log_str("reason", event->reason));
        break;
    case CORE_EVENT_COMPARE_AGREES:
        log_info("this member's hash agrees with the majority's", self, log_uint("hash", event->own.hash),
                 log_int("revision", event->own.hash_revision), log_uint("agreeing-peers", event->count));
        break;
    case CORE_EVENT_COMPARE_DIFFERS:
    case CORE_EVENT_REBUILD_FAILED:
        log_difference(member, event);
        break;
    case CORE_EVENT_COMPARE_CONFLICT:
        log_error("another member's data differs from this member's", self, log_hex("remote-peer-id", event->member),
                  log_str("differs-in", event->reason), log_int("revision", event->own.hash_revision),
                  log_uint("local-member-hash", event->own.hash), log_uint("remote-peer-hash", event->other.hash),
                  log_str("advice", DIFFERENCE_ADVICE));
        break;
    case CORE_EVENT_BACKEND_CONFIRMED:
        log_info("other members have confirmed this member's database, so it counts as an independent copy", self);
        break;
    case CORE_EVENT_REBUILD_HELD:
        log_error("serving no clients, because the rebuilt database differs from another member's", self,
                  log_str("advice", "start the members that are down, so that a majority can decide; otherwise "
                                    "stop this member and replace it with `kedgectl member replace`"));
        break;
    case CORE_EVENT_COMPARE_UNDECIDED:
        log_warn("cannot tell whether this member's hash is right", self, log_str("reason", event->reason),
                 log_bool("will-retry", event->error == ERR_AGAIN));
        break;
    case CORE_EVENT_ALARM_CLEARED:
        log_info("cleared a CORRUPT alarm because the hashes agree after a rebuild or restore", self,
                 log_hex("alarm-member-id", event->member));
        break;
    case CORE_EVENT_ALARM_KEPT:
        log_warn("a CORRUPT alarm stays active after the rebuild", self, log_hex("alarm-member-id", event->member),
                 log_str("reason", event->reason),
                 log_str("advice", "compare the members with `kedgectl endpoint hashkv --cluster`, and run `kedgectl "
                                   "alarm disarm` once they agree"));
        break;
    default:
        break;
    }
}

void log_repair_event(const struct member *member, const struct core_event *event)
{
    struct log_field self = log_hex("local-member-id", member->id);
    switch (event->kind) {
    case CORE_EVENT_FOUNDER_CHECKED:
        log_founder_check(member, event);
        break;
    case CORE_EVENT_HISTORY_FILED:
        log_history_file(member, event);
        break;
    case CORE_EVENT_REPLACE_REFUSED:
        log_warn("not replacing a member that asked for it", self, log_hex("old-member-id", event->member),
                 log_str("reason", event->reason));
        break;
    case CORE_EVENT_REPLACE_REMOVED:
        log_warn("removed a member that asked to be replaced", self, log_hex("old-member-id", event->member));
        break;
    case CORE_EVENT_REPLACE_ADDED:
        log_info("added a learner to replace the removed member", self, log_hex("new-member-id", event->member));
        break;
    case CORE_EVENT_PROMOTING:
        log_info("this learner has caught up; proposing its promotion", self);
        break;
    case CORE_EVENT_PROMOTED:
        log_info("this member was promoted to a voting member", self);
        break;
    default:
        log_comparison(member, event);
        break;
    }
}
