/* The record of a member's repairs, the directories for damaged files, and the marks that one run leaves for the next.
 *
 *     DATA_DIR/damaged/repairs.log   one line for each step of a repair, with a checksum
 *     DATA_DIR/damaged/UTC-TIME/     the files that a repair set aside; kedge never deletes them
 *     DATA_DIR/member/repair-*       the marks
 *
 * The record serves operators and the rate limit. Safety never depends on it, so corrupt lines are skipped. What a
 * member must not forget is a mark: an empty file, which has no content that could be corrupted. Marks are in member/
 * because they describe the data there, and must disappear when an operator replaces that data.
 *
 * Any thread. Calls block on the disk. Errors are those of base/error.h. */
#ifndef CORE_MEMBER_REPAIR_LOG_H
#define CORE_MEMBER_REPAIR_LOG_H

#include "core/job.h"
#include "core/repair/repair.h"
#include "raft/wal/wal_fs.h"

#define REPAIR_LIMIT 3 /* repairs that may begin within the window */
#define REPAIR_WINDOW_MS (INT64_C(24) * 60 * 60 * 1000)

struct repair_log {
    const struct wal_fs *fs; /* NULL: nothing is recorded, and every repair is allowed (test fixtures) */
    const char *data_dir;
    const char *wal_dir; /* --wal-dir; NULL if the WAL is in the data directory */
};

/* --- the record --------------------------------------------------------------------------------------------------- */

enum repair_kind { REPAIR_WAL, REPAIR_DATABASE, REPAIR_HASH, REPAIR_REPLACE, REPAIR_KINDS };
enum repair_state { REPAIR_NEEDED, REPAIR_BEGUN, REPAIR_FINISHED, REPAIR_DECLINED, REPAIR_STATES };

const char *repair_kind_name(enum repair_kind kind);    /* "wal", "database", "hash", "replace" */
const char *repair_state_name(enum repair_state state); /* "needed", "begun", "finished", "declined" */

struct repair_record {
    int64_t time_ms; /* wall clock; stored in whole seconds */
    enum repair_kind kind;
    enum repair_state state;
    uint64_t member_id;   /* of the damaged member; 0 if it is unknown */
    uint64_t duration_ms; /* of a finished repair */
    char dir[32];         /* the name of its directory in damaged/, or "" */
    char cause[400];
};

/* The cause that is recorded when an operator has replaced a member whose files are intact. */
#define REPAIR_CAUSE_PLANNED "the cluster has replaced this member"
#define REPAIR_CAUSE_RESTORED "the cluster was restored"

/* Whether the record has one of those causes. It then says nothing about the disk. */
bool repair_is_planned(const struct repair_record *record);

struct repair_history {
    struct repair_record *records; /* oldest first */
    size_t count;
};

/* Reads the intact lines. A record that is missing or unreadable is empty. */
void repair_log_read(const struct repair_log *log, struct repair_history *out);
void repair_history_parse(struct bytes text, struct repair_history *out);
void repair_history_free(struct repair_history *history);
/* The repair of this kind that was begun and has not finished, or NULL. */
const struct repair_record *repair_history_unfinished(const struct repair_history *history, enum repair_kind kind);

/* A record with this cause, shortened if necessary. */
struct repair_record repair_record_of(enum repair_kind kind, uint64_t member_id, int64_t wall_ms, const char *cause);

/* Appends a line durably. A "needed" or "declined" line that only repeats the last line is left out. */
int repair_log_append(const struct repair_log *log, const struct repair_record *record);

/* Whether a repair of this kind may start: it resumes an unfinished one, or it is within the rate limit. */
bool repair_log_allows(const struct repair_log *log, enum repair_kind kind, int64_t wall_ms);

/* Records *record (from repair_record_of) as begun, and fills in its directory. If a repair of that kind is unfinished,
 * *record becomes that one instead. Does not check the rate limit. */
int repair_log_begin(const struct repair_log *log, struct repair_record *record);
/* Records the repair that repair_log_begin returned as finished, and fills in its duration. */
int repair_log_finish(const struct repair_log *log, struct repair_record *record, int64_t wall_ms);

/* --- damaged files ------------------------------------------------------------------------------------------------ */

/* Durably creates the directory for this repair's files. With for_wal, it is on the WAL's file system. *path is
 * heap-allocated, also after an error. */
int repair_log_make_dir(const struct repair_log *log, const struct repair_record *record, bool for_wal, char **path);
/* Durably moves from_dir/name into to_dir, under another name if that one is taken. A missing file is no error. */
int repair_log_set_aside(const struct repair_log *log, const char *from_dir, const char *name, const char *to_dir);

/* --- marks -------------------------------------------------------------------------------------------------------- */

enum repair_mark {
    REPAIR_MARK_DATABASE = 1,     /* the database is corrupt, even if it opens */
    REPAIR_MARK_HASH = 2,         /* the database differs from those of a majority */
    REPAIR_MARK_LOST = 4,         /* the WAL lacks acknowledged entries: the member must never use its ID again */
    REPAIR_MARK_REMOVED = 8,      /* the cluster has removed this member */
    REPAIR_MARK_ASKED = 16,       /* the member has asked to be replaced */
    REPAIR_MARK_JOINING = 32,     /* the old data is set aside, and the new WAL may not exist yet */
    REPAIR_MARK_PROMOTE = 64,     /* this learner promotes itself; the host clears the mark when it is a voter */
    REPAIR_MARK_REBUILT = 128,    /* the database was rebuilt; the host clears the mark when the hashes agree */
    REPAIR_MARK_REPLAYED = 256,   /* the rebuild used the member's own files; cleared with REPAIR_MARK_REBUILT */
    REPAIR_MARK_CONFLICT = 512,   /* the last run met a member of another history */
    REPAIR_MARK_FORCED = 1024,    /* --force-new-cluster has taken effect; a start without it clears the mark */
    REPAIR_MARK_DIVERGED = 2048,  /* the member has writes that its peers lack, so only an operator can choose */
    REPAIR_MARK_OVERTAKEN = 4096, /* the cluster has moved on since this member's restore (core/takeover.h) */
    /* This member has met the leader of another history, which had no learner for it. One that appears later is
     * therefore the operator's answer to that conflict. The mark lasts until the member next runs. */
    REPAIR_MARK_WARNED = 8192,
    REPAIR_MARK_RECONSIDER = 16384, /* the last run has restarted in order to join a restore */
    REPAIR_MARK_KEEP = 32768,       /* this member has bootstrapped a second cluster, which has writes */
    REPAIR_MARK_DISMISSED = 65536,  /* a recovery has replaced this member's cluster, so it never runs on this data */
};

const char *repair_mark_name(enum repair_mark mark); /* the name of its file */

/* `marks` is a set of enum repair_mark bits. Changes are durable. */
int repair_marks_read(const struct repair_log *log, unsigned *marks);
int repair_marks_set(const struct repair_log *log, unsigned marks);
int repair_marks_clear(const struct repair_log *log, unsigned marks);

/* For a running member that is about to restart: sets the mark that makes the next start do a repair of this kind, and
 * records it as needed. REPAIR_WAL has no mark, because the next start finds that damage by reading the WAL.
 * Fails only if the mark cannot be set. */
int repair_log_need(const struct repair_log *log, enum repair_kind kind, uint64_t member_id, int64_t wall_ms,
                    const char *cause);

/* For core_env.damaged: the kind of repair that the damage needs, for repair_log_need. If the next start must know more
 * than that kind, this sets the mark for it. After an error the host must stop without repair_log_need, whose mark
 * alone would let the next start drop writes. */
int repair_log_classify(const struct repair_log *log, enum core_damage damage, enum repair_kind *kind);

/* Sets the marks for the flags of core_history_conflict. Returns true if the host must restart the member now. */
bool repair_note_conflict(const struct repair_log *log, unsigned flags, bool self_heals);

/* The marks that the host clears after CORE_REPAIR_PROMOTED or CORE_REPAIR_HASH_AGREES. */
unsigned repair_marks_settled_by(enum core_repair_outcome outcome);

#endif
