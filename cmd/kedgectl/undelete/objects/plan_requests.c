/* Custom resources. Only its status tells an operator that a request is done, and kubectl cannot create a status. So what may be
 * a request returns only if the user names it. A wrong guess then costs a command, and not a database. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"
#include <ctype.h>
#include <strings.h>

enum { SHOWN_STATUS_BYTES = 200 };

/* The last word of a kind. */
static const char *const actions[] = {"Action",   "Backup",     "Clone",     "Export",    "Failover",
                                      "Import",   "Job",        "Migration", "Operation", "Recovery",
                                      "Request",  "Restart",    "Restore",   "Rollback",  "Run",
                                      "Snapshot", "Switchover", "Upgrade",   NULL};
/* Any word of a kind that repeats an action, and is no request itself. */
static const char *const repeaters[] = {"Cron", "Recurring", "Scaled", "Scheduled", NULL};
/* A phase, a state, or the type of a condition. */
static const char *const ends[] = {
    "Aborted",          "Canceled", "Cancelled",       "Complete",  "Completed",  "Done", "Failed",
    "FailedValidation", "Finished", "PartiallyFailed", "Succeeded", "Successful", NULL};
static const char *const end_fields[] = {"completed",           "completedAt", "completionTime",
                                         "completionTimestamp", "endTime",     "finishedAt",
                                         "finishTime",          "succeeded",   NULL};

static bool is_among(struct bytes word, const char *const *words)
{
    for (; *words != NULL; words++) {
        if (word.len == strlen(*words) && strncasecmp((const char *)word.data, *words, word.len) == 0) {
            return true;
        }
    }
    return false;
}

static bool names_an_action(struct bytes kind)
{
    struct bytes word = {0};
    for (size_t start = 0, end = 1; start < kind.len; end++) {
        if (end < kind.len && !isupper(kind.data[end])) {
            continue;
        }
        word = bytes_of(kind.data + start, end - start);
        start = end;
        if (is_among(word, repeaters)) {
            return false;
        }
    }
    return is_among(word, actions);
}

static bool shows_an_end(const struct json_tree *object)
{
    const struct json_tree *status = json_tree_get(object, "status");
    for (const char *const *field = end_fields; *field != NULL; field++) {
        if (json_tree_get_string(status, *field).len > 0 || json_tree_is(status, *field, "true")) {
            return true;
        }
    }
    for (const struct json_tree *c = json_tree_first(status, "conditions"); c != NULL; c = c->next) {
        if (is_among(json_tree_text(c, "type"), ends) && json_tree_is(c, "status", "True")) {
            return true;
        }
    }
    return is_among(json_tree_text(status, "phase"), ends) || is_among(json_tree_text(status, "state"), ends);
}

/* The status says what became of a request, such as the name of a snapshot's content. */
static const char *status_sentence(const struct plan *p, const struct plan_object *o)
{
    const struct json_tree *status =
        json_tree_get(json_tree_first(o->last, "status") != NULL ? o->last : o->past, "status");
    struct buffer json = {0};
    if (status == NULL || status->first == NULL) {
        return "";
    }
    json_tree_print(&json, status);
    size_t len = json.len < SHOWN_STATUS_BYTES ? json.len : SHOWN_STATUS_BYTES;
    while (len < json.len && (json.data[len] & 0xc0) == 0x80) { /* inside a character */
        len++;
    }
    const char *sentence =
        arena_printf(p->arena, " Its status was %.*s%s.", (int)len, json.data, len < json.len ? ".." : "");
    buffer_free(&json);
    return sentence;
}

void plan_custom(struct plan *p, struct plan_object *o)
{
    const bool has_status = json_tree_first(o->past, "status") != NULL || json_tree_first(o->last, "status") != NULL;
    const bool may_be_request =
        shows_an_end(o->past) || shows_an_end(o->last) || names_an_action(json_tree_text(o->past, "kind"));
    if (may_be_request && !plan_is_named(p, o->id)) {
        o->outcome = PLAN_FINISHED;
        PLAN_WARN(p, o,
                  "may be a finished request, and is skipped.%s If your manifests have it, remove it before you deploy "
                  "them. To create it as a new one, pass --resource %s",
                  status_sentence(p, o), resource_arguments(p->arena, o->id));
    } else if (has_status && plan_remember(p, &p->warned_resources, o->id.resource)) {
        PLAN_WARN(p, o,
                  "loses its status, like all %s. Their operator may repeat work, such as a backup or an "
                  "initialization. If that would do harm, stop the operator first",
                  resource_name(p->arena, o->id.resource));
    }
}
