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
    int64_t time_s;   /* since 1970 */
    uint64_t index;   /* of the last entry that was applied when it began, */
    int64_t revision; /* and the store's revision */
};

enum {
    TIMELINE_ROW = 256, /* moments in a row */
    TIMELINE_ROWS = 7 * 24 * 3600 / TIMELINE_ROW + 1,
};

/* Zeroed is an empty one. */
struct timeline {
    struct moment *rows; /* the first moment of each row, in the order of the log */
    size_t count;
    struct buffer last_row; /* the one that grows, since this was loaded */
    unsigned last_count;    /* moments in it */
    struct moment last;
};

/* Takes in what the store has. 0, ERR_CORRUPT_DATA. */
int timeline_load(struct timeline *timeline, struct backend_read *read);
void timeline_free(struct timeline *timeline);

/* A second has begun. False: nothing is to be noted, because it is the last one still, or one before it. A clock that
 * was set back by up to a minute stands still until it is there again; one that was set back further is believed.
 * Otherwise `put` is the row to store, `gone` one to delete (an empty key: none); both until the next call. */
struct timeline_change {
    struct backend_op put, gone;
    uint8_t keys[2][12];
};
bool timeline_note(struct timeline *timeline, struct moment moment, struct timeline_change *out);

/* `read` is of the store that the timeline was loaded from.
 *
 * How far the store had come when this second began: ERR_ABSENT if that is not known any more. If nothing was applied
 * since, index and revision are the largest that there are: all that the store has was there. */
int timeline_at(const struct timeline *timeline, struct backend_read *read, int64_t time_s, struct moment *out);
/* The second in which a revision was written; 0 = not known. */
int64_t timeline_time(const struct timeline *timeline, struct backend_read *read, int64_t revision);

#endif
