/* Parses and validates cluster.yaml. */
#include "cmd/kedgeutl/init/init_cluster.h"

#include "base/text/gotext.h"
#include "cmd/kedgeutl/init/init_config.h"
#include <stdlib.h>
#include <strings.h>

enum { MAX_MEMBERS = 64, MAX_CLIENTS = 1000 };

struct reading {
    struct arena *arena;
    struct init_cluster *cluster;
    const char *error; /* the first one */
};

static void fail_if(struct reading *r, size_t line, const char *problem)
{
    if (r->error == NULL && problem != NULL) {
        r->error = arena_printf(r->arena, "line %zu: %s", line, problem);
    }
}

#define fail(r, line, ...) fail_if(r, line, arena_printf((r)->arena, __VA_ARGS__))

struct init_cluster init_cluster_empty(void)
{
    return (struct init_cluster){.config_dir = UNIT_CONFIG_DIR, .extra_cas = "", .cert_days = INIT_DEFAULT_DAYS};
}

const struct init_client *init_cluster_client(const struct init_cluster *cluster, const char *name)
{
    for (size_t i = 0; i < cluster->client_count; i++) {
        if (strcmp(cluster->clients[i].name, name) == 0) {
            return &cluster->clients[i];
        }
    }
    return NULL;
}

void init_cluster_add_client(struct arena *arena, struct init_cluster *cluster, const char *name)
{
    if (init_cluster_client(cluster, name) != NULL) {
        return;
    }
    const bool is_admin = strcmp(name, INIT_ADMIN) == 0;
    struct init_client *clients = arena_alloc(arena, (cluster->client_count + 1) * sizeof *clients);
    for (size_t i = 0; i < cluster->client_count; i++) {
        clients[i] = cluster->clients[i];
    }
    clients[cluster->client_count++] =
        (struct init_client){.name = name,
                             .directory = is_admin ? name : arena_printf(arena, "clients/%s", name),
                             .user = is_admin ? "root" : name};
    cluster->clients = clients;
}

/* --- values ------------------------------------------------------------------------------------------------------- */

/* Whether the item repeats a line that may be overridden. */
static bool overrides_default(const struct yaml_value *map, const struct yaml_item *item)
{
    for (const struct yaml_item *earlier = map->items; earlier < item; earlier++) {
        if (earlier->key != NULL && strcmp(earlier->key, item->key) == 0 &&
            !init_settings_is_replaceable(earlier->key, earlier->value->written)) {
            return false;
        }
    }
    return strcmp(item->key, "backup-keep") == 0;
}

static void check_tree(struct reading *r, const struct yaml_value *value)
{
    for (size_t i = 0; i < value->count; i++) {
        const struct yaml_item *item = &value->items[i];
        if (item->earlier_line != 0 && !overrides_default(value, item)) {
            fail(r, item->line, "%s is also in line %zu; keep one", item->key, item->earlier_line);
        } else if (item->value->has_nul) {
            fail(r, item->line, "the value contains a NUL character");
        }
        check_tree(r, item->value);
    }
}

static const char *take_text(struct reading *r, const struct yaml_item *item, const char *example)
{
    const char *text = item->value->written;
    if (item->value->kind == YAML_TRUTH) {
        fail(r, item->line, "YAML reads this word as %s; put it in quotes", text);
    } else if (*text == '\0') {
        fail(r, item->line, "expected %s", example);
    } else if (!init_is_printable(text)) {
        fail(r, item->line, "the value may contain only printable ASCII characters");
    }
    return text;
}

static void take_settings(struct reading *r, const struct yaml_item *item, struct init_settings *out)
{
    if (item->value->kind != YAML_MAP && item->value->kind != YAML_NULL) {
        fail(r, item->line, "settings must have lines of the form KEY: VALUE");
    }
    r->error = r->error != NULL ? r->error : init_settings_read(r->arena, item->value, true, out);
    for (size_t i = 0; i < out->count; i++) {
        const struct init_setting *setting = &out->items[i];
        if (init_setting_is_derived(setting->path)) {
            fail(r, setting->line, "init derives %s from the members; remove it", setting->path);
        } else if (out == &r->cluster->settings && init_setting_is_address(setting->path) &&
                   strcasestr(setting->path, "advertise") != NULL) {
            fail(r, setting->line,
                 "init derives %s from each member's address; only a member's own settings can replace it",
                 setting->path);
        }
    }
}

/* The keys that both the cluster and a member can have. Returns false for any other. */
static bool take_common(struct reading *r, const struct yaml_item *item, struct init_settings *settings,
                        const char **config_dir, const char **extra_cas)
{
    if (strcmp(item->key, "settings") == 0) {
        take_settings(r, item, settings);
    } else if (strcmp(item->key, "config-dir") == 0) {
        *config_dir =
            init_without_trailing_slashes(r->arena, take_text(r, item, "a directory, such as " UNIT_CONFIG_DIR));
    } else if (strcmp(item->key, "extra-cas") == 0) {
        *extra_cas = take_text(r, item, "the name of one PEM file");
        fail_if(r, item->line, **extra_cas == '/' ? "extra-cas must be relative to this file's directory" : NULL);
    } else {
        return false;
    }
    return true;
}

static void refuse_key(struct reading *r, const struct yaml_item *item, const char *known)
{
    if (init_settings_flag(item->key) != NULL) {
        fail(r, item->line, "%s is a setting; indent it under `settings:`", item->key);
    } else {
        fail(r, item->line, "unknown key %.*s; expected %s, settings, config-dir or extra-cas",
             (int)strcspn(item->key, ":= "), item->key, known);
    }
}

/* --- members and clients ------------------------------------------------------------------------------------------ */

/* A member's own settings can add URLs, or put its clients on another network. */
static void take_advertised(struct reading *r, struct init_member *member)
{
    const char *address = member->peer_urls.items[0].text;
    const struct init_setting *client = init_settings_find(&member->own, "advertise-client-urls");
    const struct init_setting *peer = init_settings_find(&member->own, "initial-advertise-peer-urls");
    if (client != NULL) {
        fail_if(r, client->line, init_config_urls(r->arena, &member->own, client->path, &member->client_urls));
    }
    if (peer != NULL) {
        fail_if(r, peer->line, init_config_urls(r->arena, &member->own, peer->path, &member->peer_urls));
        if (r->error == NULL && strcasestr(peer->text, address) == NULL) {
            fail(r, peer->line, "%s must include the member's address, %s", peer->path, address);
        }
    }
}

static void take_member(struct reading *r, const struct yaml_item *item)
{
    struct init_member member = {.name = item->key,
                                 .line = item->line,
                                 .config_dir = r->cluster->config_dir,
                                 .extra_cas = r->cluster->extra_cas};
    const struct yaml_item *address = item;
    fail_if(r, item->line, init_name_check(r->arena, item->key));
    if (item->key_is_truth) {
        fail(r, item->line, "YAML reads this name as %s; put it in quotes", item->key);
    } else if (strchr(item->key, '-') != NULL && init_settings_flag(item->key) != NULL) {
        refuse_key(r, item, ""); /* 8GiB is a valid host name */
    }
    for (size_t i = 0; item->value->kind == YAML_MAP && i < item->value->count; i++) {
        const struct yaml_item *part = &item->value->items[i];
        if (strcmp(part->key, "address") == 0) {
            address = part;
        } else if (!take_common(r, part, &member.own, &member.config_dir, &member.extra_cas)) {
            refuse_key(r, part, "address");
        }
    }
    const char *text = take_text(r, address, "an address, such as 10.0.0.1 or \"[2001:db8::1]:2379\"");
    fail_if(r, address->line, init_member_set_address(r->arena, &member, text));
    if (r->error == NULL) {
        take_advertised(r, &member);
    }
    if (r->error == NULL) {
        fail_if(r, address->line, init_members_append(r->arena, &r->cluster->members, &member));
    }
}

static int by_line(const void *a, const void *b)
{
    const struct yaml_item *x = a, *y = b;
    return x->line != y->line ? (x->line > y->line) - (x->line < y->line) : strcmp(x->key, y->key);
}

static void take_members(struct reading *r, const struct yaml_item *item)
{
    const struct yaml_value *map = item->value;
    if (map->kind != YAML_MAP || map->count == 0 || map->count > MAX_MEMBERS) {
        fail(r, item->line, "members must have 1 to %d indented lines of the form NAME: ADDRESS", MAX_MEMBERS);
        return;
    }
    qsort(map->items, map->count, sizeof *map->items, by_line);
    for (size_t i = 0; i < map->count; i++) {
        take_member(r, &map->items[i]);
    }
}

static void take_clients(struct reading *r, const struct yaml_item *item)
{
    if (item->value->kind != YAML_LIST || item->value->count > MAX_CLIENTS) {
        fail(r, item->line, "clients must be a list of at most %d names, such as [admin, kube-apiserver]", MAX_CLIENTS);
    }
    for (size_t i = 0; r->error == NULL && i < item->value->count; i++) {
        const struct yaml_item *client = &item->value->items[i];
        const char *name = take_text(r, client, "a client's name");
        fail_if(r, client->line, init_name_check(r->arena, name));
        if (strcmp(name, INIT_MEMBER_CN) == 0) {
            fail(r, client->line, "a client with the name %s could connect as a member; choose another", name);
        }
        for (size_t k = 0; k < i; k++) {
            if (strcasecmp(name, r->cluster->clients[k].name) == 0) {
                fail(r, client->line, "two clients have the name %s", name);
            }
        }
        init_cluster_add_client(r->arena, r->cluster, name);
    }
    if (init_cluster_client(r->cluster, INIT_ADMIN) == NULL) {
        fail(r, item->line, "clients must include " INIT_ADMIN ", whose certificate init itself uses");
    }
}

/* --- the file ----------------------------------------------------------------------------------------------------- */

static void take_days(struct reading *r, const struct yaml_item *item)
{
    int64_t days = 0;
    if (gotext_int(r->arena, item->value->written, 10, 32, &days) != NULL || days < 1 || days > INIT_MAX_DAYS) {
        fail(r, item->line, "cert-days must be a number from 1 to %d", INIT_MAX_DAYS);
    }
    r->cluster->cert_days = (int)days;
}

static void take_root(struct reading *r, const struct yaml_value *root, size_t last_line)
{
    struct init_cluster *cluster = r->cluster;
    const struct yaml_item *members = NULL;
    for (size_t i = 0; root->kind == YAML_MAP && i < root->count; i++) {
        const struct yaml_item *item = &root->items[i];
        if (strcmp(item->key, "members") == 0) {
            members = item;
        } else if (strcmp(item->key, "clients") == 0) {
            take_clients(r, item);
        } else if (strcmp(item->key, "cert-days") == 0) {
            take_days(r, item);
        } else if (!take_common(r, item, &cluster->settings, &cluster->config_dir, &cluster->extra_cas)) {
            refuse_key(r, item, "members, clients, cert-days");
        }
    }
    if (members != NULL) {
        take_members(r, members);
    }
    if (members == NULL || cluster->client_count == 0) {
        fail(r, last_line, "the file ends without `%s:`. Restore it, or move it away to have it derived from members/",
             members == NULL ? "members" : "clients");
    }
}

/* init writes the token last and in quotes, so a file that was cut off is invalid. */
static void check_settings(struct reading *r, size_t last_line)
{
    for (size_t i = 0; r->error == NULL && i < r->cluster->members.count; i++) {
        const struct init_settings all =
            init_config_settings(r->arena, r->cluster, &r->cluster->members.items[i], "new", "");
        r->error = init_settings_check(r->arena, &all);
        if (*init_settings_text(&all, INIT_TOKEN) == '\0') {
            fail(r, last_line,
                 "the file ends without the setting " INIT_TOKEN ". If the file is complete, copy that "
                 "line from a member's kedge.yaml to `settings:`");
        }
    }
}

const char *init_cluster_parse(struct arena *arena, struct bytes text, struct init_cluster *out)
{
    struct yaml_file file;
    struct reading r = {.arena = arena, .cluster = out, .error = yaml_parse_strictly(&file, arena, text)};
    *out = init_cluster_empty();
    if (r.error != NULL) {
        return r.error;
    }
    size_t last_line = 1;
    for (size_t i = 0; i + 1 < text.len; i++) {
        last_line += text.data[i] == '\n';
    }
    check_tree(&r, file.root);
    take_root(&r, file.root, last_line);
    check_settings(&r, last_line);
    return r.error;
}
