/* The repairs after which a member keeps its ID. Each orders its steps so that the inspection understands the state
 * after any of them. */
#include "base/failpoint.h"
#include "base/law.h"
#include "core/member/checkpoint.h"
#include "core/start/start_impl.h"
#include "raft/wal/snap_file.h"

static struct raft_conf_state conf_of(const struct kv *kv, struct arena *arena)
{
    struct raft_conf_state conf = {0};
    kv_conf_state(kv, arena, &conf.voters.ids, &conf.voters.count, &conf.learners.ids, &conf.learners.count);
    return conf;
}

static int write_snap_file(struct start *start, const struct kv *kv, struct raft_position at)
{
    if (at.index == 0) {
        return 0;
    }
    const struct start_settings *settings = &start->settings;
    struct arena arena = {0};
    struct buffer members = {0};
    const struct raft_conf_state conf = conf_of(kv, &arena);
    checkpoint_v2_json(kv, &members);
    const int error =
        snap_file_write(settings->log.fs, settings->snap_dir, at, &conf, buffer_bytes(&members), &start->why);
    buffer_free(&members);
    arena_free(&arena);
    return error;
}

/* Gives the WAL a checkpoint at the position of this database, whose .snap file must exist; without one, at index 0.
 * The old segments are set aside even if they are intact, so that the old state can be started again. */
static int rebase(struct start *start, const struct repair_record *record, const struct kv *kv, struct raft_position at,
                  bool drop_entries)
{
    const struct start_settings *settings = &start->settings;
    struct arena arena = {0};
    const struct raft_conf_state conf = at.index > 0 ? conf_of(kv, &arena) : (struct raft_conf_state){0};
    char *dir = NULL;
    CHECK(start->salvaged && start->wal == NULL && (at.index == 0 || kv_applied_index(kv) == at.index));
    int error = repair_log_make_dir(&settings->log, record, true, &dir);
    if (error == 0) {
        const struct wal_rebase to = {.at = at, .conf = &conf, .drop_entries = drop_entries, .damaged_dir = dir};
        error = wal_rebase(&start->salvage, &to, &start->why);
    }
    start_close_wal(start);
    free(dir);
    arena_free(&arena);
    return error;
}

static int record_repair(struct start *start, const struct repair_record **record)
{
    const struct start_files *files = &start->facts.files;
    CHECK(start->settings.self_heal != SELF_HEAL_OFF && files->may_repair && files->mixup == START_NO_MIXUP);
    CHECK(files->damage > START_INTACT && files->damage < START_WAL_END, "the member must know its term and vote");
    return start_begin_repair(start, record);
}

int start_rebase(struct start *start)
{
    const struct repair_record *record;
    CHECK(start->facts.files.gap_covered);
    int error = record_repair(start, &record);
    error = error != 0 ? error : write_snap_file(start, start->kv, start_applied(start));
    return error != 0 ? error : rebase(start, record, start->kv, start_applied(start), false);
}

/* The member applies the WAL again, to an empty database or to the spare one, and then compares the result with its
 * peers. Raft starts at the WAL's last checkpoint, so an empty database needs a WAL without checkpoints. */
int start_replay(struct start *start, bool from_spare)
{
    const struct start_files *files = &start->facts.files;
    const struct repair_record *record;
    CHECK(from_spare ? files->has_spare : files->wal_complete);
    int error = record_repair(start, &record);
    if (error == 0 && !from_spare && files->has_checkpoint) {
        error = start_salvage(start);
        error = error != 0 ? error : rebase(start, record, NULL, (struct raft_position){0}, false);
    }
    error = error != 0 ? error : start_note(start, ON_REPLAY);
    return error != 0 ? error : start_set_backend_aside(start, record, from_spare);
}

/* Whether the WAL's entries after a snapshot must be dropped, because the WAL has another entry at its position. If
 * that entry is lost, a lower term in the next one proves it too. A leader overwrites any wrong entries that stay. */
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
int start_install(struct start *start, struct kv *downloaded, struct raft_position at)
{
    const struct repair_record *record;
    const struct start_files *files = &start->facts.files;
    CHECK_LAW(9, !start->facts.survey.foreign, "a database is replaced only within one history");
    int error = record_repair(start, &record);
    /* This lists the peers for the next attempt. The old database may be the only other file that does. */
    error = error != 0 ? error : write_snap_file(start, downloaded, at);
    error = error != 0 ? error : start_note(start, ON_PEER_CHOSEN);
    error = error != 0 || CANARY(REBUILD_DELETES) ? error : start_set_backend_aside(start, record, false);
    FAILPOINT(healAfterStoreSetAside);
    error = error != 0 || CANARY(REBUILD_UNVERIFIED) ? error : start_note(start, ON_DOWNLOAD);
    error = error != 0 ? error : start_salvage(start);
    if (error == 0) {
        error = rebase(start, record, downloaded, at, contradicts(&start->salvage, at) || CANARY(REBUILD_DROPS_TAIL));
    }
    FAILPOINT(healAfterRebase);
    if (error == 0) {
        CHECK_LAW(8, files->backend_set_aside, "a peer's snapshot overwrites no database");
        CHECK_LAW(10, marks_say(files->marks, MEMBER_IS_UNVERIFIED), "a rebuilt database is compared before it serves");
        error = start->host->place(start, at, &start->why);
    }
    start->kv = error == 0 ? downloaded : NULL;
    return error;
}
