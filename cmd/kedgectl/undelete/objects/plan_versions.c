/* An object keeps the API version in which it was last stored, which the API server may no longer serve. Most later versions
 * have the same fields, so a script asks for the served one. This file has those that differ, and custom resources. */
#include "cmd/kedgectl/undelete/objects/plan_impl.h"

static void move_field(const struct plan *p, struct json_tree *from, const char *old, struct json_tree *to,
                       const char *name)
{
    json_tree_set(p->arena, to, name, json_tree_get(from, old));
    json_tree_remove(from, old);
}

/* --- CustomResourceDefinitions ------------------------------------------------------------------------------------ */

/* v1beta1 has what all versions share at the top of the spec. */
static void move_to_versions(const struct plan *p, struct json_tree *spec, const char *old, const char *name)
{
    const struct json_tree *shared = json_tree_get(spec, old);
    for (struct json_tree *version = json_tree_first(spec, "versions"); version != NULL; version = version->next) {
        json_tree_set(p->arena, version, name, shared);
    }
    json_tree_remove(spec, old);
}

static void convert_to_v1(const struct plan *p, struct json_tree *definition)
{
    struct json_tree *spec = json_tree_get(definition, "spec"), *conversion = json_tree_get(spec, "conversion");
    json_tree_get(definition, "apiVersion")->text = bytes_str("apiextensions.k8s.io/v1");
    json_tree_remove(spec, "version");
    move_to_versions(p, spec, "validation", "schema");
    move_to_versions(p, spec, "subresources", "subresources");
    move_to_versions(p, spec, "selectableFields", "selectableFields");
    move_to_versions(p, spec, "additionalPrinterColumns", "additionalPrinterColumns");
    for (const struct json_tree *version = json_tree_first(spec, "versions"); version != NULL;
         version = version->next) {
        for (struct json_tree *c = json_tree_first(version, "additionalPrinterColumns"); c != NULL; c = c->next) {
            move_field(p, c, "JSONPath", c, "jsonPath");
        }
    }
    struct json_tree *webhook = plan_json(p, "{}");
    move_field(p, conversion, "webhookClientConfig", webhook, "clientConfig");
    move_field(p, conversion, "conversionReviewVersions", webhook, "conversionReviewVersions");
    json_tree_set(p->arena, conversion, "webhook", webhook->first != NULL ? webhook : NULL);
}

/* The setting of v1beta1 held at every level of an object, but that of a schema ends at each field that has its own. */
static void preserve_unknown_fields(const struct plan *p, struct json_tree *schema, bool is_root)
{
    if (schema == NULL || schema->type != JSON_TREE_OBJECT) {
        return;
    }
    if (json_tree_is(schema, "type", "object") ||
        (json_tree_get(schema, "type") == NULL && !json_tree_is(schema, "x-kubernetes-int-or-string", "true"))) {
        json_tree_set(p->arena, schema, "x-kubernetes-preserve-unknown-fields", plan_json(p, "true"));
    }
    for (struct json_tree *field = json_tree_first(schema, "properties"); field != NULL; field = field->next) {
        if (!is_root || !bytes_equal(field->name, bytes_str("metadata"))) { /* the API server defines that one */
            preserve_unknown_fields(p, field, false);
        }
    }
    preserve_unknown_fields(p, json_tree_get(schema, "items"), false);
    preserve_unknown_fields(p, json_tree_get(schema, "additionalProperties"), false);
}

/* A CRD keeps this setting from v1beta1, but a new one must not have it. */
static void move_preservation_into_schemas(const struct plan *p, struct json_tree *spec)
{
    json_tree_remove(spec, "preserveUnknownFields");
    for (struct json_tree *version = json_tree_first(spec, "versions"); version != NULL; version = version->next) {
        if (json_tree_at(version, "schema.openAPIV3Schema") == NULL) {
            json_tree_set(p->arena, version, "schema", plan_json(p, "{\"openAPIV3Schema\":{}}"));
        }
        struct json_tree *schema = json_tree_at(version, "schema.openAPIV3Schema");
        json_tree_set(p->arena, schema, "type", plan_json(p, "\"object\""));
        preserve_unknown_fields(p, schema, true);
    }
}

void plan_definition(struct plan *p, struct plan_object *o)
{
    /* The API server stores this version, but no longer serves it. */
    if (json_tree_is(o->past, "apiVersion", "apiextensions.k8s.io/v1beta1")) {
        convert_to_v1(p, o->past);
    }
    if (json_tree_is(o->past, "spec.preserveUnknownFields", "true")) {
        move_preservation_into_schemas(p, json_tree_get(o->past, "spec"));
    }
    struct plan_note step = {.object = o, .stage = STAGE_CONTAINERS};
    step.text = "takes a moment to be served. If kubectl refuses its objects, wait for it and run undelete again";
    step.command = arena_printf(p->arena, "kubectl wait --for=condition=Established --timeout=1m %s",
                                resource_arguments(p->arena, o->id));
    plan_note(p, step);
}

/* --- other built-in kinds ----------------------------------------------------------------------------------------- */

static void convert_backend(const struct plan *p, struct json_tree *backend)
{
    const struct json_tree *port = json_tree_get(backend, "servicePort");
    struct json_tree *service = plan_json(p, "{\"port\":{}}");
    if (port != NULL && json_tree_get(backend, "serviceName") != NULL) {
        json_tree_set(p->arena, json_tree_get(service, "port"), port->type == JSON_TREE_STRING ? "name" : "number",
                      port);
        move_field(p, backend, "serviceName", service, "name");
        json_tree_set(p->arena, backend, "service", service);
    }
    json_tree_remove(backend, "servicePort");
}

static void convert_ingress(const struct plan *p, struct json_tree *ingress)
{
    struct json_tree *spec = json_tree_get(ingress, "spec");
    json_tree_get(ingress, "apiVersion")->text = bytes_str("networking.k8s.io/v1");
    convert_backend(p, json_tree_get(spec, "backend"));
    move_field(p, spec, "backend", spec, "defaultBackend");
    for (const struct json_tree *rule = json_tree_first(spec, "rules"); rule != NULL; rule = rule->next) {
        for (struct json_tree *path = json_tree_first(rule, "http.paths"); path != NULL; path = path->next) {
            convert_backend(p, json_tree_get(path, "backend"));
            if (json_tree_get(path, "pathType") == NULL) {
                json_tree_set(p->arena, path, "pathType", plan_json(p, "\"ImplementationSpecific\""));
            }
        }
    }
}

static bool has_text(struct bytes text, const char *part)
{
    return text.len > 0 && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

static void convert_builtin(struct plan *p, struct plan_object *o)
{
    const struct bytes version = json_tree_text(o->past, "apiVersion");
    if (!has_text(version, "alpha") && !has_text(version, "beta")) {
        return;
    }
    if (resource_is(o->id, "ingress")) {
        convert_ingress(p, o->past);
        return;
    }
    /* An empty selector matches no Pod in v1beta1, and every Pod in v1. A missing one matches none in both. */
    if (resource_is(o->id, "poddisruptionbudgets") && json_tree_first(o->past, "spec.selector") == NULL) {
        json_tree_remove(json_tree_get(o->past, "spec"), "selector");
    }
    o->may_be_unserved = true;
    if (!p->script && plan_remember(p, &p->warned_resources, o->id.resource)) {
        PLAN_WARN(p, o, "is stored as %s. If kubectl does not know that version, use --script",
                  resource_word(p->arena, version));
    }
}

/* --- custom resources --------------------------------------------------------------------------------------------- */

/* Without a conversion webhook, the API server also changes only the name of the version. */
static void convert_custom(struct plan *p, struct plan_object *o)
{
    const struct plan_object *definition = plan_find(p, resource_definition_of(p->arena, o->id));
    const struct json_tree *served = NULL;
    if (definition == NULL) {
        return;
    }
    const struct json_tree *spec =
        json_tree_get(plan_stays(p, definition) ? definition->live : definition->past, "spec");
    const struct bytes group = json_tree_text(spec, "group");
    for (const struct json_tree *v = json_tree_first(spec, "versions"); v != NULL; v = v->next) {
        const struct bytes name = json_tree_text(v, "name");
        if (!json_tree_is(v, "served", "true") || group.len == 0 || name.len == 0) {
            continue;
        }
        const char *version = arena_printf(p->arena, "%.*s/%.*s", (int)group.len, group.data, (int)name.len, name.data);
        if (json_tree_is(o->past, "apiVersion", version)) {
            return;
        }
        if (served == NULL || json_tree_is(v, "storage", "true")) {
            served = json_tree_new(p->arena, JSON_TREE_STRING, bytes_str(version));
        }
    }
    if (served != NULL && json_tree_is(spec, "conversion.strategy", "Webhook")) {
        PLAN_WARN(
            p, o,
            "has a version that its CRD no longer serves, and only its webhook can convert it. Set served: true for "
            "that version until the object is back");
    } else {
        json_tree_set(p->arena, o->past, "apiVersion", served);
    }
}

void plan_version(struct plan *p, struct plan_object *o)
{
    if (resource_is_custom(o->id.resource)) {
        convert_custom(p, o);
    } else {
        convert_builtin(p, o);
    }
}
