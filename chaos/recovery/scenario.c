/* The operator. Production lives through several generations. Each runs under faults, often with a drill beside it that
 * writes to the same destination, and ends in a disaster. Restores are tried all the time. */
#include "chaos/recovery/world_impl.h"

#include <inttypes.h>

enum { SETTLE_MS = 90000, ATTEMPTS = 8 };

/* Data directories, copied while their cluster was down. */
struct copy {
    struct volume volumes[NODES];
    struct incarnation *incarnation;
    unsigned site;
};

static void announce(struct cluster *c, enum recovery_count kind, const struct incarnation *i)
{
    world_count(c->world, kind);
    world_note(c->world, "=== %s: incarnation %u, %s, parent %u, revision %" PRId64,
               c->is_drill ? "drill" : "production", i->number, recovery_counters[kind].text,
               i->parent != NULL ? i->parent->number : 0, history_last(i)->revision);
}

/* --- ways to start a cluster -------------------------------------------------------------------------------------- */

static void bootstrap(struct cluster *c)
{
    struct incarnation *i = history_begin(&c->world->oracle, BIRTH_BOOTSTRAP, NULL, 0);
    for (unsigned slot = 0; slot < c->size; slot++) {
        c->nodes[slot].machine.volume = volume_new();
        c->nodes[slot].incarnation = i;
    }
    announce(c, RECOVERY_BOOTSTRAPPED, i);
}

/* Its counters pass 2^32 within the first generation's writes and elections. */
static void make_old(struct cluster *c)
{
    struct world *w = c->world;
    const uint64_t entries = world_between(w, 1, 100), terms = world_between(w, 1, 3);
    const struct old_counters counters = old_counters_below(entries, terms, world_between(w, 1, 50));
    for (unsigned slot = 0; slot < c->size; slot++) {
        machine_age(&c->nodes[slot].machine, cluster_slots(c), counters);
    }
    struct incarnation *i = c->nodes[0].incarnation;
    i->applied = counters.at.index;
    history_bump(i, counters.revision, w->now_ms);
    i->inherited = i->count; /* from before the run */
}

static struct incarnation *begin_restored(struct world *w, const struct restore *r)
{
    struct incarnation *i = history_begin(&w->oracle, BIRTH_RESTORE, r->source, r->state + 1);
    i->applied = r->cluster->size;
    if (r->bump != 0) {
        history_bump(i, r->result.revision, w->now_ms);
    }
    return i;
}

/* With the command that the first restore has printed. */
static bool restore_other(struct cluster *c, const struct restore *first, unsigned slot)
{
    struct restore r = {.cluster = c,
                        .slot = slot,
                        .prefix = first->prefix,
                        .from_save = first->from_save,
                        .request = {.aim = first->pinned, .backup = first->backup},
                        .bump = first->bump};
    if (!restore_run(c->world, &r)) {
        world_fail(c->world, "the command for the other members failed: %s", r.error);
        return false;
    }
    if (r.result.fingerprint != first->result.fingerprint) {
        world_fail(c->world, "the command for the other members gave another fingerprint");
    }
    c->nodes[slot].machine.volume = r.volume;
    c->nodes[slot].incarnation = c->nodes[0].incarnation;
    return true;
}

/* The last member is restored with another command, or starts empty. False if it would get the same data after all. */
static bool mix_in(struct cluster *c, const struct restore *first)
{
    struct world *w = c->world;
    struct restore r = {.cluster = c, .slot = NODES - 1, .from_save = world_one_in(w, 4), .bump = first->bump};
    struct volume *volume = &c->nodes[NODES - 1].machine.volume;
    restore_choose_request(w, &r);
    if (world_one_in(w, 4)) {
        *volume = volume_new();
        c->nodes[NODES - 1].incarnation = history_begin(&w->oracle, BIRTH_BOOTSTRAP, NULL, 0);
    } else if (restore_run(w, &r) && (r.result.source_revision != first->result.source_revision ||
                                      !history_has(first->source, &r.source->states[r.state]))) {
        *volume = r.volume;
        c->nodes[NODES - 1].incarnation = begin_restored(w, &r);
    } else {
        volume_free(&r.volume);
        return false;
    }
    world_count(w, RECOVERY_MIXED);
    return true;
}

/* The operator tries the latest state first, and other requests if that is refused. */
static bool restore_first(struct cluster *c, struct restore *r)
{
    struct world *w = c->world;
    for (unsigned attempt = world_one_in(w, 3); attempt < ATTEMPTS && !w->result->failed; attempt++) {
        *r = (struct restore){.cluster = c, .bump = world_one_in(w, 4) ? 1000 : 0};
        if (attempt > 0) {
            r->from_save = world_one_in(w, 6);
            restore_choose_request(w, r);
        }
        if (restore_run(w, r)) {
            return true;
        }
    }
    return false;
}

static bool restore_cluster(struct cluster *c)
{
    struct world *w = c->world;
    struct restore r;
    bool same_token = world_one_in(w, 2);
    c->token = same_token ? w->clusters[0].token : ++w->tokens;
    cluster_name(c);
    w->bucket.failure_percent = 0;
    if (!restore_first(c, &r)) {
        return false;
    }
    struct incarnation *i = begin_restored(w, &r);
    i->replaces_parent = !c->is_drill && !r.source->is_drill && !r.from_save;
    c->nodes[0].machine.volume = r.volume;
    c->nodes[0].incarnation = i;
    announce(c, same_token ? RECOVERY_SAME_TOKEN : RECOVERY_NEW_TOKEN, i);
    for (unsigned slot = 1; slot < c->size; slot++) {
        if (!(slot == NODES - 1 && world_one_in(w, 3) && mix_in(c, &r)) && !restore_other(c, &r, slot)) {
            break;
        }
    }
    return true;
}

static void free_copy(struct copy *copy)
{
    for (unsigned slot = 0; slot < NODES; slot++) {
        volume_free(&copy->volumes[slot]);
    }
}

/* Only of a cluster whose members have all started, with the same data. The copy is empty otherwise. */
static void take_copy(struct cluster *c, struct copy *copy)
{
    struct node *leader = cluster_leader(c);
    free_copy(copy);
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        const struct volume *volume = &n->machine.volume;
        if (leader == NULL ||
            (volume->disk != NULL && (volume->backend == NULL || n->incarnation != leader->incarnation))) {
            return;
        }
    }
    world_note(c->world, "the data directories are copied");
    copy->site = c->site;
    copy->incarnation = leader->incarnation;
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        machine_kill(&n->machine);
        if (n->machine.volume.disk != NULL) {
            copy->volumes[n->machine.slot] = volume_copy(&n->machine.volume);
        }
    }
}

static bool start_copy(struct cluster *c, const struct copy *copy)
{
    struct incarnation *original = copy->incarnation;
    uint64_t index = 0;
    for (const struct volume *v = copy->volumes; v < copy->volumes + NODES; v++) {
        uint64_t applied = v->disk != NULL ? volume_applied_index(v) : 0;
        index = applied > index ? applied : index;
    }
    if (index == 0) {
        return false;
    }
    struct incarnation *i = history_fork(&c->world->oracle, BIRTH_COPY, original, index);
    for (size_t k = 0; k < original->lineage_count; k++) {
        history_note_lineage(i, original->lineages[k]);
    }
    c->site = copy->site;
    cluster_name(c);
    for (unsigned slot = 0; slot < NODES; slot++) {
        if (copy->volumes[slot].disk != NULL) {
            c->nodes[slot].machine.volume = volume_copy(&copy->volumes[slot]);
            c->nodes[slot].incarnation = i;
        }
    }
    announce(c, RECOVERY_COPIED, i);
    return true;
}

/* A member that has applied its own removal would refuse, and one that has just joined does not know its URL.
 * A known limit: forcing commits the whole log. If the other members have replaced its uncommitted end, two histories
 * differ before the fork revision, and a restore cannot tell. */
static bool can_be_forced(const struct node *n)
{
    return n != NULL && core_ready(n->machine.core) && kv_member(core_kv(n->machine.core), n->machine.id) != NULL &&
           core_raft_status(n->machine.core).last_index == core_raft_status(n->machine.core).commit;
}

/* Takes over the volume. */
static void force_new(struct cluster *c, unsigned slot, struct volume volume, struct incarnation *parent)
{
    struct node *n = &c->nodes[slot];
    n->incarnation = history_fork(&c->world->oracle, BIRTH_FORCE_NEW, parent, volume_applied_index(&volume));
    n->incarnation->lost_members = true;
    n->incarnation->replaces_parent = !c->is_drill;
    volume_allow_forcing(&volume);
    n->machine.volume = volume;
    n->machine.flags.forces = true;
    announce(c, RECOVERY_FORCED, n->incarnation);
}

/* Replaces what runs in `c`, which is production itself or a drill beside it. */
static void start_generation(struct cluster *c, const struct copy *copy)
{
    struct world *w = c->world;
    struct node *survivor = cluster_any(&w->clusters[0]);
    struct incarnation *parent = survivor != NULL ? survivor->incarnation : NULL;
    struct volume volume = {0};
    uint64_t kind = world_between(w, 0, 9);
    if (kind < 2 && can_be_forced(survivor)) {
        machine_kill(&survivor->machine);
        volume = volume_copy(&survivor->machine.volume);
    }
    cluster_reset(c);
    world_advance(w, world_between(w, 0, 3000));
    c->site = c->is_drill && !world_one_in(w, 4);
    c->size = world_one_in(w, 3) ? 1 : NODES;
    cluster_name(c);
    if (volume.disk != NULL) {
        force_new(c, survivor->machine.slot, volume, parent);
    } else if (!(kind >= 2 && kind < 4 && start_copy(c, copy)) && (kind == 4 || !restore_cluster(c))) {
        bootstrap(c);
    }
    w->result->counts[RECOVERY_DRILLS] += c->is_drill;
    cluster_start(c);
}

/* --- a generation ------------------------------------------------------------------------------------------------- */

static void try_restore(struct world *w)
{
    struct restore r = {.cluster = &w->clusters[0]};
    restore_choose_request(w, &r);
    r.request = world_one_in(w, 3) ? (struct backup_request){0} : r.request;
    restore_run(w, &r);
    volume_free(&r.volume);
    if (world_one_in(w, 4)) {
        check_spans(w, r.prefix);
    }
}

static void live(struct world *w, struct copy *copy)
{
    struct cluster *drill = &w->clusters[1];
    for (uint64_t steps = world_between(w, 5, 30); steps > 0 && !w->result->failed; steps--) {
        w->writing = !world_one_in(w, 6);
        world_advance(w, world_between(w, 100, 3000));
        faults_strike(w);
        if (world_one_in(w, 2)) {
            try_restore(w);
        }
        if (world_one_in(w, 20)) {
            take_copy(&w->clusters[0], copy);
        } else if (!drill->running && world_one_in(w, 40)) {
            start_generation(drill, copy);
        } else if (drill->running && world_one_in(w, 12)) {
            world_note(w, "the drill ends");
            cluster_reset(drill);
        }
    }
}

/* NULL, or what is still missing: the members agree on a lineage, and a restore of it has everything. */
static const char *find_unsettled(struct world *w, struct restore *r)
{
    struct cluster *c = &w->clusters[0];
    struct node *leader = cluster_leader(c);
    if (leader == NULL) {
        return "there is no leader";
    }
    const struct incarnation *i = leader->incarnation;
    uint64_t lineage = core_lineage(leader->machine.core)->id;
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        if (n->incarnation == i && (n->machine.core == NULL || kv_lineage(core_kv(n->machine.core))->id != lineage)) {
            return "the members do not agree on a lineage";
        }
    }
    if (w->files_broken || w->backups.archive_interval_ms == 0) {
        host_backup_now(leader);
    }
    *r = (struct restore){.cluster = c,
                          .prefix = node_prefix(leader),
                          .request = {.lineage = lineage, .allow_incomplete = w->files_broken}};
    bool restored = restore_run(w, r);
    volume_free(&r->volume);
    if (w->files_broken && !restored) {
        cluster_write(c); /* of two backups of one revision, a restore may choose the corrupt one */
    }
    return !restored                                               ? r->error
           : !history_has(i, &r->source->states[r->state])         ? "a restore gives another history"
           : r->result.source_revision < history_last(i)->revision ? "the destination lacks the last writes"
                                                                   : NULL;
}

/* A backup makes the leader compare the destination with its WAL. */
static void restore_without_flags(struct world *w, struct node *leader)
{
    struct restore r = {.cluster = leader->cluster, .prefix = node_prefix(leader)};
    const struct incarnation *i = leader->incarnation;
    uint64_t backups = backup_agent_stats(leader->agent)->successes;
    if (i->birth == BIRTH_COPY && !w->short_wal && !w->files_broken) {
        for (unsigned s = 0; s < 30 && leader->machine.core != NULL && !r.copies_noticed; s++) {
            host_backup_now(leader);
            world_advance(w, 1000);
            r.copies_noticed =
                leader->machine.core != NULL && backup_agent_stats(leader->agent)->successes > backups + 1;
        }
    }
    bool required = !w->files_broken && check_is_unambiguous(w, r.prefix, i);
    w->result->counts[RECOVERY_REQUIRED] += required;
    if (!restore_run(w, &r) && required) {
        world_fail(w, "an unambiguous and undamaged destination was refused: %s", r.error);
    }
    volume_free(&r.volume);
}

/* Without faults and writes, production must soon be restorable in full. So refusing everything does not pass. */
static void settle(struct world *w)
{
    struct restore r = {0};
    const char *missing = "";
    cluster_reset(&w->clusters[1]);
    faults_heal(w);
    w->writing = false;
    for (uint64_t end_ms = w->now_ms + SETTLE_MS; missing != NULL && !w->result->failed;) {
        world_advance(w, 3000);
        missing = find_unsettled(w, &r);
        if (missing != NULL && w->now_ms > end_ms) {
            world_fail(w, "%d s after the last fault, %s", SETTLE_MS / 1000, missing);
        }
    }
    if (!w->result->failed) {
        world_count(w, RECOVERY_REQUIRED);
        restore_without_flags(w, cluster_leader(&w->clusters[0]));
    }
}

void scenario_run(struct world *w)
{
    struct cluster *production = &w->clusters[0];
    struct copy copy = {0};
    production->size = world_one_in(w, 4) && !w->ages ? 1 : NODES;
    bootstrap(production);
    if (w->starts_old) {
        make_old(production);
    }
    cluster_start(production);
    if (w->ages) {
        age_run(w);
        return;
    }
    for (uint64_t left = world_between(w, 3, 5); left > 0 && !w->result->failed; left--) {
        live(w, &copy);
        if (left == 1 || world_one_in(w, 2)) {
            settle(w);
        }
        if (left > 1 && !w->result->failed) {
            start_generation(production, &copy);
        }
    }
    free_copy(&copy);
}
