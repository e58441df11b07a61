/* Translates between stored keys and kubectl's names. */
#include "cmd/kedgectl/undelete/objects/resource.h"

#include "base/text/escape.h"
#include "base/text/shell.h"
#include <ctype.h>
#include <strings.h>

/* A built-in resource that is not listed is stored under its plural, and its group ends in .k8s.io. */
static const struct builtin {
    const char *plural, *group, *short_name, *stored_as;
} builtins[] = {
    {"certificatesigningrequests", "certificates.k8s.io", "csr", NULL},
    {"configmaps", "", "cm", NULL},
    {"controllerrevisions", "apps", "", NULL},
    {"cronjobs", "batch", "cj", NULL},
    {"customresourcedefinitions", "apiextensions.k8s.io", "crd", RESOURCE_CRDS},
    {"apiservices", "apiregistration.k8s.io", "", "apiregistration.k8s.io/apiservices"},
    {"daemonsets", "apps", "ds", NULL},
    {"deployments", "apps", "deploy", NULL},
    {"endpoints", "", "ep", RESOURCE_ENDPOINTS},
    {"horizontalpodautoscalers", "autoscaling", "hpa", NULL},
    {"ingresses", "networking.k8s.io", "ing", "ingress"},
    {"jobs", "batch", "", NULL},
    {"limitranges", "", "limits", NULL},
    {"namespaces", "", "ns", NULL},
    {"networkpolicies", "networking.k8s.io", "netpol", NULL},
    {"nodes", "", "no", "minions"},
    {"persistentvolumeclaims", "", "pvc", NULL},
    {"persistentvolumes", "", "pv", NULL},
    {"poddisruptionbudgets", "policy", "pdb", NULL},
    {"pods", "", "po", NULL},
    {"podtemplates", "", "", NULL},
    {"priorityclasses", "scheduling.k8s.io", "pc", NULL},
    {"replicasets", "apps", "rs", NULL},
    {"replicationcontrollers", "", "rc", "controllers"},
    {"resourcequotas", "", "quota", NULL},
    {"rolebindings", "rbac.authorization.k8s.io", "", NULL},
    {"roles", "rbac.authorization.k8s.io", "", NULL},
    {"secrets", "", "", NULL},
    {"serviceaccounts", "", "sa", NULL},
    {"services", "", "svc", RESOURCE_SERVICES},
    {"statefulsets", "apps", "sts", NULL},
    {"storageclasses", "storage.k8s.io", "sc", NULL},
};

static const struct builtin *find_builtin(struct bytes resource)
{
    for (const struct builtin *b = builtins; b < builtins + sizeof builtins / sizeof builtins[0]; b++) {
        if (bytes_equal(resource, bytes_str(b->stored_as != NULL ? b->stored_as : b->plural))) {
            return b;
        }
    }
    return NULL;
}

static bool contains(struct bytes text, char c)
{
    return text.len > 0 && memchr(text.data, c, text.len) != NULL;
}

/* Removes the first part and its separator from *text, and returns the part. */
static struct bytes take(struct bytes *text, char separator)
{
    struct bytes part = bytes_of(text->data, 0);
    while (part.len < text->len && text->data[part.len] != (uint8_t)separator) {
        part.len++;
    }
    *text = bytes_skip(*text, part.len + (part.len < text->len));
    return part;
}

/* --- keys --------------------------------------------------------------------------------------------------------- */

bool resource_parse_key(struct bytes key, struct object_id *out)
{
    if (!bytes_has_prefix(key, bytes_str(RESOURCE_REGISTRY)) || contains(key, '\0') ||
        memmem(key.data, key.len, "//", 2) != NULL) {
        return false;
    }
    struct bytes rest = bytes_skip(key, strlen(RESOURCE_REGISTRY));
    out->resource = take(&rest, '/');
    if (contains(out->resource, '.') || resource_is(*out, "services")) {
        out->resource.len += 1 + take(&rest, '/').len;
    }
    out->namespace = contains(rest, '/') ? take(&rest, '/') : bytes_str("");
    out->name = rest;
    return rest.len > 0 && !contains(rest, '/');
}

struct bytes resource_key(struct arena *arena, struct object_id id)
{
    return bytes_str(arena_printf(arena, RESOURCE_REGISTRY "%.*s/%.*s%s%.*s", (int)id.resource.len, id.resource.data,
                                  (int)id.namespace.len, id.namespace.data, id.namespace.len > 0 ? "/" : "",
                                  (int)id.name.len, id.name.data));
}

bool resource_matches(struct object_id pattern, struct object_id id)
{
    return (pattern.resource.len == 0 || bytes_equal(pattern.resource, id.resource)) &&
           (pattern.namespace.len == 0 || bytes_equal(pattern.namespace, id.namespace)) &&
           (pattern.name.len == 0 || bytes_equal(pattern.name, id.name));
}

bool resource_is(struct object_id id, const char *resource)
{
    return bytes_equal(id.resource, bytes_str(resource));
}

bool resource_is_custom(struct bytes resource)
{
    return contains(resource, '.') && find_builtin(resource) == NULL;
}

bool resource_is_transient(struct object_id id)
{
    return resource_is(id, "events") || resource_is(id, "leases");
}

struct object_id resource_namespace_of(struct object_id id)
{
    return (struct object_id){bytes_str("namespaces"), bytes_str(""), id.namespace};
}

struct object_id resource_definition_of(struct arena *arena, struct object_id id)
{
    const char *name = resource_is_custom(id.resource) ? resource_name(arena, id.resource) : "";
    return (struct object_id){bytes_str(RESOURCE_CRDS), bytes_str(""), bytes_str(name)};
}

/* --- names -------------------------------------------------------------------------------------------------------- */

static bool same_word(struct bytes a, struct bytes b)
{
    return a.len == b.len && (a.len == 0 || strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0);
}

static bool is_joined(struct bytes word, struct bytes stem, const char *ending)
{
    return word.len >= stem.len && same_word(bytes_of(word.data, stem.len), stem) &&
           same_word(bytes_skip(word, stem.len), bytes_str(ending));
}

static bool is_form_of(struct bytes plural, struct bytes word)
{
    const int last = tolower(word.data[word.len - 1]);
    return same_word(plural, word) || is_joined(plural, word, last == 's' ? "es" : "s") ||
           (last == 'y' && is_joined(plural, bytes_of(word.data, word.len - 1), "ies"));
}

static bool is_group(struct bytes group, struct bytes typed)
{
    struct bytes rest = typed;
    const struct bytes version = take(&rest, '.');
    return same_word(group, typed) ||
           (version.len > 1 && version.data[0] == 'v' && isdigit(version.data[1]) && same_word(group, rest));
}

static bool defines_name(const struct json_tree *definition, struct bytes word)
{
    const struct json_tree *names = json_tree_at(definition, "spec.names");
    for (const struct json_tree *name = json_tree_first(names, "shortNames"); name != NULL; name = name->next) {
        if (same_word(name->text, word)) {
            return true;
        }
    }
    return same_word(json_tree_get_string(names, "singular"), word) ||
           same_word(json_tree_get_string(names, "kind"), word);
}

bool resource_has_name(struct bytes resource, const struct json_tree *definition, struct bytes typed)
{
    const struct builtin *b = find_builtin(resource);
    const bool any_group = !contains(typed, '.');
    const struct bytes word = take(&typed, '.');
    if (word.len == 0) {
        return false;
    }
    if (b != NULL) {
        return (any_group || is_group(bytes_str(b->group), typed)) &&
               (is_form_of(bytes_str(b->plural), word) || same_word(bytes_str(b->short_name), word));
    }
    if (!resource_is_custom(resource)) {
        return (any_group || memmem(typed.data, typed.len, ".k8s.io", 7) != NULL) && is_form_of(resource, word);
    }
    const struct bytes group = take(&resource, '/');
    return (any_group || is_group(group, typed)) && (is_form_of(resource, word) || defines_name(definition, word));
}

static const char *printable(struct arena *arena, struct bytes text)
{
    char escaped[4 * ESCAPE_NAME];
    return arena_printf(arena, "%s", escape_text_into(escaped, sizeof escaped, text));
}

const char *resource_name(struct arena *arena, struct bytes resource)
{
    const struct builtin *b = find_builtin(resource);
    const char *group = b != NULL ? b->group : contains(resource, '/') ? printable(arena, take(&resource, '/')) : "";
    const char *plural = b != NULL ? b->plural : printable(arena, resource);
    return *group == '\0' ? plural : arena_printf(arena, "%s.%s", plural, group);
}

const char *resource_word(struct arena *arena, struct bytes text)
{
    return shell_quote(arena, printable(arena, text));
}

const char *resource_arguments(struct arena *arena, struct object_id id)
{
    const char *object =
        shell_quote(arena, arena_printf(arena, "%s/%s", resource_name(arena, id.resource), printable(arena, id.name)));
    return id.namespace.len == 0 ? object
                                 : arena_printf(arena, "%s --namespace %s", object, resource_word(arena, id.namespace));
}
