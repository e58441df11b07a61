/* Prints the steps of a plan as calls of the functions in steps.sh, or in words. */
#include "base/check.h"
#include "base/text/shell.h"
#include "cmd/common/printable.h"
#include "cmd/kedgeutl/init/init_config.h"
#include "cmd/kedgeutl/plan/plan_impl.h"
#include <inttypes.h>

/* clang-format off */
/* `field` explains the letters after a percent sign. */
static const struct wording {
    const char *command;
    const char *words; /* NULL = the command needs no host, so it fits every cluster */
} wordings[] = {
    [PLAN_CHECK_HOST] = {"check%s_host %n %h%a", "Check that the files of %n on %h, with its certificate, came from this directory."},
    [PLAN_CHECK_NEW_HOST] = {"check_new_host %n %h%a", "Check that the directories for %n on %h are not another cluster's."},
    [PLAN_CHECK_OLD_HOST] = {"check_old_host %h %p", "Check that the member on %h is still %n of this cluster."},
    [PLAN_CHECK_CONFIG] = {"check_config %n %h%e", "Run kedge --check-config on %h with a temporary copy of the new files of %n."},
    [PLAN_CHECK_IDLE] = {"check_idle %h", "Check that no member runs in those directories."},
    [PLAN_CHECK_GONE] = {"check_gone %l", "Check that nothing responds at %l."},
    [PLAN_SAFE_TO_STOP] = {"kedgectl status --wait --safe-to-stop %i # %n", NULL},
    [PLAN_WAIT] = {"kedgectl status --wait", NULL},
    [PLAN_COPY_CERTIFICATES] = {"copy_certificates %n %h", "Copy ca.crt, member.crt and member.key of %n to %h."},
    [PLAN_COPY] = {"copy_files %n %h%e", "Copy the files of %n to %h, without bootstrap/pending."},
    [PLAN_REVIVE] = {"revive %n %h %i %c", "Check and copy its files, without bootstrap/pending, and start it. If it runs, ask --safe-to-stop and restart it."},
    [PLAN_START] = {"on %h systemctl enable --now --no-block kedge", "Start %n on %h."},
    [PLAN_RESTART] = {"on %h systemctl restart kedge", "Restart %n on %h."},
    [PLAN_STOP] = {"on %h systemctl stop kedge", "Stop %n on %h."},
    [PLAN_DISABLE] = {"on %h systemctl disable kedge", "Keep %n on %h from starting at boot."},
    [PLAN_RETIRE] = {"retire%r %h %p", "Stop %n on %h, and keep it from starting at boot."},
    [PLAN_ADD] = {"retry kedgectl member add %n --learner --peer-urls %p", "kedgectl member add %n --learner --peer-urls %p"},
    [PLAN_PROMOTE] = {"promote %n %p", "kedgectl member add %n --auto-promote --peer-urls %p"},
    [PLAN_REMOVE] = {"retry kedgectl member remove %i", "kedgectl member remove %i"},
    [PLAN_READDRESS] = {"retry kedgectl member update %f --peer-urls %p", "kedgectl member update %f --peer-urls %p"},
    [PLAN_ANNOUNCE] = {"remind Add %c to the endpoints of your clients.", "Add %c to the endpoints of your clients."},
    [PLAN_WITHDRAW] = {"remind Remove %l from the endpoints of your clients.", "Remove %l from the endpoints of your clients."},
    [PLAN_IF_DATA] = {"if has_data %h %w; then", "If %n has WAL files in %w on %h:"},
    [PLAN_IF_MOVED] = {"if has_member %h %f %d %w; then", "If %d on %h has the data of %n:"},
    [PLAN_IF_CUT_OFF] = {"if has_no_leader %i; then", "If %n still has no leader:"},
    [PLAN_ELSE] = {"else", "Otherwise:"},
    [PLAN_END] = {"fi", ""},
    [PLAN_IF_REACHABLE] = {"if is_reachable %n %h; then", "If you can reach %h:"},
    [PLAN_END_REACHABLE] = {"fi", ""},
};
/* clang-format on */

/* Names and URLs from the member list may contain anything. */
static const char *word(struct arena *arena, const char *text)
{
    return shell_quote(arena, printable(arena, text));
}

static const char *wal_dir(struct arena *arena, struct setup_items settings)
{
    const char *own = setup_value(settings, "wal-dir");
    return *own != '\0' ? own : arena_printf(arena, "%s/member/wal", setup_value(settings, "data-dir"));
}

static const char *field(const struct plan_survey *s, const struct plan_step *step, char letter)
{
    struct arena *arena = s->arena;
    const struct plan_member *m = step->member;
    const struct plan_host *host = plan_host_of(s, m);
    switch (letter) {
    case 'n':
        return word(arena, m->name);
    case 'i':
        return arena_printf(arena, "%" PRIx64, m->id);
    case 'f':
        return arena_printf(arena, "%" PRIx64, step->former->id);
    case 's':
        return host->setup == NULL ? "_silent" : "";
    case 'a':
        return host->has_known_edits ? " edited" : "";
    case 'h':
        return word(arena, host->address);
    case 'p':
        return word(arena, host->peer_urls);
    case 'c':
        return word(arena, host->wanted->client_urls.items[0].text);
    case 'l':
        return word(arena, host->listed_client_url);
    case 'd':
        return word(arena, setup_value(setup_settings(host->files), "data-dir"));
    case 'w':
        return word(arena, wal_dir(arena, setup_settings(host->files)));
    case 'e':
        return host->copies_environment ? " kedge.env" : "";
    default:
        CHECK(letter == 'r');
        return m->up ? "" : "_if_reachable";
    }
}

static bool opens_branch(enum plan_action action)
{
    return action == PLAN_IF_DATA || action == PLAN_IF_MOVED || action == PLAN_IF_CUT_OFF || action == PLAN_ELSE ||
           action == PLAN_IF_REACHABLE;
}

static bool closes_branch(enum plan_action action)
{
    return action == PLAN_ELSE || action == PLAN_END || action == PLAN_END_REACHABLE;
}

static void print_steps(const struct plan_survey *s, const struct plan *plan, bool in_words, struct buffer *out)
{
    int depth = 0;
    for (const struct plan_step *step = plan->steps; step < plan->steps + plan->count; step++) {
        const struct wording *wording = &wordings[step->action];
        const char *text = in_words && wording->words != NULL ? wording->words : wording->command;
        depth -= closes_branch(step->action);
        const int indent = 4 * depth + (in_words ? 2 : 0);
        depth += opens_branch(step->action);
        const bool is_for_clients = step->action == PLAN_WITHDRAW || step->action == PLAN_CHECK_GONE;
        if (*text == '\0' || (is_for_clients && !step->member->started)) {
            continue;
        }
        buffer_printf(out, "%*s", indent, "");
        for (; *text != '\0'; text++) {
            if (*text == '%') {
                buffer_printf(out, "%s", field(s, step, *++text));
            } else {
                buffer_printf(out, "%c", *text);
            }
        }
        buffer_printf(out, "%s\n", step->action == PLAN_WAIT && !plan->quorum ? " --wait-timeout 30s" : "");
    }
}

bool plan_is_scriptable(const struct plan_survey *survey)
{
    const char *directory = survey->hosts[0].wanted->config_dir;
    const char *file = arena_printf(survey->arena, "%s/kedge.yaml", directory);
    /* steps.sh puts the directory into remote commands without quotes. */
    bool fits = *directory == '/' && strcmp(word(survey->arena, directory), directory) == 0;
    for (size_t i = 0; i < survey->cluster.count; i++) {
        const struct plan_host *host = &survey->hosts[i];
        fits &= host->setup == NULL || strcmp(host->setup->config_file, file) == 0;
        if (host->wanted != NULL) {
            fits &= strcmp(host->wanted->config_dir, directory) == 0 &&
                    *wal_dir(survey->arena, setup_settings(host->files)) == '/';
            for (size_t k = 0; k < i; k++) {
                fits &= strcmp(host->address, survey->hosts[k].address) != 0;
            }
        }
    }
    return fits;
}

/* The steps fit only the directory and the members that they were decided for. */
static void print_premises(const struct plan_survey *survey, const struct plan *plan, struct buffer *out)
{
    buffer_printf(out, "check_directory %s", survey->checksum);
    for (size_t i = 0; i < survey->wanted->members.count; i++) {
        buffer_printf(out, " %s", word(survey->arena, survey->cluster.members[i].name));
    }
    buffer_printf(out, "%s", plan->quorum ? "\ncheck_members" : "");
    for (size_t i = 0; plan->quorum && i < survey->cluster.count; i++) {
        if (survey->cluster.members[i].id != 0) {
            buffer_printf(out, " %" PRIx64, survey->cluster.members[i].id);
        }
    }
    buffer_printf(out, "\n");
}

/* A shell of its own stops at the first failure, and does not close the terminal that the block was pasted into. */
void plan_print_script(const struct plan_survey *survey, const struct plan *plan, const char *warning,
                       struct buffer *out)
{
    struct arena *arena = survey->arena;
    const char *root = survey->root;
    root = shell_quote(arena, *root == '/' || *root == '.' ? root : arena_printf(arena, "./%s", root));
    buffer_printf(out, "sh -e <<'END'\n");
    if (*warning != '\0') {
        buffer_printf(out, "echo %s\n", shell_quote(arena, warning));
    }
    buffer_printf(out, "cd %s\n. ./" INIT_STEPS_FILE "\n", root);
    if (strcmp(survey->hosts[0].wanted->config_dir, UNIT_CONFIG_DIR) != 0) {
        buffer_printf(out, "config_dir=%s\n", survey->hosts[0].wanted->config_dir);
    }
    buffer_printf(out, "%s", survey->force ? "overwrite_edits=true\n" : "");
    for (size_t i = 0; i < survey->cluster.count; i++) { /* admin/env has only the addresses after the change */
        const struct plan_member *m = &survey->cluster.members[i];
        if (m->up && m->started && (!m->wanted || m->old_client_url)) {
            buffer_printf(out, "ETCDCTL_ENDPOINTS=$ETCDCTL_ENDPOINTS,%s\n",
                          word(arena, survey->hosts[i].listed_client_url));
        }
    }
    print_premises(survey, plan, out);
    print_steps(survey, plan, false, out);
    buffer_printf(out, "END\n");
}

void plan_print_words(const struct plan_survey *survey, const struct plan *plan, struct buffer *out)
{
    buffer_printf(out, "Members share a host, or their directories differ or are not plain absolute paths, so there is "
                       "no script.\nTake these steps in order, and stop if one fails:\n");
    print_steps(survey, plan, true, out);
}
