#include "cmd/kedgeutl/plan/plan.h"

#include "base/embed.h"
#include "base/os/atomic_file.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/init/init_config.h"
#include "cmd/kedgeutl/plan/plan_impl.h"
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

EMBED(plan_steps_text, "cmd/kedgeutl/plan/steps.sh");
extern const char plan_steps_text[];

static const char *write_steps(const struct plan_survey *s)
{
    const char *path = arena_printf(s->arena, "%s/" PLAN_STEPS_FILE, s->root),
               *temporary = arena_printf(s->arena, "%s.new", path);
    if (strcmp(setup_files_beside(s->arena, path, PLAN_STEPS_FILE), plan_steps_text) == 0) {
        return NULL;
    }
    FILE *file = fopen(temporary, "we");
    const bool written = file != NULL && fputs(plan_steps_text, file) >= 0 && fflush(file) == 0 &&
                         atomic_file_commit(fileno(file), temporary, path, ATOMIC_FILE_REPLACE) == 0;
    const char *error = written ? NULL : arena_printf(s->arena, "cannot write %s: %s", path, strerror(errno));
    if (file != NULL) {
        fclose(file);
    }
    return error;
}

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
            commands = arena_printf(s->arena,
                                    "%s  tar -cC %s --owner=kedge --group=kedge . | ssh root@%s 'mkdir %s && tar -xC "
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
                "The commands (re)start %s if its host has data, and replace it if not. They stop if the host "
                "is\nunreachable. If it is gone for good, remove or move %s in cluster.yaml.\n",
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

static void put(FILE *stream, struct buffer *text)
{
    if (text->len > 0) {
        fwrite(text->data, 1, text->len, stream);
    }
    fflush(stream);
    buffer_free(text);
}

static const char *print(struct plan_survey *s, const struct plan *plan)
{
    struct buffer script = {0};
    explain(s, plan);
    for (size_t i = 0; i < s->wanted->client_count; i++) {
        const struct init_client *client = &s->wanted->clients[i];
        if (client->changed) {
            buffer_printf(&s->notes, "%s the new files in %s/%s to the clients that use them.\n",
                          plan->count > 0 ? "After the commands, give" : "Give", s->root, client->directory);
        }
    }
    if (plan->count == 0) {
        buffer_printf(&s->notes, "Nothing is left to do on the members: they agree with cluster.yaml.\n");
    } else if (plan_is_scriptable(s)) {
        const char *error = write_steps(s);
        if (error != NULL) {
            return error;
        }
        buffer_printf(&s->notes, "\nThese commands remain. If they stop, remove the cause and run --update again.\n\n");
        plan_print_script(s, plan, &script);
    } else {
        plan_print_words(s, plan, &s->notes);
    }
    put(stderr, &s->notes);
    put(stdout, &script);
    return NULL;
}

const char *plan_run(struct arena *arena, const char *root, const struct init_cluster *cluster, bool force)
{
    struct plan_survey survey = {.arena = arena, .root = root, .wanted = cluster, .force = force};
    const char *error;
    plan_observe(&survey);
    if (survey.refusals.len == 0) {
        plan_compare(&survey);
    }
    if (survey.refusals.len > 0) {
        error = arena_printf(arena, "%s agrees with cluster.yaml, but do not copy it to the hosts yet:\n%.*s", root,
                             (int)survey.refusals.len - 1, (const char *)survey.refusals.data);
    } else {
        const struct plan plan = plan_decide(arena, &survey.cluster);
        error = print(&survey, &plan);
    }
    buffer_free(&survey.notes);
    buffer_free(&survey.refusals);
    return error;
}
