/* Generates the configuration files that cluster.yaml describes, without losing what someone has changed in them. */
#include "cmd/kedgeutl/init/init.h"
#include "server/startup/bootstrap_file.h"

/* The first line that starts with `prefix`, without its end; empty if there is none. */
static struct bytes line_with(const char *text, const char *prefix)
{
    for (const char *at = text; (at = strstr(at, prefix)) != NULL; at++) {
        if (at == text || at[-1] == '\n') {
            return bytes_of(at, strcspn(at, "\r\n"));
        }
    }
    return bytes_str("");
}

static const char *replace_line(struct arena *arena, const char *text, struct bytes old, struct bytes line)
{
    const char *at = (const char *)old.data;
    return old.len == 0
               ? text
               : arena_printf(arena, "%.*s%.*s%s", (int)(at - text), text, (int)line.len, line.data, at + old.len);
}

/* --- members ------------------------------------------------------------------------------------------------------ */

static const char *recipient_for(struct init *init, const struct init_member *member)
{
    const struct init_settings all = init_config_settings(init->arena, &init->cluster, member, "new", "missing");
    return strcmp(init_settings_text(&all, "backup-encrypt"), "missing") == 0 ? init_backup_key_recipient(init) : "";
}

static void check_edits(struct init *init, const struct init_member *found, const struct init_member *member)
{
    const struct init_settings edits = init_directory_edits(init, found, &member->settings);
    struct init_settings lost = {0};
    for (size_t i = 0; i < edits.count; i++) {
        if (!init_settings_have(init->arena, &member->settings, &edits.items[i])) {
            init_settings_put(init->arena, &lost, edits.items[i]);
        }
    }
    if (lost.count > 0) {
        init_fail(init,
                  "%s/members/%s/kedge.yaml was edited, so nothing was written. To keep the edit, put this "
                  "into\n" INIT_CLUSTER_FILE
                  ", under `settings:` of the cluster or of %s:\n%sTo discard it, delete that kedge.yaml.",
                  init->root, member->name, member->name,
                  init_settings_format(init->arena, &lost, 2, INIT_WITHOUT_SECRETS));
    }
}

/* A member that has moved cannot listen on its old address. */
static void check_move(struct init *init, const struct init_member *found, const struct init_member *member)
{
    const char *old = found->peer_urls.items[0].text, *host = old + strlen("https:");
    host = arena_printf(init->arena, "%.*s", (int)(strrchr(host, ':') + 1 - host), host);
    const bool stays =
        strstr(url_list_text(init->arena, &member->peer_urls), host) != NULL || strcmp(host, "//127.0.0.1:") == 0;
    for (size_t i = 0; !stays && i < member->own.count; i++) {
        const struct init_setting *setting = &member->own.items[i];
        if (strstr(setting->path, "-urls") != NULL && strstr(setting->text, host) != NULL) {
            init_note(init,
                      "Warning: %s has moved, but its %s in line %zu of " INIT_CLUSTER_FILE " has the old address.",
                      member->name, setting->path, setting->line);
        }
    }
}

/* Before there was a cluster.yaml, deleting its directory was the way to remove a member. */
static void warn_if_deleted(struct init *init, const char *name)
{
    const char *directory = init_member_directory(init->arena, name);
    if (init_tree_read(&init->tree, directory, "kedge.env") == NULL &&
        init_tree_read(&init->tree, directory, "kedge.yaml") == NULL &&
        init_tree_original(&init->tree, directory, "kedge.yaml") != NULL) {
        init_note(init,
                  "Warning: %s was gone, and is written again. If %s has left the cluster for good, remove it "
                  "from " INIT_CLUSTER_FILE ".",
                  directory, name);
    }
}

/* kedge.env has the operator's secrets. An existing one is never changed, and a new member gets a copy of one. */
static void generate_environment(struct init *init, const struct init_member *member, const char *directory,
                                 bool exists)
{
    const char *variable = init_config_variable(init->arena, member);
    const char *text = init_tree_read(&init->tree, directory, "kedge.env");
    if (text != NULL) {
        if (strstr(text, variable + strlen(INIT_CONFIG_VARIABLE)) == NULL) {
            init_note(init, "Warning: init does not change %s/%s/kedge.env. It should have: %s", init->root, directory,
                      variable);
        }
        return;
    }
    if (exists && init_secrets_come_separately(init) && !init->renews) {
        init_secrets_note_missing(init, directory, "kedge.env");
        return;
    }
    for (const char **name = init_tree_list(&init->tree, "members", ""); text == NULL && *name != NULL; name++) {
        text = init_tree_read(&init->tree, init_member_directory(init->arena, *name), "kedge.env");
    }
    text = text == NULL ? init_config_environment(init->arena, member)
                        : replace_line(init->arena, text, line_with(text, INIT_CONFIG_VARIABLE), bytes_str(variable));
    init_tree_add(&init->tree, directory, "kedge.env", INIT_SECRET, text);
}

void init_generate_member(struct init *init, struct init_member *member, const struct init_settings *edits)
{
    struct arena *arena = init->arena;
    struct init_member found;
    const char *directory = init_member_directory(arena, member->name);
    if (init->tree.root == NULL) {
        init_tree_add(&init->tree, directory, INIT_BOOTSTRAP_FILE, INIT_SECRET,
                      BOOTSTRAP_FILE_MARK " kedge removes it afterward.\n"
                                          "Do not copy it to a host of a cluster that already exists.\n");
    }
    const bool exists = init_directory_member(init, member->name, &found);
    const bool joins = exists ? strcmp(init_settings_text(&found.settings, "initial-cluster-state"), "existing") == 0
                              : init_tree_read(&init->tree, directory, INIT_BOOTSTRAP_FILE) == NULL;
    member->settings =
        init_config_settings(arena, &init->cluster, member, joins ? "existing" : "new", recipient_for(init, member));
    if (exists) {
        check_edits(init, &found, member);
        check_move(init, &found, member);
    }
    init_backup_key_check(init, exists ? &found : NULL, member);
    const char *original = init_config_member(arena, &member->settings);
    init_settings_put_all(arena, &member->settings, edits);
    member->yaml = edits->count == 0 ? original : init_config_body(init_config_member(arena, &member->settings));
    if (edits->count > 0 && init_config_parse(arena, member->yaml, &found) == NULL) {
        member->config_dir = found.config_dir;
    }
    member->uses_unit = init_config_uses_unit(member);
    init_tree_add(&init->tree, directory, "kedge.yaml", INIT_SECRET, member->yaml);
    init_tree_add_original(&init->tree, directory, "kedge.yaml", original);
    generate_environment(init, member, directory, exists);
}

/* --- clients ------------------------------------------------------------------------------------------------------ */

/* cluster.yaml cannot express edits of these files, so they stay. In an edited file, only the lines that start with one
 * of `prefixes` are brought up to date, and only if they are as init wrote them. */
static void generate_lines(struct init *init, const char *directory, const char *name, const char *wanted,
                           const char *const *prefixes)
{
    struct arena *arena = init->arena;
    const char *text = init_tree_read(&init->tree, directory, name);
    const char *original = init_tree_original(&init->tree, directory, name);
    text = text == NULL || !init_config_is_edited(arena, text) ? wanted : text;
    for (; *prefixes != NULL; prefixes++) {
        const struct bytes line = line_with(wanted, *prefixes),
                           was = line_with(original == NULL ? text : original, *prefixes);
        const struct bytes old =
            was.len == 0 ? was : line_with(text, arena_printf(arena, "%.*s", (int)was.len, was.data));
        if (old.len > 0 && old.len == was.len) {
            text = replace_line(arena, text, old, line);
        } else if (!bytes_equal(line_with(text, arena_printf(arena, "%.*s", (int)line.len, line.data)), line)) {
            init_note(init, "Warning: %s/%s/%s keeps an edit in place of this line:\n  %.*s", init->root, directory,
                      name, (int)line.len, line.data);
        }
    }
    init_tree_add(&init->tree, directory, name, INIT_PUBLIC,
                  strcmp(text, init_config_body(wanted)) == 0 ? wanted : text);
    init_tree_add_original(&init->tree, directory, name, wanted);
}

static void set_aside_unlisted(struct init *init)
{
    for (const char **name = init_tree_list(&init->tree, "members", ""); *name != NULL; name++) {
        if (init_members_find(&init->cluster.members, *name) == NULL) {
            init_tree_set_aside(&init->tree, init_member_directory(init->arena, *name));
        }
    }
    for (const char **name = init_tree_list(&init->tree, "clients", ""); *name != NULL; name++) {
        if (init_cluster_client(&init->cluster, *name) == NULL && init_certificates_is_client(init, *name)) {
            init_tree_set_aside(&init->tree, arena_printf(init->arena, "clients/%s", *name));
            init_note(init, "The certificate of %s stays valid until it expires. To lock it out, rotate the CA.",
                      *name);
        }
    }
}

const char *init_generate_admin_env(struct init *init)
{
    return init_config_client(init->arena, &init->cluster.members,
                              arena_printf(init->arena, "%s/" INIT_ADMIN, init->absolute));
}

void init_generate_configuration(struct init *init)
{
    static const char *const variables[] = {
        "export ETCDCTL_ENDPOINTS=", "export ETCDCTL_CACERT=", "export ETCDCTL_CERT=", "export ETCDCTL_KEY=", NULL};
    static const char *const targets[] = {"      - targets: ", NULL};
    const struct init_members *members = &init->cluster.members;
    for (size_t i = 0; i < members->count; i++) {
        warn_if_deleted(init, members->items[i].name);
        init_generate_member(init, &members->items[i], &(struct init_settings){0});
    }
    generate_lines(init, INIT_ADMIN, "env", init_generate_admin_env(init), variables);
    if (init_cluster_client(&init->cluster, INIT_PROMETHEUS) != NULL) {
        generate_lines(init, "clients/" INIT_PROMETHEUS, "prometheus.yml", init_config_prometheus(init->arena, members),
                       targets);
    }
    set_aside_unlisted(init);
}
