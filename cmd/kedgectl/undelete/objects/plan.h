/* Decides which deleted Kubernetes objects return, in what form and order, and which other steps they need. A plan does
 * no I/O. docs/reference/undelete-rules.md lists its rules.
 *
 * Add the objects that may have been deleted with the selection, and call plan_select. Then add those that
 * plan_may_run_job and plan_needs ask for, and call plan_settle. Everything but the maps is in the arena. */
#ifndef CMD_KEDGECTL_UNDELETE_OBJECTS_PLAN_H
#define CMD_KEDGECTL_UNDELETE_OBJECTS_PLAN_H

#include "base/containers/keymap.h"
#include "cmd/kedgectl/undelete/objects/resource.h"

/* A stage's objects are created before its steps run. State precedes whatever would generate it again. */
enum plan_stage {
    STAGE_RETAIN,
    STAGE_WAIT,
    STAGE_CHECK,
    STAGE_CONTAINERS, /* Namespaces and CRDs */
    STAGE_ACCOUNTS,   /* and volumes */
    STAGE_STATE,
    STAGE_SETTINGS,
    STAGE_REVISIONS, /* a Deployment or StatefulSet adopts them */
    STAGE_WORKLOADS,
    STAGE_CUSTOM,
    STAGE_ADMISSION, /* quotas and webhooks, which could refuse the others */
    STAGE_MANAGERS,  /* its steps end a script's right to change an object */
    STAGE_COUNT,
};

enum plan_outcome {
    PLAN_UNRELATED,
    PLAN_CREATE,
    PLAN_EXISTS,
    PLAN_GENERATED, /* a controller creates it again */
    PLAN_FINISHED,
    PLAN_UNREADABLE,
    PLAN_OUTCOMES,
};

struct plan_blocker {
    const struct plan_object *state; /* blocks if it exists with other data */
    bool if_missing;                 /* and if it could not be created */
    struct plan_blocker *next;
};

struct plan_object {
    /* The caller sets these. A tree is NULL if there is no such object, or if it cannot be decoded. */
    struct bytes key;
    struct object_id id;
    int64_t created;
    struct json_tree *past;       /* at the chosen revision; plan_settle edits it for kubectl */
    const struct json_tree *last; /* when it was last deleted, if plan_needs_last; NULL = not known */
    const struct json_tree *live;
    const char *error; /* why `past` is missing or incomplete */
    bool exists;       /* the cluster has the key now */
    bool untouched;    /* and has had it ever since */

    enum plan_outcome outcome;
    enum plan_stage stage;
    struct bytes uid;
    size_t number; /* what a script calls it */
    struct plan_blocker *blockers;
    int depth;          /* the length of its chain of owners */
    bool selected;      /* as opposed to a Namespace, CRD or volume that a selected object needs */
    bool pod_succeeded; /* it controls a Pod that has */
    bool pod_unsettled; /* or one that may yet, or whose end is not known */
    bool checked;       /* a script makes sure that it still exists */
    bool made_by_step;  /* a script need not create it */
    bool has_step;
    bool may_be_unserved; /* it is built in, and has an alpha or beta version */
    struct plan_object *next;
    struct keymap_node by_key, by_uid, by_live_uid;
};

/* A warning, a step, or both. All texts are safe for a terminal. */
struct plan_note {
    struct plan_object *object;
    const char *text;    /* follows the key in a sentence; NULL for a step that only a script takes */
    const char *command; /* for a shell; NULL for a warning */
    const char *unless;  /* a shell condition under which a script skips the command; may be NULL */
    enum plan_stage stage;
    struct plan_note *next;
};

struct plan {
    struct arena *arena;
    struct object_id selection; /* a pattern for resource_matches */
    bool offline;               /* nothing is known about the live cluster */
    bool allow_incomplete;      /* create objects without their unknown fields */
    bool script;

    struct plan_object *objects, *last_object;
    struct plan_note *notes, *last_note;
    struct plan_object **order; /* the objects with PLAN_CREATE */
    size_t counts[PLAN_OUTCOMES];
    size_t orphans;                      /* objects that only a script returns to their owners */
    size_t applied;                      /* objects that only a script returns to the managers that applied them */
    const struct plan_object *truncated; /* a Namespace or CRD that was already being emptied at the revision */

    struct keymap by_key, by_uid, by_live_uid;
    struct keymap needed_names, job_namespaces, taken_addresses, warned_resources; /* sets */
    bool needs_services;
};

void plan_init(struct plan *p, struct arena *arena, struct object_id selection);
void plan_free(struct plan *p);
/* Copies the object, whose key must be new to the plan. */
struct plan_object *plan_add(struct plan *p, struct plan_object object);
/* Whether the key alone shows that the object belongs to the selection. */
bool plan_covers(const struct plan *p, struct object_id id);
void plan_select(struct plan *p);
/* Whether it could be a Pod of a selected Job. */
bool plan_may_run_job(const struct plan *p, struct object_id id);
bool plan_needs_last(const struct plan *p, const struct plan_object *o);
/* Call it once `last` is set, and before plan_needs. */
void plan_list_needs(struct plan *p);
bool plan_needs(const struct plan *p, struct object_id id);
void plan_settle(struct plan *p);

/* Appends the objects as lines of JSON, or a shell script that creates them and takes the steps. */
void plan_print(struct buffer *out, const struct plan *p);

/* True if the object has a deletionTimestamp. */
bool plan_is_terminating(const struct json_tree *object);

#endif
