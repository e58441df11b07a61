/* Reads a member's old data, and asks the other members for their state. */
#include "cmd/site/site.h"

#include "base/os/clock.h"
#include "base/os/dir.h"
#include "base/os/owner.h"
#include "base/text/shell.h"
#include "cmd/files/data.h"
#include "core/start/peer_urls.h"
#include "server/repair/peer_client.h"
#include "server/startup/host.h"
#include "server/startup/own_urls.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_URLS 256
#define STEP_DOWN_ELECTIONS 5 /* two for the leader, and two more for its followers */
/* A script may run the command right after the last write. The members compare the two times over the network, and could
 * then never tell which came first. */
#define SETTLE_MS 500

/* --- the data ----------------------------------------------------------------------------------------------------- */

/* Returns the first symbolic link in the path that a user other than root owns, and whose target that user does not. */
static const char *foreign_link(struct arena *arena, const char *path)
{
    for (const char *end = path; *end != '\0';) {
        end = strchrnul(end + 1, '/');
        const char *part = arena_printf(arena, "%.*s", (int)(end - path), path);
        struct stat link, target;
        if (lstat(part, &link) == 0 && S_ISLNK(link.st_mode) && link.st_uid != 0 && stat(part, &target) == 0 &&
            target.st_uid != link.st_uid) {
            return part;
        }
    }
    return NULL;
}

/* A compromised member could plant a link, so that root reads or changes files for it. */
static const char *check_links(const struct site *site)
{
    struct arena *arena = site->arena;
    const char *data_dir = site->config.data_dir;
    const char *wal_dir =
        *site->config.wal_dir != '\0' ? site->config.wal_dir : arena_printf(arena, "%s/member/wal", data_dir);
    const char *const paths[] = {arena_printf(arena, "%s/member/snap/db", data_dir),
                                 arena_printf(arena, "%s/damaged", data_dir),
                                 arena_printf(arena, "%s/damaged", wal_dir)};
    for (size_t i = 0; geteuid() == 0 && i < sizeof paths / sizeof paths[0]; i++) {
        const char *link = foreign_link(arena, paths[i]);
        if (link != NULL) {
            return arena_printf(arena,
                                "%s is a symbolic link to another user's files, so nothing was changed. Remove it, or "
                                "if you trust it, run `chown -h root %s`",
                                link, shell_quote(arena, link));
        }
    }
    return NULL;
}

/* A starting member holds the lock on this directory, and a running one that on its WAL. */
static const char *lock_member(struct site *site, bool only_look)
{
    const char *data_dir = site->config.data_dir, *path = arena_printf(site->arena, "%s/member", data_dir);
    const char *wal_dir =
        *site->config.wal_dir != '\0' ? site->config.wal_dir : arena_printf(site->arena, "%s/wal", path);
    const bool is_new = access(data_dir, F_OK) != 0;
    if (!only_look && access(path, F_OK) != 0 &&
        (dir_make_parents(path) != 0 || mkdir(path, 0700) != 0 ||
         owner_copy(is_new ? site->config_file : data_dir, is_new ? data_dir : path) != 0)) {
        return arena_printf(site->arena, "cannot create %s: %s", path, strerror(errno));
    }
    site->lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (site->lock < 0 && errno != ENOENT) {
        return arena_printf(site->arena, "cannot open %s: %s", path, strerror(errno));
    }
    site->running = (site->lock >= 0 && flock(site->lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) ||
                    dir_has_locked_file(wal_dir);
    if (only_look && site->lock >= 0) {
        close(site->lock);
        site->lock = -1;
    }
    return only_look || !site->running
               ? NULL
               : arena_printf(site->arena, "%s is in use, so nothing was changed. Stop the member first", data_dir);
}

const char *site_open(struct site *site, struct cli_call *call, bool only_look)
{
    *site = (struct site){.arena = &call->arena, .lock = -1};
    const char *error = site_config_read(site, call);
    error = error != NULL ? error : check_links(site);
    error = error != NULL ? error : lock_member(site, only_look);
    if (error == NULL && !site->running) {
        old_data_read(site->arena, site->config.data_dir, site->config.wal_dir, &site->old);
    }
    return error;
}

void site_close(struct site *site)
{
    if (site->lock >= 0) {
        close(site->lock);
    }
    old_data_free(&site->old);
    config_free(&site->config);
}

/* A flag or a systemd drop-in may set etcd-readable where this command cannot see it. The old data shows it then. */
bool site_is_etcd_readable(const struct site *site)
{
    const char *db = arena_printf(site->arena, "%s/member/snap/db", site->config.data_dir);
    return site->config.etcd_readable ||
           (strcmp(site->config.etcd_readable_when, "auto") == 0 && strcmp(data_own_backend(site->arena, db), db) != 0);
}

const char *site_open_backups(const struct site *site, struct destination *out)
{
    fprintf(stderr, "Listing the backups in backup-dir...\n");
    return destination_open(site->arena, site->config.backup_dir, out);
}

/* --- the members -------------------------------------------------------------------------------------------------- */

bool site_is_dismissed(const struct site *site)
{
    return marks_say(site->found.marks, MEMBER_WAS_DISMISSED);
}

bool site_is_in_backup(const struct site *site, const struct backup_manifest *backup)
{
    struct url_list urls;
    return backup != NULL && url_list_parse(site->arena, backup->peer_urls, &urls) == NULL &&
           (url_list_has(&urls, site->settings.self.peer_urls.items[0].text) ||
            url_list_has(&urls, site->config.initial_advertise_peer_urls.items[0].text));
}

/* initial-cluster may name none of today's members, and a restore next to a healthy cluster is useless. Other clusters
 * can share the destination, so only backups that list this member count. */
static void add_urls_of_backups(const struct site *site, struct peer_urls *urls)
{
    struct destination destination;
    const struct backup_catalog *catalog = &destination.catalog;
    const bool is_readable = site_open_backups(site, &destination) == NULL;
    for (size_t i = 0; is_readable && i < catalog->count; i++) {
        const struct backup_manifest *newest = backup_lineage_newest_good(&catalog->lineages[i]);
        if (site_is_in_backup(site, newest) && backup_successor(catalog, &catalog->lineages[i]) == NULL) {
            peer_urls_add_text(urls, newest->peer_urls);
        }
    }
    destination_close(&destination);
}

static void ask_all(struct site *site, struct peer_urls *urls)
{
    const struct survey_asker asker = {0};
    struct takeover_site *found = &site->found;
    site->command_ms = clock_wall_ns() / 1000000;
    site->boot = boot_now();
    found->reply_count = 0;
    while (found->reply_count < urls->count && found->reply_count < MAX_URLS) {
        const size_t first = found->reply_count;
        for (; found->reply_count < urls->count && found->reply_count < MAX_URLS; found->reply_count++) {
            found->replies[found->reply_count] =
                (struct survey_reply){.url = arena_printf(site->arena, "%s", urls->items[found->reply_count])};
        }
        peer_client_ask(&site->config, site->arena, &asker, &found->replies[first], found->reply_count - first, false);
        if (site->old.member_count == 0) {
            own_urls_take_replied(&site->config, found->replies, found->reply_count, &site->settings.self);
        }
        for (size_t i = first; i < found->reply_count; i++) {
            if (survey_follows(&site->settings, &asker, &found->replies[i])) {
                peer_urls_add_members(urls, found->replies[i].members, found->replies[i].member_count);
            }
        }
    }
    takeover_site_combine(found, site->arena);
}

void site_survey(struct site *site)
{
    struct config *config = &site->config;
    const struct old_data *old = &site->old;
    struct peer_urls urls = {0};
    site->settings = (struct start_settings){.self = own_urls_of_flags(config)};
    (void)own_urls_take_listed(config, old->members, old->member_count, &site->settings.self);
    host_take_initial_cluster(config, &site->settings);
    site->found = (struct takeover_site){.settings = &site->settings,
                                         .old_members = old->members,
                                         .old_member_count = old->member_count,
                                         .cluster_id = old->cluster_id,
                                         .history = old->history,
                                         .term = old->term,
                                         .last = old->problem == NULL ? old->last : (struct raft_position){0},
                                         .write_ms = old->write_ms,
                                         .replies = arena_alloc(site->arena, MAX_URLS * sizeof(struct survey_reply))};
    (void)marks_read(&(struct repair_log){.fs = wal_fs_posix(), .data_dir = config->data_dir}, &site->found.marks);
    (void)takeover_file_read(wal_fs_posix(), arena_printf(site->arena, "%s/member/snap", config->data_dir), 0,
                             &site->found.earlier);
    peer_urls_add_members(&urls, old->members, old->member_count);
    for (size_t i = 0; i < config->initial_member_count; i++) {
        for (size_t k = 0; k < config->initial_members[i].peer_urls.count; k++) {
            peer_urls_add(&urls, config->initial_members[i].peer_urls.items[k].text);
        }
    }
    if (old->member_count == 0 && !site->running && *config->backup_dir != '\0') {
        add_urls_of_backups(site, &urls);
    }
    const uint64_t until_ns = clock_monotonic_ns() + STEP_DOWN_ELECTIONS * config->election_timeout_ms * 1000000;
    clock_rest_ns(SETTLE_MS * UINT64_C(1000000));
    ask_all(site, &urls);
    while (!site->running && takeover_find_obstacle(&site->found) == OBSTACLE_LEADER &&
           clock_monotonic_ns() < until_ns) {
        clock_rest_ns(config->election_timeout_ms * 1000000 / 4);
        ask_all(site, &urls);
    }
    peer_urls_free(&urls);
}
