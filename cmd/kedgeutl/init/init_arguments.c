/* The command line of `kedgeutl init`. */
#include "base/check.h"
#include "cmd/kedgeutl/init/init.h"
#include "snapshot/s3/object_url.h"
#include <errno.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <stdlib.h>

/* clang-format off */
const char commands_init_about[] =
    "Writes everything that a new cluster needs into a new directory: a CA, client certificates, and for\n"
    "each member a directory to copy to its host. Clients and peers use mutual TLS. With --backup-dir, the members\n"
    "take encrypted backups every hour and archive their WAL.\n"
    "\n"
    "A member is NAME=HOST, NAME=HOST:CLIENT_PORT or NAME=HOST:CLIENT_PORT:PEER_PORT. HOST is an IP address or a\n"
    "host name. An IPv6 address needs brackets if a port follows. The client port defaults to 2379, and the peer\n"
    "port to the next one.\n"
    "\n"
    "cluster.yaml in the directory describes the members, clients and settings. --update makes the other files\n"
    "agree with it, and issues the certificates that are missing, no longer fit or expire within 45 days. It\n"
    "derives cluster.yaml if there is none. Every file that is replaced or removed is kept in previous/.\n"
    "It then asks the running members, and prints the commands that remain as a script. It changes no cluster.\n"
    "A refused update writes nothing. The directory can be kept in git: its .gitignore leaves out the secrets.\n"
    "\n"
    "--rotate-ca replaces the CA without downtime, in four stages: trust, clients, members and drop. Each stage\n"
    "asks the members whether the one before is complete, replaces the certificates in the directory, and prints\n"
    "what to copy. A stage can be repeated.\n"
    "\n"
    "  kedgeutl init prod a=db1 b=db2 c=db3 --backup-dir s3://my-bucket/prod\n"
    "  kedgeutl init prod --update --dry-run\n"
    "  kedgeutl init prod --update\n"
    "  kedgeutl init prod --update --renew\n"
    "  kedgeutl init prod --rotate-ca trust";

const struct cli_flag commands_init_flags[] = {
    {"add", 0, CLI_BOOL, "false", NULL, false, "write the directory of one more member of an existing cluster"},
    {"backup-dir", 0, CLI_STRING, "", NULL, false, "where the members store backups: an absolute path on their hosts, or s3://BUCKET/PREFIX"},
    {"cert-days", 0, CLI_INT, "365", NULL, false, "validity of the member and client certificates, in days"},
    {"cluster-name", 0, CLI_STRING, "", NULL, false, "the name that the status page shows (default: the directory's name)"},
    {"config-dir", 0, CLI_STRING, UNIT_CONFIG_DIR, NULL, false, "where each member's directory will be on its host"},
    {"data-dir", 0, CLI_STRING, UNIT_DATA_DIR, NULL, false, "each member's data directory on its host"},
    {"dry-run", 0, CLI_BOOL, "false", NULL, false, "with --update: show what would change, and write nothing; works without the secrets"},
    {"force", 0, CLI_BOOL, "false", NULL, false, "with --rotate-ca: enter the next stage without asking the members; with --update: overwrite edits on the hosts"},
    {"remove-members", 0, CLI_BOOL, "false", NULL, false, "with --update: permit the removal of more than one member"},
    {"renew", 0, CLI_BOOL, "false", NULL, false, "issue new certificates from the same CA; without --update, also copy them to renewal-N"},
    {"rotate-ca", 0, CLI_STRING, "", NULL, false, "enter this stage of a CA rotation: trust, clients, members or drop"},
    {"update", 0, CLI_BOOL, "false", NULL, false, "make the directory agree with its cluster.yaml, and print the commands that remain"},
    {0},
};
/* clang-format on */

const char *init_arguments_check(struct cli_call *call)
{
    static const char *const only_when_new[] = {"backup-dir", "cluster-name", "config-dir", "data-dir"};
    bool update = cli_bool(call, "update");
    bool renew = cli_bool(call, "renew"), add = cli_bool(call, "add"), rotate = cli_given(call, "rotate-ca");
    if (call->arg_count == 0 || *call->args[0] == '\0' || strchr(call->args[0], '=') != NULL) {
        return "the first argument must be a directory, as in: kedgeutl init prod a=10.0.0.1 b=10.0.0.2 c=10.0.0.3";
    }
    if (update && (add || rotate || call->arg_count > 1 || cli_given(call, "cert-days"))) {
        return "--update takes only the directory and --renew; put the members and cert-days into " INIT_CLUSTER_FILE;
    }
    if (rotate &&
        (renew || add || call->arg_count > 1 || init_stage_parse(cli_string(call, "rotate-ca")) == INIT_STAGE_NONE)) {
        return "--rotate-ca takes only the directory and a stage: trust, clients, members or drop, in this order";
    }
    if (!rotate && !update && cli_given(call, "force")) {
        return "--force applies only to --rotate-ca and --update";
    }
    if (!update && (cli_given(call, "dry-run") || cli_given(call, "remove-members"))) {
        return "--dry-run and --remove-members apply only to --update";
    }
    if (renew && (add || call->arg_count > 1)) {
        return "--renew takes only the directory, and renews the certificates of all members in it";
    }
    if (add && call->arg_count != 2) {
        return "--add takes the directory and one NAME=ADDRESS; members join one at a time";
    }
    if (!update && !renew && !rotate && call->arg_count == 1) {
        return "name the members after the directory, as in: a=10.0.0.1 b=10.0.0.2 c=10.0.0.3";
    }
    for (size_t i = 0; (update || renew || add || rotate) && i < sizeof only_when_new / sizeof only_when_new[0]; i++) {
        if (cli_given(call, only_when_new[i])) {
            return arena_printf(&call->arena, "--%s applies only to a new cluster; edit cluster.yaml, and use --update",
                                only_when_new[i]);
        }
    }
    if (cli_given(call, "write-out")) {
        return "init has only one output format; leave out --write-out";
    }
    int64_t days = cli_number(call, "cert-days");
    return days >= 1 && days <= INIT_MAX_DAYS
               ? NULL
               : arena_printf(&call->arena, "--cert-days must be from 1 to %d", INIT_MAX_DAYS);
}

/* The absolute path is the same however the directory is named, so that admin/env changes only when it moves. */
const char *init_arguments_root(struct init *init, const struct cli_call *call)
{
    init->root = init_without_trailing_slashes(init->arena, call->args[0]);
    const char *slash = strrchr(init->root, '/'), *name = slash == NULL ? init->root : slash + 1;
    char *path = realpath(init->root, NULL);
    const bool is_new = path == NULL && errno == ENOENT;
    path = is_new ? realpath(arena_printf(init->arena, "%.*s.", (int)(name - init->root), init->root), NULL) : path;
    if (path == NULL) {
        return arena_printf(init->arena, "cannot use %s: %s", init->root, strerror(errno));
    }
    init->absolute = is_new ? arena_printf(init->arena, "%s/%s", path[1] == '\0' ? "" : path, name)
                            : arena_printf(init->arena, "%s", path);
    free(path);
    return NULL;
}

static const char *take_path(struct init *init, const struct cli_call *call, const char *flag)
{
    const char *text = cli_string(call, flag);
    if (*text == '\0' && cli_given(call, flag)) {
        init_fail(init, "--%s is empty", flag);
    } else if (!init_is_printable(text)) {
        init_fail(init, "--%s may contain only printable ASCII characters", flag);
    }
    return object_url_is_remote(text) ? text : init_without_trailing_slashes(init->arena, text);
}

static void take_settings(struct init *init, const struct cli_call *call, struct init_settings *out)
{
    struct arena *arena = init->arena;
    uint64_t random[2];
    CHECK(RAND_bytes((unsigned char *)random, sizeof random) == 1);
    const char *name =
        cli_given(call, "cluster-name") ? cli_string(call, "cluster-name") : strrchr(init->absolute, '/') + 1;
    init_settings_put_text(arena, out, "cluster-name", name);
    init_settings_put_text(arena, out, INIT_TOKEN,
                           arena_printf(arena, "%s-%016" PRIx64 "%016" PRIx64, name, random[0], random[1]));
    init_settings_put_text(arena, out, "data-dir", take_path(init, call, "data-dir"));
    const char *backup_dir = take_path(init, call, "backup-dir");
    if (*backup_dir != '\0') {
        init_settings_put_text(arena, out, "backup-dir", backup_dir);
    }
    const char *error = init_settings_backup_problem(arena, out);
    if (error != NULL) {
        init_fail(init, "--backup-dir: %s", error);
    }
    error = init_name_check(arena, name);
    if (error != NULL) {
        init_fail(init, "%s; set another with --cluster-name", error);
    }
}

const char *init_arguments_cluster(struct init *init, const struct cli_call *call)
{
    struct init_cluster *cluster = &init->cluster;
    cluster->config_dir = take_path(init, call, "config-dir");
    cluster->cert_days = (int)cli_number(call, "cert-days");
    for (int i = 1; i < call->arg_count; i++) {
        struct init_member member;
        const char *error = init_member_parse(init->arena, call->args[i], &member);
        member.config_dir = cluster->config_dir;
        member.extra_cas = cluster->extra_cas;
        init_tree_fail(&init->tree,
                       error != NULL ? error : init_members_append(init->arena, &cluster->members, &member));
    }
    init_cluster_add_client(init->arena, cluster, INIT_ADMIN);
    init_cluster_add_client(init->arena, cluster, "kube-apiserver");
    init_cluster_add_client(init->arena, cluster, INIT_PROMETHEUS);
    take_settings(init, call, &cluster->settings);
    return init->tree.error;
}
