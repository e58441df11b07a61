/* What `kedgeutl init` prints after it has written its files. */
#include "base/text/shell.h"
#include "cmd/kedgeutl/init/init.h"
#include "snapshot/s3/object_url.h"
#include <stdio.h>

#define CERTIFICATE_FILES "ca.crt member.crt member.key"

static const char *host_of(const struct init_member *member)
{
    return member->peer_urls.items[0].host;
}

/* Returns a path under the root directory, quoted for a shell. */
static const char *shown(const struct init *init, const char *path)
{
    return shell_quote(init->arena, arena_printf(init->arena, "%s/%s", init->root, path));
}

/* Prints the command that copies `parent`/NAME to the member's host. */
static void print_copy(const struct init *init, const char *parent, const struct init_member *member, bool start)
{
    struct arena *arena = init->arena;
    /* mkdir fails on a host that already has a member's configuration. */
    const char *remote = start ? "mkdir " UNIT_CONFIG_DIR " && tar -xC " UNIT_CONFIG_DIR
                                 " && systemctl enable --now --no-block kedge"
                               : "tar -xC " UNIT_CONFIG_DIR;
    printf("  tar -cC %s --owner=kedge --group=kedge --mode=go= . | ssh root@%s '%s'\n",
           shown(init, arena_printf(arena, "%s/%s", parent, member->name)), host_of(member), remote);
}

static void print_source(const struct init *init, const char *path)
{
    printf("  . %s%s\n", init->root[0] == '/' || init->root[0] == '.' ? "" : "./", shown(init, path));
}

static void warn_about_members(const struct init_members *members)
{
    if (members->count == 1) {
        fprintf(stderr, "Warning: a cluster of one member tolerates no failure. Use three or five.\n");
    } else if (members->count % 2 == 0) {
        fprintf(stderr, "Warning: %zu members tolerate no more failures than %zu. Use an odd number.\n", members->count,
                members->count - 1);
    }
    for (size_t i = 1; i < members->count; i++) {
        for (size_t k = 0; k < i; k++) {
            const struct init_member *a = &members->items[k], *b = &members->items[i];
            if (strcmp(host_of(a), host_of(b)) == 0) {
                fprintf(stderr,
                        "Warning: members %s and %s are on one host. They fail together, and need separate "
                        "configuration and data directories.\n",
                        a->name, b->name);
                break;
            }
        }
    }
}

static void print_ca_extension(FILE *out, const struct init *init, const char *directory)
{
    if (init_rotation_member_ca(&init->rotation)->old_expiry != NULL) {
        fprintf(out,
                "\nThe original CA certificate is valid only until %s. %s is a new certificate for the same\n"
                "CA key, valid for ten years. Every member and client needs it by that date, in any order.\n",
                init_rotation_member_ca(&init->rotation)->old_expiry,
                shown(init, arena_printf(init->arena, "%s/ca.crt", directory)));
    }
}

static void warn_about_sandbox(const char *backup_dir)
{
    static const char *const closed[] = {"/boot", "/etc", "/home", "/root", "/tmp", "/usr", "/var/tmp"};
    for (size_t i = 0; i < sizeof closed / sizeof closed[0]; i++) {
        if (init_path_is_within(backup_dir, closed[i])) {
            fprintf(stderr, "Warning: kedge.service does not let a member keep backups in %s.\n", closed[i]);
        }
    }
}

static void print_backup_steps(FILE *out, const struct init *init, const char *backup_dir)
{
    if (*backup_dir == '\0') {
        fprintf(stderr, "Warning: the cluster will take no backups, because there is no --backup-dir.\n");
    } else if (object_url_is_remote(backup_dir)) {
        fprintf(out, "\nCreate the bucket, and put its credentials into %s/*/kedge.env.\n", shown(init, "members"));
    } else {
        fprintf(out,
                "\nCreate %s on storage that all hosts share, writable by the user kedge. It should be a directory\n"
                "below the mount point, so that backups fail instead of going to the local disk while nothing is "
                "mounted.\n",
                backup_dir);
    }
}

void init_print_created(const struct init *init)
{
    const char *backup_dir = init_settings_text(&init->cluster.settings, "backup-dir");
    bool backups = *backup_dir != '\0';
    warn_about_members(&init->cluster.members);
    printf("Wrote the cluster %s to %s:\n", init_settings_text(&init->cluster.settings, "cluster-name"), init->root);
    printf("  cluster.yaml    the members, clients and settings; the one file to edit\n"
           "  members/NAME/   each member's configuration and certificate, for %s on its host\n"
           "  admin/          a client certificate with full access, for kedgectl\n"
           "  clients/NAME/   certificates for kube-apiserver and Prometheus, and a scrape configuration\n"
           "  ca/             the CA, which issues certificates; keep it off the members\n"
           "  .gitignore      leaves out the secrets, so that the rest can be kept in git\n",
           init->cluster.config_dir);
    if (backups) {
        printf("  backup-key.txt  the only key that decrypts the backups; store a copy in a safe place\n");
    }
    print_backup_steps(stdout, init, backup_dir);
    if (init->cluster.members.items[0].uses_unit) {
        warn_about_sandbox(backup_dir);
        printf("\nInstall kedge on every host. Then start the members:\n");
        for (size_t i = 0; i < init->cluster.members.count; i++) {
            print_copy(init, "members", &init->cluster.members.items[i], true);
        }
    } else {
        printf("\nCopy each member's directory to its host, and start the member there:\n  kedge --config-file %s\n",
               shell_quote(init->arena, arena_printf(init->arena, "%s/kedge.yaml", init->cluster.config_dir)));
    }
    printf("\nCheck the cluster:\n");
    print_source(init, "admin/env");
    printf("  kedgectl status --wait\n%s", backups ? "  kedgectl backup now --wait\n" : "");
    printf("\nThe file " INIT_BOOTSTRAP_FILE " lets a member bootstrap the cluster. If you copy a member's directory\n"
           "again later, leave it out (tar --exclude=pending).\n");
    printf("\nAfter you edit cluster.yaml, and in the month before the certificates expire on %s, run:\n  kedgeutl "
           "init %s --update\n",
           init_ca_issued_expiry(&init->rotation.old, init->arena), shell_quote(init->arena, init->root));
}

void init_print_certificate_copies(const struct init *init)
{
    printf("\nCopy " CERTIFICATE_FILES " from %s/NAME to each host. The members need no restart.\n",
           shown(init, "members"));
    for (size_t i = 0; init->cluster.members.items[0].uses_unit && i < init->cluster.members.count; i++) {
        const struct init_member *member = &init->cluster.members.items[i];
        printf("  tar -cC %s --owner=kedge --group=kedge " CERTIFICATE_FILES " | ssh root@%s 'tar -xC " UNIT_CONFIG_DIR
               "'\n",
               shown(init, arena_printf(init->arena, "members/%s", member->name)), host_of(member));
    }
}

static void print_named_clients(const struct init *init)
{
    if (init->cluster.client_count > 1) {
        printf("\nA client with a directory in %s takes its new files from there.\n", shown(init, "clients"));
    }
}

static void print_client_copies(const struct init *init)
{
    printf("\nGive ca.crt, client.crt and client.key from %s to every client, and restart it. kube-apiserver\n"
           "reads ca.crt only when it starts. The client certificate is valid until %s. Use it here too:\n",
           shown(init, "admin"), init_ca_issued_expiry(&init->rotation.old, init->arena));
    print_source(init, "admin/env");
    print_named_clients(init);
}

static void print_next_stage(const struct init *init, enum init_stage stage)
{
    printf("\nThen continue the rotation:\n  kedgeutl init %s --rotate-ca %s\n", shell_quote(init->arena, init->root),
           init_stage_name(stage));
}

void init_print_stage(const struct init *init, enum init_stage stage)
{
    static const char *const effects[] = {
        [INIT_STAGE_TRUST] = "the members trust a new CA as well as the old one",
        [INIT_STAGE_CLIENTS] = "the clients get a certificate from the new CA, and trust both",
        [INIT_STAGE_MEMBERS] = "the members get certificates from the new CA",
        [INIT_STAGE_DROP] = "the members stop trusting the old CA, and close the connections that use it",
    };
    fputs(init->notes, stderr);
    printf("Stage %d of %d: %s.\n", (int)stage, (int)INIT_STAGE_DROP, effects[stage]);
    if (stage == INIT_STAGE_CLIENTS) {
        print_client_copies(init);
    } else {
        init_print_certificate_copies(init);
    }
    if (stage != INIT_STAGE_DROP) {
        print_next_stage(init, stage + 1);
    } else {
        printf("\nThen run this command again, to confirm that no member trusts the old CA.\nThe old CA and its "
               "renewals are in %s-*.\n"
               "Clients still trust the old CA until they are restarted with %s.\n",
               shown(init, "retired"), shown(init, "admin/ca.crt"));
    }
}

void init_print_renewed_in_rotation(const struct init *init)
{
    fputs(init->notes, stderr);
    printf("A CA rotation is in progress, so the new certificates have replaced those in %s.\n",
           shell_quote(init->arena, init->root));
    init_print_certificate_copies(init);
    print_client_copies(init);
    print_next_stage(init, init->rotation.stage + 1);
}

void init_print_renewed(const struct init *init, const char *name)
{
    struct arena *arena = init->arena;
    fputs(init->notes, stderr);
    printf("Wrote new certificates to %s. They are valid until %s.\n", shown(init, name),
           init_ca_issued_expiry(&init->rotation.old, arena));
    printf("\nCopy %s/NAME/* over the old files on each host. The members need no restart.\n",
           shown(init, arena_printf(arena, "%s/members", name)));
    for (size_t i = 0; init->cluster.members.items[0].uses_unit && i < init->cluster.members.count; i++) {
        print_copy(init, arena_printf(arena, "%s/members", name), &init->cluster.members.items[i], false);
    }
    printf("\nGive the new client certificate to the clients that have the old one, and use it here:\n");
    print_source(init, arena_printf(arena, "%s/admin/env", name));
    print_named_clients(init);
    print_ca_extension(stdout, init, arena_printf(arena, "%s/admin", name));
}

void init_print_added(const struct init *init)
{
    struct arena *arena = init->arena;
    const struct init_member *member = &init->cluster.members.items[init->cluster.members.count - 1];
    const char *directory = arena_printf(arena, "members/%s", member->name);
    fputs(init->notes, stderr);
    warn_about_members(&init->cluster.members);
    const char *peer_url = shell_quote(arena, member->peer_urls.items[0].text);
    printf("Wrote %s. Its certificate is valid until %s.\n", shown(init, directory),
           init_ca_issued_expiry(&init->rotation.old, arena));
    printf("\nAdd the member. This command keeps running until the member is a voter:\n"
           "  kedgectl member add %s --auto-promote --peer-urls %s\n",
           member->name, peer_url);
    printf("\nWhen it reports that the member was added, copy the directory to the host and start the member.\n");
    if (member->uses_unit) {
        print_copy(init, "members", member, true);
    }
    printf("\nThen let --update add it to the files of the other members and the clients.\n");
    print_ca_extension(stdout, init, directory);
}

/* --- --update ----------------------------------------------------------------------------------------------------- */

/* Returns the settings that a new kedge.yaml changes; none for any other file. */
static struct init_settings changed_settings(struct arena *arena, const struct init_file *file)
{
    struct init_member before, after;
    const bool both = file->old.data != NULL && strstr(file->path, "/kedge.yaml") != NULL &&
                      init_config_parse(arena, (const char *)file->old.data, &before) == NULL &&
                      init_config_parse(arena, file->text, &after) == NULL;
    return both ? init_settings_changes(arena, &before.settings, &after.settings) : (struct init_settings){0};
}

/* Keys change with their certificates, and the other files here are init's own records. */
static bool is_worth_a_line(const struct init_file *file)
{
    if (file->path[0] == '.') {
        return strcmp(file->path, ".gitignore") == 0;
    }
    return strstr(file->path, "/member.key") == NULL && strstr(file->path, "/client.key") == NULL &&
           strcmp(file->path, INIT_STEPS_FILE) != 0;
}

static void print_change(const struct init *init, const struct init_file *file, const struct init_settings *changes)
{
    if (file->text == NULL) {
        fprintf(stderr, "%s %s\n", init->dry_run ? "Would set aside" : "Set aside", shown(init, file->path));
        return;
    }
    fprintf(stderr, "%s %s", init->dry_run ? "Would write" : "Wrote", shown(init, file->path));
    for (size_t i = 0; i < changes->count; i++) {
        fprintf(stderr, "%s%s", i == 0 ? ": " : ", ", changes->items[i].path);
    }
    if (strcmp(file->path, INIT_BACKUP_KEY) == 0) {
        fprintf(stderr, ", the only key that decrypts the backups. Store a copy in a safe place.");
    }
    fprintf(stderr, "\n");
}

/* Standard output is for the commands that remain. */
void init_print_updated(const struct init *init)
{
    const char *backup_dir = "";
    bool any = init->lacks_ca_key, trust = false;
    for (const struct init_file *file = init->tree.files; file != NULL; file = file->next) {
        if (!is_worth_a_line(file)) {
            continue;
        }
        const struct init_settings changes = changed_settings(init->arena, file);
        print_change(init, file, &changes);
        backup_dir = *backup_dir != '\0' ? backup_dir : init_settings_text(&changes, "backup-dir");
        trust |= strcmp(file->path, INIT_ADMIN "/ca.crt") == 0;
        any = true;
    }
    if (!any) {
        fprintf(stderr, "The files agree with %s.\n", shown(init, INIT_CLUSTER_FILE));
    } else if (init->tree.previous != NULL) {
        fprintf(stderr, "The old files are in %s.\n", shell_quote(init->arena, init->tree.previous));
    }
    if (*backup_dir != '\0') {
        print_backup_steps(stderr, init, backup_dir);
    }
    if (trust) {
        print_ca_extension(stderr, init, INIT_ADMIN);
    }
    fputs(init->notes, stderr);
    if (init->cluster.members.items[0].uses_unit) {
        warn_about_sandbox(backup_dir);
    }
}
