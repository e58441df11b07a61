/* The rules behind the health summary, ordered from most to least severe. A healthy cluster on a busy machine must
 * trigger none of them, so each threshold is well beyond normal values. */
#include "core/health/diagnosis.h"

#include "base/text/escape.h"
#include "kv/rpc.pb-c.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SLOW_SYNC_MS 100
#define STUCK_MS 1500       /* something that is under way for so long is slow, whatever the others took */
#define SLOW_WRITE_MS 300   /* on average */
#define ELECTED_MS 15000    /* the average of ten seconds has forgotten an election by then */
#define FAR_BEHIND 5000     /* entries: etcd refuses writes at that point */
#define NEAR_QUOTA 80       /* percent */
#define AT_QUOTA 90         /* where the next request may be refused */
#define FULL_SOON_S 3600    /* at the present pace */
#define FAST_GROWTH 100     /* new keys a second, below which nobody floods */
#define MANY_LEADERS 4      /* in ten minutes */
#define CLOCK_OFF_MS 2000   /* leases and logs go by it */
#define OLD_BACKUP_S 100000 /* more than a day, and some patience */
#define DAY_S 86400

struct look {
    struct arena *arena;
    const struct diagnosis_member *members;
    size_t count, voters, needed, answered; /* the last: voters that did */
    uint64_t leader;
    struct diagnosis *out;
};

typedef bool holds(const struct look *look, const struct diagnosis_member *m);

static const char *printable(const struct look *look, struct bytes text)
{
    return escape_text_into(arena_alloc(look->arena, ESCAPE_NAME), ESCAPE_NAME, text);
}

static const char *name_of(const struct look *look, const struct diagnosis_member *m)
{
    return *m->name == '\0' ? "a member that never started" : printable(look, bytes_str(m->name));
}

/* "a", "a and b", "a, b and c": those for which it holds; *count: how many. */
static const char *those(const struct look *look, holds *is, size_t *count)
{
    const char *list = "", *last = NULL;
    *count = 0;
    for (size_t i = 0; i < look->count; i++) {
        if (is(look, &look->members[i])) {
            list = last == NULL ? "" : *list == '\0' ? last : arena_printf(look->arena, "%s, %s", list, last);
            last = name_of(look, &look->members[i]);
            ++*count;
        }
    }
    return last == NULL ? "" : *list == '\0' ? last : arena_printf(look->arena, "%s and %s", list, last);
}

static bool say(const struct look *look, const char *sentence, const char *next)
{
    Kedgepb__Finding *finding = look->out->findings[look->out->finding_count++];
    finding->sentence = (char *)(uintptr_t)sentence;
    finding->next = (char *)(uintptr_t)next;
    return true;
}

#define sentence(look, ...) arena_printf((look)->arena, __VA_ARGS__)

/* --- what may be wrong with a member ------------------------------------------------------------------------------ */

static bool silent(const struct look *look, const struct diagnosis_member *m)
{
    (void)look;
    return m->said == NULL;
}

static bool silent_voter(const struct look *look, const struct diagnosis_member *m)
{
    return silent(look, m) && !m->learner;
}

bool diagnosis_slow_disk(double ms, double waiting_ms)
{
    return ms >= SLOW_SYNC_MS || waiting_ms >= STUCK_MS;
}

static double sync_ms(const struct diagnosis_member *m)
{
    const Kedgepb__Pace *syncs = m->said == NULL ? NULL : m->said->syncs;
    return syncs == NULL ? 0 : syncs->ms > (double)syncs->waiting_ms ? syncs->ms : (double)syncs->waiting_ms;
}

static bool slow_disk(const struct look *look, const struct diagnosis_member *m)
{
    (void)look;
    return m->said != NULL && m->said->syncs != NULL &&
           diagnosis_slow_disk(m->said->syncs->ms, (double)m->said->syncs->waiting_ms);
}

static bool slow_disk_of_voter(const struct look *look, const struct diagnosis_member *m)
{
    return !m->learner && slow_disk(look, m);
}

static bool full_disk(const struct look *look, const struct diagnosis_member *m)
{
    (void)look;
    return m->said != NULL && m->said->disk_full;
}

static bool at_quota(const struct look *look, const struct diagnosis_member *m)
{
    (void)look;
    return m->said != NULL && m->said->quota > 0 && m->said->size >= m->said->quota / 100 * AT_QUOTA;
}

static bool near_quota(const struct look *look, const struct diagnosis_member *m)
{
    (void)look;
    return m->said != NULL && m->said->quota > 0 && m->said->size >= m->said->quota / 100 * NEAR_QUOTA;
}

static bool has_corruption(const struct look *look, const struct diagnosis_member *m)
{
    (void)look;
    return m->said != NULL && m->said->integrity != NULL && *m->said->integrity->corruption != '\0';
}

static bool was_repaired(const struct look *look, const struct diagnosis_member *m)
{
    const Kedgepb__Repair *repair = m->said == NULL || m->said->integrity == NULL ? NULL : m->said->integrity->repair;
    (void)look;
    return repair != NULL && repair->time > m->said->wall_ms / 1000 - DAY_S && strcmp(repair->state, "finished") == 0;
}

/* It answers, and nobody of the others leads it. */
static bool cut_off(const struct look *look, const struct diagnosis_member *m)
{
    return m->said != NULL && look->leader != 0 && m->said->leader == 0 && m->said->leader_ms >= STUCK_MS;
}

static bool behind(const struct look *look, const struct diagnosis_member *m)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        newest = said != NULL && said->applied > newest ? said->applied : newest;
    }
    return m->said != NULL && m->said->applied != 0 && m->said->applied + FAR_BEHIND < newest;
}

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* How far its clock is from that of those in the middle. */
static int64_t clock_off_ms(const struct look *look, const struct diagnosis_member *m)
{
    int64_t *clocks = arena_alloc(look->arena, (look->count + 1) * sizeof *clocks);
    size_t count = 0;
    for (size_t i = 0; i < look->count; i++) {
        if (look->members[i].said != NULL && look->members[i].said->wall_ms != 0) {
            clocks[count++] = look->members[i].clock_ahead_ms;
        }
    }
    if (count < 2 || m->said == NULL || m->said->wall_ms == 0) {
        return 0;
    }
    qsort(clocks, count, sizeof *clocks, ascending);
    return m->clock_ahead_ms - clocks[(count - 1) / 2];
}

static bool wrong_clock(const struct look *look, const struct diagnosis_member *m)
{
    int64_t off_ms = clock_off_ms(look, m);
    return off_ms >= CLOCK_OFF_MS || off_ms <= -CLOCK_OFF_MS;
}

static const struct diagnosis_member *first(const struct look *look, holds *is)
{
    for (size_t i = 0; i < look->count; i++) {
        if (is(look, &look->members[i])) {
            return &look->members[i];
        }
    }
    return NULL;
}

/* Those that a member does not reach, though they answer us. "" = none. */
static const char *unreached(const struct look *look, const struct diagnosis_member *from, size_t *count)
{
    const char *list = "";
    *count = 0;
    for (size_t i = 0; from->said != NULL && i < from->said->n_links; i++) {
        const Kedgepb__Link *link = from->said->links[i];
        for (size_t j = 0; j < look->count; j++) {
            if (!link->reached && look->members[j].id == link->to && look->members[j].said != NULL) {
                list = ++*count == 1 ? name_of(look, &look->members[j])
                                     : arena_printf(look->arena, "%s and %s", list, name_of(look, &look->members[j]));
            }
        }
    }
    return list;
}

/* The member that most of the others miss, or miss it: a cable is pulled at one end. */
static const struct diagnosis_member *loneliest(const struct look *look, size_t *most)
{
    const struct diagnosis_member *worst = NULL;
    *most = 0;
    for (size_t i = 0; i < look->count; i++) {
        size_t count;
        unreached(look, &look->members[i], &count);
        if (count > *most) {
            *most = count;
            worst = &look->members[i];
        }
    }
    return worst;
}

/* --- rules -------------------------------------------------------------------------------------------------------- */

static const char *for_how_long(const struct look *look)
{
    uint64_t ms = UINT64_MAX;
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        ms = said != NULL && said->leader_ms > 0 && said->leader_ms < ms ? said->leader_ms : ms;
    }
    return ms == UINT64_MAX || ms < 1000 ? "" : sentence(look, " for %" PRIu64 " s", ms / 1000);
}

static bool no_leader(const struct look *look)
{
    size_t count, most;
    if (look->leader != 0) {
        return false;
    }
    if (look->voters == 0) {
        return say(look, "This member does not know any other member yet: it is waiting to join the cluster.",
                   "check that the other members can reach its peer URL: run kedgectl member list against them");
    }
    const char *since = for_how_long(look), *away = those(look, silent_voter, &count);
    if (look->answered < look->needed) {
        return say(look,
                   sentence(look, "No leader%s: %s %s not answering, and a quorum needs %zu of %zu members.", since,
                            away, count == 1 ? "is" : "are", look->needed, look->voters),
                   "start the members that are down; if they are permanently lost, see \"No leader\" in "
                   "docs/guides/troubleshooting.md");
    }
    const struct diagnosis_member *alone = loneliest(look, &most);
    if (alone != NULL) {
        return say(look,
                   sentence(look, "No leader%s: %s cannot reach %s.", since, name_of(look, alone),
                            unreached(look, alone, &count)),
                   "check the network between their peer URLs: kedgectl member list");
    }
    const char *slow = those(look, slow_disk_of_voter, &count);
    if (count > 0 && look->answered - count < look->needed) {
        return say(look, sentence(look, "No leader%s: the disk is stalled on %s.", since, slow),
                   "check these disks: dmesg, iostat -x");
    }
    return say(look, sentence(look, "No leader%s: all members are reachable and an election is in progress.", since),
               "if this persists, run grep -E 'election|campaign' on the members' logs");
}

static const struct diagnosis_member *alarmed(const struct look *look, int32_t type)
{
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        for (size_t j = 0; said != NULL && j < said->n_alarms; j++) {
            for (size_t k = 0; said->alarms[j]->type == type && k < look->count; k++) {
                if (look->members[k].id == said->alarms[j]->member) {
                    return &look->members[k];
                }
            }
        }
    }
    return NULL;
}

static bool corrupt(const struct look *look)
{
    const struct diagnosis_member *m = alarmed(look, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
    return m != NULL &&
           say(look,
               sentence(look, "Writes are rejected: %s's data differs from the other members' (CORRUPT alarm).",
                        name_of(look, m)),
               "kedgectl endpoint hashkv --cluster");
}

static bool corrupt_files(const struct look *look)
{
    size_t count;
    const char *who = those(look, has_corruption, &count);
    return count > 0 && say(look, sentence(look, "Corruption was found on %s and is not repaired.", who),
                            "see \"When a scrub finds corruption\" in docs/guides/scrubbing.md");
}

static bool no_space(const struct look *look)
{
    size_t count;
    const struct diagnosis_member *m = alarmed(look, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    if (m == NULL) {
        return false;
    }
    const char *full = those(look, full_disk, &count);
    if (count > 0) {
        return say(look, sentence(look, "Writes are rejected: the disk is full on %s.", full),
                   "free up disk space; writes then resume automatically");
    }
    bool quota = first(look, at_quota) != NULL;
    return say(look,
               quota ? sentence(look, "Writes are rejected: the database of %s has reached its quota.",
                                name_of(look, first(look, at_quota)))
                     : sentence(look, "Writes are rejected: the NOSPACE alarm is active for %s.", name_of(look, m)),
               quota ? "kedgectl top shows what uses the space; see \"No space\" in docs/guides/troubleshooting.md"
                     : "run kedgectl alarm disarm once there is free space again");
}

static const char *normally(const struct look *look, const Kedgepb__Pace *pace)
{
    return pace == NULL || pace->normal_ms <= 0 ? "" : sentence(look, " (normally %.3g ms)", pace->normal_ms);
}

/* "the disk of b takes 410 ms to sync (normally 2 ms)" */
static const char *disk_needs(const struct look *look, const struct diagnosis_member *m)
{
    return sentence(look, "the disk of %s takes %.0f ms to sync%s", name_of(look, m), sync_ms(m),
                    normally(look, m->said->syncs));
}

/* Do writes wait for it? Not for a single one of three, were it the leader's: the other two are a quorum. */
static const struct diagnosis_member *disk_to_blame(const struct look *look)
{
    size_t count;
    those(look, slow_disk_of_voter, &count);
    return look->voters - count < look->needed ? first(look, slow_disk_of_voter) : NULL;
}

static double write_ms(const struct look *look)
{
    double worst = 0;
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        const Kedgepb__Pace *writes = said == NULL || said->leader == 0 ? NULL : said->writes;
        double ms = writes == NULL ? 0 : writes->ms;
        ms = writes != NULL && writes->waiting_ms >= STUCK_MS && (double)writes->waiting_ms > ms
                 ? (double)writes->waiting_ms
                 : ms;
        worst = ms > worst ? ms : worst;
    }
    return worst;
}

/* All members apply the same writes, so a report with the prefix is better than one in which it is hidden. */
static bool tells_more(const Kedgepb__Flood *a, const Kedgepb__Flood *b)
{
    return (a->group.len > 0) != (b->group.len > 0) ? a->group.len > 0 : a->writes_per_s > b->writes_per_s;
}

static const Kedgepb__Flood *busiest(const struct look *look)
{
    const Kedgepb__Flood *busiest = NULL;
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Flood *flood = look->members[i].said == NULL ? NULL : look->members[i].said->flood;
        if (flood != NULL && flood->writes_per_s > 0 && (busiest == NULL || tells_more(flood, busiest))) {
            busiest = flood;
        }
    }
    return busiest;
}

static const char *group_of(const struct look *look, const Kedgepb__Flood *flood, const char *if_hidden)
{
    return flood->group.len == 0 ? if_hidden : printable(look, bytes_of(flood->group.data, flood->group.len));
}

/* The leader has just gone, or another one has come: that is what held writes up lately. */
static bool leader_changes(const struct look *look)
{
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        if (said == NULL && look->members[i].id == look->leader) {
            return true;
        }
        if (said != NULL && said->leader != 0 && said->writes != NULL && said->leader_ms < ELECTED_MS) {
            return true;
        }
    }
    return false;
}

static bool slow_writes(const struct look *look)
{
    double ms = write_ms(look);
    const struct diagnosis_member *disk = disk_to_blame(look);
    if (ms < (disk != NULL ? SLOW_SYNC_MS : SLOW_WRITE_MS)) { /* what waits for a slow sync is not quick */
        return false;
    }
    const Kedgepb__Flood *flood = busiest(look);
    bool flooded = flood != NULL && flood->writes_per_s >= 1000;
    if (disk == NULL && !flooded) { /* one alone of three would not do it: another has just become slow too */
        disk = first(look, slow_disk_of_voter);
    }
    if (disk != NULL) {
        return say(look, sentence(look, "Writes take %.0f ms: %s.", ms, disk_needs(look, disk)),
                   "check this disk with iostat -x, and look for other processes that write to it");
    }
    if (flooded) {
        return say(look,
                   sentence(look, "Writes take %.0f ms: %.0f writes per second go to %s.", ms, flood->writes_per_s,
                            group_of(look, flood, "one key prefix")),
                   "kedgectl top shows which clients are writing; kedgectl quota set blocks new keys");
    }
    if (leader_changes(look)) {
        return false;
    }
    return say(look, sentence(look, "Writes take %.0f ms, but no disk is slow: check the network.", ms),
               "check etcd_network_peer_round_trip_time_seconds on /metrics");
}

static bool missing(const struct look *look)
{
    size_t count;
    const char *who = those(look, silent, &count);
    return count > 0 &&
           say(look,
               sentence(look, "The cluster is available, but %s %s not answering.", who, count == 1 ? "is" : "are"),
               "check the member's log, and start it");
}

static bool torn(const struct look *look)
{
    size_t count, most;
    const struct diagnosis_member *m = first(look, cut_off);
    m = m != NULL ? m : loneliest(look, &most);
    if (m == NULL) {
        return false;
    }
    const char *whom = unreached(look, m, &count);
    return say(look,
               count == 0 ? sentence(look, "%s has no leader, but the other members have one.", name_of(look, m))
                          : sentence(look, "%s cannot reach %s.", name_of(look, m), whom),
               "check the network between their peer URLs: kedgectl member list");
}

static bool full(const struct look *look)
{
    size_t count;
    const char *who = those(look, full_disk, &count);
    return count > 0 &&
           say(look, sentence(look, "The disk is full on %s; the other members continue to accept writes.", who),
               "free up disk space; the member then catches up automatically");
}

static bool slow(const struct look *look)
{
    const struct diagnosis_member *m = first(look, slow_disk);
    return m != NULL && say(look, sentence(look, "Writes are still fast, but %s.", disk_needs(look, m)),
                            "check this disk with iostat -x, and look for other processes that write to it");
}

static bool late(const struct look *look)
{
    size_t count;
    const char *who = those(look, behind, &count);
    return count > 0 &&
           say(look,
               sentence(look, "%s %s thousands of entries behind the other members.", who, count == 1 ? "is" : "are"),
               "kedgectl endpoint status --cluster -w table");
}

static bool filling(const struct look *look)
{
    const struct diagnosis_member *m = first(look, near_quota);
    const Kedgepb__Flood *flood = busiest(look);
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Flood *f = look->members[i].said == NULL ? NULL : look->members[i].said->flood;
        if (f != NULL && f->full_in_s > 0 && f->full_in_s < FULL_SOON_S && f->new_keys_per_s >= FAST_GROWTH &&
            flood != NULL) {
            return say(look,
                       sentence(look,
                                "%s fills the store at %.0f new keys per second: the quota will be reached in %" PRIu64
                                " minutes.",
                                group_of(look, flood, "One key prefix"), f->new_keys_per_s, f->full_in_s / 60 + 1),
                       "kedgectl top shows details; kedgectl quota set blocks new keys under that prefix");
        }
    }
    return m != NULL &&
           say(look,
               sentence(look, "The database of %s is close to its quota: %.0f%% used.", name_of(look, m),
                        100 * (double)m->said->size / (double)m->said->quota),
               "kedgectl top shows what uses the space; see \"No space\" in docs/guides/troubleshooting.md");
}

static bool restless(const struct look *look)
{
    uint32_t changes = 0;
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        changes = said != NULL && said->leader_changes > changes ? said->leader_changes : changes;
    }
    return changes >= MANY_LEADERS &&
           say(look, sentence(look, "The leader changed %" PRIu32 " times in ten minutes.", changes),
               "the events show when; run grep -E 'late|slow|lost' on the members' logs");
}

static bool clocks(const struct look *look)
{
    const struct diagnosis_member *m = first(look, wrong_clock);
    if (m == NULL) {
        return false;
    }
    int64_t off_ms = clock_off_ms(look, m);
    return say(look,
               sentence(look, "The clock of %s is %" PRId64 " s %s the other members' clocks.", name_of(look, m),
                        (off_ms < 0 ? -off_ms : off_ms) / 1000, off_ms > 0 ? "ahead of" : "behind"),
               "run timedatectl on that host to check that NTP synchronizes its clock");
}

static bool versions(const struct look *look)
{
    const Kedgepb__Vitals *some = NULL;
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        said = said != NULL && *said->version != '\0' ? said : NULL; /* some say nothing of it */
        if (said != NULL && some != NULL && strcmp(said->version, some->version) != 0) {
            return say(look,
                       sentence(look, "%s runs version %s, but other members run %s.", name_of(look, &look->members[i]),
                                printable(look, bytes_str(said->version)), printable(look, bytes_str(some->version))),
                       "finish the upgrade");
        }
        some = said != NULL ? said : some;
    }
    return false;
}

/* --- the health summary ------------------------------------------------------------------------------------------- */

/* A healthy cluster may lack something all the same. */
static const char *healthy(const struct look *look)
{
    int64_t last = 0, now_s = 0;
    const char *held = "";
    for (size_t i = 0; i < look->count; i++) {
        const Kedgepb__Vitals *said = look->members[i].said;
        last = said != NULL && said->last_backup > last ? said->last_backup : last;
        now_s = said != NULL && said->wall_ms / 1000 > now_s ? said->wall_ms / 1000 : now_s;
        if (said != NULL && *said->held_version != '\0') {
            held = sentence(look, "; the cluster version is held at %s until you run \"kedgectl migrate finish\"",
                            printable(look, bytes_str(said->held_version)));
        }
    }
    size_t count;
    const char *who = those(look, was_repaired, &count);
    const char *repairs =
        count == 0 ? "" : sentence(look, "; %s %s repaired in the last 24 hours", who, count == 1 ? "was" : "were");
    return last == 0 || now_s - last < OLD_BACKUP_S
               ? sentence(look, "Healthy%s%s.", held, repairs)
               : sentence(look, "Healthy%s%s; the last backup is %" PRId64 " hours old.", held, repairs,
                          (now_s - last) / 3600);
}

struct diagnosis diagnose(struct arena *arena, const struct diagnosis_member *members, size_t count)
{
    static bool (*const rules[])(const struct look *look) = {
        no_leader, corrupt, no_space, corrupt_files, slow_writes, missing, torn,
        full,      slow,    late,     filling,       restless,    clocks,  versions,
    };
    Kedgepb__Finding *f = arena_alloc(arena, sizeof *f);
    struct diagnosis out = {.findings = arena_alloc(arena, sizeof f)};
    struct look look = {.arena = arena, .members = members, .count = count, .out = &out};
    kedgepb__finding__init(out.findings[0] = f);
    for (size_t i = 0; i < count; i++) {
        look.voters += !members[i].learner;
        look.answered += !members[i].learner && members[i].said != NULL;
    }
    look.needed = look.voters / 2 + 1;
    look.leader = diagnosis_leader(members, count);
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (rules[i](&look)) {
            out.severity = f->severity = i < 4 ? KEDGEPB__SEVERITY__CRITICAL : KEDGEPB__SEVERITY__WARNING;
            out.sentence = f->sentence;
            out.next = f->next;
            return out;
        }
    }
    return (struct diagnosis){.healthy = true, .sentence = healthy(&look), .next = ""};
}
