/* What the files of a plan share. */
#ifndef CMD_KEDGECTL_UNDELETE_OBJECTS_PLAN_IMPL_H
#define CMD_KEDGECTL_UNDELETE_OBJECTS_PLAN_IMPL_H

#include "cmd/kedgectl/undelete/objects/plan.h"

/* The field manager with which a script writes; see functions.sh. */
#define PLAN_MANAGER "kedge-undelete"

enum { PLAN_MAX_DEPTH = 32 }; /* a longer chain of owners is taken for a cycle */

/* --- plan.c ------------------------------------------------------------------------------------------------------- */

/* Returns false if the set had the text already. */
bool plan_remember(struct plan *p, struct keymap *set, struct bytes text);
/* These return NULL if there is none. */
struct plan_object *plan_find(const struct plan *p, struct object_id id);
struct plan_object *plan_owner(const struct plan *p, const struct json_tree *reference);
struct plan_object *plan_survivor(const struct plan *p, struct bytes uid);
struct plan_object *plan_job_of(const struct plan *p, const struct json_tree *pod);
struct plan_object *plan_service_of(const struct plan *p, const struct plan_object *endpoints);
struct plan_object *plan_main_owner(const struct plan *p,
                                    const struct plan_object *o); /* its controller, or the first */
const struct json_tree *plan_controller_reference(const struct plan_object *o);

bool plan_is_container(struct object_id id);
/* Whether the user asked for this very object. */
bool plan_is_named(const struct plan *p, struct object_id id);
/* Whether it exists now, and neither it nor its Namespace or CRD is being deleted. */
bool plan_stays(const struct plan *p, const struct plan_object *o);
/* Whether both trees exist and are equal. */
bool plan_same(struct arena *arena, const struct json_tree *a, const struct json_tree *b);

void plan_note(struct plan *p, struct plan_note note);
#define PLAN_WARN(p, o, ...)                                                                                           \
    plan_note(p, (struct plan_note){.object = (o), .text = arena_printf((p)->arena, __VA_ARGS__)})
/* A step for a script, which skips it unless it has created the object itself. */
void plan_step_if_ours(struct plan *p, struct plan_object *o, enum plan_stage stage, const char *command);
/* A script's command that applies a merge patch. */
const char *plan_amend(const struct plan *p, const struct plan_object *o, const struct json_tree *patch);
/* Parses a constant. */
struct json_tree *plan_json(const struct plan *p, const char *text);
/* Shell words: one that expands to a field of the live object, and a tree as quoted JSON. */
const char *plan_shell_field(const struct plan *p, struct object_id id, const char *path);
const char *plan_shell_json(const struct plan *p, const struct json_tree *tree);

/* --- the rules ---------------------------------------------------------------------------------------------------- */

/* plan_work.c */
void plan_observe_pod(const struct plan *p, const struct plan_object *pod);
/* These may change the outcome from PLAN_CREATE. */
void plan_job(struct plan *p, struct plan_object *o);
void plan_pod(struct plan *p, struct plan_object *o);

/* plan_requests.c; it may change the outcome too */
void plan_custom(struct plan *p, struct plan_object *o);

/* plan_volumes.c */
struct object_id plan_volume_of(const struct plan_object *claim);
void plan_claim(struct plan *p, struct plan_object *o); /* also for one that exists */
void plan_volume(struct plan *p, struct plan_object *o);

/* plan_kinds.c */
void plan_reserve_addresses(struct plan *p, const struct plan_object *service);
void plan_service(struct plan *p, struct plan_object *o);
void plan_secret(struct plan *p, struct plan_object *o);
/* Returns false if this is no default ServiceAccount, or one that somebody has set up since. */
bool plan_default_account(struct plan *p, struct plan_object *o);

/* plan_versions.c */
void plan_definition(struct plan *p, struct plan_object *o);
void plan_version(struct plan *p, struct plan_object *o);

/* plan_blockers.c. Call it once all outcomes are known, and before plan_owners. */
void plan_blockers(const struct plan *p, struct plan_object *o);

/* plan_managers.c */
/* Whether an earlier script has created it, and stopped before it was done with it. */
bool plan_is_unfinished(const struct plan_object *o);
void plan_managers(struct plan *p, struct plan_object *o);

/* plan_owners.c */
int plan_depth(const struct plan *p, const struct plan_object *o);
/* PLAN_GENERATED or PLAN_FINISHED if all its owners have such an outcome; otherwise PLAN_CREATE. */
enum plan_outcome plan_outcome_of_owners(const struct plan *p, const struct plan_object *o);
void plan_owners(struct plan *p, struct plan_object *o);

#endif
