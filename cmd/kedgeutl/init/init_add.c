/* --add: writes one more member's directory, and lists the member in cluster.yaml.
 *
 * Scripts that use --add edit kedge.yaml and delete members' directories. So here members/ decides who is a member, the
 * new one inherits the edits of the first, and the other members' files stay as they are. */
#include "cmd/kedgeutl/init/init.h"

static void list_member(struct init *init, const struct init_members *found, struct init_member *added)
{
    struct arena *arena = init->arena;
    const struct init_members listed = init->cluster.members;
    const struct init_member *namesake = init_members_find(&listed, added->name);
    const bool is_listed =
        namesake != NULL && strcmp(init_member_address(arena, namesake), init_member_address(arena, added)) == 0;
    const char *text =
        is_listed ? init->text : init_cluster_insert(arena, init->text, &listed.items[listed.count - 1], added);
    size_t count = listed.count + !is_listed;
    for (size_t i = 0; i < listed.count; i++) {
        const struct init_member *member = &listed.items[i];
        if (init_members_find(found, member->name) == NULL || (member == namesake && !is_listed)) {
            text = init_cluster_comment_out(arena, text, member);
            count--;
            init_note(init, "%s had no directory in members/, so its entry in " INIT_CLUSTER_FILE " is now a comment.",
                      member->name);
        }
    }
    const char *error = init_cluster_parse(arena, bytes_str(text), &init->cluster);
    const struct init_member *parsed = init_members_find(&init->cluster.members, added->name);
    if (error != NULL || parsed == NULL || init->cluster.members.count != count) {
        init_fail(init, "cannot insert the member into %s/" INIT_CLUSTER_FILE "; add it there, and use --update",
                  init->root);
        return;
    }
    *added = *parsed;
    init_tree_add(&init->tree, ".", INIT_CLUSTER_FILE, INIT_SECRET, text);
}

static struct init_settings edits_of(struct init *init, const struct init_member *found)
{
    const struct init_settings presumed = init_config_settings(init->arena, &init->cluster, found, "new", "");
    return init->text == NULL ? init_settings_changes(init->arena, &presumed, &found->settings)
                              : init_directory_edits(init, found, &presumed);
}

/* The lines above cluster-name are the member's own, unless all members have them. */
static struct init_settings inherited_edits(struct init *init, const struct init_members *others)
{
    const struct init_setting *start = init_settings_find(&others->items[0].settings, "cluster-name");
    const struct init_settings edits = edits_of(init, &others->items[0]);
    struct init_settings inherited = {0};
    for (size_t i = 0; i < edits.count; i++) {
        const struct init_setting *edit = &edits.items[i];
        const bool is_above = start != NULL && edit->line != 0 && edit->line < start->line;
        if (!init_setting_is_address(edit->path) && (!is_above || init_members_all_have(init->arena, others, edit))) {
            init_settings_put(init->arena, &inherited, *edit);
        }
    }
    return inherited;
}

static void name_other_edits(struct init *init, const struct init_member *other, const struct init_member *added)
{
    const struct init_settings edits = edits_of(init, other);
    for (size_t i = 0; i < edits.count; i++) {
        if (!init_settings_have(init->arena, &added->settings, &edits.items[i])) {
            init_note(init, "%s did not get the %s of %s.", added->name, edits.items[i].path, other->name);
        }
    }
}

void init_add(struct init *init, const char *argument)
{
    const struct init_members others = init_directory_members(init);
    struct init_members all = others;
    struct init_member parsed;
    const char *error = init_member_parse(init->arena, argument, &parsed);
    init_tree_fail(&init->tree, error != NULL ? error : init_members_append(init->arena, &all, &parsed));
    if (init->tree.error != NULL) {
        return;
    }
    if (init_tree_read(&init->tree, init_member_directory(init->arena, others.items[0].name), "kedge.env") == NULL) {
        init_fail(init, "cannot read %s/members/%s/kedge.env, which the new member needs a copy of", init->root,
                  others.items[0].name);
    }
    struct init_member *added = &all.items[others.count];
    added->config_dir = others.items[0].config_dir;
    added->extra_cas = "";
    if (init->text != NULL) {
        list_member(init, &all, added);
    }
    init->cluster.members = all;
    const struct init_settings edits = inherited_edits(init, &others);
    init_generate_member(init, added, &edits);
    init_certificates_member(init, added, INIT_ISSUE_ALL);
    for (size_t i = 0; i < others.count; i++) {
        name_other_edits(init, &others.items[i], added);
    }
}
