/* The commands and flags of kedgeutl: those of etcdutl 3.7.1 (listed in etcdutl.tsv), plus kedge's own. */
#ifndef CMD_KEDGEUTL_COMMANDS_H
#define CMD_KEDGEUTL_COMMANDS_H

#include "base/cli/cli.h"

extern const struct cli_program kedgeutl;

/* check DATA-DIR: verifies the database's pages. Exit status 0 = intact; 1 = corrupt, or not a database; 2 = in use. */
int commands_check(struct cli_call *call);
/* export DATA-DIR OUTPUT-DIR: converts a member's data directory to etcd's format. Exit statuses as for check. */
int commands_export(struct cli_call *call);
/* snapshot status FILE: prints a summary of a snapshot. */
int commands_snapshot_status(struct cli_call *call);
extern const struct cli_flag commands_status_flags[];
/* snapshot restore FILE: creates a data directory from a backup. kedgectl shares the flags and the help text. */
int commands_snapshot_restore(struct cli_call *call);
extern const struct cli_flag commands_restore_flags[];
extern const char commands_restore_about[];
/* restore [SOURCE], recover: replace the cluster of a configuration file, from a backup or from this member's data. */
int commands_cluster_restore(struct cli_call *call);
int commands_cluster_recover(struct cli_call *call);
extern const struct cli_flag commands_cluster_restore_flags[], commands_cluster_recover_flags[];
extern const char commands_cluster_restore_about[], commands_cluster_recover_about[];
/* open FILE: serves a backup on loopback until it is interrupted. */
int commands_open(struct cli_call *call);
extern const struct cli_flag commands_open_flags[];
extern const char commands_open_about[];
/* diff FROM TO: prints what changed between two points in time. */
int commands_diff(struct cli_call *call);
extern const struct cli_flag commands_diff_flags[];
extern const char commands_diff_about[];
/* backup list, verify, prune DESTINATION: these work on the backups directly, without a running cluster. */
int commands_backup_list(struct cli_call *call);
int commands_backup_verify(struct cli_call *call);
int commands_backup_prune(struct cli_call *call);
extern const struct cli_flag commands_backup_list_flags[], commands_backup_verify_flags[],
    commands_backup_prune_flags[];
extern const char commands_backup_list_about[], commands_backup_verify_about[], commands_backup_prune_about[];
/* init DIR NAME=ADDRESS...: writes the certificates and configuration files of a cluster. */
int commands_init(struct cli_call *call);
extern const struct cli_flag commands_init_flags[];
extern const char commands_init_about[];
/* hashkv FILE: prints the hash of the file's key-value history. */
int commands_hashkv(struct cli_call *call);
extern const struct cli_flag commands_hashkv_flags[];
/* defrag --data-dir=DIR: returns the database's free pages to the file system. */
int commands_defrag(struct cli_call *call);
extern const struct cli_flag commands_defrag_flags[];
/* migrate --data-dir=DIR --target-version=X.Y: changes the storage version recorded in the database. */
int commands_migrate(struct cli_call *call);
extern const struct cli_flag commands_migrate_flags[];

#endif
