#include "cmd/kedgectl/commands/member_word.h"

#include "base/error.h"
#include "base/text/gotext.h"
#include "cmd/common/endpoints.h"
#include "cmd/common/printable.h"
#include <inttypes.h>
#include <stdio.h>

struct lookup {
    size_t count;       /* of the members that have the name */
    uint64_t id;        /* of the last one */
    const char *ids;    /* of all of them */
    const char *advice; /* for a word that selects no member */
};

/* `id` is the word's value as an ID, or NULL. If a member has that ID, no name counts. */
static struct lookup look_up(struct session *s, const char *word, const uint64_t *id)
{
    struct arena *arena = &s->call->arena;
    const struct lookup nothing = {.ids = "", .advice = ""};
    struct lookup found = nothing;
    Etcdserverpb__MemberListResponse *list;
    if (*word == '\0') {
        return nothing; /* an unset variable must not select a member that has not started, whose name is empty */
    }
    const char *error = endpoints_list_members(s, true, &list), *all = "";
    if (error != NULL) {
        fprintf(stderr, "Cannot look up a member named %s: %s\n", printable(arena, word), error);
        return nothing;
    }
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *m = list->members[i];
        if (id != NULL && m->id == *id) {
            return nothing;
        }
        if (strcmp(m->name, word) == 0) {
            found.id = m->id;
            found.ids = arena_printf(arena, "%s%s%" PRIx64, found.ids, found.count++ == 0 ? "" : " and ", m->id);
        }
        all = arena_printf(arena, "%s%s%" PRIx64 " (%s)", all, i == 0 ? "" : ", ", m->id,
                           *m->name == '\0' ? "not started, so it has no name" : printable(arena, m->name));
    }
    found.advice = cli_advice(arena_printf(arena, "\nNo member has this name or ID. The members are %s.", all));
    return found;
}

int member_word_run(struct session *s, const struct member_action *action, uint64_t *id)
{
    struct arena *arena = &s->call->arena;
    const char *word = s->call->args[0];
    int status = CLI_ERROR;
    const char *not_id = gotext_uint(arena, word, 16, 64, id);
    const char *error = not_id == NULL ? action->send(s, *id, action->state, &status) : NULL;
    /* Several errors share a gRPC code, so only etcd's exact text identifies this one. */
    if (not_id == NULL && (error == NULL || strcmp(error, error_text(action->unknown_id)) != 0)) {
        return error == NULL ? 0 : cli_fail(status, "%s", error);
    }
    const struct lookup found = look_up(s, word, not_id == NULL ? id : NULL);
    if (found.count > 1) {
        return cli_fail(CLI_BAD_ARGS, "%s is the name of the members %s; pass one of these IDs (see member list)",
                        printable(arena, word), found.ids);
    }
    if (found.count == 0) {
        return not_id == NULL ? cli_fail(CLI_ERROR, "%s%s", error, found.advice)
                              : cli_fail(CLI_BAD_ARGS, "%s%s%s%s", action->before_error, not_id, action->after_error,
                                         found.advice);
    }
    *id = found.id;
    error = action->send(s, *id, action->state, &status);
    return error == NULL ? 0 : cli_fail(status, "%s", error);
}
