#include "tests/support/raft_fixture.h"
#include "base/check.h"
#include "tests/support/conf_change_v2.h"
#include "tests/support/raft_fixture_impl.h"
#include <inttypes.h>
#include <stdlib.h>

struct raft_fixture *raft_fixture_new(uint64_t seed)
{
    struct raft_fixture *bed = mem_zalloc(sizeof *bed);
    bed->seed = seed;
    raft_fixture_truth_new(bed);
    return bed;
}

/* As etcd begins: an entry for each member, committed in term 1 without anybody's vote. */
static void bootstrap(struct raft_fixture_member *m, const struct raft_conf_state *conf)
{
    const struct raft_ids *const sets[] = {&conf->voters, &conf->learners};
    for (size_t k = 0; k < 2; k++) {
        for (size_t i = 0; i < sets[k]->count; i++) {
            struct buffer b = {0};
            const struct raft_conf_change change = {.type = k == 0 ? RAFT_ADD_NODE : RAFT_ADD_LEARNER,
                                                    .node_id = sets[k]->ids[i]};
            raft_conf_change_encode(&b, &change);
            struct raft_entry e = {.index = m->log_count + 1,
                                   .term = 1,
                                   .type = RAFT_ENTRY_CONF_CHANGE,
                                   .data = shared_copy(buffer_bytes(&b))};
            bed_log_append(m, &e);
            shared_unref(e.data);
            buffer_free(&b);
        }
    }
    m->state = (struct raft_hard_state){.term = 1, .commit = m->log_count};
}

struct raft_fixture_member *raft_fixture_add(struct raft_fixture *bed, uint64_t id, const struct raft_conf_state *conf)
{
    CHECK(bed->member_count < RAFT_FIXTURE_MEMBERS);
    struct raft_fixture_member *m = &bed->members[bed->member_count++];
    m->bed = bed;
    m->id = id;
    m->now_ms = 1000;
    m->jobs_tail = &m->jobs;
    m->config = (struct raft_config){.id = id, .pre_vote = true};
    if (conf != NULL) {
        bootstrap(m, conf);
    }
    return m;
}

struct raft_fixture_member *raft_fixture_add_plain(struct raft_fixture *bed, uint64_t id,
                                                   const struct raft_conf_state *conf)
{
    struct raft_fixture_member *m = raft_fixture_add(bed, id, NULL);
    raft_conf_state_copy(&m->store.conf, conf);
    return m;
}

struct raft_fixture_member *raft_fixture_find(struct raft_fixture *bed, uint64_t id)
{
    for (size_t i = 0; i < bed->member_count; i++) {
        if (bed->members[i].id == id) {
            return &bed->members[i];
        }
    }
    return NULL;
}

/* --- life --------------------------------------------------------------------------------------------------------- */

void raft_fixture_start(struct raft_fixture_member *m)
{
    CHECK(m->raft == NULL);
    m->config.seed = m->bed->seed + m->id * 1000 + m->lives++;
    m->config.now_ms = m->now_ms;
    m->config.conf = m->store.conf;
    m->config.hard_state = m->state;
    m->config.snapshot = m->start;
    m->config.applied = m->store.applied;
    m->applied = m->store.applied;
    m->hash = m->store.hash;
    raft_conf_state_free(&m->conf);
    raft_conf_state_copy(&m->conf, &m->store.conf);
    m->raft = raft_new(&m->config);
    for (size_t i = 0; i < m->log_count; i++) {
        raft_restore_entry(m->raft, &m->log[i]);
    }
    raft_start(m->raft);
    m->answer_count = 0;
    m->role = RAFT_FOLLOWER;
    m->leader = RAFT_NONE;
    m->term = m->state.term;
    m->vote = m->state.vote;
}

void raft_fixture_crash(struct raft_fixture_member *m, size_t keep)
{
    while (m->jobs != NULL) {
        bed_job_end(m, keep > 0);
        keep -= keep > 0;
    }
    raft_free(m->raft);
    m->raft = NULL;
    m->log_read_out = m->installing = false;
}

void raft_fixture_free(struct raft_fixture *bed)
{
    for (size_t i = 0; i < bed->member_count; i++) {
        struct raft_fixture_member *m = &bed->members[i];
        raft_fixture_crash(m, 0);
        bed_log_cut(m, 0);
        free(m->log);
        raft_conf_state_free(&m->store.conf);
        raft_conf_state_free(&m->conf);
        raft_conf_state_free(&m->install.conf);
    }
    while (bed->packet_count > 0) {
        raft_fixture_drop(bed, 0);
    }
    free(bed->packets);
    raft_fixture_truth_free(bed);
    free(bed);
}

/* --- apply -------------------------------------------------------------------------------------------------------- */

static void apply_change(struct raft_fixture_member *m, const struct raft_entry *e)
{
    struct raft_conf_change_v2 v2;
    struct raft_conf_change v1;
    raft_conf_state_free(&m->conf);
    if (e->type == RAFT_ENTRY_CONF_CHANGE) {
        CHECK(raft_conf_change_decode(shared_bytes(e->data), &v1) == 0);
        raft_apply_conf_change(m->raft, &v1, &m->conf);
    } else {
        CHECK(raft_conf_change_v2_decode(shared_bytes(e->data), &v2) == 0);
        raft_apply_conf_change_v2(m->raft, &v2, &m->conf);
    }
    if (m->bed->text != NULL) {
        buffer_printf(m->bed->text, "%" PRIx64 ": members ", m->id);
        raft_fixture_describe_conf(m->bed->text, &m->conf);
        buffer_printf(m->bed->text, "\n");
    }
}

void raft_fixture_apply(struct raft_fixture_member *m, uint64_t to)
{
    while (m->applied < m->commit && m->applied < to && !m->installing) {
        const struct raft_entry *e = raft_entry(m->raft, m->applied + 1);
        if (e == NULL) {
            return;
        }
        struct raft_entry copy = *e;
        m->hash = raft_fixture_hash(m->hash, &copy);
        raft_fixture_check_apply(m, &copy, m->hash);
        m->applied = copy.index;
        if (copy.type != RAFT_ENTRY_NORMAL) {
            apply_change(m, &copy);
        }
        raft_applied(m->raft, m->applied);
    }
}

/* --- updates ------------------------------------------------------------------------------------------------------ */

static void carry_out(struct raft_fixture_member *m, const struct raft_update *u)
{
    if (u->append_count > 0 || u->hard_state_changed) {
        bed_job_start(m, u);
    }
    for (size_t i = 0; i < u->message_count; i++) {
        CHECK(u->messages[i].type != RAFT_MSG_SNAPSHOT && u->messages[i].to != m->id);
        bed_packet_add(m->bed, &u->messages[i]);
    }
    for (size_t i = 0; i < u->snapshot_count; i++) {
        bed_send_snapshot(m, &u->snapshots[i]);
    }
    for (size_t i = 0; i < u->read_count && m->answer_count < 64; i++) {
        m->answers[m->answer_count++] = u->reads[i];
    }
    if (u->log_read.wanted) {
        CHECK(!m->log_read_out);
        m->log_read_out = true;
        m->log_read_from = u->log_read.from;
        m->log_read_to = u->log_read.to;
        m->log_read_bytes = u->log_read.max_bytes;
    }
    m->installing = m->installing || u->snapshot != NULL;
    m->leader = u->leader;
    m->term = u->term;
    m->vote = u->hard_state.vote;
    m->commit = u->commit;
    m->deadline_ms = u->deadline_ms;
}

void raft_fixture_settle(struct raft_fixture_member *m)
{
    while (m->raft != NULL && raft_update_pending(m->raft)) {
        const struct raft_update *u = raft_update(m->raft);
        bool begins = u->role == RAFT_LEADER && (m->role != RAFT_LEADER || m->term != u->term);
        bed_write_down(m, u);
        carry_out(m, u);
        m->role = u->role;
        bool more = u->commit_changed;
        raft_update_done(m->raft);
        if (begins) {
            raft_fixture_check_leader(m);
        }
        if (more) {
            raft_fixture_check_commit(m, m->commit);
        }
        if (!m->bed->apply_by_hand) {
            raft_fixture_apply(m, m->commit);
        }
    }
}

/* --- all together ------------------------------------------------------------------------------------------------- */

void raft_fixture_pass(struct raft_fixture_member *m, uint64_t ms)
{
    m->now_ms += ms;
    if (m->raft != NULL) {
        raft_tick(m->raft, m->now_ms);
    }
}

void raft_fixture_tick(struct raft_fixture *bed, uint64_t ms)
{
    for (size_t i = 0; i < bed->member_count; i++) {
        raft_fixture_pass(&bed->members[i], ms);
    }
}

static bool move(struct raft_fixture *bed)
{
    bool any = false;
    for (size_t i = 0; i < bed->member_count; i++) {
        struct raft_fixture_member *m = &bed->members[i];
        if (m->raft == NULL) {
            continue;
        }
        raft_fixture_settle(m);
        any |= raft_fixture_disk(m, SIZE_MAX);
        any |= raft_fixture_log_read(m);
        any |= raft_fixture_install(m, true);
        raft_fixture_settle(m);
    }
    for (size_t n = bed->packet_count; n > 0; n--) {
        raft_fixture_deliver(bed, 0);
        any = true;
    }
    return any;
}

void raft_fixture_quiesce(struct raft_fixture *bed)
{
    while (move(bed)) {
    }
}

struct raft_fixture_member *raft_fixture_elect(struct raft_fixture *bed, uint64_t within_ms)
{
    for (uint64_t t = 0; t <= within_ms; t += 10) {
        raft_fixture_quiesce(bed);
        for (size_t i = 0; i < bed->member_count; i++) {
            if (bed->members[i].raft != NULL && bed->members[i].role == RAFT_LEADER) {
                return &bed->members[i];
            }
        }
        raft_fixture_tick(bed, 10);
    }
    return NULL;
}

int raft_fixture_propose(struct raft_fixture_member *m, const char *text, struct raft_position *at)
{
    struct shared *data = text == NULL ? NULL : shared_copy(bytes_str(text));
    int error = raft_propose(m->raft, RAFT_ENTRY_NORMAL, data, at);
    shared_unref(data);
    return error;
}

int raft_fixture_propose_change(struct raft_fixture_member *m, const struct raft_conf_change_v2 *change, bool v2)
{
    struct buffer b = {0};
    struct raft_position at;
    if (v2) {
        raft_conf_change_v2_encode(&b, change);
    } else {
        const struct raft_conf_change v1 = {.type = change->changes[0].type, .node_id = change->changes[0].node_id};
        raft_conf_change_encode(&b, &v1);
    }
    struct shared *data = shared_copy(buffer_bytes(&b));
    int error = raft_propose(m->raft, v2 ? RAFT_ENTRY_CONF_CHANGE_V2 : RAFT_ENTRY_CONF_CHANGE, data, &at);
    shared_unref(data);
    buffer_free(&b);
    return error;
}
