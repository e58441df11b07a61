/* Turns a data directory into facts, and changes no data. An intact WAL and database are read once, and stay open. */
#include "base/error.h"
#include "core/member/history_file.h"
#include "core/start/start_impl.h"
#include "kv/cluster/lineage.h"

#include <inttypes.h>

/* Records the damage, unless a more severe one is known. Takes ownership of `cause`. */
static void found(struct start *start, enum start_damage damage, char *cause)
{
    if (damage <= start->facts.files.damage) {
        free(cause);
        return;
    }
    free(start->cause);
    start->facts.files.damage = damage;
    start->cause = cause;
}

/* Frees `reason`. */
static int failed(struct start *start, enum start_subject subject, int error, char *reason)
{
    start_because(start, reason != NULL ? reason : error_text(error));
    start->subject = subject;
    free(reason);
    return error;
}

/* The marks that this start must honor. With --self-heal=off or --force-new-cluster, the operator wants the data as it
 * is. But only --force-new-cluster overrides the marks for lost entries. */
static struct marks binding_marks(const struct start *start)
{
    const struct marks marks = start->facts.files.marks;
    if (start_forces(&start->settings, marks) && start->facts.files.has_wal) {
        return (struct marks){0};
    }
    return start->settings.self_heal == SELF_HEAL_OFF ? marks_without_repairs(marks) : marks;
}

/* --- the WAL ------------------------------------------------------------------------------------------------------ */

int start_salvage(struct start *start)
{
    if (start->salvaged) {
        return 0;
    }
    char *reason = NULL;
    start_close_wal(start);
    const int error = wal_salvage(&start->settings.wal, &start->salvage, &reason);
    start->salvaged = error == 0;
    return error == 0 ? 0 : failed(start, START_OF_WAL, error, reason);
}

/* Opening the WAL reads only the segments since the last checkpoint. If a WAL repair was interrupted, its gap may be in
 * an older segment, so this reads them all. */
static void resume_wal_repair(struct start *start)
{
    struct wal_salvage salvage;
    if (start->settings.self_heal == SELF_HEAL_OFF || !start_is_unfinished(start, REPAIR_WAL, NULL) ||
        wal_salvage(&start->settings.wal, &salvage, NULL) != 0) {
        return;
    }
    if (salvage.damage == NULL || !salvage.end_intact || !salvage.has_metadata) {
        wal_salvage_free(&salvage);
        return;
    }
    start_close_wal(start);
    start->salvage = salvage;
    start->salvaged = true;
    found(start, START_WAL_GAP, mem_strdup(salvage.damage));
}

static int open_wal(struct start *start)
{
    struct start_files *files = &start->facts.files;
    char *reason = NULL;
    int error = wal_open_inspect(&start->settings.wal, &start->wal, &start->contents, &reason);
    if (error == 0) {
        files->self = start->contents.metadata;
        return 0;
    }
    start->wal = NULL;
    start_close_wal(start);
    if (error != ERR_ABSENT && error != ERR_CORRUPT_DATA) {
        return failed(start, START_OF_WAL, error, reason);
    }
    error = error == ERR_ABSENT ? error : start_salvage(start);
    if (error != 0) {
        free(reason);
        return error == ERR_ABSENT ? 0 : error;
    }
    const struct wal_salvage *salvage = &start->salvage;
    files->self = salvage->has_metadata ? salvage->metadata : files->self;
    found(start, salvage->end_intact && salvage->has_metadata ? START_WAL_GAP : START_WAL_END,
          reason != NULL ? reason : mem_strdup(error_text(ERR_CORRUPT_DATA)));
    return 0;
}

/* Whether the WAL alone can rebuild the database. A restored WAL starts at index 1 too, but lacks the restored data. */
static bool wal_is_complete(const struct start *start)
{
    struct wal_salvage all;
    if (start->wal == NULL || start->contents.first_index == 1) {
        return start->wal != NULL;
    }
    if (wal_salvage(&start->settings.wal, &all, NULL) != 0) {
        return false;
    }
    const bool complete =
        all.damage == NULL && all.end_intact && all.first_index == 1 && !all.has_first_term_checkpoint;
    wal_salvage_free(&all);
    return complete;
}

/* --- the database ------------------------------------------------------------------------------------------------- */

/* A missing database is normal in two cases: a first start creates it after the WAL, and a replay sets it aside. */
static bool may_lack_backend(const struct start *start)
{
    const bool replays = start->settings.self_heal == SELF_HEAL_OFF || start->contents.last_term <= 1 ||
                         marks_say(start->facts.files.marks, MEMBER_REPLAYED);
    return !start->facts.files.has_wal || (start->wal != NULL && start->contents.first_index == 1 && replays);
}

static int open_backend(struct start *start)
{
    struct start_files *files = &start->facts.files;
    const struct marks marks = files->has_wal ? binding_marks(start) : (struct marks){0};
    if (marks_say(marks, MEMBER_HASH_DIFFERS)) {
        found(start, START_BACKEND_DIFFERS,
              start_recorded_cause(start, REPAIR_HASH, "the hash differs from the majority's"));
        return 0;
    }
    if (marks_say(marks, MEMBER_FOUND_CORRUPTION) && !start->facts.reverifying) {
        found(start, START_BACKEND_CORRUPT,
              start_recorded_cause(start, REPAIR_DATABASE, "the last run found corruption"));
        return 0;
    }
    char *reason = NULL;
    const int error = start->host->open_backend(start, false, &start->kv, &reason);
    if (error == 0) {
        return 0;
    }
    start->kv = NULL;
    if (error == ERR_CORRUPT_DATA) {
        found(start, START_BACKEND_CORRUPT, mem_strdup(reason != NULL ? reason : error_text(error)));
    } else if (error == ERR_NOT_CAPABLE) {
        files->etcd_backend = true;
    } else if (error != ERR_ABSENT) {
        return failed(start, START_OF_BACKEND, error, reason);
    } else if (!may_lack_backend(start)) {
        found(start, START_BACKEND_MISSING, mem_strdup("the database is missing"));
    }
    free(reason);
    return 0;
}

/* --- comparing the WAL and the database --------------------------------------------------------------------------- */

struct raft_position start_applied(const struct start *start)
{
    const struct kv_stats stats = kv_stats(start->kv);
    const uint64_t logged_term = wal_salvage_term(&start->salvage, stats.applied_index);
    return (struct raft_position){stats.applied_index, stats.applied_term != 0 ? stats.applied_term : logged_term};
}

/* Whether the database has applied all entries lost in the gap, and has the same history as the rest of the WAL. */
static bool covers_gap(const struct start *start)
{
    const struct wal_salvage *salvage = &start->salvage;
    const struct raft_position at = start_applied(start);
    const uint64_t logged_term = wal_salvage_term(salvage, at.index);
    return at.index + 1 >= salvage->first_index && at.index >= salvage->snapshot.index &&
           (at.term != 0 || at.index == 0) && (logged_term == 0 || logged_term == at.term);
}

static void compare_positions(struct start *start)
{
    struct start_files *files = &start->facts.files;
    const uint64_t applied = kv_applied_index(start->kv);
    const uint64_t last = start->salvaged ? start->salvage.last_index : start->contents.last_index;
    if (start->salvaged) {
        files->gap_covered = covers_gap(start);
    } else {
        files->agreement = wal_match_check(start->kv, &start->contents, start->wal);
        files->snapshot_pending = start->contents.snapshot.index > applied && !start->snapshot_tried;
    }
    if (last < applied) {
        found(start, START_WAL_OLD,
              mem_printf("the WAL ends at index %" PRIu64 ", but the database has applied index %" PRIu64, last,
                         applied));
    } else if (files->agreement == WAL_MATCH_LOG_BEGINS_ABOVE) {
        found(start, START_BACKEND_OLD,
              mem_printf("the WAL starts at index %" PRIu64 ", but the database has applied only index %" PRIu64,
                         start->contents.first_index, applied));
    } else if (files->agreement != WAL_MATCH_OK && files->mixup == START_NO_MIXUP) {
        files->mixup = START_OTHER_HISTORY;
    }
}

static void describe_backend(struct start *start)
{
    struct start_files *files = &start->facts.files;
    size_t members;
    kv_members(start->kv, &members);
    files->stored = start_stored_ids(start->kv);
    files->self = files->self.node_id == 0 ? files->stored : files->self;
    files->has_keys = kv_revision(start->kv) > 1;
    if (!files->has_wal && files->stored.node_id == 0 && kv_applied_index(start->kv) == 0 && !files->has_keys) {
        start_close_backend(start); /* an older release's first start ended before it created the WAL */
        return;
    }
    files->backend_intact = true;
    files->has_peers = members > 1;
    const struct kv_member *own = kv_member(start->kv, files->self.node_id);
    const bool just_restored = files->has_keys && own != NULL && own->client_url_count == 0;
    files->apart =
        start->settings.initial_count > 1 && (members == 1 || just_restored) && start->forced.last_index == 0;
    start_find_mixup(&start->settings, start->kv, files);
    if (files->has_wal) {
        compare_positions(start);
    }
}

/* A full disk can take a mark, which is an empty file, and still refuse the record of its cause. */
static const char *cause_of_marks(struct marks marks)
{
    if (marks_say(marks, MEMBER_KEEPS_WRITES)) {
        return "this member has bootstrapped a second cluster";
    }
    if (!marks_say(marks, MEMBER_HAS_DIVERGED)) {
        return "the WAL lacks acknowledged entries";
    }
    return marks_say(marks, MEMBER_LOST_ENTRIES) ? "this member's cluster history differs from its peers'"
                                                 : "a start with --force-new-cluster was interrupted";
}

static void apply_marks(struct start *start)
{
    const struct start_files *files = &start->facts.files;
    const struct marks marks = binding_marks(start);
    const bool empty = !files->has_wal && files->damage == START_INTACT;
    const bool removed = start->kv != NULL && kv_member_removed(start->kv, files->self.node_id);
    /* The cluster that it was joining may be gone. Another one then neither contacts it nor knows its ID as removed. */
    const bool still_joining = files->has_wal && start->contents.last_index == 0 && !start->joined;
    const bool may_rejoin = start->settings.self_heal != SELF_HEAL_OFF && !start_forces(&start->settings, files->marks);
    if (marks_say(marks, MEMBER_NEEDS_NEW_ID) ||
        (empty && (marks_say(marks, MEMBER_IS_JOINING) || marks_say(marks, MEMBER_ASKED)))) {
        found(start, START_ENTRIES_LOST, start_recorded_cause(start, REPAIR_REPLACE, cause_of_marks(marks)));
    } else if (empty) {
        found(start, START_EMPTY, mem_strdup("the data directory is empty"));
    } else if (files->damage == START_INTACT && may_rejoin &&
               (removed || still_joining || files->apart || marks_say(marks, MEMBER_MUST_ASK_PEERS))) {
        found(start, START_OUTCAST, mem_strdup(REPAIR_CAUSE_PLANNED));
    }
}

/* Collects the facts that are needed only to choose a repair. */
static void describe_damage(struct start *start)
{
    struct start_files *files = &start->facts.files;
    const bool of_backend = files->damage >= START_BACKEND_CORRUPT && files->damage <= START_BACKEND_DIFFERS;
    files->wal_complete = of_backend && wal_is_complete(start);
    files->has_spare = of_backend && start->host->has_spare != NULL && start->host->has_spare(start);
    files->may_repair = repair_log_allows(&start->settings.log, start_repair_kind(start), start->host->wall_ms(start));
    start_collect_urls(start);
    files->has_peers = files->backend_intact ? files->has_peers : start->urls.count > 0 || start->settings.discovers;
}

static int describe(struct start *start)
{
    struct start_files *files = &start->facts.files;
    const struct start_settings *settings = &start->settings;
    uint64_t file_id = 0;
    files->wal_intact = start->wal != NULL;
    files->has_checkpoint = start->contents.first_index > 1;
    if (start->kv != NULL) {
        describe_backend(start);
    }
    if (!files->has_wal && (files->backend_intact || files->etcd_backend || files->damage != START_INTACT)) {
        found(start, START_WAL_MISSING, mem_printf("no WAL found in %s", settings->wal.dir));
    }
    int error = start_inspect_takeover(start);
    if (error != 0) {
        return failed(start, START_OF_DIRECTORY, error, NULL);
    }
    apply_marks(start);
    error = files->damage == START_EMPTY ? 0 : history_file_read(settings->wal.fs, settings->wal.dir, &file_id);
    if (error != 0) {
        return failed(start, START_OF_WAL, error, NULL);
    }
    files->history = start->kv != NULL ? kv_history_of(start->kv, file_id, files->self.node_id) : file_id;
    files->unused = !files->has_keys && start->wal != NULL && start_is_unused(start->wal, &start->contents);
    files->failed_bootstrap = files->unused && settings->joins && !start->is_new;
    if (files->damage != START_INTACT || files->mixup != START_NO_MIXUP) {
        describe_damage(start);
    }
    return 0;
}

int start_inspect(struct start *start)
{
    struct start_files *files = &start->facts.files;
    start_close_wal(start);
    *files = (struct start_files){0};
    int error = marks_read(&start->settings.log, &files->marks);
    if (error != 0) {
        return failed(start, START_OF_DIRECTORY, error, NULL);
    }
    error = open_wal(start);
    if (start->wal != NULL) {
        resume_wal_repair(start);
    }
    files->has_wal = start->wal != NULL || start->salvaged;
    /* If another process has the WAL, it normally has the database too, and that is the more useful error. */
    if (start->kv == NULL && (error == 0 || error == ERR_LOCKED)) {
        const int backend_error = open_backend(start);
        error = backend_error != 0 ? backend_error : error;
    }
    return error != 0 ? error : describe(start);
}
