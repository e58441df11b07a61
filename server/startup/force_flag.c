/* Repeats or ignores a --force-new-cluster that has taken effect before. */
#include "server/startup/force_flag.h"

#include "base/error.h"
#include "base/os/clock.h"
#include "base/os/dir.h"
#include "base/text/shell.h"
#include "server/process/refuse.h"
#include "server/process/restart.h"

#define WAIT_ELECTIONS 10

static const char *mark_path(struct member *member)
{
    return arena_printf(&member->arena, "%s/%s", member->member_dir, marks_explain(NULL, MEMBER_WAS_FORCED).file);
}

/* A restart for a repair has the same arguments, but no agent has decided on it. It relies on the mark, so a second
 * process must not clear that of a running member. */
void force_flag_rearm(struct member *member)
{
    if (!member->config->force_new_cluster || !member->config->repeat_force_new_cluster || repair_restart_happened() ||
        dir_has_locked_file(member->wal_dir)) {
        return;
    }
    const int error = marks_note(member->repairs, NULL, ON_FORCE_RELEASED);
    if (error != 0) {
        refuse_start("cannot repeat --force-new-cluster", mark_path(member), error_text(error), "remove that file");
    }
}

static const char *advice(struct member *member)
{
    return arena_printf(
        &member->arena,
        "to stay in the cluster, remove the setting; to force another new cluster, run `rm %s` and start "
        "the member again; for a failover agent, set KEDGE_REPEAT_FORCE_NEW_CLUSTER=true",
        shell_quote(&member->arena, mark_path(member)));
}

static bool has_connected_peer(struct member *member)
{
    struct core_env *env = &member->engine.env;
    size_t count;
    const struct kv_member *members = kv_members(core_kv(member->core), &count);
    for (size_t i = 0; i < count && env->active_since_ms != NULL; i++) {
        if (members[i].id != member->id && env->active_since_ms(env, members[i].id) != 0) {
            return true;
        }
    }
    return false;
}

/* A caller that meant the flag would otherwise wait forever. */
static void exit_if_alone(struct loop_timer *timer)
{
    struct member *member = container_of(timer, struct member, ignored_force);
    struct core *core = member->core;
    if (!core_ready(core) && !core_has_leader(core) && kv_voter_count(core_kv(core)) > 1 &&
        !has_connected_peer(member)) {
        log_fatal("no peer responds, and --force-new-cluster is ignored because it has taken effect already",
                  log_str("advice", advice(member)));
    }
}

void force_flag_ignored(struct member *member, bool is_waived)
{
    if (is_waived) {
        log_warn("ignoring --force-new-cluster, because this member belongs to a restore that has not served yet",
                 log_str("advice", "remove the setting; to serve without the other members, run `kedgeutl restore` "
                                   "without --require-majority"));
        return;
    }
    log_warn("ignoring --force-new-cluster, because it has taken effect already", log_str("advice", advice(member)));
    if (!repair_restart_happened()) {
        member->ignored_force.fire = exit_if_alone;
        loop_timer_set(member->loop, &member->ignored_force,
                       clock_monotonic_ns() / 1000000 + WAIT_ELECTIONS * member->config->election_timeout_ms);
    }
}
