/* Derives cluster.yaml from a directory that has none, so that it generates the settings that the members have now. */
#include "cmd/kedgeutl/init/init.h"

/* What cluster.yaml must say about this member besides its address. */
static struct init_settings settings_of(struct arena *arena, const struct init_member *member)
{
    struct init_cluster bare = init_cluster_empty();
    struct init_member plain = *member;
    init_member_set_address(arena, &plain, init_member_address(arena, member));
    const char *const stated[] = {"cluster-name", "data-dir", "backup-dir"};
    for (size_t i = 0; i < sizeof stated / sizeof stated[0]; i++) {
        const struct init_setting *setting = init_settings_find(&member->settings, stated[i]);
        if (setting != NULL) {
            init_settings_put(arena, &bare.settings, *setting);
        }
    }
    /* The address gives the advertised URLs, and those give the ones to listen on. No member has this recipient. */
    const struct init_member *const models[] = {&plain, member};
    struct init_settings all = {0};
    init_settings_put_all(arena, &all, &bare.settings);
    for (size_t i = 0; i < 2; i++) {
        const struct init_settings generated = init_config_settings(arena, &bare, models[i], "new", "unknown");
        const struct init_settings changes = init_settings_changes(arena, &generated, &member->settings);
        init_settings_put_all(arena, &all, &changes);
    }
    return all;
}

static void divide_settings(struct init *init, struct init_member *member)
{
    const char *error = init_settings_check(init->arena, &member->settings);
    if (error != NULL) {
        init_fail(init, "%s/members/%s/kedge.yaml, %s", init->root, member->name, error);
    }
    const struct init_settings all = settings_of(init->arena, member);
    for (size_t i = 0; i < all.count; i++) {
        const bool shared = !init_setting_is_address(all.items[i].path) &&
                            init_members_all_have(init->arena, &init->cluster.members, &all.items[i]);
        init_settings_put(init->arena, shared ? &init->cluster.settings : &member->own, all.items[i]);
    }
}

static const char *extras_of(struct init *init, const struct init_member *member)
{
    return init_trust_extras(init, init_member_directory(init->arena, member->name));
}

static void adopt_extra_cas(struct init *init)
{
    struct init_members *members = &init->cluster.members;
    bool shared = true;
    for (size_t i = 1; i < members->count; i++) {
        shared = shared && strcmp(extras_of(init, &members->items[0]), extras_of(init, &members->items[i])) == 0;
    }
    for (size_t i = 0; i < members->count; i++) {
        struct init_member *member = &members->items[i];
        const char *extras = extras_of(init, member);
        if (*extras == '\0') {
            continue;
        }
        member->extra_cas = shared ? "extra-cas.crt" : arena_printf(init->arena, "extra-cas-%s.crt", member->name);
        init->cluster.extra_cas = shared ? member->extra_cas : "";
        const char *existing = init_tree_read(&init->tree, ".", member->extra_cas);
        if (existing != NULL && strcmp(existing, extras) != 0) {
            init_fail(init, "init needs the name %s/%s for the other CAs that %s trusts; move that file away",
                      init->root, member->extra_cas, member->name);
        }
        init_tree_add(&init->tree, ".", member->extra_cas, INIT_PUBLIC, extras);
    }
}

const char *init_adopt(struct init *init)
{
    struct init_cluster *cluster = &init->cluster;
    cluster->config_dir = cluster->members.items[0].config_dir;
    cluster->cert_days = init_certificates_days(init);
    init_cluster_add_client(init->arena, cluster, INIT_PROMETHEUS);
    for (size_t i = 0; i < cluster->members.count; i++) {
        divide_settings(init, &cluster->members.items[i]);
    }
    adopt_extra_cas(init);
    const char *text = init_cluster_format(init->arena, cluster);
    const char *error = init_cluster_parse(init->arena, bytes_str(text), cluster);
    if (error != NULL) {
        init_fail(init, "cannot derive " INIT_CLUSTER_FILE " from %s/members%s", init->root, strchr(error, ':'));
    }
    init_note(init, "%s/" INIT_CLUSTER_FILE " now describes the cluster. Make all further changes there.", init->root);
    return init->tree.error == NULL ? text : NULL;
}
