/* The operator's commands: kedgectl's changes of members and alarms, and moving a member's data away. */
#include "chaos/matrix/matrix_impl.h"

#include "base/error.h"

enum { RETRY_MS = 1000, ATTEMPTS = 8, PENDING = 1 };

static void ended(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    *(int *)request->owner = error;
}

/* Waits for a request whose owner is an int that is PENDING. A request ends when its member does. */
static int await(struct member *at, struct core_request *request)
{
    const int *result = request->owner;
    at->machine.dirty = true;
    while (*result == PENDING && !at->trial->over) {
        trial_advance(at->trial, 20);
    }
    if (*result == PENDING) {
        core_cancel(at->machine.core, request);
        return ERR_TIMEOUT;
    }
    return *result;
}

/* --- alarms ------------------------------------------------------------------------------------------------------- */

/* Only for the NOSPACE alarm of a former member, as after a restore. A current member must clear its own. */
bool command_disarm(struct member *home)
{
    struct arena arena = {0};
    size_t count;
    struct kv *kv = core_kv(home->machine.core);
    Etcdserverpb__AlarmMember **alarms = kv_alarms(kv, ETCDSERVERPB__ALARM_TYPE__NOSPACE, &arena, &count);
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    for (size_t i = 0; i < count; i++) {
        alarm.memberid = kv_member(kv, alarms[i]->memberid) == NULL ? alarms[i]->memberid : alarm.memberid;
    }
    arena_free(&arena);
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    internal.alarm = &alarm;
    int result = PENDING;
    struct core_request request = {.done = ended, .owner = &result};
    if (alarm.memberid == 0 || core_propose(home->machine.core, &request, &internal) != 0) {
        return false;
    }
    trial_note(home->trial, "operator: alarm disarm, against m%u", home->machine.slot);
    (void)await(home, &request);
    return true;
}

/* --- changes of members ------------------------------------------------------------------------------------------- */

enum change { CHANGE_ADD, CHANGE_ADD_LEARNER, CHANGE_REMOVE, CHANGE_PROMOTE };

static struct member *leader_of(struct member *home)
{
    each_member(m, home->trial)
    {
        if (member_runs(m) && m->machine.id == core_raft_status(home->machine.core).leader &&
            m->incarnation == home->incarnation) {
            return m;
        }
    }
    return home;
}

static int submit(struct member *at, struct member *m, enum change change, struct core_request *request)
{
    char *urls[] = {(char *)m->trial->network.members[m->machine.slot].peer_urls.items[0].text};
    const struct kv_member *listed = listed_at(at, m);
    uint64_t id;
    if (change == CHANGE_ADD || change == CHANGE_ADD_LEARNER) {
        return core_member_add(at->machine.core, request, urls, 1, change == CHANGE_ADD_LEARNER, &id);
    }
    if (listed == NULL) {
        return ERR_MEMBER_NOT_FOUND;
    }
    return change == CHANGE_REMOVE ? core_member_remove(at->machine.core, request, listed->id)
                                   : core_member_promote(at->machine.core, request, listed->id, false);
}

static int try_change(struct member *at, struct member *m, enum change change)
{
    int result = PENDING;
    struct core_request request = {.done = ended, .owner = &result};
    const int error = submit(at, m, change, &request);
    at->machine.dirty = true;
    return error != 0 ? error : await(at, &request);
}

/* The server refuses some changes until its connections are five seconds old. */
static bool change_members(struct member *home, struct member *m, enum change change)
{
    static const char *const verbs[] = {"add", "add --learner", "remove", "promote"};
    int error = ERR_UNHEALTHY;
    for (unsigned i = 0; i < ATTEMPTS && error == ERR_UNHEALTHY && member_runs(home); i++) {
        error = try_change(change == CHANGE_PROMOTE ? leader_of(home) : home, m, change);
        trial_advance(m->trial, error == ERR_UNHEALTHY ? RETRY_MS : error == 0 ? 20 : 0);
    }
    trial_note(m->trial, "operator: member %s m%u, against m%u: %s", verbs[change], m->machine.slot, home->machine.slot,
               error == 0 ? "done" : error_text(error));
    return error == 0 && member_runs(home);
}

bool command_promote(struct member *home, struct member *m)
{
    const uint64_t begun_ms = m->trial->now_ms;
    return change_members(home, m, CHANGE_PROMOTE) || m->trial->now_ms != begun_ms;
}

bool command_remove(struct member *home, struct member *m)
{
    return change_members(home, m, CHANGE_REMOVE);
}

bool command_add_learner(struct member *home, struct member *m)
{
    return change_members(home, m, CHANGE_ADD_LEARNER);
}

/* The advice says to stop a member of another history that still serves. */
static void accept_loss(struct member *home, struct member *m, enum loss loss)
{
    if (loss == LOSS_OF_HISTORY && member_runs(m) && core_has_leader(m->machine.core)) {
        member_stop(m);
    }
    if (loss != LOSS_NONE) {
        const struct write_set own = member_stores(m);
        trial_count(m->trial, loss == LOSS_OF_VALUE ? COUNT_CHOOSE_DATA : COUNT_CHOOSE_HISTORY);
        ledger_permit(m->trial, loss == LOSS_OF_VALUE ? write_set_and(own, altered_write())
                                                      : write_set_minus(own, member_stores(home)));
    }
}

void command_move_data(struct member *m, struct write_set kept)
{
    trial_note(m->trial, "operator: moves the data directory of m%u away", m->machine.slot);
    trial_count(m->trial, COUNT_CHOOSE_HISTORY);
    member_stop(m);
    ledger_permit(m->trial, write_set_minus(member_stores(m), kept));
    member_empty(m);
    if (m->machine.flags.initial == member_bit(m)) {
        m->machine.flags.initial = trial_slots(m->trial);
    }
}

static void take_printed_flags(struct member *home, struct member *m)
{
    m->machine.flags.initial = listed_slots(home);
    m->machine.flags.joins = true;
}

bool command_rejoin(struct member *home, struct member *m, bool learner, enum loss loss)
{
    accept_loss(home, m, loss);
    trial_count(m->trial, COUNT_REJOIN);
    member_empty(m);
    const struct kv_member *listed = listed_at(home, m);
    const bool is_added = listed != NULL && listed->client_url_count == 0 && listed->name[0] == '\0';
    if (!is_added && ((listed != NULL && !change_members(home, m, CHANGE_REMOVE)) ||
                      !change_members(home, m, learner ? CHANGE_ADD_LEARNER : CHANGE_ADD))) {
        return true;
    }
    take_printed_flags(home, m);
    member_start(m);
    return true;
}

/* As cmd/kedgectl/commands/member_replace.c, with --force where that asks for it. */
static bool can_spare(struct member *home, struct member *old)
{
    const size_t voters = voter_count(home);
    size_t healthy = 0;
    each_member(m, home->trial)
    {
        const struct kv_member *listed = listed_at(home, m);
        healthy += m != old && m->serves && listed != NULL && listed->id == m->machine.id && !listed->learner;
    }
    return voters > 1 && healthy >= (voters == 2 ? 1 : voters / 2 + 1);
}

/* The operator's next rounds promote the learner. A member that runs exits automatically. */
bool command_replace(struct member *home, struct member *m, enum loss loss)
{
    struct trial *t = m->trial;
    const struct kv_member *listed = listed_at(home, m);
    const bool is_last_expected =
        is_expected_by(home, m) && (size_t)__builtin_popcount(listed_slots(home)) == voter_count(home) + 1;
    if (listed == NULL || (listed->learner ? !m->stopped && !is_last_expected : !can_spare(home, m))) {
        return false;
    }
    accept_loss(home, m, loss);
    trial_count(t, COUNT_REPLACE);
    if ((!listed->learner || is_last_expected) && !change_members(home, m, CHANGE_REMOVE)) {
        return true;
    }
    if (listed_at(home, m) == NULL && !change_members(home, m, CHANGE_ADD_LEARNER)) {
        member_stop(m);
        return true;
    }
    if (t->cell.self_heal == SELF_HEAL_OFF) {
        member_empty(m);
    }
    if (t->options.takes_flags) {
        take_printed_flags(home, m);
    }
    if (!member_runs(m)) {
        member_start(m);
    }
    return true;
}
