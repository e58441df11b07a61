/* Tells the operator what a restore or recovery risks, what it drops, and what to do next. */
#include "cmd/kedgeutl/restore_recover/takeover_report.h"

#include "cmd/common/printable.h"
#include "core/quorum.h"
#include "snapshot/backup/backup_choose.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

static bool waits_for_majority(const struct takeover *t)
{
    return t->requires_majority && t->result.member_count > 1;
}

/* --- warnings ----------------------------------------------------------------------------------------------------- */

__attribute__((format(printf, 2, 3))) static void warn(size_t *count, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    printf("Warning: ");
    vprintf(format, args);
    printf("\n");
    va_end(args);
    ++*count;
}

static void warn_of_later_writes(const struct site *site, const struct takeover *t, size_t *count)
{
    const struct takeover_site *found = &site->found;
    for (const struct kv_member *member = found->members; member < found->members + found->member_count; member++) {
        const struct survey_reply *reply = takeover_site_reply(found, member);
        if (!site->running && reply != NULL && reply->failure == NULL &&
            reply->status.revision > t->result.source_revision) {
            warn(count,
                 "%s is running, and has later writes, up to revision %" PRId64
                 ". To keep them, do not start %s, and run `kedgeutl recover` on that member's host.",
                 printable(site->arena, member->name), reply->status.revision, site->config.name);
        }
    }
}

/* A host that is lost is silent too, so this is no reason to refuse. */
static void warn_of_silent_members(const struct site *site, const struct takeover *t, size_t *count)
{
    const struct takeover_site *found = &site->found;
    const char *silent = "", *timed_out = "";
    size_t timeouts = 0;
    for (const struct kv_member *member = found->members; member < found->members + found->member_count; member++) {
        const struct survey_reply *reply = takeover_site_reply(found, member);
        if (reply != NULL && reply->failure != NULL && !member->learner && !takeover_site_is_self(found, member)) {
            silent = takeover_append_name(site, silent, member->name);
            timed_out = reply->timed_out ? takeover_append_name(site, timed_out, member->name) : timed_out;
            timeouts += reply->timed_out;
        }
    }
    if (quorum_is_met(timeouts, takeover_site_voters(found))) {
        warn(count, "connections to %s timed out, so they may be only paused or cut off.", timed_out);
    }
    /* Recoveries do not dismiss each other. */
    const char *outcome =
        t->dismisses && !site_is_dismissed(site)
            ? "they stop when they meet this member after its first write, and their later writes stay on their disks"
            : "both sides can accept writes, and you must choose a side";
    if (*silent != '\0') {
        warn(count, "%s did not respond. This assumes that such members are down. If they are only cut off, %s.",
             silent, outcome);
    }
}

/* The member's unit or command line may set a name that these settings lack. */
static bool has_unknown_name(const struct site *site)
{
    if (strcmp(site->config.name, "default") != 0) {
        return false;
    }
    for (size_t i = 0; i < site->old.member_count; i++) {
        if (strcmp(site->old.members[i].name, "default") == 0) {
            return false;
        }
    }
    return site->old.member_count > 0 || config_self(&site->config) == NULL ||
           strcmp(site->config.initial_cluster, CONFIG_INITIAL_CLUSTER) == 0;
}

static void warn_of_settings(const struct site *site, size_t *count)
{
    if (has_unknown_name(site)) {
        warn(count,
             "%s sets no name, so this member is named \"default\", at %s. If its command line has another name or "
             "peer URL, add them to these settings, and repeat this command.",
             site->config_source, url_list_text(site->arena, &site->settings.self.peer_urls));
    }
    if (site->config.force_new_cluster) {
        warn(count, "%s sets force-new-cluster, which the member will ignore. Remove it on every host.",
             site->config_source);
    }
}

/* Either list can be the outdated one, so the command cannot choose. */
static void warn_of_addresses(const struct site *site, const struct takeover *t, size_t *count)
{
    const struct takeover_site *found = &site->found;
    const char *step = waits_for_majority(t)
                           ? "If it has moved, move the new directory `member` aside, and repeat this command."
                           : "If it has moved, run `kedgectl member update` once this member serves.";
    for (size_t i = 0; i < site->settings.initial_count; i++) {
        const struct start_member *listed = &site->settings.initial[i];
        for (const struct kv_member *m = found->members; m < found->members + found->member_count; m++) {
            if (strcmp(m->name, listed->name) == 0 && !takeover_site_is_self(found, m) && m->peer_url_count > 0 &&
                survey_find(m, 1, UINT64_MAX, &listed->peer_urls) == NULL) {
                warn(count, "%s is expected at %s, but initial-cluster has %s. %s", printable(site->arena, m->name),
                     printable(site->arena, m->peer_urls[0]), url_list_text(site->arena, &listed->peer_urls), step);
            }
        }
    }
}

static void warn_of_members(const struct site *site, const struct takeover *t, size_t *count)
{
    if (site->found.members_from_flags && t->result.member_count == site->found.member_count) {
        warn(count, "the members are those of initial-cluster, because the old data does not list them. An outdated "
                    "list can leave two clusters that both serve: correct it, move the new data directory aside, and "
                    "repeat this command.");
    }
    if (*t->left_out != '\0') {
        warn(count,
             "a member is left out, because it had not finished joining: %s. Run `kedgectl member add` for it again.",
             t->left_out);
    }
    const size_t learners = t->requires_majority ? 0 : t->result.member_count - 1;
    if (learners > TAKEOVER_ETCD_LEARNERS && site_is_etcd_readable(site)) {
        warn(count, "until the other members have joined, etcd can open this directory only with --max-learners=%zu.",
             learners);
    }
}

void takeover_print_warnings(const struct site *site, const struct takeover *t)
{
    size_t count = 0;
    if (site_is_dismissed(site)) {
        warn(&count,
             "a recovery had dismissed this member, and the result lacks that cluster's writes. Keep its members "
             "stopped until %s runs, and list %s in their initial-cluster. Otherwise, they may serve again.",
             site->config.name, site->config.name);
    }
    warn_of_later_writes(site, t, &count);
    if (!t->source.dry_run && !waits_for_majority(t)) {
        warn_of_silent_members(site, t, &count);
    }
    if (!t->source.dry_run) {
        warn_of_members(site, t, &count);
        warn_of_addresses(site, t, &count);
    }
    warn_of_settings(site, &count);
    if (count > 0) {
        printf("\n");
    }
}

/* --- the result --------------------------------------------------------------------------------------------------- */

void takeover_print_loss(const struct site *site, const struct takeover *t, const char *own_loss)
{
    const bool is_dry = t->source.dry_run;
    printf("This %s the writes that revision %" PRId64 " lacks, up to %s.%s%s\n", is_dry ? "would drop" : "drops",
           t->result.source_revision, backup_time_text(site->arena, site->command_ms / 1000),
           *own_loss != '\0' ? " " : "", own_loss);
    printf("Revisions %s at %" PRId64 ", so that clients list everything again.\n",
           is_dry ? "would continue" : "continue", t->result.revision);
}

void takeover_print_next_steps(const struct site *site, const struct takeover *t)
{
    if (waits_for_majority(t)) {
        printf("\nNext, start %s. It serves once %zu of the %zu members run.\n", site->config.name,
               quorum_size(t->result.member_count), t->result.member_count);
    } else {
        printf("\nNext, start %s. It serves at once.\n", site->config.name);
    }
    if (t->leaves_others_to_rke2) {
        printf("Then move the data directory aside on each other server, and start RKE2 there, which adds it again.\n");
    }
    if (*t->others == '\0') {
        return;
    }
    printf("Then start %s (at %s), without running this command there. Each joins, unless it has accepted a write "
           "since this command.\n",
           t->others, t->other_urls);
    if (!waits_for_majority(t)) {
        printf("Run `kedgectl member update` for one that has moved, and `kedgectl member remove` for one that will "
               "not return.\n");
    }
}
