/* Repairs what heal_diagnose found. Each repair orders its steps so that the state after any of them is again one that
 * the diagnosis understands. */
#include "core/member/heal_impl.h"

#include "base/canary.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "core/member/checkpoint.h"
#include "raft/wal/snap_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* How long a database that was only marked as corrupt waits for a peer before it is verified again. A passing fault of
 * shared storage marks the databases of all members, and they must not wait for each other forever. */
#define MARK_PATIENCE_MS 10000

static int64_t now_ms(struct heal *heal)
{
    return heal->host->wall_ms(heal);
}

/* A repair of the WAL or of the hash may set the database aside. After a crash, the missing database continues that
 * repair, so that it does not count against the rate limit again. */
static enum repair_kind kind_of_missing_store(const struct heal *heal)
{
    struct repair_history history;
    repair_log_read(&heal->log, &history);
    const enum repair_kind kind = repair_history_unfinished(&history, REPAIR_HASH) != NULL  ? REPAIR_HASH
                                  : repair_history_unfinished(&history, REPAIR_WAL) != NULL ? REPAIR_WAL
                                                                                            : REPAIR_DATABASE;
    repair_history_free(&history);
    return kind;
}

static enum repair_kind kind_of(const struct heal *heal)
{
    return heal->damage >= HEAL_WAL_END         ? REPAIR_REPLACE
           : heal->damage == HEAL_STORE_DIFFERS ? REPAIR_HASH
           : heal->damage == HEAL_WAL_HOLE      ? REPAIR_WAL
           : heal->damage == HEAL_STORE_MISSING ? kind_of_missing_store(heal)
                                                : REPAIR_DATABASE;
}

/* --- results and the record --------------------------------------------------------------------------------------- */

static enum heal_result because(struct heal *heal, enum heal_result result, const char *why)
{
    free(heal->why);
    heal->why = mem_strdup(why);
    return result;
}

static enum heal_result failed(struct heal *heal, int error)
{
    heal->diagnosed = false;
    heal->error = error;
    return heal->why != NULL ? HEAL_FAILED : because(heal, HEAL_FAILED, error_text(error));
}

static void record_declined(struct heal *heal, enum repair_kind kind, const char *why)
{
    struct repair_record record = repair_record_of(kind, heal->self.node_id, now_ms(heal), why);
    record.state = REPAIR_DECLINED;
    (void)repair_log_append(&heal->log, &record); /* the host reports the reason in any case */
}

static bool allowed(struct heal *heal)
{
    return repair_log_allows(&heal->log, kind_of(heal), now_ms(heal));
}

static enum heal_result over_limit(struct heal *heal)
{
    return because(heal, HEAL_LIMIT, "too many repairs in 24 hours: the disk is probably failing");
}

static void report(struct heal *heal, const struct repair_record *record)
{
    if (heal->host->report != NULL) {
        heal->host->report(heal, record);
    }
}

/* Records the repair of the current damage as begun, once. */
static int begin(struct heal *heal, const struct repair_record **out)
{
    const enum repair_kind kind = kind_of(heal);
    struct repair_record *record = &heal->begun[kind];
    *out = record;
    if (record->state == REPAIR_BEGUN) {
        return 0;
    }
    struct repair_record begun = repair_record_of(kind, heal->self.node_id, heal->found_ms, heal->cause);
    int error = repair_log_begin(&heal->log, &begun);
    if (error == 0) {
        *record = begun;
        report(heal, record);
    }
    return error;
}

/* The data is in order, so every repair is over, including those that an earlier run began. */
static void finish_all(struct heal *heal)
{
    struct repair_history history;
    repair_log_read(&heal->log, &history);
    for (enum repair_kind kind = 0; kind < REPAIR_KINDS; kind++) {
        const struct repair_record *open =
            heal->begun[kind].state == REPAIR_BEGUN ? &heal->begun[kind] : repair_history_unfinished(&history, kind);
        if (open != NULL) {
            struct repair_record record = *open;
            if (kind == REPAIR_REPLACE && heal->wal != NULL && record.member_id == heal->self.node_id) {
                snprintf(record.cause, sizeof record.cause, "the WAL is back, so the member keeps its ID");
            }
            (void)repair_log_finish(&heal->log, &record, now_ms(heal)); /* the next start tries again */
            report(heal, &record);
        }
    }
    repair_history_free(&history);
}

static int set_marks(struct heal *heal, unsigned marks)
{
    int error = repair_marks_set(&heal->log, marks);
    heal->marks |= error == 0 ? marks : 0;
    return error;
}

static int clear_marks(struct heal *heal, unsigned marks)
{
    int error = repair_marks_clear(&heal->log, marks & heal->marks);
    heal->marks &= error == 0 ? ~marks : ~0U;
    return error;
}

/* --- setting files aside ------------------------------------------------------------------------------------------ */

struct listing {
    const char *part; /* of the names that are wanted */
    struct buffer names;
};

static void collect(void *arg, const char *name)
{
    struct listing *listing = arg;
    if (strstr(name, listing->part) != NULL) {
        buffer_append(&listing->names, name, strlen(name) + 1);
    }
}

static int set_files_aside(struct heal *heal, const struct repair_record *record, bool of_wal)
{
    const struct wal_fs *fs = heal->log.fs;
    const char *from = of_wal ? heal->wal_config.dir : heal->snap_dir;
    struct listing listing = {.part = of_wal ? ".wal" : ".snap"};
    char *dir = NULL;
    int listed = fs->list(fs, from, collect, &listing), error = listed == 0 || listed == -ENOENT ? 0 : ERR_IO;
    if (error == 0 && listing.names.len > 0) {
        error = repair_log_make_dir(&heal->log, record, of_wal, &dir);
    }
    for (size_t at = 0; error == 0 && at < listing.names.len;) {
        const char *name = (const char *)listing.names.data + at;
        error = repair_log_set_aside(&heal->log, from, name, dir);
        at += strlen(name) + 1;
    }
    free(dir);
    buffer_free(&listing.names);
    return error;
}

/* The marks that condemn the database go with it. */
static int set_store_aside(struct heal *heal, const struct repair_record *record, bool keep_spare)
{
    char *dir;
    heal_close_store(heal);
    int error = repair_log_make_dir(&heal->log, record, false, &dir);
    error = error != 0 ? error : heal->host->set_store_aside(heal, dir, keep_spare, &heal->why);
    free(dir);
    if (error == 0 && heal->damage == HEAL_STORE_DIFFERS) {
        error = set_marks(heal, REPAIR_MARK_REBUILT);
    }
    return error != 0 ? error : clear_marks(heal, REPAIR_MARK_DATABASE | REPAIR_MARK_HASH);
}

/* --- a new member ID ---------------------------------------------------------------------------------------------- */

static bool is_awaited(const struct heal *heal, const struct heal_cluster *cluster)
{
    return cluster->id != 0 && cluster->id != heal->self.node_id && cluster->learner && !cluster->started;
}

/* REPAIR_MARK_LOST covers the time in which the old data is incomplete, and REPAIR_MARK_JOINING the time in which the
 * directory is empty. With either, the member never bootstraps. */
static int discard_old_data(struct heal *heal)
{
    const struct repair_record *record;
    heal_close_log(heal);
    int error = begin(heal, &record);
    error = error != 0 ? error : set_marks(heal, REPAIR_MARK_LOST);
    error = error != 0 ? error : set_store_aside(heal, record, false);
    FAILPOINT(healAfterStoreSetAside);
    error = error != 0 ? error : set_files_aside(heal, record, false);
    error = error != 0 ? error : set_files_aside(heal, record, true);
    error = error != 0 ? error : set_marks(heal, REPAIR_MARK_JOINING);
    return error != 0 ? error : clear_marks(heal, ~(unsigned)(REPAIR_MARK_JOINING | REPAIR_MARK_PROMOTE));
}

static enum heal_result join(struct heal *heal, const struct heal_cluster *cluster)
{
    if (!cluster->quorum) {
        return because(heal, HEAL_WAIT,
                       "a learner was added for this member, but no quorum of the cluster confirms it");
    }
    const bool new_member = heal->damage == HEAL_EMPTY && heal->joins;
    if (heal->damage < HEAL_WAL_END) {
        heal->damage = HEAL_REMOVED;
    }
    struct wal *wal;
    int error = new_member ? 0 : discard_old_data(heal);
    const struct wal_metadata ids = {cluster->id, cluster->cluster_id};
    error = error != 0 ? error : wal_create(&heal->wal_config, ids, NULL, 0, NULL, &wal, &heal->why);
    if (error != 0) {
        return failed(heal, error);
    }
    wal_abandon(wal);
    finish_all(heal);
    heal->self = ids;
    error = clear_marks(heal, REPAIR_MARK_JOINING);
    return error != 0 ? failed(heal, error) : HEAL_JOINED;
}

/* The ID that an earlier run asked to have replaced. */
static uint64_t asked_id(struct heal *heal)
{
    struct repair_history history;
    repair_log_read(&heal->log, &history);
    const struct repair_record *record = repair_history_unfinished(&history, REPAIR_REPLACE);
    const uint64_t id = record != NULL && record->member_id != 0 ? record->member_id : heal->self.node_id;
    repair_history_free(&history);
    return (heal->marks & REPAIR_MARK_ASKED) != 0 ? id : 0;
}

static enum heal_result ask_for_replacement(struct heal *heal, const struct heal_cluster *cluster)
{
    const uint64_t old_id = cluster->id != 0 ? cluster->id : asked_id(heal);
    if (old_id == 0) {
        return because(heal, HEAL_STOP, "the cluster has no member with this member's peer URLs");
    }
    if (!cluster->quorum) {
        return because(heal, HEAL_WAIT, "the other members have no quorum");
    }
    if (!allowed(heal)) {
        return over_limit(heal);
    }
    const struct repair_record *record;
    /* A WAL that is missing may come back, with its volume or the right --wal-dir. Then nothing is lost. */
    const unsigned lost = heal->damage == HEAL_WAL_MISSING ? 0 : REPAIR_MARK_LOST;
    const unsigned marks = lost | REPAIR_MARK_ASKED | (cluster->id != 0 && !cluster->learner ? REPAIR_MARK_PROMOTE : 0);
    heal->self = (struct wal_metadata){old_id, cluster->cluster_id};
    int error = begin(heal, &record);
    error = error != 0 || (heal->marks & marks) == marks ? error : set_marks(heal, marks);
    if (error != 0) {
        return failed(heal, error);
    }
    heal->damage = heal->damage == HEAL_EMPTY ? HEAL_ENTRIES_LOST : heal->damage;
    error = heal->host->replace(heal, old_id, &heal->why);
    if (error == 0) {
        return because(heal, HEAL_WAIT, "the cluster has replaced this member, which is about to join");
    }
    return error == ERR_AGAIN ? HEAL_WAIT : HEAL_STOP;
}

/* The planted bug: the member starts over with an empty WAL under its old ID. */
static enum heal_result keep_old_id(struct heal *heal, struct heal_cluster cluster)
{
    cluster.quorum = true;
    return join(heal, &cluster);
}

/* The cluster knows a started member with this member's peer URLs. If that member's data is not here, it is lost. */
static void note_earlier_run(struct heal *heal, const struct heal_cluster *cluster)
{
    if (heal->damage == HEAL_EMPTY) {
        heal->known_as_started = true;
        free(heal->cause);
        heal->cause = mem_printf("member %" PRIx64 " has already been bootstrapped, but its data directory is empty",
                                 cluster->id);
    } else if (heal->damage == HEAL_REMOVED && cluster->quorum && cluster->id != heal->self.node_id) {
        /* The data is an old copy, or comes from a second bootstrap with the original flags. */
        heal->damage = HEAL_ENTRIES_LOST;
        free(heal->cause);
        heal->cause = mem_printf("the data is that of a removed member, not of its replacement %" PRIx64, cluster->id);
    }
}

static enum heal_result replace_member(struct heal *heal)
{
    struct heal_cluster cluster = {0};
    const int error = heal->host->look(heal, &cluster, &heal->why);
    if (error == 0 && is_awaited(heal, &cluster) && (cluster.quorum || heal->damage != HEAL_EMPTY || !heal->joins)) {
        return join(heal, &cluster);
    }
    if (error == 0 && cluster.started) {
        note_earlier_run(heal, &cluster);
    }
    if (heal->damage == HEAL_REMOVED || (heal->damage == HEAL_EMPTY && !heal->known_as_started)) {
        heal->damage = HEAL_INTACT;
        return HEAL_READY;
    }
    if (CANARY(OLD_ID_KEPT) && error == 0 && cluster.id != 0) {
        return keep_old_id(heal, cluster);
    }
    if (error != 0 && error != ERR_AGAIN) {
        return HEAL_STOP;
    }
    if (error == 0 && cluster.id != 0 && !cluster.started && !cluster.learner && cluster.id != heal->self.node_id) {
        return because(heal, HEAL_STOP,
                       "the cluster expects a new voting member with these peer URLs, which must start with an empty "
                       "data directory");
    }
    if (heal->mode != SELF_HEAL_REPLACE) {
        return because(heal, HEAL_STOP,
                       "the member may have lost its vote or entries that it acknowledged, so it needs a new ID");
    }
    return error != 0 ? HEAL_WAIT : ask_for_replacement(heal, &cluster);
}

/* --- the same member ID ------------------------------------------------------------------------------------------- */

/* Gives the salvaged WAL a checkpoint at the position of this database. */
static int rebase(struct heal *heal, const struct repair_record *record, const struct kv *kv, struct raft_position at,
                  bool drop_entries)
{
    struct arena arena = {0};
    struct buffer members = {0};
    struct raft_conf_state conf = {0};
    char *dir = NULL;
    kv_conf_state(kv, &arena, &conf.voters.ids, &conf.voters.count, &conf.learners.ids, &conf.learners.count);
    checkpoint_v2_json(kv, &members);
    int error = heal->salvage.damage == NULL ? 0 : repair_log_make_dir(&heal->log, record, true, &dir);
    if (error == 0 && at.index > 0) {
        error = snap_file_write(heal->log.fs, heal->snap_dir, at, &conf, buffer_bytes(&members), &heal->why);
    }
    if (error == 0) {
        const struct wal_rebase to = {.at = at, .conf = &conf, .drop_entries = drop_entries, .damaged_dir = dir};
        error = wal_rebase(&heal->salvage, &to, &heal->why);
    }
    heal_close_log(heal);
    free(dir);
    buffer_free(&members);
    arena_free(&arena);
    return error;
}

/* Opens the rebased WAL. The database stays open, so it is not verified again. */
static enum heal_result reopen_log(struct heal *heal)
{
    int error = wal_open_inspect(&heal->wal_config, &heal->wal, &heal->contents, &heal->why);
    if (error != 0) {
        heal->wal = NULL;
        return failed(heal, error);
    }
    heal->damage = HEAL_INTACT;
    return HEAL_READY;
}

/* Whether the database has everything that the hole took, and belongs to the same history as the rest of the WAL. */
static bool covers_hole(const struct heal *heal, struct raft_position *at)
{
    const struct wal_salvage *salvage = &heal->salvage;
    const struct kv_stats stats = kv_stats(heal->kv);
    const uint64_t logged_term = wal_salvage_term(salvage, stats.applied_index);
    *at = (struct raft_position){stats.applied_index, stats.applied_term != 0 ? stats.applied_term : logged_term};
    return at->index + 1 >= salvage->first_index && at->index >= salvage->snapshot.index &&
           (at->term != 0 || at->index == 0) && (logged_term == 0 || logged_term == at->term);
}

static enum heal_result repair_log_locally(struct heal *heal, struct raft_position at)
{
    const struct repair_record *record;
    int error = begin(heal, &record);
    error = error != 0 ? error : rebase(heal, record, heal->kv, at, false);
    return error != 0 ? failed(heal, error) : reopen_log(heal);
}

/* The member applies the WAL again, to an empty database or to the spare one. */
static enum heal_result replay(struct heal *heal, bool keep_spare)
{
    const struct repair_record *record;
    int error = begin(heal, &record);
    error = error != 0 ? error : set_store_aside(heal, record, keep_spare);
    heal->diagnosed = false;
    return error != 0 ? failed(heal, error) : because(heal, HEAL_WAIT, "the database is set aside");
}

/* Entries after a snapshot are void if the WAL has another entry at its position. If that entry is lost, a lower term
 * in the next one proves the same; otherwise the entries stay, and a leader overwrites them if they are wrong. */
static bool contradicts(const struct wal_salvage *salvage, struct raft_position at)
{
    if (at.index >= salvage->last_index) {
        return true;
    }
    const uint64_t term = wal_salvage_term(salvage, at.index);
    return term != 0 ? term != at.term : wal_salvage_term(salvage, at.index + 1) < at.term;
}

/* The WAL is rebased before the database is placed. In the other order, a crash could leave a database that is ahead
 * of the WAL, which would cost the member its ID. */
static enum heal_result install(struct heal *heal, struct kv *fetched, struct raft_position at)
{
    const struct repair_record *record;
    int error = begin(heal, &record);
    error = error != 0 ? error : set_store_aside(heal, record, false);
    FAILPOINT(healAfterStoreSetAside);
    if (error == 0 && !heal->salvaged) {
        heal_close_log(heal);
        error = wal_salvage(&heal->wal_config, &heal->salvage, &heal->why);
        heal->salvaged = error == 0;
    }
    if (error == 0) {
        error = rebase(heal, record, fetched, at, contradicts(&heal->salvage, at) || CANARY(REBUILD_DROPS_TAIL));
    }
    FAILPOINT(healAfterRebase);
    error = error != 0 ? error : heal->host->place(heal, at, &heal->why);
    if (error != 0) {
        return failed(heal, error);
    }
    heal->kv = fetched;
    return reopen_log(heal);
}

static uint64_t needed_index(const struct heal *heal)
{
    if (!heal->salvaged) {
        return heal->contents.snapshot.index;
    }
    const struct wal_salvage *salvage = &heal->salvage;
    return salvage->first_index > salvage->snapshot.index ? salvage->first_index - 1 : salvage->snapshot.index;
}

static bool log_is_complete(const struct heal *heal)
{
    return heal->wal != NULL && heal->contents.first_index == 1;
}

static enum heal_result without_peer(struct heal *heal, int error)
{
    if (error != ERR_AGAIN && error != ERR_ABSENT && error != ERR_NOT_CAPABLE) {
        return failed(heal, error);
    }
    if (error != ERR_AGAIN && log_is_complete(heal)) {
        return replay(heal, false);
    }
    const bool only_marked = heal->damage == HEAL_STORE_CORRUPT && (heal->marks & REPAIR_MARK_DATABASE) != 0;
    if (only_marked && !heal->doubts_mark && (error != ERR_AGAIN || now_ms(heal) - heal->found_ms > MARK_PATIENCE_MS)) {
        heal->doubts_mark = true;
        heal->diagnosed = false;
        return HEAL_WAIT;
    }
    return error == ERR_AGAIN ? HEAL_WAIT : HEAL_STOP;
}

static enum heal_result rebuild_from_peer(struct heal *heal)
{
    struct heal_cluster cluster = {0};
    int error = heal->host->look(heal, &cluster, &heal->why);
    if (error == 0 && is_awaited(heal, &cluster)) {
        return join(heal, &cluster); /* an operator has replaced the member in the meantime */
    }
    if (!allowed(heal)) {
        return over_limit(heal);
    }
    struct raft_position at;
    struct kv *fetched;
    error = error != 0 ? error : heal->host->fetch(heal, needed_index(heal), &at, &fetched, &heal->why);
    return error != 0 ? without_peer(heal, error) : install(heal, fetched, at);
}

static enum heal_result repair(struct heal *heal)
{
    if (heal->damage >= HEAL_WAL_END) {
        return replace_member(heal);
    }
    struct raft_position at;
    if (heal->damage == HEAL_WAL_HOLE && covers_hole(heal, &at) && allowed(heal)) {
        return repair_log_locally(heal, at);
    }
    if (heal->damage == HEAL_STORE_CORRUPT && heal->wal != NULL && allowed(heal)) {
        const bool has_spare = heal->host->has_spare != NULL && heal->host->has_spare(heal);
        if (has_spare || log_is_complete(heal)) {
            return replay(heal, has_spare);
        }
    }
    return rebuild_from_peer(heal);
}

/* --- the procedure ------------------------------------------------------------------------------------------------ */

static int diagnose(struct heal *heal)
{
    heal->found_ms = heal->found_ms != 0 ? heal->found_ms : now_ms(heal);
    int error = heal_diagnose(heal);
    heal->diagnosed = error == 0;
    if (error == 0 && heal->doubts_mark && heal->kv != NULL && (heal->marks & REPAIR_MARK_DATABASE) != 0) {
        record_declined(heal, REPAIR_DATABASE, "no peer can replace the database, and it passed its verification");
        heal->kept_store = true;
        error = clear_marks(heal, REPAIR_MARK_DATABASE);
    }
    return error;
}

static enum heal_result step(struct heal *heal)
{
    free(heal->why);
    heal->why = NULL;
    int error = heal->diagnosed ? 0 : diagnose(heal);
    if (error != 0) {
        return failed(heal, error);
    }
    return heal->damage == HEAL_INTACT ? HEAL_READY : repair(heal);
}

enum heal_result heal_run(struct heal *heal)
{
    enum heal_result result = step(heal);
    /* A step that changed what there is to diagnose need not wait. The bound guards against a host that loops. */
    for (int steps = 0; steps < 4 && result == HEAL_WAIT && !heal->diagnosed; steps++) {
        result = step(heal);
    }
    if (result == HEAL_READY) {
        /* Without a WAL there is no data that the marks could describe. */
        int error = clear_marks(heal, heal->wal == NULL ? ~0U : REPAIR_MARK_JOINING | REPAIR_MARK_ASKED);
        if (error != 0) {
            return failed(heal, error);
        }
        finish_all(heal);
    } else if (result != HEAL_JOINED && heal->why == NULL) {
        because(heal, result, "no other member can help");
    }
    if (result == HEAL_STOP || result == HEAL_LIMIT) {
        record_declined(heal, kind_of(heal), heal->why);
    }
    return result;
}

void heal_free(struct heal *heal)
{
    heal_close_log(heal);
    free(heal->cause);
    free(heal->why);
    heal->cause = heal->why = NULL;
}
