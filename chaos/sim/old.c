/* The start of an old seed: the founders get the files of chaos/old/old_member.h, and the checkers start at that state. */
#include "chaos/old/old_member.h"
#include "chaos/sim/sim_impl.h"

/* The counters start at most so far below the boundary. Nearly every run then crosses it, at any point of its first faults. */
enum { ENTRIES_LEFT = 600, TERMS_LEFT = 4, REVISIONS_LEFT = 200 };

static void age(struct sim_member *m, struct old_member old)
{
    old.name = m->self.name;
    old.backend = m->backend = backend_open_memory();
    old.wal = sim_wal_config(m);
    old_member_make(&old);
    m->commits_reported = backend_memory_commits(m->backend);
    sim_check_snapshot(m, old.counters.at);
    m->imaged = false; /* its WAL has nothing from before the checkpoint */
}

void sim_start_old(struct sim *s)
{
    struct snapshot_restore_member founders[SIM_MEMBERS_MAX];
    const char *urls[SIM_MEMBERS_MAX];
    for (unsigned i = 0; i < s->member_count; i++) {
        urls[i] = sim_member_url(&s->members[i]);
        founders[i] = (struct snapshot_restore_member){s->members[i].self.name, &urls[i], 1};
    }
    struct old_member old = {.token = SIM_TOKEN,
                             .members = founders,
                             .member_count = s->member_count,
                             .now_s = sim_member_wall(&s->members[0]) / 1000,
                             .sparse_timeline = true,
                             .data_dir = SIM_DATA_DIR};
    const uint64_t entries = sim_between(s, 1, ENTRIES_LEFT), terms = sim_between(s, 1, TERMS_LEFT);
    old.counters = old_counters_below(entries, terms, sim_between(s, 1, REVISIONS_LEFT));
    model_bump(&s->check.model, old.counters.revision);
    sim_check_begin_at(s, old.counters.at);
    for (unsigned i = 0; i < s->member_count; i++) {
        age(&s->members[i], old);
    }
}

bool sim_crossed_boundary(const struct sim *s)
{
    const struct sim_check *c = &s->check;
    return c->log_count >= OLD_BOUNDARY && sim_entry_at(c, c->log_count)->term >= OLD_BOUNDARY &&
           c->model.revision >= (int64_t)OLD_BOUNDARY;
}
