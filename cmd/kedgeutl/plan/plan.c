#include "cmd/kedgeutl/plan/plan.h"

#include "base/buffer_move.h"
#include "base/embed.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/init/init_config.h"
#include "cmd/kedgeutl/plan/plan_impl.h"
#include "core/quorum.h"
#include <unistd.h>

EMBED(plan_steps_text, "cmd/kedgeutl/plan/steps.sh");
extern const char plan_steps_text[];

/* A cluster that has lost all its hosts looks the same as a new one, so these commands are never part of the script. */
static void explain_first_start(struct plan_survey *s)
{
    const struct init_members *members = &s->wanted->members;
    const char *commands = "";
    for (size_t i = 0; i < members->count; i++) {
        const char *directory = arena_printf(s->arena, "%s/members/%s", s->root, members->items[i].name);
        const char *there = members->items[i].config_dir;
        if (access(arena_printf(s->arena, "%s/" INIT_BOOTSTRAP_FILE, directory), F_OK) != 0) {
            buffer_printf(&s->notes,
                          "If the cluster has never run, write a new directory with kedgeutl init, because %s can only "
                          "join one.\n",
                          members->items[i].name);
            return;
        }
        if (!s->cluster.members[i].up) {
            commands = arena_printf(
                s->arena,
                "%s  tar -cC %s --owner=kedge --group=kedge --mode=go= . | ssh root@%s 'mkdir %s && tar -xC "
                "%s && systemctl enable --now --no-block kedge'\n",
                commands, shell_quote(s->arena, directory), s->hosts[i].address, there, there);
        }
    }
    buffer_printf(&s->notes,
                  "Only if the cluster has never run, copy each member's whole directory and start it instead.\n%s",
                  plan_is_scriptable(s) ? commands : "");
}

static void explain(struct plan_survey *s, const struct plan *plan)
{
    bool responds = false, has_run = false;
    for (size_t i = 0; i < s->cluster.count; i++) {
        const struct plan_member *m = &s->cluster.members[i];
        responds |= m->up;
        has_run |= m->started;
        if (plan->quorum && m->wanted && m->started && !m->up) {
            buffer_printf(
                &s->notes,
                "The commands (re)start %s if its host has data, and replace it if not. They need its host to "
                "be\nreachable. If it is gone for good, remove or move %s in cluster.yaml.\n",
                m->name, m->name);
        } else if (plan->quorum && !m->wanted) {
            buffer_printf(&s->notes,
                          "cluster.yaml does not have %s at its present address, so the commands move or remove it.\n",
                          m->name);
        } else if (plan->omits_restarts && m->old_settings) {
            buffer_printf(&s->notes,
                          "With fewer than three members, a restart interrupts the service. After the commands, "
                          "restart %s yourself.\n",
                          m->name);
        }
    }
    if (!plan->quorum) {
        buffer_printf(
            &s->notes,
            "%s, so the commands only copy files and (re)start the members that have data.\nThen run --update "
            "again. If most members have lost their data, follow the runbook.\n",
            responds ? "No quorum responds" : "No member responds at the addresses in cluster.yaml");
    }
    if (!plan->quorum && !has_run) {
        explain_first_start(s);
    }
}

/* Returns a sentence if the cluster tolerates fewer failures with the new number of voters; otherwise "". */
static const char *tolerance_warning(struct arena *arena, size_t voters_before, size_t voters_after)
{
    const size_t before = quorum_tolerance(voters_before), after = quorum_tolerance(voters_after);
    if (after >= before) {
        return "";
    }
    return arena_printf(
        arena,
        "Warning: the cluster shrinks from %zu members to %zu. It then tolerates %zu failed member%s instead of %zu.",
        voters_before, voters_after, after, after == 1 ? "" : "s", before);
}

static void check_removals(struct plan_survey *s, const struct plan *plan)
{
    const char *names = "";
    size_t count = 0;
    for (size_t i = 0; plan->quorum && i < s->cluster.count; i++) {
        if (plan_removes_voter(&s->cluster, &s->cluster.members[i])) {
            names = arena_printf(s->arena, "%s%s%s", names, count++ == 0 ? "" : ", ", s->cluster.members[i].name);
        }
    }
    if (count > 1) {
        buffer_printf(&s->refusals,
                      "  cluster.yaml lacks %zu members: %s. Put them back, or pass --remove-members to remove them.\n",
                      count, names);
    }
}

/* A dry run that is piped to a shell must do nothing. */
static const char *as_comments(struct arena *arena, const char *script)
{
    struct buffer out = {0};
    while (*script != '\0') {
        const int len = (int)strcspn(script, "\n");
        buffer_printf(&out, "# %.*s\n", len, script);
        script += len + (script[len] == '\n');
    }
    return buffer_move_text(&out, arena);
}

/* Adds the explanations to the notes, and returns the script. */
static const char *describe(struct plan_survey *s, const struct plan *plan, bool dry_run)
{
    explain(s, plan);
    for (size_t i = 0; i < s->wanted->client_count && !dry_run; i++) {
        const struct init_client *client = &s->wanted->clients[i];
        if (client->changed) {
            buffer_printf(&s->notes, "%s the new files in %s/%s to the clients that use them.\n",
                          plan->count > 0 ? "After the commands, give" : "Give", s->root, client->directory);
        }
    }
    if (plan->count == 0) {
        buffer_printf(&s->notes, "Nothing is left to do on the members: they agree with cluster.yaml.\n");
        return "";
    }
    const char *warning = tolerance_warning(s->arena, plan->voters_before, plan->voters_after);
    if (!plan_is_scriptable(s)) {
        buffer_printf(&s->notes, "%s%s", warning, *warning == '\0' ? "" : "\n");
        plan_print_words(s, plan, &s->notes);
        return "";
    }
    struct buffer script = {0};
    plan_print_script(s, plan, warning, &script);
    if (dry_run) {
        buffer_printf(&s->notes, "%s%s\nThis is a dry run. --update would print these commands.\n\n", warning,
                      *warning == '\0' ? "" : "\n");
        return as_comments(s->arena, buffer_move_text(&script, s->arena));
    }
    init_tree_add(s->tree, ".", INIT_STEPS_FILE, INIT_PUBLIC, plan_steps_text);
    buffer_printf(&s->notes, "\nThese commands remain. If they stop, remove the cause and run --update again.\n\n");
    return buffer_move_text(&script, s->arena);
}

struct plan_text plan_update(struct init_tree *tree, const struct init_cluster *cluster, struct plan_options options)
{
    struct arena *arena = tree->arena;
    struct plan_survey survey = {
        .arena = arena, .tree = tree, .root = tree->root, .wanted = cluster, .force = options.force};
    struct plan plan = {0};
    plan_observe(&survey);
    if (survey.refusals.len == 0) {
        plan_compare(&survey);
        plan = plan_decide(arena, &survey.cluster);
    }
    if (!options.removes_several) {
        check_removals(&survey, &plan);
    }
    struct plan_text text = {0};
    if (survey.refusals.len > 0) {
        survey.refusals.len--; /* the last newline */
        text.refusals = buffer_move_text(&survey.refusals, arena);
    } else {
        text.script = describe(&survey, &plan, options.dry_run);
    }
    text.notes = buffer_move_text(&survey.notes, arena);
    return text;
}

struct plan_text plan_without_secrets(struct init_tree *tree, const struct init_cluster *cluster)
{
    size_t before = 0;
    for (const char **name = init_tree_list(tree, "members", ""); *name != NULL; name++) {
        before += init_tree_read(tree, init_member_directory(tree->arena, *name), "kedge.yaml") != NULL;
    }
    const char *warning = tolerance_warning(tree->arena, before, cluster->members.count);
    return (struct plan_text){
        .notes = arena_printf(tree->arena,
                              "%s%sThis is a dry run. Without the current secrets, it cannot show the commands for the "
                              "members.\n",
                              warning, *warning == '\0' ? "" : "\n"),
        .script = ""};
}
