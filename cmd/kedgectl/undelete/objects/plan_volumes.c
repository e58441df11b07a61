/* Claims and their volumes. A claim always keeps its volumeName. It then binds to that volume or stays Pending, and
 * neither a provisioner nor a StatefulSet replaces it with an empty one. */
#include "base/text/shell.h"
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

#define POLICY "spec.persistentVolumeReclaimPolicy"

struct object_id plan_volume_of(const struct plan_object *claim)
{
    const struct bytes name = json_tree_text(claim->past, "spec.volumeName");
    return (struct object_id){bytes_str("persistentvolumes"), bytes_str(""),
                              name.len > 0 ? name : json_tree_text(claim->last, "spec.volumeName")};
}

static void remove_binding_annotations(struct json_tree *object)
{
    struct json_tree *annotations = json_tree_at(object, "metadata.annotations");
    json_tree_remove(annotations, "pv.kubernetes.io/bind-completed");
    json_tree_remove(annotations, "volume.kubernetes.io/selected-node");
}

void plan_volume(struct plan *p, struct plan_object *o)
{
    struct json_tree *claim = json_tree_at(o->past, "spec.claimRef");
    remove_binding_annotations(o->past);
    json_tree_remove(json_tree_at(o->past, "metadata.annotations"), "pv.kubernetes.io/bound-by-controller");
    json_tree_remove(claim, "uid");
    json_tree_remove(claim, "resourceVersion");
    PLAN_WARN(p, o, "returns as an object only. Check that its disk still has the data, and that nothing else uses it");
}

/* Without the UID, claimRef still reserves the volume for a claim of that name. The test protects a later binding. */
static void add_rebinding(struct plan *p, struct plan_object *claim, struct bytes uid)
{
    const struct object_id volume = plan_volume_of(claim);
    struct plan_note step = {
        .object = claim, .text = "stays Pending until its volume forgets the old claim", .stage = STAGE_ACCOUNTS};
    struct buffer patch = {0};
    buffer_printf(&patch, "[{\"op\":\"test\",\"path\":\"/spec/claimRef/uid\",\"value\":");
    json_tree_print(&patch, json_tree_new(p->arena, JSON_TREE_STRING, uid));
    buffer_printf(&patch, "},{\"op\":\"remove\",\"path\":\"/spec/claimRef/uid\"}]");
    buffer_append(&patch, "", 1);
    step.unless = arena_printf(p->arena, "[ %s != %s ]", plan_shell_field(p, volume, "spec.claimRef.uid"),
                               resource_word(p->arena, uid));
    step.command = arena_printf(p->arena, "kubectl patch %s --type=json -p %s", resource_arguments(p->arena, volume),
                                shell_quote(p->arena, (const char *)patch.data));
    plan_note(p, step);
    buffer_free(&patch);
}

static void add_retention(struct plan *p, struct plan_object *volume)
{
    struct plan_note step = {.object = volume, .text = "must be retained at once", .stage = STAGE_RETAIN};
    step.command =
        arena_printf(p->arena, "kubectl patch %s -p '{\"spec\":{\"persistentVolumeReclaimPolicy\":\"Retain\"}}'",
                     resource_arguments(p->arena, volume->id));
    PLAN_WARN(p, volume,
              "is about to be erased, unless its reclaim policy becomes Retain in time. Check its data afterward");
    plan_note(p, step);
}

/* The volume must exist, and be free, reserved for this claim or bound to it. */
static void check_volume(struct plan *p, struct plan_object *claim)
{
    const struct object_id volume = plan_volume_of(claim);
    const char *holder = arena_printf(p->arena, "%s/%s", resource_word(p->arena, claim->id.namespace),
                                      resource_word(p->arena, claim->id.name));
    const char *available = arena_printf(
        p->arena, "case %s in PersistentVolume/// | PersistentVolume/%s/ | PersistentVolume/%s/%s) ;; *) false ;; esac",
        plan_shell_field(p, volume, "kind}/{.spec.claimRef.namespace}/{.spec.claimRef.name}/{.spec.claimRef.uid"),
        holder, holder, plan_shell_field(p, claim->id, "metadata.uid"));
    const char *complaint =
        arena_printf(p->arena, "complain %s cannot bind, because its volume is gone or has another claim",
                     resource_arguments(p->arena, claim->id));
    plan_note(p, (struct plan_note){.object = claim, .command = complaint, .unless = available, .stage = STAGE_STATE});
}

static void bind_to_live(struct plan *p, struct plan_object *o, struct plan_object *volume)
{
    const struct json_tree *holder = json_tree_at(volume->live, "spec.claimRef");
    const struct object_id holder_id = {o->id.resource, json_tree_text(holder, "namespace"),
                                        json_tree_text(holder, "name")};
    const struct bytes uid = json_tree_text(holder, "uid");
    const char *name = resource_word(p->arena, volume->id.name);
    if (holder != NULL && !resource_matches(o->id, holder_id)) {
        PLAN_WARN(p, o,
                  "stays Pending, because its volume %s now belongs to %s. Check whose data it has before you free it",
                  name, resource_arguments(p->arena, holder_id));
        return;
    }
    if (plan_survivor(p, uid) != NULL) {
        return; /* it is bound already */
    }
    check_volume(p, o);
    if (holder == NULL || (volume->past != NULL && !volume->untouched)) {
        PLAN_WARN(p, o,
                  "binds to the volume %s, which was freed or created again since. It may be empty: check its data",
                  name);
    }
    if (uid.len > 0) {
        if (!json_tree_is(volume->live, POLICY, "Retain")) {
            add_retention(p, volume);
        }
        add_rebinding(p, o, uid);
    }
}

void plan_claim(struct plan *p, struct plan_object *o)
{
    const struct object_id id = plan_volume_of(o);
    struct plan_object *volume = plan_find(p, id);
    const char *name = resource_word(p->arena, id.name);
    remove_binding_annotations(o->past);
    if (id.name.len == 0) {
        if (o->last == NULL && o->outcome == PLAN_CREATE) {
            PLAN_WARN(p, o, "had no volume yet, and gets an empty one. If it was bound later, pass a later --at");
        }
        return;
    }
    json_tree_set(p->arena, json_tree_get(o->past, "spec"), "volumeName",
                  json_tree_new(p->arena, JSON_TREE_STRING, id.name));
    if (o->outcome == PLAN_EXISTS && !bytes_equal(json_tree_text(o->live, "spec.volumeName"), id.name)) {
        PLAN_WARN(p, o,
                  "exists again, but without its old volume %s. To go back to that, stop what uses the claim, delete "
                  "it, and run undelete again with the --revision below",
                  name);
    } else if (p->offline || (volume != NULL && volume->exists && volume->live == NULL)) {
        PLAN_WARN(p, o, "needs the volume %s, whose state is not known. Check that the claim becomes Bound", name);
        add_rebinding(p, o, o->uid);
        check_volume(p, o);
    } else if (volume != NULL && plan_stays(p, volume)) {
        bind_to_live(p, o, volume);
    } else if (volume != NULL && volume->outcome == PLAN_CREATE) {
        check_volume(p, o);
    } else {
        PLAN_WARN(p, o,
                  "stays Pending, because its volume %s was deleted. Restore the disk from a backup of your storage, "
                  "as a PersistentVolume of that name. For an empty volume, create the claim without spec.volumeName",
                  name);
    }
}
