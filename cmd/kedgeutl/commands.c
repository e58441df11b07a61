/* The table of kedgeutl's commands and global flags, with their help texts. */
#include "cmd/kedgeutl/commands.h"
#include "base/cli/version_text.h"
#include "cmd/kedgeutl/backup/commands.h"
#include "cmd/kedgeutl/diff/commands.h"
#include "cmd/kedgeutl/export/commands.h"
#include "cmd/kedgeutl/init/init.h"
#include "cmd/kedgeutl/restore_recover/commands.h"
#include "cmd/snapshot/commands.h"

#define UTILITY "Commands"

/* clang-format off */
static const struct cli_flag globals[] = {
    {"write-out", 'w', CLI_STRING, "simple", "fields|json|protobuf|simple|table", false, "output format"},
    {"timeout", 0, CLI_DURATION, "10s", NULL, false, "how long to wait for a data directory that is in use"},
    {0},
};

static const char check_about[] =
    "Checks every page of a stopped member's database: each page is free or used exactly once, keys are in order,\n"
    "the record and page counts match, and every record's checksum is correct. The first corruption is reported with\n"
    "its offset in the file.";

static const char export_about[] =
    "Converts the data directory of a stopped kedge member into one that etcd can start from, for example to\n"
    "roll back. The result is the same member of the same cluster, with all its data. It is written for the\n"
    "cluster version (3.5, 3.6 or 3.7), which the command prints. An older etcd cannot start on it. The output\n"
    "directory must be empty or must not exist. It is created atomically.";
static const struct cli_flag export_flags[] = {
    {"wal-dir", 0, CLI_STRING, "", NULL, false, "the member's WAL directory (default: inside the data directory)"},
    {0},
};

static const char status_about[] =
    "Reads a whole snapshot (a bbolt file, as written by snapshot save and by etcd) and verifies its pages and\n"
    "checksum. Prints a hash of the content, the latest revision, the number of live keys, and the size. The\n"
    "snapshot can also be in a bucket (s3://BUCKET/PREFIX/FILE) or at an https:// URL.";
/* clang-format on */

static int run_version(struct cli_call *call)
{
    version_print_tool(call->program->name);
    return CLI_OK;
}

/* clang-format off */
#define VERB(path, args, brief, about, run) {path, UTILITY, args, brief, about, NULL, false, false, run}
#define HIDDEN(path, run) {path, NULL, "", "", NULL, NULL, false, true, run}
/* clang-format on */

static const struct cli_command commands[] = {
    {"backup", UTILITY, "", "Manage the backups in a directory or bucket", NULL, NULL, false, false, NULL},
    {"backup list", NULL, "<destination>", "Show lineages, restorable time spans and gaps", commands_backup_list_about,
     commands_backup_list_flags, false, false, commands_backup_list},
    {"backup prune", NULL, "<destination>", "Remove a lineage or its old backups", commands_backup_prune_about,
     commands_backup_prune_flags, false, false, commands_backup_prune},
    {"backup verify", NULL, "<destination>", "Verify backups with their WAL segments", commands_backup_verify_about,
     commands_backup_verify_flags, false, false, commands_backup_verify},
    VERB("check", "<data-dir>", "Check a member's database for corruption", check_about, commands_check),
    {"defrag", UTILITY, "", "Return free database space to the file system", NULL, commands_defrag_flags, false, false,
     commands_defrag},
    {"diff", UTILITY, "<from> <to>", "Show the keys that changed between two points in time", commands_diff_about,
     commands_diff_flags, false, false, commands_diff},
    {"export", UTILITY, "<data-dir> <output-dir>", "Convert a member's data directory to etcd's format", export_about,
     export_flags, false, false, commands_export},
    {"hashkv", UTILITY, "<filename>", "Print the hash of a database's key-value history", NULL, commands_hashkv_flags,
     false, false, commands_hashkv},
    {"init", UTILITY, "<directory> [<name>=<address>...]", "Write the certificates and configuration of a cluster",
     commands_init_about, commands_init_flags, false, false, commands_init},
    {"migrate", UTILITY, "", "Change the storage version of a data directory", NULL, commands_migrate_flags, false,
     false, commands_migrate},
    {"open", UTILITY, "<filename or directory>", "Serve a backup locally, at its latest or an earlier revision",
     commands_open_about, commands_open_flags, false, false, commands_open},
    {"recover", UTILITY, "", "Recover from a lost quorum, with the data of this host's member",
     commands_cluster_recover_about, commands_cluster_recover_flags, false, false, commands_cluster_recover},
    {"restore", UTILITY, "[<source>]", "Restore the cluster of this host's member from a backup",
     commands_cluster_restore_about, commands_cluster_restore_flags, false, false, commands_cluster_restore},
    {"snapshot", UTILITY, "", "Inspect and restore snapshot files", NULL, NULL, false, false, NULL},
    {"snapshot restore", NULL, "<filename> --data-dir {output dir} [options]",
     "Restore a snapshot or backup to a new data directory", commands_restore_about, commands_restore_flags, false,
     false, commands_snapshot_restore},
    {"snapshot status", NULL, "<filename>", "Print a snapshot's hash, revision, key count and size", status_about,
     commands_status_flags, false, false, commands_snapshot_status},
    VERB("completion", "[bash|zsh|fish|powershell]", "Generate a shell completion script", NULL, cli_run_completion),
    VERB("help", "[command]", "Show help for a command", NULL, cli_run_help),
    VERB("version", "", "Print the version", NULL, run_version),
    HIDDEN("__complete", cli_run_complete),
    HIDDEN("__completeNoDesc", cli_run_complete),
    HIDDEN("__markdown", cli_run_markdown),
};

const struct cli_program kedgeutl = {
    .name = "kedgeutl",
    .other_name = "etcdutl",
    .brief = "Offline tools for kedge data directories, snapshots and backups.",
    .globals = globals,
    .commands = commands,
    .command_count = sizeof commands / sizeof commands[0],
    .repeats_errors = true,
};
