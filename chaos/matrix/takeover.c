/* `kedgeutl restore` and `kedgeutl recover` on one host, after cmd/kedgeutl/restore_recover/. This file collects the facts, and
 * core/start/takeover_command.h decides. */
#include "chaos/matrix/matrix_impl.h"

#include "base/check.h"
#include "core/member/history_file.h"
#include "core/start/takeover_command.h"

enum { LAUNCH_MS = 5, STEP_DOWN_MS = 3000, ASK_AGAIN_MS = 250 };

struct site {
    struct member *member;
    struct arena arena;
    struct start_settings settings;
    struct kv *kv; /* NULL = the database cannot be read */
    int64_t command_ms;
    unsigned earlier_writes; /* how many were sent before the command */
    struct survey_reply replies[MACHINES_MAX];
    struct takeover_site found;
};

/* --- the site ----------------------------------------------------------------------------------------------------- */

static void read_database(struct site *site, struct backend *backend)
{
    struct takeover_site *found = &site->found;
    CHECK(kv_open(&(struct kv_config){.member_id = 1}, memory_backend_copy(backend, backend_open_memory()), &site->kv,
                  NULL) == 0);
    found->old_members = kv_members(site->kv, &found->old_member_count);
    found->history = kv_lineage(site->kv)->history;
    found->last.index = kv_applied_index(site->kv);
}

static void read_wal(struct site *site, const struct wal_config *config)
{
    struct takeover_site *found = &site->found;
    struct wal_salvage wal;
    uint64_t end, filed = 0;
    found->history = history_file_read(config->fs, config->dir, &filed) == 0 && filed != 0 ? filed : found->history;
    if (wal_salvage_after(config, found->last.index, &wal, &end, NULL) != 0) {
        return;
    }
    found->cluster_id = wal.has_metadata ? wal.metadata.cluster_id : 0;
    found->term = wal.hard_state.term;
    found->write_ms = wal.write_ms != 0 ? wal.write_ms : wal_modified_ms(config);
    if (site->kv != NULL && wal.first_index <= found->last.index + 1 && wal.last_index >= found->last.index) {
        found->last = (struct raft_position){wal.last_index, wal_salvage_term(&wal, wal.last_index)};
    }
    wal_salvage_free(&wal);
}

/* Asks the members that the flags, the old data or another member names. */
static void ask_peers(struct site *site)
{
    struct takeover_site *found = &site->found;
    struct machine *machine = &site->member->machine;
    const struct network *network = machine->network;
    unsigned asked = 0,
             known = machine->flags.initial | network_slots(network, found->old_members, found->old_member_count);
    for (found->reply_count = 0; asked != known; found->reply_count++) {
        const int slot = __builtin_ctz(known & ~asked);
        struct survey_reply *reply = &site->replies[found->reply_count];
        *reply = (struct survey_reply){.url = network->members[slot].peer_urls.items[0].text};
        machine_ask(machine, 0, &site->arena, reply);
        asked |= 1U << slot;
        if (survey_follows(&site->settings, &(struct survey_asker){0}, reply)) {
            known |= network_slots(network, reply->members, reply->member_count);
        }
    }
    takeover_site_combine(found, &site->arena);
}

static void site_open(struct site *site, struct member *m)
{
    const struct volume *volume = &m->machine.volume;
    member_stop(m);
    trial_advance(m->trial, LAUNCH_MS);
    *site = (struct site){.member = m,
                          .settings = machine_settings(&m->machine),
                          .command_ms = machine_wall_ms(&m->machine),
                          .earlier_writes = m->trial->write_count,
                          .found = {.settings = &site->settings, .replies = site->replies}};
    memory_fs_quiet(volume->disk, true);
    if (volume->backend != NULL && volume->fault == BACKEND_SOUND) {
        read_database(site, volume->backend);
    }
    read_wal(site, &site->settings.wal);
    (void)marks_read(&site->settings.log, &site->found.marks);
    (void)takeover_file_read(site->settings.wal.fs, HOST_SNAP_DIR, 0, &site->found.earlier);
    memory_fs_quiet(volume->disk, false);
    ask_peers(site);
    for (unsigned ms = 0; ms < STEP_DOWN_MS && takeover_find_obstacle(&site->found) == OBSTACLE_LEADER;
         ms += ASK_AGAIN_MS) {
        trial_advance(m->trial, ASK_AGAIN_MS);
        ask_peers(site);
    }
}

static void site_close(struct site *site)
{
    if (site->kv != NULL) {
        memory_kv_close(site->kv);
    }
    arena_free(&site->arena);
    trial_advance(site->member->trial, LAUNCH_MS);
}

/* --- the new cluster ---------------------------------------------------------------------------------------------- */

static unsigned choose_slots(struct site *site)
{
    size_t count;
    const struct kv_member *others = takeover_other_members(&site->found, &count, &site->arena);
    unsigned slots = member_bit(site->member);
    for (size_t i = 0; i < count; i++) {
        slots |= others[i].learner ? 0 : network_slots(&site->member->trial->network, &others[i], 1);
    }
    return slots;
}

static int64_t highest_revision(const struct site *site, int64_t highest)
{
    highest = site->kv != NULL && kv_revision(site->kv) > highest ? kv_revision(site->kv) : highest;
    for (size_t i = 0; i < site->found.reply_count; i++) {
        highest = site->replies[i].status.revision > highest ? site->replies[i].status.revision : highest;
    }
    return highest;
}

/* recovers: the incarnation that a recovery continues with, or INCARNATION_NONE for a restore. */
static void take_over(struct site *site, const struct source *source, bool requires_majority, unsigned recovers)
{
    struct member *m = site->member;
    struct trial *t = m->trial;
    const struct takeover_site *found = &site->found;
    const uint64_t cluster_id = found->survey.cluster_id != 0 ? found->survey.cluster_id : found->cluster_id;
    const unsigned incarnation = trial_new_incarnation(t);
    const struct snapshot_takeover takeover = {.cluster_id = cluster_id != 0 ? cluster_id : t->origin->cluster_id,
                                               .command_ms = site->command_ms,
                                               .term = takeover_term(found, site->command_ms),
                                               .history = requires_majority ? random_next(&t->random) | 1 : 0,
                                               .replaced = takeover_replaced(found),
                                               .dismisses = recovers != INCARNATION_NONE,
                                               .overrules = takeover_site_has_met_other(found),
                                               .founders = takeover_founders(&site->settings, &site->arena),
                                               .founder_count = site->settings.initial_count,
                                               .completes_members = found->members_from_flags && requires_majority};
    const struct snapshot_restore_config config = {
        .takeover = &takeover,
        .bump_revision = SNAPSHOT_RESTORE_BUMP_AUTO,
        .bump_to = snapshot_restore_revision_above(highest_revision(site, source->revision), site->command_ms),
        .token = arena_printf(&site->arena, "takeover-%u", incarnation)};
    ledger_permit(t, write_set_minus(write_set_range(0, site->earlier_writes), source->writes));
    const size_t members = member_restore(m, source, choose_slots(site), incarnation, config);
    trial_note(t, "the new cluster has %zu members", members);
    /* Majorities intersect only among the same voters. The data of a second bootstrap lists a single one. */
    const bool lists_few = members < trial_quorum(t) && !(found->members_from_flags && source == &t->origin->backup);
    t->incarnations[incarnation] = (struct incarnation){
        .took_over = true, .recovers = recovers, .needs_majority = requires_majority && !lists_few};
    t->takeovers++;
    t->last_takeover = incarnation;
    m->machine.flags.forces = false;
}

/* --- the commands ------------------------------------------------------------------------------------------------- */

/* A list that comes from the flags omits none of their members, however the source completes it. */
static bool omits_majority(struct site *site)
{
    const struct network *network = &site->member->trial->network;
    const unsigned slots = choose_slots(site);
    struct kv_member chosen[MACHINES_MAX];
    size_t count = 0;
    for (unsigned slot = 0; slot < network->count; slot++) {
        if ((slots >> slot & 1) != 0) {
            chosen[count++] = (struct kv_member){
                .peer_urls = (char *const *)&network->members[slot].peer_urls.items[0].text, .peer_url_count = 1};
        }
    }
    return takeover_other_majority(&site->found, chosen, count, NULL, &site->arena) != NULL;
}

bool command_take_over(struct member *m, const struct source *source, bool requires_majority)
{
    struct site site;
    site_open(&site, m);
    const enum takeover_obstacle obstacle = takeover_find_obstacle(&site.found);
    trial_note(m->trial, "operator: kedgeutl restore%s on m%u: obstacle %d",
               requires_majority ? " --require-majority" : "", m->machine.slot, (int)obstacle);
    const bool proceeds = obstacle == OBSTACLE_NONE && !(requires_majority && omits_majority(&site));
    if (proceeds) {
        trial_count(m->trial, COUNT_TAKEOVER);
        take_over(&site, source, requires_majority, INCARNATION_NONE);
    }
    site_close(&site);
    return proceeds;
}

struct recover_result command_recover(struct member *m)
{
    struct site site;
    struct source files = {0};
    struct recover_result result = {0};
    site_open(&site, m);
    const enum takeover_obstacle obstacle = takeover_find_obstacle(&site.found);
    const struct recovery_choice choice =
        recovery_choose(&site.found, &(struct recovery_backups){.state = BACKUPS_NONE});
    trial_note(m->trial, "operator: kedgeutl recover on m%u: obstacle %d, choice %d", m->machine.slot, (int)obstacle,
               (int)choice.kind);
    if (obstacle != OBSTACLE_NONE || choice.kind == RECOVER_NOT_NEEDED) {
        result.outcome = RECOVER_NEEDLESS;
    } else if (choice.peer != NULL) {
        result.outcome = RECOVER_ELSEWHERE;
        result.better = member_of(network_machine_at(&m->trial->network, choice.peer->peer_urls[0]));
    } else if (choice.kind != RECOVER_HERE || site.found.last.index == 0 || !source_of(m, &files)) {
        result.outcome = RECOVER_UNUSABLE;
    } else {
        trial_count(m->trial, COUNT_RECOVER);
        take_over(&site, &files, false, m->incarnation);
    }
    buffer_free(&files.snapshot);
    site_close(&site);
    return result;
}
