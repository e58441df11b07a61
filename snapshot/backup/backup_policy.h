/* The retention policy: which backups are kept. "7" keeps the last seven. "hourly=24,daily=7,weekly=4" keeps the
 * last backup of each of the last 24 hours that have one, of each of the last seven such days, and so on. A backup
 * is kept if any class selects it. The classes are last, hourly, daily, weekly (starting on Monday), monthly and
 * yearly, in UTC. "" or "all" keeps everything.
 *
 * Only good backups count. The last good backup is always kept. A corrupt backup is kept for inspection as long as
 * an older good one is kept.
 *
 * A kept backup also keeps the WAL up to the next backup. "wal=7d" limits that to the WAL that a restore to the seven days
 * before the last good backup needs. It may follow "all" too. */
#ifndef SNAPSHOT_BACKUP_BACKUP_POLICY_H
#define SNAPSHOT_BACKUP_BACKUP_POLICY_H

#include "base/arena.h"

enum backup_class {
    BACKUP_LAST,
    BACKUP_HOURLY,
    BACKUP_DAILY,
    BACKUP_WEEKLY,
    BACKUP_MONTHLY,
    BACKUP_YEARLY,
    BACKUP_CLASSES
};

struct backup_policy {
    bool all;
    uint32_t count[BACKUP_CLASSES];
    int64_t wal_s; /* 0 = no limit */
};

/* NULL, or what is wrong with the text (in the arena). A policy that keeps nothing is refused. */
const char *backup_policy_parse(struct arena *arena, const char *text, struct backup_policy *out);

struct backup_age {
    int64_t time_s; /* in Unix seconds */
    bool good;      /* verified, and no corruption was found since */
    bool keep;      /* set by backup_policy_choose */
    bool keep_wal;  /* likewise: the WAL from this backup to the next one is kept */
};

/* Sets `keep` and `keep_wal` in each item. The items must be sorted newest first. */
void backup_policy_choose(const struct backup_policy *keep, struct backup_age *items, size_t count);

#endif
