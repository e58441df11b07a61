/* Maps wall-clock time to log indexes and revisions. For each second in which something was applied, a "moment"
 * records the index and revision at the start of that second, by this member's clock. A member that applied entries
 * late, because it was down, records later times than the others.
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
};

enum {
    TIMELINE_ROW = 256, /* moments per record */
    TIMELINE_ROWS = 7 * 24 * 3600 / TIMELINE_ROW + 1,
};

/* A zeroed timeline is valid and empty. */
struct timeline {
    struct moment *rows; /* the first moment of each record, in log order */
    size_t count;
    struct buffer last_row; /* the record being appended to; empty after a load */
    unsigned last_count;    /* number of moments in last_row */
    struct moment last;
};

/* Loads the stored timeline. 0 or ERR_CORRUPT_DATA. */
int timeline_load(struct timeline *timeline, struct backend_read *read);
void timeline_free(struct timeline *timeline);

/* Records the first moment of a new second. Returns false for a second that is already recorded. If the clock was set
 * back by up to a minute, nothing is recorded until it has caught up; a larger step back is accepted. On true, `put` is
 * the record to store and `gone` one to delete (empty key = none). Both are valid until the next call. */
struct timeline_change {
    struct backend_op put, gone;
    uint8_t keys[2][12];
};
bool timeline_note(struct timeline *timeline, struct moment moment, struct timeline_change *out);

/* Finds the index and revision at the start of this second. `read` must be on the backend that the timeline was loaded
 * from. ERR_ABSENT if the timeline does not reach back that far. If nothing was applied since, index and revision have
 * their maximum values, which stand for the current state. */
int timeline_at(const struct timeline *timeline, struct backend_read *read, int64_t time_s, struct moment *out);
/* The second in which a revision was written; 0 = not known. */
int64_t timeline_time(const struct timeline *timeline, struct backend_read *read, int64_t revision);

#endif
