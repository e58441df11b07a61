/* The record of a member's repairs, and the directories for damaged files.
 *
 *     DATA_DIR/damaged/repairs.log   one line for each step of a repair, with a checksum
 *     DATA_DIR/damaged/UTC-TIME/     the files that a repair set aside; kedge never deletes them
 *
 * The record serves operators and the rate limit. Safety never depends on it, so corrupt lines are skipped. What a
 * member must not forget is a mark (core/member/marks.h).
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

/* The causes that are recorded for an operator's planned work. Stored records are recognized by these texts. */
#define REPAIR_CAUSE_PLANNED "the cluster has replaced this member" /* whose files are intact */
#define REPAIR_CAUSE_MOVED "the member has moved to another address"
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

/* Durably creates parent/name, unless it exists. *path is heap-allocated, also after an error, which is a -errno. */
int repair_log_make_subdir(const struct wal_fs *fs, const char *parent, const char *name, char **path);
int repair_log_error(int negative_errno); /* 0, ERR_DISK_FULL or ERR_IO */

#endif
