/* Reads cluster.yaml and the members' files from an existing directory. */
#include "cmd/kedgeutl/init/init.h"

void init_directory_describe(struct init *init)
{
    const struct bytes content = init_tree_read_bytes(&init->tree, ".", INIT_CLUSTER_FILE);
    init->text = (const char *)content.data;
    if (init->text != NULL) {
        const char *error = init_cluster_parse(init->arena, content, &init->cluster);
        if (error != NULL) {
            init_fail(init, "%s/" INIT_CLUSTER_FILE ", %s", init->root, error);
        }
        return;
    }
    init_cluster_add_client(init->arena, &init->cluster, INIT_ADMIN);
    for (const char **name = init_tree_list(&init->tree, "clients", ""); *name != NULL; name++) {
        if (init_certificates_is_client(init, *name)) {
            init_cluster_add_client(init->arena, &init->cluster, *name);
        }
    }
}

bool init_directory_member(struct init *init, const char *name, struct init_member *out)
{
    const char *text = init_tree_read(&init->tree, init_member_directory(init->arena, name), "kedge.yaml");
    if (text == NULL) {
        return false;
    }
    const char *error = init_config_parse(init->arena, text, out);
    if (error == NULL && strcmp(out->name, name) != 0) {
        error = arena_printf(init->arena, "the member's name, %s, is not that of its directory", out->name);
    }
    if (error != NULL) {
        init_fail(init, "%s/members/%s/kedge.yaml: %s", init->root, name, error);
    }
    return error == NULL;
}

struct init_members init_directory_members(struct init *init)
{
    struct init_members members = {0};
    for (const char **name = init_tree_list(&init->tree, "members", ""); *name != NULL; name++) {
        struct init_member member;
        const char *error = init_directory_member(init, *name, &member)
                                ? init_members_append(init->arena, &members, &member)
                                : "the file is missing";
        if (error != NULL) {
            init_fail(init, "%s/members/%s/kedge.yaml: %s", init->root, *name, error);
        }
    }
    if (members.count == 0) {
        init_fail(init, "%s/members has no members; name the directory that init wrote", init->root);
    }
    return members;
}

struct init_settings init_directory_edits(struct init *init, const struct init_member *found,
                                          const struct init_settings *presumed)
{
    if (!init_config_is_edited(init->arena, found->yaml)) {
        return (struct init_settings){0};
    }
    struct init_member original;
    const char *text = init_tree_original(&init->tree, init_member_directory(init->arena, found->name), "kedge.yaml");
    const bool known = text != NULL && init_config_parse(init->arena, text, &original) == NULL;
    return init_settings_changes(init->arena, known ? &original.settings : presumed, &found->settings);
}
