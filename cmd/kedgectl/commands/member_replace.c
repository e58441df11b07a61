/* The member replace command: checks that the cluster can spare a member, removes it, adds a learner in its place and
 * promotes that.
 *
 * The command keeps no state. The membership shows how far an earlier run got, except between the removal and the
 * addition, when the cluster knows neither the name nor the peer URLs. --peer-urls covers that gap. */
#include "base/text/gotext.h"
#include "base/text/shell.h"
#include "base/text/url.h"
#include "cmd/common/printable.h"
#include "cmd/kedgectl/commands/member_change.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "core/quorum.h"
#include <inttypes.h>
#include <stdio.h>

#define ID_MIN_DIGITS 12 /* IDs are 64-bit hashes, so a shorter hexadecimal word that matches no ID is a name */

struct replacement {
    struct member_change change;
    struct arena *arena; /* the call's */
    const char *argument;
    bool force;
    uint64_t old_id; /* 0 if the old member is already removed */
    Etcdserverpb__AlarmResponse *alarms;
};

static const char *label(struct arena *arena, const Etcdserverpb__Member *member)
{
    return *member->name == '\0' ? arena_printf(arena, "%" PRIx64, member->id) : printable(arena, member->name);
}

static const char *word(struct arena *arena, const char *text)
{
    return shell_quote(arena, printable(arena, text));
}

static struct member_urls copy_urls(struct arena *arena, const Etcdserverpb__Member *member)
{
    struct member_urls urls = {arena_alloc(arena, (member->n_peerurls + 1) * sizeof(char *)), member->n_peerurls};
    for (size_t i = 0; i < urls.count; i++) {
        urls.items[i] = arena_printf(arena, "%s", member->peerurls[i]);
    }
    return urls;
}

/* --- which member ------------------------------------------------------------------------------------------------- */

static const char *find_named(const struct replacement *r, const Etcdserverpb__Member **out)
{
    uint64_t id;
    bool is_number = gotext_uint(r->arena, r->argument, 16, 64, &id) == NULL;
    *out = NULL;
    for (size_t i = 0; i < r->change.list->n_members; i++) {
        const Etcdserverpb__Member *member = r->change.list->members[i];
        if (strcmp(member->name, r->argument) != 0 && !(is_number && member->id == id)) {
            continue;
        }
        if (*out != NULL) {
            return arena_printf(r->arena, "%s matches the members %" PRIx64 " and %" PRIx64 "; pass one of these IDs",
                                r->argument, (*out)->id, member->id);
        }
        *out = member;
    }
    return NULL;
}

static const Etcdserverpb__Member *only_unstarted_learner(const struct member_change *change)
{
    const Etcdserverpb__Member *found = NULL;
    size_t count = 0;
    for (size_t i = 0; i < change->list->n_members; i++) {
        if (change->list->members[i]->islearner && *change->list->members[i]->name == '\0') {
            found = change->list->members[i];
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

/* An earlier run may have removed the member. A learner without a name is taken for its replacement, which is safe
 * because it is promoted only if it starts under that name. An ID gives no name to compare. */
static const char *resume_without_member(struct replacement *r)
{
    struct member_change *change = &r->change;
    size_t len = strlen(r->argument);
    bool is_id = len >= ID_MIN_DIGITS && len <= 16 && strspn(r->argument, "0123456789abcdefABCDEF") == len;
    const Etcdserverpb__Member *learner = is_id ? NULL : only_unstarted_learner(change);
    change->name = is_id ? "" : r->argument;
    if (change->peer_urls.count == 0 && learner != NULL) {
        change->peer_urls = copy_urls(r->arena, learner);
    }
    if (change->peer_urls.count > 0) {
        return NULL;
    }
    return arena_printf(r->arena,
                        "no member has the name or ID %s; see kedgectl member list. If an interrupted run has removed "
                        "it, add --peer-urls with its peer URLs",
                        r->argument);
}

/* A member may decline the place that a restore holds for it, but not a learner that this command adds. The cluster
 * may allow only one learner, so any other must have become a voter first. */
static bool is_last_expected_learner(const struct member_change *change, const Etcdserverpb__Member *member)
{
    size_t learners = 0;
    for (size_t i = 0; i < change->list->n_members; i++) {
        learners += change->list->members[i]->islearner;
    }
    const bool is_expected = *member->name != '\0' && member->n_clienturls == 0;
    if (is_expected && learners > 1) {
        fprintf(stderr, "A restore expects this member. If it has later writes, it joins only after you move its data "
                        "directory aside.\n");
    }
    return is_expected && learners == 1;
}

/* Sets the name and the peer URLs of the new member, and the ID of the old one if it still has to be removed. */
static const char *plan(struct replacement *r)
{
    struct member_change *change = &r->change;
    const Etcdserverpb__Member *member;
    const char *urls = cli_string(change->session->call, "peer-urls");
    const char *error = *urls == '\0' ? NULL : member_urls_parse(r->arena, urls, &change->peer_urls);
    error = error != NULL ? error : find_named(r, &member);
    if (error != NULL) {
        return error;
    }
    if (member == NULL) {
        error = resume_without_member(r);
    } else {
        change->name = arena_printf(r->arena, "%s", member->name);
        change->peer_urls = *urls == '\0' ? copy_urls(r->arena, member) : change->peer_urls;
        r->old_id = member->islearner && !is_last_expected_learner(change, member) ? 0 : member->id;
    }
    if (error != NULL) {
        return error;
    }
    struct url_list parsed; /* the server would refuse these URLs only after the removal */
    if (url_list_of(r->arena, change->peer_urls.items, change->peer_urls.count, &parsed) != NULL ||
        !url_list_valid_in_go(&parsed)) {
        return arena_printf(
            r->arena,
            "one of the peer URLs %s has an invalid host. Pass --peer-urls, and write the %% of an IPv6 zone as %%25",
            member_urls_text(r->arena, change->peer_urls));
    }
    const Etcdserverpb__Member *holder = member_change_at(change, change->peer_urls, r->old_id);
    if (member != NULL && r->old_id == 0 && holder != member) {
        return arena_printf(
            r->arena, "%s is a learner with other peer URLs. To move it, first run: kedgectl member remove %" PRIx64,
            r->argument, member->id);
    }
    if (holder != NULL && (r->old_id != 0 || !holder->islearner)) {
        return arena_printf(r->arena, "the member %s already has one of the peer URLs %s", label(r->arena, holder),
                            member_urls_text(r->arena, change->peer_urls));
    }
    return NULL;
}

/* --- whether the cluster can spare it ----------------------------------------------------------------------------- */

/* A linearizable read shows that the member reaches a quorum and has caught up. Unlike a Range, this one also works
 * under a CORRUPT alarm. A member that cannot serve would forward it, but says so in its status. */
static void confirm_quorum(const struct session *s, struct client *client, struct endpoint_result *result)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const struct session_call what = {CLUSTER_MEMBER_LIST, true, s->timeout_ms};
    ProtobufCMessage *response;
    request.linearizable = true;
    if (result->error == NULL) {
        result->error = endpoint_refusal((const Etcdserverpb__StatusResponse *)result->response);
    }
    if (result->error == NULL) {
        result->error = session_unary_on(s, client, &result->arena, &what, &request.base,
                                         &etcdserverpb__member_list_response__descriptor, &response);
    }
}

static const char *read_alarms(struct replacement *r)
{
    struct session *s = r->change.session;
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct session_call what = {MAINTENANCE_ALARM, true, s->timeout_ms};
    request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    const char *error = session_unary(s, &what, &request.base, &etcdserverpb__alarm_response__descriptor,
                                      (ProtobufCMessage **)&r->alarms);
    return error == NULL ? NULL : arena_printf(r->arena, "cannot list the alarms: %s", error);
}

static bool is_corrupt(const struct replacement *r, uint64_t id)
{
    for (size_t i = 0; r->alarms != NULL && i < r->alarms->n_alarms; i++) {
        const Etcdserverpb__AlarmMember *alarm = r->alarms->alarms[i];
        if (alarm->memberid == id && alarm->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT) {
            return true;
        }
    }
    return false;
}

struct survey {
    size_t voters;
    const char **healthy; /* one endpoint of each healthy voter but the old member; NULL-terminated */
    size_t healthy_count;
    const char *unhealthy; /* the names of the other voters but the old member; "" if there are none */
    const char *learner;   /* the name of a learner, or NULL */
    bool old_is_healthy;
};

static struct survey survey_members(const struct replacement *r)
{
    const Etcdserverpb__MemberListResponse *list = r->change.list;
    struct survey survey = {.healthy = arena_zalloc(r->arena, (list->n_members + 1) * sizeof(char *)), .unhealthy = ""};
    size_t count;
    struct endpoint_result *results = member_change_probe(&r->change, NULL, confirm_quorum, &count);
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        const char *endpoint;
        bool healthy =
            member_change_status(results, count, member->id, &endpoint) != NULL && !is_corrupt(r, member->id);
        survey.voters += !member->islearner;
        if (member->islearner) {
            survey.learner = label(r->arena, member);
        } else if (member->id == r->old_id) {
            survey.old_is_healthy = healthy;
        } else if (healthy) {
            survey.healthy[survey.healthy_count++] = arena_printf(r->arena, "%s", endpoint);
        } else {
            survey.unhealthy = arena_printf(r->arena, "%s%s%s", survey.unhealthy, *survey.unhealthy == '\0' ? "" : ", ",
                                            label(r->arena, member));
        }
    }
    endpoints_free(results, count);
    return survey;
}

static const char *check_survey(const struct replacement *r, const struct survey *survey)
{
    if (survey->voters == 1) {
        return arena_printf(r->arena,
                            "%s is the only voting member, so no other member has its data. Add a member first, or "
                            "restore a backup",
                            r->argument);
    }
    const size_t needed = quorum_needed_to_add(survey->voters - 1);
    if (survey->healthy_count < needed) {
        return arena_printf(r->arena,
                            "without %s, too few members are healthy for a quorum: %zu of the %zu that are needed. "
                            "Unhealthy or unreachable from here: %s. See kedgectl status",
                            r->argument, survey->healthy_count, needed, survey->unhealthy);
    }
    if (r->force) {
        return NULL;
    }
    if (survey->old_is_healthy) {
        return arena_printf(r->arena,
                            "%s is running and healthy, so nothing was changed. To replace it anyway, stop it or pass "
                            "--force",
                            r->argument);
    }
    if (*survey->unhealthy != '\0') {
        return arena_printf(
            r->arena,
            "other members are unhealthy or unreachable from here: %s. The rest are a quorum, so you can "
            "pass --force to replace %s anyway",
            survey->unhealthy, r->argument);
    }
    return survey->learner == NULL
               ? NULL
               : arena_printf(r->arena,
                              "the cluster already has the learner %s. Promote or remove it first, or pass --force if "
                              "--max-learners allows another",
                              survey->learner);
}

/* --- replacing it ------------------------------------------------------------------------------------------------- */

static const char *resume_command(const struct replacement *r)
{
    return arena_printf(r->arena, "kedgectl member replace %s --peer-urls=%s",
                        word(r->arena, *r->change.name == '\0' ? r->argument : r->change.name),
                        word(r->arena, member_urls_text(r->arena, r->change.peer_urls)));
}

static const char *remove_old(struct replacement *r)
{
    struct session *s = r->change.session;
    const Etcdserverpb__Member *old = member_change_find(&r->change, r->old_id);
    if (old != NULL && old->islearner) {
        return member_change_remove(&r->change, r->old_id); /* no quorum depends on it */
    }
    const char *error = read_alarms(r);
    if (error != NULL) {
        return error;
    }
    const struct survey survey = survey_members(r);
    error = check_survey(r, &survey);
    if (error != NULL) {
        return error;
    }
    /* --endpoints may name only the member that is about to stop. */
    const struct client_options options = session_options(s, survey.healthy);
    client_free(s->client);
    s->client = client_new(NULL, &options);
    fprintf(stderr, "If this command is interrupted, continue with the same connection flags and:\n    %s\n",
            resume_command(r));
    return member_change_remove(&r->change, r->old_id);
}

static void print_instructions(struct replacement *r)
{
    struct member_change *change = &r->change;
    const Etcdserverpb__Member *learner = member_change_find(change, change->id);
    if (learner == NULL || learner->n_clienturls > 0) {
        return;
    }
    const char *name = *change->name == '\0' ? "NAME" : change->name;
    struct printer text = {.arena = r->arena};
    const char *cluster =
        member_initial_cluster(r->arena, name, change->id, change->list->members, change->list->n_members);
    buffer_printf(
        &text.out,
        "\nNow start the member on its machine, with these flags in place of its old values:\n"
        "  --initial-cluster-state=existing --initial-cluster=%s\n"
        "Without them, a member whose --initial-cluster lists only itself starts a second, empty cluster.\n"
        "kedge moves its old data aside. etcd, or kedge with --self-heal=off, needs an empty data directory.\n"
        "So does a member whose data has another cluster ID.\n"
        "If the member has a configuration file, set these keys there. As environment variables:\n",
        word(r->arena, cluster));
    member_print_settings(&text, name, change->id, member_urls_text(r->arena, change->peer_urls), change->list->members,
                          change->list->n_members);
    FILE *to = printer_is_text(&change->session->printer) ? stdout : stderr;
    fprintf(to, "%.*s\n", (int)text.out.len, (const char *)text.out.data);
    fflush(to);
    printer_free(&text);
}

static const char *replace(struct replacement *r)
{
    struct member_change *change = &r->change;
    const char *error = plan(r);
    error = error != NULL || r->old_id == 0 ? error : remove_old(r);
    error = error != NULL ? error : member_change_add_learner(change);
    if (error != NULL) {
        return error;
    }
    print_instructions(r);
    if (is_corrupt(r, r->old_id)) {
        fprintf(stderr, "The removed member's CORRUPT alarm is still active. Clear it with: kedgectl alarm disarm\n");
    }
    if (cli_bool(change->session->call, "no-wait")) {
        fprintf(stderr, "To wait for the learner and promote it, run:\n    %s\n", resume_command(r));
        return NULL;
    }
    return member_change_promote(change);
}

int verb_member_replace(struct cli_call *call)
{
    struct session s;
    if (call->arg_count != 1 || *call->args[0] == '\0') {
        return cli_fail(CLI_BAD_ARGS, "member replace needs one member name or ID; see kedgectl member list");
    }
    if (cli_given(call, "peer-urls") && *cli_string(call, "peer-urls") == '\0') {
        return cli_fail(CLI_BAD_ARGS, "empty string is passed to --peer-urls option");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    struct replacement r = {.arena = &call->arena, .argument = call->args[0], .force = cli_bool(call, "force")};
    const char *error = member_change_begin(&r.change, &s);
    error = error != NULL ? error : replace(&r);
    status = error != NULL ? cli_fail(CLI_ERROR, "%s", error) : member_change_print(&r.change);
    member_change_end(&r.change);
    return session_end(&s, status);
}
