/* The gates for rolling restarts. */
#include "core/health/diagnosis.h"

#define CAUGHT_UP_ENTRIES 1000

static bool caught_up(const struct diagnosis_member *members, size_t count, const struct diagnosis_member *m)
{
    bool ok = m->said != NULL && m->said->leader != 0 && m->said->leader == diagnosis_leader(members, count);
    for (size_t i = 0; ok && i < count; i++) {
        ok = members[i].said == NULL || members[i].said->applied <= m->said->applied + CAUGHT_UP_ENTRIES;
    }
    return ok;
}

struct gate gate_ready(struct arena *arena, const struct diagnosis_member *members, size_t count)
{
    const struct diagnosis diagnosis = diagnose(arena, members, count);
    if (diagnosis.severity == KEDGEPB__SEVERITY__CRITICAL) {
        return (struct gate){.reason = diagnosis.sentence};
    }
    for (size_t i = 0; i < count; i++) {
        if (!caught_up(members, count, &members[i])) {
            return (struct gate){.reason = "A member is not answering, or has not caught up."};
        }
    }
    return (struct gate){.open = true, .reason = "Every member answers and has caught up."};
}

struct gate gate_safe_to_stop(struct arena *arena, const struct diagnosis_member *members, size_t count, uint64_t id)
{
    size_t voters = 0, remaining = 0;
    for (size_t i = 0; i < count; i++) {
        voters += !members[i].learner;
        remaining += !members[i].learner && members[i].id != id && caught_up(members, count, &members[i]);
    }
    return (struct gate){.open = remaining > voters / 2,
                         .reason = arena_printf(arena, "A quorum needs %zu of %zu members, and %zu would remain.",
                                                voters / 2 + 1, voters, remaining)};
}
