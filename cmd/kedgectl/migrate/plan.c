/* Decides what blocks a migration from etcd, what could not be checked, and in which order to proceed. */
#include "cmd/kedgectl/migrate/plan.h"

#include "base/text/human.h"
#include "base/version.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define WAL_SEGMENT_BYTES UINT64_C(64000000)

struct planner {
    const struct plan_cluster *cluster;
    struct arena *arena;
    struct plan *plan;
};

enum harm { HARM_BLOCKS, HARM_BLOCKS_WITH_AUTH, HARM_WARNS };

/* Fixes in etcd's patch releases that matter in a mixed cluster. The first one that a member lacks is reported. */
static const struct fix {
    unsigned long minor, patch;
    enum harm harm;
    const char *defect;
} fixes[] = {
    {5, 26, HARM_BLOCKS, "can have an outdated member list in its database, which kedge refuses to convert"},
    {5, 30, HARM_BLOCKS_WITH_AUTH, "checks permissions in transactions differently from kedge, so members can diverge"},
    {6, 11, HARM_BLOCKS_WITH_AUTH, "checks permissions in transactions differently from kedge, so members can diverge"},
    {5, 28, HARM_WARNS, "can serve a stale read after the leader was paused"},
    {6, 9, HARM_WARNS, "can serve a stale read after the leader was paused"},
    {5, 33, HARM_WARNS, "counts nested transactions against the quota differently from kedge"},
    {6, 14, HARM_WARNS, "counts nested transactions against the quota differently from kedge"},
};

static void add(struct planner *p, enum plan_level level, const char *topic, const struct plan_member *member,
                const char *text)
{
    size_t count = p->plan->counts[level]++;
    struct plan_line *lines = arena_alloc(p->arena, (count + 1) * sizeof *lines);
    for (size_t i = 0; i < count; i++) {
        lines[i] = p->plan->lines[level][i];
    }
    lines[count] = (struct plan_line){topic, member == NULL ? "" : member->name, text};
    p->plan->lines[level] = lines;
}

#define ADD(p, level, topic, member, ...) add(p, level, topic, member, arena_printf((p)->arena, __VA_ARGS__))
#define STEP(p, member, ...) ADD(p, PLAN_STEP, "", member, __VA_ARGS__)

/* False unless the text is 3.MINOR.PATCH. */
static bool parse_version(const char *text, unsigned long *minor, unsigned long *patch)
{
    char *end = NULL;
    if (text == NULL || strncmp(text, "3.", 2) != 0) {
        return false;
    }
    *minor = strtoul(text + 2, &end, 10);
    if (*end != '.') {
        return false;
    }
    *patch = strtoul(end + 1, NULL, 10);
    return true;
}

static bool runs_etcd(const struct plan_member *m)
{
    return m->unreachable == NULL && !m->kedge;
}

bool plan_depends_on_auth(const struct plan_cluster *cluster)
{
    bool depends = false;
    for (size_t i = 0; i < cluster->count; i++) {
        unsigned long minor, patch;
        bool known = runs_etcd(&cluster->members[i]) && parse_version(cluster->members[i].version, &minor, &patch);
        for (size_t j = 0; known && j < sizeof fixes / sizeof fixes[0]; j++) {
            depends |= fixes[j].harm == HARM_BLOCKS_WITH_AUTH && minor == fixes[j].minor && patch < fixes[j].patch;
        }
    }
    return depends && cluster->count > 1;
}

static void check_version(struct planner *p, const struct plan_member *m)
{
    unsigned long minor, patch;
    if (!parse_version(m->version, &minor, &patch) || minor > VERSION_MINOR) {
        ADD(p, PLAN_BLOCKER, "version", m, "kedge takes over from etcd 3.5 to " VERSION_API ", not from %s",
            m->version);
        return;
    }
    if (minor < VERSION_OLDEST_MINOR) {
        ADD(p, PLAN_BLOCKER, "version", m,
            "kedge cannot share a cluster with etcd %s. Upgrade to etcd 3.5.33 or later first, or restore a snapshot "
            "into a new kedge cluster",
            m->version);
        return;
    }
    for (size_t i = 0; i < sizeof fixes / sizeof fixes[0]; i++) {
        const struct fix *fix = &fixes[i];
        bool relevant = fix->harm != HARM_BLOCKS_WITH_AUTH || (p->cluster->auth && p->cluster->count > 1);
        if (relevant && minor == fix->minor && patch < fix->patch) {
            ADD(p, fix->harm == HARM_WARNS ? PLAN_WARNING : PLAN_BLOCKER, "version", m,
                "etcd %s %s. Upgrade to %s or later first", m->version, fix->defect, minor == 5 ? "3.5.33" : "3.6.14");
            return;
        }
    }
}

static void check_flags(struct planner *p, const struct plan_member *m)
{
    if (m->flags_unread != NULL) {
        ADD(p, PLAN_UNCHECKED, "flags", m, "its command line: %s", m->flags_unread);
    }
    for (size_t i = 0; i < m->flags.refusal_count; i++) {
        ADD(p, PLAN_BLOCKER, "flags", m, "kedge would refuse its settings: %s", m->flags.refusals[i]);
    }
    if (m->flags.unread_file != NULL) {
        ADD(p, PLAN_UNCHECKED, "flags", m,
            "its configuration file %s. If that is an absolute path, run this check on its machine with --data-dir",
            m->flags.unread_file);
    }
}

uint64_t plan_bytes_needed(const struct plan_member *member)
{
    return member->db_bytes + WAL_SEGMENT_BYTES;
}

static void check_disk(struct planner *p, const struct plan_member *m)
{
    const uint64_t needed = plan_bytes_needed(m);
    /* Page padding can double the copy. --etcd-readable keeps another one, and two while it rewrites that. */
    const uint64_t most = needed + 3 * m->db_bytes;
    if (!m->local) {
        ADD(p, PLAN_UNCHECKED, "disk", m,
            "free disk space. It needs %s (%" PRIu64 " bytes), or up to %s with --etcd-readable and values of 2 to 10 "
            "KB; run this check on its machine with --data-dir",
            human_bytes(p->arena, needed), needed, human_bytes(p->arena, most));
    } else if (m->free_bytes < needed) {
        ADD(p, PLAN_BLOCKER, "disk", m,
            "its disk has %s free, but a second copy of the database and a WAL segment need %s. Free some space",
            human_bytes(p->arena, m->free_bytes), human_bytes(p->arena, needed));
    } else if (m->free_bytes < most) {
        ADD(p, PLAN_WARNING, "disk", m,
            "its disk has %s free, but with --etcd-readable and values of 2 to 10 KB it can need up to %s. Free some "
            "space",
            human_bytes(p->arena, m->free_bytes), human_bytes(p->arena, most));
    }
}

static void check_member(struct planner *p, const struct plan_member *m)
{
    if (m->unreachable != NULL) {
        ADD(p, PLAN_BLOCKER, "health", m, "no status: %s. Repair or remove this member first", m->unreachable);
        return;
    }
    for (size_t i = 0; i < m->error_count; i++) {
        ADD(p, PLAN_BLOCKER, "health", m, "it reports \"%s\". `kedgectl status` shows what to do", m->errors[i]);
    }
    if (!m->kedge) {
        check_version(p, m);
        check_flags(p, m);
        check_disk(p, m);
    }
}

/* etcd 3.6 refuses to start with v2 keys unless it is told to skip that check. */
static bool may_have_v2_keys(const struct plan_member *m)
{
    unsigned long minor, patch;
    return runs_etcd(m) && parse_version(m->version, &minor, &patch) &&
           (minor < 6 ||
            (minor == 6 && (m->skips_v2_check || m->flags_unread != NULL || m->flags.unread_file != NULL)));
}

static void check_cluster(struct planner *p)
{
    const struct plan_cluster *c = p->cluster;
    bool etcd = false, v2 = false;
    unsigned long minor, patch;
    for (size_t i = 0; i < c->count; i++) {
        etcd |= runs_etcd(&c->members[i]);
        v2 |= may_have_v2_keys(&c->members[i]);
    }
    if (!parse_version(c->version, &minor, &patch)) {
        ADD(p, PLAN_UNCHECKED, "version", NULL, "the cluster version: no member reported one at /version");
    } else if (minor < VERSION_OLDEST_MINOR) {
        ADD(p, PLAN_BLOCKER, "version", NULL,
            "the cluster version is %s. It must reach 3.5, which happens when all members run 3.5 or later",
            c->version);
    }
    if (c->v2_keys != NULL) {
        ADD(p, PLAN_BLOCKER, "v2", NULL,
            "the v2 store has %s, and kedge has no v2 API. Move the v2 clients and their keys to the v3 API, then "
            "delete the v2 keys",
            c->v2_keys);
    } else if (v2 && !c->v2_read) {
        ADD(p, PLAN_UNCHECKED, "v2", NULL, "%s. Run this check on an etcd member's machine with --data-dir",
            c->v2_listed ? "v2 keys whose names start with an underscore, which the v2 API hides"
                         : "v2 keys: no member lists them through the v2 API");
    }
    if (etcd) {
        ADD(p, PLAN_UNCHECKED, "flags", NULL, "ETCD_* environment variables, which etcd does not report");
    }
}

static void add_replacements(struct planner *p, bool leader)
{
    for (size_t i = 0; i < p->cluster->count; i++) {
        const struct plan_member *m = &p->cluster->members[i];
        if (!m->kedge && m->leader == leader) {
            STEP(p, m,
                 "Stop etcd on %s%s and start kedge with the same flags, as in docs/guides/migrating-from-etcd.md. "
                 "Set KEDGE_ETCD_READABLE=always to keep a way back. "
                 "Wait until `kedgectl endpoint health "
                 "--cluster` succeeds, and check that `kedgectl endpoint hashkv --cluster` shows equal hashes.",
                 m->name, leader ? " (the leader)" : "");
        }
    }
}

static void add_steps(struct planner *p)
{
    bool remaining = false;
    for (size_t i = 0; i < p->cluster->count; i++) {
        remaining |= !p->cluster->members[i].kedge;
    }
    if (p->plan->counts[PLAN_BLOCKER] > 0) {
        STEP(p, NULL, "Resolve the blockers and run `kedgectl migrate check` again.");
    }
    if (remaining) {
        STEP(p, NULL, "Save a snapshot: `kedgectl snapshot save before.db`.");
    }
    if (remaining && p->cluster->count < 3) {
        STEP(p, NULL, "Plan for downtime: with fewer than three members, the cluster is down while a voter restarts.");
    }
    add_replacements(p, false);
    add_replacements(p, true);
    STEP(p, NULL, "When you no longer need to roll back to etcd 3.5 or 3.6, run `kedgectl migrate finish`.");
}

void plan_make(const struct plan_cluster *cluster, struct arena *arena, struct plan *out)
{
    struct planner p = {cluster, arena, out};
    *out = (struct plan){0};
    for (size_t i = 0; i < cluster->count; i++) {
        check_member(&p, &cluster->members[i]);
    }
    check_cluster(&p);
    add_steps(&p);
}
