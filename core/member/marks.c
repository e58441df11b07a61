/* The table of the marks, and their files. */
#include "core/member/marks.h"

#include "base/canary.h"
#include "base/check.h"
#include "core/fence.h"
#include <errno.h>
#include <stdlib.h>

/* --- the table ---------------------------------------------------------------------------------------------------- */

#define NEW_DATA (ON_FOUNDING | ON_JOINING | ON_BOOTSTRAP_DISCARDED)
#define NEW_START (NEW_DATA | ON_FORCING)
#define BINDS (1U << 31) /* see marks_without_repairs */

/* The names are part of the data directory's format. One sync writes marks in the order of these rows. */
static const struct mark {
    struct mark_text text;
    unsigned set_by, cleared_by; /* enum mark_event */
    unsigned answers;            /* enum mark_question */
} table[] = {
    {{"repair-database", "has found its database corrupt"},
     .set_by = ON_CORRUPTION,
     .cleared_by = NEW_START | ON_DATABASE_SET_ASIDE | ON_DATABASE_VERIFIED,
     .answers = MEMBER_FOUND_CORRUPTION},
    {{"repair-hash", "has a database that differs from the majority's"},
     .set_by = ON_HASH_MISMATCH,
     .cleared_by = NEW_START | ON_DATABASE_SET_ASIDE,
     .answers = MEMBER_HASH_DIFFERS | MEMBER_IS_UNFIT_FOR_ETCD},
    {{"repair-lost", "has lost entries that it had acknowledged, so it must never vote under its ID again"},
     .set_by = ON_LOSS,
     .cleared_by = NEW_START,
     .answers = MEMBER_LOST_ENTRIES | MEMBER_NEEDS_NEW_ID | BINDS | MEMBER_IS_UNFIT_FOR_ETCD},
    {{"repair-removed", "was removed from the cluster"},
     .set_by = ON_REMOVAL,
     .cleared_by = NEW_START,
     .answers = MEMBER_WAS_REMOVED | MEMBER_MUST_ASK_PEERS},
    {{"repair-asked", "has asked to be replaced"},
     .set_by = ON_ASKING,
     .cleared_by = NEW_START | ON_RUNNING,
     .answers = MEMBER_ASKED | BINDS},
    {{"repair-joining", "is giving up its old data, so it must not bootstrap a cluster"},
     .set_by = ON_LEAVING,
     .cleared_by = ON_FOUNDING | ON_BOOTSTRAP_DISCARDED | ON_FORCING | ON_RUNNING,
     .answers = MEMBER_IS_JOINING | BINDS},
    {{"repair-promote", "replaces a voter, and promotes itself"},
     .set_by = ON_REPLACING_VOTER,
     .cleared_by = ON_FOUNDING | ON_FORCING | ON_PROMOTION,
     .answers = MEMBER_PROMOTES_SELF},
    {{"repair-rebuilt", "has rebuilt its database, and must compare it with its peers'"},
     .set_by = ON_REPLAY | ON_DOWNLOAD,
     .cleared_by = NEW_DATA | ON_HASH_MATCH,
     .answers = MEMBER_IS_UNVERIFIED},
    {{"repair-replayed", "has rebuilt its database from its own files"},
     .set_by = ON_REPLAY,
     .cleared_by = NEW_DATA | ON_HASH_MATCH | ON_PEER_CHOSEN,
     .answers = MEMBER_REPLAYED},
    {{"repair-conflict", "has met a member of another history in its last run"},
     .set_by = ON_CONFLICT,
     .cleared_by = NEW_START | ON_RUNNING,
     .answers = MEMBER_MET_OTHER_HISTORY | MEMBER_MUST_ASK_PEERS},
    {{"repair-forced", "has used `--force-new-cluster`, and ignores the flag until it has started without it"},
     .set_by = ON_FORCE_USED,
     .cleared_by = ON_FORCING | ON_FORCE_RELEASED,
     .answers = MEMBER_WAS_FORCED},
    {{"repair-diverged", "has writes that its peers lack"},
     .set_by = ON_DIVERGENCE,
     .cleared_by = NEW_START,
     .answers =
         MEMBER_HAS_DIVERGED | MEMBER_NEEDS_NEW_ID | MEMBER_MET_OTHER_HISTORY | BINDS | MEMBER_IS_UNFIT_FOR_ETCD},
    {{"restore-overtaken", "was restored, but the cluster has moved on without that restore"},
     .set_by = ON_OVERTAKEN,
     .cleared_by = NEW_START,
     .answers = MEMBER_WAS_OVERTAKEN | MEMBER_MET_OTHER_HISTORY | MEMBER_MUST_ASK_PEERS},
    {{"restore-warned", "has met the leader of another history, which had no learner for it"},
     .set_by = ON_WARNING,
     .cleared_by = NEW_START | ON_RUNNING | ON_EARLY_LEARNER,
     .answers = MEMBER_WAS_WARNED},
    {{"restore-reconsider", "has restarted in order to join a restore"},
     .set_by = ON_RECONSIDERING,
     .cleared_by = NEW_START | ON_RUNNING | ON_HISTORY_ADOPTED,
     .answers = MEMBER_RECONSIDERED | MEMBER_MUST_ASK_PEERS},
    {{"repair-keep", "has bootstrapped a second cluster, which has writes"},
     .set_by = ON_UNSEEN_WRITES,
     .cleared_by = NEW_START,
     .answers = MEMBER_KEEPS_WRITES},
    {{"repair-dismissed", "was dismissed by a recovery, and never runs on this data again"},
     .set_by = ON_DISMISSAL,
     .cleared_by = NEW_START,
     .answers = MEMBER_WAS_DISMISSED | MEMBER_MET_OTHER_HISTORY | MEMBER_MUST_ASK_PEERS},
};
#define MARKS (sizeof table / sizeof table[0])

static unsigned answering(unsigned question)
{
    unsigned bits = 0;
    for (size_t i = 0; i < MARKS; i++) {
        bits |= (unsigned)((table[i].answers & question) != 0) << i;
    }
    return bits;
}

bool marks_say(struct marks marks, enum mark_question question)
{
    return (marks.private_bits & answering(question)) != 0;
}

struct marks marks_without_repairs(struct marks marks)
{
    return (struct marks){marks.private_bits & answering(BINDS)};
}

struct mark_text marks_explain(const struct marks *marks, enum mark_question question)
{
    const unsigned bits = answering(question) & (marks != NULL ? marks->private_bits : ~0U);
    CHECK(bits != 0);
    return table[__builtin_ctz(bits)].text;
}

struct marks marks_after(struct marks marks, unsigned events)
{
    events &= CANARY(OVERTAKEN_FORGOTTEN) ? ~(unsigned)ON_OVERTAKEN : ~0U;
    for (size_t i = 0; i < MARKS; i++) {
        if ((table[i].set_by & events) != 0) {
            marks.private_bits |= 1U << i;
        } else if ((table[i].cleared_by & events) != 0) {
            marks.private_bits &= ~(1U << i);
        }
    }
    return marks;
}

/* --- the files ---------------------------------------------------------------------------------------------------- */

static void collect(void *marks, const char *name)
{
    for (size_t i = 0; i < MARKS; i++) {
        ((struct marks *)marks)->private_bits |= (unsigned)(strcmp(table[i].text.file, name) == 0) << i;
    }
}

int marks_read(const struct repair_log *log, struct marks *out)
{
    *out = (struct marks){0};
    if (log->fs == NULL) {
        return 0;
    }
    char *dir = mem_printf("%s/member", log->data_dir);
    const int error = log->fs->list(log->fs, dir, collect, out);
    free(dir);
    out->private_bits &= CANARY(DISMISSAL_FORGOTTEN) ? ~answering(MEMBER_WAS_DISMISSED) : ~0U;
    return error == -ENOENT ? 0 : repair_log_error(error);
}

static int change_file(const struct wal_fs *fs, const char *dir, const char *name, bool set)
{
    char *path = mem_printf("%s/%s", dir, name);
    struct wal_file *file;
    int error = set ? fs->open(fs, path, WAL_FS_WRITE | WAL_FS_CREATE, &file) : fs->unlink(fs, path);
    if (set && error == 0) {
        fs->close(file);
    }
    free(path);
    return !set && error == -ENOENT ? 0 : error;
}

static int change_files(const struct repair_log *log, unsigned bits, bool set)
{
    if (log->fs == NULL || bits == 0) {
        return 0;
    }
    char *dir;
    int error = repair_log_make_subdir(log->fs, log->data_dir, "member", &dir);
    for (size_t i = 0; i < MARKS && error == 0; i++) {
        error = (bits & 1U << i) != 0 ? change_file(log->fs, dir, table[i].text.file, set) : 0;
    }
    error = error != 0 ? error : log->fs->sync_dir(log->fs, dir);
    free(dir);
    return repair_log_error(error);
}

int marks_note(const struct repair_log *log, struct marks *known, unsigned events)
{
    const struct marks none = {0}, all = {~0U};
    const unsigned set = marks_after(none, events).private_bits, cleared = ~marks_after(all, events).private_bits;
    CHECK(set == 0 || cleared == 0, "one sync must not both set and clear marks: a crash could keep only the removal");
    if (known == NULL) {
        return change_files(log, set | cleared, set != 0);
    }
    const struct marks after = marks_after(*known, events);
    const int error = change_files(log, after.private_bits ^ known->private_bits, set != 0);
    if (error == 0) {
        *known = after;
    }
    return error;
}

/* --- what every host does for its running core -------------------------------------------------------------------- */

/* The events are in order, because the later marks alone would let the next start drop writes. */
static const struct {
    enum repair_kind repair;
    unsigned events[3];
} damages[] = {
    [CORE_DAMAGE_LOG] = {REPAIR_WAL, {0}},
    [CORE_DAMAGE_DATABASE] = {REPAIR_DATABASE, {ON_CORRUPTION}},
    [CORE_DAMAGE_HASH] = {REPAIR_HASH, {ON_HASH_MISMATCH}},
    [CORE_DAMAGE_DIVERGED] = {REPAIR_REPLACE, {ON_DIVERGENCE, ON_LOSS}},
    [CORE_DAMAGE_UNSEEN_WRITES] = {REPAIR_REPLACE, {ON_UNSEEN_WRITES, ON_DIVERGENCE, ON_LOSS}},
    [CORE_DAMAGE_LOST_ENTRIES] = {REPAIR_REPLACE, {ON_LOSS}},
};

enum repair_kind marks_repair_for(enum core_damage damage)
{
    return damages[damage].repair;
}

int marks_note_damage(const struct repair_log *log, enum core_damage damage, uint64_t member_id, int64_t wall_ms,
                      const char *cause)
{
    for (size_t i = 0; i < sizeof damages->events / sizeof damages->events[0]; i++) {
        const int error = marks_note(log, NULL, damages[damage].events[i]);
        if (error != 0) {
            return error;
        }
    }
    const struct repair_record record = repair_record_of(damages[damage].repair, member_id, wall_ms, cause);
    (void)repair_log_append(log, &record);
    return 0;
}

void marks_note_removal(const struct repair_log *log, enum self_heal self_heal)
{
    if (self_heal != SELF_HEAL_OFF) {
        (void)marks_note(log, NULL, ON_REMOVAL);
    }
}

void marks_note_repair(const struct repair_log *log, struct marks *known, enum core_repair_outcome outcome)
{
    const unsigned event = outcome == CORE_REPAIR_PROMOTED ? ON_PROMOTION : ON_HASH_MATCH;
    if (outcome != CORE_REPAIR_HASH_DIFFERS_AGAIN && marks_note(log, NULL, event) == 0) {
        *known = marks_after(*known, event);
    }
}

bool marks_note_conflict(const struct repair_log *log, unsigned flags, enum self_heal self_heal)
{
    const bool overtaken = (flags & CORE_CONFLICT_OVERTAKEN) != 0, restarts = (flags & CORE_CONFLICT_RESTART) != 0;
    unsigned events = (flags & CORE_CONFLICT_NEW) != 0 && self_heal != SELF_HEAL_OFF ? ON_CONFLICT : 0;
    events |= (flags & CORE_CONFLICT_WARNED) != 0 ? ON_WARNING : 0;
    events |= overtaken ? ON_OVERTAKEN : 0;
    events |= restarts ? ON_RECONSIDERING : 0;
    (void)marks_note(log, NULL, (flags & CORE_CONFLICT_UNWARNED) != 0 ? ON_EARLY_LEARNER : 0);
    /* Without a mark, only a restored member asks its peers when it starts. */
    return (marks_note(log, NULL, events) == 0 && restarts) || overtaken;
}
