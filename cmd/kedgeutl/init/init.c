/* kedgeutl init: writes the certificates and configuration files of a new cluster, renews the certificates, adds a
 * member, or rotates the CA. */
#include "base/text/redact.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/commands.h"
#include "cmd/kedgeutl/init/init_config.h"
#include "cmd/kedgeutl/init/init_rotation.h"
#include "server/startup/bootstrap_file.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/stream/age.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CERTIFICATE_FILES "ca.crt member.crt member.key"

/* clang-format off */
const char commands_init_about[] =
    "Writes everything that a new cluster needs into a new directory: a CA, an admin client certificate, and for\n"
    "each member a directory to copy to its host. Clients and peers use mutual TLS. With --backup-dir, the members\n"
    "take encrypted backups every hour and archive their WAL.\n"
    "\n"
    "A member is NAME=HOST, NAME=HOST:CLIENT_PORT or NAME=HOST:CLIENT_PORT:PEER_PORT. HOST is an IP address or a\n"
    "host name. An IPv6 address needs brackets if a port follows. The client port defaults to 2379, and the peer\n"
    "port to the next one.\n"
    "\n"
    "--rotate-ca replaces the CA without downtime, in four stages: trust, clients, members and drop. Each stage\n"
    "asks the members whether the one before is complete, replaces the certificates in the directory, and prints\n"
    "what to copy. A stage can be repeated. Outside a rotation, the command never overwrites a file. It writes\n"
    "everything or nothing, and contacts no other machine.\n"
    "\n"
    "  kedgeutl init prod a=db1 b=db2 c=db3 --backup-dir s3://my-bucket/prod\n"
    "  kedgeutl init prod --renew\n"
    "  kedgeutl init prod --add d=10.0.0.4\n"
    "  kedgeutl init prod --rotate-ca trust";

const struct cli_flag commands_init_flags[] = {
    {"add", 0, CLI_BOOL, "false", NULL, false, "write the directory of one more member of an existing cluster"},
    {"backup-dir", 0, CLI_STRING, "", NULL, false, "where the members store backups: an absolute path on their hosts, or s3://BUCKET/PREFIX"},
    {"cert-days", 0, CLI_INT, "365", NULL, false, "validity of the member and client certificates, in days"},
    {"cluster-name", 0, CLI_STRING, "", NULL, false, "the name that the status page shows (default: the directory's name)"},
    {"config-dir", 0, CLI_STRING, INIT_CONFIG_DIR, NULL, false, "where each member's directory will be on its host"},
    {"data-dir", 0, CLI_STRING, INIT_DATA_DIR, NULL, false, "each member's data directory on its host"},
    {"force", 0, CLI_BOOL, "false", NULL, false, "with --rotate-ca: enter the next stage without asking the members"},
    {"renew", 0, CLI_BOOL, "false", NULL, false, "issue new certificates from the same CA, into a new subdirectory"},
    {"rotate-ca", 0, CLI_STRING, "", NULL, false, "enter this stage of a CA rotation: trust, clients, members or drop"},
    {0},
};
/* clang-format on */

struct init {
    struct cli_call *call;
    struct arena *arena;
    const char *root;     /* the directory, without a trailing slash */
    const char *absolute; /* the same, as an absolute path */
    struct init_members members;
    struct init_rotation rotation; /* owns the CAs */
    const struct init_ca *ca;      /* the one that issues member certificates */
    struct init_tree tree;
};

/* --- arguments ---------------------------------------------------------------------------------------------------- */

static const char *without_trailing_slashes(struct arena *arena, const char *path)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') {
        len--;
    }
    return arena_printf(arena, "%.*s", (int)len, path);
}

static const char *check_mode(struct init *init)
{
    static const char *const only_when_new[] = {"backup-dir", "cluster-name", "config-dir", "data-dir"};
    const struct cli_call *call = init->call;
    bool renew = cli_bool(call, "renew"), add = cli_bool(call, "add"), rotate = cli_given(call, "rotate-ca");
    if (call->arg_count == 0 || *call->args[0] == '\0' || strchr(call->args[0], '=') != NULL) {
        return "the first argument must be a directory, as in: kedgeutl init prod a=10.0.0.1 b=10.0.0.2 c=10.0.0.3";
    }
    if (rotate &&
        (renew || add || call->arg_count > 1 || init_stage_parse(cli_string(call, "rotate-ca")) == INIT_STAGE_NONE)) {
        return "--rotate-ca takes only the directory and a stage: trust, clients, members or drop, in this order";
    }
    if (!rotate && cli_given(call, "force")) {
        return "--force applies only to --rotate-ca";
    }
    if (renew && (add || call->arg_count > 1)) {
        return "--renew takes only the directory, and renews the certificates of all members in it";
    }
    if (add && call->arg_count != 2) {
        return "--add takes the directory and one NAME=ADDRESS; members join one at a time";
    }
    if (!renew && !rotate && call->arg_count == 1) {
        return "name the members after the directory, as in: a=10.0.0.1 b=10.0.0.2 c=10.0.0.3";
    }
    for (size_t i = 0; (renew || add || rotate) && i < sizeof only_when_new / sizeof only_when_new[0]; i++) {
        if (cli_given(call, only_when_new[i])) {
            return arena_printf(init->arena, "--%s applies only to a new cluster; edit the members' kedge.yaml instead",
                                only_when_new[i]);
        }
    }
    if (cli_given(call, "write-out")) {
        return "init has only one output format; leave out --write-out";
    }
    int64_t days = cli_number(call, "cert-days");
    return days >= 1 && days <= INIT_MAX_DAYS
               ? NULL
               : arena_printf(init->arena, "--cert-days must be from 1 to %d", INIT_MAX_DAYS);
}

static const char *take_root(struct init *init)
{
    init->root = init->absolute = without_trailing_slashes(init->arena, init->call->args[0]);
    if (init->root[0] != '/') {
        char *current = getcwd(NULL, 0);
        if (current == NULL) {
            return arena_printf(init->arena, "cannot determine the current directory: %s", strerror(errno));
        }
        init->absolute = arena_printf(init->arena, "%s/%s", current, init->root);
        free(current);
    }
    return NULL;
}

static const char *take_members(struct init *init)
{
    const char *error = NULL;
    for (int i = 1; error == NULL && i < init->call->arg_count; i++) {
        struct init_member member;
        error = init_member_parse(init->arena, init->call->args[i], &member);
        error = error != NULL ? error : init_members_append(init->arena, &init->members, &member);
    }
    return error;
}

static const char *take_path(struct init *init, const char *flag, const char **out)
{
    const char *text = cli_string(init->call, flag);
    *out = object_url_is_remote(text) ? text : without_trailing_slashes(init->arena, text);
    if (*text == '\0' && cli_given(init->call, flag)) {
        return arena_printf(init->arena, "--%s is empty", flag);
    }
    for (const char *p = text; *p != '\0'; p++) {
        if (*p < ' ' || *p > '~') {
            return arena_printf(init->arena, "--%s may contain only printable ASCII characters", flag);
        }
    }
    return NULL;
}

static bool is_within(const char *path, const char *directory)
{
    size_t len = strlen(directory);
    return strncmp(path, directory, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

static const char *backup_dir_problem(struct arena *arena, const struct init_settings *settings)
{
    const char *where = settings->backup_dir;
    if (strncmp(where, "s3://", 5) == 0) {
        struct object_url url;
        const char *error = object_url_parse(arena, where, &url);
        if (error != NULL && strcmp(redact_url(arena, where), where) != 0) { /* the error may quote a secret */
            return "the URL has credentials or an unknown parameter; put credentials into each member's kedge.env";
        }
        return error;
    }
    if (where[0] != '/') {
        return "the destination must be an absolute path on the members' hosts, or s3://BUCKET/PREFIX";
    }
    if (is_within(where, settings->data_dir)) {
        return "the destination is in the data directory, so the backups would be lost with the data";
    }
    return NULL;
}

static const char *take_settings(struct init *init, struct init_settings *out)
{
    const char *error = take_path(init, "config-dir", &out->config_dir);
    error = error != NULL ? error : take_path(init, "data-dir", &out->data_dir);
    error = error != NULL ? error : take_path(init, "backup-dir", &out->backup_dir);
    if (error != NULL) {
        return error;
    }
    error = *out->backup_dir == '\0' ? NULL : backup_dir_problem(init->arena, out);
    if (error != NULL) {
        return arena_printf(init->arena, "--backup-dir: %s", error);
    }
    out->cluster_name = cli_given(init->call, "cluster-name") ? cli_string(init->call, "cluster-name")
                                                              : strrchr(init->absolute, '/') + 1;
    error = init_name_check(init->arena, out->cluster_name);
    return error == NULL ? NULL : arena_printf(init->arena, "%s; set another with --cluster-name", error);
}

/* --- output ------------------------------------------------------------------------------------------------------- */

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
    const char *remote = start ? "mkdir " INIT_CONFIG_DIR " && tar -xC " INIT_CONFIG_DIR
                                 " && systemctl enable --now --no-block kedge"
                               : "tar -xC " INIT_CONFIG_DIR;
    printf("  tar -cC %s --owner=kedge --group=kedge . | ssh root@%s '%s'\n",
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

static void print_ca_extension(const struct init *init, const char *directory)
{
    if (init->ca->old_expiry != NULL) {
        printf("\nThe original CA certificate is valid only until %s. %s is a new certificate for the same\n"
               "CA key, valid for ten years. Every member and client needs it by that date, in any order.\n",
               init->ca->old_expiry, shown(init, arena_printf(init->arena, "%s/ca.crt", directory)));
    }
}

static void warn_about_sandbox(const char *backup_dir)
{
    static const char *const closed[] = {"/boot", "/etc", "/home", "/root", "/tmp", "/usr", "/var/tmp"};
    for (size_t i = 0; i < sizeof closed / sizeof closed[0]; i++) {
        if (is_within(backup_dir, closed[i])) {
            fprintf(stderr, "Warning: kedge.service does not let a member keep backups in %s.\n", closed[i]);
        }
    }
}

static void print_backup_steps(const struct init *init, const char *backup_dir)
{
    if (*backup_dir == '\0') {
        fprintf(stderr, "Warning: the cluster will take no backups, because there is no --backup-dir.\n");
    } else if (object_url_is_remote(backup_dir)) {
        printf("\nCreate the bucket, and put its credentials into %s/*/kedge.env.\n", shown(init, "members"));
    } else {
        printf("\nMount %s on every host, writable by the user kedge.\n", backup_dir);
    }
}

static void print_created(const struct init *init, const struct init_settings *settings, bool uses_unit)
{
    bool backups = *settings->backup_dir != '\0';
    printf("Wrote the cluster %s to %s:\n", settings->cluster_name, init->root);
    printf("  members/NAME/   each member's configuration and certificate, for %s on its host\n"
           "  admin/          a client certificate with full access, for kedgectl or kube-apiserver\n"
           "  ca/             the CA, which issues certificates; keep it off the members\n",
           settings->config_dir);
    if (backups) {
        printf("  backup-key.txt  the only key that decrypts the backups; store a copy in a safe place\n");
    }
    print_backup_steps(init, settings->backup_dir);
    if (uses_unit) {
        warn_about_sandbox(settings->backup_dir);
        printf("\nInstall kedge on every host. Then start the members:\n");
        for (size_t i = 0; i < init->members.count; i++) {
            print_copy(init, "members", &init->members.items[i], true);
        }
    } else {
        printf("\nCopy each member's directory to its host, and start the member there:\n  kedge --config-file %s\n",
               shell_quote(init->arena, arena_printf(init->arena, "%s/kedge.yaml", settings->config_dir)));
    }
    printf("\nCheck the cluster:\n");
    print_source(init, "admin/env");
    printf("  kedgectl status --wait\n%s", backups ? "  kedgectl backup now --wait\n" : "");
    printf("\nThe file " INIT_BOOTSTRAP_FILE " lets a member bootstrap the cluster. If you copy a member's directory\n"
           "again later, leave it out (tar --exclude=pending).\n");
    printf("\nRenew the certificates before %s:\n  kedgeutl init %s --renew\n",
           init_ca_issued_expiry(init->ca, init->arena), shell_quote(init->arena, init->root));
}

/* --- the modes ---------------------------------------------------------------------------------------------------- */

static void add_member_files(struct init *init, const char *directory, const struct init_member *member, bool joins,
                             const struct init_shared *shared)
{
    init_ca_issue_member(init->ca, &init->tree, directory, member);
    init_tree_add(&init->tree, directory, "kedge.yaml", INIT_SECRET,
                  init_config_member(init->arena, &init->members, member, joins, shared));
    init_tree_add(&init->tree, directory, "kedge.env", INIT_SECRET, shared->environment);
    if (!joins) {
        init_tree_add(&init->tree, directory, INIT_BOOTSTRAP_FILE, INIT_SECRET,
                      BOOTSTRAP_FILE_MARK " kedge removes it afterward.\n"
                                          "Do not copy it to a host of a cluster that already exists.\n");
    }
}

/* `root` is the absolute path that the tree will have. */
static void add_admin_files(struct init *init, const char *root)
{
    init_ca_issue_admin(init->ca, &init->tree, "admin");
    init_tree_add(&init->tree, "admin", "env", INIT_PUBLIC,
                  init_config_client(init->arena, &init->members, arena_printf(init->arena, "%s/admin", root)));
}

static const char *create(struct init *init)
{
    struct init_settings settings = {0};
    const char *error = take_members(init);
    error = error != NULL ? error : take_settings(init, &settings);
    if (error != NULL) {
        return error;
    }
    if (*settings.backup_dir != '\0') {
        const char *identity;
        age_key_generate(init->arena, &identity, &settings.backup_recipient);
        init_tree_add(&init->tree, ".", "backup-key.txt", INIT_SECRET,
                      arena_printf(init->arena, "# public key: %s\n%s\n", settings.backup_recipient, identity));
    }
    init_ca_create(&init->rotation.old, &init->tree, settings.cluster_name);
    add_admin_files(init, init->absolute);
    const struct init_shared shared = init_config_shared(init->arena, &settings);
    for (size_t i = 0; i < init->members.count; i++) {
        const struct init_member *member = &init->members.items[i];
        add_member_files(init, arena_printf(init->arena, "members/%s", member->name), member, false, &shared);
    }
    error = init_tree_write(&init->tree, init->root);
    if (error == NULL) {
        warn_about_members(&init->members);
        print_created(init, &settings, shared.uses_unit);
    }
    return error;
}

static void print_certificate_copies(const struct init *init, const struct init_shared *shared)
{
    printf("\nCopy " CERTIFICATE_FILES " from %s/NAME to each host. The members need no restart.\n",
           shown(init, "members"));
    for (size_t i = 0; shared->uses_unit && i < init->members.count; i++) {
        const struct init_member *member = &init->members.items[i];
        printf("  tar -cC %s --owner=kedge --group=kedge " CERTIFICATE_FILES " | ssh root@%s 'tar -xC " INIT_CONFIG_DIR
               "'\n",
               shown(init, arena_printf(init->arena, "members/%s", member->name)), host_of(member));
    }
}

static void print_client_copies(const struct init *init)
{
    printf("\nGive ca.crt, client.crt and client.key from %s to every client, and restart it. kube-apiserver\n"
           "reads ca.crt only when it starts. The client certificate is valid until %s. Use it here too:\n",
           shown(init, "admin"), init_ca_issued_expiry(&init->rotation.old, init->arena));
    print_source(init, "admin/env");
}

static void print_next_stage(const struct init *init, enum init_stage stage)
{
    printf("\nThen continue the rotation:\n  kedgeutl init %s --rotate-ca %s\n", shell_quote(init->arena, init->root),
           init_stage_name(stage));
}

/* Repeats the last stage. A member that has missed it would accept the old CA's leaked key forever. */
static const char *confirm_rotation(struct init *init, const struct init_shared *shared)
{
    const char *obstacles = init_rotation_obstacles(&init->rotation, INIT_STAGE_NONE);
    if (obstacles == NULL) {
        printf("The rotation is complete: no member trusts the old CA.\n");
        return NULL;
    }
    print_certificate_copies(init, shared);
    fflush(stdout);
    return arena_printf(init->rotation.arena, "the rotation is not complete:\n%sThen run this command again.",
                        obstacles);
}

static const char *rotate(struct init *init, const struct init_shared *shared)
{
    static const char *const effects[] = {
        [INIT_STAGE_TRUST] = "the members trust a new CA as well as the old one",
        [INIT_STAGE_CLIENTS] = "the clients get a certificate from the new CA, and trust both",
        [INIT_STAGE_MEMBERS] = "the members get certificates from the new CA",
        [INIT_STAGE_DROP] = "the members stop trusting the old CA, and close the connections that use it",
    };
    const enum init_stage stage = init_stage_parse(cli_string(init->call, "rotate-ca"));
    if (stage == INIT_STAGE_DROP && init_rotation_is_over(&init->rotation)) {
        return confirm_rotation(init, shared);
    }
    const char *error = init_rotation_enter(&init->rotation, stage, cli_bool(init->call, "force"));
    if (error != NULL) {
        return error;
    }
    printf("Stage %d of %d: %s.\n", (int)stage, (int)INIT_STAGE_DROP, effects[stage]);
    if (stage == INIT_STAGE_CLIENTS) {
        print_client_copies(init);
    } else {
        print_certificate_copies(init, shared);
    }
    if (stage != INIT_STAGE_DROP) {
        print_next_stage(init, stage + 1);
    } else {
        printf("\nThen run this command again, to confirm that no member trusts the old CA.\nThe old CA and its "
               "renewals are in %s-*.\n"
               "Clients still trust the old CA until they are restarted with %s.\n",
               shown(init, "retired"), shown(init, "admin/ca.crt"));
    }
    return NULL;
}

/* A renewal directory would be outdated by the next stage, so the files are replaced, as a stage replaces them. */
static const char *renew_in_rotation(struct init *init, const struct init_shared *shared)
{
    const char *error = init_rotation_renew(&init->rotation);
    if (error == NULL) {
        printf("A CA rotation is in progress, so the new certificates have replaced those in %s.\n",
               shell_quote(init->arena, init->root));
        print_certificate_copies(init, shared);
        print_client_copies(init);
        print_next_stage(init, init->rotation.stage + 1);
    }
    return error;
}

static const char *renew(struct init *init, const struct init_shared *shared)
{
    struct arena *arena = init->arena;
    /* One more than the highest number, so that the newest renewal stays recognizable when old ones are deleted. */
    const char *name = arena_printf(arena, INIT_RENEWAL "%lu", init_tree_highest_number(init->root, INIT_RENEWAL) + 1);
    add_admin_files(init, arena_printf(arena, "%s/%s", init->absolute, name));
    for (size_t i = 0; i < init->members.count; i++) {
        const struct init_member *member = &init->members.items[i];
        init_ca_issue_member(init->ca, &init->tree, arena_printf(arena, "members/%s", member->name), member);
    }
    const char *error = init_tree_write(&init->tree, arena_printf(arena, "%s/%s", init->root, name));
    if (error != NULL) {
        return error;
    }
    printf("Wrote new certificates to %s. They are valid until %s.\n", shown(init, name),
           init_ca_issued_expiry(init->ca, arena));
    printf("\nCopy %s/NAME/* over the old files on each host. The members need no restart.\n",
           shown(init, arena_printf(arena, "%s/members", name)));
    for (size_t i = 0; shared->uses_unit && i < init->members.count; i++) {
        print_copy(init, arena_printf(arena, "%s/members", name), &init->members.items[i], false);
    }
    printf("\nGive the new client certificate to the clients that have the old one, and use it here:\n");
    print_source(init, arena_printf(arena, "%s/admin/env", name));
    print_ca_extension(init, arena_printf(arena, "%s/admin", name));
    return NULL;
}

static const char *add(struct init *init, const struct init_shared *shared)
{
    struct arena *arena = init->arena;
    const char *first = arena_printf(arena, "%s/members/%s", init->root, init->members.items[0].name);
    if (shared->environment == NULL) {
        return arena_printf(arena, "cannot read %s/kedge.env, which the new member needs a copy of", first);
    }
    if (shared->yaml == NULL) {
        return arena_printf(arena, "%s/kedge.yaml has lost the comment that starts its shared settings; put it back",
                            first);
    }
    const char *error = take_members(init);
    if (error != NULL) {
        return error;
    }
    const struct init_member *member = &init->members.items[init->members.count - 1];
    const char *directory = arena_printf(arena, "members/%s", member->name);
    add_member_files(init, ".", member, true, shared);
    error = init_tree_write(&init->tree, arena_printf(arena, "%s/%s", init->root, directory));
    if (error != NULL) {
        return error;
    }
    warn_about_members(&init->members);
    const char *peer_url = shell_quote(arena, member->peer_urls.items[0].text);
    printf("Wrote %s, with the settings of %s. Its certificate is valid until %s.\n", shown(init, directory),
           init->members.items[0].name, init_ca_issued_expiry(init->ca, arena));
    printf("\nAdd the member. This command keeps running until the member is a voter:\n"
           "  kedgectl member add %s --auto-promote --peer-urls %s\n",
           member->name, peer_url);
    printf("\nWhen it reports that the member was added, copy the directory to the host and start the member.\n");
    if (shared->uses_unit) {
        print_copy(init, "members", member, true);
    }
    print_ca_extension(init, directory);
    return NULL;
}

static const char *run(struct init *init)
{
    const bool rotates = cli_given(init->call, "rotate-ca");
    if (!cli_bool(init->call, "renew") && !cli_bool(init->call, "add") && !rotates) {
        return create(init);
    }
    struct init_shared shared = {0};
    const char *error = init_config_load(init->arena, init->root, &init->members, &shared);
    error = error != NULL ? error : init_rotation_load(&init->rotation);
    if (error != NULL || rotates) {
        return error != NULL ? error : rotate(init, &shared);
    }
    if (init->rotation.stage == INIT_STAGE_DROP) {
        return arena_printf(init->arena, "a CA rotation was interrupted; first run: kedgeutl init %s --rotate-ca drop",
                            shell_quote(init->arena, init->root));
    }
    init->ca = init_rotation_member_ca(&init->rotation);
    return cli_bool(init->call, "add")               ? add(init, &shared)
           : init->rotation.stage == INIT_STAGE_NONE ? renew(init, &shared)
                                                     : renew_in_rotation(init, &shared);
}

int commands_init(struct cli_call *call)
{
    struct init init = {.call = call, .arena = &call->arena, .tree = {.arena = &call->arena}};
    const char *error = check_mode(&init);
    if (error != NULL) {
        return cli_fail(CLI_BAD_ARGS, "%s", error);
    }
    error = take_root(&init);
    init.rotation = (struct init_rotation){.arena = init.arena,
                                           .root = init.root,
                                           .members = &init.members,
                                           .old.days = (int)cli_number(call, "cert-days")};
    init.ca = &init.rotation.old;
    error = error != NULL ? error : run(&init);
    init_rotation_free(&init.rotation);
    return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "%s", error);
}
