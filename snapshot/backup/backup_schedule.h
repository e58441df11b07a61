/* The backup schedule: an interval ("30m", "@every 6h"), five cron fields ("15 3 * * mon-fri"), or a cron name
 * (@hourly, @daily or @midnight, @weekly, @monthly, @yearly or @annually).
 *
 * A time at which a backup is due is called a slot, in Unix seconds. Slots depend only on the schedule and the
 * clock, so all members agree on them. An interval's slots are its multiples since 1970. Cron fields are in UTC, so
 * no hour is skipped or repeated.
 *
 * The cron fields are minute, hour, day of the month, month (1-12 or jan-dec) and day of the week (0-7 or sun-sat; 0
 * and 7 are Sunday). Each is a list of *, N or A-B, with an optional /STEP. As in cron, if neither day field starts
 * with *, a day matches when either field does. */
#ifndef SNAPSHOT_BACKUP_BACKUP_SCHEDULE_H
#define SNAPSHOT_BACKUP_BACKUP_SCHEDULE_H

#include "base/arena.h"

struct backup_schedule {
    enum { BACKUP_NEVER, BACKUP_EVERY, BACKUP_CRON } kind; /* zeroed: never */
    int64_t every_s;
    uint64_t minutes; /* bit n is set if minute n matches */
    uint32_t hours, days, months;
    uint8_t weekdays;
    bool any_day; /* a match of either day field is enough */
};

/* NULL, or what is wrong with the text (in the arena). "" = never. */
const char *backup_schedule_parse(struct arena *arena, const char *text, struct backup_schedule *out);

/* The first slot after `after_s`, and the last one not after `at_s`; 0 = there is none (never). Times are from 1970 to
 * 9999; others give 0. */
int64_t backup_schedule_next(const struct backup_schedule *schedule, int64_t after_s);
int64_t backup_schedule_last(const struct backup_schedule *schedule, int64_t at_s);

#endif
