/* Chooses the membership, the IDs and the revision bump of a cluster that starts again, and runs the restore. */
#include "cmd/kedgeutl/cluster/takeover.h"

#include "base/error.h"
#include "base/random.h"
#include "base/text/shell.h"
#include "cmd/common/output/progress.h"
#include "cmd/common/printable.h"
#include "kv/cluster/learners.h"
#include "raft/ids.h"
#include "server/startup/bootstrap.h"
#include "snapshot/backup/backup_choose.h"
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define STEP_ROWS 100000

/* A member that fails the TLS handshake is running, and only its state is unknown. */
static const char *hidden_quorum(const struct site *site)
{
    size_t count, voters = 0, running = 0;
    const struct kv_member *members = site_members(site, &count);
    const char *refusals = "";
    for (size_t i = 0; i < count; i++) {
        voters += !members[i].learner;
    }
    for (size_t i = 0; i < site->reply_count; i++) {
        const struct survey_reply *reply = &site->replies[i];
        running += reply->failure == NULL || reply->untrusted;
        if (reply->untrusted) {
            refusals = arena_printf(site->arena, "%s\n  %s: %s", refusals, printable(site->arena, reply->url),
                                    printable(site->arena, reply->failure));
        }
    }
    if (*refusals == '\0' || running <= voters / 2) {
        return NULL;
    }
    return arena_printf(site->arena,
                        "the other members are running and may have a quorum, so nothing was changed. They cannot be "
                        "asked, because one side refused a certificate:%s\nGive every host its current certificates. "
                        "To restore the whole cluster, stop all members first",
                        refusals);
}

const char *takeover_obstacle(const struct site *site)
{
    const char *names = "";
    for (size_t i = 0; i < site->survey.peer_count; i++) {
        const struct survey_peer *peer = &site->survey.peers[i];
        if (peer->kind != SURVEY_SILENT) {
            names = arena_printf(site->arena, "%s%s%s", names, *names == '\0' ? "" : ", ",
                                 printable(site->arena, peer->member->name));
        }
    }
    if (site->stranger_url != NULL) {
        return arena_printf(
            site->arena,
            "the cluster at %s is running and has removed this member, so nothing was changed. Use the host "
            "of a current member, or stop that cluster first",
            printable(site->arena, site->stranger_url));
    }
    if (!site->survey.quorum) {
        return hidden_quorum(site);
    }
    if (site->survey.awaited) {
        return arena_printf(site->arena,
                            "a cluster is running on %s and expects this member, so nothing was changed. Start this "
                            "member, and it joins. To start over instead, stop %s first",
                            names, names);
    }
    if (site->old.history != 0 && site->survey.history != 0 && site->old.history != site->survey.history) {
        return arena_printf(site->arena,
                            "a cluster is running on %s with another history than this member's data, so nothing was "
                            "changed. It may have started empty, and this member may have the only copy. To compare "
                            "the two, start this member and run `kedgectl status`. To give up that cluster's data, "
                            "stop %s first",
                            names, names);
    }
    return arena_printf(site->arena,
                        "the cluster has a quorum without this member (%s), so nothing was changed. To repair only "
                        "this member, run `kedgectl member replace %s` and start it. To restore the whole cluster, "
                        "stop all members first",
                        names, shell_quote(site->arena, site->config.name));
}

/* --- the new cluster ---------------------------------------------------------------------------------------------- */

/* A learner that replaces a lost member has no name until it starts, but initial-cluster may know its peer URL. */
static const char *name_of(const struct site *site, const struct kv_member *member)
{
    const struct config *config = &site->config;
    for (size_t i = 0; *member->name == '\0' && i < config->initial_member_count; i++) {
        if (survey_find(member, 1, UINT64_MAX, &config->initial_members[i].peer_urls) != NULL) {
            return config->initial_members[i].name;
        }
    }
    return member->name;
}

/* Every member that is expected becomes a voter, so a learner that the operator has added is left out. */
static bool is_expected(const struct site *site, const struct kv_member *member)
{
    bool is_founder = false;
    for (size_t i = 0; i < site->config.initial_member_count; i++) {
        is_founder |= strcmp(site->config.initial_members[i].name, member->name) == 0;
    }
    return *member->name != '\0' && (!member->learner || is_founder || kv_learner_is_expected(member));
}

static bool has_name(const struct kv_member *members, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(members[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static const char *append_name(const struct site *site, const char *list, const char *name)
{
    return arena_printf(site->arena, "%s%s%s", list, *list == '\0' ? "" : ", ", printable(site->arena, name));
}

static void choose_members(const struct site *site, struct takeover *t, struct snapshot_restore_config *config)
{
    const struct url_list *own_urls = &site->config.initial_advertise_peer_urls;
    size_t count;
    const struct kv_member *old = site_members(site, &count);
    struct snapshot_restore_member *members = arena_alloc(site->arena, (count + 1) * sizeof *members);
    members[0] = (struct snapshot_restore_member){site->config.name, bootstrap_url_texts(site->arena, own_urls),
                                                  own_urls->count};
    config->members = members;
    config->member_count = 1;
    t->others = t->left_out = "";
    for (size_t i = 0; i < count; i++) {
        struct kv_member member = old[i];
        if (site_is_self(site, &member)) {
            continue;
        }
        const char *name = name_of(site, &member);
        member.name = has_name(old, count, name) ? member.name : name;
        if (is_expected(site, &member)) {
            members[config->member_count++] = (struct snapshot_restore_member){
                member.name, (const char *const *)member.peer_urls, member.peer_url_count};
            t->others = append_name(site, t->others, member.name);
        } else if (member.peer_url_count > 0) {
            t->left_out = append_name(site, t->left_out, member.peer_urls[0]);
        }
    }
}

/* Collects every ID that a member on these hosts may still have, and returns the cluster ID that goes with them. */
static uint64_t collect_ids(const struct site *site, const struct takeover *t, struct raft_ids *ids)
{
    const struct config *config = &site->config;
    for (size_t i = 0; i < config->initial_member_count; i++) {
        const struct url_list *urls = &config->initial_members[i].peer_urls;
        raft_ids_add(ids,
                     ids_member(bootstrap_url_texts(site->arena, urls), urls->count, config->initial_cluster_token));
    }
    const uint64_t founded_as = ids_cluster(ids->ids, ids->count);
    for (size_t i = 0; i < site->old.ids.count; i++) {
        raft_ids_add(ids, site->old.ids.ids[i]);
    }
    for (size_t i = 0; i < site->survey.member_count; i++) {
        raft_ids_add(ids, site->survey.members[i].id);
    }
    return site->survey.cluster_id != 0         ? site->survey.cluster_id
           : site->old.cluster_id != 0          ? site->old.cluster_id
           : site_is_in_backup(site, t->backup) ? t->backup->cluster_id
                                                : founded_as;
}

void takeover_note_backups(struct takeover *t, const struct backup_catalog *catalog)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const int64_t revision = catalog->lineages[i].end.revision;
        t->highest_revision = revision > t->highest_revision ? revision : t->highest_revision;
    }
}

/* Clients may have seen any revision that a member or a backup has. They may also have seen those of an earlier takeover
 * that has left no trace here, so the result is at least a number that grows with the time. */
static uint64_t choose_bump(const struct site *site, const struct takeover *t)
{
    int64_t highest = site->old.revision > t->highest_revision ? site->old.revision : t->highest_revision;
    for (size_t i = 0; i < site->reply_count; i++) {
        highest = site->replies[i].status.revision > highest ? site->replies[i].status.revision : highest;
    }
    const int64_t by_clock = snapshot_restore_clock_revision(time(NULL)) - t->revision;
    const uint64_t by_data = backup_bump_above(highest, t->revision, SNAPSHOT_RESTORE_BUMP_AUTO);
    return by_clock > 0 && (uint64_t)by_clock > by_data ? (uint64_t)by_clock : by_data;
}

/* --- the files ---------------------------------------------------------------------------------------------------- */

static const char *aside_path(const struct site *site, const char *name)
{
    return arena_printf(site->arena, "%s/damaged/%s", site->config.data_dir, name);
}

const char *takeover_interruption(const struct site *site)
{
    glob_t found = {0};
    const char *error = NULL, *stage = arena_printf(site->arena, "%s/" SNAPSHOT_RESTORE_STAGE, site->config.data_dir);
    if (access(site->old.files.db, F_OK) != 0 && access(stage, F_OK) == 0 &&
        glob(aside_path(site, "*-restore*"), 0, NULL, &found) == 0) {
        const char *old_dir = shell_quote(site->arena, printable(site->arena, found.gl_pathv[found.gl_pathc - 1]));
        error =
            arena_printf(site->arena,
                         "an earlier run was interrupted after it had moved this member's data to %s. To continue with "
                         "that data, run `kedgeutl restore %s`. To restore a backup instead, name the destination",
                         old_dir, old_dir);
    }
    globfree(&found);
    return error;
}

static const char *choose_aside(const struct site *site)
{
    char now[32];
    const time_t seconds = time(NULL);
    struct tm utc;
    strftime(now, sizeof now, "%Y%m%dT%H%M%SZ", gmtime_r(&seconds, &utc));
    const char *name = arena_printf(site->arena, "%s-restore", now);
    for (unsigned i = 2; access(aside_path(site, name), F_OK) == 0; i++) {
        name = arena_printf(site->arena, "%s-restore-%u", now, i);
    }
    return name;
}

static const char *restore(struct site *site, struct takeover *t, const struct snapshot_restore_config *config)
{
    struct snapshot_restore *restore = snapshot_restore_new(config);
    struct progress progress;
    int result;
    progress_begin(&progress, STDERR_FILENO);
    while ((result = snapshot_restore_step(restore, STEP_ROWS)) == SNAPSHOT_MORE) {
        uint64_t done, all;
        snapshot_restore_progress(restore, &done, &all);
        progress_set(&progress, done, all);
    }
    progress_clear(&progress);
    const char *error =
        result == SNAPSHOT_DONE ? NULL : arena_printf(site->arena, "%s", snapshot_restore_reason(restore));
    t->result = *snapshot_restore_result(restore);
    t->corrupt = result == ERR_CORRUPT_DATA;
    snapshot_restore_free(restore);
    return error;
}

const char *takeover_run(struct site *site, struct takeover *t)
{
    struct snapshot_restore_config config = t->source;
    struct raft_ids ids = {0};
    struct snapshot_takeover takeover = {.cluster_id = collect_ids(site, t, &ids)};
    takeover.old_ids = ids.ids;
    takeover.old_id_count = ids.count;
    config.takeover = &takeover;
    config.map_file = true;
    config.bump_revision = choose_bump(site, t);
    config.data_dir = site->config.data_dir;
    config.wal_dir = *site->config.wal_dir != '\0' ? site->config.wal_dir : NULL;
    config.aside = choose_aside(site);
    config.name = site->config.name;
    config.token = arena_printf(site->arena, "%016" PRIx64, random_entropy()); /* so that no member ID is used twice */
    choose_members(site, t, &config);
    const char *error = restore(site, t, &config), *old_dir = aside_path(site, config.aside);
    free(ids.ids);
    t->old_dir = access(old_dir, F_OK) == 0 ? old_dir : NULL;
    return error == NULL || t->old_dir == NULL
               ? error
               : arena_printf(site->arena, "%s. The old data has moved to %s", error, old_dir);
}

/* A host that is lost times out too, so this is no reason to refuse. Nothing is lost until the restored member starts. */
static void warn_of_unreachable_quorum(const struct site *site)
{
    size_t count, voters = 0, may_run = 0;
    const struct kv_member *members = site_members(site, &count);
    const char *names = "";
    for (size_t i = 0; i < count; i++) {
        const struct kv_member *member = &members[i];
        const struct survey_reply *reply = site_reply_of(site, member);
        voters += !member->learner;
        if (reply != NULL && !member->learner && !site_is_self(site, member)) {
            may_run += reply->failure == NULL || reply->untrusted || reply->timed_out;
            names = reply->timed_out ? append_name(site, names, member->name) : names;
        }
    }
    if (*names != '\0' && may_run > voters / 2) {
        printf("Warning: connections to %s timed out. Members that are only paused or cut off can still form a quorum "
               "and acknowledge writes, which they give up when they join. Make sure that they are down before you "
               "start %s.\n",
               names, site->config.name);
    }
}

void takeover_print_next_steps(const struct site *site, const struct takeover *t)
{
    const bool is_dry = t->source.dry_run;
    printf("Revisions %s at %" PRId64 ", so that clients list everything again.\n",
           is_dry ? "would continue" : "continue", t->result.revision);
    if (is_dry) {
        printf("Nothing was changed, because of --dry-run.\n");
        return;
    }
    if (t->old_dir != NULL) {
        printf("The old data is in %s.\n", t->old_dir);
    }
    warn_of_unreachable_quorum(site);
    printf("Next, start %s. It serves at once.\n", site->config.name);
    if (*t->others != '\0') {
        printf(
            "Then start %s, without running this command there. Each sets its old data aside, joins, and becomes a "
            "voter after about ten seconds.\nKeep %s running until they have joined. Without it, they can resume the "
            "old cluster.\nIf one of them will not return, run `kedgectl member remove NAME`.\n",
            t->others, site->config.name);
    }
    if (*t->left_out != '\0') {
        printf("Left out, because it had not finished joining: %s. Run `kedgectl member add` for it again.\n",
               t->left_out);
    }
    if (site->old.member_count == 0 && site->survey.self == NULL) {
        printf("The members are those of initial-cluster, because the old data does not list them. Add any later "
               "member again.\n");
    }
}
