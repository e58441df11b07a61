/* Rules for missing files, corruption, repairs, full disks and the storage quota. */
#include "core/health/rules.h"

#include "base/text/human.h"
#include "core/health/flood.h"
#include "core/quorum.h"
#include "kv/cluster/alarm.h"
#include "kv/rpc.pb-c.h"
#include "kv/usage/traffic.h"
#include <inttypes.h>
#include <string.h>

#define AT_QUOTA_PERCENT 90 /* from here on, the next write may be refused */

#define NO_SPACE_GUIDE "see \"No space\" in docs/guides/troubleshooting.md"

/* A member with a full disk cannot apply the entry that clears an alarm. */
static bool has_outdated_alarms(const struct cluster_view *view, const struct member_view *member)
{
    const struct member_view *leader = view_member(view, view->leader);
    return member_has_full_disk(view, member) && leader != NULL && leader->presence == PRESENCE_RESPONDING &&
           !member_has_full_disk(view, leader);
}

/* The members for which the alarm is active; NULL if it is not. An alarm outlives the removal of its member. */
static const char *alarmed_members(const struct cluster_view *view, int32_t type, struct member_set *members)
{
    const char *removed = NULL;
    *members = view_select(view, NULL);
    view_each(reporter, view)
    {
        if (has_outdated_alarms(view, reporter)) {
            continue;
        }
        for (size_t i = 0; i < reporter->vitals->n_alarms; i++) {
            const Kedgepb__Alarm *alarm = reporter->vitals->alarms[i];
            struct member_view *member = view_member(view, alarm->member);
            if (alarm->type == type && member != NULL) {
                member_set_add(members, member);
            } else if (alarm->type == type) {
                removed = view_printf(view, "member %" PRIx64, alarm->member);
            }
        }
    }
    return members->count > 0 ? view_names(view, *members) : removed;
}

/* --- missing files ------------------------------------------------------------------------------------------------ */

static bool misses_files(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return member->vitals->files_missing;
}

void check_files(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set members = view_select(view, misses_files);
    if (members.count == 0) {
        return;
    }
    size_t voters = 0;
    for (size_t i = 0; i < members.count; i++) {
        voters += !members.members[i]->learner;
    }
    const bool others_serve = view->leader != 0 && quorum_can_spare(voters, view->voters);
    mark_explained(members);
    Kedgepb__Finding *finding = report_finding(
        report, FINDING_FILES_MISSING, members,
        view_printf(view, "The data files of %s were deleted or moved; %s.", view_names(view, members),
                    others_serve ? "the other members continue to accept writes" : "writes are rejected"),
        others_serve ? "move the files back, or else stop the member and run kedgectl member replace for it"
                     : "do not stop the member, which may hold the only copy: run kedgectl snapshot save against it "
                       "now; then move the files back, or restore the snapshot");
    finding->severity = others_serve ? KEDGEPB__SEVERITY__WARNING : finding->severity;
}

/* --- corruption and repairs --------------------------------------------------------------------------------------- */

/* The member's last repair, if it reached this state in the last 24 hours. */
static const Kedgepb__Repair *recent_repair(const struct member_view *member, const char *state)
{
    const Kedgepb__Repair *repair = member->vitals->integrity == NULL ? NULL : member->vitals->integrity->repair;
    return repair != NULL && repair->time > member->vitals->wall_ms / 1000 - DAY_S && strcmp(repair->state, state) == 0
               ? repair
               : NULL;
}

static bool has_unrepaired_corruption(const struct cluster_view *view, const struct member_view *member)
{
    return member_is_corrupt(view, member) && recent_repair(member, "begun") == NULL;
}

static bool was_repaired(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    const Kedgepb__Repair *repair = recent_repair(member, "finished");
    return repair != NULL && !repair->planned;
}

static void check_repair_and_scrub(struct report *report, struct member_view *member)
{
    const struct cluster_view *view = report->view;
    const Kedgepb__Integrity *integrity = member->vitals->integrity;
    if (integrity == NULL || has_unrepaired_corruption(view, member)) {
        return;
    }
    const Kedgepb__Repair *repair = integrity->repair;
    /* A clean scrub after the record shows that the damage is gone. */
    bool open = repair != NULL && integrity->last_scrub <= repair->time;
    if (recent_repair(member, "begun") != NULL || (open && recent_repair(member, "needed") != NULL)) {
        member->explained = true;
        report_finding(report, FINDING_REPAIR_IN_PROGRESS, view_only(view, member),
                       view_printf(view, "%s is repairing itself: %s.", member->name, view_escape(view, repair->cause)),
                       "do not stop another member until the repair has finished");
    } else if (open && recent_repair(member, "declined") != NULL) {
        report_finding(
            report, FINDING_REPAIR_DECLINED, view_only(view, member),
            view_printf(view, "%s declined to repair itself: %s.", member->name, view_escape(view, repair->cause)),
            "run kedgectl scrub on the member, and replace the member if it is corrupt");
    }
    if (integrity->scrub != NULL && integrity->scrub->state == KEDGEPB__SCRUB__STATE__FAILED) {
        report_finding(report, FINDING_SCRUB_FAILED, view_only(view, member),
                       view_printf(view, "The last scrub of %s could not finish: %s.", member->name,
                                   view_escape(view, integrity->scrub->reason)),
                       "fix the cause, then run kedgectl scrub on the member");
    }
}

/* Empty, or clauses that each end in a semicolon. */
static const char *corruption_advice(const struct cluster_view *view, struct member_set members)
{
    const Kedgepb__Repair *declined = recent_repair(members.members[0], "declined");
    const char *text =
        declined == NULL ? "" : view_printf(view, "the repair was declined (%s); ", view_escape(view, declined->cause));
    for (size_t i = 0; i < members.count; i++) {
        const Kedgepb__Integrity *integrity = members.members[i]->vitals->integrity;
        if (*integrity->action != '\0') {
            text =
                view_printf(view, "%s%s: %s; ", text, members.members[i]->name, view_escape(view, integrity->action));
        }
        if (*integrity->advice != '\0') {
            text = view_printf(view, "%s%s; ", text, view_escape(view, integrity->advice));
        }
    }
    return text;
}

/* The current members that differ from this one. */
static struct member_set differing_from(const struct cluster_view *view, const struct member_view *reporter)
{
    const Kedgepb__HashDifference *difference = reporter->vitals->hash_difference;
    struct member_set members = view_select(view, NULL);
    for (size_t i = 0; difference != NULL && i < difference->n_members; i++) {
        struct member_view *member = view_member(view, difference->members[i]);
        if (member != NULL && member != reporter) {
            member_set_add(&members, member);
        }
    }
    return members;
}

/* Both sides of a difference may report it. Prefer the report of a member that a majority agrees with. */
static void check_differences(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct member_view *best = NULL;
    view_each(reporter, view)
    {
        if (differing_from(view, reporter).count > 0 && (best == NULL || reporter->vitals->hash_difference->backed)) {
            best = reporter;
        }
    }
    if (best == NULL) {
        return;
    }
    const Kedgepb__HashDifference *difference = best->vitals->hash_difference;
    struct member_set members = differing_from(view, best);
    const char *names = view_names(view, members);
    if (!difference->backed) {
        member_set_add(&members, best);
    }
    report_finding(
        report, FINDING_DATA_DIFFERS, members,
        view_printf(view, "The data of %s differs from that of %s at revision %" PRId64 "; %s.", names, best->name,
                    difference->revision,
                    difference->backed ? view_printf(view, "a majority agrees with %s", best->name)
                                       : "no majority of independent copies shows which is right"),
        "kedgeutl diff with their client URLs shows the difference; stop the wrong member, then run kedgectl "
        "member replace for it; a copy of the wrong member is wrong too");
}

/* Whether every CORRUPT alarm is that of `kedgectl snapshot save --freeze`. */
static bool is_only_frozen(const struct cluster_view *view)
{
    view_each(reporter, view)
    {
        for (size_t i = 0; i < reporter->vitals->n_alarms; i++) {
            const Kedgepb__Alarm *alarm = reporter->vitals->alarms[i];
            if (alarm->type == ETCDSERVERPB__ALARM_TYPE__CORRUPT && alarm->member != ALARM_FREEZE_ID) {
                return false;
            }
        }
    }
    return true;
}

void check_integrity(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct member_set members;
    const char *names = alarmed_members(view, ETCDSERVERPB__ALARM_TYPE__CORRUPT, &members);
    if (names != NULL && is_only_frozen(view)) {
        report_finding(report, FINDING_CORRUPT_ALARM, members,
                       "Writes are rejected: kedgectl snapshot save --freeze has frozen the cluster (CORRUPT alarm).",
                       "unless another cluster has taken over its data, run kedgectl alarm disarm");
    } else if (names != NULL) {
        report_finding(
            report, FINDING_CORRUPT_ALARM, members,
            view_printf(view, "Writes are rejected: %s's data differs from the other members' (CORRUPT alarm).", names),
            members.count > 0 && view->count > 1
                ? "kedgectl endpoint hashkv --cluster"
                : "the cluster may have been recovered from the corrupt copy: check the data and kedgectl endpoint "
                  "hashkv --cluster, then run kedgectl alarm disarm or restore an older backup");
    }
    check_differences(report);
    members = view_select(view, has_unrepaired_corruption);
    if (members.count > 0) {
        report_finding(report, FINDING_CORRUPT_FILES, members,
                       view_printf(view, "Corruption was found on %s and is not repaired.", view_names(view, members)),
                       view_printf(view, "%ssee \"When a scrub finds corruption\" in docs/guides/scrubbing.md",
                                   corruption_advice(view, members)));
    }
    view_each(member, view)
    {
        check_repair_and_scrub(report, member);
    }
    members = view_select(view, was_repaired);
    if (members.count > 0) {
        const char *clause = view_printf(view, "%s %s repaired in the last 24 hours", view_names(view, members),
                                         members.count == 1 ? "was" : "were");
        report_remark(report, clause, view_printf(view, "%s.", clause));
    }
}

/* --- space -------------------------------------------------------------------------------------------------------- */

/* Such a member does not enforce its own quota, so reaching it stops nothing. */
static bool has_small_quota(const struct member_view *member)
{
    return *member->vitals->quota_error != '\0';
}

static void check_small_quotas(struct report *report)
{
    const struct cluster_view *view = report->view;
    view_each(member, view)
    {
        if (has_small_quota(member)) {
            report_finding(report, FINDING_QUOTA_TOO_SMALL, view_only(view, member),
                           view_printf(view, "%s %s because %s.", member->name,
                                       member->learner ? "refuses to join" : "relies on the other members' quota",
                                       view_escape(view, member->vitals->quota_error)),
                           STORAGE_QUOTA_ADVICE);
        }
    }
}

static bool uses_quota(const struct member_view *member, uint64_t percent)
{
    return !has_small_quota(member) && member->vitals->quota > 0 &&
           member->vitals->size >= member->vitals->quota / 100 * percent;
}

static bool is_at_quota(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return uses_quota(member, AT_QUOTA_PERCENT);
}

static bool is_near_quota(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return uses_quota(member, NEAR_QUOTA_PERCENT);
}

static enum flood_kind flood_of(const struct member_view *member)
{
    return flood_kind_of(member->vitals->flood, member->vitals->size, member->vitals->quota);
}

static bool is_flooded(const struct cluster_view *view, const struct member_view *member)
{
    (void)view;
    return !has_small_quota(member) && flood_of(member) != FLOOD_NONE;
}

static bool is_growing(const struct cluster_view *view, const struct member_view *member)
{
    const Kedgepb__Growth *growth = member->vitals->growth;
    (void)view;
    return !has_small_quota(member) && growth != NULL && growth->full_in_s > 0 && growth->full_in_s < GROWTH_FULL_S;
}

/* Peers hide the prefix from each other, so any member that names it will do. */
static const char *heaviest_prefix(const struct cluster_view *view)
{
    Kedgepb__Flood named = KEDGEPB__FLOOD__INIT;
    view_each(member, view)
    {
        const Kedgepb__Flood *flood = member->vitals->flood;
        named.group = flood != NULL && flood->heaviest_group.len > 0 ? flood->heaviest_group : named.group;
    }
    return view_prefix(view, &named, "One key prefix");
}

/* May be NULL. Like heaviest_prefix, it takes another member's word if it must. */
static const Kedgepb__LargestGroup *largest_group(const struct cluster_view *view, const struct member_view *preferred)
{
    const Kedgepb__LargestGroup *group = NULL;
    view_each(member, view)
    {
        const Kedgepb__Space *space = member->vitals->space;
        if (space != NULL && space->largest != NULL && (group == NULL || member == preferred)) {
            group = space->largest;
        }
    }
    return group;
}

/* Advises the top command that has a row for the largest group, which may be a parent of the default groups. */
static const char *top_advice(const struct cluster_view *view, const struct member_view *preferred)
{
    const Kedgepb__LargestGroup *group = largest_group(view, preferred);
    bool is_parent = false, one_segment = false;
    if (group != NULL && !group->direct) {
        const struct bytes name = bytes_of(group->name.data, group->name.len);
        traffic_group(name, 0, 0, &is_parent);
        traffic_group(name, 0, 2, &one_segment);
    }
    const char *flag = one_segment ? " --depth=1" : is_parent ? " --depth=2" : "";
    return view_printf(view, "kedgectl top%s shows what uses the space", flag);
}

/* A sentence to append, or "". */
static const char *largest_prefix(const struct cluster_view *view, const struct member_view *preferred)
{
    const Kedgepb__LargestGroup *group = largest_group(view, preferred);
    if (group == NULL) {
        return "";
    }
    const char *place = group->name.len == 0 ? "without" : group->direct ? "directly under" : "under";
    return view_printf(view, " Keys %s %s hold the most: %s live and %s of history.", place,
                       view_prefix(view, &(Kedgepb__Flood){.group = group->name}, "a prefix"),
                       human_bytes(view->arena, group->live_bytes), human_bytes(view->arena, group->history_bytes));
}

/* Deleting keys is the last resort. Freeing a quarter of a full database ends both the alarm and the warning. */
static const char *space_remedy(const Kedgepb__Vitals *vitals)
{
    const Kedgepb__Space *space = vitals->space;
    if (space == NULL) {
        return "";
    }
    /* The history's share of the space in use, which includes the overhead of each record. */
    const double stored = (double)space->live_bytes + (double)space->history_bytes;
    const double history = stored > 0 ? (double)vitals->in_use * (double)space->history_bytes / stored : 0;
    const double unused = (double)vitals->size - (double)vitals->in_use;
    if (history + unused < (double)vitals->size / 4) {
        return "delete keys and then compact, or raise --quota-backend-bytes; ";
    }
    return history >= unused ? "run kedgectl compact to discard old revisions; "
                             : "run kedgectl defrag on the member to release its free pages; ";
}

/* The first of the member's file systems that has less free space than it needs, or NULL. */
static const Kedgepb__Disk *low_disk(const struct member_view *member)
{
    for (size_t i = 0; i < member->vitals->n_disks; i++) {
        if (member->vitals->disks[i]->free_bytes < member->vitals->disks[i]->needed_bytes) {
            return member->vitals->disks[i];
        }
    }
    return NULL;
}

static const char *space_advice(const struct cluster_view *view, const struct member_view *member)
{
    const Kedgepb__Disk *disk = low_disk(member);
    if (disk != NULL && !disk->wal) {
        return view_printf(
            view,
            "first free up disk space on %s, or enlarge its volume, because no defragmentation fits; " NO_SPACE_GUIDE,
            member->name);
    }
    return view_printf(view, "%s%s; " NO_SPACE_GUIDE, space_remedy(member->vitals), top_advice(view, member));
}

static void report_flood(struct report *report, struct member_set members)
{
    const struct cluster_view *view = report->view;
    const Kedgepb__Flood *flood = members.members[0]->vitals->flood;
    const enum flood_kind kind = flood_of(members.members[0]);
    const char *prefix =
        kind == FLOOD_BYTES ? heaviest_prefix(view) : view_prefix(view, view_busiest(view), "One key prefix");
    const char *rate = kind == FLOOD_KEYS    ? view_printf(view, "%.0f new keys", flood->new_keys_per_s)
                       : kind == FLOOD_BYTES ? view_printf(view, "%s of new data",
                                                           human_bytes(view->arena, (uint64_t)flood->new_bytes_per_s))
                                             : view_printf(view, "%.0f writes", flood->writes_per_s);
    const uint64_t minutes = flood->full_in_s / 60 + 1;
    report_finding(
        report, FINDING_QUOTA_FLOOD, members,
        view_printf(view, "%s receives %s per second: the quota will be reached in %" PRIu64 " minute%s.%s", prefix,
                    rate, minutes, minutes == 1 ? "" : "s", largest_prefix(view, members.members[0])),
        kind != FLOOD_HISTORY ? "kedgectl top shows details; kedgectl quota set blocks new keys under that prefix"
                              : "kedgectl top shows which clients are writing; compact the history more often");
}

/* All members store the same data, so only the most urgent of these findings is reported. */
static void check_quota(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set flooded = view_select(view, is_flooded), near = view_select(view, is_near_quota),
                            growing = view_select(view, is_growing);
    if (flooded.count > 0) {
        report_flood(report, flooded);
    } else if (near.count > 0) {
        const struct member_view *member = near.members[0];
        report_finding(report, FINDING_QUOTA_NEAR, near,
                       view_printf(view, "The database of %s is close to its quota: %.0f%% used.%s", member->name,
                                   100 * (double)member->vitals->size / (double)member->vitals->quota,
                                   largest_prefix(view, member)),
                       space_advice(view, member));
    } else if (growing.count > 0) {
        const Kedgepb__Growth *growth = growing.members[0]->vitals->growth;
        report_finding(
            report, FINDING_QUOTA_GROWTH, growing,
            view_printf(view, "The database of %s grows by %.1f MB per hour: the quota will be reached in %s.%s",
                        growing.members[0]->name, (double)growth->bytes_per_hour / 1e6,
                        view_duration(view, (int64_t)growth->full_in_s), largest_prefix(view, growing.members[0])),
            view_printf(view, "%s; check that the history is compacted", top_advice(view, growing.members[0])));
    }
}

static bool has_low_disk(const struct cluster_view *view, const struct member_view *member)
{
    return !member_has_full_disk(view, member) && low_disk(member) != NULL;
}

static void check_free_space(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set low = view_select(view, has_low_disk);
    if (low.count == 0) {
        return;
    }
    const Kedgepb__Disk *disk = low_disk(low.members[0]);
    report_finding(report, FINDING_DISK_LOW, low,
                   view_printf(view, "The disk is almost full on %s: %s has %s free for its %s, and needs %s.",
                               view_names(view, low), low.members[0]->name, human_bytes(view->arena, disk->free_bytes),
                               disk->wal ? "WAL" : "data", human_bytes(view->arena, disk->needed_bytes)),
                   "free up disk space, or enlarge the volume");
}

/* Without an alarm. A member that has used up its reserve cannot store one. */
static void report_full_disks(struct report *report, struct member_set full)
{
    const struct cluster_view *view = report->view;
    if (full.count == 0) {
        return;
    }
    if (view->leader != 0 && view_needs_full_voter(view)) {
        Kedgepb__Finding *finding = report_finding(
            report, FINDING_DISK_FULL, full,
            view_printf(
                view,
                "The disk is full on %s. Writes fail, because the running members with free space are not a quorum.",
                view_names(view, full)),
            "free up disk space; writes then resume automatically");
        finding->severity = KEDGEPB__SEVERITY__CRITICAL;
        return;
    }
    report_finding(report, FINDING_DISK_FULL, full,
                   view_printf(view, "The disk is full on %s%s.", view_names(view, full),
                               view->leader != 0 ? "; the other members continue to accept writes" : ""),
                   "free up disk space; the member then catches up automatically");
}

void check_space(struct report *report)
{
    const struct cluster_view *view = report->view;
    const struct member_set full = view_select(view, member_has_full_disk), at_quota = view_select(view, is_at_quota);
    struct member_set alarmed;
    const char *names = alarmed_members(view, ETCDSERVERPB__ALARM_TYPE__NOSPACE, &alarmed);
    mark_explained(full);
    check_free_space(report);
    check_small_quotas(report);
    if (names == NULL) {
        report_full_disks(report, full);
        check_quota(report);
    } else if (full.count > 0) {
        report_finding(report, FINDING_NOSPACE_ALARM, full,
                       view_printf(view, "Writes are rejected: the disk is full on %s.", view_names(view, full)),
                       "free up disk space; writes then resume automatically");
    } else if (at_quota.count > 0) {
        report_finding(report, FINDING_NOSPACE_ALARM, at_quota,
                       view_printf(view, "Writes are rejected: the database of %s has reached its quota.%s",
                                   at_quota.members[0]->name, largest_prefix(view, at_quota.members[0])),
                       space_advice(view, at_quota.members[0]));
    } else {
        report_finding(report, FINDING_NOSPACE_ALARM, alarmed,
                       view_printf(view, "Writes are rejected: the NOSPACE alarm is active for %s.", names),
                       "run kedgectl alarm disarm once there is free space again");
    }
}
