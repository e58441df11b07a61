/* kedgeutl init: the steps of each mode. Each returns NULL or an error. */
#include "cmd/kedgeutl/init/init.h"
#include "base/log.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/commands.h"
#include "cmd/kedgeutl/plan/plan.h"
#include <openssl/err.h>
#include <stdio.h>
#include <unistd.h>

static const char *create(struct init *init, const struct cli_call *call)
{
    struct init_cluster *cluster = &init->cluster;
    const char *error = init_arguments_cluster(init, call);
    if (error != NULL) {
        return error;
    }
    init_secrets_ignore(init);
    if (*init_settings_text(&cluster->settings, "backup-dir") != '\0') {
        init_settings_put_text(init->arena, &cluster->settings, "backup-encrypt", init_backup_key_recipient(init));
        init_settings_put_text(init->arena, &cluster->settings, "backup-keep", INIT_BACKUP_KEEP);
    }
    init_tree_add(&init->tree, ".", INIT_CLUSTER_FILE, INIT_SECRET, init_cluster_format(init->arena, cluster));
    init_directory_describe(init);
    init_ca_create(&init->rotation.old, &init->tree, init_settings_text(&cluster->settings, "cluster-name"));
    init_generate_configuration(init);
    init_certificates_all(init, INIT_ISSUE_ALL, INIT_ISSUE_ALL);
    error = init_tree_write(&init->tree, init->root);
    if (error == NULL) {
        init_print_created(init);
    }
    return error;
}

/* Writes the files, which also completes the last stage of a rotation. */
static const char *commit(struct init *init)
{
    ERR_clear_error(); /* from reading certificates; a TLS connection would take them for its own */
    const char *error = init_tree_replace(&init->tree);
    if (error != NULL) {
        return error;
    }
    init_secrets_protect(init);
    return init->rotation.stage == INIT_STAGE_DROP ? init_rotation_finish(&init->rotation) : NULL;
}

/* Collects the files that cluster.yaml asks for. */
static void generate(struct init *init)
{
    init_certificates_take_renewals(init);
    const char *derived = init->text == NULL ? init_adopt(init) : NULL;
    if (init->tree.error != NULL) {
        return;
    }
    const enum init_issue issue = init->renews ? INIT_ISSUE_OWN : INIT_ISSUE_NEEDED;
    init_rotation_set_days(&init->rotation, init->cluster.cert_days);
    init_generate_configuration(init);
    init_certificates_all(init, issue, issue);
    if (derived != NULL) { /* last, so that an interrupted adoption starts again */
        init_tree_add(&init->tree, ".", INIT_CLUSTER_FILE, INIT_SECRET, derived);
    }
    ERR_clear_error();
}

static const char *refuse_without_secrets(struct init *init)
{
    return arena_printf(init->arena,
                        "these secrets are missing, or do not match the files in git, so nothing was written:\n%s"
                        "Get them from whoever changed the directory last. --update --dry-run works without them.\n"
                        "If they are lost, --update --renew replaces them, with only the CA's key.",
                        init->missing_secrets);
}

/* A new clone has no admin/env, but the advice of a refusal may need kedgectl. */
static const char *refuse(struct init *init, const char *refusals)
{
    const char *error = arena_printf(init->arena, "the update is refused, so nothing was written:\n%s", refusals);
    if (access(arena_printf(init->arena, "%s/" INIT_ADMIN "/env", init->root), F_OK) == 0) {
        return error;
    }
    const char *variables = strstr(init_generate_admin_env(init), "export ");
    return arena_printf(init->arena, "%s\nThere is no " INIT_ADMIN "/env yet. To use kedgectl, run:\n%.*s", error,
                        (int)strlen(variables) - 1, variables);
}

static const char *update(struct init *init, const struct cli_call *call)
{
    generate(init);
    if (init->tree.error != NULL) {
        return init->tree.error;
    }
    const bool lacks_secrets = *init->missing_secrets != '\0' || init->lacks_ca_key;
    if (lacks_secrets && !init->dry_run) {
        return refuse_without_secrets(init);
    }
    const struct plan_options options = {.force = cli_bool(call, "force"),
                                         .removes_several = cli_bool(call, "remove-members"),
                                         .dry_run = init->dry_run};
    const struct plan_text plan = lacks_secrets ? plan_without_secrets(&init->tree, &init->cluster)
                                                : plan_update(&init->tree, &init->cluster, options);
    if (plan.refusals != NULL) {
        return refuse(init, plan.refusals);
    }
    const char *error = init->tree.error;
    if (init->dry_run) {
        init_secrets_protect(init);
    } else {
        error = commit(init);
    }
    if (error != NULL) {
        return error;
    }
    init_print_updated(init);
    fputs(plan.notes, stderr);
    fputs(plan.script, stdout);
    return NULL;
}

/* Repeats the last stage. A member that has missed it would accept the old CA's leaked key forever. */
static const char *confirm_rotation(struct init *init)
{
    init->rotation.extra_subjects = init_trust_extra_subjects(init);
    ERR_clear_error();
    const char *obstacles = init_rotation_obstacles(&init->rotation, INIT_STAGE_NONE);
    if (obstacles == NULL) {
        printf("The rotation is complete: no member trusts the old CA.\n");
        return NULL;
    }
    init_print_certificate_copies(init);
    fflush(stdout);
    return arena_printf(init->arena, "the rotation is not complete:\n%sThen run this command again.", obstacles);
}

static const char *rotate(struct init *init, enum init_stage stage, bool force)
{
    if (stage == INIT_STAGE_DROP && init_rotation_is_over(&init->rotation)) {
        return confirm_rotation(init);
    }
    const char *error = init_rotation_enter(&init->rotation, stage, force);
    if (error != NULL) {
        return error;
    }
    /* The clients' certificates change only while they are told to take them, so the files show when theirs expire. */
    init_certificates_all(init, INIT_ISSUE_ALL, stage <= INIT_STAGE_CLIENTS ? INIT_ISSUE_ALL : INIT_ISSUE_UNFIT);
    error = commit(init);
    if (error == NULL) {
        init_print_stage(init, stage);
    }
    return error;
}

static const char *renew(struct init *init)
{
    struct arena *arena = init->arena;
    /* One more than the highest number, so that the newest renewal stays recognizable when old ones are deleted. */
    const char *name =
        arena_printf(arena, INIT_RENEWAL "%lu", init_tree_highest_number(&init->tree, ".", INIT_RENEWAL) + 1);
    const bool rotating = init->rotation.stage != INIT_STAGE_NONE; /* the next stage would outdate a copy */
    init_certificates_all(init, INIT_ISSUE_ALL, INIT_ISSUE_ALL);
    if (!rotating) {
        const char *admin = arena_printf(arena, "%s/" INIT_ADMIN, name);
        init_certificates_copy(init, name);
        init_tree_add(
            &init->tree, admin, "env", INIT_PUBLIC,
            init_config_client(arena, &init->cluster.members, arena_printf(arena, "%s/%s", init->absolute, admin)));
    }
    const char *error = commit(init);
    if (error == NULL && rotating) {
        init_print_renewed_in_rotation(init);
    } else if (error == NULL) {
        init_print_renewed(init, name);
    }
    return error;
}

static const char *add(struct init *init, const char *argument)
{
    init_add(init, argument);
    const char *error = commit(init);
    if (error == NULL) {
        init_print_added(init);
    }
    return error;
}

/* --add, --renew and --rotate-ca serve the members in members/, as they are, and apply no edit of cluster.yaml to them. */
static const char *issue_certificates(struct init *init, const struct cli_call *call)
{
    struct init_rotation *rotation = &init->rotation;
    if (rotation->old.missing_key != NULL && !cli_given(call, "rotate-ca")) { /* a rotation can replace a lost CA */
        return rotation->old.missing_key;
    }
    if (rotation->next.missing_key != NULL) {
        return rotation->next.missing_key;
    }
    if (rotation->stage == INIT_STAGE_DROP && !cli_given(call, "rotate-ca")) {
        return arena_printf(init->arena, "a CA rotation was interrupted; first run: kedgeutl init %s --rotate-ca drop",
                            shell_quote(init->arena, init->root));
    }
    init_rotation_set_days(rotation, (int)cli_number(call, "cert-days"));
    if (!cli_given(call, "cert-days") && init->cluster.cert_days != INIT_DEFAULT_DAYS) {
        init_note(init, "Only --update uses the cert-days of " INIT_CLUSTER_FILE ". Here that takes --cert-days %d.",
                  init->cluster.cert_days);
    }
    if (cli_bool(call, "add")) {
        return add(init, call->args[1]);
    }
    init->cluster.members = init_directory_members(init);
    for (size_t i = 0; i < init->cluster.members.count; i++) {
        init->cluster.members.items[i].extra_cas = NULL;
    }
    return init->tree.error != NULL ? init->tree.error
           : cli_bool(call, "renew")
               ? renew(init)
               : rotate(init, init_stage_parse(cli_string(call, "rotate-ca")), cli_bool(call, "force"));
}

static const char *change(struct init *init, const struct cli_call *call)
{
    init->tree.root = init->root;
    init_tree_fail(&init->tree, init_tree_lock(&init->tree));
    init_secrets_ask_git(init);
    init_secrets_ignore(init);
    init_directory_describe(init);
    if (init->text == NULL) {
        init->cluster.members = init_directory_members(init);
    }
    init_tree_fail(&init->tree, init_rotation_load(&init->rotation));
    if (init->tree.error != NULL) {
        return init->tree.error;
    }
    if (!cli_bool(call, "update")) {
        return issue_certificates(init, call);
    }
    for (const char **name = init_tree_list(&init->tree, ".", INIT_NEW_CA); *name != NULL; name++) {
        if (init_rotation_is_leftover(&init->rotation, *name)) {
            init_tree_set_aside(&init->tree, *name);
        }
    }
    return update(init, call);
}

static int run(struct cli_call *call)
{
    struct init init = {.arena = &call->arena,
                        .cluster = init_cluster_empty(),
                        .tree.arena = &call->arena,
                        .notes = "",
                        .dry_run = cli_bool(call, "dry-run"),
                        .renews = cli_bool(call, "renew"),
                        .missing_secrets = ""};
    const char *error = init_arguments_check(call);
    if (error != NULL) {
        return cli_fail(CLI_BAD_ARGS, "%s", error);
    }
    log_configure(LOG_FATAL, LOG_JSON); /* the server's validation also logs */
    error = init_arguments_root(&init, call);
    init.rotation = (struct init_rotation){.arena = init.arena,
                                           .root = init.root,
                                           .members = &init.cluster.members,
                                           .old.days = (int)cli_number(call, "cert-days")};
    if (error == NULL) {
        error = call->arg_count > 1 && !cli_bool(call, "add") ? create(&init, call) : change(&init, call);
    }
    init_rotation_free(&init.rotation);
    return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
}

int commands_init(struct cli_call *call)
{
    const int status = run(call);
    if (status != CLI_OK && cli_bool(call, "update") && !isatty(STDOUT_FILENO)) {
        printf("exit 1\n"); /* a pipe to sh has the status of sh */
    }
    return status;
}
