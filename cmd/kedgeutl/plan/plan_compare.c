/* Compares what the members report with the files that they should have. */
#include "base/text/human.h"
#include "cmd/common/printable.h"
#include "cmd/kedgeutl/plan/plan_impl.h"
#include "server/config/config.h"
#include <stdlib.h>

struct comparison {
    struct plan_survey *survey;
    const char *name;
    struct plan_host *host;
    const Kedgepb__SetupFiles *wanted, *running, *stored;
};

static bool differs(struct setup_items a, struct setup_items b, const char *name)
{
    const Kedgepb__SetupItem *x = setup_find(a, name), *y = setup_find(b, name);
    return x == NULL || y == NULL ? x != y : strcmp(x->value, y->value) != 0;
}

/* Iterates over the names whose values differ. *at starts at 0. Returns NULL at the end. */
static const char *next_difference(struct setup_items a, struct setup_items b, size_t *at)
{
    while (*at < a.count + b.count) {
        const size_t i = (*at)++;
        const char *name = i < a.count ? a.items[i]->name : b.items[i - a.count]->name;
        if (i < a.count ? differs(a, b, name) : setup_find(a, name) == NULL) {
            return name;
        }
    }
    return NULL;
}

/* Only a member without data reads these. */
static bool is_for_first_start(const char *name)
{
    return strcmp(name, "initial-cluster") == 0 || strcmp(name, "initial-cluster-state") == 0 ||
           strcmp(name, "bootstrap-file") == 0;
}

static const char *shown(struct arena *arena, const Kedgepb__SetupFiles *files, const char *name)
{
    const Kedgepb__SetupItem *item = setup_find(setup_settings(files), name);
    return item == NULL           ? "not set"
           : item->hidden         ? "(hidden)"
           : *item->value == '\0' ? "empty"
                                  : printable(arena, item->value);
}

/* --- edits on a host ---------------------------------------------------------------------------------------------- */

/* Whether init has put the host's value there. The stamp identifies the file that the host was given. */
static bool was_generated(const struct comparison *c, const char *name)
{
    bool has_original = false;
    for (const Kedgepb__SetupFiles **version = c->host->versions; *version != NULL; version++) {
        if (*(*version)->error == '\0' && strcmp((*version)->stamp, c->stored->stamp) == 0) {
            has_original = true;
            if (!differs(setup_settings(*version), setup_settings(c->stored), name)) {
                return true;
            }
        }
    }
    return c->stored->unedited || (!has_original && setup_find(setup_settings(c->stored), name) == NULL);
}

/* Files of releases without cluster.yaml have no stamp. */
static bool came_from_directory(const struct comparison *c)
{
    bool known = *c->stored->stamp == '\0';
    for (const Kedgepb__SetupFiles **version = c->host->versions; *version != NULL; version++) {
        known |= strcmp((*version)->stamp, c->stored->stamp) == 0;
    }
    return known;
}

static void check_edited_settings(const struct comparison *c)
{
    struct arena *arena = c->survey->arena;
    const char *name;
    for (size_t at = 0; (name = next_difference(setup_settings(c->stored), setup_settings(c->wanted), &at)) != NULL;) {
        if (is_for_first_start(name) || was_generated(c, name)) {
            continue;
        }
        const char *key = printable(arena, name), *value = shown(arena, c->stored, name);
        const Kedgepb__SetupItem *item = setup_find(setup_settings(c->stored), name);
        const char *advice = item == NULL   ? "put its default into"
                             : item->hidden ? "copy its line into"
                                            : arena_printf(arena, "put `%s: %s` into", key, value);
        buffer_printf(&c->survey->refusals,
                      "  %s: kedge.yaml was edited on the host: %s is %s there, and %s here.\n    To keep that, %s the "
                      "settings of cluster.yaml. --force overwrites it.\n",
                      c->name, key, value, shown(arena, c->wanted, name), advice);
    }
}

static void check_added_cas(const struct comparison *c)
{
    for (size_t i = 0; i < c->stored->n_cas; i++) {
        bool known = false;
        for (const Kedgepb__SetupFiles **version = c->host->versions; *version != NULL; version++) {
            for (size_t k = 0; k < (*version)->n_cas; k++) {
                known |= strcmp((*version)->cas[k], c->stored->cas[i]) == 0;
            }
        }
        if (!known) {
            buffer_printf(&c->survey->refusals,
                          "  %s: the CA %s was added to ca.crt on the host.\n    To keep it, name its file as "
                          "extra-cas in cluster.yaml. --force drops it.\n",
                          c->name, printable(c->survey->arena, c->stored->cas[i]));
        }
    }
}

/* For a member that does not report its certificate, the script checks this. */
static void check_certificate(const struct comparison *c)
{
    const char *checksum = c->stored->member_certificate;
    bool known = strstr(c->survey->certificates, checksum) != NULL;
    for (const Kedgepb__SetupFiles **version = c->host->versions; *version != NULL; version++) {
        known |= strcmp((*version)->member_certificate, checksum) == 0;
    }
    if (!known) {
        buffer_printf(&c->survey->refusals,
                      "  %s: its member.crt did not come from this directory. If there is a newer copy of the "
                      "directory, use that.\n    To keep the host's certificate and key, copy them to members/%s. "
                      "--force replaces them.\n",
                      c->name, c->name);
    }
}

/* An operator may keep credentials only on the hosts, so kedge.env is copied only if it has something new. */
static void compare_environment(const struct comparison *c)
{
    struct plan_survey *s = c->survey;
    const struct setup_items there = setup_variables(c->stored), here = setup_variables(c->wanted);
    const char *name, *lost = "";
    for (size_t at = 0; (name = next_difference(there, here, &at)) != NULL;) {
        c->host->copies_environment |= setup_find(here, name) != NULL;
        if (setup_find(there, name) != NULL) {
            lost = arena_printf(s->arena, "%s%s%s", lost, *lost == '\0' ? "" : ", ", printable(s->arena, name));
        }
    }
    if (*lost != '\0' && !c->host->copies_environment) {
        buffer_printf(&s->notes,
                      "%s: only the host's kedge.env sets %s, and it stays until you edit that file.\n  A new host "
                      "gets %s/members/%s/kedge.env.\n",
                      c->name, lost, s->root, c->name);
    } else if (*lost != '\0' && !s->force) {
        buffer_printf(&s->refusals,
                      "  %s: kedge.env on the host has other values for %s.\n    To keep them, put them into "
                      "%s/members/%s/kedge.env. --force overwrites them.\n",
                      c->name, lost, s->root, c->name);
    }
}

/* --- changes that would do harm ----------------------------------------------------------------------------------- */

static void check_directory(const struct comparison *c, const char *name)
{
    struct arena *arena = c->survey->arena;
    if (differs(setup_settings(c->running), setup_settings(c->wanted), name)) {
        buffer_printf(&c->survey->refusals,
                      "  %s: %s would change from %s to %s, so the member would start without its data.\n    Undo the "
                      "change, or stop the member, move the data and edit its kedge.yaml on the host first.\n",
                      c->name, name, shown(arena, c->running, name), shown(arena, c->wanted, name));
    }
}

/* A quota that is already too small does not block other changes. */
static void check_quota(struct plan_survey *s, const struct plan_host *host)
{
    int64_t quota = strtoll(setup_value(setup_settings(host->files), "quota-backend-bytes"), NULL, 10);
    quota = quota == 0 ? CONFIG_DEFAULT_QUOTA : quota;
    for (size_t i = 0; quota > 0 && i < s->cluster.count; i++) {
        const Kedgepb__Vitals *now = host->vitals != NULL ? host->vitals : s->hosts[i].vitals;
        if (now != NULL && (uint64_t)quota <= now->size && (now->quota == 0 || (uint64_t)quota < now->quota)) {
            buffer_printf(&s->refusals,
                          "  %s: a quota of %s would stop all writes, because the database has %s.\n    Raise "
                          "quota-backend-bytes in cluster.yaml, or compact and defragment first.\n",
                          host->wanted->name, human_bytes(s->arena, (uint64_t)quota), human_bytes(s->arena, now->size));
            return;
        }
    }
}

/* Returns whether the member's files can be compared. */
static bool check_report(const struct comparison *c)
{
    struct plan_survey *s = c->survey;
    if (c->running == NULL || c->stored == NULL) {
        buffer_printf(&s->refusals, "  %s runs without a configuration file. Start it with its kedge.yaml first.\n",
                      c->name);
    } else if (differs(setup_settings(c->running), setup_settings(c->wanted), SETUP_TOKEN)) {
        buffer_printf(&s->refusals,
                      "  %s runs with another " SETUP_TOKEN
                      ", so it may belong to another cluster. Correct its address\n    or the token in cluster.yaml.\n",
                      c->name);
    } else if (*c->stored->error != '\0' && !s->force) {
        buffer_printf(&s->refusals,
                      "  %s cannot read its files (%s). Repair them on the host. --force overwrites them.\n", c->name,
                      printable(s->arena, c->stored->error));
    } else if (!came_from_directory(c) && !s->force) {
        buffer_printf(&s->refusals,
                      "  %s: its kedge.yaml did not come from this directory. Use the newest copy of the directory.\n  "
                      "  --force overwrites the file.\n",
                      c->name);
    } else {
        return true;
    }
    return false;
}

/* --- what is outdated --------------------------------------------------------------------------------------------- */

static void find_outdated(const struct comparison *c, struct plan_member *m)
{
    struct plan_survey *s = c->survey;
    const struct setup_items wanted = setup_settings(c->wanted);
    const char *name;
    for (size_t at = 0; (name = next_difference(setup_settings(c->running), wanted, &at)) != NULL;) {
        if (!is_for_first_start(name)) {
            m->old_settings = true;
            buffer_printf(&s->notes, "%s needs a restart for %s: %s -> %s\n", m->name, printable(s->arena, name),
                          shown(s->arena, c->running, name), shown(s->arena, c->wanted, name));
        }
    }
    const char *recipients = setup_value(setup_settings(c->running), "backup-encrypt");
    if (strstr(setup_value(wanted, "backup-encrypt"), recipients) == NULL) {
        buffer_printf(&s->notes, "Warning: the backups that %s has taken need a key for %s. Keep that key.\n", m->name,
                      printable(s->arena, recipients));
    }
    const struct setup_items variables = setup_variables(c->host->copies_environment ? c->wanted : c->stored);
    for (size_t at = 0; (name = next_difference(setup_variables(c->running), variables, &at)) != NULL;) {
        m->old_settings = true;
        buffer_printf(&s->notes, "%s needs a restart for %s in kedge.env\n", m->name, printable(s->arena, name));
    }
    /* With an old stamp, an edit that cluster.yaml has adopted would look like a new one after the next change. */
    m->old_files = c->host->copies_environment || strcmp(c->stored->stamp, c->wanted->stamp) != 0 ||
                   next_difference(setup_settings(c->stored), wanted, &(size_t){0}) != NULL;
    m->old_certificates = c->stored->key_is_exposed || strcmp(c->stored->certificates, c->wanted->certificates) != 0;
    if (c->stored->key_is_exposed) {
        buffer_printf(&s->notes, "Warning: all users of %s can read its member.key. The commands make it private.\n",
                      c->host->address);
    }
}

static void compare_member(struct plan_survey *s, struct plan_member *m)
{
    struct plan_host *host = plan_host_of(s, m);
    const struct plan_member *former = plan_former(&s->cluster, m);
    const Kedgepb__SetupResponse *setup = plan_host_of(s, former != NULL ? former : m)->setup;
    check_quota(s, host);
    m->old_client_url = m->started && !url_list_has(&host->wanted->client_urls, host->listed_client_url);
    if (setup == NULL) {
        m->opaque = m->old_settings = m->up;
        if (m->opaque) {
            buffer_printf(&s->notes,
                          "%s runs %s, which cannot report its files. Until you upgrade it, every run prints its copy "
                          "and restart.\n",
                          m->name, printable(s->arena, host->vitals->program));
        }
        return;
    }
    const struct comparison c = {s, m->name, host, host->files, setup->running, setup->stored};
    if (!check_report(&c)) {
        return;
    }
    if (!s->force) {
        check_edited_settings(&c);
        check_added_cas(&c);
        check_certificate(&c);
    }
    host->has_known_edits = !c.stored->unedited;
    compare_environment(&c);
    for (size_t i = 0; i < setup->n_overriding; i++) {
        buffer_printf(&s->notes, "%s: the variable %s on the host overrides cluster.yaml.\n", m->name,
                      printable(s->arena, setup->overriding[i]));
    }
    if (former == NULL) {
        check_directory(&c, "data-dir");
        check_directory(&c, "wal-dir");
        find_outdated(&c, m);
    }
}

void plan_compare(struct plan_survey *survey)
{
    for (size_t i = 0; i < survey->wanted->members.count; i++) {
        compare_member(survey, &survey->cluster.members[i]);
    }
}
