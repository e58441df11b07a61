/* Creates the WAL of a member that founds a cluster or joins one. */
#include "base/failpoint.h"
#include "base/law.h"
#include "core/member/history_file.h"
#include "core/start/start_impl.h"
#include "kv/cluster/learners.h"
#include "raft/ids.h"

static int create_wal(struct start *start, struct wal_metadata ids, const struct raft_entry *entries, size_t count)
{
    const struct wal_config *config = &start->settings.wal;
    const struct raft_hard_state state = {.term = 1, .commit = count};
    struct wal *wal;
    CHECK(start->kv == NULL && start->wal == NULL && !start->salvaged);
    CHECK_LAW(8, start->facts.files.damage == START_EMPTY || start->facts.files.wal_set_aside,
              "a new WAL replaces none");
    /* A new member has nothing to force, and must not force anything at its next start either. */
    int error = start->settings.force_new_cluster ? start_note(start, ON_FORCE_USED) : 0;
    error = error != 0 ? error : start_enter_takeover(start);
    error = error != 0 ? error : wal_create(config, ids, entries, count, count > 0 ? &state : NULL, &wal, &start->why);
    if (error == 0) {
        wal_abandon(wal);
        start->is_new = true;
    }
    return error;
}

/* --- founding ----------------------------------------------------------------------------------------------------- */

struct founder {
    uint64_t id;
    const char *name;
    const char **urls;
    size_t url_count;
};

static struct founder founder_of(const struct start_member *member, const char *token, struct arena *arena)
{
    const size_t count = member->peer_urls.count;
    const char **urls = arena_alloc(arena, (count + 1) * sizeof *urls);
    for (size_t i = 0; i < count; i++) {
        urls[i] = member->peer_urls.items[i].text;
    }
    return (struct founder){ids_member(urls, count, token), member->name, urls, count};
}

uint64_t start_founder_id(const struct start_settings *settings)
{
    struct arena arena = {0};
    uint64_t id = 0;
    for (size_t i = 0; i < settings->initial_count; i++) {
        const struct start_member *m = &settings->initial[i];
        id = strcmp(m->name, settings->self.name) == 0 ? founder_of(m, settings->token, &arena).id : id;
    }
    arena_free(&arena);
    return id;
}

static int by_id(const void *a, const void *b)
{
    const struct founder *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Every founder writes the same entries: one for each member, by ascending ID, committed in term 1. */
int start_found(struct start *start)
{
    const struct start_settings *settings = &start->settings;
    const size_t count = settings->initial_count;
    struct arena *arena = &start->arena;
    struct founder *founders = arena_alloc(arena, count * sizeof *founders);
    struct raft_entry *entries = arena_alloc(arena, count * sizeof *entries);
    uint64_t *ids = arena_alloc(arena, count * sizeof *ids);
    CHECK(start->facts.files.damage == START_EMPTY && !start->facts.known_as_started && !settings->joins);
    for (size_t i = 0; i < count; i++) {
        founders[i] = founder_of(&settings->initial[i], settings->token, arena);
        ids[i] = founders[i].id;
    }
    qsort(founders, count, sizeof *founders, by_id);
    for (size_t i = 0; i < count; i++) {
        const struct founder *f = &founders[i];
        const struct bytes change = kv_bootstrap_conf_change(f->id, f->name, f->urls, f->url_count, arena);
        entries[i] =
            (struct raft_entry){.index = i + 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(change)};
    }
    const struct wal_metadata self = {start_founder_id(settings), ids_cluster(ids, count)};
    int error = start_note(start, ON_FOUNDING);
    error = error != 0 ? error : create_wal(start, self, entries, count);
    for (size_t i = 0; i < count; i++) {
        shared_unref(entries[i].data);
    }
    return error;
}

/* --- joining ------------------------------------------------------------------------------------------------------ */

/* In a planned move, the empty host joins while the member of the same name still runs. A lost member does not
 * respond. */
static bool is_moving(const struct start *start)
{
    const struct start_facts *facts = &start->facts;
    if (facts->files.damage != START_EMPTY || facts->known_as_started) {
        return false;
    }
    for (size_t i = 0; i < facts->survey.peer_count; i++) {
        const struct survey_peer *peer = &facts->survey.peers[i];
        if (peer->kind != SURVEY_SILENT && strcmp(peer->member->name, start->settings.self.name) == 0) {
            return true;
        }
    }
    return false;
}

/* The mark of ON_LOSS covers the time in which the old data is incomplete, and that of ON_LEAVING the time in which the
 * directory is empty. With either, the member never founds a cluster. */
static int set_old_data_aside(struct start *start)
{
    const struct repair_record *record;
    const struct start_facts *facts = &start->facts;
    const bool for_restore = start_joins_restore(facts);
    if (for_restore) {
        CHECK_LAW(9, facts->survey.quorum || facts->place_is_free, "a member joins a restore only under an unused ID");
        free(start->cause);
        start->cause = mem_strdup(REPAIR_CAUSE_RESTORED);
    } else {
        CHECK_LAW(9, facts->survey.awaited && facts->survey.quorum,
                  "data is set aside only for a learner that a quorum confirms");
        if (is_moving(start)) {
            free(start->cause);
            start->cause = mem_strdup(REPAIR_CAUSE_MOVED);
        }
    }
    int error = start_begin_repair(start, &record);
    error = error != 0 ? error : start_note(start, ON_LOSS | (for_restore ? ON_LEAVING : 0));
    error = error != 0 ? error : start_set_backend_aside(start, record, false);
    FAILPOINT(healAfterStoreSetAside);
    error = error != 0 ? error : start_set_wal_aside(start, record);
    return error != 0 ? error : start_note(start, ON_LEAVING);
}

static int create_joiner(struct start *start)
{
    const struct start_facts *facts = &start->facts;
    const bool is_new_member = facts->files.damage == START_EMPTY && start->settings.joins;
    int error = is_new_member ? 0 : set_old_data_aside(start);
    error = error != 0 ? error : start_note(start, ON_JOINING);
    if (error == 0 && facts->survey.self != NULL && kv_learner_is_expected(facts->survey.self)) {
        error = start_note(start, ON_REPLACING_VOTER);
    }
    if (error == 0) {
        error = create_wal(start, (struct wal_metadata){facts->joiner_id, facts->survey.cluster_id}, NULL, 0);
    }
    return error;
}

static int adopt_history(struct start *start)
{
    const struct wal_config *wal = &start->settings.wal;
    const int error = history_file_write(wal->fs, wal->dir, start->facts.takeover.restore->description->id);
    return error != 0 ? error : start_note(start, ON_HISTORY_ADOPTED);
}

int start_join(struct start *start)
{
    const struct start_facts *facts = &start->facts;
    CHECK(facts->checked && facts->joiner_id != 0);
    const bool keeps_files = start_has_joined_restore(facts) && facts->joiner_id == facts->files.self.node_id;
    const int error = keeps_files ? adopt_history(start) : create_joiner(start);
    start->joined = error == 0;
    start->facts.takeover = (struct takeover_verdict){0};
    return error;
}

/* The database is set aside first. After a crash, the intact WAL leads the next start to this action again. */
int start_discard_bootstrap(struct start *start)
{
    const struct repair_record *record;
    CHECK_LAW(9, start->facts.files.unused && !start->facts.files.has_keys, "only an unused member is discarded");
    free(start->cause);
    start->cause = mem_strdup("the member was first started with --initial-cluster-state=new, but should have joined");
    int error = start_begin_repair(start, &record);
    error = error != 0 ? error : start_set_backend_aside(start, record, false);
    error = error != 0 ? error : start_set_wal_aside(start, record);
    return error != 0 ? error : start_note(start, ON_BOOTSTRAP_DISCARDED);
}
