/* Reads the command line, the variables and the mounts of a member's container, as the kubelet would set them up. */
#include "cmd/site/static_pod.h"

#include "base/text/gotext.h"
#include "base/text/yaml.h"

struct reading {
    struct arena *arena;
    struct static_pod *pod;
    size_t expanded_bytes; /* limited, because each variable can double the one before it */
    const char *error;
};

/* A field that is missing, or has the wrong type, is empty. */
static const struct yaml_value *field(struct reading *r, const struct yaml_value *map, const char *key,
                                      enum yaml_kind kind)
{
    static const struct yaml_value absent = {.kind = YAML_NULL, .text = "", .written = ""};
    const struct yaml_value *value = &absent;
    for (size_t i = 0; i < map->count; i++) {
        const struct yaml_item *item = &map->items[i];
        if (strcmp(item->key, key) != 0 || item->value->kind == YAML_NULL) {
            continue;
        }
        if (item->value->kind == kind) {
            value = item->value;
        } else {
            r->error = arena_printf(r->arena, "line %zu: %s must be a %s", item->line, key,
                                    kind == YAML_TEXT   ? "string"
                                    : kind == YAML_LIST ? "list"
                                                        : "map");
        }
    }
    return value;
}

static const char *text_field(struct reading *r, const struct yaml_value *map, const char *key)
{
    return field(r, map, key, YAML_TEXT)->text;
}

static const struct yaml_value *find_named(struct reading *r, const struct yaml_value *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(text_field(r, list->items[i].value, "name"), name) == 0) {
            return list->items[i].value;
        }
    }
    return NULL;
}

/* --- the command line and the variables --------------------------------------------------------------------------- */

static const struct env_assignment *find_variable(const struct static_pod *pod, struct bytes name)
{
    for (size_t i = pod->variable_count; i > 0; i--) {
        if (bytes_equal(bytes_str(pod->variables[i - 1].name), name)) {
            return &pod->variables[i - 1];
        }
    }
    return NULL;
}

/* Kubernetes replaces $(NAME) if the variable is defined, and $$ with $. Returns NULL if a value is unknown. */
static char *expand(struct reading *r, const char *text)
{
    struct buffer out = {0};
    bool is_known = true;
    while (*text != '\0' && r->error == NULL) {
        struct bytes part = bytes_of(text, 1);
        if (strncmp(text, "$(", 2) == 0) {
            const size_t len = strcspn(text, ")");
            const struct env_assignment *variable =
                text[len] == ')' ? find_variable(r->pod, bytes_of(text + 2, len - 2)) : NULL;
            part.len = len + (text[len] == ')');
            text += part.len;
            is_known &= variable == NULL || variable->value != NULL;
            part = variable != NULL && variable->value != NULL ? bytes_str(variable->value) : part;
        } else {
            text += strncmp(text, "$$", 2) == 0 ? 2 : 1;
        }
        buffer_append(&out, part.data, part.len);
        r->expanded_bytes += part.len;
        r->error = r->expanded_bytes > YAML_MAX_TEXT_BYTES ? "its variables expand to more than 1 MiB" : NULL;
    }
    buffer_append(&out, "", 1);
    char *result = is_known ? arena_printf(r->arena, "%s", (const char *)out.data) : NULL;
    buffer_free(&out);
    return result;
}

static void read_variables(struct reading *r, const struct yaml_value *container)
{
    const struct yaml_value *list = field(r, container, "env", YAML_LIST);
    r->pod->variables = arena_alloc(r->arena, (list->count + 1) * sizeof *r->pod->variables);
    for (size_t i = 0; i < list->count; i++) {
        const struct yaml_value *item = list->items[i].value;
        const char *value =
            field(r, item, "valueFrom", YAML_MAP)->count > 0 ? NULL : expand(r, text_field(r, item, "value"));
        r->pod->variables[r->pod->variable_count++] = (struct env_assignment){text_field(r, item, "name"), value};
    }
    if (field(r, container, "envFrom", YAML_LIST)->count > 0) {
        r->error = "only the kubelet can resolve envFrom. List the variables under env in a copy of the manifest";
    }
}

static void add_arguments(struct reading *r, const struct yaml_value *list)
{
    for (size_t i = 0; i < list->count && r->error == NULL; i++) {
        const struct yaml_item *item = &list->items[i];
        char *argument = expand(r, item->value->text);
        if (item->value->kind != YAML_TEXT) {
            r->error = arena_printf(r->arena, "line %zu: an argument must be a string", item->line);
        } else if (argument == NULL) {
            r->error = arena_printf(r->arena,
                                    "line %zu uses a variable with valueFrom, which only the kubelet can resolve. Give "
                                    "it a value in a copy of the manifest",
                                    item->line);
        } else {
            r->pod->argv[r->pod->argc++] = argument;
        }
    }
}

static void read_command(struct reading *r, const struct yaml_value *container)
{
    struct static_pod *pod = r->pod;
    const struct yaml_value *command = field(r, container, "command", YAML_LIST);
    const struct yaml_value *args = field(r, container, "args", YAML_LIST);
    pod->argv = arena_zalloc(r->arena, (command->count + args->count + 3) * sizeof *pod->argv);
    if (command->count == 0 && (args->count == 0 || *args->items[0].value->text == '-')) {
        pod->argv[pod->argc++] = arena_printf(r->arena, "kedge"); /* the image's entry point */
    }
    add_arguments(r, command);
    add_arguments(r, args);
    if (r->error == NULL && strcmp(basename(pod->argv[0]), "etcd") != 0 &&
        strcmp(basename(pod->argv[0]), "kedge") != 0) {
        r->error = arena_printf(r->arena,
                                "the container runs %s, not etcd or kedge. Name the member's manifest, or pass its "
                                "settings with --env-file",
                                gotext_quoted(r->arena, pod->argv[0]));
    }
}

/* --- the mounts --------------------------------------------------------------------------------------------------- */

/* Removes repeated and trailing slashes. */
static const char *clean_path(struct arena *arena, const char *path)
{
    char *clean = arena_zalloc(arena, strlen(path) + 1);
    for (size_t len = 0; *path != '\0'; path++) {
        if (*path != '/' || (path[1] != '/' && path[1] != '\0')) {
            clean[len++] = *path;
        }
    }
    return clean;
}

static void read_mounts(struct reading *r, const struct yaml_value *container, const struct yaml_value *volumes)
{
    const struct yaml_value *list = field(r, container, "volumeMounts", YAML_LIST);
    r->pod->mounts = arena_alloc(r->arena, (list->count + 1) * sizeof *r->pod->mounts);
    for (size_t i = 0; i < list->count; i++) {
        const struct yaml_value *item = list->items[i].value;
        const struct yaml_value *volume = find_named(r, volumes, text_field(r, item, "name"));
        const char *top = volume != NULL ? text_field(r, field(r, volume, "hostPath", YAML_MAP), "path") : "";
        const char *below = text_field(r, item, "subPath"), *path = text_field(r, item, "mountPath");
        below = *below != '\0' ? below : expand(r, text_field(r, item, "subPathExpr"));
        if (*path == '\0') {
            r->error = arena_printf(r->arena, "line %zu: the mount has no mountPath", list->items[i].line);
        }
        r->pod->mounts[r->pod->mount_count++] = (struct static_pod_mount){
            clean_path(r->arena, path),
            *top == '/' && below != NULL ? arena_printf(r->arena, "%s/%s", top, below) : NULL};
    }
}

const char *static_pod_host_path(struct arena *arena, const struct static_pod *pod, const char *path)
{
    const struct static_pod_mount *innermost = NULL;
    path = clean_path(arena, path);
    for (size_t i = 0; i < pod->mount_count; i++) {
        const struct static_pod_mount *mount = &pod->mounts[i];
        const size_t len = strlen(mount->path);
        if (strncmp(path, mount->path, len) == 0 && (path[len] == '/' || path[len] == '\0') &&
            (innermost == NULL || len > strlen(innermost->path))) {
            innermost = mount;
        }
    }
    if (innermost == NULL || innermost->host_path == NULL || strstr(arena_printf(arena, "%s/", path), "/../") != NULL) {
        return NULL;
    }
    return clean_path(arena, arena_printf(arena, "%s%s", innermost->host_path, path + strlen(innermost->path)));
}

const char *static_pod_parse(struct arena *arena, struct bytes text, struct static_pod *out)
{
    struct yaml_file file;
    struct reading r = {.arena = arena, .pod = out, .error = yaml_parse(&file, arena, text)};
    *out = (struct static_pod){0};
    if (r.error != NULL) {
        return r.error;
    }
    if (strcmp(text_field(&r, file.root, "kind"), "Pod") != 0) {
        return "it is not the manifest of a Pod (kind: Pod). For a configuration file, use --config-file";
    }
    const struct yaml_value *spec = field(&r, file.root, "spec", YAML_MAP);
    const struct yaml_value *containers = field(&r, spec, "containers", YAML_LIST);
    const struct yaml_value *etcd = find_named(&r, containers, "etcd"), *kedge = find_named(&r, containers, "kedge");
    const struct yaml_value *container = containers->count == 1 ? containers->items[0].value
                                         : etcd != NULL         ? etcd
                                                                : kedge;
    if (container == NULL || (etcd != NULL && kedge != NULL)) {
        return r.error != NULL ? r.error
                               : "exactly one container must be named etcd or kedge. Keep only the member's container "
                                 "in a copy of the manifest";
    }
    read_variables(&r, container);
    read_command(&r, container);
    read_mounts(&r, container, field(&r, spec, "volumes", YAML_LIST));
    return r.error;
}
