/* Rules for backups and the WAL archive. Any member may take a backup, so the members' reports are merged first. */
#include "core/health/rules.h"

#include <inttypes.h>

#define OLD_BACKUP_S 100000        /* a day plus a margin; an older backup gets a note */
#define STALE_BACKUP_S (2 * DAY_S) /* a backup problem is critical from this age of the last good backup */
#define ARCHIVE_INTERVALS 2        /* followers take over before that (core/backup/archiver.c) */
#define ARCHIVE_LEAST_LAG_MS 10000

#define SEE_STATUS "kedgectl backup status -w table shows the details"

struct merged_backups {
    int64_t last_success, overdue_since;
    bool has_schedule, has_archive;
    struct member_set without_destination;
    struct member_view *failed;   /* the member with the newest failure, unless a backup succeeded since */
    struct member_view *archiver; /* a member whose last attempt to archive failed */
    struct member_view *retainer; /* a member whose retention failed after the newest backup */
    struct member_view *reader;   /* a member that cannot read a manifest */
    const Kedgepb__Backups *least_lag;
    const Kedgepb__StoredBackup *damaged; /* the newest one */
};

static bool lacks_destination(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->vitals->backups != NULL && *member->vitals->backups->destination_error != '\0';
}

/* The leader archives. A follower's error is left over from its time as leader, unless the leader has no archive. */
static bool is_archiving(const struct cluster_view *view, const struct member_view *member)
{
    const struct member_view *leader = view_member(view, view->leader);
    bool leader_archives =
        leader != NULL && leader->vitals->backups != NULL && leader->vitals->backups->archive_enabled;
    return member->vitals->backups->archive_enabled && (member == leader || !leader_archives);
}

static void merge_member(const struct cluster_view *view, struct member_view *member, struct merged_backups *all)
{
    const Kedgepb__Backups *backups = member->vitals->backups;
    all->has_schedule |= *backups->schedule != '\0';
    all->has_archive |= backups->archive_enabled;
    if (*backups->error != '\0' && backups->last_failure >= all->last_success &&
        (all->failed == NULL || backups->last_failure > all->failed->vitals->backups->last_failure)) {
        all->failed = member;
    }
    if (*backups->retention_error != '\0' && backups->last_failure >= all->last_success) {
        all->retainer = member;
    }
    if (*backups->unreadable_manifest != '\0') {
        all->reader = member;
    }
    if (backups->overdue_since > all->last_success &&
        (all->overdue_since == 0 || backups->overdue_since < all->overdue_since)) {
        all->overdue_since = backups->overdue_since;
    }
    if (*backups->archive_error != '\0' && is_archiving(view, member)) {
        all->archiver = member;
    }
    /* A follower may lack the newest entries, and a member without a leader sees none. */
    if (is_archiving(view, member) && member->vitals->leader != 0 &&
        (all->least_lag == NULL || backups->archive_lag_ms < all->least_lag->archive_lag_ms)) {
        all->least_lag = backups;
    }
    for (size_t i = 0; i < backups->n_stored; i++) {
        const Kedgepb__StoredBackup *stored = backups->stored[i];
        if (*stored->damage != '\0' && (all->damaged == NULL || stored->time > all->damaged->time)) {
            all->damaged = stored;
        }
    }
}

static struct merged_backups merge(const struct cluster_view *view)
{
    struct merged_backups all = {.without_destination = view_select(view, lacks_destination)};
    view_each(member, view)
    {
        const Kedgepb__Vitals *vitals = member->vitals;
        int64_t last = vitals->backups != NULL ? vitals->backups->last_success : vitals->last_backup;
        all.last_success = last > all.last_success ? last : all.last_success;
    }
    view_each(member, view)
    {
        if (member->vitals->backups != NULL) {
            merge_member(view, member, &all);
        }
    }
    return all;
}

/* Reports why backups are not being taken. Returns NULL if they work. */
static Kedgepb__Finding *check_schedule(struct report *report, const struct merged_backups *all)
{
    const struct cluster_view *view = report->view;
    if (all->without_destination.count > 0) {
        const char *error = all->without_destination.members[0]->vitals->backups->destination_error;
        return report_finding(report, FINDING_BACKUP_DESTINATION, all->without_destination,
                              view_printf(view, "The backup destination is unavailable on %s: %s.",
                                          view_names(view, all->without_destination), view_escape(view, error)),
                              "restore access to the destination, then run kedgectl backup now");
    }
    if (all->failed != NULL) {
        return report_finding(report, FINDING_BACKUP_FAILING, view_only(view, all->failed),
                              view_printf(view, "The last backup failed on %s%s: %s.", all->failed->name,
                                          all->archiver == NULL ? "" : ", and the WAL archive is failing too",
                                          view_escape(view, all->failed->vitals->backups->error)),
                              SEE_STATUS "; fix the cause, then run kedgectl backup now");
    }
    if (all->overdue_since != 0 && view->leader != 0) {
        return report_finding(report, FINDING_BACKUP_OVERDUE, view_select(view, NULL),
                              view_printf(view, "A scheduled backup is overdue by %s.",
                                          view_duration(view, view->now_s - all->overdue_since)),
                              SEE_STATUS "; kedgectl backup now takes a backup");
    }
    return NULL;
}

static void check_archive(struct report *report, const struct merged_backups *all)
{
    const struct cluster_view *view = report->view;
    const Kedgepb__Backups *lag = all->least_lag;
    if (all->without_destination.count > 0 || (all->failed != NULL && all->archiver != NULL)) {
        return;
    }
    if (all->archiver != NULL) {
        report_finding(report, FINDING_ARCHIVE_FAILING, view_only(view, all->archiver),
                       view_printf(view, "The WAL archive is failing on %s: %s.", all->archiver->name,
                                   view_escape(view, all->archiver->vitals->backups->archive_error)),
                       SEE_STATUS "; archiving resumes when the cause is fixed");
    } else if (lag != NULL && lag->archive_lag_ms > ARCHIVE_LEAST_LAG_MS &&
               lag->archive_lag_ms > ARCHIVE_INTERVALS * lag->archive_interval_ms) {
        report_finding(report, FINDING_ARCHIVE_LAGGING, view_select(view, NULL),
                       view_printf(view, "The WAL archive is %s behind: a restore would lose the writes of that time.",
                                   view_duration(view, (int64_t)(lag->archive_lag_ms / 1000))),
                       SEE_STATUS "; check the speed of the destination");
    }
}

static void check_retention(struct report *report, const struct merged_backups *all)
{
    const struct cluster_view *view = report->view;
    if (all->without_destination.count > 0) {
        return;
    }
    if (all->retainer != NULL) {
        report_finding(report, FINDING_BACKUP_RETENTION, view_only(view, all->retainer),
                       view_printf(view, "Backup retention is failing on %s: %s.", all->retainer->name,
                                   view_escape(view, all->retainer->vitals->backups->retention_error)),
                       "fix the cause or delete that file yourself, then run kedgectl backup now");
    } else if (all->reader != NULL) {
        report_finding(report, FINDING_BACKUP_RETENTION, view_only(view, all->reader),
                       view_printf(view, "Retention cannot remove a backup whose manifest is unreadable on %s: %s.",
                                   all->reader->name,
                                   view_escape(view, all->reader->vitals->backups->unreadable_manifest)),
                       "make the manifest readable, or delete it and its snapshot from the destination");
    }
}

void check_backups(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct merged_backups all = merge(view);
    int64_t age_s = all.last_success == 0 ? 0 : view->now_s - all.last_success;
    Kedgepb__Finding *finding = check_schedule(report, &all);
    if (finding != NULL && age_s >= STALE_BACKUP_S) {
        finding->severity = KEDGEPB__SEVERITY__CRITICAL;
        finding->sentence =
            view_printf(view, "%s The last good backup is %s old.", finding->sentence, view_duration(view, age_s));
    } else if (all.has_archive && !all.has_schedule && age_s >= STALE_BACKUP_S) {
        /* Only a warning, because the archive still has every write. */
        report_finding(report, FINDING_BACKUP_OVERDUE, view_select(view, NULL),
                       view_printf(view,
                                   "The last backup is %s old and none is scheduled, so the WAL archive is not pruned.",
                                   view_duration(view, age_s)),
                       "set --backup-schedule on every member, or run kedgectl backup now daily");
    } else if (age_s >= OLD_BACKUP_S) {
        const char *age = view_printf(view, "last backup is %" PRId64 " hours old", age_s / 3600);
        report_remark(report, view_printf(view, "the %s", age), view_printf(view, "The %s.", age));
    }
    if (all.damaged != NULL && all.without_destination.count == 0) {
        report_finding(report, FINDING_BACKUP_DAMAGED, view_select(view, NULL),
                       view_printf(view, "The backup %s is damaged: %s.", view_escape(view, all.damaged->name),
                                   view_escape(view, all.damaged->damage)),
                       "run kedgectl backup now and kedgectl backup verify, and check the destination's storage; "
                       "then delete the damaged backup and its .json manifest");
    }
    check_retention(report, &all);
    check_archive(report, &all);
}
