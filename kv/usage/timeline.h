/* Maps wall-clock time to log indexes and revisions. For each second with requests, a "moment" records the index and
 * revision at the start of that second. A request carries the time of its proposal, so a member that applies it late
 * records the same moment as the others. Times never descend along the log: a delayed request counts for the second of
 * the one before it. So the state at a time has every write that was committed by then, and none that was proposed
 * later.
 *
 * Moments are kept in the table `kedge`, which no snapshot or hash includes, for up to seven days' worth of seconds
 * with writes. A backend built from a snapshot, or by an older release, starts with none. */
#ifndef KV_USAGE_TIMELINE_H
#define KV_USAGE_TIMELINE_H

#include "kv/backend/backend.h"

struct moment {
    int64_t time_s;   /* Unix time */
    uint64_t index;   /* of the last applied entry at the start of that second */
    int64_t revision; /* the current revision at that point */
    /* The entries that follow carry no time, and this member applied them while it caught up. They were written at some
     * time between the last moment that is not late and time_s. */
    bool late;
};

enum {
    TIMELINE_ROW = 256, /* moments per record */
    TIMELINE_ROWS = 7 * 24 * 3600 / TIMELINE_ROW + 1,
};

struct timeline_row {
    struct moment first;
    struct buffer unstored; /* the record, while the backend may have an older version of it; otherwise empty */
};

/* A zeroed timeline is valid and empty. */
struct timeline {
    struct timeline_row *rows; /* in log order */
    size_t count;
    unsigned last_count; /* moments in the last record; 0 after a load, which starts a new one */
    struct moment last;
};

/* Loads the stored timeline. 0 or ERR_CORRUPT_DATA. */
int timeline_load(struct timeline *timeline, struct backend_read *read);
void timeline_free(struct timeline *timeline);

/* Records the first moment of a new second. Returns false for a second that is not after the last one, unless this
 * member's clock (now_s) is more than a minute before the last one: then a clock was wrong, and the step back is
 * accepted. stored_index: the last entry that the backend has committed. On true, `put` is the record to store and `gone`
 * one to delete (empty key = none). Both are valid until the next call. */
struct timeline_change {
    struct backend_op put, gone;
    uint8_t keys[2][12];
};
bool timeline_note(struct timeline *timeline, struct moment moment, int64_t now_s, uint64_t stored_index,
                   struct timeline_change *out);

/* Finds the index and revision at the start of this second. `read` must be on the backend that the timeline was loaded
 * from. ERR_ABSENT if the timeline does not reach back that far. If nothing was applied since, index and revision have
 * their maximum values, which stand for the current state. If out->late is set, the state at that time is unknown,
 * and *out is an earlier one. */
int timeline_at(const struct timeline *timeline, struct backend_read *read, int64_t time_s, struct moment *out);
/* The second in which a revision was written; 0 = not known. */
int64_t timeline_time(const struct timeline *timeline, struct backend_read *read, int64_t revision);

#endif
