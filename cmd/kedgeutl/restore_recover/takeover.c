/* Chooses the membership, the IDs and the revision bump of a cluster that starts again, and runs the restore. */
#include "cmd/kedgeutl/restore_recover/takeover.h"

#include "base/error.h"
#include "base/random.h"
#include "base/text/shell.h"
#include "cmd/common/output/progress.h"
#include "cmd/common/printable.h"
#include "cmd/snapshot/restore_readable.h"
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

const char *takeover_append_name(const struct site *site, const char *list, const char *name)
{
    return arena_printf(site->arena, "%s%s%s", list, *list == '\0' ? "" : ", ", printable(site->arena, name));
}

/* --- obstacles ---------------------------------------------------------------------------------------------------- */

static const char *certificate_refusals(const struct site *site)
{
    const char *refusals = "";
    for (size_t i = 0; i < site->found.reply_count; i++) {
        const struct survey_reply *reply = &site->found.replies[i];
        if (reply->untrusted) {
            refusals = arena_printf(site->arena, "%s\n  %s: %s", refusals, printable(site->arena, reply->url),
                                    printable(site->arena, reply->failure));
        }
    }
    return refusals;
}

const char *takeover_obstacle(const struct site *site)
{
    const struct takeover_site *found = &site->found;
    const char *names = "";
    for (const struct survey_peer *peer = found->survey.peers;
         peer != NULL && peer < found->survey.peers + found->survey.peer_count; peer++) {
        names = peer->kind != SURVEY_SILENT ? takeover_append_name(site, names, peer->member->name) : names;
    }
    const enum takeover_obstacle obstacle = takeover_find_obstacle(found);
    if (site_is_dismissed(site) && obstacle != OBSTACLE_NONE && obstacle != OBSTACLE_HIDDEN_QUORUM) {
        return arena_printf(
            site->arena,
            "a recovery has dismissed this member, and a cluster is running on %s, so nothing was changed. "
            "To give up that cluster's writes and keep this member's, stop all its members, and repeat this "
            "command. To keep that cluster's writes, start this member, and follow the advice in its log",
            found->stranger_url != NULL ? printable(site->arena, found->stranger_url) : names);
    }
    switch (obstacle) {
    case OBSTACLE_NONE:
        return NULL;
    case OBSTACLE_NOT_LISTED:
        return arena_printf(
            site->arena,
            "the cluster at %s is running, and has removed this member or never had it, so nothing was "
            "changed. For a drill, use `kedgeutl snapshot restore` and `kedgeutl open`, which leave that "
            "cluster and its backups alone. To restore that cluster, use the host of one of its members",
            printable(site->arena, found->stranger_url));
    case OBSTACLE_HIDDEN_QUORUM:
        return arena_printf(
            site->arena,
            "the other members are running and may have a quorum, so nothing was changed. They cannot be "
            "asked, because one side refused a certificate:%s\nGive every host its current certificates. "
            "To restore the whole cluster, stop all members first",
            certificate_refusals(site));
    case OBSTACLE_EXPECTED:
        return arena_printf(site->arena,
                            "a cluster is running on %s and expects this member, so nothing was changed. Start this "
                            "member, and it joins. To start over instead, stop %s first",
                            names, names);
    case OBSTACLE_OTHER_HISTORY:
        return arena_printf(site->arena,
                            "a cluster is running on %s with another cluster history than this member's data, so "
                            "nothing was changed. It may have started empty, and this member may have the only copy. "
                            "To compare the two, start this member and run `kedgectl status`. To give up that "
                            "cluster's data, stop %s first",
                            names, names);
    default:
        return arena_printf(
            site->arena,
            "the cluster has a quorum without this member (%s), so nothing was changed. If this member's "
            "data is intact, start it. If it is damaged, run `kedgectl member replace %s` first. To "
            "restore the whole cluster, stop all members first",
            obstacle == OBSTACLE_LEADER ? printable(site->arena, found->leader_url) : names,
            shell_quote(site->arena, site->config.name));
    }
}

/* --- the new cluster ---------------------------------------------------------------------------------------------- */

static void choose_members(const struct site *site, struct takeover *t, struct snapshot_restore_config *config)
{
    const struct url_list *own_urls = &site->settings.self.peer_urls;
    size_t count;
    const struct kv_member *others = takeover_other_members(&site->found, &count, site->arena);
    struct snapshot_restore_member *members = arena_alloc(site->arena, (count + 1) * sizeof *members);
    members[0] = (struct snapshot_restore_member){site->config.name, bootstrap_url_texts(site->arena, own_urls),
                                                  own_urls->count};
    config->members = members;
    config->member_count = 1;
    t->left_out = "";
    for (const struct kv_member *member = others; member < others + count; member++) {
        if (member->learner) {
            t->left_out = takeover_append_name(site, t->left_out, member->peer_urls[0]);
        } else {
            members[config->member_count++] = (struct snapshot_restore_member){
                member->name, (const char *const *)member->peer_urls, member->peer_url_count};
        }
    }
}

/* RKE2 starts no member whose directory its own etcd refuses, and etcd refuses more than one learner. RKE2 adds the other
 * servers itself, as after its own cluster reset. */
static void leave_out_learners(const struct site *site, struct takeover *t, struct snapshot_restore_config *config)
{
    const bool is_rke2 = site->config.etcd_readable && strcmp(site->config.etcd_readable_when, "auto") == 0;
    if (is_rke2 && !t->requires_majority && config->member_count - 1 > TAKEOVER_ETCD_LEARNERS) {
        config->member_count = 1;
        t->leaves_others_to_rke2 = true;
    }
}

struct member_check {
    const struct site *site;
    const struct takeover *takeover;
};

static const char *check_members(const void *arg, const struct snapshot_restore_member *members, size_t count)
{
    const struct member_check *check = arg;
    const struct site *site = check->site;
    struct kv_member *chosen = arena_alloc(site->arena, count * sizeof *chosen);
    for (size_t i = 0; i < count; i++) {
        chosen[i] = (struct kv_member){.peer_urls = (char *const *)members[i].peer_urls,
                                       .peer_url_count = members[i].peer_url_count};
    }
    const char *missing =
        takeover_other_majority(&site->found, chosen, count, check->takeover->later_peer_urls, site->arena);
    /* A cluster that grew from one member has no other member that could object. */
    if (missing == NULL && count == 1 && site->found.members_from_flags && check->takeover->has_later_archive) {
        return "cannot tell whether members were added after the restored state, because this host has no data. They "
               "could serve as a second cluster, so nothing was changed. List all members in initial-cluster. If this "
               "is the only member, omit --require-majority";
    }
    return missing == NULL
               ? NULL
               : arena_printf(site->arena,
                              "the restore's member list may be outdated: initial-cluster or a later backup lists %s. "
                              "Those members could serve as a second cluster, so nothing was changed. Restore on a "
                              "host with current data, or move this member's data aside and list the current members "
                              "in initial-cluster. If they were removed, omit --require-majority",
                              printable(site->arena, missing));
}

static uint64_t choose_cluster_id(const struct site *site, const struct takeover *t)
{
    const struct config *config = &site->config;
    uint64_t *founders = takeover_founders(&site->settings, site->arena);
    return site->found.survey.cluster_id != 0   ? site->found.survey.cluster_id
           : site->old.cluster_id != 0          ? site->old.cluster_id
           : site_is_in_backup(site, t->backup) ? t->backup->cluster_id
                                                : ids_cluster(founders, config->initial_member_count);
}

void takeover_note_source(struct takeover *t, const struct old_data *source)
{
    t->revision = source->revision;
    t->source.parent_lineage = source->lineage;
    if (old_data_is_unused_restore(source)) { /* it has started no lineage, so the new one takes its place */
        t->source.parent_lineage = source->parent_lineage;
        t->source.fork_revision = source->fork_revision;
    }
}

void takeover_note_backups(const struct site *site, struct takeover *t, const struct backup_catalog *catalog)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const int64_t revision = catalog->lineages[i].end.revision;
        const struct backup_manifest *newest = backup_lineage_newest_good(&catalog->lineages[i]);
        if (site_is_in_backup(site, newest) &&
            (newest->revision > site->old.revision || takeover_site_is_unused(&site->found)) &&
            newest->revision > t->later_revision) {
            t->later_revision = newest->revision;
            t->later_peer_urls = arena_printf(site->arena, "%s", newest->peer_urls);
            t->has_later_archive = catalog->lineages[i].end.index > newest->index && revision > t->revision;
        }
        t->highest_revision = revision > t->highest_revision ? revision : t->highest_revision;
    }
}

/* Clients may have seen any revision that a member or a backup has. */
static int64_t choose_revision(const struct site *site, const struct takeover *t)
{
    int64_t highest = site->old.revision > t->highest_revision ? site->old.revision : t->highest_revision;
    for (size_t i = 0; i < site->found.reply_count; i++) {
        const int64_t revision = site->found.replies[i].status.revision;
        highest = revision > highest ? revision : highest;
    }
    return snapshot_restore_revision_above(highest > t->revision ? highest : t->revision, site->command_ms);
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
                         "that data, run `kedgeutl restore --require-majority%s %s`. To restore a backup instead, name "
                         "the destination",
                         old_dir, site->config_flags, old_dir);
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
    t->others = t->other_urls = "";
    for (size_t i = 0; i < t->result.member_count; i++) {
        const struct snapshot_restore_member *member = &t->result.members[i];
        if (strcmp(member->name, config->name) != 0) {
            t->others = takeover_append_name(site, t->others, member->name);
            t->other_urls = takeover_append_name(site, t->other_urls, member->peer_urls[0]);
        }
    }
    snapshot_restore_free(restore);
    return error;
}

/* Members that run without --name are all named "default". A namesake would be left out, and could serve beside this one. */
static const char *check_namesakes(const struct site *site)
{
    const struct takeover_site *found = &site->found;
    size_t count = 0;
    for (size_t i = 0; i < found->member_count; i++) {
        count += takeover_site_is_self(found, &found->members[i]);
    }
    if (count < 2) {
        return NULL;
    }
    return arena_printf(site->arena,
                        "%zu members have this member's name or peer URL, so the restore could not wait for them, and "
                        "nothing was changed. Move this member's data aside, give every member a name of its own, and "
                        "list them all in initial-cluster",
                        count);
}

const char *takeover_run(struct site *site, struct takeover *t)
{
    const char *objection = t->requires_majority ? check_namesakes(site) : NULL;
    if (objection != NULL) {
        return objection;
    }
    struct snapshot_restore_config config = t->source;
    const struct snapshot_takeover takeover = {
        .cluster_id = choose_cluster_id(site, t),
        .command_ms = site->command_ms,
        .boot = site->boot,
        .term = takeover_term(&site->found, site->command_ms),
        .history = t->requires_majority ? random_entropy() | UINT64_C(1) << 63 : 0,
        .replaced = takeover_replaced(&site->found),
        .dismisses = t->dismisses,
        .overrules = takeover_site_has_met_other(&site->found),
        .founders = takeover_founders(&site->settings, site->arena),
        .founder_count = site->settings.initial_count,
        .check_members = t->requires_majority ? check_members : NULL,
        .arg = &(struct member_check){site, t},
        .completes_members = site->found.members_from_flags && t->requires_majority};
    config.takeover = &takeover;
    config.map_file = true;
    config.bump_revision = SNAPSHOT_RESTORE_BUMP_AUTO;
    config.bump_to = choose_revision(site, t);
    config.data_dir = site->config.data_dir;
    config.wal_dir = *site->config.wal_dir != '\0' ? site->config.wal_dir : NULL;
    config.aside = choose_aside(site);
    config.finish_files = site_is_etcd_readable(site) ? restore_readable_finish : NULL;
    config.name = site->config.name;
    config.token = arena_printf(site->arena, "%016" PRIx64, random_entropy()); /* so that no member ID is used twice */
    choose_members(site, t, &config);
    leave_out_learners(site, t, &config);
    const char *error = restore(site, t, &config), *old_dir = aside_path(site, config.aside);
    t->old_dir = access(old_dir, F_OK) == 0 ? old_dir : NULL;
    if (config.fork_revision != 0 && config.fork_revision < t->result.source_revision) {
        t->result.source_revision = config.fork_revision; /* the revisions above it are only an earlier bump */
    }
    return error == NULL || t->old_dir == NULL
               ? error
               : arena_printf(site->arena, "%s. The old data has moved to %s", error, old_dir);
}

const char *takeover_old_wal_dir(const struct site *site, const struct takeover *t)
{
    const char *path =
        arena_printf(site->arena, "%s%s", site->config.wal_dir, t->old_dir + strlen(site->config.data_dir));
    return *site->config.wal_dir != '\0' && access(path, F_OK) == 0 ? path : NULL;
}
