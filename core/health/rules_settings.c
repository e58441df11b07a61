/* Compares the members' settings. A member takes part only for the settings that it reports, which leaves out etcd,
 * older releases, members that do not respond, and features that are off. */
#include "core/health/rules.h"

#include <string.h>

#define SETTINGS_MAX 128 /* for each member; it bounds the work that a bad response can cause */

/* The members that have the same value. */
struct group {
    uint32_t hash;
    const char *value; /* "" = all of them hide it */
    struct member_set members;
};

struct comparison {
    struct group *groups;
    size_t count;
    bool must_agree;
};

static const Kedgepb__Setting *setting_of(const struct member_view *member, const char *name)
{
    for (size_t i = 0; i < member->vitals->n_settings && i < SETTINGS_MAX; i++) {
        if (strcmp(member->vitals->settings[i]->name, name) == 0) {
            return member->vitals->settings[i];
        }
    }
    return NULL;
}

static const Kedgepb__Setting *first_report(const struct cluster_view *view, const char *name)
{
    const Kedgepb__Setting *setting = NULL;
    for (size_t i = 0; setting == NULL && i < view->count; i++) {
        setting = setting_of(&view->members[i], name);
    }
    return setting;
}

static struct comparison compare(const struct cluster_view *view, const char *name)
{
    struct comparison out = {.groups = arena_alloc(view->arena, view->count * sizeof *out.groups)};
    view_each(member, view)
    {
        const Kedgepb__Setting *setting = setting_of(member, name);
        if (setting == NULL) {
            continue;
        }
        size_t i = 0;
        while (i < out.count && out.groups[i].hash != setting->hash) {
            i++;
        }
        if (i == out.count) {
            out.groups[out.count++] =
                (struct group){.hash = setting->hash, .value = "", .members = view_select(view, NULL)};
        }
        struct group *group = &out.groups[i];
        group->value = *group->value == '\0' ? setting->value : group->value;
        member_set_add(&group->members, member);
        out.must_agree |= setting->must_agree;
    }
    return out;
}

/* The members that do not have the most common value. After a tie, that is all of them. */
static struct member_set outliers(const struct cluster_view *view, const struct comparison *comparison)
{
    struct member_set out = view_select(view, NULL);
    for (size_t i = 0; i < comparison->count; i++) {
        const struct member_set members = comparison->groups[i].members;
        bool largest = true;
        for (size_t j = 0; j < comparison->count; j++) {
            largest &= j == i || comparison->groups[j].members.count < members.count;
        }
        for (size_t j = 0; !largest && j < members.count; j++) {
            member_set_add(&out, members.members[j]);
        }
    }
    return out;
}

static void check_setting(struct report *report, const char *name)
{
    const struct cluster_view *view = report->view;
    const struct comparison comparison = compare(view, name);
    if (comparison.count < 2) {
        return;
    }
    const char *sentence = view_printf(view, "The setting %s differs:", view_escape(view, name));
    bool hidden = false;
    for (size_t i = 0; i < comparison.count; i++) {
        const struct group *group = &comparison.groups[i];
        const char *value = *group->value != '\0' ? view_escape(view, group->value)
                            : i == 0              ? "one value"
                                                  : "another value";
        hidden |= *group->value == '\0';
        sentence = view_printf(view, "%s %s on %s%s", sentence, value, view_names(view, group->members),
                               i + 1 < comparison.count ? ";" : ".");
    }
    if (!comparison.must_agree) {
        report_aside(report, sentence);
        return;
    }
    /* It is never critical, so that a rolling change passes the gates. Halfway through one, the majority is outdated. */
    report_finding(report, FINDING_SETTINGS_DIFFER, outliers(view, &comparison), sentence,
                   view_printf(view, "give all members the same value, and restart the changed ones one at a time%s",
                               hidden ? "; kedgectl status shows the values to the root role" : ""));
}

void check_settings(struct report *report)
{
    view_each(member, report->view)
    {
        for (size_t i = 0; i < member->vitals->n_settings && i < SETTINGS_MAX; i++) {
            const Kedgepb__Setting *setting = member->vitals->settings[i];
            if (setting == first_report(report->view, setting->name)) {
                check_setting(report, setting->name);
            }
        }
    }
}
