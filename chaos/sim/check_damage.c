/* The rules for repairs. All other checkers stay in force, so no acknowledged write may be lost.
 *
 * A member starts under an ID only with the term, the vote and the entries that it synced under that ID (check_log.c).
 * There are two exceptions, because no member can detect them from its own files:
 *
 *   - The damage reaches the WAL's last write, so that the rest looks like an earlier, valid log. It is injected only
 *     into a follower whose leader stays in office, and no other fault follows until the member has recorded the loss
 *     or has the entries again. Until then the member must not vote or campaign.
 *   - The disk is empty and no peer answers, so the member bootstraps. It must never grant a vote, acknowledge an entry
 *     or lead. It is injected only into a minority.
 *
 * A member gives up its ID only if the end of its WAL was hit. It stops only if no safe repair exists. It then says why
 * and has changed nothing. A repair deletes no damaged file. */
#include "base/crc32c.h"
#include "chaos/sim/sim_impl.h"
#include "tests/support/memory_fs.h"
#include <inttypes.h>
#include <stdlib.h>

/* --- promises ----------------------------------------------------------------------------------------------------- */

static void note_forgotten(struct sim_member *m)
{
    uint64_t *durable = sim_table_at(&m->sim->episodes.forgotten, m->id);
    *durable = m->shadow.durable > *durable ? m->shadow.durable : *durable;
}

void sim_check_identity(struct sim_member *m, uint64_t id, bool new_log)
{
    struct sim *s = m->sim;
    if (id == m->id && !(new_log && m->damage.wal_hit)) {
        return;
    }
    bool reused = sim_table_get(&s->born, id) != 0;
    if (reused && (!new_log || m->repair.peer_answered)) {
        sim_fail(s, "member %u has lost its log, and starts as %" PRIx64 " again", m->slot, id);
    }
    note_forgotten(m);
    sim_shadow_free(&m->shadow);
    m->id = id;
    m->serial = ++s->serials_given;
    m->imaged = false;
    m->damage.forgot = reused;
    m->damage.excuse = reused ? SIM_BOOTSTRAPPED_ALONE : SIM_NO_EXCUSE;
    *sim_table_at(&s->born, id) = 1;
    sim_damage_count(m, reused ? SIM_STARTED_ALONE : SIM_NEW_ID);
}

void sim_check_forgotten(struct sim_member *m, const struct wal_contents *log)
{
    struct sim_shadow *shadow = &m->shadow;
    const struct raft_hard_state *has = &log->hard_state, *had = &shadow->hard_state;
    bool lacks = log->last_index < shadow->durable || has->term < had->term ||
                 (has->term == had->term && has->vote != had->vote) ||
                 (shadow->durable > 0 && log->last_term < sim_shadow_at(shadow, shadow->durable)->term);
    if (m->damage.excuse == SIM_LEADER_REMEMBERS && lacks && !m->damage.forgot) {
        note_forgotten(m);
        m->damage.forgot = true;
        m->damage.promised_term = had->term;
        shadow->durable = 0;
        shadow->hard_state = *has;
        sim_damage_count(m, SIM_STARTED_UNAWARE);
    }
}

void sim_check_silent(struct sim_member *m, const struct raft_message *message)
{
    struct sim_damage *d = &m->damage;
    bool remembered = d->excuse == SIM_LEADER_REMEMBERS;
    if (d->forgot && remembered && m->shadow.hard_state.term >= d->promised_term &&
        m->shadow.durable >= sim_table_get(&m->sim->episodes.forgotten, m->id)) {
        d->forgot = false;
        d->excuse = SIM_NO_EXCUSE;
    }
    bool forbidden =
        (message->type == RAFT_MSG_VOTE_RESPONSE && !message->reject) || message->type == RAFT_MSG_APPEND ||
        message->type == RAFT_MSG_HEARTBEAT ||
        (remembered ? message->type == RAFT_MSG_VOTE : message->type == RAFT_MSG_APPEND_RESPONSE && !message->reject);
    if (d->forgot && forbidden) {
        sim_fail(m->sim, "member %u has forgotten its promises as %" PRIx64 ", and sends a message of type %d", m->slot,
                 m->id, (int)message->type);
    }
}

/* --- files -------------------------------------------------------------------------------------------------------- */

struct sim_files sim_check_files(struct sim_member *m)
{
    struct sim_files files = {.digest = m->backend == NULL ? 0 : 1 + backend_memory_commits(m->backend)};
    const char *path;
    for (size_t i = 0; (path = memory_fs_path(m->disk, i)) != NULL; i++) {
        struct bytes content = memory_fs_get(m->disk, path);
        bool segment = strstr(path, ".wal") != NULL;
        files.segments += segment;
        files.damaged_segments += segment && memory_fs_damaged(m->disk, path);
        if (strstr(path, "/damaged/") == NULL && strstr(path, "/repair-") == NULL) {
            files.digest += crc32c(crc32c(0, (const uint8_t *)path, strlen(path)), content.data, content.len);
        }
    }
    return files;
}

static bool has_files_in(struct sim_member *m, const char *name)
{
    char *dir = mem_printf(SIM_DATA_DIR "/damaged/%s", name), *names = memory_fs_names(m->disk, dir);
    bool has = names[0] != '\0';
    free(names);
    free(dir);
    return has;
}

void sim_check_set_aside(struct sim_member *m)
{
    const struct repair_log log = sim_repair_log(m);
    struct repair_history history;
    memory_fs_quiet(m->disk, true);
    repair_log_read(&log, &history);
    memory_fs_quiet(m->disk, false);
    /* A full or damaged disk may have kept the repair out of the record. */
    const struct repair_record *last = history.count == 0 ? NULL : &history.records[history.count - 1];
    if (last != NULL && last->state == REPAIR_FINISHED && last->kind == REPAIR_WAL && !has_files_in(m, last->dir)) {
        sim_fail(m->sim, "member %u has repaired its WAL, and damaged/%s is empty", m->slot, last->dir);
    }
    if (!m->damage.wal_hit) {
        sim_fail(m->sim, "member %u repairs a WAL that is not damaged", m->slot);
    }
    repair_history_free(&history);
}

/* An interrupted repair must not count against the rate limit again. Damage to the record can duplicate its lines. */
void sim_check_repair_count(struct sim_member *m)
{
    const struct repair_log log = sim_repair_log(m);
    struct repair_history history;
    unsigned begun = 0;
    repair_log_read(&log, &history);
    for (size_t i = 0; i < history.count; i++) {
        const struct repair_record *record = &history.records[i];
        begun += record->state == REPAIR_BEGUN && sim_member_wall(m) - record->time_ms < REPAIR_WINDOW_MS;
    }
    if (begun > m->damage.hits_today && !memory_fs_damaged(m->disk, SIM_REPAIR_LOG)) {
        sim_fail(m->sim, "member %u has begun %u repairs for %u faults", m->slot, begun, m->damage.hits_today);
    }
    repair_history_free(&history);
}

/* --- attempts ----------------------------------------------------------------------------------------------------- */

static bool may_stop(const struct sim_member *m)
{
    const struct sim *s = m->sim;
    /* A member that was added exits if it finds no peer that lists it. */
    if (!s->config.damage) {
        return m->repair.start.facts.files.damage == START_EMPTY;
    }
    return (s->member_count == 1 && m->damage.needs_peer) ||
           (m->damage.may_lose_id && (s->episodes.mode == SELF_HEAL_REPAIR || s->episodes.quorum_at_risk));
}

/* What is wrong with the attempt, or NULL. */
static const char *objection(struct sim_member *m, const struct sim_files *before)
{
    const struct sim_repair *r = &m->repair;
    const struct sim_files after = sim_check_files(m);
    bool starts = r->result == START_READY;
    bool doomed = m->sim->episodes.majority_lost && m->damage.hit;
    if (r->damage != START_INTACT && !m->damage.hit) {
        return "finds damage where there is none";
    }
    if (r->damage >= START_WAL_END && !m->damage.may_lose_id) {
        return "gives up its ID although the end of its WAL is intact";
    }
    if ((r->damage == START_WAL_GAP || r->damage >= START_WAL_END) &&
        (after.segments < before->segments || after.damaged_segments < before->damaged_segments)) {
        return "deletes a segment of its damaged WAL";
    }
    if (starts) {
        return doomed ? "starts although a majority has lost its logs" : NULL;
    }
    if (r->start.why == NULL || r->start.why[0] == '\0') {
        return "does not start, and does not say why";
    }
    if ((r->result == START_REFUSED || doomed) && after.digest != before->digest) {
        return "cannot repair itself, but changes its files";
    }
    const bool limited = r->start.decision.reason == START_RATE_LIMIT;
    bool allowed = r->result == START_WAITING ||
                   (r->result == START_REFUSED && (limited ? m->damage.hits_today > REPAIR_LIMIT : may_stop(m))) ||
                   (r->result == START_FAILED && m->full);
    return allowed ? NULL : "stops although a repair is safe";
}

void sim_check_attempt(struct sim_member *m, const struct sim_files *before)
{
    const struct start *start = &m->repair.start;
    const char *wrong = objection(m, before);
    if (wrong != NULL) {
        sim_fail(m->sim, "member %u %s (result %d, damage %d): %s; %s", m->slot, wrong, (int)m->repair.result,
                 (int)m->repair.damage, start->cause == NULL ? "no cause" : start->cause,
                 start->why == NULL ? "" : start->why);
    }
}
