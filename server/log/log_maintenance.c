/* Log messages for compaction and corruption checks, and defragmentation at startup. */
#include "server/log/log_maintenance.h"

#include "base/error.h"
#include "base/log.h"
#include "server/log/log_repair.h"

/* --- compaction --------------------------------------------------------------------------------------------------- */

/* The retention field, whose name depends on the compaction mode. */
static struct log_field retention(const struct config *config)
{
    return config->auto_compaction_period_ns != 0
               ? log_duration("compact-period", config->auto_compaction_period_ns)
               : log_int("revision-compaction-retention", config->auto_compaction_revisions);
}

static void log_compaction(const struct config *config, const struct core_event *note)
{
    bool periodic = config->auto_compaction_period_ns != 0;
    struct log_field revision = log_int("revision", note->revision), kept = retention(config);
    if (note->kind == CORE_EVENT_COMPACT_BEGIN) {
        log_info(periodic ? "starting auto periodic compaction" : "starting auto revision compaction", revision, kept);
    } else if (note->error == 0) {
        log_info(periodic ? "completed auto periodic compaction" : "completed auto revision compaction", revision, kept,
                 log_duration("took", note->took_ms * 1000000));
    } else {
        log_warn(periodic ? "failed auto periodic compaction" : "failed auto revision compaction", revision, kept,
                 log_str("error", error_text(note->error)));
    }
}

/* --- periodic corruption check ------------------------------------------------------------------------------------ */

static void log_difference(const struct core_event *note)
{
    struct log_field peer = log_hex("follower-peer-id", note->member);
    if (note->kind == CORE_EVENT_REVISION_AHEAD) {
        log_warn("revision from follower must be less than or equal to leader's",
                 log_int("leader-revision", note->own.current_revision),
                 log_int("follower-revision", note->other.current_revision), peer);
    } else if (note->kind == CORE_EVENT_COMPACT_AHEAD) {
        log_warn("compact revision from follower must be less than or equal to leader's",
                 log_int("leader-compact-revision", note->own.compact_revision),
                 log_int("follower-compact-revision", note->other.compact_revision), peer);
    } else {
        log_warn("same compact revision then hashes must match",
                 log_int("leader-compact-revision", note->own.compact_revision),
                 log_uint("leader-hash", note->own.hash),
                 log_int("follower-compact-revision", note->other.compact_revision),
                 log_uint("follower-hash", note->other.hash), peer);
    }
}

static void log_own_change(const struct core_event *note)
{
    log_warn("found hash mismatch", log_int("revision-1", note->own.hash_revision),
             log_int("compact-revision-1", note->own.compact_revision), log_uint("hash-1", note->own.hash),
             log_int("revision-2", note->other.hash_revision),
             log_int("compact-revision-2", note->other.compact_revision), log_uint("hash-2", note->other.hash));
}

/* --- initial corruption check ------------------------------------------------------------------------------------- */

static void log_initial_peer(const struct member *member, const struct core_event *note)
{
    struct log_field self = log_hex("local-member-id", member->id), peer = log_hex("remote-peer-id", note->member);
    struct log_field revision = log_int("local-member-revision", note->own.hash_revision);
    struct log_field compacted = log_int("local-member-compact-revision", note->own.compact_revision);
    struct log_field hash = log_uint("local-member-hash", note->own.hash);
    if (note->kind == CORE_EVENT_INITIAL_UNKNOWN) {
        log_warn("cannot fetch hash from remote peer", self, revision, compacted, hash, peer);
        return;
    }
    log_warn(note->kind == CORE_EVENT_INITIAL_DIFFERS ? "found different hash values from remote peer"
                                                      : "found different compact revision values from remote peer",
             self, revision, compacted, hash, peer, log_int("remote-peer-revision", note->other.current_revision),
             log_int("remote-peer-compact-revision", note->other.compact_revision),
             log_uint("remote-peer-hash", note->other.hash));
}

static void log_initial_end(const struct member *member, int error)
{
    if (error == 0) {
        log_info("initial corruption checking passed; no corruption", log_hex("local-member-id", member->id));
        return;
    }
    log_fatal(
        "checkInitialHashKV failed",
        log_str("error", error == ERR_CORRUPT ? "found data inconsistency with peers" : error_text(error)),
        log_hex("local-member-id", member->id),
        log_str(
            "advice",
            "this member's data differs from the other members', and either side may be wrong: compare its data "
            "directory with another member using `kedgeutl diff`, then stop the wrong members and replace them with "
            "`kedgectl member replace`; a copy of a wrong member is wrong too"));
}

/* --- compaction hash check ---------------------------------------------------------------------------------------- */

static void log_compaction_differs(const struct member *member, const struct core_event *note)
{
    log_error("Detected compaction hash mismatch", log_hex("leader-id", member->id),
              log_int("leader-revision", note->own.hash_revision),
              log_int("leader-compact-revision", note->own.compact_revision), log_uint("leader-hash", note->own.hash),
              log_uint("peer-hash", note->other.hash), log_hex("peer-ids", note->member),
              log_bool("quorum-exist", note->quorum));
}

static void log_event(const struct member *member, const struct core_event *note)
{
    switch (note->kind) {
    case CORE_EVENT_NONE:
        break;
    case CORE_EVENT_COMPACT_BEGIN:
    case CORE_EVENT_COMPACT_END:
        log_compaction(member->config, note);
        break;
    case CORE_EVENT_OWN_HASH_CHANGED:
        log_own_change(note);
        break;
    case CORE_EVENT_REVISION_AHEAD:
    case CORE_EVENT_COMPACT_AHEAD:
    case CORE_EVENT_HASH_DIFFERS:
        log_difference(note);
        break;
    case CORE_EVENT_DATA_CHECKED:
        log_info("finished peer corruption check", log_uint("number-of-peers-checked", note->count));
        break;
    case CORE_EVENT_INITIAL_BEGIN:
        log_info("starting initial corruption check", log_hex("local-member-id", member->id));
        break;
    case CORE_EVENT_INITIAL_DIFFERS:
    case CORE_EVENT_INITIAL_COMPACTED:
    case CORE_EVENT_INITIAL_UNKNOWN:
        log_initial_peer(member, note);
        break;
    case CORE_EVENT_INITIAL_END:
        log_initial_end(member, note->error);
        break;
    case CORE_EVENT_COMPACTIONS_BEGIN:
        log_info("starting compact hash check", log_hex("local-member-id", member->id),
                 log_duration("timeout", (5000 + 2 * member->config->election_timeout_ms) * 1000000));
        break;
    case CORE_EVENT_COMPACTIONS_CHECKED:
        log_info("finished compaction hash check", log_uint("number-of-hashes-checked", note->count));
        break;
    case CORE_EVENT_COMPACTION_SAME:
        log_info("successfully checked hash on whole cluster", log_uint("number-of-peers-checked", note->count),
                 log_int("revision", note->own.hash_revision), log_int("compactRevision", note->own.compact_revision));
        break;
    case CORE_EVENT_COMPACTION_SKIPPED:
        log_warn("skipped revision in compaction hash check; was not able to check all peers",
                 log_uint("number-of-peers-checked", note->count), log_int("revision", note->own.hash_revision),
                 log_int("compactRevision", note->own.compact_revision));
        break;
    case CORE_EVENT_COMPACTION_DIFFERS:
        log_compaction_differs(member, note);
        break;
    default:
        log_repair_event(member, note);
        break;
    }
}

void log_maintenance_write(const struct member *member)
{
    struct core_event note;
    while (core_take_event(member->core, &note)) {
        log_event(member, &note);
    }
}

/* --- defragmentation at startup ----------------------------------------------------------------------------------- */

static void defragmented(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)request;
    (void)response;
    if (error != 0 && error != ERR_STOPPED) {
        log_warn("failed to defragment the database", log_str("error", error_text(error)));
    }
}

/* etcd defragments before it serves requests. kedge does it in the background. */
static void defragment(const struct member *member)
{
    static struct core_request request;
    struct backend_stats stats = backend_stats(kv_backend(core_kv(member->core)));
    uint64_t threshold = member->config->defrag_threshold_mb, free_mb = 0;
    if (stats.size_bytes > stats.size_in_use_bytes) {
        free_mb = (stats.size_bytes - stats.size_in_use_bytes) >> 20;
    }
    if (threshold == 0) {
        return;
    }
    if (free_mb < threshold) {
        log_info("Skipping defragmentation", log_uint("current-db-size-bytes", stats.size_bytes),
                 log_uint("current-db-size-in-use-bytes", stats.size_in_use_bytes),
                 log_uint("bootstrap-defrag-threshold-megabytes", threshold));
        return;
    }
    log_info("defragmenting the database", log_uint("current-db-size-bytes", stats.size_bytes),
             log_uint("current-db-size-in-use-bytes", stats.size_in_use_bytes));
    request.done = defragmented;
    (void)core_defragment(member->core, &request);
}

void log_maintenance_begin(const struct member *member)
{
    const struct config *config = member->config;
    if (config->corrupt_check_ns > 0) {
        log_info("enabled corruption checking", log_hex("local-member-id", member->id),
                 log_duration("interval", config->corrupt_check_ns));
    }
    defragment(member);
}
