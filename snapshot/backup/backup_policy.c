/* Parses the retention policy (--backup-keep) and decides which backups it keeps. */
#include "snapshot/backup/backup_policy.h"

#include "base/text/gotext.h"
#include <stdlib.h>
#include <time.h>

#define HOUR_S 3600
#define DAY_S 86400
#define MAX_DAY_DIGITS 5

static const char *const class_names[BACKUP_CLASSES] = {"last", "hourly", "daily", "weekly", "monthly", "yearly"};

/* --- parsing ------------------------------------------------------------------------------------------------------ */

static const char *parse_count(struct arena *arena, const char *text, uint32_t *out)
{
    uint64_t count;
    if (gotext_uint(arena, text, 10, 32, &count) != NULL) {
        return arena_printf(arena, "invalid count %s", gotext_quoted(arena, text));
    }
    *out = (uint32_t)count;
    return NULL;
}

/* Whole days, or a duration as Go writes it. */
static const char *parse_wal(struct arena *arena, const char *text, int64_t *out_s)
{
    size_t digits = strspn(text, "0123456789");
    int64_t duration_ns;
    *out_s = 0;
    if (digits <= MAX_DAY_DIGITS && strcmp(text + digits, "d") == 0) {
        *out_s = strtoll(text, NULL, 10) * DAY_S;
    } else if (gotext_duration(arena, text, &duration_ns) == NULL) {
        *out_s = duration_ns / 1000000000;
    }
    if (*out_s <= 0) {
        return arena_printf(arena, "invalid wal limit %s: expected a duration of at least 1s, such as 7d or 36h",
                            gotext_quoted(arena, text));
    }
    return NULL;
}

/* One "class=count", a count alone, or "wal=duration". */
static const char *parse_class(struct arena *arena, const char *word, struct backup_policy *out)
{
    const char *equals = strchr(word, '=');
    if (equals == NULL) {
        return parse_count(arena, word, &out->count[BACKUP_LAST]);
    }
    if (strncmp(word, "wal=", 4) == 0) {
        return parse_wal(arena, equals + 1, &out->wal_s);
    }
    for (int i = 0; i < BACKUP_CLASSES; i++) {
        if (strlen(class_names[i]) == (size_t)(equals - word) &&
            strncmp(word, class_names[i], strlen(class_names[i])) == 0) {
            return parse_count(arena, equals + 1, &out->count[i]);
        }
    }
    return arena_printf(arena, "unknown class %s: expected last, hourly, daily, weekly, monthly, yearly or wal",
                        gotext_quoted(arena, arena_printf(arena, "%.*s", (int)(equals - word), word)));
}

const char *backup_policy_parse(struct arena *arena, const char *text, struct backup_policy *out)
{
    *out = (struct backup_policy){.all = *text == '\0' || strcmp(text, "all") == 0};
    if (out->all) {
        return NULL;
    }
    if (strncmp(text, "all,wal=", 8) == 0) {
        out->all = true;
        return parse_wal(arena, text + 8, &out->wal_s);
    }
    for (const char *p = text;; p++) {
        size_t len = strcspn(p, ",");
        const char *error = parse_class(arena, arena_printf(arena, "%.*s", (int)len, p), out);
        if (error != NULL) {
            return error;
        }
        p += len;
        if (*p == '\0') {
            break;
        }
    }
    uint64_t sum = 0;
    for (int i = 0; i < BACKUP_CLASSES; i++) {
        sum += out->count[i];
    }
    return sum > 0 ? NULL : "this policy would keep no backups";
}

/* --- choosing the backups to keep --------------------------------------------------------------------------------- */

/* Numbers the hour, day, week, month or year that contains time_s. */
static int64_t period_of(enum backup_class class, int64_t time_s)
{
    int64_t day = time_s / DAY_S - (time_s % DAY_S < 0);
    time_t at = (time_t)time_s;
    struct tm tm = {0};
    switch (class) {
    case BACKUP_HOURLY:
        return time_s / HOUR_S - (time_s % HOUR_S < 0);
    case BACKUP_DAILY:
        return day;
    case BACKUP_WEEKLY:
        return (day + 3) / 7 - ((day + 3) % 7 < 0); /* 1 January 1970 was a Thursday */
    case BACKUP_MONTHLY:
        gmtime_r(&at, &tm);
        return (int64_t)tm.tm_year * 12 + tm.tm_mon;
    case BACKUP_YEARLY:
        gmtime_r(&at, &tm);
        return tm.tm_year;
    default:
        return 0;
    }
}

static void choose_class(enum backup_class class, uint32_t wanted, struct backup_age *items, size_t count)
{
    bool any = false;
    int64_t before = 0;
    for (size_t i = 0; i < count && wanted > 0; i++) {
        if (!items[i].good) {
            continue;
        }
        int64_t period = period_of(class, items[i].time_s);
        if (any && class != BACKUP_LAST && period == before) {
            continue;
        }
        any = true;
        before = period;
        items[i].keep = true;
        wanted--;
    }
}

/* The last good backup before the limit keeps its WAL, because a restore to the limit starts from it. */
static void choose_wal(int64_t wal_s, struct backup_age *items, size_t count)
{
    const struct backup_age *newest = NULL;
    bool has_base = false;
    for (size_t i = 0; i < count; i++) {
        newest = newest == NULL && items[i].good ? &items[i] : newest;
        bool is_old = wal_s > 0 && newest != NULL && items[i].time_s <= newest->time_s - wal_s;
        items[i].keep_wal = items[i].keep && !(is_old && has_base);
        has_base |= is_old && items[i].good;
    }
}

void backup_policy_choose(const struct backup_policy *keep, struct backup_age *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        items[i].keep = keep->all;
    }
    for (int class = 0; class < BACKUP_CLASSES; class ++) {
        choose_class((enum backup_class) class, keep->count[class], items, count);
    }
    choose_class(BACKUP_LAST, 1, items, count);
    bool older_kept = false;
    for (size_t i = count; i-- > 0;) {
        older_kept |= items[i].good && items[i].keep;
        items[i].keep |= !items[i].good && older_kept;
    }
    if (!older_kept) { /* without any good backup, nothing is removed */
        for (size_t i = 0; i < count; i++) {
            items[i].keep = true;
        }
    }
    choose_wal(keep->wal_s, items, count);
}
